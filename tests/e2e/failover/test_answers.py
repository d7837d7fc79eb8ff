"""Commands do not say yes to what is wrong, or would not work."""

import pytest

from expect import equal, wait_for
from harness.selection import databases
from lab import SERVICE, VIP
from pairlab import exit_of, firewall, fit_pair, leader
from synclab import configure, service, wait_protected

pytestmark = pytest.mark.long_lease


@databases("postgres")
def test_dry_runs_foresee_refusals_and_change_nothing(lab):
    master, standby = fit_pair(lab)
    status, said = exit_of(standby, "member", "remove", master.name, "--dry-run")
    assert status == 4 and "is master of " + SERVICE in said, said
    equal(exit_of(master, "member", "remove", standby.name, "--dry-run")[0], 0)
    assert "without a quorum" in master.ctl("pause", SERVICE, "--keep-master", "--dry-run")
    assert not service(master)["paused"]
    assert "is a witness" in exit_of(master, "switchover", "--to", "witness")[1]
    assert "role=witness votes=true state=up" in master.ctl("member", "list")


@databases("postgres")
def test_doubtful_address_of_a_member_gets_a_warning(lab):
    def said(address):
        return exit_of(lab.db1, "member", "update", "db2", address, "--dry-run")[1]

    assert "is a virtual IP" in said(VIP)
    assert "address of another member" in said(lab.witness.address + ":7002")
    assert "nothing answers there" in said("10.77.0.99") and "update db2 " + lab.db2.address in said("10.77.0.99")
    assert "warning" not in said(lab.db2.address)


@databases("postgres")
def test_wait_does_not_trust_the_lease_of_a_dead_master(lab):
    master, standby = fit_pair(lab)
    if leader(lab) is master:  # the loss of the quorum would give it away
        master.ctl("switchover", SERVICE)
        master, standby = fit_pair(lab)
    equal(exit_of(lab.witness, "wait", "master", "--timeout", "200ms")[0], 0)
    master.die()
    lab.witness.ctl("wait", "master")
    assert standby.is_primary()


@pytest.mark.spoils_lab
@databases(long=["mariadb", "mysql"])
def test_verify_changes_no_account_while_commits_wait(lab):
    configure(lab, ["ttl = 8s", "replication = strict"])
    master, standby = fit_pair(lab)
    wait_protected(master)
    firewall(standby, "input tcp sport 3306 drop")
    lab.write_on(master, 1)
    wait_for("a commit that waits", master.waits_for_standby, poll=0.1)
    status, said = exit_of(master, "verify", SERVICE)
    assert status == 1 and "until a synchronous standby" in said, said
