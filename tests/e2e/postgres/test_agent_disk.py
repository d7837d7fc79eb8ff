"""The agent of a server whose disk is full, or stands still. The disks are files: see loopdisk.py."""
import contextlib
import os
import select
import signal
import subprocess

import pytest

from agents import BIN, USER
from expect import LIMIT, wait_for
from loopdisk import LoopDisk

MEGABYTES = 400


@contextlib.contextmanager
def primary_on_disks(w, *names):
    """db1 as the primary with its data on a disk of its own, and with one more for each of @names."""
    node = w.nodes[0]
    base = os.path.join(w.dir, "disks")
    disks = [LoopDisk(os.path.join(w.dir, name + ".image"), os.path.join(base, name), MEGABYTES)
             for name in ("data",) + names]
    node.data = os.path.join(disks[0].path, "data")
    try:
        agent = node.start_agent(disk_timeout_usec=3000000, health_timeout_usec=1500000)
        agent.wait_status(state="absent")
        agent.run("bootstrap", 1, method="initdb")
        agent.hold(1)
        agent.run("promote", 1)
        agent.wait_status(state="running", role="primary", disk="well", healthy=True)
        node.sql("CREATE TABLE t (id int PRIMARY KEY)")
        yield (node, agent, *disks)
    finally:
        for disk in disks:
            disk.thaw()
        for agent in w.agents:
            agent.end()
        w.kill_servers()
        for disk in disks:
            disk.close()


class Client:
    """One that is connected already: a new one may need the disk."""

    def __init__(self, w, node):
        self.node = node
        self.process = subprocess.Popen([BIN + "/psql", "-XqAt", "-h", w.dir, "-p", str(node.port), "-d", "postgres"],
                                        user=USER, group=USER, extra_groups=[], stdin=subprocess.PIPE, text=True,
                                        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd="/")
        self.backend = int(self.ask("SELECT pg_backend_pid();"))

    def say(self, statement):
        self.process.stdin.write(statement + "\n")
        self.process.stdin.flush()

    def ask(self, statement):
        self.say(statement)
        assert select.select([self.process.stdout], [], [], LIMIT)[0], "no answer to: %s" % statement
        return self.process.stdout.readline()

    def write_in_vain(self):
        """Its commit does not come back."""
        self.say("INSERT INTO t VALUES (1000) RETURNING 'acknowledged';")

        def waits():
            with open("/proc/%d/stat" % self.backend) as file:
                return file.read().rsplit(")", 1)[1].split()[0] == "D"
        wait_for("a commit that waits", waits)

    def rest(self):
        return self.process.communicate(timeout=LIMIT)[0]


def test_disk_that_stands_still_is_seen_while_the_server_answers(w):
    with primary_on_disks(w) as (node, agent, disk):
        disk.freeze()
        status = agent.wait_status(disk="hangs")
        assert status["state"] == "running" and status["writable"] and not status["healthy"], status
        assert "the disk of the data directory hangs" in status["reason"], status
        before = len(agent.all("ack"))
        agent.hold(1)
        wait_for("an ack while the disk stands still", lambda: agent.all("ack")[before:])
        disk.thaw()
        agent.wait_status(disk="well", healthy=True, reason="")
        node.sql("INSERT INTO t VALUES (1)")


def test_killed_server_is_closed_though_its_disk_keeps_it(w):
    """What the kernel does not let go of will never run again, so others need not wait for the disk."""
    with primary_on_disks(w) as (node, agent, disk):
        client = Client(w, node)
        disk.freeze()
        client.write_in_vain()
        agent.wait_status(disk="hangs")
        done = agent.run("demote", 1, mode="kill")
        assert node.processes(), "nothing hung: the test shows nothing"
        assert done["lsn"] == 0, done
        status = agent.wait_status(state="crashed", writable=False, role="none")
        assert status["lsn"] > 0, status
        done = agent.run("start", 1, ok=False)
        assert "still wait for the disk" in done["error"], done
        disk.thaw()
        assert client.rest() == "", "a killed server has acknowledged a commit"
        wait_for("the end of the processes", lambda: not node.processes())
        wait_for("the agent to see it", lambda: agent.logged("the database is shut down"))
        agent.wait_status(state="crashed", disk="well")
        agent.run("restart", 1)
        node.sql("INSERT INTO t VALUES (1)")


@pytest.mark.timing
def test_lost_hold_closes_a_server_whose_disk_stands_still(w):
    with primary_on_disks(w) as (node, agent, disk):
        client = Client(w, node)
        disk.freeze()
        client.write_in_vain()
        close_by = agent.hold_once(1, 1000, 2000)
        status = agent.wait_status(state="crashed", writable=False)
        assert status["received"] < close_by, "%d ms too late" % ((status["received"] - close_by) / 1000)
        disk.thaw()
        assert client.rest() == "", "a killed server has acknowledged a commit"


def test_agent_exits_though_its_server_dies_while_it_leaves(w):
    """Its last write waits for the disk, which gives the server the time to die."""
    with primary_on_disks(w) as (node, agent, disk):
        disk.freeze()
        agent.process.terminate()
        w.signal(node.processes(), signal.SIGKILL)
        wait_for("the agent to notice", lambda: agent.process.poll() == 0 or agent.status()["state"] == "crashed")
        disk.thaw()
        wait_for("the agent to exit", lambda: agent.process.poll() == 0)


def test_full_disk_is_told_and_nothing_is_started_on_it(w):
    with primary_on_disks(w) as (node, agent, disk):
        disk.fill(100 << 20)
        wait_for("a warning", lambda: agent.status()["reason"].startswith("the disk of the data directory has "))
        agent.wait_status(disk="well", healthy=True)
        disk.fill()
        status = agent.wait_status(disk="refuses", healthy=False, state="running")
        assert status["reason"] == "the disk of the data directory accepts no writes: No space left on device", status
        os.kill(node.postmaster(), signal.SIGKILL)
        agent.wait_status(state="crashed", disk="refuses")
        logged = os.path.getsize(node.state + "/postmaster.log")
        for step in "restart", "promote", "start":
            done = agent.run(step, 1, ok=False)
            assert "the disk of the data directory" in done["error"], done
        node.assert_closed()
        assert os.path.getsize(node.state + "/postmaster.log") == logged, "a server was started"
        disk.empty()
        agent.wait_status(state="crashed", disk="well")
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary", healthy=True)
        node.sql("INSERT INTO t VALUES (1)")


def move_wal(node, agent, disk):
    agent.run("demote", 1, mode="fast")
    subprocess.run(["mv", node.data + "/pg_wal", disk.path + "/wal"], check=True)
    os.symlink(disk.path + "/wal", node.data + "/pg_wal")
    agent.run("restart", 1)
    agent.wait_status(state="running", role="primary", healthy=True)


def test_wal_has_a_disk_of_its_own(w):
    with primary_on_disks(w, "wal") as (node, agent, data, wal):
        move_wal(node, agent, wal)
        wal.freeze()
        status = agent.wait_status(disk="hangs", healthy=False)
        assert "the disk of pg_wal hangs" in status["reason"], status
        wal.thaw()
        agent.wait_status(disk="well", healthy=True, reason="")
        # As long as commits go through, the other disk is a matter for a warning.
        client = Client(w, node)
        client.ask("CHECKPOINT; SELECT 1;")  # one under way would hold up commits
        data.freeze()

        def is_slow():
            client.ask("SELECT pg_logical_emit_message(true, 'test', '');")
            status = agent.status()
            assert status["disk"] == "well" and status["healthy"], status
            return "the disk of the data directory is slow" in status["reason"]
        wait_for("a warning", is_slow)
        agent.wait_status(disk="hangs")


def test_wal_that_fills_its_disk_is_no_reason_to_wait(w):
    """Whoever has the lease gives it back when the start fails: a step that goes on without hope keeps others out."""
    with primary_on_disks(w, "wal") as (node, agent, _, wal):
        move_wal(node, agent, wal)
        node.sql("ALTER SYSTEM SET checkpoint_timeout = '1h'")
        node.sql("ALTER SYSTEM SET max_wal_size = '10GB'")
        node.sql("SELECT pg_reload_conf()")
        wal.fill(60 << 20)

        def has_crashed():
            node.sql("SELECT pg_logical_emit_message(true, 'test', repeat('x', 10000000))", ok=False)
            return agent.status()["role"] != "primary"
        wait_for("the end on a full disk", has_crashed)
        done = agent.run("restart", 1, ok=False)
        assert "disk" in done["error"], done
        assert done["took_usec"] < 60e6, "it gave up only when recovery had made no progress for a minute"
        agent.wait_status(disk="refuses")
        wal.empty()
        agent.wait_status(disk="well")
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary", healthy=True)


def test_the_log_of_a_running_server_is_rotated(w):
    node, _, _ = w.primary()
    log = node.state + "/postmaster.log"
    node.sql("DO $$ BEGIN RAISE LOG '%', repeat('x', 17 << 20); END $$")
    wait_for("the rotation", lambda: os.path.exists(log + ".old"))
    node.sql("DO $$ BEGIN RAISE LOG 'afterwards'; END $$")
    assert os.path.getsize(log + ".old") == 16 << 20
    with open(log, encoding="utf-8") as f:
        text = f.read()
    assert "afterwards" in text and len(text) < 1 << 20
