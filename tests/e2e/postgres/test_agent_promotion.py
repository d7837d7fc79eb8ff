"""What a promotion waits for, and what it does not."""
import os
import pathlib
import signal
import subprocess
import time

import pytest

from agents import BIN, VERSION
from expect import wait_for

SLOW_READER_SECONDS = 0.1  # that a session needs to end; the agent gives it a second


class Reader:
    """A session that has read something, and stays in its transaction."""

    def __init__(self, w, node, *statements):
        self.process = subprocess.Popen(node.inside(
            BIN + "/psql", "-XAtq", "-h", w.dir, "-p", str(node.port), "-d", "postgres"),
            cwd="/", stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        for statement in statements:
            self.ask(statement)

    def ask(self, statement):
        """The last line of the answer; nothing if the session is gone."""
        try:
            self.process.stdin.write(statement + ";\n\\echo over\n")
            self.process.stdin.flush()
        except BrokenPipeError:
            return None
        answer = line = ""
        while line != "over":
            answer = line
            line = self.process.stdout.readline()
            if not line:
                return None
            line = line.strip()
        return answer

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def set_on(node, **settings):
    for name, value in settings.items():
        node.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
    node.sql("SELECT pg_reload_conf()")


def take_over(one, a1, two, a2):
    """db1 is gone, and db-2 is promoted, under epoch 2."""
    a1.kill()
    one.world.signal(one.processes(), signal.SIGKILL)
    a2.run("freeze", 2)
    a2.hold(2)
    a2.run("promote", 2)
    assert two.sql("SELECT NOT pg_is_in_recovery()") == "t"


def replay_waits(w, one, two):
    """Until what the primary has written last stays unread on the standby."""
    position = one.sql("SELECT pg_current_wal_lsn()")
    wait_for("it to be received", lambda: two.sql(
        "SELECT pg_last_wal_receive_lsn() >= '%s'" % position) == "t")
    wait_for("recovery to wait", lambda: two.sql(
        "SELECT wait_event_type = 'Lock' OR wait_event LIKE 'RecoveryConflict%' FROM pg_stat_activity"
        " WHERE backend_type = 'startup'") == "t")


@pytest.mark.timing
def test_promotion_ends_readers_of_old_rows_and_no_others(w):
    one, a1, two, a2 = w.pair()
    set_on(two, max_standby_streaming_delay=-1, max_standby_archive_delay=-1)
    one.sql("INSERT INTO t SELECT generate_series(1, 1000)")
    w.caught_up(one, two)
    with Reader(w, two, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM t") as old, \
            Reader(w, two, "SELECT 1") as idle:
        one.sql("DELETE FROM t")
        one.sql("VACUUM t")
        one.sql("INSERT INTO t SELECT generate_series(1, 10)")
        replay_waits(w, one, two)
        with Reader(w, two, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1") as new:
            take_over(one, a1, two, a2)
            assert old.ask("SELECT 1") is None, "the reader that was in the way is still there"
            assert idle.ask("SELECT 2") == "2", "a session that was not in the way is gone"
            assert new.ask("SELECT 3") == "3", "a reader that was not in the way is gone"
    assert two.sql("SELECT count(*) FROM t") == "10"
    a2.wait_logged("is waiting for sessions")


@pytest.mark.timing
def test_promotion_waits_for_a_reader_that_is_slow_to_end(w):
    one, a1, two, a2 = w.pair()
    set_on(two, max_standby_streaming_delay=-1, max_standby_archive_delay=-1)
    one.sql("INSERT INTO t SELECT generate_series(1, 1000)")
    w.caught_up(one, two)
    with Reader(w, two, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM t") as old:
        pid = int(old.ask("SELECT pg_backend_pid()"))
        one.sql("DELETE FROM t")
        one.sql("VACUUM t")
        replay_waits(w, one, two)
        with Reader(w, two, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1") as new:
            os.kill(pid, signal.SIGSTOP)
            a1.kill()
            w.signal(one.processes(), signal.SIGKILL)
            a2.hold(2)
            step = a2.begin("promote", 2)
            wait_for("its end", lambda: a2.logged("terminated 1 of them"))
            time.sleep(SLOW_READER_SECONDS)
            os.kill(pid, signal.SIGCONT)
            assert a2.done(step)["ok"]
            assert new.ask("SELECT 3") == "3", "a reader that was not in the way is gone"


@pytest.mark.per_version
def test_promotion_ends_readers_whose_lock_is_in_the_way(w):
    one, a1, two, a2 = w.pair()
    set_on(two, max_standby_streaming_delay=-1, max_standby_archive_delay=-1)
    with Reader(w, two, "BEGIN", "SELECT count(*) FROM t"):
        one.sql("TRUNCATE t")
        one.sql("INSERT INTO t VALUES (7)")
        replay_waits(w, one, two)
        take_over(one, a1, two, a2)
    assert two.sql("SELECT id FROM t") == "7"


def test_promotion_does_not_wait_for_an_archive_that_hangs(w):
    one, a1, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET restore_command = 'test -e %s/archive && sleep 1000'" % w.dir)
    a2.run("demote", 1, mode="fast")
    a2.run("start", 1, primary=one.member())
    a2.wait_status(streaming=True)
    one.sql("INSERT INTO t VALUES (1)")
    w.caught_up(one, two)
    open(w.dir + "/archive", "w").close()
    take_over(one, a1, two, a2)
    assert two.sql("SELECT id FROM t") == "1"
    a2.wait_logged("restore_command")


def bytes_of(lsn):
    high, low = lsn.split("/")
    return int(high, 16) << 32 | int(low, 16)


@pytest.mark.per_version
def test_what_was_received_counts_though_it_is_not_replayed(w):
    """The others compare what a standby would have as a primary, and it gets there before it takes writes."""
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    two.sql("SELECT pg_wal_replay_pause()")
    is_paused = "pg_get_wal_replay_pause_state() = 'paused'" if VERSION >= 14 else "pg_is_wal_replay_paused()"
    wait_for("the pause", lambda: two.sql("SELECT " + is_paused) == "t")
    one.sql("INSERT INTO t SELECT generate_series(1, 1000)")
    end = bytes_of(one.sql("SELECT pg_current_wal_flush_lsn()"))
    wait_for("it to be received", lambda: bytes_of(two.sql("SELECT pg_last_wal_receive_lsn()")) >= end)
    a1.run("demote", 1, mode="kill")
    assert a2.run("freeze", 1)["lsn"] >= end
    status = a2.wait_status(frozen=True)
    assert status["replayed"] < end <= status["lsn"], status
    a2.hold(2)
    a2.run("promote", 2)
    assert two.sql("SELECT count(*) FROM t") == "1000"


def test_promotion_does_not_sleep_when_its_request_comes_as_the_receiver_ends(w):
    one, a1, two, a2 = w.pair()
    set_on(two, wal_retrieve_retry_interval="1h")
    receiver = two.sql("SELECT pid FROM pg_stat_wal_receiver")
    os.kill(int(receiver), signal.SIGTERM)  # the interval counts from the last failure
    wait_for("a new receiver", lambda: two.sql("SELECT pg_reload_conf()") and two.sql(
        "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming' AND pid <> " + receiver))
    startup = int(wait_for("an idle recovery", lambda: two.sql(
        "SELECT pid FROM pg_stat_activity WHERE wait_event = 'RecoveryWalStream'")))
    os.kill(startup, signal.SIGSTOP)
    try:
        a1.kill()
        w.signal(one.processes(), signal.SIGKILL)
        wait_for("the receiver to end", lambda: not two.sql("SELECT pid FROM pg_stat_wal_receiver"))
        a2.hold(2)
        step = a2.begin("promote", 2)
        wait_for("the request", lambda: os.path.exists(two.data + "/promote"))
    finally:
        os.kill(startup, signal.SIGCONT)
    assert a2.done(step)["ok"]


def test_promotion_sets_recycled_wal_aside_but_none_that_is_still_to_be_replayed(w):
    one, a1, two, a2 = w.pair()
    wal = pathlib.Path(two.data, "pg_wal")
    w.caught_up(one, two)
    startup = int(two.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
    old = wal / one.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
    os.kill(startup, signal.SIGSTOP)
    try:
        for number in range(4):
            one.sql("SELECT pg_switch_wal()")
            one.sql("INSERT INTO t VALUES (%d)" % number)
        end, last = one.sql("SELECT pg_current_wal_lsn(), pg_walfile_name(pg_current_wal_lsn())").split("|")
        wait_for("the WAL to arrive", lambda: two.sql("SELECT pg_last_wal_receive_lsn() >= '%s'" % end) == "t")
        a1.kill()
        w.signal(one.processes(), signal.SIGKILL)
        recycled = ["%024X" % (int(last, 16) + n) for n in range(1, 6)]
        for name in recycled:
            subprocess.run(["cp", "-p", old, wal / name], check=True)
        a2.hold(2)
        step = a2.begin("promote", 2)
        wait_for("the request", lambda: os.path.exists(two.data + "/promote"))
        assert sorted(path.name[-24:] for path in wal.glob("pgsql_tmp*")) == recycled[2:]
    finally:
        os.kill(startup, signal.SIGCONT)
    assert a2.done(step)["ok"]
    assert two.sql("SELECT count(*) FROM t") == "4"
    wait_for("the files to be deleted", lambda: not list(wal.glob("pgsql_tmp*")))
