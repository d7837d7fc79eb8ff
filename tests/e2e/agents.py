"""PostgreSQL agents, each with a server of its own, and the protocol that they speak (docs/design/agent-protocol.md).

As root: the agents run as user postgres, in a temporary directory, on loopback ports."""
import collections
import contextlib
import glob
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time

from expect import LIMIT, run, wait_for
from seeds import SEEDS

INSTALLED = [int(path.split("/")[4]) for path in glob.glob("/usr/lib/postgresql/*/bin/postgres")]
VERSION = int(os.environ.get("PG_VERSION") or max(INSTALLED, default=15))
BIN = os.environ.get("PG_BIN", "/usr/lib/postgresql/%d/bin" % VERSION)
USER = "postgres"
STEP_SECONDS = 180  # for which a step is waited for
FOR_EVER = 3600  # seconds of a hold or a deadline that outlasts every test
PORTS_GIVEN = collections.deque(maxlen=100)


def clock():
    """The lease clock, in microseconds."""
    read = time.clock_gettime_ns
    return (read(time.CLOCK_MONOTONIC_RAW) + read(time.CLOCK_BOOTTIME)
            - read(time.CLOCK_MONOTONIC)) // 1000


def as_user(name):
    """Cheaper than subprocess's user=, which forks the whole worker."""
    return ["setpriv", "--reuid", name, "--regid", name, "--clear-groups"]


def free_port():
    """None of the recent ones: the kernel may offer a port again until its server has started."""
    while True:
        with socket.socket() as s:
            s.bind(("127.0.0.1", 0))
            port = s.getsockname()[1]
        if port not in PORTS_GIVEN:
            PORTS_GIVEN.append(port)
            return port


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


def can_act(pid):
    """A process with SIGKILL pending never returns to its own code."""
    try:
        with open("/proc/%d/status" % pid) as f:
            masks = [int(line.split()[1], 16) for line in f if line.startswith(("SigPnd:", "ShdPnd:"))]
    except OSError:
        return False
    return not any(mask & 1 << signal.SIGKILL - 1 for mask in masks)


class Agent:
    """One agent process and what it has said."""

    def __init__(self, node, **config):
        self.node = node
        self.messages = []
        self.lock = threading.Lock()
        self.next_id = 1
        self.held_epoch = None
        self.process = subprocess.Popen(node.inside(node.world.program), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, cwd="/", start_new_session=True)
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

    def logged(self, text):
        """So far. To show that a line comes, use wait_logged()."""
        return [m for m in self.all("log") if text in m["text"]]

    def wait_logged(self, text):
        """A line can come after its cause has had its effect, and even after the end of its step."""
        return wait_for("%s to log: %s" % (self.node.name, text), lambda: self.logged(text))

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

    def wait_reports(self, count):
        """Until it has sent @count more statuses: one for each health check, and one for each change."""
        wanted = len(self.all("status")) + count
        wait_for("%d more statuses" % count, lambda: len(self.all("status")) >= wanted)

    def hold_once(self, epoch, demote_msec, close_msec):
        now = clock()
        self.send({"type": "hold", "epoch": epoch, "demote_at": now + demote_msec * 1000,
                   "close_by": now + close_msec * 1000})
        return now + close_msec * 1000

    def hold(self, epoch):
        """A hold that needs no renewal. A later one replaces it, also a shorter one."""
        self.held_epoch = epoch
        self.hold_once(epoch, FOR_EVER * 1000, FOR_EVER * 1000)

    def let_go(self):
        """Lets the hold run out, in 3 s."""
        if self.held_epoch is not None:
            with contextlib.suppress(BrokenPipeError):
                self.hold_once(self.held_epoch, 2000, 3000)
            self.held_epoch = None

    def begin(self, step, epoch, seconds=None, **args):
        """Without @seconds, the step ends by itself or not at all: no deadline comes to its help."""
        number = self.next_id
        self.next_id += 1
        self.print("step %d is %s" % (number, step))
        self.send({"type": "run", "id": number, "epoch": epoch, "step": step,
                   "deadline": clock() + int((seconds or FOR_EVER) * 1e6), "args": args})
        return number

    def done(self, number, seconds=None):
        return wait_for("done of step %d" % number,
                        lambda: [m for m in self.all("done") if m["id"] == number],
                        seconds or STEP_SECONDS)[0]

    def run(self, step, epoch, seconds=None, ok=True, **args):
        done = self.done(self.begin(step, epoch, seconds, **args), (seconds or 0) + STEP_SECONDS)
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
        command = [*as_user(USER), *command]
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
                           "health_timeout_usec": 10000000, "rise": 1, "fall": 3,
                           "rejoin": "rewind,clone", "keep_diverged": True, **config},
                "members": [n.member() for n in self.world.nodes]}

    def start_agent(self, **config):
        self.agent = Agent(self, **config)
        self.agent.greeted()
        return self.agent

    def sql(self, query, ok=True, database="postgres"):
        r = subprocess.run([*as_user(USER), BIN + "/psql", "-XqAt", "-h", self.world.dir, "-p", str(self.port),
                            "-v", "ON_ERROR_STOP=1", "-d", database, "-c", query], capture_output=True, text=True,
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

    def assert_closed(self):
        """The agent does not wait for a killed process to get the CPU time that it needs to end."""
        assert not list(filter(can_act, self.processes())), "somebody may still write"
        wait_for("the end of the killed processes", lambda: not self.processes())


def ask(node, word, **hello):
    """What the agent's program says to a person, line by line."""
    r = subprocess.run(node.inside(node.world.program, word), input=json.dumps({**node.hello(), **hello}),
                       capture_output=True, text=True, cwd="/", timeout=LIMIT)
    assert r.returncode == 0, r
    return [json.loads(line) for line in r.stdout.splitlines() if "adoption" not in json.loads(line)]


def missing(node, **hello):
    return [line["text"] for line in ask(node, "preflight", **hello) if line["verdict"] == "missing"]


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


def sow(program, data_dir):
    """Not on a disk of the test's own: a new database gets settings that depend on its size."""
    is_on_own_disk = os.stat(os.path.dirname(data_dir)).st_dev != os.stat(tempfile.gettempdir()).st_dev
    return not is_on_own_disk and SEEDS.sow(data_dir, World, program)


class World:
    user = USER
    make_node = Node

    def __init__(self, program):
        self.dir = tempfile.mkdtemp(prefix="failoverd-agent-")
        os.chmod(self.dir, 0o755)
        shutil.chown(self.dir, self.user, self.user)
        self.built, self.program = program, os.path.join(self.dir, os.path.basename(program))
        shutil.copy(program, self.program)
        self.agents = []
        self.disks = contextlib.ExitStack()  # closed when the servers have ended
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
        self.kill_servers()
        self.disks.close()
        shutil.rmtree(self.dir)
        # -9 is for those that a test has killed itself.
        assert all(code in (0, -signal.SIGKILL) for code in codes), codes

    def signal(self, pids, number):
        """To those of @pids that are servers of ours. The oldest comes first: a postmaster that saw a child die could
        exit by itself, and remove its pid file."""
        for pid in sorted(set(pids) & set(processes_in(self.dir))):
            try:
                os.kill(pid, number)
            except OSError:
                pass

    def kill_servers(self):
        """Their shared memory goes with the sandbox."""
        def are_gone():
            pids = processes_in(self.dir)
            self.signal(pids, signal.SIGKILL)
            return not pids
        wait_for("the servers' end", are_gone)

    def make_seed(self):
        """Returns the data directory of a new database. Its copies must not inherit our authentication method."""
        self.nodes[0].start_agent().run("bootstrap", 1, method="initdb")
        run("sed", "-i", "/^# failoverd begins/,/^# failoverd ends/d", self.nodes[0].data + "/pg_hba.conf")
        return self.nodes[0].data

    # Situations that several tests begin with.

    def primary(self, epoch=1, **config):
        """db1 with a new database, and promoted under a hold."""
        node = self.nodes[0]
        is_sown = sow(self.built, node.data)
        agent = node.start_agent(**config)
        agent.wait_status(state="down" if is_sown else "absent")
        agent.run("bootstrap", epoch, method="adopt" if is_sown else "initdb")
        agent.wait_status(state="down", clean=True)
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
