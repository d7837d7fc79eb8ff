"""failoverd or a whole machine restarts while etcd is down."""

import pytest

from expect import now
from harness.selection import databases
from lab import PORT, SERVICE
from observer import PATIENT, Observer, whole_again
from pairlab import Journal, firewall, fit_pair, hold_fault, wait_refused
from synclab import configure, service, wait_protected, wait_until_told

pytestmark = [databases("postgres"), pytest.mark.long_lease]


def outlast_ttl(node):
    hold_fault(service(node)["ttl_ms"] / 1000)


def restart(node):
    node.stop()
    node.start()


def test_suspended_master_resumes_after_a_power_cycle_of_the_standby(lab):
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since, journal, server = now(), Journal(primary), primary.postmaster()
    lab.etcd.kill()
    wait_until_told(standby, standby.name + " cannot use etcd", "status")
    standby.die()
    journal.wait("master -> suspended")
    standby.boot()
    journal.wait("suspended -> ")
    assert "suspended -> master" in journal.text()
    observer.wait_for_write()
    lab.etcd.start()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    assert primary.postmaster() == server


@pytest.mark.asynchronous
def test_standby_remembers_how_far_it_is_behind(lab):
    """Only the master's direct renewals have told it that it lacks more than max_loss."""
    primary, standby = fit_pair(lab)
    lab.etcd.kill()
    firewall(standby, "input tcp sport %d drop" % PORT)
    primary.sql("SELECT count(pg_logical_emit_message(true, '', repeat('x', 1 << 20))) FROM generate_series(1, 80)")
    wait_until_told(standby, "max_loss", "why-not", SERVICE)
    outlast_ttl(standby)
    primary.die()
    restart(standby)
    lab.etcd.start()
    wait_refused(standby, "max_loss")
    assert not standby.is_primary()
    firewall(standby)
    primary.boot()
    assert lab.wait_whole()[0] is primary


@pytest.mark.parametrize("replication", ["async", "sync"])
def test_primary_serves_through_a_restart_of_failoverd(lab, lease, replication):
    configure(lab, [lease.strip(), "replication = " + replication])
    primary, standby = fit_pair(lab)
    if replication == "sync":
        wait_protected(primary, [standby])
    observer = Observer(lab, PATIENT)
    since = now()
    lab.etcd.kill()
    wait_until_told(primary, primary.name + " cannot use etcd", "status")
    restart(primary)
    outlast_ttl(standby)
    observer.check_uninterrupted(primary, since)
    observer.wait_for_write()
    lab.etcd.start()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)
