"""What the PostgreSQL agent waits for, and for how long."""
import contextlib
import os
import re
import signal
import subprocess

import agents as rig


@contextlib.contextmanager
def receiver_that_hangs(w, node):
    """A backup program that receives WAL, until it is stopped and confirms nothing any more."""
    folder = os.path.join(w.dir, "received")
    os.makedirs(folder, exist_ok=True)
    os.chmod(folder, 0o777)
    program = subprocess.Popen(node.inside(rig.BIN + "/pg_receivewal", "-D", folder, "-h", w.dir,
                                           "-p", str(node.port), "--no-loop"), cwd="/", stderr=subprocess.DEVNULL)
    try:
        rig.wait_for("its first bytes", lambda: node.sql(
            "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'pg_receivewal'"
            " AND state = 'streaming'") == "1", 10)
        os.kill(program.pid, signal.SIGSTOP)
        yield
    finally:
        program.kill()
        program.wait()


def close_for(agent, **args):
    done = agent.run("demote", 1, seconds=30, mode="fast", **args)
    print("    closed in %d ms" % (done["took_usec"] / 1000))
    agent.wait_status(state="down", clean=True)
    return done


def hand_over_does_not_wait_for_a_stuck_receiver(w):
    one, a1, two, a2 = w.pair()
    with receiver_that_hangs(w, one):
        one.sql("INSERT INTO t VALUES (1)")
        done = close_for(a1, target="db-2")
    assert done["took_usec"] < 2e6, done
    rig.wait_for("the shutdown checkpoint on the other",
                 lambda: a2.run("position", 1)["lsn"] > done["lsn"], 2)


def receiver_with_full_buffers_does_not_keep_the_server_open(w):
    """The server waits for it before it writes its last checkpoint."""
    node, agent, _ = w.primary()
    with receiver_that_hangs(w, node):
        node.sql("SELECT count(pg_logical_emit_message(false, 'x', repeat('x', 1000000)))"
                 " FROM generate_series(1, 32)")
        done = close_for(agent)
    assert done["took_usec"] < 4e6, done


def hand_over_waits_for_its_target(w):
    """Not even for a moment less than it takes: what it does not get now, it never will."""
    one, a1, two, a2 = w.pair()
    receiver = int(two.sql("SELECT pid FROM pg_stat_wal_receiver"))
    with receiver_that_hangs(w, one):
        w.signal([receiver], signal.SIGSTOP)
        number = a1.begin("demote", 1, mode="fast", target="db-2")
        a1.wait_status(state="stopping")
        rig.time.sleep(1.5)  # during which nothing happens
        assert not [m for m in a1.all("done") if m["id"] == number], "it did not wait"
        w.signal([receiver], signal.SIGCONT)
        done = a1.done(number)
    assert done["ok"], done
    assert a2.run("position", 1)["lsn"] > done["lsn"]


class Reader:
    """A session that has read something, and stays in its transaction."""

    def __init__(self, w, node, *statements):
        self.process = subprocess.Popen(node.inside(
            rig.BIN + "/psql", "-XAtq", "-h", w.dir, "-p", str(node.port), "-d", "postgres"),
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
    done = a2.run("promote", 2)
    print("    promoted in %d ms" % (done["took_usec"] / 1000))
    assert two.sql("SELECT NOT pg_is_in_recovery()") == "t"
    return done


def replay_waits(w, one, two):
    """Until what the primary has written last stays unread on the standby."""
    position = one.sql("SELECT pg_current_wal_lsn()")
    rig.wait_for("it to be received", lambda: two.sql(
        "SELECT pg_last_wal_receive_lsn() >= '%s'" % position) == "t", 10)
    rig.wait_for("recovery to wait", lambda: two.sql(
        "SELECT wait_event_type = 'Lock' OR wait_event LIKE 'RecoveryConflict%' FROM pg_stat_activity"
        " WHERE backend_type = 'startup'") == "t", 10)


def promotion_ends_readers_of_old_rows_and_no_others(w):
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
            done = take_over(one, a1, two, a2)
            assert old.ask("SELECT 1") is None, "the reader that was in the way is still there"
            assert idle.ask("SELECT 2") == "2", "a session that was not in the way is gone"
            assert new.ask("SELECT 3") == "3", "a reader that was not in the way is gone"
    assert done["took_usec"] < 2e6, done
    assert two.sql("SELECT count(*) FROM t") == "10"
    assert [m for m in a2.all("log") if "is waiting for sessions" in m["text"]]


def promotion_waits_for_a_reader_that_is_slow_to_end(w):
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
            rig.wait_for("its end", lambda: [m for m in a2.all("log") if "ended 1 of them" in m["text"]], 10)
            rig.time.sleep(0.1)  # so slow it is
            os.kill(pid, signal.SIGCONT)
            assert a2.done(step)["ok"]
            assert new.ask("SELECT 3") == "3", "a reader that was not in the way is gone"


def promotion_ends_readers_whose_lock_is_in_the_way(w):
    one, a1, two, a2 = w.pair()
    set_on(two, max_standby_streaming_delay=-1, max_standby_archive_delay=-1)
    with Reader(w, two, "BEGIN", "SELECT count(*) FROM t"):
        one.sql("TRUNCATE t")
        one.sql("INSERT INTO t VALUES (7)")
        replay_waits(w, one, two)
        done = take_over(one, a1, two, a2)
    assert done["took_usec"] < 2e6, done
    assert two.sql("SELECT id FROM t") == "7"


def promotion_does_not_wait_for_an_archive_that_hangs(w):
    one, a1, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET restore_command = 'test -e %s/archive && sleep 1000'" % w.dir)
    a2.run("demote", 1, mode="fast")
    a2.run("start", 1, primary=one.member())
    a2.wait_status(streaming=True)
    one.sql("INSERT INTO t VALUES (1)")
    w.caught_up(one, two)
    open(w.dir + "/archive", "w").close()
    done = take_over(one, a1, two, a2)
    assert done["took_usec"] < 12e6, done
    assert two.sql("SELECT id FROM t") == "1"
    assert [m for m in a2.all("log") if "restore_command" in m["text"]]


def process_called(node, name):
    """A process of the server by its title, or nothing."""
    for pid in node.processes():
        with contextlib.suppress(OSError), open("/proc/%d/cmdline" % pid, "rb") as f:
            if f.read().startswith(b"postgres: " + name.encode()):
                return pid
    return None


def stop_recovery(node):
    """Returns the process. It is over in a moment, and a look at all processes of a busy machine takes as long."""
    end = rig.time.monotonic() + 20
    while rig.time.monotonic() < end:
        with contextlib.suppress(OSError), open("/proc/{0}/task/{0}/children".format(node.postmaster()), "rb") as f:
            for pid in map(int, f.read().split()):
                with open("/proc/%d/cmdline" % pid, "rb") as title:
                    if title.read().startswith(b"postgres: startup"):
                        os.kill(pid, signal.SIGSTOP)
                        return pid
        rig.time.sleep(0.001)
    raise AssertionError("waited in vain for recovery")


def write_wal(node, megabytes):
    node.sql("SELECT count(pg_logical_emit_message(false, 'x', repeat('x', 1000000))) FROM generate_series(1, %d)"
             % megabytes)


def replayed(node):
    return int(node.sql("SELECT pg_last_wal_replay_lsn() - '0/0'"))


def recovering_primary_says_where_its_wal_ends(w):
    """What a standby must have so that nothing acknowledged is lost."""
    node, agent, _ = w.primary()
    for round_number in range(2):
        began = rig.clock()
        write_wal(node, 200)  # so that recovery takes a moment
        node.sql("INSERT INTO t VALUES (%d)" % round_number)
        w.signal([process_called(node, "checkpointer")], signal.SIGKILL)
        startup = stop_recovery(node)
        status = agent.wait_status(since=began, state="starting", role="primary", writable=False)
        assert "recovery" in status["reason"], status
        assert status["lsn"] > 0, status
        w.signal([startup], signal.SIGCONT)
        agent.wait_status(since=status["received"], state="running", role="standby")
        # It may answer before it has replayed all.
        rig.wait_for("all to be replayed", lambda: replayed(node) >= status["lsn"], 20)
        assert replayed(node) == status["lsn"], (replayed(node), status)
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary")


def segment_of(startup):
    """The number of the WAL file that it recovers, by its title; 0 before the first."""
    with open("/proc/%d/cmdline" % startup, "rb") as f:
        name = re.search(rb"[0-9A-F]{24}", f.read())
    return int(name[0][-8:], 16) if name else 0


def slow_recovery_is_waited_for_and_one_that_stands_still_is_not(w):
    """For longer than the minute that a step has if nothing goes on."""
    if rig.VERSION < 14:
        return  # that begins by syncing each file, of which nothing is seen in pieces of a millisecond
    one, a1, two, a2 = w.pair()
    write_wal(one, 400)
    a2.run("demote", 1, mode="fast")
    with open(two.data + "/postgresql.conf", "r+") as f:
        text = f.read()
        f.seek(0)
        f.write("restore_command = 'sleep 1000'\n" + text)
    w.signal(one.processes(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    slow, dead = a1.begin("restart", 1, 300), a2.begin("start", 1, 300)
    pid = stop_recovery(one)
    began, first = rig.time.monotonic(), segment_of(pid)
    while rig.time.monotonic() < began + 65:  # a few milliseconds of work in each 1.5 s, as if from a slow disk
        os.kill(pid, signal.SIGSTOP)
        rig.time.sleep(1.5)
        # A busy machine makes them longer, and the WAL has to last: it ends in its 26th file.
        if segment_of(pid) < first + (20 - first) * (rig.time.monotonic() - began) / 65:
            os.kill(pid, signal.SIGCONT)
            rig.time.sleep(0.001)
    os.kill(pid, signal.SIGCONT)
    done = a1.done(slow)
    print("    recovery took %d s" % (done["took_usec"] / 1e6))
    assert done["ok"] and done["took_usec"] > 65e6, done
    failed = a2.done(dead)
    assert not failed["ok"] and "is waiting for restore_command" in failed["error"], failed
    assert failed["took_usec"] < 70e6, failed


TESTS = [
    recovering_primary_says_where_its_wal_ends,
    slow_recovery_is_waited_for_and_one_that_stands_still_is_not,
    hand_over_does_not_wait_for_a_stuck_receiver,
    receiver_with_full_buffers_does_not_keep_the_server_open,
    hand_over_waits_for_its_target,
    promotion_ends_readers_of_old_rows_and_no_others,
    promotion_waits_for_a_reader_that_is_slow_to_end,
    promotion_ends_readers_whose_lock_is_in_the_way,
    promotion_does_not_wait_for_an_archive_that_hangs,
]
