"""A server or an agent crashes or hangs."""
import ctypes
import glob
import os
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, Agent, clock, processes_in
from expect import LIMIT, kill_pids, run, wait_for


@pytest.mark.per_version
def test_crash_is_told_at_once_and_repaired_in_place(w):
    node, agent, _ = w.primary()
    busy = subprocess.Popen([BIN + "/psql", "-XqAt", "-h", w.dir, "-p", str(node.port), "-d",
                             "postgres", "-c", "SELECT pg_sleep(1000)"], user=USER, group=USER,
                            extra_groups=[], stderr=subprocess.DEVNULL, cwd="/")
    wait_for("a busy backend", lambda: node.sql(
        "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%pg_sleep(1000)' AND "
        "state = 'active' AND pid <> pg_backend_pid()") == "1")
    os.kill(node.postmaster(), signal.SIGKILL)
    agent.wait_status(state="crashed", writable=False)
    node.assert_closed()
    busy.wait(LIMIT)
    agent.run("restart", 1)
    agent.wait_status(state="running", role="primary", writable=True)
    node.sql("INSERT INTO t VALUES (1)")


def test_restart_waits_for_the_kernel_to_free_the_old_memory(w):
    """A killed process has lost its name, but not yet its memory, while the kernel takes its page tables apart. The
    test stands in for it."""
    node, agent, _ = w.primary()
    libc = ctypes.CDLL(None)
    libc.shmat.restype = ctypes.c_void_p
    segment = int(Path(node.data, "postmaster.pid").read_text().splitlines()[6].split()[1])
    address = ctypes.c_void_p(libc.shmat(segment, None, 0))
    try:
        os.kill(node.postmaster(), signal.SIGKILL)
        agent.wait_status(state="crashed", writable=False)
        n_done = len(agent.all("done"))
        step = agent.begin("restart", 1)
        wait_for("the attempt", lambda: agent.logged("old shared memory") or agent.all("done")[n_done:])
    finally:
        assert libc.shmdt(address) == 0
    assert agent.done(step)["error"] == ""
    agent.wait_status(state="running", role="primary", writable=True)


def test_number_of_a_dead_server_is_that_of_another_process(w):
    """As it may be when a machine has booted again."""
    one, a1, two, _ = w.pair()
    sleeper = subprocess.Popen(["sleep", "600"], user=USER, group=USER, extra_groups=[], cwd=one.data)
    try:
        for other in (sleeper.pid, two.postmaster()):
            old = one.postmaster()
            a1.kill()
            w.signal(one.processes(), signal.SIGKILL)
            wait_for("the end of the server", lambda: not one.processes())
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


def test_crashed_primary_can_be_promoted_anew(w):
    node, agent, done = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    os.kill(node.postmaster(), signal.SIGKILL)
    agent.wait_status(state="crashed")
    again = agent.run("promote", 1)
    assert again["timeline"] == done["timeline"] + 1, again
    assert node.sql("SELECT count(*) FROM t") == "1"
    agent.wait_status(state="running", role="primary", writable=True)


def test_stopped_postmaster_is_hung_and_can_be_killed(w):
    node, agent, _ = w.primary(health_timeout_usec=500000)
    os.kill(node.postmaster(), signal.SIGSTOP)
    status = agent.wait_status(state="hung", healthy=False, writable=True)
    assert status["reason"], status
    agent.run("demote", 1, mode="kill")
    node.assert_closed()
    agent.wait_status(state="crashed", writable=False)


def test_stopped_database_recovers_if_left_alone(w):
    node, agent, _ = w.primary(health_timeout_usec=500000)
    pid = node.postmaster()
    for victims_of in (lambda: [pid], node.processes):
        victims = victims_of()
        kill_pids(victims, signal.SIGSTOP)
        agent.wait_status(state="hung", healthy=False, writable=True)
        since = clock()
        kill_pids(victims, signal.SIGCONT)
        agent.wait_status(since=since, state="running", healthy=True)
        assert node.postmaster() == pid


def test_one_failed_connection_counts_once_however_often_the_server_is_asked(w):
    fall = 50  # far more health checks than run before the interval changes
    node, agent, _ = w.primary(fall=fall)
    socket = "%s/.s.PGSQL.%d" % (w.dir, node.port)
    os.rename(socket, socket + ".away")
    agent.wait_status(reason="new connections get no answer")
    agent.send(node.hello(fall=fall, health_interval_usec=600 * 10**6))
    for _ in range(2 * fall):
        agent.run("start", 1, ok=False)  # each step asks the server at once
        agent.run("position", 1)  # and this one waits for an answer
    assert "hung" not in [m["state"] for m in agent.all("status")]
    os.rename(socket + ".away", socket)


def test_restarted_agent_adopts_the_database(w):
    node, agent, _ = w.primary()
    pid = node.postmaster()
    agent.kill()
    agent = node.start_agent(health_interval_usec=600 * 10**6)  # no health check will find the crash
    agent.wait_status(state="running", role="primary", writable=True, postmaster=pid)
    agent.hold(1)
    agent.run("promote", 1)
    assert node.postmaster() == pid
    os.kill(pid, signal.SIGKILL)
    agent.wait_status(state="crashed")


def test_killed_agent_takes_its_programs_along(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two = w.nodes[1]
    a2 = two.start_agent()
    a1.run("checkpoint", 1)  # so that the checkpointer is not stopped within the promotion's, holding a lock
    checkpointer = int(one.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    os.kill(checkpointer, signal.SIGSTOP)  # the copy cannot finish
    a2.begin("clone", 1, primary=one.member())
    wait_for("the copy", lambda: one.sql("SELECT count(*) FROM pg_stat_progress_basebackup") == "1")
    assert glob.glob(two.data + ".new-*") and processes_in("/", ["pg_basebackup"])
    a2.kill()
    # No pg_basebackup goes on writing behind the next agent's back.
    wait_for("the end of pg_basebackup", lambda: not processes_in("/", ["pg_basebackup"]))
    os.kill(checkpointer, signal.SIGCONT)
    wait_for("the end of the copying", lambda: one.sql(
        "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'db-2'") == "0")
    for suffix in "0", "schema":  # of an earlier epoch, and of the user
        run("install", "-d", "-o", "postgres", two.data + ".new-" + suffix)
    a2 = two.start_agent()
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    assert glob.glob(two.data + ".new-*") == [two.data + ".new-schema"]
    # Killed while it starts the server: whatever has become of it is found and finished.
    a2.run("demote", 1, mode="fast")
    a2.begin("start", 1)
    a2.kill()
    a2 = two.start_agent()
    a2.run("rejoin", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)


def test_crash_without_an_agent_leaves_nothing_alive(w):
    node, agent, _ = w.primary()
    agent.kill()
    orphan = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    os.kill(orphan, signal.SIGSTOP)
    os.kill(node.postmaster(), signal.SIGKILL)
    wait_for("only the orphan", lambda: node.processes() == [orphan])
    agent = node.start_agent()
    agent.wait_status(state="crashed", writable=False)
    node.assert_closed()


def test_second_agent_takes_over_from_a_stopped_one(w):
    node, second, _ = w.primary()
    for stopped in (False, True):
        first = second
        pid = node.postmaster()
        if stopped:
            os.kill(first.process.pid, signal.SIGSTOP)
        second = Agent(node)
        second.hold(1)
        second.greeted()
        first.process.wait(LIMIT)
        second.wait_status(state="running", role="primary", writable=True, postmaster=pid)
        second.run("promote", 1)
        node.sql("INSERT INTO t VALUES (%d)" % stopped)


def test_second_agent_without_a_hold_takes_over_as_well(w):
    node, first, _ = w.primary()
    first.send({"type": "release", "epoch": 1})
    second = Agent(node)
    second.greeted()
    first.process.wait(LIMIT)
    second.wait_status(state="running", role="primary", writable=True)


def test_reloads_in_quick_succession_do_not_postpone_the_health_check(w):
    def has_checked():
        agent.send(node.hello())
        return len(agent.all("status")) >= wanted

    node, agent, _ = w.primary()
    wanted = len(agent.all("status")) + 10
    wait_for("ten more statuses", has_checked)
