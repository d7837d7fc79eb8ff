"""During pause --keep-master the master needs no quorum, and nobody replaces it without its consent."""

from expect import now, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE
from pairlab import cut, firewall, fit_pair, hold_fault
from safety import predicts
from synclab import wait_until_told

TTL = 4


@shared_lab
def lab(build, lab_class):
    with lab_class(build=build, extra="  ttl = %ds\n" % TTL) as lab:
        yield lab.start_pair()


@databases("postgres", long=["mariadb"])
def test_kept_master_serves_alone_until_it_has_confirmed_the_resume(lab):
    primary, standby = fit_pair(lab)
    writer, server = lab.write_by_address(patience_msec=2000), primary.postmaster()
    wait_for("the client's first write", writer.last_ack)
    standby.ctl("pause", SERVICE, "--keep-master")
    predicts(standby, "cut_off", "kept", "kept_serves")
    since = now()
    cut(primary, standby, lab.witness)
    wait_for("a leader among the others",
             lambda: "is resumed, but cannot fail over" in standby.ctl("resume", SERVICE, check=False))
    hold_fault(2 * TTL)
    status = standby.ctl("status", check=False)
    assert "until the master confirms" in status and "still serves" in status and "A failover to" not in status
    late = now()
    wait_for("a write", lambda: writer.last_ack() > late)
    assert not writer.errors(since)
    firewall(primary)
    wait_for("the master to confirm", lambda: "until the master confirms" not in standby.ctl("status", check=False))
    assert lab.wait_whole()[0] is primary and primary.postmaster() == server


@databases("postgres")
def test_kept_master_that_is_off_is_replaced_when_the_operator_says_so(lab):
    primary, standby = fit_pair(lab)
    writer = lab.write_by_address(patience_msec=2000)
    standby.ctl("pause", SERVICE, "--keep-master")
    primary.die()
    dead = now()
    resume = ["resume", SERVICE, "--master-is-off"]
    wait_for("a leader among the others", lambda: "is resumed" in standby.ctl(*resume, check=False))
    assert "regardless of max_loss" in standby.ctl(*resume, check=False)
    wait_for("a write on the new master", lambda: (writer.last_ack() or 0) > dead + 1)
    for order in "pause master=keep", "resume master=off":
        wait_until_told(standby, order, "history", SERVICE)
