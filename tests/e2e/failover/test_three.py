"""Three databases without a witness: a lease that passes on while one of them does not look, and the choice between
standbys that have more and less."""

import signal

import pytest

from expect import kill_pids, now, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, VIP
from observer import Observer, unused_numbers
from pairlab import firewall, reported
from synclab import wait_protected, wait_until_told
from threelab import Three

pytestmark = pytest.mark.needs("postgresql-common", "nftables")


@shared_lab
def lab(build):
    with Three(build) as lab:
        yield lab.start_pair()


@pytest.mark.long
def test_firewall_between_the_standbys_is_named(lab):
    first, second, third = lab.wait_whole()
    firewall(third, "input ip saddr %s tcp dport %d drop" % (second.address, PORT))
    wait_until_told(first, "the database on %s could not follow a standby" % second.name, "status")
    firewall(third)
    wait_for("the end of the warning", lambda: "standby_closed" not in first.ctl("status", check=False), poll=0.2)


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.parametrize("where", ["", "ip daddr " + VIP], ids=["port", "virtual-ip"])
def test_failover_ends_on_the_standby_that_clients_reach(lab, where):
    """A closed port is noticed beforehand. A closed virtual IP shows only when that standby has taken over."""
    first, second, third = lab.wait_whole()
    closed = lab.nodes[wait_protected(first)["standbys"][0]]
    other = third if closed is second else second
    wait_for("both standbys to reach the master", poll=0.1,
             condition=lambda: len(reported(first, first).get("reach", {}).get("reached_by", [])) == 2)
    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    wait_for("a write", writer.last_ack)
    firewall(closed, 'input iifname != "lo" %s tcp dport %d tcp flags & (syn | ack) == syn drop' % (where, PORT))
    if not where:
        wait_for("commits to wait for the other", lambda: wait_protected(first)["standbys"] == [other.name], 90, 0.2)
    first.die()
    wait_for("its promotion", other.is_primary, 90, 0.2)
    since = now()
    wait_for("another write", lambda: writer.last_ack() > since)
    assert not lab.missing(writer.acks())


@pytest.mark.timing
@pytest.mark.alerts("unverified", "second_master")
@pytest.mark.asynchronous
def test_lease_passes_on_unseen(lab):
    """The master stands still while another one follows it, and a third one that."""
    first, second, third = lab.wait_whole()
    observer = Observer(lab, patience_msec=2000)
    supervisor = first.supervisor.pid
    pids = [p for p in first.pids() if p != supervisor]
    kill_pids(pids, signal.SIGSTOP)
    try:
        wait_for("another master", lambda: lab_master(second, third) not in (None, first.name), poll=0.1)
        between = lab.nodes[lab_master(second, third)]
        last = third if between is second else second
        wait_for("the third to be fit and to take over", lambda: "refused" not in between.ctl(
            "switchover", SERVICE, "--to", last.name, check=False), poll=0.1)
        wait_for("a write on the third", lambda: observer.local[last].last_ack() > 0)
    finally:
        resumed = now()
        kill_pids(pids, signal.SIGCONT)
    assert lab.wait_whole()[0] is last, "the service moved once more"
    observer.stop()
    late = [t for _, t in observer.local[first].acks() if t > resumed]
    assert not late or max(late) - resumed < 0.5, "the first master was open for %.1f s" % (max(late) - resumed)
    ended = max((t for _, t in observer.local[between].acks()), default=0)
    assert ended < min(t for _, t in observer.local[last].acks()), "the second and the third accepted writes in turns"


def lab_master(*nodes):
    """What those say who are not stopped."""
    for node in nodes:
        answer = node.ctl_json("who-is-master", SERVICE)
        if answer and answer.get("master"):
            return answer["master"]
    return None


@pytest.mark.own_lab
@pytest.mark.asynchronous
def test_the_one_with_the_most_takes_over(lab):
    """One gets no WAL, though all members hear it: it has less at first, and is then on an older timeline."""
    first, behind, other = lab.wait_whole()
    firewall(behind, "input tcp sport %d drop" % PORT, "output tcp dport %d drop" % PORT)
    try:
        first.sql("INSERT INTO ledger (n) VALUES (-1)")
        wait_for("one to have it", lambda: other.sql("SELECT 1 FROM ledger WHERE n = -1", check=False) == "1", poll=0.1)
        first.die()
        wait_for("the one that has more", other.is_primary, poll=0.1)
        other.sql("INSERT INTO ledger (n) VALUES (-2)")
        first.boot()
        wait_for("the first to follow", lambda: reported(other, first).get("streaming"), poll=0.1)
        wait_for("it to have all", lambda: first.sql("SELECT 1 FROM ledger WHERE n = -2", check=False) == "1", poll=0.1)
        other.die()
        wait_for("the one on the newer timeline", first.is_primary, poll=0.1)
        assert not behind.is_primary()
    finally:
        firewall(behind)
    other.boot()
    assert lab.wait_whole()[0] is first
    assert first.sql("SELECT count(*) FROM ledger WHERE n < 0") == "2"


@pytest.mark.own_lab
@pytest.mark.asynchronous
def test_a_delayed_standby_is_not_promoted_though_it_has_more(lab):
    first, other, late = lab.wait_whole()
    with open(other.conf, encoding="ascii") as file:
        conf = file.read()
    excluding = conf.replace("  max_loss", "  may_be_promoted = false\n  max_loss")
    for text, is_excluded in ((excluding, True), (conf, False)):
        with open(other.conf, "w", encoding="ascii") as file:
            file.write(text)
        other.ctl("reload")
        wait_for("why-not to agree", lambda: is_excluded == (
            "may_be_promoted = false" in first.ctl("why-not", SERVICE, check=False)), poll=0.1)
    late.sql("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
    late.sql("SELECT pg_reload_conf()")
    wait_until_told(first, late.name + " replays with a delay of 1h, so it is never promoted", "status")
    assert "it is a delayed standby" in first.ctl("switchover", SERVICE, "--to", late.name, check=False)

    first.sql("INSERT INTO ledger (n) VALUES (1)")  # the delayed replay waits at this commit
    wait_for("the row", lambda: other.sql("SELECT count(*) FROM ledger") == "1", poll=0.1)
    firewall(other, "input tcp sport %d drop" % PORT, "output tcp dport %d drop" % PORT)
    first.sql("DROP TABLE ledger")
    end = first.sql("SELECT pg_current_wal_flush_lsn()")
    wait_for("its WAL", lambda: late.sql("SELECT pg_last_wal_receive_lsn() >= '%s'" % end) == "t", poll=0.1)
    first.die()
    wait_for("the standby with less", other.is_primary, poll=0.1)
    firewall(other)
    wait_until_told(other, "a delayed standby connects only when it has replayed", "status")
    assert "not_streaming" not in other.ctl("status", check=False)
    assert late.sql("SELECT pg_is_in_recovery(), count(*) FROM ledger") == "t|0"
