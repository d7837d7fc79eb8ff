"""The PostgreSQL agent follows the progress of crash recovery."""
import contextlib
import os
import re
import signal
import time

import pytest

from agents import VERSION, clock
from expect import LIMIT, wait_for
from postgres.situations import real_time

# A recovery as if from a very slow disk: it stands still before each of its first WAL files.
SLOW_FILES = 5
PAUSE_SECONDS = 13
ATTEMPTS_PER_SECOND = 20  # to connect to a server that recovers; a busy machine makes fewer


def process_called(node, name):
    """A process of the server by its title, or nothing."""
    for pid in node.processes():
        with contextlib.suppress(OSError), open("/proc/%d/cmdline" % pid, "rb") as f:
            if f.read().startswith(b"postgres: " + name.encode()):
                return pid
    return None


def stop_recovery(node):
    """Returns the process. Call it under real_time(), from before the recovery begins."""
    end = time.monotonic() + LIMIT
    while time.monotonic() < end:
        with contextlib.suppress(OSError), open("/proc/{0}/task/{0}/children".format(node.postmaster()), "rb") as f:
            for pid in map(int, f.read().split()):
                with open("/proc/%d/cmdline" % pid, "rb") as title:
                    if title.read().startswith(b"postgres: startup"):
                        os.kill(pid, signal.SIGSTOP)
                        return pid
        time.sleep(0.001)
    raise AssertionError("waited in vain for recovery")


def write_wal(node, megabytes):
    node.sql("SELECT count(pg_logical_emit_message(false, 'x', repeat('x', 1000000))) FROM generate_series(1, %d)"
             % megabytes)


def replayed(node):
    return int(node.sql("SELECT pg_last_wal_replay_lsn() - '0/0'"))


@pytest.mark.per_version
def test_recovering_primary_says_where_its_wal_ends(w):
    """What a standby must have so that nothing acknowledged is lost."""
    node, agent, _ = w.primary()
    for round_number in range(2):
        began = clock()
        write_wal(node, 200)  # so that recovery takes a moment
        node.sql("INSERT INTO t VALUES (%d)" % round_number)
        for number in range(200):  # new files, of which pg_waldump must not take one as its sample
            with open("%s/pg_wal/00000002%08X%08X" % (node.data, 9 + round_number, number), "wb") as f:
                f.truncate(1 << 24)
        with real_time():
            w.signal([process_called(node, "checkpointer")], signal.SIGKILL)
            startup = stop_recovery(node)
        status = agent.wait_status(since=began, state="starting", role="primary", writable=False)
        assert "recovery" in status["reason"], status
        assert status["lsn"] > 0, status
        w.signal([startup], signal.SIGCONT)
        agent.wait_status(since=status["received"], state="running", role="standby")
        # It may answer before it has replayed all.
        wait_for("all to be replayed", lambda: replayed(node) >= status["lsn"])
        assert replayed(node) == status["lsn"], (replayed(node), status)
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary")


def segment_of(startup):
    """The number of the WAL file that it recovers, by its title; 0 before the first."""
    with open("/proc/%d/cmdline" % startup, "rb") as f:
        name = re.search(rb"[0-9A-F]{24}", f.read())
    return int(name[0][-8:], 16) if name else 0


def recover_one_file(startup):
    """Lets a stopped recovery run until it has reached the next WAL file. Call it under real_time()."""
    current = segment_of(startup)
    os.kill(startup, signal.SIGCONT)
    wait_for("the next WAL file", lambda: segment_of(startup) > current, poll=0.001)
    os.kill(startup, signal.SIGSTOP)


@pytest.mark.long
@pytest.mark.skipif(VERSION < 14, reason="PostgreSQL 13 first syncs each file, which shows no progress in such slices")
@pytest.mark.per_version
def test_slow_recovery_is_waited_for_and_one_that_stands_still_is_not(w):
    """For longer than the minute that a step has if nothing goes on."""
    one, a1, two, a2 = w.pair()
    write_wal(one, 400)
    a2.run("demote", 1, mode="fast")
    with open(two.data + "/postgresql.conf", "r+") as f:
        text = f.read()
        f.seek(0)
        f.write("restore_command = 'sleep 1000'\n" + text)
    w.signal(one.processes(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    with real_time():
        slow, dead = a1.begin("restart", 1, 300), a2.begin("start", 1, 300)
        pid = stop_recovery(one)
        for _ in range(SLOW_FILES):
            recover_one_file(pid)
            time.sleep(PAUSE_SECONDS)
    os.kill(pid, signal.SIGCONT)
    done = a1.done(slow)
    assert done["ok"] and done["took_usec"] > SLOW_FILES * PAUSE_SECONDS * 1e6, done
    failed = a2.done(dead)
    assert not failed["ok"] and "is waiting for restore_command" in failed["error"], failed
    assert failed["took_usec"] < 300e6, "it was ended by its deadline"
    for node, step in (one, done), (two, failed):
        with open(node.state + "/postmaster.log", errors="replace") as log:
            attempts = sum("FATAL:  the database system is" in line for line in log)
        assert 0 < attempts < ATTEMPTS_PER_SECOND * step["took_usec"] / 1e6, "the agent floods the server's log"


def test_end_of_the_wal_is_found_where_the_next_file_was_never_created(w):
    """Creating one takes so long that a busy server often crashes just then."""
    node, agent, _ = w.primary()
    write_wal(node, 200)
    os.kill(agent.process.pid, signal.SIGSTOP)  # it must not see the last position
    try:
        name = node.sql("INSERT INTO t VALUES (1); SELECT pg_walfile_name(pg_switch_wal())")
        with real_time():
            w.signal([process_called(node, "checkpointer")], signal.SIGKILL)
            startup = stop_recovery(node)
        for later in os.listdir(node.data + "/pg_wal"):
            if len(later) == len(name) and later > name:
                os.unlink(node.data + "/pg_wal/" + later)
    finally:
        os.kill(agent.process.pid, signal.SIGCONT)
    end = (int(name[16:], 16) + 1) << 24
    wait_for("the search", lambda: agent.logged("cannot find the end") or agent.status()["lsn"] == end)
    w.signal([startup], signal.SIGCONT)
    assert not agent.logged("cannot find the end")
