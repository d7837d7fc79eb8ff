"""Three machines that run failoverd as a key store, for tests of the store and of its clients. A lab needs a sandbox
(harness/isolation.py), which a fixture provides:

    @shared_lab
    def lab(build):
        with StoreLab(build) as lab:
            lab.start()
            yield lab

restore() and the end of the "with" block fail if a log shows a crash or a sanitizer's report."""

import contextlib
import glob
import http.client
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.parse

from alerts import watched_log
from expect import LIMIT, check, equal, kill_pids, live_processes, now, pids_in, run, wait_for

API, RAFT = 4001, 7001
NETWORK = "10.79.0."
STEADY = "cloud  election_timeout = 2s"  # a profile whose leader may be without the CPU for a second
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def ask(address, method, path, form=None, timeout=LIMIT, port=API):
    """Status, headers and body (as JSON if it is) of one request on a connection of its own."""
    connection = http.client.HTTPConnection(address, port, timeout=timeout)
    try:
        body = urllib.parse.urlencode(form) if form is not None else None
        connection.request(method, path, body=body, headers=FORM if form is not None else {})
        answer = connection.getresponse()
        text = answer.read()
        with contextlib.suppress(ValueError):
            return answer.status, answer.headers, json.loads(text)
        return answer.status, answer.headers, text
    finally:
        connection.close()


def key(address, method, path, form=None, query="", timeout=LIMIT):
    return ask(address, method, "/v2/keys" + path + query, form, timeout)


def read_by_quorum(address, path):
    """Status and body. Waits through an election, because an error 500 says nothing about the key."""
    def answer():
        status, _, body = key(address, "GET", path, query="?quorum=true")
        return status != 500 and (status, body)

    return wait_for("a quorum read of " + path, answer, poll=0.05)


def check_ttl(left, ttl, since):
    """An answer has the seconds that are left after the commit, rounded up. The request was sent after @since."""
    check(ttl - (now() - since) <= left <= ttl, "%d s are left of %d" % (left, ttl))


class Machine:
    """A network namespace on the test's bridge; what runs in it dies with it."""

    def __init__(self, lab, name, number):
        self.lab = lab
        self.name = name
        self.address = NETWORK + str(number)
        self.dir = os.path.join(lab.dir, name)
        self.log_path = os.path.join(self.dir, "log")
        self.children = []
        os.mkdir(self.dir)
        os.chmod(self.dir, 0o755)
        run("ip", "netns", "add", name)
        run("ip", "link", "add", "eth0", "netns", name, "type", "veth", "peer", "name", "p" + name)
        run("ip", "link", "set", "p" + name, "master", "br0", "up")
        run("ip", "-n", name, "addr", "add", self.address + "/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "-n", name, "link", "set", "eth0", "up")

    def spawn(self, *command, log=None, **options):
        with watched_log(log or self.log_path) as file:
            child = subprocess.Popen(["ip", "netns", "exec", self.name, *command], stdout=file, stderr=file,
                                     stdin=subprocess.DEVNULL, start_new_session=True, **options)
        self.children.append(child)
        return child

    def pids(self):
        return pids_in(self.name)

    def kill(self, number=signal.SIGKILL):
        """All processes of the machine at once, until none is left."""
        killed = set()
        while (pids := self.pids()) or any(child.poll() is None for child in self.children):
            kill_pids(pids, number)
            killed.update(pids)
            time.sleep(0.005)
        self.children = []
        # A process leaves its namespace before its locks are released.
        wait_for("their end", lambda: not killed & live_processes())

    def freeze(self):
        kill_pids(self.pids(), signal.SIGSTOP)

    def thaw(self):
        kill_pids(self.pids(), signal.SIGCONT)

    def isolate(self):
        run("ip", "link", "set", "p" + self.name, "down")

    def heal(self):
        run("ip", "link", "set", "p" + self.name, "up")

    def log(self):
        if not os.path.exists(self.log_path):
            return ""
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()


class Store(Machine):
    """A machine with failoverd on it."""

    trust = "  trusted_network = true\n"  # or the members need certificates, and clients credentials

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        for folder in ("lib", "run"):
            os.mkdir(os.path.join(self.dir, folder))
        self.conf = os.path.join(self.dir, "failoverd.conf")

    def configure(self, stores=None):
        members = "".join('  member "%s" { address = "%s" }\n' % (n.name, n.address)
                          for n in stores or self.lab.stores) + self.trust
        with open(self.conf, "w", encoding="ascii") as file:
            file.write('node "%s" { data_dir = "%s/lib"  run_dir = "%s/run"  user = "nobody"\n'
                       '  snapshot_size = 1MiB }\n'
                       'cluster "store" {\n  profile = %s\n%s}\n' %
                       (self.name, self.dir, self.dir, self.lab.profile, members))

    def start(self):
        self.spawn(os.path.join(self.lab.build, "failoverd"), "-c", self.conf)

    def engine(self):
        """The process number of the engine, 0 if there is none."""
        for pid in self.pids():
            with contextlib.suppress(OSError):
                with open("/proc/%d/cmdline" % pid, "rb") as file:
                    if b"--engine" in file.read().split(b"\0"):
                        return pid
        return 0

    def answers(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            return ask(self.address, "GET", "/version", timeout=1)[0] == 200
        return False

    def leads(self):
        with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
            return ask(self.address, "GET", "/v1/status", timeout=1)[2]["raft"]["role"] == "leader"
        return False

    def inside(self, *words):
        return ["ip", "netns", "exec", self.name, *words]

    def ctl(self, *words, check_status=True, timeout=60):
        return run("ip", "netns", "exec", self.name, os.path.join(self.lab.build, "failoverctl"), "-c",
                   self.conf, *words, check=check_status, timeout=timeout)


class Etcd(Machine):
    """The same with etcd: what is tested here of clients can be shown to be true of etcd itself."""

    def configure(self):
        pass

    def start(self):
        client, peer = "http://%s:%d" % (self.address, API), "http://%s:%d" % (self.address, RAFT)
        self.spawn("etcd", "--enable-v2", "--name", self.name, "--data-dir", os.path.join(self.dir, "data"),
                   "--listen-client-urls", client, "--advertise-client-urls", client,
                   "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                   "--initial-cluster", ",".join("%s=http://%s:%d" % (n.name, n.address, RAFT)
                                                 for n in self.lab.stores))

    answers = Store.answers

    def leads(self):
        with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
            return ask(self.address, "GET", "/v2/stats/self", timeout=1)[2]["state"] == "StateLeader"
        return False


class StoreLab:
    """Three stores that know each other. The test stands on the bridge with them. With the profile "cloud", a busy
    machine causes no elections."""

    def __init__(self, build, names=("n1", "n2", "n3"), kind=Store, profile="lan"):
        self.profile = profile
        self.build, self.dir = os.path.abspath(build), tempfile.mkdtemp()
        os.chmod(self.dir, 0o755)
        run("ip", "link", "add", "br0", "type", "bridge")
        run("ip", "addr", "add", NETWORK + "1/24", "dev", "br0")
        run("ip", "link", "set", "br0", "up")
        self.machines = []
        self.stores = [self.add(kind, name, 11 + i) for i, name in enumerate(names)]
        for store in self.stores:
            store.configure()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        try:
            if failure:
                self.keep_logs(failure.__name__)
            else:
                self.check_logs()
        finally:
            self.close()

    def add(self, kind, name, number):
        machine = kind(self, name, number)
        self.machines.append(machine)
        return machine

    def start(self, limit=LIMIT):
        for store in self.stores:
            store.start()
        self.wait_ready(limit)

    def wait_ready(self, limit=LIMIT, without=None):
        """Every store takes writes, but for one that is away."""
        for store in self.stores:
            if store is not without:
                wait_for("%s to take writes" % store.name, lambda s=store: takes_writes(s.address), limit, 0.1)

    def leader(self, limit=LIMIT):
        def leaders():
            found = [s for s in self.stores if s.leads()]
            return found[0] if len(found) == 1 else None

        return wait_for("one leader", leaders, limit, 0.05)

    def follower(self):
        leader = self.leader()
        return [s for s in self.stores if s is not leader][0]

    def urls(self, *stores):
        return ",".join("http://%s:%d" % (s.address, API) for s in stores or self.stores)

    def show_logs(self, lines=60):
        for machine in self.machines:
            for path in sorted(glob.glob(os.path.join(machine.dir, "*log"))):
                with open(path, encoding="utf-8", errors="replace") as file:
                    print("---- the end of %s of %s" % (os.path.basename(path), machine.name))
                    print("\n".join(file.read().split("\n")[-lines:]))

    def show_states(self):
        """What each store says of itself and the others, or whether it runs at all."""
        for store in self.stores:
            try:
                state = json.dumps(ask(store.address, "GET", "/v1/status", timeout=1)[2].get("raft"))
            except (OSError, http.client.HTTPException, AttributeError) as problem:
                state = "%s; its processes: %s" % (problem, store.pids())
            print("---- the state of %s: %s" % (store.name, state))

    def keep_logs(self, test):
        """As things were when @test failed: what comes behind it would bury that."""
        self.show_states()
        self.show_logs()
        target = os.environ.get("FAILOVERD_LAB_LOGS")
        for machine in self.machines if target else []:
            for path in glob.glob(os.path.join(machine.dir, "*log")):
                os.makedirs(target, exist_ok=True)
                shutil.copy(path, os.path.join(target, "%s-%s-%s" % (test, machine.name, os.path.basename(path))))

    def restore(self):
        """All is as at the start again, whatever a test has left behind."""
        for store in self.stores:
            store.heal()
            store.thaw()
            if not store.pids():
                store.start()
        self.wait_ready()
        self.check_logs()

    def faults(self):
        return [line for store in self.stores for line in faults_in(store.log())]

    def check_logs(self):
        equal(self.faults()[:5], [], "faults in the logs")

    def close(self):
        for machine in self.machines:
            machine.kill()


def faults_in(log):
    """Lines that no run may show."""
    signs = ("ERROR: ", "runtime error", "killed by signal 6", "killed by signal 11", "Assertion")
    return [line for line in log.split("\n") if any(sign in line for sign in signs)]


def takes_writes(address, timeout=2.0):
    with contextlib.suppress(OSError, http.client.HTTPException):
        return key(address, "PUT", "/ready", {"value": "1"}, timeout=timeout)[0] in (200, 201)
    return False
