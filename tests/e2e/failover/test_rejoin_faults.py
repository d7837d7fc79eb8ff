"""One fault follows another, or strikes a node while it rejoins or is cloned."""

import shutil
import signal
import time

import pytest

from expect import kill_pids, now, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import PATIENT, Watch
from pairlab import Journal, exit_of, hold_fault, in_background, pick_moment, wait_refused

pytestmark = databases("postgres")

ADDRESS_GRACE = 2  # seconds after the new master's first write by which the kernel has removed the old address


def test_primary_dies_while_the_other_rejoins(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    primary.die()
    wait_for("a write on the other node", lambda: watch.writes(standby) > since)
    journal = Journal(primary)
    primary.boot()
    journal.wait("agent: rewinding to", "rejoin begins")
    standby.die()
    hold_fault(8, until=primary.is_primary)
    standby.boot()
    watch.settle(4, since, 120)


@pytest.mark.asynchronous
def test_nobody_is_promoted_with_unbounded_loss(lab):
    """While one is down the other writes more than max_loss, and dies when the first comes back: only
    the one that has it all may be master again."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    primary.die()
    wait_for("a write on the other node", lambda: watch.writes(standby) > since)
    standby.sql("CREATE TABLE IF NOT EXISTS bulk (t text)")
    standby.sql("INSERT INTO bulk SELECT repeat(md5(n::text), 30) FROM generate_series(1, 120000) n")
    standby.sql("DROP TABLE bulk")
    lab.outlast_lease()  # renewals have told the others the position
    died = now()
    standby.die()
    primary.boot()
    wait_refused(primary, "behind|timeline|last master")
    assert not primary.is_primary(), "promoted though it lacks more than max_loss"
    assert "failoverctl failover %s --to" % SERVICE in primary.ctl("why-not", SERVICE)
    standby.boot()
    after, _ = watch.settle(2, died, 120)
    assert after is standby
    kept = [a for a in watch.acks() if a[1] > died] + watch.local[standby].acks()
    missing = lab.missing(kept)
    assert not missing, "%d acknowledged writes are missing" % len(missing)


@pytest.mark.long
def test_both_databases_die_at_once(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    primary.die()
    standby.die()
    journal = Journal(standby)
    standby.boot()
    journal.wait("has caught up with the cluster")
    primary.boot()
    watch.settle(3, since, 120)


@pytest.mark.long
def test_cold_start_where_the_old_primary_is_last(lab):
    primary, standby = lab.wait_whole()
    for node in lab.nodes.values():
        node.die()
    lab.witness.boot()
    standby.boot()
    hold_fault(12, until=standby.is_primary)
    primary.boot()
    lab.wait_whole(120)


def interrupt_rejoin(lab, fault, text):
    """The old primary is rewound, and disturbed in it: it is never started on half a directory."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    primary.die()
    wait_for("a write on the other node", lambda: watch.writes(standby) > since)
    journal = Journal(primary)
    primary.boot()
    journal.wait(text)
    pick_moment(0.3)
    fault(primary)
    after, _ = watch.settle(1, since, 120)
    assert after is standby


@pytest.mark.long
def test_agent_dies_while_it_rewinds(lab):
    interrupt_rejoin(lab, lambda n: kill_pids(n.processes("agent")), "agent: rewinding to")


@pytest.mark.long
def test_machine_dies_while_it_rewinds(lab):

    def fault(node):
        node.die()
        node.boot()

    interrupt_rejoin(lab, fault, "agent: rewinding to")


@pytest.mark.long
def test_engine_dies_while_it_rejoins(lab):
    interrupt_rejoin(lab, lambda n: kill_pids(n.processes("engine")), "rejoin begins")


@pytest.mark.long
def test_executor_dies_while_it_rejoins(lab):
    interrupt_rejoin(lab, lambda n: kill_pids(n.processes("executor")), "rejoin begins")


def empty_standby(lab):
    """A standby whose disk is new."""
    primary, standby = lab.wait_whole()
    standby.die()
    shutil.rmtree(standby.data_dir)
    standby.boot()
    wait_for("the agent", lambda: standby.processes("agent"), poll=0.1)
    return primary, standby


def begin_clone(standby):
    """A member that was just started may refuse at first: it does not know who is master."""
    journal = Journal(standby)

    def is_begun():
        order = in_background(standby, "clone", SERVICE)
        wait_for("an answer", lambda: order.poll() is not None or "agent: copying" in journal.text())
        if order.poll() is None:
            return order
        print("    " + order.communicate()[0].strip())
        return None

    return wait_for("a clone to begin", is_begun, poll=0.1)


def clone_again(lab, standby):

    def is_begun():
        """Until it is, an earlier one may be under way, or the node does not know the master yet."""
        status, _ = exit_of(standby, "clone", SERVICE, timeout=120)
        return status == 0

    if not standby.streams():
        wait_for("a clone", is_begun, poll=0.5)
    lab.allow_clients()


@pytest.mark.long
def test_failed_clone_is_told_though_the_old_copy_streams(lab):
    primary, standby = lab.wait_whole()
    role = primary.sql("SELECT usename FROM pg_stat_replication LIMIT 1")
    primary.sql('ALTER ROLE "%s" CONNECTION LIMIT 0' % role)  # who is connected stays
    try:
        status, text = exit_of(standby, "clone", SERVICE, timeout=120)
        print("    %d: %s" % (status, text.strip().split("\n")[-1]))
        assert status == 1 and "clone failed" in text, (status, text)
    finally:
        primary.sql('ALTER ROLE "%s" CONNECTION LIMIT -1' % role)
    assert exit_of(standby, "clone", SERVICE, timeout=120)[0] == 0


@pytest.mark.long
def test_machine_dies_while_it_is_cloned(lab):
    primary, standby = empty_standby(lab)
    watch = Watch(lab)
    since = now()
    order = begin_clone(standby)
    pick_moment(0.3)
    standby.die()
    order.communicate(timeout=120)
    hold_fault(1)
    standby.boot()
    clone_again(lab, standby)
    after, _ = watch.settle(0, since, 120)
    assert after is primary


@pytest.mark.long
def test_source_dies_while_it_is_copied(lab):
    primary, standby = empty_standby(lab)
    watch = Watch(lab)
    since = now()
    order = begin_clone(standby)
    kill_pids([primary.postmaster()])
    order.communicate(timeout=120)
    clone_again(lab, standby)
    after, _ = watch.settle(0, since, 120)
    assert after is primary


@pytest.mark.long
def test_killed_standby_comes_back(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab, PATIENT)
    since = now()
    for _ in range(3):
        kill_pids([standby.postmaster()])
        wait_for("the standby to stream again", standby.streams, poll=0.1)
    after, _ = watch.settle(0, since)
    assert after is primary
    watch.check_uninterrupted(primary, since)


@pytest.mark.long
def test_server_killed_while_it_rejoins_is_not_copied_anew(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    journal = Journal(standby)
    since = now()
    kill_pids([standby.postmaster()])
    journal.wait("agent: found the server")
    kill_pids([standby.postmaster()])
    wait_for("the standby to stream again", standby.streams, poll=0.1)
    after, _ = watch.settle(0, since)
    assert after is primary
    print("    started once more: %s" % ("starting it again" in journal.text()))
    assert "agent: copying" not in journal.text(), "the whole database was copied for one kill"


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.alerts("unverified", "second_master")
@pytest.mark.asynchronous
def test_machine_stands_still(lab):
    """Every process stops for a while and goes on. What writes over the address is fenced by the
    kernel; what is connected locally is closed as soon as the hands run again."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    supervisor = primary.supervisor.pid
    pids = [p for p in primary.pids() if p != supervisor]
    kill_pids(pids, signal.SIGSTOP)
    try:
        wait_for("a write on the other node", lambda: watch.writes(standby) > since)
        time.sleep(ADDRESS_GRACE)
        assert not primary.has_address(), "the kernel kept the address"
    finally:
        resumed = now()
        kill_pids(pids, signal.SIGCONT)
    lab.wait_whole()
    late = [t for _, t in watch.local[primary].acks() if t > resumed]
    print("    %d writes on the old primary after it went on, for %.0f ms" % (
        len(late), (max(late) - resumed) * 1000 if late else 0))
    assert not late or max(late) - resumed < 0.1, "the old primary was open for too long"
    primary_again, _ = lab.wait_whole()
    assert primary_again is standby
    watch.stop()
