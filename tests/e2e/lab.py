"""A cluster for tests: machines as network namespaces on one bridge, each with failoverd as it is
installed, a real PostgreSQL, and clients beside them. Everything that is made here is removed by
close(), also after a failure; processes are ended by their numbers."""

import glob
import json
import os
import pwd
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import threading
import time

import agents
import firewalls
import environment
from alerts import watched_log
from expect import LIMIT, Failure, check, kill_pids, now, pids_in, run, wait_for
from seeds import SEEDS

VIP = "10.77.0.100"
SERVICE = "orders"
PORT = 5432
ASYNC = "  replication = async\n"


def end_in_order(number, frame):
    """A test that is told to end removes what it made, as after a failure."""
    raise SystemExit("ended by signal %d" % number)


if threading.current_thread() is threading.main_thread():  # a worker of "pytest -v -n" can run in another
    signal.signal(signal.SIGTERM, end_in_order)
environment.clean()


def postgres_programs():
    folder = os.environ.get("PG_BIN") or max(glob.glob("/usr/lib/postgresql/*/bin"), default="/usr/lib/postgresql")
    check(os.path.exists(folder + "/psql"), "%s has no psql. Set PG_BIN to the folder of PostgreSQL's programs." % folder)
    return folder


def trust_line(build, option="trust_members"):
    """A lab's network is its own. Earlier versions trust it unasked, and refuse the option."""
    with open(os.path.join(build, "failoverd"), "rb") as program:
        return "    %s = true\n" % option if option.encode() in program.read() else ""


def postgres_runs():
    for maps in glob.glob("/proc/[0-9]*/maps"):
        try:
            with open(maps, encoding="utf-8", errors="replace") as file:
                if "/dev/shm/PostgreSQL." in file.read():
                    return True
        except OSError:
            continue
    return False


def remove_shared_memory():
    """What killed database servers left behind. The last lab removes the files: a server that runs has some that no
    process maps."""
    paths = glob.glob("/dev/shm/PostgreSQL.*")  # first: a server that starts meanwhile is not among them
    for path in [] if postgres_runs() else paths:
        try:
            os.unlink(path)
        except FileNotFoundError:
            pass
    with open("/proc/sysvipc/shm", encoding="ascii") as file:
        segments = [line.split() for line in file][1:]
    for _, number, _, _, creator, _, attached, user, *_ in segments:
        if int(user) == pwd.getpwnam("postgres").pw_uid and attached == "0" and not os.path.exists("/proc/" + creator):
            run("ipcrm", "-m", number, check=False)


class Follower:
    """A program that prints lines. They are read when somebody asks: to wake up for each would cost as much as the
    writes that they are about."""

    def __init__(self, command):
        self._lines, self._n_read, self._lock = [], 0, threading.Lock()
        self._output = tempfile.TemporaryFile("a+b")
        self.process = subprocess.Popen(command, stdout=self._output, stderr=subprocess.STDOUT, start_new_session=True)

    @property
    def lines(self):
        with self._lock:
            has_ended = self.process.poll() is not None
            fd = self._output.fileno()
            new = os.pread(fd, os.fstat(fd).st_size - self._n_read, self._n_read)
            whole = new if has_ended else new[:new.rfind(b"\n") + 1]
            self._n_read += len(whole)
            self._lines += [line.decode(errors="replace") for line in whole.splitlines()]
        return self._lines

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(timeout=5)
        except subprocess.TimeoutExpired:
            kill_pids([self.process.pid])
            self.process.wait()


class Writer(Follower):
    """The record of a client that writes all the time."""

    def acks(self):
        found = []
        for line in list(self.lines):
            words = line.split()
            if words and words[0] == "ack":
                found.append((int(words[1]), int(words[2]) / 1e6))
        return found

    def last_ack(self):
        for line in reversed(self.lines):
            if line.startswith("ack "):
                return int(line.split()[2]) / 1e6
        return 0.0

    def errors(self, since):
        return [line for line in list(self.lines) if line.startswith("error") and int(line.split()[1]) / 1e6 > since]

    def outage(self, since, until=None):
        """The longest time between two acknowledged writes that ends behind @since."""
        times = [t for _, t in self.acks() if until is None or t <= until]
        gaps = [b - a for a, b in zip(times, times[1:]) if b >= since]
        return max(gaps) if gaps else float("inf")


class Node:
    agent = "failoverd-postgres"
    user = "postgres"
    programs = ("postgres",)

    def __init__(self, lab, name, number, witness):
        self.lab = lab
        self.name = name
        self.address = "10.77.0.%d" % (10 + number)
        self.namespace = lab.prefix + name
        self.dir = os.path.join(lab.dir, name)
        self.run_dir = os.path.join(lab.memory, name)
        self.witness = witness
        self.supervisor = None
        self.log_path = os.path.join(self.dir, "log")
        self.data_dir = os.path.join(self.dir, "pgdata")
        self.socket_dir = os.path.join(self.dir, "sock")
        self.socket = os.path.join(self.socket_dir, ".s.PGSQL.%d" % PORT)
        self.build = lab.build
        self.libexec = os.path.join(self.dir, "libexec")

    def install(self, build):
        """Puts the programs of a build in the place of those that are here, as a package does: what runs goes on."""
        self.build = build
        os.makedirs(self.libexec, exist_ok=True)
        # Agents run as another user, who may not be allowed into the build directory.
        shutil.copy(os.path.join(build, self.agent), self.libexec + "/new")
        os.replace(self.libexec + "/new", os.path.join(self.libexec, self.agent))

    def inside(self, *command):
        return ["ip", "netns", "exec", self.namespace, *command]

    def configure(self):
        for folder in (self.dir, os.path.join(self.dir, "lib"), self.run_dir):
            os.makedirs(folder, exist_ok=True)
            os.chmod(folder, 0o755)
        self.install(self.lab.build)
        os.makedirs(self.socket_dir, exist_ok=True)
        shutil.chown(self.socket_dir, self.user)
        holder = os.path.join(self.dir, "pg")
        os.makedirs(holder, exist_ok=True)
        shutil.chown(holder, self.user)
        self.data_dir = os.path.join(holder, "data")
        self.conf = os.path.join(self.dir, "failoverd.conf")
        with open(self.conf, "w", encoding="ascii") as file:
            file.write(self.lab.configuration(self))

    def start(self):
        """Starts failoverd under a stand-in for the service manager, which starts it again."""
        log = watched_log(self.log_path)
        self.supervisor = subprocess.Popen(
            self.inside(self.lab.supervise, os.path.join(self.dir, "supervisor.pid"),
                        os.path.join(self.build, "failoverd"), "-c", self.conf),
            stdout=log, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, start_new_session=True)
        log.close()

    def stop(self):
        """Stops failoverd as the service manager does; database and address stay."""
        if self.supervisor:
            kill_pids([self.supervisor.pid], signal.SIGTERM)
            try:
                self.supervisor.wait(timeout=LIMIT)
            except subprocess.TimeoutExpired:
                raise Failure("failoverd on %s has not stopped within %d s" % (self.name, LIMIT)) from None
            self.supervisor = None

    def pids(self):
        return pids_in(self.namespace)

    def die(self):
        """The machine is gone: its link is cut and nothing in it goes on."""
        run("ip", "-n", self.namespace, "link", "set", "eth0", "down")
        self.crash()

    def crash(self):
        while self.pids() or (self.supervisor and self.supervisor.poll() is None):
            kill_pids(self.pids())
            time.sleep(0.005)
        if self.supervisor:
            self.supervisor.wait()
            self.supervisor = None

    def boot(self):
        """The machine comes back: no address is left of before, failoverd starts by itself."""
        run("ip", "-n", self.namespace, "addr", "del", VIP + "/32", "dev", "eth0", check=False)
        shutil.rmtree(self.run_dir, ignore_errors=True)
        os.makedirs(self.run_dir)
        run("ip", "-n", self.namespace, "link", "set", "eth0", "up")
        self.start()

    def isolate(self):
        run("ip", "-n", self.lab.switch, "link", "set", "p" + self.name, "down")

    def heal(self):
        run("ip", "-n", self.lab.switch, "link", "set", "p" + self.name, "up")

    def processes(self, role):
        """The process numbers of "executor", "engine" or "agent" in this namespace."""
        found = []
        for pid in self.pids():
            try:
                with open("/proc/%d/cmdline" % pid, "rb") as file:
                    words = file.read().decode().split("\0")
                with open("/proc/%d/comm" % pid, "rb") as file:
                    if file.read() in (b"failoverd-read\n", b"failoverd-edit\n"):
                        continue
            except (FileNotFoundError, ProcessLookupError):
                continue
            program = os.path.basename(words[0])
            kind = None
            if program == self.agent:
                kind = "agent"
            elif "--engine" in words:
                kind = "engine"
            elif program == "failoverd":
                kind = "executor"
            if kind == role:
                found.append(pid)
        return found

    def agents(self):
        """Those of the running executor: not their jobs, which are forks with the same command line, nor an agent
        that has outlived the previous executor."""
        executors, parents = self.processes("executor"), {}
        for pid in self.processes("agent"):
            try:
                with open("/proc/%d/stat" % pid, encoding="ascii") as file:
                    parents[pid] = int(file.read().rsplit(")", 1)[1].split()[1])
            except (FileNotFoundError, ProcessLookupError):
                continue
        return [pid for pid, parent in parents.items() if parent in executors]

    def postmaster(self):
        try:
            with open(os.path.join(self.data_dir, "postmaster.pid"), encoding="ascii") as file:
                return int(file.readline())
        except (FileNotFoundError, ValueError):
            return 0

    def database_pids(self):
        """Every process of this node's database: those that work in its data directory."""
        found = []
        for link in glob.glob("/proc/[0-9]*/cwd"):
            try:
                if os.readlink(link) == self.data_dir:
                    pid = int(link.split("/")[2])
                    with open("/proc/%d/comm" % pid, encoding="ascii") as file:
                        if file.read().strip() in self.programs:
                            found.append(pid)
            except (FileNotFoundError, PermissionError, ProcessLookupError):
                continue
        return found

    def ctl(self, *words, check=True, timeout=90):
        return run(*self.inside(os.path.join(self.build, "failoverctl"), "-c", self.conf, *words),
                   check=check, timeout=timeout)

    def ctl_json(self, *words):
        output = self.ctl("-o", "json", *words, check=False)
        try:
            return json.loads(output)
        except ValueError:
            return None

    def sql(self, statement, check=True):
        """Asks this node's own database over its socket."""
        return run("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", self.lab.bin + "/psql",
                   "-XAtq", "-h", self.socket_dir, "-p", str(PORT), "-d", "postgres", "-c", statement,
                   check=check, cwd="/").strip()  # that user may not enter the folder of the build

    def is_primary(self):
        return self.sql("SELECT NOT pg_is_in_recovery()", check=False) == "t"

    def missing_library(self):
        """A file, and what to write at its end, so that the server does not start and names "not_installed"."""
        return self.data_dir + "/postgresql.conf", "shared_preload_libraries = 'not_installed'\n"

    def streams(self):
        return self.sql("SELECT status FROM pg_stat_wal_receiver", check=False) == "streaming"

    def awaits(self, other):
        """A standby streams a moment before its master knows that it could take over, and lets commits wait for it."""
        def is_on_its_way(node):
            return node.get("reason") == "rejoining" or (node.get("healthy") is False and not node.get("reason"))

        def is_to_protect(service, node):
            replication, conditions = service.get("replication", {}), node.get("conditions", [])
            if service.get("master_kept") or replication.get("foreign_acks") or "never_synchronous" in conditions:
                return False
            return replication.get("wanted") and (not replication["copies"] or "unconfirmed" in conditions)

        return any(node["node"] == other.name and (is_on_its_way(node) or is_to_protect(service, node))
                   for service in (self.ctl_json("status") or {}).get("services", []) for node in service["nodes"])

    def has_address(self):
        return VIP in run("ip", "-n", self.namespace, "-4", "addr", "show", "dev", "eth0", check=False)

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as file:
            return file.read()

    def memo(self):
        try:
            with open(self.dir + "/lib/raft/memo", encoding="utf-8") as file:
                return file.read()
        except FileNotFoundError:
            return ""


class Lab:
    make_node = Node
    max_loss = "64MiB"
    is_async = False  # unless "extra" names another mode
    is_trusted = True  # or the members need certificates, and clients credentials

    def __init__(self, build="build", profile="lan", on_crash="failover", keep=False, extra=""):
        check(not os.statvfs(tempfile.gettempdir()).f_flag & os.ST_NOEXEC,
              "%s is mounted noexec, but a lab runs programs from there. Set TMPDIR to another folder."
              % tempfile.gettempdir())
        self.bin = postgres_programs()
        self.build = os.path.abspath(build)
        self.supervise = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/supervise.sh")
        self.profile = profile
        self.on_crash = on_crash
        self.extra = extra
        self.keep = keep
        self.prefix = "fo%s-" % secrets.token_hex(3)  # the workers of a test run all have the same pid
        self.switch = self.prefix + "switch"
        self.client = self.prefix + "client"
        self.dir = tempfile.mkdtemp(prefix="failoverd-lab-")
        os.chmod(self.dir, 0o755)
        # As /run on a real machine: in memory, and empty after a boot.
        self.memory = tempfile.mkdtemp(prefix="failoverd-lab-", dir="/dev/shm")
        os.chmod(self.memory, 0o755)
        self.followers = []
        self.permanent_followers = []  # those that restore() leaves running
        self.nodes = {}
        self.version = re.search(r"\d+", run(self.bin + "/psql", "--version")).group()
        for number, (name, witness) in enumerate([("db1", False), ("db2", False), ("witness", True)], 1):
            self.nodes[name] = type(self).make_node(self, name, number, witness)
        self.db1, self.db2, self.witness = (self.nodes[n] for n in ("db1", "db2", "witness"))

    def __enter__(self):
        try:
            self._build_network()
            if os.environ.get("FIREWALL"):
                firewalls.BY_NAME[os.environ["FIREWALL"]](self)
            for node in self.nodes.values():
                node.configure()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *what):
        complaints = self.sanitizer_complaints()
        if complaints or what[0] and not issubclass(what[0], KeyboardInterrupt):
            self.keep_logs()
        self.close()
        if complaints and not what[0]:
            raise AssertionError("a sanitizer complains: " + complaints[0])

    def sanitizer_complaints(self):
        """Nothing but a build with SAN=1 makes any."""
        return [line for node in self.nodes.values() if os.path.exists(node.log_path)
                for line in node.log().split("\n") if "Sanitizer" in line or "runtime error:" in line]

    def _build_network(self):
        run("ip", "netns", "add", self.switch)
        run("ip", "-n", self.switch, "link", "add", "br0", "type", "bridge")
        run("ip", "-n", self.switch, "link", "set", "br0", "up")
        machines = [(n.namespace, n.name, n.address) for n in self.nodes.values()]
        for machine in machines + [(self.client, "client", "10.77.0.50")]:
            self.plug_in(*machine)

    def plug_in(self, namespace, name, address):
        run("ip", "netns", "add", namespace)
        run("ip", "link", "add", "eth0", "netns", namespace, "type", "veth", "peer", "name",
            "p" + name, "netns", self.switch)
        run("ip", "-n", self.switch, "link", "set", "p" + name, "master", "br0", "up")
        run("ip", "-n", namespace, "addr", "add", address + "/24", "dev", "eth0")
        run("ip", "-n", namespace, "link", "set", "lo", "up")
        run("ip", "-n", namespace, "link", "set", "eth0", "up")

    def configuration(self, node):
        members = "".join('  member "%s" { address = "%s"%s }\n' %
                          (n.name, n.address, "  role = witness" if n.witness else "")
                          for n in self.nodes.values())
        members += trust_line(node.build, "trusted_network") if self.is_trusted else ""
        return """node "%s" {
  data_dir = "%s/lib"
  run_dir = "%s"
  user = "nobody"
  libexec_dir = "%s"
}
cluster "lab" {
  profile = %s
%s}
service "%s" {
  on_crash = %s
  max_loss = %s
%s%s  vip { address = "%s"  interface = "eth0" }
}
""" % (node.name, node.dir, node.run_dir, node.libexec, self.profile, members, SERVICE, self.on_crash,
            self.max_loss, self.extra + (ASYNC if self.is_async and "replication" not in self.extra else ""),
            self.database(node), VIP)

    def database(self, node):
        """The block of the database in the configuration of @node."""
        return """  postgres {
    data_dir = "%s"
    version = %s
    bin_dir = "%s"
    port = %d
    socket_dir = "%s"
    user = "postgres"
%s  }
""" % (node.data_dir, self.version, self.bin, PORT, node.socket_dir, trust_line(node.build))

    def start(self):
        for node in self.nodes.values():
            node.start()
        for node in self.nodes.values():
            wait_for("%s to have caught up" % node.name,
                     lambda: "has caught up with the cluster" in node.log())

    def start_pair(self):
        """Starts the members, makes the databases, and returns the lab when it is whole. For a fixture:

            with Lab(build=build) as lab:
                yield lab.start_pair()"""
        self.start()
        self.make_pair()
        self.wait_whole()
        self.permanent_followers = list(self.followers)
        return self

    def restore(self):
        """After a test: ends its clients, repairs the network, starts the members that are down, and waits until the
        lab is whole. Either node may be the master then. Data and configuration stay as the test left them."""
        for follower in self.followers:
            if follower not in self.permanent_followers:
                follower.stop()
        self.followers = list(self.permanent_followers)
        for node in self.nodes.values():
            node.heal()
            run(*node.inside("nft", "delete", "table", "inet", "adverse"), check=False)
            if not node.supervisor and node.pids():
                node.start()
            elif not node.supervisor:
                node.boot()
        self.wait_whole()
        complaints = self.sanitizer_complaints()
        check(not complaints, "a sanitizer complains: %s" % complaints[:1])

    def outlast_lease(self, node=None, terms=1):
        """Waits until @node, by default the last member, has seen a renewal at least @terms times the TTL from now.
        By then the present lease would have expired, and whatever depends on that has had its chance. It does not
        check who holds the lease: it returns the service's status."""
        node = node or list(self.nodes.values())[-1]
        began = now()

        def renewed():
            asked = now()
            for service in (node.ctl_json("status") or {}).get("services", []):
                if service["name"] == SERVICE and service["holder"] and service["lease_left_ms"]:
                    renewal_age = (service["ttl_ms"] - service["lease_left_ms"]) / 1000
                    if asked - renewal_age > began + terms * service["ttl_ms"] / 1000:
                        return service
            return None

        return wait_for("a renewal past the lease's former deadline", renewed, poll=0.25)

    def databases(self):
        return [self.db1, self.db2]

    def sow(self):
        """Gives db1 the files of a new database, if a seed is on offer."""
        if self.bin != agents.BIN or not agents.sow(os.path.join(self.build, self.db1.agent), self.db1.data_dir):
            return False
        with open(self.db1.data_dir + "/postgresql.conf", "a", encoding="ascii") as file:
            file.write("listen_addresses = '*'\n")  # as a database from --initdb does
        return True

    def bootstrap(self):
        self.db1.ctl("bootstrap", SERVICE, "--adopt" if self.sow() else "--initdb")

    def make_pair(self):
        """A primary from nothing on db1, a copy of it on db2, and a table to write to."""
        self.bootstrap()
        wait_for("a writable primary on db1", self.db1.is_primary, poll=0.1)
        self.db2.ctl("clone", SERVICE)  # first: commits may wait for it
        self.db1.sql("CREATE TABLE IF NOT EXISTS ledger "
                     "(n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")
        self.db1.sql("CREATE ROLE app LOGIN SUPERUSER", check=False)
        self.allow_clients()
        wait_for("db2 to stream", self.db2.streams, poll=0.1)

    def allow_clients(self):
        """The clients' lines of pg_hba.conf, which are the database administrator's business."""
        for node in self.databases():
            path = os.path.join(node.data_dir, "pg_hba.conf")
            with open(path, "r+", encoding="ascii") as file:
                before = file.read()
                file.seek(0)
                file.write("host all app 10.77.0.0/24 trust\nlocal all app trust\n" + before)
            kill_pids([node.postmaster()], signal.SIGHUP)

    def master(self):
        """The name of the master by quorum read, or None."""
        for node in self.nodes.values():
            answer = node.ctl_json("who-is-master", SERVICE)
            if answer and answer.get("master"):
                return answer["master"]
        return None

    def wait_whole(self, limit=90):
        """One primary that is writable and has the address, one standby that streams from it."""

        def whole():
            primaries = [n for n in self.databases() if n.is_primary()]
            if len(primaries) != 1:
                return None
            other = self.db2 if primaries[0] is self.db1 else self.db1
            if not (primaries[0].has_address() and not other.has_address() and other.streams()):
                return None
            if self.master() != primaries[0].name or primaries[0].awaits(other):
                return None
            return primaries[0], other

        return wait_for("one primary and one streaming standby", whole, limit, 0.1)

    def _follow(self, kind, namespace, program, *words):
        follower = kind(["ip", "netns", "exec", namespace, os.path.join(self.build, "e2e", program), *words])
        self.followers.append(follower)
        return follower

    def follow_program(self, namespace, *command):
        """Any program in a namespace, until it is stopped or the lab ends."""
        follower = Follower(["ip", "netns", "exec", namespace, *command])
        self.followers.append(follower)
        return follower

    def write_by_address(self, first=1, patience_msec=150):
        """A client somewhere else that writes through the service's address."""
        return self._follow(Writer, self.client, "writer", "-f", str(first), "-t", str(patience_msec),
                            "host=%s port=%d user=app dbname=postgres connect_timeout=1" % (VIP, PORT))

    def write_to(self, node, first, patience_msec=1000):
        """A client somewhere else that names the node's own address, as one with a list of hosts does."""
        return self._follow(Writer, self.client, "writer", "-f", str(first), "-t", str(patience_msec),
                            "host=%s port=%d user=app dbname=postgres connect_timeout=1" % (node.address, PORT))

    def write_on(self, node, first):
        """A client on the node itself, over the socket, whatever becomes of addresses."""
        return self._follow(Writer, node.namespace, "writer", "-i", "2", "-f", str(first),
                            "host=%s port=%d user=app dbname=postgres" % (node.socket_dir, PORT))

    def write_past(self, node, first):
        """The same from the client's machine, so that it outlives the node's."""
        return self._follow(Writer, self.client, "writer", "-i", "3", "-t", "300", "-f", str(first),
                            "host=%s port=%d user=app dbname=postgres" % (node.socket_dir, PORT))

    def ping_address(self, node):
        """A client on the node itself that pings the service's address every 5 ms."""
        return self._follow(Writer, node.namespace, "pinger", "-i", "5000", VIP)

    def watch_address(self, node):
        """Returns once the watcher runs: one that never started would report no absence."""
        watcher = self._follow(Follower, node.namespace, "address-watch", VIP)
        first = wait_for("the first look at the address", lambda: watcher.lines[:1])[0]
        check(first.startswith(("present ", "absent ")), first)
        return watcher

    def missing(self, acks):
        """Acknowledged numbers that are not in the primary's table."""
        primary = next(n for n in self.databases() if n.is_primary())
        there = set(int(x) for x in primary.sql("SELECT n FROM ledger").split())
        return [n for n, _ in acks if n not in there]

    def show_states(self):
        """What each member says about all, as far as it still says something."""
        for node in self.nodes.values():
            for words in (["status"], ["why-not", SERVICE]):
                try:
                    answer = node.ctl(*words, check=False, timeout=5)
                except subprocess.TimeoutExpired:
                    answer = "no answer"
                print("---- %s on %s\n%s" % (" ".join(words), node.name, answer))

    def keep_logs(self, test=""):
        """As things were when @test failed, if it was one."""
        self.show_states()
        target = os.environ.get("FAILOVERD_LAB_LOGS")
        for node in self.nodes.values():
            if os.path.exists(node.log_path):
                print("---- the end of the log of %s" % node.name)
                print("\n".join(node.log().split("\n")[-60:]))
                if target:
                    os.makedirs(target, exist_ok=True)
                    name = os.path.join(target, "-".join(filter(None, (test, node.name))))
                    shutil.copy(node.log_path, name + ".log")
                    postgres = glob.glob(os.path.join(node.data_dir, "*.log"))
                    for path in postgres:
                        shutil.copy(path, name + "-" + os.path.basename(path))

    def close(self):
        for follower in self.followers:
            follower.stop()
        for node in self.nodes.values():
            if node.supervisor:
                kill_pids([node.supervisor.pid])
                node.supervisor.wait()
                node.supervisor = None
        for namespace in [n.namespace for n in self.nodes.values()] + [self.client, self.switch]:
            for _ in range(200):
                pids = pids_in(namespace)
                if not pids:
                    break
                kill_pids(pids)
                time.sleep(0.01)
            run("ip", "netns", "del", namespace, check=False)
        remove_shared_memory()
        shutil.rmtree(self.memory, ignore_errors=True)
        if not self.keep:
            shutil.rmtree(self.dir, ignore_errors=True)


def timeline(nodes, since_wall):
    """The journal lines of all nodes behind a wall-clock time, merged: (seconds, node, text)."""
    found = []
    for node in nodes:
        for line in node.log().split("\n"):
            match = re.match(r"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d)[.,](\d{3})\S* +(.*)", line)
            if not match:
                continue
            at = time.mktime(time.strptime(match.group(1).replace("T", " "), "%Y-%m-%d %H:%M:%S"))
            at += int(match.group(2)) / 1000
            if at >= since_wall:
                found.append((at, node.name, match.group(3)))
    return sorted(found)
