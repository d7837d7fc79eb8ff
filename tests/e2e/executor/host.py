"""The real executor (executor-host.c), with an engine and agents whose messages the test writes itself."""
import contextlib
import fcntl
import json
import os
import pathlib
import pwd
import select
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import termios
import time

from agents import BIN, VERSION, clock
from alerts import watched_log
from executor.machine import VIP, process_start, process_state
from expect import LIMIT, Failure, check, wait_for

LAB = pathlib.Path(__file__).resolve().parent.parent
# The executor waits for an agent's ack for a third of the TTL, and for a killed database for half of demote_hard.
LONG_TTL = 600
LONG_DEMOTE_HARD = 6


class Peer:
    """One engine or agent that the executor has started, played by the test."""

    def __init__(self, connection, ttl):
        self.connection = connection
        self.ttl = ttl
        self.buffer = b""
        self.lines = []
        greeting = self.read(LIMIT)
        self.role, self.pid = greeting["role"], greeting["pid"]

    def read(self, seconds):
        end = time.monotonic() + seconds
        while b"\n" not in self.buffer:
            if not select.select([self.connection], [], [], max(0, end - time.monotonic()))[0]:
                raise Failure("nothing more was said")
            data = self.connection.recv(65536)
            if not data:
                raise Failure("the conversation has ended")
            self.buffer += data
        line, _, self.buffer = self.buffer.partition(b"\n")
        return json.loads(line)

    def say(self, **message):
        self.connection.sendall((json.dumps(message) + "\n").encode())

    def hear(self, kind, **fields):
        """The next message of that type with those fields; others are kept for later."""
        end = time.monotonic() + LIMIT
        seen = 0
        while True:
            while seen < len(self.lines):
                line = self.lines[seen]
                if line["type"] == kind and all(line.get(k) == v for k, v in fields.items()):
                    return self.lines.pop(seen)
                seen += 1
            try:
                self.lines.append(self.read(max(0.0, end - time.monotonic())))
            except Failure as failure:
                heard = [line["type"] for line in self.lines]
                raise Failure(f"{self.role} waits for {kind} {fields}: {failure}, but {heard}") from None

    def take(self, kind):
        """The messages of that type that hear() has passed over."""
        taken = [line for line in self.lines if line["type"] == kind]
        self.lines = [line for line in self.lines if line["type"] != kind]
        return taken

    def wait_forwarded(self):
        """Until the relay has read all that was said, and sleeps again."""
        def unread():
            return struct.unpack("i", fcntl.ioctl(self.connection, termios.TIOCOUTQ, bytes(4)))[0]
        wait_for("the relay", lambda: not unread() and process_state(self.pid) == "S")

    def close(self):
        self.connection.close()


class Host:
    """A directory, a configuration, and an executor."""

    def __init__(self, build):
        self.build = pathlib.Path(build)
        self.program = self.build / "e2e" / "executor-host"
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="executor-"))
        os.chmod(self.dir, 0o755)
        self.process = None
        self.log = self.dir / "log"
        self.conf = self.dir / "failoverd.conf"
        self.data = self.dir / "pg" / "data"
        self.data.parent.mkdir()
        shutil.chown(self.data.parent, "postgres", "postgres")
        self.data.mkdir(mode=0o700)
        shutil.chown(self.data, "postgres", "postgres")
        self.socket_path = self.dir / "socket"
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(self.socket_path))
        os.chmod(self.socket_path, 0o777)
        self.listener.listen(16)
        self.waiting = []
        self.peers = []
        self.children = []
        shutil.copyfile(LAB / "tools" / "relay.py", self.dir / "relay.py")
        self.agent = self.dir / "libexec" / "failoverd-postgres"
        self.agent.parent.mkdir()
        self.agent.write_text(f"#!/bin/sh\nexec /usr/bin/python3 -IS {self.dir}/relay.py agent {self.socket_path}\n")
        self.agent.chmod(0o755)
        self.configure()

    def configure(self, database=False, vip=True, ttl=LONG_TTL, health_interval="600s", handlers=(),
                  handler_timeout="600s", demote_hard=LONG_DEMOTE_HARD):
        """By default, no time limit that can be configured is reached during a test."""
        self.ttl = ttl
        lease = f"ttl = {ttl}s" + (f" demote_hard = {demote_hard}s" if ttl == LONG_TTL else "")
        postgres = f'''postgres {{ data_dir = "{self.data}" version = {VERSION} port = 54329 trust_members = true
                health_interval = {health_interval} socket_dir = "{self.data.parent}" }}''' if database else ""
        address = f'vip {{ address = "{VIP}/24" }}' if vip else ""
        commands = "".join(f"handler h{i} {{ events = user  timeout = {handler_timeout}  command = '{command}' }}\n"
                           for i, command in enumerate(handlers))
        self.conf.write_text(f'''
node "db1" {{
        run_dir = "{self.dir}/run"
        data_dir = "{self.dir}/data"
        libexec_dir = "{self.dir}/libexec"
        user = "nobody"
        log_level = debug
}}
cluster "test" {{
        member "db1" {{ address = "127.0.0.1" }}
        member "db2" {{ address = "127.0.0.2" }}
        member "db3" {{ address = "127.0.0.3" role = witness }}
}}
service "orders" {{ {lease} {postgres} {address} }}
gossip {{ {commands} }}
''')

    def add_to_service(self, text):
        self.conf.write_text(self.conf.read_text().replace('service "orders" {', 'service "orders" { ' + text))

    def start(self, environment=None):
        argv = [self.program, str(self.conf), "/usr/bin/python3", "-IS", f"{self.dir}/relay.py", "engine",
                str(self.socket_path)]
        with watched_log(self.log) as log:
            self.process = subprocess.Popen(argv, stderr=log, stdin=subprocess.DEVNULL, start_new_session=True,
                                            env={**os.environ, **(environment or {})})
        return self

    def accept(self, role):
        """The next engine or agent that the executor starts."""
        end = time.monotonic() + LIMIT
        while True:
            for peer in self.waiting:
                if peer.role == role:
                    self.waiting.remove(peer)
                    return peer
            left = max(0.0, end - time.monotonic())
            if not select.select([self.listener], [], [], left)[0]:
                raise Failure(f"no {role} was started")
            peer = Peer(self.listener.accept()[0], self.ttl)
            self.peers.append(peer)
            self.waiting.append(peer)

    def logged(self, text):
        return text in self.log.read_text(errors="replace")

    def wait_logged(self, text):
        """A thread writes the log, so a line can come later than what the executor does next."""
        wait_for(f"the log to say: {text}", lambda: self.logged(text))

    def spawn_postmaster(self, n_children=2):
        """Processes that work in the data directory as its user, as a database does."""
        script = "trap '' TERM INT QUIT; " + "sleep 1000 & " * n_children + "wait"
        user = pwd.getpwnam("postgres")
        process = subprocess.Popen(["/bin/sh", "-c", script], cwd=self.data, user=user.pw_uid,
                                   group=user.pw_gid, start_new_session=True)
        self.children.append(process)
        wait_for("the children", lambda: len(self.cluster()) == n_children + 1)
        return process.pid

    def cluster(self):
        found = []
        for entry in pathlib.Path("/proc").iterdir():
            if entry.name.isdigit():
                with contextlib.suppress(OSError):
                    if os.readlink(entry / "cwd") == str(self.data):
                        found.append(int(entry.name))
        return found

    def agent_pid(self):
        """Of the real agent that holds the lock; 0: none."""
        with contextlib.suppress(OSError, ValueError, IndexError):
            pid = int((self.dir / "data/agents/orders/lock").read_text().split()[0])
            return pid if process_state(pid) else 0
        return 0

    def postmaster(self):
        return int((self.data / "postmaster.pid").read_text().split()[0])

    def psql(self):
        """A session of a client that stays connected; each line gets an answer of one line."""
        process = subprocess.Popen(
            [BIN + "/psql", "-h", str(self.data.parent), "-p", "54329", "-qAtX", "postgres"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            bufsize=1, user="postgres", cwd="/")
        self.children.append(process)
        return process

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(LIMIT)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
                raise Failure("the executor does not stop")

    def end_hold_in_file(self):
        """As if the lease had ended while no executor was running."""
        path = self.dir / "run" / "orders.hold"
        path.write_text(json.dumps({**json.loads(path.read_text()), "demote_at": clock() - 2, "close_by": clock() - 1}))

    def close(self):
        """Processes, addresses and files go with the sandbox."""
        for peer in self.peers:
            peer.close()
        self.listener.close()
        for process in filter(None, [self.process, *self.children]):
            process.kill()
            process.wait()


def hold(engine, epoch=5, demote_in=None, close_in=None, service="orders"):
    """Says a hold, by default the longest that the TTL allows, and returns its two instants."""
    begun = clock()
    demote_at = begun + int((demote_in or engine.ttl * 2 / 3) * 1e6)
    close_by = begun + int((close_in or engine.ttl - 0.1) * 1e6)
    engine.say(type="hold", service=service, epoch=epoch, incarnation=77, demote_at=demote_at,
               close_by=close_by, valid_until=close_by)
    return demote_at, close_by


def run(engine, step, number=1, epoch=5, within=LONG_TTL, **args):
    engine.say(type="run", service="orders", id=number, epoch=epoch, step=step,
               deadline=clock() + int(within * 1e6), args=args)


def catch_up(engine):
    """Returns when the executor has handled all that was due. It refuses two steps for this: a timer or a signal that
    is ready together with the first may be handled after it."""
    for _ in range(2):
        run(engine, "nothing", number=999, epoch=0)
        engine.hear("done", id=999)


def heard(engine, kind):
    """Takes all messages of that type that the executor has for the engine by now."""
    catch_up(engine)
    return engine.take(kind)


def let_run_out(engine, epoch=5, by_force=False, service="orders", seconds=None):
    """Gives a hold whose release begins in a moment, and returns its demote_at. The agent gets minutes for the release,
    or no time at all, unless @seconds says how long it may take. A hold that has expired on its way is refused, so a
    slow machine gets a longer one."""
    heard(engine, "ack")
    seconds = seconds or (LONG_DEMOTE_HARD if by_force else LONG_TTL) / 2
    for demote_in in 0.25, 1, 4, 16:
        demote_at, _ = hold(engine, epoch, demote_in, demote_in + seconds, service)
        if heard(engine, "ack"):
            return demote_at
    raise Failure("no hold is accepted")


def pass_instant(instant):
    wait_for("an instant to pass", lambda: clock() > instant)


@contextlib.contextmanager
def paused(host, *peers):
    """The executor finds at once all that @peers say meanwhile."""
    os.kill(host.process.pid, signal.SIGSTOP)
    wait_for("the executor to stop", lambda: process_state(host.process.pid) == "T")
    yield
    for peer in peers:
        peer.wait_forwarded()
    os.kill(host.process.pid, signal.SIGCONT)


def status(agent, state="running", role="primary", writable=True, pid=0, start=0, **more):
    agent.say(type="status", state=state, role=role, writable=writable, healthy=True,
              postmaster=pid, postmaster_start=start, **more)


def add_address(engine):
    run(engine, "address_add", number=900)
    done = engine.hear("done", id=900)
    check(done["ok"], f"address_add: {done['error']}")


def ready_agent(host):
    agent = host.accept("agent")
    agent.hear("hello")
    agent.say(type="hello", protocol=1, agent="test", pid=agent.pid)
    return agent


def agent_of_primary(host, engine, n_children=2):
    """A ready agent, and the number of the server that it looks after, as the engine knows."""
    agent = ready_agent(host)
    pid = host.spawn_postmaster(n_children)
    status(agent, pid=pid, start=process_start(pid))
    engine.hear("status")
    return agent, pid
