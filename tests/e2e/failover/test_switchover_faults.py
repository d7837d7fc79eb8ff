"""Faults in the middle of a switchover, and clients that hold transactions open."""

import signal
import subprocess

import pytest

from expect import kill_pids, now, wait_for
from harness.selection import databases
from lab import PORT, SERVICE
from observer import Watch
from pairlab import Journal, exit_of, firewall, fit_pair, hold_fault, in_background, pick_moment, reported

pytestmark = databases("postgres")


def disturbed_switchover(lab, fault, moves_max=3, recover=None):
    primary, standby = fit_pair(lab)
    watch = Watch(lab)
    since = now()
    journal = Journal(primary)
    order = in_background(lab.witness, "switchover", SERVICE, "--to", standby.name)
    journal.wait("master -> switching")
    pick_moment(0.15)
    fault(primary, standby)
    if recover:
        recover(primary, standby)
    text, _ = order.communicate(timeout=100)
    after = watch.settle(moves_max, since, 120)
    print("    failoverctl: status %d, %s" % (order.returncode, text.strip().split("\n")[-1]))
    return (watch, primary, standby, *after)


def check_old_masters_writes(lab, watch):
    """A late fault hits a master. If the service then moves back, replication may lose what that master accepted."""
    acks, tenures = watch.acks(), watch.tenures()
    if len(tenures) > 2:
        left, returned = tenures[0][2], tenures[2][1]
        acks = [(n, at) for n, at in acks if not left < at < returned]
    assert not lab.missing(acks), "acknowledged writes are missing"


def test_target_dies_in_a_switchover(lab):
    """The old master serves again, unless the target was promoted first and may have commits of its own."""
    barred = []

    def recover(primary, standby):
        def is_decided():
            if reported(primary, primary).get("state") == "master":  # it holds the lease while it hands over, too
                return True
            if "may lack commits that %s" % standby.name in primary.ctl("why-not", SERVICE, check=False):
                barred.append(primary)
            return barred

        wait_for("the old master to serve again, or to be barred", is_decided, poll=0.1)
        standby.boot()

    watch, primary, standby, after, _ = disturbed_switchover(lab, lambda p, s: s.die(), recover=recover)
    assert after is (standby if barred else primary)
    watch.nothing_missing()


def test_targets_postmaster_dies_in_a_switchover(lab):
    watch, *_ = disturbed_switchover(lab, lambda p, s: kill_pids([s.postmaster()]))
    check_old_masters_writes(lab, watch)


@pytest.mark.long_lease
def test_holders_engine_dies_in_a_switchover(lab):
    watch, *_ = disturbed_switchover(lab, lambda p, s: kill_pids(p.processes("engine")))
    watch.nothing_missing()


@pytest.mark.long_lease
def test_holders_executor_dies_in_a_switchover(lab):
    watch, *_ = disturbed_switchover(lab, lambda p, s: kill_pids(p.processes("executor")))
    watch.nothing_missing()


@pytest.mark.long_lease
def test_holders_agent_dies_in_a_switchover(lab):
    watch, *_ = disturbed_switchover(lab, lambda p, s: kill_pids(p.processes("agent")))
    watch.nothing_missing()


def test_holder_dies_in_a_switchover(lab):

    def recover(primary, standby):
        hold_fault(6, until=standby.is_primary)
        primary.boot()

    disturbed_switchover(lab, lambda p, s: p.die(), recover=recover)


def sessions(lab, node, statements):
    """Clients on @node's socket that keep their statements' transactions open."""
    found = []
    for statement in statements:
        found.append(subprocess.Popen(
            ["psql", "-XAtq", "-h", node.socket_dir, "-p", str(PORT), "-U", "app", "-d", "postgres"],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, text=True))
        found[-1].stdin.write(statement + "\n")
        found[-1].stdin.flush()
    wait_for("the sessions to be there", lambda: int(node.sql(
        "SELECT count(*) FROM pg_stat_activity WHERE xact_start IS NOT NULL AND usename = 'app'"))
        >= len(statements), poll=0.1)
    return found


def end_sessions(found):
    for process in found:
        process.kill()
        process.stdin.close()
        process.wait()


BUSY = (["BEGIN; INSERT INTO ledger (n) VALUES (%d);" % n for n in range(-20, 0)] +
        ["BEGIN; SELECT pg_sleep(600);"] * 5 +
        ["BEGIN; SELECT count(*) FROM generate_series(1, 1000000000) n;"])


@pytest.mark.long
def test_switchover_with_long_transactions(lab):
    primary, standby = fit_pair(lab)
    watch = Watch(lab)
    found = sessions(lab, primary, BUSY)
    try:
        since, journal = now(), Journal(standby)
        lab.witness.ctl("switchover", SERVICE, "--to", standby.name)
        after, _ = watch.settle(1, since)
    finally:
        end_sessions(found)
    assert after is standby
    assert "expired by the clocks" not in journal.text(), "open transactions held it up until the lease expired"
    watch.nothing_missing()


@pytest.mark.asynchronous
def test_cut_off_primary_with_long_transactions(lab):
    """Whoever holds a transaction open does not delay the letting go."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    found = sessions(lab, primary, BUSY)
    try:
        since = now()
        primary.isolate()
        wait_for("a write on the other node", lambda: watch.writes(standby) > since)
        first = min(t for _, t in watch.local[standby].acks() if t > since)
        last = watch.writes(primary)
        assert last < first, "both accepted writes for %.0f ms" % ((last - first) * 1000)
    finally:
        end_sessions(found)
        primary.heal()
    watch.settle(1, since)


@pytest.mark.long
def test_switchover_is_refused_when_the_standby_does_not_stream(lab):
    primary, standby = lab.wait_whole()
    firewall(standby, "output tcp dport %d drop" % PORT)
    try:
        kill_pids([int(p) for p in standby.sql("SELECT pid FROM pg_stat_wal_receiver").split()],
                  signal.SIGTERM)
        wait_for("the standby to be without a stream", lambda: not standby.streams(), poll=0.1)
        wait_for("the primary to know it", lambda: reported(primary, standby).get("streaming") is False, poll=0.1)
        status, text = exit_of(lab.witness, "switchover", SERVICE, "--to", standby.name)
        assert status == 4 and ("stream" in text or "behind" in text), "%d: %s" % (status, text)
        assert lab.master() == primary.name
    finally:
        firewall(standby)
    after, _ = lab.wait_whole()
    assert after is primary
