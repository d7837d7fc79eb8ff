"""PostgreSQL agents, each with a server of its own, and the protocol that they speak (docs/agent-protocol.md).

As root: the agents run as user postgres, in a temporary directory, on loopback ports."""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from expect import LIMIT, wait_for

INSTALLED = [int(path.split("/")[4]) for path in glob.glob("/usr/lib/postgresql/*/bin/postgres")]
VERSION = int(os.environ.get("PG_VERSION") or max(INSTALLED, default=15))
BIN = os.environ.get("PG_BIN", "/usr/lib/postgresql/%d/bin" % VERSION)
USER = "postgres"
AT_A_TIME = 4
STEP_SECONDS = 180  # unless a test sets a deadline
LONG_HOLD_MSEC = 3600000  # outlasts every test


def clock():
    """The lease clock, in microseconds."""
    read = time.clock_gettime_ns
    return (read(time.CLOCK_MONOTONIC_RAW) + read(time.CLOCK_BOOTTIME)
            - read(time.CLOCK_MONOTONIC)) // 1000


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def processes_in(directory, programs=None):
    """The server processes whose working directory it is, without zombies. They run one of @programs, or PostgreSQL."""
    found = []
    for path in glob.glob("/proc/[0-9]*"):
        try:
            cwd = os.readlink(path + "/cwd")
            exe = os.readlink(path + "/exe")
            with open(path + "/stat") as f:
                state = f.read().rsplit(")", 1)[1].split()[0]
        except OSError:
            continue
        is_server = os.path.basename(exe) in programs if programs else exe.startswith(BIN)
        if cwd.startswith(directory) and is_server and state not in "ZX":
            found.append(int(path[6:]))
    return found


class Agent:
    """One agent process and what it has said."""

    def __init__(self, node, **config):
        self.node = node
        self.messages = []
        self.lock = threading.Lock()
        self.next_id = 1
        self.held_epoch = None
        self.process = subprocess.Popen(node.inside(node.world.program), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, cwd="/")
        node.world.agents.append(self)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        self.send(node.hello(**config))

    def read(self):
        for line in self.process.stdout:
            message = json.loads(line)
            message["received"] = clock()
            with self.lock:
                self.messages.append(message)
            if message["type"] == "log":
                self.print("%(level)s: %(text)s" % message)
            elif message["type"] == "done":
                self.print("step %(id)d took %(took_usec)d us: %(error)s" % message)

    def print(self, text):
        """pytest shows it if the test fails."""
        print("%.3f %s: %s" % (clock() / 1e6, self.node.name, text))

    def send(self, message):
        self.process.stdin.write(json.dumps(message).encode() + b"\n")
        self.process.stdin.flush()

    def all(self, kind):
        with self.lock:
            return [m for m in self.messages if m["type"] == kind]

    def greeted(self):
        return wait_for("the agent's hello", lambda: self.all("hello"))[0]

    def status(self):
        found = self.all("status")
        return found[-1] if found else {}

    def wait_status(self, seconds=LIMIT, since=0, **wanted):
        def matches():
            for m in reversed(self.all("status")):
                if m["received"] < since:
                    return None
                if all(m[k] == v for k, v in wanted.items()):
                    return m
                return None
        try:
            return wait_for("status %s" % wanted, matches, seconds)
        except AssertionError as e:
            raise AssertionError("%s; last status: %s" % (e, self.status())) from None

    def hold_once(self, epoch, demote_msec, close_msec):
        now = clock()
        self.send({"type": "hold", "epoch": epoch, "demote_at": now + demote_msec * 1000,
                   "close_by": now + close_msec * 1000})
        return now + close_msec * 1000

    def hold(self, epoch):
        """A hold that needs no renewal. A later one replaces it, also a shorter one."""
        self.held_epoch = epoch
        self.hold_once(epoch, LONG_HOLD_MSEC, LONG_HOLD_MSEC)

    def let_go(self):
        """Lets the hold run out, in 3 s."""
        if self.held_epoch is not None:
            with contextlib.suppress(BrokenPipeError):
                self.hold_once(self.held_epoch, 2000, 3000)
            self.held_epoch = None

    def begin(self, step, epoch, seconds=None, **args):
        number = self.next_id
        self.next_id += 1
        self.print("step %d is %s" % (number, step))
        self.send({"type": "run", "id": number, "epoch": epoch, "step": step,
                   "deadline": clock() + int((seconds or STEP_SECONDS) * 1e6), "args": args})
        return number

    def done(self, number, seconds=None):
        return wait_for("done of step %d" % number,
                        lambda: [m for m in self.all("done") if m["id"] == number],
                        seconds or STEP_SECONDS + 10)[0]

    def run(self, step, epoch, seconds=None, ok=True, **args):
        done = self.done(self.begin(step, epoch, seconds, **args), (seconds or STEP_SECONDS) + LIMIT)
        assert done["ok"] == ok, "%s on %s: %s" % (step, self.node.name, done)
        return done

    def kill(self):
        self.process.kill()
        self.process.wait()

    def end(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()


class Node:
    """A machine's part: data directory, port, state."""
    user = USER

    def __init__(self, world, name):
        self.world = world
        self.name = name
        self.port = free_port()
        self.data = os.path.join(world.dir, name, "data")
        self.state = os.path.join(world.dir, name, "state")
        for path in (os.path.dirname(self.data), self.state):
            os.mkdir(path)
            shutil.chown(path, self.user, self.user)
        self.agent = None
        self.etc = None  # what this machine has as /etc/postgresql, if that matters

    def inside(self, *command):
        """A command of the database's user there."""
        command = ["setpriv", "--reuid", USER, "--regid", USER, "--clear-groups", *command]
        if self.etc:
            command = ["unshare", "-m", "sh", "-euc", 'mount --bind "$0" /etc/postgresql; exec "$@"',
                       self.etc, *command]
        return command

    def member(self):
        return {"name": self.name, "address": "127.0.0.1", "port": self.port}

    def hello(self, **config):
        return {"type": "hello", "protocol": 1, "service": "test", "node": self.name,
                "state_dir": self.state,
                "config": {"data_dir": self.data, "version": VERSION, "user": USER,
                           "port": self.port, "bin_dir": BIN, "socket_dir": self.world.dir,
                           "listen": "127.0.0.1", "replication_user": "replicator",
                           "passfile": self.world.passfile, "health_interval_usec": 200000,
                           "health_timeout_usec": 500000, "rise": 1, "fall": 3,
                           "rejoin": "rewind,clone", "keep_diverged": True, **config},
                "members": [n.member() for n in self.world.nodes]}

    def start_agent(self, **config):
        self.agent = Agent(self, **config)
        self.agent.greeted()
        return self.agent

    def sql(self, query, ok=True, database="postgres"):
        r = subprocess.run([BIN + "/psql", "-XqAt", "-h", self.world.dir, "-p", str(self.port),
                            "-v", "ON_ERROR_STOP=1", "-d", database, "-c", query], user=USER,
                           group=USER, extra_groups=[], capture_output=True, text=True,
                           timeout=LIMIT, cwd="/")
        if ok and r.returncode != 0:
            raise AssertionError("%s on %s: %s" % (query, self.name, r.stderr))
        return r.stdout.strip() if r.returncode == 0 else None

    def postmaster(self):
        try:
            with open(self.data + "/postmaster.pid") as f:
                return int(f.readline())
        except (OSError, ValueError):
            return None

    def processes(self):
        return processes_in(os.path.dirname(self.data))


def closed_at(node, seconds=LIMIT):
    """When the last process was seen. A busy machine may make us look late, never wrong."""
    seen = clock()
    deadline = seen + seconds * 1000000
    while True:
        began = clock()
        if not node.processes():
            return seen
        seen = began
        assert seen < deadline, "it is not closed"
        time.sleep(0.002)


class World:
    user = USER
    make_node = Node

    def __init__(self, program):
        self.dir = tempfile.mkdtemp(prefix="failoverd-agent-")
        os.chmod(self.dir, 0o755)
        shutil.chown(self.dir, self.user, self.user)
        self.program = os.path.join(self.dir, os.path.basename(program))
        shutil.copy(program, self.program)
        self.agents = []
        self.nodes = []
        self.passfile = os.path.join(self.dir, "passfile")
        with open(self.passfile, "w") as f:
            f.write("*:*:*:replicator:it's a \\\\ secret\n")
        os.chmod(self.passfile, 0o600)
        shutil.chown(self.passfile, self.user, self.user)
        self.nodes = [type(self).make_node(self, name) for name in ("db1", "db-2")]

    def close(self):
        for agent in self.agents:
            agent.end()
        codes = [a.process.returncode for a in self.agents]
        for node in self.nodes:
            self.signal([node.postmaster()], signal.SIGCONT)
            self.signal([node.postmaster()], signal.SIGQUIT)
        try:
            wait_for("the servers to stop", lambda: not processes_in(self.dir), 3)
        except AssertionError:
            self.signal(processes_in(self.dir), signal.SIGKILL)
        wait_for("the servers' end", lambda: not processes_in(self.dir))
        self.remove_shared_memory()
        shutil.rmtree(self.dir)
        # -9 is for those that a test has killed itself.
        assert all(code in (0, -signal.SIGKILL) for code in codes), codes

    def signal(self, pids, number):
        """To those of @pids that are servers of ours."""
        for pid in set(pids) & set(processes_in(self.dir)):
            try:
                os.kill(pid, number)
            except OSError:
                pass

    def remove_shared_memory(self):
        """A server that was killed leaves a segment, whose number its pid file has in line 7."""
        for path in glob.glob(self.dir + "/*/*/postmaster.pid"):
            with open(path) as f:
                lines = f.read().split("\n")
            if len(lines) > 6 and len(lines[6].split()) == 2:
                subprocess.run(["ipcrm", "-m", lines[6].split()[1]], stderr=subprocess.DEVNULL)

    # Situations that several tests begin with.

    def primary(self, epoch=1):
        """db1 made by initdb, and promoted under a hold."""
        node = self.nodes[0]
        agent = node.start_agent()
        agent.wait_status(state="absent")
        agent.run("bootstrap", epoch, method="initdb")
        agent.wait_status(state="down", clean=True)
        # What a killed server leaves behind then goes with the directory.
        with open(node.data + "/postgresql.conf", "a") as f:
            f.write("dynamic_shared_memory_type = mmap\n")
        agent.hold(epoch)
        done = agent.run("promote", epoch)
        agent.wait_status(state="running", role="primary", writable=True, healthy=True)
        node.sql("CREATE TABLE t (id int PRIMARY KEY)")
        return node, agent, done

    def pair(self):
        """db1 as the primary, db-2 cloned from it and streaming, under epoch 1."""
        one, a1, _ = self.primary()
        a1.run("slots", 1)
        two = self.nodes[1]
        a2 = two.start_agent()
        a2.wait_status(state="absent")
        a2.run("clone", 1, primary=one.member())
        a2.wait_status(state="running", role="standby", streaming=True, upstream="db1",
                       writable=False)
        return one, a1, two, a2

    def caught_up(self, one, two):
        position = one.sql("SELECT pg_current_wal_lsn()")
        wait_for("the standby to have everything", lambda: two.sql(
            "SELECT pg_last_wal_replay_lsn() >= '%s'" % position) == "t")


def run_test(test, program, world):
    w = world(program)
    ok = False
    try:
        test(w)
        ok = True
    except Exception:
        traceback.print_exc()
        for agent in w.agents:
            for m in agent.all("log")[-12:]:
                print("    %s: %s %s" % (agent.node.name, m["level"], m["text"]))
    try:
        w.close()
    except Exception:
        traceback.print_exc()
        ok = False
    return ok


def run_here(tests, program, world):
    """One after the other. Returns how many passed and failed."""
    passed = failed = 0
    for test in tests:
        began = time.monotonic()
        ok = run_test(test, program, world)
        print("%s %s (%.1f s)" % ("ok  " if ok else "FAIL", test.__name__,
                                  time.monotonic() - began), flush=True)
        passed += ok
        failed += not ok
    return passed, failed


def run_apart(test, program):
    """In a process with a loopback of its own, so that ports of one test are not in the way of another."""
    return subprocess.run(["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable,
                           sys.argv[0], program, test.__name__], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True)


def run_together(tests, program, _):
    """Several at a time: most of a test is waiting."""
    failed = 0
    pool = ThreadPoolExecutor(AT_A_TIME)
    try:
        for done in pool.map(lambda test: run_apart(test, program), tests):
            failed += done.returncode != 0
            print(re.sub(r"^\d+ passed, \d+ failed\n", "", done.stdout, flags=re.M), end="", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    return len(tests) - failed, failed


def main(usage, tests, world=World):
    """Runs those of @tests that the command line names, or all, each in a @world of its own."""
    if len(sys.argv) < 2 or os.geteuid() != 0:
        sys.exit(usage)
    names = sys.argv[2:]
    chosen = [test for test in tests if not names or test.__name__ in names]
    passed, failed = (run_together if len(chosen) > 1 else run_here)(chosen, sys.argv[1], world)
    print("%d passed, %d failed" % (passed, failed))
    sys.exit(1 if failed or not passed else 0)
