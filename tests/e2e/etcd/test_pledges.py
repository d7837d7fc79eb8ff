"""While etcd is down, the master does without a standby that has pledged not to take over (rules P1 to P4)."""

import signal

import pytest

from expect import kill_pids, now, wait_for
from harness.selection import databases
from lab import PORT, SERVICE
from observer import PATIENT, Observer, unused_numbers, whole_again
from pairlab import firewall, fit_pair, hold_fault, wait_refused
from synclab import configure, service, wait_for_writes, wait_protected, wait_until_told

pytestmark = [databases("postgres"), pytest.mark.own_lab]


def pair_with(lab, replication):
    configure(lab, ["replication = " + replication])
    primary, standby = fit_pair(lab)
    if replication == "sync":
        wait_protected(primary, [standby])
    return primary, standby


def lose_etcd(lab):
    lab.etcd.kill()
    for node in lab.databases():
        wait_until_told(node, node.name + " cannot use etcd", "status")


def shut_down(node):
    """As the service manager does before the machine goes off."""
    node.ctl("drain", "--for-stop")
    node.stop()
    node.die()


@pytest.mark.parametrize("replication", ["sync", pytest.param("async", marks=pytest.mark.long)])
def test_master_serves_while_the_standby_is_shut_down(lab, replication):
    primary, standby = pair_with(lab, replication)
    ttl = service(primary)["ttl_ms"] / 1000
    observer = Observer(lab, PATIENT)
    since = now()
    lose_etcd(lab)
    shut_down(standby)
    wait_for_writes(observer.client, 2 * ttl)
    observer.check_uninterrupted(primary, since)
    standby.boot()
    lab.etcd.start()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)

    acks = observer.client.acks()
    if replication == "sync":
        wait_protected(primary, [standby])
    wait_for("the standby to catch up", lambda: standby.sql("SELECT n FROM ledger WHERE n = %d" % acks[-1][0]),
             poll=0.1)
    wait_until_told(primary, "would take over", "can-failover", SERVICE)
    client = lab.write_by_address(unused_numbers())
    wait_for_writes(client)
    primary.die()
    wait_for("the takeover", standby.is_primary, poll=0.1)
    wait_for_writes(client)
    assert not lab.missing(acks + (client.acks() if replication == "sync" else []))


def kill_database(node):
    kill_pids(node.database_pids())


def end_stream(node):
    kill_pids([int(pid) for pid in node.sql("SELECT pid FROM pg_stat_wal_receiver").split()], signal.SIGTERM)


@pytest.mark.parametrize("fault", [end_stream, kill_database])
def test_standby_that_lacks_synchronous_commits_does_not_take_over(lab, fault):
    """The record in etcd still says that it has all of them. Only the standby itself knows better."""
    primary, standby = pair_with(lab, "sync")
    client = lab.write_by_address(unused_numbers(), PATIENT)
    wait_for_writes(client)
    lose_etcd(lab)
    firewall(standby, "output tcp dport %d reject with tcp reset" % PORT)
    fault(standby)
    wait_for_writes(client, service(primary)["ttl_ms"] / 1000)
    primary.die()
    firewall(standby)
    lab.etcd.start()
    wait_until_told(standby, "--master-is-off", "status")
    assert "--master-is-off" in standby.ctl("failover", SERVICE, "--yes", "--to", standby.name, check=False)
    assert "nothing to change" not in standby.ctl("resume", SERVICE, "--master-is-off")
    wait_refused(standby, "may lack commits")
    hold_fault(service(standby)["ttl_ms"] / 1000, standby.is_primary)
    assert not standby.is_primary()
    primary.boot()
    assert lab.wait_whole()[0] is primary
    assert not lab.missing(client.acks())
