#!/usr/bin/env python3
"""The PostgreSQL agent against real servers, over its protocol (docs/agent-protocol.md).

    agent-postgres.py AGENT-PROGRAM [NAME-OF-A-TEST...]

Run as root: the agent runs as user postgres, in a temporary directory, on loopback ports. The tests of one subject are
in files of their own, agent_*.py, whose lists TESTS are taken, too.
"""
import contextlib
import glob
import importlib
import os
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time

from agents import BIN, USER, VERSION, Agent, clock, closed_at, main, wait_for


def fresh_cluster_becomes_writable_only_under_a_hold(w):
    node = w.nodes[0]
    agent = node.start_agent()
    agent.wait_status(state="absent", writable=False)
    agent.run("bootstrap", 1, method="initdb")
    assert os.path.exists(node.data + "/standby.signal")
    done = agent.run("promote", 1, ok=False)
    assert "hold" in done["error"], done
    agent.hold(1)
    done = agent.run("promote", 1)
    print("    promotion of a stopped server: %d ms" % (done["took_usec"] / 1000))
    agent.wait_status(state="running", role="primary", writable=True)
    node.sql("CREATE TABLE t (id int)")
    hba = [line.split() for line in open(node.data + "/pg_hba.conf")
           if line.startswith("host") and "replicator" in line]
    assert len(hba) == 4 and all(line[4] == "scram-sha-256" for line in hba), hba
    assert done["timeline"] == 2, done


def standby_is_cloned_and_streams(w):
    one, a1, two, a2 = w.pair()
    one.sql("INSERT INTO t VALUES (1)")
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM t") == "1"
    assert two.sql("SELECT pg_is_in_recovery()") == "t"
    assert "secret" not in open(two.data + "/failoverd.replication.conf").read()
    p1, p2 = a1.run("position", 1), a2.run("position", 1)
    assert p1["timeline"] == p2["timeline"] == 2, (p1, p2)
    assert p2["lsn"] <= a1.run("position", 1)["lsn"]
    slots = one.sql("SELECT slot_name FROM pg_replication_slots WHERE active")
    assert slots.startswith("failoverd_db_2_"), slots
    a2.run("slots", 1)
    assert two.sql("SELECT slot_name FROM pg_replication_slots") == "failoverd_db1"
    a1.run("checkpoint", 1)


def standby_is_promoted_in_a_moment(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a1.let_go()
    done = a1.run("demote", 1, mode="fast")
    shutdown = done["lsn"]
    assert not one.processes()
    a1.wait_status(state="down", clean=True, writable=False)
    a2.hold(2)
    done = a2.run("promote", 2)
    print("    promotion of a standby: %d ms" % (done["took_usec"] / 1000))
    assert done["timeline"] == 3 and done["lsn"] > shutdown, (done, shutdown)
    two.sql("INSERT INTO t VALUES (2)")
    # The old one was closed cleanly and had sent everything, so it follows without a rewind.
    done = a1.run("rejoin", 2, primary=two.member())
    print("    rejoin after a clean switch: %d ms" % (done["took_usec"] / 1000))
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2", timeline=3)
    assert not os.path.exists(one.data + ".old")
    assert not glob.glob(one.state + "/evidence/*"), "nothing was lost"
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "1"


def crash_is_told_at_once_and_repaired_in_place(w):
    node, agent, _ = w.primary()
    busy = subprocess.Popen([BIN + "/psql", "-XqAt", "-h", w.dir, "-p", str(node.port), "-d",
                             "postgres", "-c", "SELECT pg_sleep(60)"], user=USER, group=USER,
                            extra_groups=[], stderr=subprocess.DEVNULL, cwd="/")
    wait_for("a busy backend", lambda: node.sql(
        "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%pg_sleep(60)' AND "
        "state = 'active' AND pid <> pg_backend_pid()") == "1", 10)
    began = clock()
    os.kill(node.postmaster(), signal.SIGKILL)
    status = agent.wait_status(state="crashed", writable=False)
    took = (status["received"] - began) / 1000
    assert not node.processes(), "somebody may still write"
    busy.wait(10)
    print("    kill -9 of the postmaster reported after %.1f ms" % took)
    assert took < 2000
    done = agent.run("restart", 1)
    print("    restart in place: %d ms" % (done["took_usec"] / 1000))
    agent.wait_status(state="running", role="primary", writable=True)
    node.sql("INSERT INTO t VALUES (1)")


def pg_ctl(node, *words, data=None, ok=True):
    """As an administrator or the distribution does it."""
    r = subprocess.run([BIN + "/pg_ctl", "-w", "-D", data or node.data, "-l", node.state + "/by-hand.log",
                        *words], user=USER, group=USER, extra_groups=[], cwd="/", timeout=60,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert not ok or r.returncode == 0, r.stdout
    return r.returncode == 0


def is_guarded(node):
    """A primary runs, and the next start by anybody gives a server that accepts no writes."""
    path = node.data + "/standby.signal"
    return os.path.islink(path) and os.path.exists(path)


def whoever_starts_a_crashed_primary_gets_a_standby(w):
    node, agent, done = w.primary()
    assert is_guarded(node)
    node.sql("INSERT INTO t VALUES (1)")
    # The power fails: nobody is left who could prepare anything.
    power_fails(w, node, agent)
    pg_ctl(node, "start")
    assert node.sql("SELECT pg_is_in_recovery()") == "t"
    assert node.sql("INSERT INTO t VALUES (2)", ok=False) is None
    # Under a hold it becomes the primary again, with all that it had.
    agent = node.start_agent()
    agent.wait_status(state="running", role="standby", writable=False)
    agent.hold(2)
    assert agent.run("promote", 2)["timeline"] == done["timeline"] + 1
    assert is_guarded(node)
    assert node.sql("SELECT count(*) FROM t") == "1"


def guard_stands_again_as_soon_as_a_restarted_server_has_read_it(w):
    node, agent, done = w.primary()
    for _ in range(3):
        os.kill(node.postmaster(), signal.SIGKILL)
        agent.wait_status(state="crashed")
        assert agent.run("restart", 1)["timeline"] == done["timeline"]
        assert is_guarded(node)
        node.sql("SELECT pg_switch_wal()")
    agent.run("demote", 1, mode="fast")
    assert os.path.isfile(node.data + "/standby.signal") and not is_guarded(node)
    assert agent.run("restart", 1)["timeline"] == done["timeline"]
    assert is_guarded(node)


def primary_that_others_restart_is_opened_again(w):
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    pg_ctl(node, "-m", "fast", "restart")
    agent.wait_status(state="running", role="standby", writable=False)
    done = agent.run("restart", 1)
    print("    opened: %d ms" % (done["took_usec"] / 1000))
    node.sql("INSERT INTO t VALUES (2)")
    assert is_guarded(node)
    # The server does it by itself when one of its processes is killed.
    backend = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    pid = node.postmaster()
    os.kill(backend, signal.SIGKILL)
    agent.wait_status(state="running", role="standby", writable=False, postmaster=pid)
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (3)")
    assert is_guarded(node) and node.postmaster() == pid
    # No standby may have less of this than its primary had, so it must be started without the guard.
    node.sql("ALTER SYSTEM SET max_connections = 20")
    assert not pg_ctl(node, "-m", "fast", "restart", ok=False)
    agent.wait_status(state="down")
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (4)")
    assert is_guarded(node) and node.sql("SHOW max_connections") == "20"


def power_fails(w, node, agent):
    """Everything of a machine ends at once."""
    pid = node.postmaster()
    agent.kill()
    w.signal(node.processes(), signal.SIGKILL)
    wait_for("the end of the server", lambda: not os.path.exists("/proc/%d" % pid) and not node.processes(), 10)


def number_of_a_dead_server_is_that_of_another_process(w):
    """As it may be when a machine has booted again."""
    one, a1, two, _ = w.pair()
    sleeper = subprocess.Popen(["sleep", "600"], user=USER, group=USER, extra_groups=[], cwd=one.data)
    try:
        for other in (sleeper.pid, two.postmaster()):
            old = one.postmaster()
            a1.kill()
            w.signal(one.processes(), signal.SIGKILL)
            wait_for("the end of the server", lambda: not one.processes(), 10)
            for path in (one.data + "/postmaster.pid", "%s/.s.PGSQL.%d.lock" % (w.dir, one.port)):
                with open(path) as f:
                    text = f.read()
                assert text.startswith("%d\n" % old), text
                # The socket's lock is for servers of all directories.
                with open(path, "w") as f:
                    f.write(text.replace(str(old), str(other if path.endswith("pid") else sleeper.pid), 1))
            a1 = one.start_agent()
            a1.wait_status(state="crashed")
            a1.run("start", 1)
            a1.wait_status(state="running", role="standby", writable=False)
        assert sleeper.poll() is None
    finally:
        sleeper.kill()
        sleeper.wait()


@contextlib.contextmanager
def somebody_who_starts_it(node):
    """The distribution at a boot, but again and again. Yields what it got: writable servers."""
    over = threading.Event()
    writable = []

    def start():
        while not over.is_set():
            if pg_ctl(node, "-t", "5", "start", ok=False) and node.sql(
                    "SELECT pg_is_in_recovery()", ok=False) == "f":
                writable.append(node.postmaster())

    thread = threading.Thread(target=start)
    thread.start()
    try:
        yield writable
    finally:
        over.set()
        thread.join()


def rejoin_until_it_works(agent, epoch, primary):
    """As the daemon does it: whoever starts the server again and again can win a round on a busy machine."""
    for _ in range(5):
        done = agent.done(agent.begin("rejoin", epoch, 90, primary=primary.member()), 95)
        if done["ok"] or "somebody else has started a server" not in done["error"]:
            break
    assert done["ok"], done
    return done


def old_primary_rejoins_whoever_starts_it_meanwhile(w):
    one, a1, two, a2 = w.pair()
    # With an archive that both share, the old one finds the history of the new one there.
    archive = os.path.join(w.dir, "archive")
    os.mkdir(archive)
    shutil.chown(archive, USER, USER)
    for name, value in (("archive_mode", "on"), ("archive_command", "cp -n %p " + archive + "/%f"),
                        ("restore_command", "cp " + archive + "/%f %p")):
        one.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
        with open(two.data + "/postgresql.conf", "a") as f:
            f.write("%s = '%s'\n" % (name, value))
    a1.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    for epoch in (2, 3):
        w.caught_up(one, two)
        a2.run("freeze", epoch - 1)
        one.sql("INSERT INTO t SELECT generate_series(%d000, %d900)" % (epoch, epoch))
        power_fails(w, one, a1)
        a2.hold(epoch)
        a2.run("promote", epoch)
        two.sql("INSERT INTO t VALUES (%d)" % epoch)
        if epoch == 2:
            pg_ctl(one, "start")  # it has recovered before the agent comes
        with somebody_who_starts_it(one) as writable:
            a1 = one.start_agent()
            done = rejoin_until_it_works(a1, epoch, two)
        print("    rejoin while others start the server: %d ms" % (done["took_usec"] / 1000))
        assert not writable
        a1.wait_status(state="running", role="standby", streaming=True, upstream=two.name)
        w.caught_up(two, one)
        assert one.sql("SELECT count(*) FROM t") == str(epoch - 1), "it has rows that its primary lacks"
        assert not glob.glob(one.data + ".*"), "it was copied"
        one, a1, two, a2 = two, a2, one, a1


def guard_comes_to_a_primary_that_has_none(w):
    """As an agent from before left it; and where the state directory was made anew."""
    node, agent, _ = w.primary()
    # Without the lease it is the business of whoever runs the server.
    agent.let_go()
    agent.send({"type": "release", "epoch": 1})
    agent.run("position", 1)
    os.unlink(node.data + "/standby.signal")
    seen = len(agent.all("status"))
    wait_for("some looks at the server", lambda: len(agent.all("status")) > seen + 3, 10)
    assert not os.path.lexists(node.data + "/standby.signal")
    agent.hold(1)
    wait_for("the guard", lambda: is_guarded(node), 5)
    os.unlink(os.path.realpath(node.data + "/standby.signal"))
    wait_for("the guard", lambda: is_guarded(node), 5)
    # Of an agent that is told to end a file is left, over which those of earlier versions can write.
    agent.process.terminate()
    agent.process.wait(timeout=10)
    assert os.path.isfile(node.data + "/standby.signal") and not is_guarded(node)
    node.start_agent().hold(1)
    wait_for("the guard", lambda: is_guarded(node), 5)


def copies_of_a_guarded_primary_are_primaries_elsewhere(w):
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/")
    made, copied = node.data + "-backup", node.data + "-copy"
    said = subprocess.run([BIN + "/pg_basebackup", "-D", made, "-h", w.dir, "-p", str(node.port), "-c", "fast"],
                          capture_output=True, text=True, **run)
    assert "skipping special file" in said.stderr, said.stderr
    agent.let_go()
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    agent.hold(2)
    agent.run("promote", 2)
    agent.kill()
    pg_ctl(node, "-m", "fast", "stop")
    subprocess.run(["cp", "-a", node.data, copied], **run)
    os.rename(node.state, node.state + "-of-another-machine")
    os.mkdir(node.state)
    shutil.chown(node.state, USER, USER)
    for copy in (made, copied):
        pg_ctl(node, "start", data=copy)
        node.sql("INSERT INTO t VALUES (2)")
        pg_ctl(node, "-m", "fast", "stop", data=copy)


def crashed_primary_can_be_promoted_anew(w):
    node, agent, done = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    os.kill(node.postmaster(), signal.SIGKILL)
    agent.wait_status(state="crashed")
    again = agent.run("promote", 1)
    assert again["timeline"] == done["timeline"] + 1, again
    print("    promotion of a crashed primary: %d ms" % (again["took_usec"] / 1000))
    assert node.sql("SELECT count(*) FROM t") == "1"
    agent.wait_status(state="running", role="primary", writable=True)


def agent_that_was_stopped_hears_newer_holds_first(w):
    node, agent, _ = w.primary()
    pid = node.postmaster()
    os.kill(agent.process.pid, signal.SIGSTOP)
    began = clock()
    wait_for("the first holds to pass", lambda: clock() > began + 4000000, 10)
    os.kill(agent.process.pid, signal.SIGCONT)
    agent.wait_status(since=clock() + 500000, state="running", role="primary", healthy=True)
    assert node.postmaster() == pid
    # Without newer ones the deadline counts.
    os.kill(agent.process.pid, signal.SIGSTOP)
    agent.let_go()
    close_by = agent.hold_once(1, 100, 200)
    wait_for("the hold to pass", lambda: clock() > close_by, 10)
    os.kill(agent.process.pid, signal.SIGCONT)
    wait_for("no process", lambda: not node.processes(), 2)


def end_of_the_hold_closes_the_database_in_time(w):
    node, agent, _ = w.primary()
    for demote, close in ((700, 1000), (200, 1000), (150, 300)):
        agent.let_go()
        close_by = agent.hold_once(1, demote, close)
        pids = node.processes()
        gone = closed_at(node)
        print("    %d processes gone %.0f ms before the end of a hold of %d ms"
              % (len(pids), (close_by - gone) / 1000, close))
        assert gone < close_by, "closed too late"
        status = agent.wait_status(writable=False, role="none")
        assert os.path.exists(node.data + "/standby.signal") or wait_for(
            "standby.signal", lambda: os.path.exists(node.data + "/standby.signal"), 5)
        agent.wait_status(state="down" if status["clean"] else status["state"])
        agent.hold(1)
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary", writable=True)


def stubborn_database_is_killed_in_time(w):
    node, agent, _ = w.primary()
    # A stopped backend keeps fast and immediate shutdowns from ending.
    victim = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    os.kill(victim, signal.SIGSTOP)
    agent.let_go()
    close_by = agent.hold_once(1, 400, 1000)
    gone = closed_at(node)
    print("    gone %.0f ms before the end" % ((close_by - gone) / 1000))
    assert gone < close_by, "closed too late"
    agent.wait_status(state="crashed", writable=False)


def shutdown_that_was_cut_short_names_no_end(w):
    """By its last checkpoint, a standby would have all that the primary had."""
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    os.kill(int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'")), signal.SIGSTOP)
    agent.let_go()
    done = agent.run("demote", 1, seconds=4, mode="fast")
    agent.wait_status(state="crashed", clean=False)
    assert (done["timeline"], done["lsn"]) == (0, 0), done


def end_of_input_keeps_the_deadline(w):
    node, agent, _ = w.primary()
    agent.let_go()
    close_by = agent.hold_once(1, 600, 1000)
    agent.process.stdin.close()
    gone = closed_at(node)
    assert close_by - 600000 < gone < close_by, "closed at the wrong time"
    agent.process.wait(10)
    assert agent.process.returncode == 0
    assert os.path.exists(node.data + "/standby.signal")


def end_of_input_without_a_deadline_leaves_the_database(w):
    node, agent, _ = w.primary()
    agent.let_go()
    agent.send({"type": "release", "epoch": 1})
    agent.process.stdin.close()
    agent.process.wait(10)
    node.sql("INSERT INTO t VALUES (1)")


def hold_does_not_close_a_standby(w):
    one, a1, two, a2 = w.pair()
    pid = two.postmaster()
    close_by = a2.hold_once(1, 100, 300)
    a2.wait_status(since=close_by)
    assert two.postmaster() == pid and a2.status()["state"] == "running"


def diverged_primary_is_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("freeze", 1)
    a2.wait_status(frozen=True, streaming=False)
    one.sql("INSERT INTO t SELECT generate_series(1000, 2000)")
    a1.let_go()
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (1)")
    for node in (one, two):  # so that the agent sees the recovery behind the rewind
        with open(node.data + "/postgresql.auto.conf", "a") as f:
            f.write("restore_command = 'sleep 0.3; false'\n")
    began = clock()
    done = a1.run("rejoin", 2, seconds=60, primary=two.member(), method="rewind")
    print("    rejoin by rewind: %d ms" % (done["took_usec"] / 1000))
    assert not [m for m in a1.all("log") if "crashed primary" in m["text"]], "the WAL of the crash is looked for"
    told = [m for m in a1.all("status") if m["received"] > began and (m["state"], m["role"]) == ("starting", "primary")]
    assert not told, "what was rewound is told as the crashed primary: %s" % told[0]
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2", timeline=3,
                   needs_rewind=False)
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "1"
    a1.run("slots", 2)
    assert one.sql("SELECT slot_name FROM pg_replication_slots").startswith("failoverd_db_2_")
    assert [m["tables"] for m in a1.all("lost")] == [{"postgres.public.t": 1001}], a1.all("lost")
    kept = glob.glob(one.state + "/evidence/*/*")
    assert kept and all(os.path.basename(k).startswith("00000002") for k in kept), kept
    assert not os.path.exists(one.data + ".old")


def diverged_standby_is_found_and_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    # db-2 is promoted behind everybody's back, and then started as a standby of db1 again.
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (7)")
    a2.let_go()
    a2.run("demote", 2, mode="fast")
    a2.run("start", 2)
    a2.wait_status(state="running", role="standby", frozen=True)
    done = a2.run("follow", 2, ok=False, primary=one.member())
    assert done["diverged"], done
    a2.wait_status(needs_rewind=True)
    a1.hold(3)
    a1.run("slots", 3)
    done = a2.run("rejoin", 3, seconds=60, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1",
                   needs_rewind=False)
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM t") == "0"


def two_primaries_of_one_timeline_are_told_apart(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a1.let_go()
    a1.run("demote", 1, mode="fast")
    # Both are promoted from timeline 2 apart, and both call theirs 3.
    a2.hold(2)
    assert a2.run("promote", 2)["timeline"] == 3
    two.sql("INSERT INTO t VALUES (2)")
    a1.hold(3)
    assert a1.run("promote", 3)["timeline"] == 3
    one.sql("INSERT INTO t VALUES (1)")
    a1.let_go()
    # Killed before its checkpoint, perhaps: the control file may know timeline 2 only.
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    done = a1.run("rejoin", 4, primary=two.member(), method="rewind", ok=False)
    assert done["diverged"], done
    a1.run("rejoin", 4, primary=two.member())
    w.caught_up(two, one)
    assert one.sql("SELECT id FROM t") == "2"


def two_primaries_that_part_at_one_point_are_told_apart(w):
    """Promoted from the same timeline at the same byte: number and history of theirs are equal."""
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a1.let_go()
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    assert a2.run("promote", 2)["timeline"] == 3
    two.sql("INSERT INTO t VALUES (2)")
    a1.hold(3)
    assert a1.run("promote", 3)["timeline"] == 3
    one.sql("INSERT INTO t VALUES (1)")
    a1.let_go()
    a1.run("demote", 3, mode="fast")
    a1.run("start", 3)  # as a standby: its control file no longer says what it was
    started = time.monotonic()
    a1.run("rejoin", 4, primary=two.member(), seconds=50)
    print("    a twin was found and copied over in %.1f s" % (time.monotonic() - started))
    assert any("copying db" in str(m) for m in a1.all("log")), "a twin was followed"
    assert [m["tables"] for m in a1.all("lost")] == [{"postgres.public.t": 1}], a1.all("lost")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t WHERE id = 1") == "0"
    assert one.sql("SELECT count(*) FROM t WHERE id = 2") == "1"


def clone_as_the_only_way_is_taken_only_when_needed(w):
    one, a1, two, a2 = w.pair()
    a2.end()
    a2 = two.start_agent(rejoin="clone")
    a2.wait_status(state="running", streaming=True)
    number = os.stat(two.data).st_ino
    a2.run("rejoin", 1, primary=one.member())
    w.caught_up(one, two)
    a1.let_go()
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member())
    w.caught_up(two, one)
    a2.let_go()
    a2.run("demote", 2, mode="fast")
    a1.hold(3)
    a1.run("promote", 3)
    a2.run("rejoin", 3, primary=one.member())
    assert os.stat(two.data).st_ino == number, "it was cloned without need"
    a2.run("rejoin", 3, primary=one.member(), method="clone")
    assert os.stat(two.data).st_ino != number
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def half_rewound_directory_is_never_started(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("demote", 1, mode="fast")
    open(two.state + "/rewind-unfinished", "w").close()
    shutil.chown(two.state + "/rewind-unfinished", USER, USER)
    assert "cloned" in a2.run("start", 1, ok=False)["error"]
    a2.run("rejoin", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    assert os.path.exists(two.data + ".old/PG_VERSION")


def copy_replaces_what_cannot_be_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    one.sql("INSERT INTO t SELECT generate_series(1000, 2000)")
    a1.let_go()
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (5)")
    for path in glob.glob(one.data + "/pg_wal/0000000*"):
        if len(os.path.basename(path)) == 24:
            os.unlink(path)
    done = a1.run("rejoin", 2, seconds=120, primary=two.member(), method="rewind", ok=False)
    assert "could not" in done["error"], done  # the server's own words: what it misses
    done = a1.run("rejoin", 2, seconds=120, primary=two.member())
    print("    rejoin by a copy: %d ms" % (done["took_usec"] / 1000))
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t WHERE id = 5") == "1"
    assert os.path.exists(one.data + ".old/PG_VERSION")
    assert not glob.glob(one.data + ".new*") and not os.path.exists(one.data + ".replaced")


def frozen_standby_receives_nothing(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    done = a2.run("freeze", 1)
    print("    freeze: %d ms" % (done["took_usec"] / 1000))
    a2.wait_status(frozen=True, streaming=False)
    one.sql("INSERT INTO t VALUES (1)")
    again = a2.run("position", 1)
    assert again["lsn"] == done["lsn"], (done, again)
    done = a2.run("unfreeze", 1)
    print("    unfreeze: %d ms" % (done["took_usec"] / 1000))
    a2.wait_status(frozen=False, streaming=True)
    w.caught_up(one, two)


def stopped_postmaster_is_hung_and_can_be_killed(w):
    node, agent, _ = w.primary()
    os.kill(node.postmaster(), signal.SIGSTOP)
    status = agent.wait_status(state="hung", healthy=False, writable=True)
    assert status["reason"], status
    agent.run("demote", 1, seconds=5, mode="kill")
    assert not node.processes()
    agent.wait_status(state="crashed", writable=False)


def send(pids, number):
    """To processes of a server, some of which come and go."""
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass


def stopped_database_recovers_if_left_alone(w):
    node, agent, _ = w.primary()
    pid = node.postmaster()
    for victims_of in (lambda: [pid], node.processes):
        victims = victims_of()
        send(victims, signal.SIGSTOP)
        agent.wait_status(state="hung", healthy=False, writable=True)
        since = clock()
        send(victims, signal.SIGCONT)
        agent.wait_status(since=since, state="running", healthy=True)
        assert node.postmaster() == pid


def restarted_agent_adopts_the_database(w):
    node, agent, _ = w.primary()
    pid = node.postmaster()
    agent.kill()
    agent = node.start_agent()
    agent.wait_status(state="running", role="primary", writable=True, postmaster=pid)
    agent.hold(1)
    agent.run("promote", 1)
    assert node.postmaster() == pid
    began = clock()
    os.kill(pid, signal.SIGKILL)
    status = agent.wait_status(state="crashed")
    assert status["received"] - began < 2000000


def killed_agent_takes_its_programs_along(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two = w.nodes[1]
    a2 = two.start_agent()
    a2.begin("clone", 1, primary=one.member())
    wait_for("the copy", lambda: glob.glob(two.data + ".new-*/base"), 20)
    a2.kill()
    # No pg_basebackup goes on writing behind the next agent's back.
    wait_for("the end of the copying", lambda: one.sql(
        "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'db-2'") == "0", 10)
    a2 = two.start_agent()
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    assert not glob.glob(two.data + ".new-*")
    # Killed while it starts the server: whatever has become of it is found and finished.
    a2.run("demote", 1, mode="fast")
    a2.begin("start", 1)
    a2.kill()
    a2 = two.start_agent()
    a2.run("rejoin", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)


def crash_without_an_agent_leaves_nothing_alive(w):
    node, agent, _ = w.primary()
    agent.kill()
    orphan = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    os.kill(orphan, signal.SIGSTOP)
    os.kill(node.postmaster(), signal.SIGKILL)
    wait_for("only the orphan", lambda: node.processes() == [orphan], 10)
    agent = node.start_agent()
    agent.wait_status(state="crashed", writable=False)
    assert not node.processes()


def second_agent_takes_over_from_a_stopped_one(w):
    for stopped in (False, True):
        node, first = (w.primary()[:2] if not stopped else (node, second))
        pid = node.postmaster()
        if stopped:
            os.kill(first.process.pid, signal.SIGSTOP)
        first.let_go()
        second = Agent(node)
        second.hold(1)
        second.greeted()
        first.process.wait(10)
        second.wait_status(state="running", role="primary", writable=True, postmaster=pid)
        second.run("promote", 1)
        node.sql("INSERT INTO t VALUES (%d)" % stopped)


def second_agent_without_a_hold_takes_over_as_well(w):
    node, first, _ = w.primary()
    first.let_go()
    first.send({"type": "release", "epoch": 1})
    second = Agent(node)
    second.greeted()
    first.process.wait(10)
    second.wait_status(state="running", role="primary", writable=True)


def older_epoch_is_refused_also_after_a_restart(w):
    node, agent, _ = w.primary(epoch=5)
    agent.let_go()
    agent.hold_once(4, 60000, 60000)
    ack = wait_for("a refusal", lambda: [m for m in agent.all("ack") if not m["ok"]], 5)[0]
    assert ack["epoch"] == 5, ack
    assert "out of date" in agent.run("position", 4, ok=False)["error"]
    agent.hold_once(5, 60000, 60000)
    agent.kill()
    agent = node.start_agent()
    assert "out of date" in agent.run("position", 4, ok=False)["error"]
    agent.wait_status(epoch=5)


def lost_hold_ends_a_promotion(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    # The startup process cannot finish the promotion while it is stopped.
    startup = int(two.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
    os.kill(startup, signal.SIGSTOP)
    close_by = a2.hold_once(2, 700, 1000)
    number = a2.begin("promote", 2)
    done = a2.done(number)
    assert not done["ok"], done
    gone = closed_at(two)
    assert gone < close_by, "closed too late"
    a2.wait_status(writable=False, role="none")


def demotion_interrupts_a_step(w):
    one, a1, two, a2 = w.pair()
    a2.hold(2)
    number = a2.begin("checkpoint", 2)
    other = a2.begin("rejoin", 2, primary={"name": "x", "address": "127.0.0.1", "port": 1})
    a2.run("demote", 2, seconds=10, mode="immediate")
    a2.done(number)
    assert not a2.done(other)["ok"]
    assert not two.processes()


def freeze_takes_the_place_of_a_rejoin_that_has_not_closed_the_server(w):
    """The old master dies while its standby connects to it anew: a takeover must not wait for that."""
    one, a1, two, a2 = w.pair()
    os.kill(one.postmaster(), signal.SIGSTOP)
    try:
        number = a2.begin("rejoin", 1, primary=one.member())
        a2.run("freeze", 1)  # read behind the other, which has begun by then
        assert not a2.done(number)["ok"]
    finally:
        os.kill(one.postmaster(), signal.SIGCONT)
    a2.run("unfreeze", 1, primary=one.member())
    w.caught_up(one, two)


@contextlib.contextmanager
def clients_that_come_again(node):
    """Each is refused while the server stops, by a process that the postmaster starts for it."""
    over = threading.Event()

    def knock():
        while not over.is_set():
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", node.port), 1) as s:
                s.sendall(struct.pack("!II", 8 + 15, 3 << 16) + b"user\0postgres\0\0")
                s.recv(1)
            time.sleep(0.01)

    thread = threading.Thread(target=knock)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def fast_demotion_does_not_wait_for_the_archiver(w):
    node, agent, _ = w.primary()
    node.sql("ALTER SYSTEM SET archive_mode = on")
    node.sql("ALTER SYSTEM SET archive_command = 'sleep 100'")
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (1)")
    node.sql("SELECT pg_switch_wal()")
    with clients_that_come_again(node):
        done = agent.run("demote", 1, seconds=30, mode="fast")
    print("    closed with a slow archiver: %d ms" % (done["took_usec"] / 1000))
    assert done["took_usec"] < 10e6
    agent.wait_status(state="down", clean=True)


def existing_primary_is_adopted(w):
    node = w.nodes[0]
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/",
               stdout=subprocess.DEVNULL)
    subprocess.run([BIN + "/initdb", "-D", node.data, "-k", "--auth=peer"], **run)
    with open(node.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nunix_socket_directories = '%s'\nlisten_addresses = '127.0.0.1'\n"
                "max_wal_senders = 1\n" % (node.port, w.dir))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", node.data, "-l", node.state + "/log", "start"],
                   **run)
    node.sql("CREATE TABLE t (id int PRIMARY KEY)")
    pid = node.postmaster()
    agent = node.start_agent()
    agent.wait_status(state="running", role="primary", postmaster=pid)
    done = agent.run("bootstrap", 1, method="adopt", ok=False)
    assert "max_wal_senders is 1" in done["error"] and "restart" in done["error"], done
    assert node.postmaster() == pid, "it was restarted without being asked to"
    agent.run("bootstrap", 1, method="adopt-restart")
    agent.hold(1)
    agent.run("promote", 1)
    assert node.sql("SHOW max_wal_senders") == "10"
    agent.run("bootstrap", 1, method="adopt")
    two = w.nodes[1]
    agent.run("slots", 1)
    a2 = two.start_agent()
    a2.run("clone", 1, primary=node.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def move_configuration(node):
    """As Debian has it: the configuration is somewhere else, and the data directory has none."""
    etc = os.path.join(os.path.dirname(node.data), "etc")
    os.mkdir(etc)
    for name in ("postgresql.conf", "pg_hba.conf", "pg_ident.conf"):
        source = node.world.nodes[0]
        found = os.path.join(node.data, name)
        if not os.path.exists(found):
            found = os.path.join(os.path.dirname(source.data), "etc", name)
        shutil.copy(found, etc)
        if os.path.exists(os.path.join(node.data, name)):
            os.unlink(os.path.join(node.data, name))
    path = etc + "/postgresql.conf"
    text = open(path).read().split("# Debian")[0]
    with open(path, "w") as f:
        f.write(text + "# Debian\ndata_directory = '%s'\nhba_file = '%s/pg_hba.conf'\n"
                "ident_file = '%s/pg_ident.conf'\nport = %d\nlisten_addresses = '127.0.0.1'\n"
                "unix_socket_directories = '%s'\n"
                % (node.data, etc, etc, node.port, node.world.dir))
    for dirpath, _, names in os.walk(etc):
        for name in ["."] + names:
            shutil.chown(os.path.join(dirpath, name), USER, USER)
    return path


def configuration_outside_comes_with_the_copy(w):
    one, two = w.nodes
    subprocess.run([BIN + "/initdb", "-D", one.data, "-k", "--auth=peer"], user=USER, group=USER,
                   extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    conf = move_configuration(one)
    a1 = one.start_agent(config_file=conf)
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    # On another machine it would have the same place, and there would be nothing.
    there = os.path.join(w.dir, "not-there", "postgresql.conf")
    a2 = two.start_agent(config_file=there)
    done = a2.run("clone", 1, primary=one.member(), ok=False)
    assert "data directory" in done["error"], done
    assert not os.path.exists(two.data), "it was copied before that was known"


def stop_command_that_waits_is_not_waited_for(w):
    """As systemctl does when the machine goes down: its job stands behind the stop of failoverd."""
    one, _ = w.nodes
    a = one.start_agent(stop_command=["/bin/sleep", "60"])
    a.run("bootstrap", 1, method="initdb")
    a.hold(1)
    a.run("promote", 1)
    a.let_go()
    begun = time.monotonic()
    a.run("demote", 1, mode="fast")
    a.wait_status(state="down", clean=True)
    assert time.monotonic() - begun < 10, "it was waited for"


def configuration_elsewhere_and_own_commands_work(w):
    one, two = w.nodes
    subprocess.run([BIN + "/initdb", "-D", one.data, "-k", "--auth=peer"], user=USER, group=USER,
                   extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    conf1, conf2 = move_configuration(one), move_configuration(two)
    ctl = [BIN + "/pg_ctl", "-D", one.data]
    a1 = one.start_agent(config_file=conf1, stop_command=ctl + ["-W", "-m", "fast", "stop"],
                         start_command=ctl + ["-W", "-l", one.state + "/log", "-o",
                                              "-c config_file=" + conf1, "start"])
    a1.wait_status(state="down")
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    a1.run("slots", 1)
    one.sql("CREATE TABLE t (id int PRIMARY KEY)")
    a2 = two.start_agent(config_file=conf2)
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1)")
    a1.let_go()
    a1.run("demote", 1, mode="fast")
    a1.wait_status(state="down", clean=True)
    # The second one's pg_hba.conf is its own; the administrator has to see to it.
    shutil.copy(os.path.dirname(conf1) + "/pg_hba.conf", os.path.dirname(conf2))
    shutil.chown(os.path.dirname(conf2) + "/pg_hba.conf", USER, USER)
    os.kill(two.postmaster(), signal.SIGHUP)
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member(), method="rewind")
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "0"


def known_to_the_distribution(node):
    """Two clusters of Debian's tools, the first with the node's data directory. Returns their start.conf."""
    node.etc = os.path.join(os.path.dirname(node.data), "etc")
    paths = []
    for name, data in (("main", node.data), ("other", node.data + "-other")):
        folder = os.path.join(node.etc, str(VERSION), name)
        os.makedirs(folder)
        with open(folder + "/postgresql.conf", "w") as f:
            f.write("data_directory = '%s'\nport = %d\nunix_socket_directories = '%s'\n"
                    % (data, node.port, node.world.dir))
        paths.append(folder + "/start.conf")
        with open(paths[-1], "w") as f:
            f.write("# auto: comment\n\nauto # mine\n")
    for folder, _, names in os.walk(node.etc):
        for name in [".", *names]:
            shutil.chown(os.path.join(folder, name), USER, USER)
    return paths


def distribution_does_not_start_what_is_ours(w):
    def content(path):
        with open(path) as f:
            return f.read()

    def said(agent):
        return [m for m in agent.all("log") if "/start.conf" in m["text"]]

    one, two = w.nodes
    (conf, other), (conf2, _) = known_to_the_distribution(one), known_to_the_distribution(two)
    os.chmod(conf, 0o640)
    before = content(conf)
    one.start_agent().end()
    assert content(conf) == before, "a database is changed that is not ours yet"
    _, a1, _ = w.primary()
    wanted = before.replace("\nauto", "\nmanual")
    assert content(conf) == wanted and content(other) == before
    assert [m["level"] for m in said(a1)] == ["info"]
    state = os.stat(conf)
    assert (state.st_mode & 0o777, state.st_uid) == (0o640, os.stat(one.data).st_uid)
    found = subprocess.run(one.inside("pg_lsclusters", "-h"), capture_output=True, text=True, cwd="/").stdout
    assert os.path.exists("%s/%d-main.use-failoverctl-restart" % (w.dir, VERSION)), "its service would try to start it"
    # It takes the guard for a recovery.
    assert found.split()[:4] == [str(VERSION), "main", str(one.port), "online,recovery"], found
    # What the agent may not change it names, with the command.
    shutil.chown(conf2, "root", "root")
    a2 = two.start_agent()
    a2.run("clone", 1, primary=one.member())
    assert content(conf2) == before
    assert [m["level"] for m in said(a2)] == ["warning"] and "echo manual >/etc/" in said(a2)[0]["text"], said(a2)
    # A member that was set up by an earlier version.
    a2.end()
    os.unlink(conf2)
    two.start_agent()
    wait_for("a start.conf", lambda: os.path.exists(conf2) and content(conf2) == "manual\n", 10)


def foreign_cluster_is_never_overwritten(w):
    one, a1, _ = w.primary()
    two = w.nodes[1]
    a2 = two.start_agent()
    a2.run("bootstrap", 1, method="initdb")
    done = a2.run("rejoin", 1, primary=one.member(), ok=False)
    assert "system id" in done["error"], done
    a2.hold(1)
    a2.run("promote", 1)
    two.sql("CREATE TABLE t (id int)")
    a2.let_go()
    a2.run("demote", 1, mode="immediate")  # the last checkpoint does not know of the table
    done = a2.run("clone", 1, primary=one.member(), ok=False)
    assert "system id" in done["error"], done


def empty_cluster_of_the_distribution_is_replaced(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/",
               stdout=subprocess.DEVNULL)
    subprocess.run([BIN + "/initdb", "-D", two.data, "--auth=peer"], **run)
    with open(two.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nunix_socket_directories = '%s'\n" % (two.port, w.dir))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", two.data, "-l", two.state + "/log", "start"],
                   **run)
    two.sql("SELECT lo_unlink(lo_create(0)) FROM generate_series(1, 9)")  # numbers that statistics take, too
    a2 = two.start_agent()
    a2.wait_status(state="running", role="primary")
    a2.run("demote", 1, mode="immediate")
    os.chmod(two.data, 0o701)  # as a rejoin leaves it that the order for a copy has cut off
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def every_hold_is_acknowledged_at_once_while_a_step_runs(w):
    one, a1, two, a2 = w.pair()
    number = a2.begin("clone", 1, primary=one.member(), seconds=60)
    worst = 0
    n = 0
    while not [m for m in a2.all("done") if m["id"] == number]:
        began, before = clock(), len(a2.all("ack"))
        a2.hold_once(1, 5000, 6000)
        ack = wait_for("an ack", lambda: a2.all("ack")[before:], 5)[0]
        worst = max(worst, ack["received"] - began)
        n += 1
    print("    worst of %d answers to a hold: %.1f ms" % (n, worst / 1000))
    assert a2.done(number)["ok"], a2.done(number)
    assert worst < 200000


TESTS = [
    fresh_cluster_becomes_writable_only_under_a_hold,
    standby_is_cloned_and_streams,
    standby_is_promoted_in_a_moment,
    crash_is_told_at_once_and_repaired_in_place,
    whoever_starts_a_crashed_primary_gets_a_standby,
    guard_stands_again_as_soon_as_a_restarted_server_has_read_it,
    primary_that_others_restart_is_opened_again,
    old_primary_rejoins_whoever_starts_it_meanwhile,
    number_of_a_dead_server_is_that_of_another_process,
    guard_comes_to_a_primary_that_has_none,
    copies_of_a_guarded_primary_are_primaries_elsewhere,
    crashed_primary_can_be_promoted_anew,
    agent_that_was_stopped_hears_newer_holds_first,
    end_of_the_hold_closes_the_database_in_time,
    stubborn_database_is_killed_in_time,
    shutdown_that_was_cut_short_names_no_end,
    end_of_input_keeps_the_deadline,
    end_of_input_without_a_deadline_leaves_the_database,
    hold_does_not_close_a_standby,
    diverged_primary_is_rewound,
    diverged_standby_is_found_and_rewound,
    two_primaries_of_one_timeline_are_told_apart, two_primaries_that_part_at_one_point_are_told_apart,
    clone_as_the_only_way_is_taken_only_when_needed,
    half_rewound_directory_is_never_started,
    copy_replaces_what_cannot_be_rewound,
    frozen_standby_receives_nothing,
    stopped_postmaster_is_hung_and_can_be_killed,
    stopped_database_recovers_if_left_alone,
    restarted_agent_adopts_the_database,
    killed_agent_takes_its_programs_along,
    crash_without_an_agent_leaves_nothing_alive,
    second_agent_takes_over_from_a_stopped_one,
    second_agent_without_a_hold_takes_over_as_well,
    older_epoch_is_refused_also_after_a_restart,
    lost_hold_ends_a_promotion,
    demotion_interrupts_a_step,
    freeze_takes_the_place_of_a_rejoin_that_has_not_closed_the_server,
    fast_demotion_does_not_wait_for_the_archiver,
    existing_primary_is_adopted,
    configuration_outside_comes_with_the_copy,
    configuration_elsewhere_and_own_commands_work,
    stop_command_that_waits_is_not_waited_for,
    distribution_does_not_start_what_is_ours,
    foreign_cluster_is_never_overwritten,
    empty_cluster_of_the_distribution_is_replaced,
    every_hold_is_acknowledged_at_once_while_a_step_runs,
]


def all_tests():
    files = sorted(glob.glob(os.path.join(os.path.dirname(os.path.abspath(__file__)), "agent_*.py")))
    modules = [importlib.import_module(os.path.basename(path)[:-3]) for path in files]
    return TESTS + [test for module in modules for test in module.TESTS]


if __name__ == "__main__":
    main(__doc__, all_tests())
