"""Faults that are particular to Redis, under the example agent docs/examples/redis-guard.py. Redis also takes part in
test_faults.py and test_stopped.py."""

import os
import time

import pytest

from expect import kill_pids, now, run, wait_for
from failover.redislab import PORT
from harness.selection import databases
from lab import SERVICE, timeline
from observer import PATIENT, unused_numbers
from pairlab import wait_refused

pytestmark = databases("redis")


def write_past_snapshot(lab):
    """Returns a client that has made a thousand writes since the last snapshot, and goes on. The master has had time
    to report them."""
    writer = lab.write_by_address(unused_numbers(), PATIENT)
    wait_for("a thousand writes", lambda: len(writer.acks()) > 1000, poll=0.1)
    lab.outlast_lease(terms=0.3)
    return writer


def has_all(lab, before, limit=90):
    """Of what a healthy standby had when its master failed, nothing may be missing, on neither machine."""
    assert len(before) > 100, "too few writes: it proves nothing"
    for node in lab.wait_whole(limit):
        missing = before - node.ledger()
        assert not missing, "%d of %d writes are missing on %s" % (len(missing), len(before), node.name)


def test_redis_and_failoverd_killed_at_once(lab):
    """The master is back within its ttl, with an old snapshot."""
    primary, standby = lab.wait_whole()
    writer = write_past_snapshot(lab)
    kill_pids([pid for role in ("executor", "engine", "agent") for pid in primary.processes(role)] +
              primary.database_pids())
    before = standby.ledger()
    writer.stop()
    has_all(lab, before)


@pytest.mark.alerts("unverified")
def test_agent_that_is_missing_for_a_while(lab):
    """The master's Redis ends meanwhile: the other node does not wait for the agent."""
    primary, standby = lab.wait_whole()
    writer = write_past_snapshot(lab)
    guard = primary.libexec + "/redis-guard.py"
    os.rename(guard, guard + ".away")
    try:
        primary.stop()
        kill_pids(primary.processes("agent"))
        primary.start()
        writer.stop()
        before = standby.ledger()
        kill_pids(primary.database_pids())
        wait_for("the other node to be master", lambda: lab.master() == standby.name, poll=0.1)
    finally:
        os.rename(guard + ".away", guard)
    has_all(lab, before)


def start_by_hand(node, user):
    """As a master, which Redis is by its own configuration."""
    run(*node.inside("setpriv", "--reuid", user, "--regid", user, "--clear-groups", "redis-server",
                     node.dir + "/redis.conf", "--dir", node.data_dir, "--daemonize", "yes"), check=False)


@pytest.mark.alerts("second_master")  # if that Redis opens only after the lease has moved
def test_redis_started_by_somebody_with_older_data(lab):
    for user in ("redis", "root"):
        primary, standby = lab.wait_whole()
        writer = write_past_snapshot(lab)
        kill_pids(primary.database_pids())
        start_by_hand(primary, user)
        before = standby.ledger()
        writer.stop()
        has_all(lab, before)


@pytest.mark.long_lease
@pytest.mark.alerts("second_master")
def test_master_started_by_somebody_on_the_standby(lab):
    """By the service manager at boot, say, or by root: it is closed as soon as the agent sees it."""
    for user in ("redis", "root"):
        primary, standby = lab.wait_whole()
        standby.stop()
        kill_pids(standby.processes("agent") + standby.database_pids())
        wait_for("its port to be free", lambda: "Connection refused" in standby.ask("PING"), poll=0.1)
        start_by_hand(standby, user)
        wait_for("a second writable Redis", lambda: "OK" in standby.ask("SET", "where", "here"), poll=0.1)
        standby.start()
        wait_for("the agent", lambda: "is ready" in standby.log() or standby.processes("agent"), poll=0.1)
        since = now()
        wait_for("it to be closed", lambda: "OK" not in standby.ask("SET", "where", "here"), poll=0.1)
        print("    as %s: open for %.1f s" % (user, now() - since))
        assert lab.wait_whole()[0] is primary


def replace(node, guard, text):
    """The agent of @node by a program like it."""
    with open(guard + ".new", "w", encoding="utf-8") as file:
        file.write(text)
    os.replace(guard + ".new", guard)
    kill_pids(node.processes("agent"))


@pytest.mark.long_lease
@pytest.mark.alerts("second_master")
def test_agent_that_takes_its_standby_for_a_master(lab):
    """Its Redis is closed each time, and started later each time; the master does not notice."""
    primary, standby = lab.wait_whole()
    writer = write_past_snapshot(lab)
    guard = standby.libexec + "/redis-guard.py"
    with open(guard, encoding="utf-8") as file:
        right = file.read()
    wrong = right.replace('"slave": "standby"', '"slave": "primary"')
    assert wrong != right
    since, since_wall = now(), time.time()

    def closings():
        return [at for at, _, text in timeline([standby], since_wall)
                if "runs as a primary without the lease: shutting it down" in text]

    try:
        replace(standby, guard, wrong)
        wait_for("a pause of 2 s between two restarts",
                 lambda: len(times := closings()) >= 3 and times[-1] - times[-2] >= 2, poll=0.1)
    finally:
        replace(standby, guard, right)
    assert len(closings()) <= 7, "the restarts do not back off"
    assert lab.wait_whole()[0] is primary
    writer.stop()
    assert not writer.errors(since), "the master's client was disturbed"


def test_redis_killed_without_a_standby(lab):
    """The only one comes back by itself, with what it has saved."""
    primary, standby = lab.wait_whole()
    standby.die()
    kill_pids(primary.database_pids())
    try:
        wait_for("a writable Redis on that machine", lambda: primary.is_primary() and primary.has_address(), poll=0.1)
    finally:
        standby.boot()
    lab.wait_whole()


def test_redis_that_has_lost_all_waits_for_a_decision(lab):
    primary, standby = lab.wait_whole()
    write_past_snapshot(lab).stop()
    primary.ask("SAVE")
    standby.die()
    os.remove(primary.data_dir + "/dump.rdb")
    kill_pids(primary.database_pids())
    try:
        wait_refused(primary, "older than the last master's")
        assert not primary.is_primary(), "it became master without its data"
        primary.ctl("failover", SERVICE, "--to", primary.name, "--yes")
        wait_for("a writable Redis", lambda: primary.is_primary() and primary.has_address(), poll=0.1)
    finally:
        standby.boot()
    lab.wait_whole()


def test_cold_start_takes_the_best_snapshot(lab):
    primary, standby = lab.wait_whole()
    write_past_snapshot(lab).stop()
    standby.ask("SAVE")
    before = standby.ledger()
    for node in lab.nodes.values():
        node.die()
    for node in (lab.witness, primary, standby):
        node.boot()
    has_all(lab, before, 120)


def test_restart_that_comes_up_with_older_data(lab):
    """Somebody has told Redis to end without saving."""
    primary, standby = lab.wait_whole()
    write_past_snapshot(lab).stop()
    before = primary.ledger()
    assert "OK" in primary.ask("CONFIG", "SET", "shutdown-on-sigterm", "nosave")
    said = primary.ctl("restart", SERVICE, check=False)
    assert "without its last writes" in said, said
    has_all(lab, before)


def test_restart_that_could_not_save(lab):
    primary, standby = lab.wait_whole()
    pid = primary.postmaster()
    os.chmod(primary.data_dir, 0o500)
    try:
        said = primary.ctl("restart", SERVICE, check=False)
    finally:
        os.chmod(primary.data_dir, 0o755)
        primary.ask("SAVE")  # until then, it refuses writes
    assert "cannot save" in said, said
    assert primary.postmaster() == pid, "it was shut down all the same"
    lab.wait_whole()


def test_standby_that_has_more_than_its_master(lab):
    """It keeps its data until somebody decides."""
    primary, standby = lab.wait_whole()
    at = standby.ask("GET", "failoverd").split(":")
    # In one transaction: the agent must not make it follow again before it has more.
    commands = ["CONFIG SET replica-read-only no", "MULTI", "REPLICAOF 127.0.0.1 %d" % PORT, "SADD ledger only-here",
                "SET failoverd at:%s:%d" % (at[1], int(at[2]) + 10 ** 12), "EXEC", ""]
    run(*standby.inside("redis-cli", "-p", str(PORT)), input="\n".join(commands))
    wait_for("the reason", lambda: "data that the master lacks" in primary.ctl("status", check=False))
    assert "only-here" in standby.ledger()
    standby.ctl("clone", SERVICE)
    lab.wait_whole()
    assert "only-here" not in standby.ledger()


def test_master_that_needs_replicas_to_write(lab):
    """A new one has none at first, and its clients wait until it has."""
    for node in lab.wait_whole():
        with open(node.dir + "/redis.conf", "a", encoding="utf-8") as file:
            file.write("min-replicas-to-write 1\n")
        node.ctl("restart", SERVICE)
        lab.wait_whole()
    for _ in range(2):
        before, after = lab.wait_whole()
        before.ctl("switchover", SERVICE)
        wait_for("clients to write", lambda: after.ask("SADD", "ledger", after.name).strip() in ("0", "1"), poll=0.1)
        assert "min-replicas-to-write\n1" in after.ask("CONFIG", "GET", "min-replicas-to-write")
    for node in lab.wait_whole()[::-1]:
        run("sed", "-i", "/^min-replicas-to-write/d", node.dir + "/redis.conf")
        node.ctl("restart", SERVICE)
        lab.wait_whole()


@pytest.mark.own_lab
def test_appendonly_set_anew(lab):
    """Redis itself begins with an empty append-only file, and ignores its snapshot."""
    primary, standby = lab.wait_whole()
    write_past_snapshot(lab).stop()
    before = primary.ledger()
    for node in (standby, primary):
        with open(node.dir + "/redis.conf", "a", encoding="utf-8") as file:
            file.write("appendonly yes\n")
        node.ctl("restart", SERVICE)
        has_all(lab, before)
        assert "aof_enabled:1" in node.ask("INFO", "persistence"), "appendonly yes has no effect"
