"""etcd fails, or its operator does something to it, while clients write unique values."""

import contextlib
import os
import signal

import pytest

from etcdlab import LABS, etcd_of
from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import PATIENT, Observer, unused_numbers, whole_again
from pairlab import Journal, cut, firewall, fit_pair, hold_fault
from synclab import configure, get, service, wait_for_writes, wait_protected, wait_until_told

PREFIX = "/failoverd/lab/"


def go_down_for_a_reboot(node):
    """The members refuse a new boot for 3 s after they have heard the old one, which outlasts a short lease."""
    node.die()
    hold_fault(3)


def outlast_ttl(lab, observer):
    """The fault lasts for two TTLs."""
    hold_fault(2 * service(lab.db1)["ttl_ms"] / 1000)
    observer.wait_for_write()


def kill_etcd_with_equal_logs(lab):
    def attempt():
        lab.etcd.kill()
        for node in lab.databases():
            wait_until_told(node, node.name + " cannot use etcd", "status")
        if len({node.ctl_json("status")["raft"]["commit"] for node in lab.databases()}) == 1:
            return True
        lab.etcd.start()
        lab.wait_whole()
        return False

    wait_for("an outage that finds both logs equal", attempt)


def kill_leader(lab, observer):
    lab.etcd.kill(lab.etcd.leader())
    lab.outlast_lease()


def lose_quorum(lab, observer):
    lab.etcd.kill(0, 1)
    wait_until_told(lab.db1, "cannot use etcd", "status")
    for node in lab.databases():
        wait_until_told(node, "cannot take over now", "status")
    outlast_ttl(lab, observer)
    lab.etcd.start()


def hang(lab, observer):
    lab.etcd.freeze()
    outlast_ttl(lab, observer)
    lab.etcd.signal(signal.SIGCONT)


def delete_keys(lab, observer):
    for key in ("head", "log/", "checkpoint", ""):
        lab.etcd.ctl("del", "--prefix", PREFIX + key)
        lab.wait_writable()
    wait_for("the keys to be back", lambda: PREFIX + "head" in lab.etcd.keys())


def revoke_lease(lab, observer):
    """failoverd uses no lease of etcd, but anybody can attach one to its key."""
    lease = lab.etcd.ctl("lease", "grant", "600").split()[1]
    journals = [Journal(node) for node in lab.databases()]

    def is_repaired():
        return any("lacked a part of the log" in journal.text() for journal in journals)

    lab.etcd.ctl("put", "--ignore-value", "--lease", lease, PREFIX + "head")
    lab.etcd.ctl("lease", "revoke", lease)
    wait_for("a repair", is_repaired)


def compact(lab, observer):
    lab.etcd.ctl("compact", "--physical", str(lab.etcd.revision()))
    lab.etcd.ctl("defrag")


@contextlib.contextmanager
def etcd_down(lab):
    lab.etcd.kill()
    yield
    lab.etcd.start()


@contextlib.contextmanager
def etcd_full(lab):
    lab.etcd.kill()
    lab.etcd.options = ["--quota-backend-bytes", "4096"]
    lab.etcd.start()
    assert "etcdctl alarm disarm" in wait_until_told(lab.db1, "database space exceeded", "status")
    assert "make a standby ready" not in wait_until_told(lab.db2, "database space exceeded", "status")
    yield
    lab.etcd.kill()
    lab.etcd.options = []
    lab.etcd.start()
    lab.etcd.ctl("alarm", "disarm")


def fill(lab, observer):
    with etcd_full(lab):
        outlast_ttl(lab, observer)


def restore(lab, observer):
    snapshot = lab.etcd.save()
    lab.outlast_lease()
    lab.etcd.restore(snapshot)


def replace(lab, observer):
    lab.etcd.erase()
    lab.etcd.start()


@databases("postgres", long=["mariadb"])
@pytest.mark.parametrize("act", [kill_leader, lose_quorum, delete_keys, revoke_lease, compact, restore,
                                 *(pytest.param(a, marks=pytest.mark.long) for a in (fill, hang, replace))])
def test_master_serves_without_a_break(lab, act):
    primary, _ = fit_pair(lab)
    epoch = service(primary)["epoch"]
    observer = Observer(lab, PATIENT)
    since = now()
    act(lab, observer)
    lab.wait_writable()
    lab.outlast_lease()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)
    assert [service(node)["epoch"] for node in lab.databases()] == [epoch, epoch]
    assert not lab.missing(observer.client.acks())


@databases("postgres", long=["mariadb"])
@pytest.mark.per_version
def test_restore_does_not_bring_back_the_former_master(lab):
    """The snapshot names the old master, which has not heard of its successor, and sees only etcd when it is back."""
    primary, standby = fit_pair(lab)
    snapshot = lab.etcd.save()
    observer = Observer(lab)
    since = now()
    cut(primary, standby, lab.etcd)
    wait_for("a write on the new master", lambda: observer.local[standby].last_ack() > since)
    lab.etcd.restore(snapshot)
    cut(primary, standby)
    wait_for("the old master to read etcd", lambda: etcd_of(primary).get("state") == "ready", poll=0.1)
    lab.outlast_lease(standby)
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))
    assert whole_again(lab, observer, since)[0] is standby


@databases("postgres", long=["mariadb"])
def test_old_master_without_etcd_follows_its_successor(lab):
    """It gets the entries of the takeover from the new master."""
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since = now()
    cut(primary, standby, lab.etcd)
    wait_for("a write on the new master", lambda: observer.local[standby].last_ack() > since)
    cut(primary, lab.etcd)
    wait_until_told(primary, "master %s, lease held" % standby.name, "status")
    wait_for("the old master to stream", primary.streams, poll=0.1)
    assert primary.name + " cannot use etcd, so these verdicts may be outdated" in primary.ctl("why-not", SERVICE)
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))
    assert whole_again(lab, observer, since)[0] is standby


@databases("postgres")
def test_old_master_without_etcd_hears_of_a_takeover_after_a_reboot(lab):
    primary, standby = fit_pair(lab)
    cut(primary, standby, lab.etcd)
    wait_for("the takeover", standby.is_primary, poll=0.1)
    lab.outlast_lease(standby)
    lab.etcd.kill()
    standby.die()
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))
    standby.boot()
    wait_until_told(primary, "master %s, lease held" % standby.name, "status")
    lab.etcd.start()
    assert lab.wait_whole()[0] is standby


@databases("postgres", long=["mariadb"])
@pytest.mark.parametrize("outage", [etcd_down, etcd_full])
def test_master_without_etcd_stops_until_the_standby_is_back(lab, outage):
    """It cannot tell whether the standby still reaches etcd, until the standby vouches that it has not (rule D9)."""
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since, journal, server = now(), Journal(primary), primary.postmaster()
    with outage(lab):
        outlast_ttl(lab, observer)
        cut(standby, primary)
        journal.wait("master -> suspended")
        hold_fault(service(primary)["ttl_ms"] / 1000)
        status = primary.ctl("status", check=False)
        firewall(standby)
        journal.wait("suspended -> ")
        assert "suspended -> master" in journal.text()
        observer.wait_for_write()
    assert "lease held (the master is suspended)" in status
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    assert primary.postmaster() == server


@databases("postgres")
def test_standby_that_has_lost_its_local_state_cannot_vouch_for_a_suspended_master(lab):
    """Without its tally, it cannot tell whether it has proposed the expiry of the lease (rule D9)."""
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since, journal = now(), Journal(primary)
    lab.etcd.kill()
    outlast_ttl(lab, observer)
    memo = standby.dir + "/lib/raft/memo"
    wait_for("the standby to store its tally", lambda: "tally" in standby.memo(), poll=0.1)
    standby.die()
    os.remove(memo)
    journal.wait("master -> suspended")
    ttl = service(primary)["ttl_ms"] / 1000
    hold_fault(ttl)
    standby.boot()
    wait_until_told(standby, primary.name + " is suspended", "status")
    hold_fault(ttl)
    assert "suspended -> master" not in journal.text()
    lab.etcd.start()
    whole_again(lab, observer, since)


@databases("postgres", long=["mariadb"])
def test_master_keeps_its_lease_if_only_it_loses_etcd(lab):
    primary, standby = fit_pair(lab)
    observer = Observer(lab, PATIENT)
    since = now()
    cut(primary, lab.etcd)
    wait_until_told(standby, primary.name + " cannot write to etcd", "status")
    assert "the master cannot write to etcd" in standby.ctl("switchover", SERVICE, check=False)
    outlast_ttl(lab, observer)
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)


@databases("postgres", long=["mariadb"])
def test_crashed_server_is_restarted_in_place_without_etcd(lab):
    """No node has noticed yet that etcd hangs."""
    primary, _ = fit_pair(lab)
    observer = Observer(lab)
    since, server = now(), primary.postmaster()
    lab.etcd.freeze()
    kill_pids([server])
    wait_for("a new server", lambda: primary.postmaster() not in (0, server))
    observer.wait_for_write()
    lab.etcd.signal(signal.SIGCONT)
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary


@databases(long=["postgres"])
def test_crashed_server_is_restarted_in_place_if_the_standbys_test_write_hangs(build, database, sandbox):
    """It takes the standby longer to give up on etcd than the master waits for it."""
    with LABS[database](build=build, etcd_options=["timeout = 1min"]) as lab:
        test_crashed_server_is_restarted_in_place_without_etcd(lab.start_pair())


@databases("postgres")
def test_standby_that_alone_reaches_a_restored_etcd_takes_over_with_the_masters_last_entries(lab):
    """It has got them from the master, or it would have to leave etcd alone (rule E6)."""
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since = now()
    cut(standby, lab.etcd)
    snapshot = lab.etcd.save()
    primary.ctl("pause", SERVICE)
    primary.ctl("resume", SERVICE)
    last_event = primary.ctl_json("history", SERVICE)["events"][-1]
    lab.outlast_lease(primary, terms=2)
    cut(primary, lab.etcd)
    lab.etcd.restore(snapshot)
    run(*standby.inside("nft", "delete", "table", "inet", "adverse"))
    wait_for("the standby to read etcd", lambda: etcd_of(standby).get("state") == "ready", poll=0.1)
    kill_pids([primary.postmaster()])
    wait_for("a write on the standby", observer.local[standby].last_ack)
    assert last_event in standby.ctl_json("history", SERVICE)["events"]
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))
    assert whole_again(lab, observer, since, moves_max=1)[0] is standby


@databases("postgres", long=["mariadb"])
def test_standby_comes_back_from_a_reboot_without_etcd(lab):
    """Synchronous commits would wait for it. It has missed entries, which it gets from the master."""
    primary, standby = fit_pair(lab)
    go_down_for_a_reboot(standby)
    primary.ctl("pause", SERVICE)
    primary.ctl("resume", SERVICE)
    lab.etcd.kill()
    standby.boot()
    wait_for("the standby to stream", standby.streams, poll=0.1)
    lab.etcd.start()
    lab.wait_whole()


@databases("postgres", long=["mariadb"])
def test_standby_gets_a_missed_change_from_the_master_after_a_reboot(lab):
    """The change is a pause, so the standby must not start its database. It confirms the master's lease meanwhile."""
    primary, standby = fit_pair(lab)
    go_down_for_a_reboot(standby)
    primary.ctl("pause", SERVICE)
    lab.etcd.kill()
    standby.boot()
    wait_until_told(standby, standby.name + " cannot use etcd", "status")
    wait_for("the standby to learn of the pause", lambda: service(standby)["paused"], poll=0.1)
    observer = Observer(lab, PATIENT)
    since = now()
    outlast_ttl(lab, observer)
    assert not standby.database_pids()
    lab.etcd.start()
    lab.wait_writable()
    primary.ctl("resume", SERVICE)
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary


@pytest.mark.long_lease
@databases(long=["postgres"])
def test_no_switchover_to_a_node_that_must_still_wait(lab):
    primary, standby = fit_pair(lab)
    lab.etcd.kill()
    wait_until_told(primary, standby.name + " cannot write to etcd", "status")
    lab.etcd.start()
    lab.wait_writable()
    assert "only just reconnected" in primary.ctl("switchover", SERVICE, "--to", standby.name, check=False)
    assert primary.is_primary()


@databases("postgres", long=["mariadb"])
def test_drill_cuts_the_master_off_from_etcd_too(lab):
    primary, standby = fit_pair(lab)
    lab.write_by_address(unused_numbers())

    def is_well():
        primary.ctl("lost", SERVICE, "--acknowledge", check=False)  # of earlier tests in this lab
        return "All is well" in primary.ctl("status", check=False)

    wait_for("all to be well", is_well, poll=0.3)
    primary.ctl("drill", SERVICE, "isolate", "--yes", "--accept-loss", "1min")
    assert lab.wait_whole()[0] is standby


@pytest.mark.own_lab
@databases("postgres")
@pytest.mark.per_version
def test_survivor_fills_a_new_etcd(lab):
    primary, standby = fit_pair(lab)
    standby.die()
    lab.etcd.erase()
    lab.etcd.options = ["--initial-cluster-token", "another"]
    lab.etcd.start()
    client = lab.write_by_address(unused_numbers())
    wait_until_told(primary, "--master-is-off", "status")
    wait_until_told(primary, "is resumed", "resume", SERVICE, "--master-is-off")
    wait_for("the master to be in step", lambda: etcd_of(primary).get("writable"), poll=0.1)
    wait_for_writes(client)


@pytest.mark.own_lab
@databases("postgres", long=["mariadb"])
def test_synchronous_replication_pause_and_history_survive_an_empty_etcd(lab):
    configure(lab, ["replication = sync"])
    primary, standby = fit_pair(lab)
    wait_protected(primary, [standby])
    primary.ctl("pause", SERVICE)
    replace(lab, None)
    lab.wait_writable()
    assert service(standby)["paused"]
    standby.ctl("resume", SERVICE)
    client = lab.write_by_address(unused_numbers())
    wait_for("a write", client.last_ack)
    primary.die()
    since = now()
    wait_for("a write on the new master", lambda: client.last_ack() > since + 1)
    assert not lab.missing(client.acks())
    assert "pause" in standby.ctl("history", SERVICE, "--audit")


@pytest.mark.own_lab
@databases("postgres")
def test_synchronous_standby_is_known_without_etcd_only_while_the_master_serves(lab):
    configure(lab, ["replication = sync"])
    primary, standby = fit_pair(lab)
    wait_protected(primary, [standby])
    kill_etcd_with_equal_logs(lab)
    wait_for("/sync to pass", lambda: get(standby, "/sync")[0] == 200, poll=0.1)
    assert service(primary)["replication"]["protected"]
    cut(primary, standby)
    wait_for("/sync to fail", lambda: get(standby, "/sync")[0] == 503, poll=0.1)
    assert "commits wait for" not in wait_until_told(primary, "cannot tell what a failover would lose", "status")
    assert service(primary)["replication"]["protected"] is None


@databases(long=["postgres"])
def test_sync_check_without_etcd_expires_with_a_short_lease(build, database, sandbox):
    with LABS[database](build=build, extra="  ttl = 2s\n  replication = sync\n") as lab:
        primary, standby = fit_pair(lab.start_pair())
        wait_protected(primary, [standby])
        kill_etcd_with_equal_logs(lab)
        wait_for("/sync to pass", lambda: get(standby, "/sync")[0] == 200, poll=0.1)
        cut(primary, standby)
        wait_for("the master's report to expire", lambda: service(standby)["replication"].get("outdated"), poll=0.05)
        assert get(standby, "/sync")[0] == 503


@pytest.mark.own_lab
@databases("postgres")
def test_master_is_not_kept_while_the_standby_is_down(lab):
    primary, standby = fit_pair(lab)
    standby.die()
    assert "all members are up" in primary.ctl("pause", SERVICE, "--keep-master", check=False)
    assert "--keep-master is not confirmed yet" in primary.ctl("status", check=False)


@pytest.mark.own_lab
@databases(long=["postgres"])
@pytest.mark.per_version
def test_master_that_dies_on_a_full_etcd_is_replaced_when_there_is_room(lab):
    configure(lab, ["replication = sync"])
    primary, standby = fit_pair(lab)
    wait_protected(primary, [standby])
    with etcd_full(lab):
        hold_fault(2 * service(primary)["ttl_ms"] / 1000)
        for node in primary, standby:
            assert node.ctl("who-is-master").startswith(primary.name)
        primary.die()
        wait_for("the standby to lose its master", lambda: not standby.streams(), poll=0.1)
        assert "commits_blocked" not in wait_until_told(standby, "silent, was master", "status")
        assert "cannot fail over: etcd refuses writes" in wait_until_told(standby, "[no_master]", "status")
        assert "(the master is not serving)" in standby.ctl("status", check=False)
        assert "holds the lease" not in standby.ctl("check", "service", check=False)
        assert "unknown: the last master" in standby.ctl("who-is-master", check=False)
    wait_for("the takeover", standby.is_primary, poll=0.1)
