"""Machines on which Patroni runs as its users set it up, with HAProxy and etcd, and clients that notice any gap."""

import contextlib
import json
import re
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from expect import Failure, check, equal, now, run, wait_for
from lab import Follower
from machines import debian
from machines.pair import ADDRESS, POSTGRESQL, Pair

NEWEST = "4.1.6"
FILES = Path(__file__).parent / "patroni-files"
TIMEOUT = 400  # seconds, for a whole handover on a busy host

PACKAGES = """
apt-get update -q
apt-get install -y -q --no-install-recommends postgresql-common
sed -i 's/^.*create_main_cluster.*/create_main_cluster = false/' /etc/postgresql-common/createcluster.conf
apt-get install -y -q --no-install-recommends postgresql patroni python3-etcd etcd-server haproxy keepalived \\
        vip-manager curl
systemctl disable etcd haproxy keepalived patroni vip-manager
"""

ETCD = """ETCD_LISTEN_CLIENT_URLS=http://10.0.0.3:2379
ETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.3:2379
ETCD_ENABLE_V2=true
"""

HAPROXY = """defaults
    mode tcp
    timeout connect 30s
    timeout client 1h
    timeout server 1h
    timeout check 30s
listen primary
    bind *:5000
    option httpchk OPTIONS /primary
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
"""

# Prints each answer that differs from the one before, as "URL STATUS".
CHECKER = """
import ssl, sys, time, urllib.error, urllib.request
context = ssl.create_default_context(cafile=sys.argv[1])
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
last = {}
while True:
    for url in sys.argv[2:]:
        try:
            status = opener.open(url, timeout=60).status
        except urllib.error.HTTPError as error:
            status = error.code
        except Exception as error:
            status = repr(error)
        if last.get(url) != status:
            print(url, status, flush=True)
        last[url] = status
    time.sleep(0.1)
"""


def fetch_newest():
    """The folder with Patroni from PyPI. It has to be fetched before a lab cuts the network off."""
    with debian.made_once("patroni-" + NEWEST) as (path, part):
        if part:
            run(sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--target", part, "patroni==" + NEWEST,
                timeout=300)
    return path


class Patronis(Pair):
    """@manner names the files in patroni-files/. Only Pigsty's has a database on the third machine."""

    def __init__(self, build, image, manner, newest=None):
        super().__init__(build, image)
        self.manner, self.newest = manner, newest
        self.scheme = "https" if manner == "autobase" else "http"
        self.instance = POSTGRESQL + "-main"
        self.unit = "patroni@" + self.instance if manner == "debian" else "patroni"
        self.mover = "vip-manager@" + self.instance if manner == "debian" else "keepalived"
        self.file = "/etc/patroni/%s.yml" % (self.instance if manner == "debian" else "config")
        self.n_writers = 0
        self.standby_role = "sync_standby"
        self.commands = []  # in the background

    def close(self):
        for command in self.commands:
            command.stop()
            print("\n".join(command.lines))
        super().close()

    def databases(self):
        return list(self.machines.values())[:3 if self.manner == "pigsty" else 2]

    def name(self, machine):
        return "pg-test-" + machine.address[-1] if self.manner == "pigsty" else machine.name

    # Setting up.

    def set_up(self):
        self.certificate = self.folder + "/api.crt"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
            "/CN=patroni", "-addext", "subjectAltName=IP:10.0.0.1,IP:10.0.0.2", "-keyout", self.folder + "/api.key",
            "-out", self.certificate)
        self.boot()
        for machine in self.machines.values():
            machine.run("dpkg", "-i", machine.copy(self.package, "/root"))
        self.witness.write("/etc/default/etcd", ETCD)
        self.witness.run("systemctl", "start", "etcd")
        for machine in self.databases():
            self.configure(machine)
            machine.run("systemctl", "enable", "--now", self.unit)
            wait_for("Patroni's leader", lambda: self.members(self.db1).get(self.name(self.db1)) == "leader", poll=1)
            if machine is self.db1:
                self.wait_for_sql(machine, "SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'", "1")
                self.sql(machine, "SET synchronous_commit = local; CREATE ROLE app LOGIN SUPERUSER PASSWORD 'app';"
                         "CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz,"
                         " standbys text DEFAULT current_setting('synchronous_standby_names'))")
                machine.run("systemctl", "enable", "--now", self.mover)
                wait_for("the virtual IP", self.holders, poll=0.5)
        self.on_each(self.databases(), "systemctl", "enable", "--now", self.mover)
        check_options = " check-ssl verify none" if self.scheme == "https" else ""
        self.witness.write("/etc/haproxy/haproxy.cfg", HAPROXY + "".join(
            "    server %s %s:5432 check port 8008%s\n" % (m.name, m.address, check_options) for m in self.databases()))
        self.wait_for_patroni()
        self.witness.run("systemctl", "start", "haproxy")

    def fill_in(self, machine, name):
        text = (FILES / name).read_text()
        return text.replace("10.0.0.1:", machine.address + ":").replace("/15/", "/%s/" % POSTGRESQL).replace(
            "name: db1", "name: " + machine.name).replace("name: pg-test-1", "name: " + self.name(machine))

    def configure(self, machine):
        if self.newest:
            (python,) = Path(machine.root, "usr/local/lib").glob("python3.*")
            shutil.copytree(self.newest, python / "dist-packages", dirs_exist_ok=True)
            shutil.copytree(self.newest + "/bin", machine.root + "/usr/bin", dirs_exist_ok=True)
        if self.manner == "debian":
            machine.write("/etc/patroni/dcs.yml", "etcd:\n  host: 10.0.0.3:2379\n")
            machine.run("ip", "route", "add", "default", "via", debian.CLIENT)  # by which it finds the interface
            machine.run("pg_createconfig_patroni", "--hostip=" + machine.address, "--network=10.0.0.0/24",
                        "--vip=" + ADDRESS, "--endpoint=http://10.0.0.3:2379", POSTGRESQL, "main")
            machine.run("sed", "-i", "-e", "s/^    loop_wait: 10/    loop_wait: 2\\n    synchronous_mode: true/", "-e",
                        "s|^      pg_hba:|&\\n      - host all app 10.0.0.0/24 md5|", self.file)
            return
        machine.write(self.file, self.fill_in(machine, self.manner + ".yml"))
        machine.write("/etc/keepalived/keepalived.conf", self.fill_in(machine, self.manner + "-keepalived.conf"))
        for name in ("api.crt", "api.key"):
            machine.write("/etc/patroni/" + name, Path(self.folder, name).read_text())
        machine.run("sh", "-ec", "chown postgres /etc/patroni/api.key; chmod 600 /etc/patroni/api.key;"
                    "install -d -o postgres -g postgres /data/pg-test; ln -s /data/pg-test /pg")

    # How it is.

    def sql(self, machine, query, check=True):
        return machine.run("runuser", "-u", "postgres", "--", "/usr/lib/postgresql/%s/bin/psql" % POSTGRESQL, "-XAtq",
                           "-c", query, check=check).replace("could not change directory", "").strip()

    def wait_for_sql(self, machine, query, answer):
        wait_for("%s to answer %r to %s" % (machine.name, answer, query),
                 lambda: self.sql(machine, query, check=False) == answer, poll=0.5)

    def rest(self, machine, path):
        said = run(*self.client("curl", "-sk", "--noproxy", "*", "-m", "20",
                                "%s://%s:8008%s" % (self.scheme, machine.address, path)), check=False)
        with contextlib.suppress(ValueError):
            return json.loads(said)
        return {}

    def members(self, machine):
        return {m["name"]: m["role"] for m in self.rest(machine, "/cluster").get("members", [])
                if m["state"] in ("running", "streaming") and m.get("lag") != "unknown"}

    def holders(self):
        return [m for m in self.databases() if ADDRESS + "/" in run("ip", "-n", self.namespace(m.name), "-o", "addr",
                                                                    check=False)]

    def primary(self):
        (primary,) = [m for m in self.databases() if self.ask(m, "SELECT pg_is_in_recovery()") == "f"]
        return primary

    def wait_for_patroni(self):
        def is_whole():
            roles = [list(self.members(m).values()) for m in self.databases()]
            return all(len(r) == len(self.databases()) and "leader" in r and self.standby_role in r for r in roles)

        wait_for("Patroni's leader and synchronous standby", is_whole, poll=1)

    def wait_for_failoverd(self):
        try:
            wait_for("all to be well",
                     lambda: "All is well" in self.db1.run("failoverctl", "status", check=False), poll=1)
        except Failure as failure:
            raise Failure("%s:\n%s" % (failure, self.db1.run("failoverctl", "status", check=False))) from None

    # Handovers.

    def command(self, machine, words, on_line=lambda line: None, is_killed=False):
        """Runs failoverctl to its end. If it @is_killed, that happens at each step that it has not begun before."""
        seen = set()
        while True:
            with subprocess.Popen(machine.inside("timeout", str(TIMEOUT), "sh", "-c", 'echo $$; exec failoverctl "$@"',
                                                 "sh", *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True) as process:
                pid, was_killed = process.stdout.readline().strip(), False
                for line in process.stdout:
                    print("%.1f %s: %s" % (now(), machine.name, line), end="", flush=True)
                    on_line(line)
                    step = re.match(r" *[\d.]+ m?s  (?!waiting)(.*)", line)
                    if is_killed and step and step[1] not in seen and not was_killed:
                        seen.add(step[1])
                        was_killed = not machine.run("kill", "-KILL", pid, check=False)
            if not was_killed:
                return equal(process.returncode, 0, "the exit status on " + machine.name)

    def leave(self, *options, is_killed=False):
        """The command on the leader, and the lines that it prints on the others."""
        others = {self.name(m): m for m in self.machines.values()}
        with ThreadPoolExecutor() as threads:
            started, named = [], []

            def on_line(line):
                named.extend(re.findall(r"^On (\S+), run:", line))
                if line.startswith("    failoverctl ") and named[-1] in others:
                    started.append(threads.submit(self.command, others.pop(named[-1]), line.split()[1:],
                                                  is_killed=is_killed))

            try:
                self.command(self.primary(), ["from-patroni", *options], on_line, is_killed)
            finally:  # if one of them has failed, that is why the leader has waited in vain
                for other in started:
                    other.result()

    def come_back(self, machines, is_killed=False):
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda m: self.command(m, ["to-patroni"], is_killed=is_killed), machines))

    def begin_clients(self, hosts):
        def begin(host):
            self.n_writers += 1
            return self.write(host, "-i", "20", "-t", "120000", "-f", str(self.n_writers * 10 ** 9))

        writers = [begin(host) for host in hosts]
        wait_for("each client's first commit", lambda: all(w.last_ack() for w in writers), poll=0.2)
        return writers

    def servers(self):
        return [self.sql(m, "SELECT pg_postmaster_start_time()") for m in self.databases()]

    @contextlib.contextmanager
    def unnoticed(self):
        """No client, check or neighbour may notice what happens in the block."""
        primary, servers, holders, is_over = self.primary(), self.servers(), set(), threading.Event()
        paths = ("primary", "replica", "sync", "quorum")[:4 if self.newest else 3]
        urls = ["%s://%s:8008/%s" % (self.scheme, m.address, path)
                for m in self.databases() for path in paths]
        backend = "%s port=5000 target_session_attrs=read-write" % self.witness.address
        self.witness.run("systemctl", "restart", "haproxy")
        wait_for("HAProxy to know the standbys", lambda: self.witness.run(
            "journalctl", "_SYSTEMD_INVOCATION_ID=" + self.witness.run(
                "systemctl", "show", "--value", "-p", "InvocationID", "haproxy").strip()
        ).count(" is DOWN") >= len(self.databases()) - 1, poll=0.5)
        writers = self.begin_clients([primary.address, ADDRESS, backend])
        checker = Follower(self.client(sys.executable, "-c", CHECKER, self.certificate, *urls))

        routes = Follower(primary.inside("ip", "monitor", "route"))

        def watch_address():
            while not is_over.wait(0.1):
                holders.update(machine.name for machine in self.holders())

        watcher = threading.Thread(target=watch_address)
        watcher.start()
        try:
            wait_for("the first checks", lambda: len(checker.lines) >= len(urls))
            since = now()
            yield
            until = now()
            wait_for("more commits", lambda: all(w.last_ack() > until for w in writers), poll=0.2)
        finally:
            is_over.set()
            watcher.join()
            checker.stop()
            routes.stop()
            for writer in writers:
                writer.stop()
        print("the longest waits, in seconds:", ["%.1f" % w.outage(since) for w in writers])
        equal([w.errors(since) for w in writers], [[], [], []], "the clients' errors")
        equal(checker.lines[len(urls):], [], "checks whose answer has changed")
        odd = "SELECT count(*) FROM ledger WHERE standbys %s ''" % ("<>" if self.standby_role == "replica" else "=")
        equal(self.sql(primary, odd), "0", "commits in another mode of replication")
        self.routes = [line for line in routes.lines if "local %s " % ADDRESS in line]
        equal(primary.run("ip", "route", "show", "table", "local", "proto", "static"), "", "routes that are left")
        equal(holders, {primary.name}, "who has had the virtual IP")
        equal(self.holders(), [primary], "who has the virtual IP")
        equal(self.servers(), servers, "when the databases were started")

    def crash_loses_nothing(self):
        primary = self.primary()
        (writer,) = self.begin_clients([ADDRESS + " tcp_user_timeout=3000"])
        primary.cut()
        since = now()
        wait_for("a commit on another node", lambda: writer.last_ack() > since + 1, poll=0.2)
        writer.stop()
        (successor,) = self.holders()
        there = set(map(int, self.sql(successor, "SELECT n FROM ledger").split()))
        equal([n for client in self.clients for n, _ in client.acks() if n not in there], [], "lost commits")
        check(self.rest(successor, "/patroni").get("role") in ("primary", "master"), "port 8008 names no primary")
        return primary, successor
