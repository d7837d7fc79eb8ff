"""Three machines on which the page about setting up by hand was followed: a database of Debian's own, adopted on db1
and cloned to db2, and a witness. Clients write to it all the time, so each step can be judged by what they were
told."""

import contextlib
import copy
import fnmatch
import glob
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from expect import Failure, check, equal, now, run, wait_for
from lab import Writer, postgres_programs
from machines import debian
from machines.debian import Machine, Network
from package.deb import BUILD_LIMIT, ROOT, build_package

# For the tests on these machines. The first one builds the package and installs Debian.
MARKS = [pytest.mark.needs("debootstrap", "systemd-container", "debhelper", "postgresql-client"),
         pytest.mark.timeout(2 * BUILD_LIMIT)]

SERVICE = "orders"
ADDRESS = "10.0.0.100"
DEFAULT_TTL = 3  # seconds
CONFIGURATION = "/etc/failoverd/failoverd.conf"
POSTGRESQL = debian.RELEASE.postgresql if debian.RELEASE else ""

# The machines have no way out, so all that the package and the steps need is there before. Of PostgreSQL that is all
# but its own packages, which apt finds among those that it has loaded. apt's cache is built here once, even where
# the host's settings turn it off, or each machine would build its own.
PACKAGES = """
apt-get update -q
apt-get satisfy -y -q --no-install-recommends '{depends}, sudo, python3-apt'
apt-cache show postgresql-{version} | sed -n '/^$/q; s/^\\(Depends\\|Recommends\\): //p' | while read -r needed; do
        apt-get satisfy -y -q --no-install-recommends "$needed" </dev/null
done
apt-get install -y -q --download-only postgresql
cp /var/cache/apt/archives/postgresql-{version}_*.deb /srv/
apt-cache -o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin gencaches
"""


def read_steps(tutorial, section="Three machines"):
    """The commands of a page in docs/start/, by the number of their step."""
    with open(os.path.join(ROOT, "docs/start", tutorial), encoding="utf-8") as file:
        text = file.read().split("## %s\n" % section)[1].split("\n## ")[0]
    steps = {}
    for number, step in re.findall(r"^\*\*(\d)\. (.*?)(?=^\*\*|\Z)", text, re.M | re.S):
        steps[int(number)] = "".join(re.findall(r"^```sh\n(.*?)^```", step, re.M | re.S))
    return steps


TUTORIAL = read_steps("by-hand.md", "PostgreSQL")


class Image:
    """What the machines are made of: the package, and the layers of their disks. Making it needs the network."""

    def __init__(self, build):
        self.build, self.wrapper = build, []
        if debian.RELEASE != debian.HOST_RELEASE:  # a package fits only the release on which it was built
            self.build = "build/debian-" + debian.RELEASE.name
            self.wrapper = ["tests/lib/postgres.sh", POSTGRESQL]
        self.package = self.build_package()
        depends = run("dpkg-deb", "-f", self.package, "Depends").strip()
        self.layers = debian.with_packages(PACKAGES.format(depends=depends, version=POSTGRESQL), [debian.bare_system()])
        # The layers with that release's Ansible, unless this machine has it.
        self.controller = self.with_packages("ansible-core").layers if self.wrapper else None

    def after(self, script):
        other = copy.copy(self)
        other.layers = debian.with_packages(script, self.layers)
        return other

    def with_packages(self, *names):
        return self.after("apt-get update -q\napt-get install -y -q --no-install-recommends " + " ".join(names))

    def build_package(self, version=None):
        return build_package(self.build, version, self.wrapper)


class Pair(Network):
    def __init__(self, build, image, ttl=DEFAULT_TTL):
        super().__init__(debian.THREE, image.layers)
        self.ttl = ttl
        self.build = os.path.abspath(build)
        self.image, self.package = image, image.package
        self.configurations = {}  # by machine, as the tutorial has them
        self.clients = []
        self.seen = ""  # when it was not whole yet
        self.unprotected = []  # (from, until) around each power failure: what was acknowledged then may be lost

    def __enter__(self):
        super().__enter__()
        self.db1, self.db2, self.witness = self.machines.values()
        return self

    def __exit__(self, kind, failure, traceback):
        try:
            if isinstance(failure, (Exception, pytest.fail.Exception)):  # the second is also a test's timeout
                self.keep_logs(os.path.basename(self.folder))
        finally:
            self.close()

    def close(self):
        for client in self.clients:
            client.stop()
        super().close()

    def databases(self):
        return [self.db1, self.db2]

    # By the tutorial.

    def on_each(self, machines, *words):
        """Runs a command on all of them at a time. Returns what each has said."""
        with ThreadPoolExecutor() as threads:
            return list(threads.map(lambda machine: machine.run(*words, timeout=200), machines))

    def do_as_said(self, step, *machines: Machine):
        """The commands of that step, with our TTL if that is not the default; what they said."""
        ttl = "" if self.ttl == DEFAULT_TTL else "ttl = %ds\n        " % self.ttl
        return "".join(self.on_each(machines, "bash", "-euc", TUTORIAL[step].replace("postgres {", ttl + "postgres {")))

    def install_by_the_tutorial(self):
        """Returns what the installation of the package said on each machine."""
        package, database = TUTORIAL[2].splitlines()
        check(fnmatch.fnmatch("/tmp/" + os.path.basename(self.package), package.split()[-1]),
              "the tutorial has another package: " + package)
        for machine in self.machines.values():
            machine.copy(self.package, "/tmp")
        said = self.on_each(self.machines.values(), "sh", "-c", package)
        self.on_each(self.databases(), "sh", "-c", database)
        return said

    def certify(self, step="failoverd --init-ca", machines=None):
        """Runs that on the first of the machines, and the lines that it prints on the others."""
        first, *others = machines or self.machines.values()
        lines = dict(re.findall(r"^on (\S+), run:\n +(.*)$", first.run("sh", "-c", step), re.M))
        for machine in others:
            machine.run(*lines[machine.name].split())

    def set_up_by_the_tutorial(self):
        self.do_as_said(3, *self.machines.values())
        self.certify(TUTORIAL[4])
        self.configurations = {machine: machine.read(CONFIGURATION) for machine in self.machines.values()}
        self.do_as_said(5, self.db1)
        self.add_clients()
        self.do_as_said(6, self.db2)
        self.wait_whole()
        self.begin_writing()

    def restore(self):
        """Every test ends with the proof that nothing acknowledged is lost, and with the tutorial's configuration."""
        if self.clients:
            self.check_nothing_lost()
        for machine, text in self.configurations.items():
            if machine.read(CONFIGURATION) != text:
                machine.write(CONFIGURATION, text)
                machine.run("systemctl", "reload", "failoverd")

    def install(self, machine: Machine, package=None):
        return machine.run("apt-get", "install", "-y", "-q", machine.copy(package or self.package, "/root"))

    def add_clients(self):
        """A user and a table for them."""
        self.db1.run("runuser", "-u", "postgres", "--", "psql", "-c", "CREATE ROLE app LOGIN SUPERUSER PASSWORD 'app'",
                     "-c", "CREATE TABLE ledger (n bigint PRIMARY KEY)")

    # How it is.

    def ask(self, machine: Machine, query):
        """The answer of its database, by the machine's own address, or nothing."""
        program = postgres_programs() + "/psql"  # the one in PATH is a slow Perl script
        psql = self.client("env", "PGCONNECT_TIMEOUT=2", "PGPASSWORD=app", program, "-XAtq", "-h", machine.address,
                           "-U", "app", "-d", "postgres", "-c", query)
        return run(*psql, check=False, cwd="/").strip()

    def whole(self):
        """(primary, standby), if one is writable and has the address, and the other streams and could take over."""
        recovering = [self.ask(machine, "SELECT pg_is_in_recovery()") for machine in self.databases()]
        self.seen = "in recovery: %s" % recovering
        if sorted(recovering) != ["f", "t"]:
            return None
        primary, standby = self.databases() if recovering[0] == "f" else reversed(self.databases())
        receiver = self.ask(standby, "SELECT status FROM pg_stat_wal_receiver")
        have = [ADDRESS in run("ip", "-n", self.namespace(m.name), "addr", check=False) for m in (primary, standby)]
        said = self.witness.run("failoverctl", "who-is-master", SERVICE, check=False)
        self.seen = "the receiver of %s: %s, addresses: %s, the master: %s" % (standby.name, receiver, have, said)
        if receiver != "streaming" or have != [True, False] or primary.name not in said.split():
            return None
        self.seen = self.witness.run("failoverctl", "why-not", SERVICE, standby.name, check=False)
        return (primary, standby) if "  eligible, " in self.seen and "no synchronous standby" not in self.seen else None

    def wait_whole(self):
        try:
            return wait_for("one primary with the address, and one standby that streams", self.whole, poll=0.2)
        except Failure as failure:
            raise Failure("%s; last seen: %s" % (failure, self.seen)) from None

    # Clients.

    def write(self, address, *options):
        client = Writer(self.client(os.path.join(self.build, "e2e", "writer"), *options, "host=%s user=app "
                                    "password=app dbname=postgres" % address))
        self.clients.append(client)
        return client

    def begin_writing(self):
        """One client by the service's address, and one for each database by the machine's own."""
        self.by_service = self.write(ADDRESS, "-t", "5000")
        self.by_machine = {machine: self.write(machine.address, "-i", "10", "-t", "300", "-f", str(number * 10 ** 9))
                           for number, machine in enumerate(self.databases(), 1)}
        wait_for("the first write", lambda: self.by_service.last_ack() > 0)

    def wait_for_writes(self, since):
        """The service goes on, a whole lease after @since: what had to move by then has moved."""
        wait_for("the service to accept writes", lambda: self.by_service.last_ack() > since + self.ttl)

    def writers_in_turn(self, since):
        """The names of those whose database accepted writes, one behind the other. Two at a time would alternate."""
        accepted = sorted((at, machine.name) for machine, client in self.by_machine.items()
                          for _, at in client.acks() if at >= since)
        names = [name for _, name in accepted]
        return [name for before, name in zip([None, *names], names) if name != before]

    def judge(self, since, moves):
        """After a step: all is whole again, and those who accepted writes did so one behind the other."""
        self.wait_for_writes(since)
        primary, standby = self.wait_whole()
        turns = self.writers_in_turn(since)
        if not 0 < len(turns) <= 1 + moves:
            raise Failure("writes were accepted in turns by %s, after %s" % (turns, self.changes()[-3:]))
        equal(turns[-1], primary.name, "who accepts writes")
        print("        outage %.0f ms" % (self.by_service.outage(since) * 1000))
        return primary, standby

    def moves_nothing(self, step):
        """No other master, no lost connection."""
        primary, _ = self.wait_whole()
        since = now()
        step()
        after, _ = self.judge(since, moves=0)
        equal(after.name, primary.name, "the master")
        equal(self.errors(since), [], "what the client complained about")

    def changes(self, service=SERVICE):
        """The changes of the master, with their causes."""
        history = json.loads(self.witness.run("failoverctl", "-o", "json", "history", service))["history"]
        return ["%(at)s %(node)s: %(text)s" % change for change in history]

    def check_handed_over(self, old: Machine, service=SERVICE):
        """The last change of the master had not to wait for a lease."""
        last = self.changes(service)[-1]
        check(last.endswith("handed over by " + old.name), "the last change was " + last)

    def errors(self, since):
        return [line for line in self.by_service.lines
                if line.startswith("error") and int(line.split()[1]) / 1e6 >= since]

    def start_at_boot(self, machine: Machine):
        machine.write("/etc/postgresql/%s/main/start.conf" % POSTGRESQL, "auto\n")

    def power_failure_of_the_master(self):
        """The distribution starts its database, too, when it is back. Returns how long the return took."""
        primary, standby = self.wait_whole()
        for machine in self.databases():
            self.start_at_boot(machine)
        since = now()
        received = "SELECT pg_last_wal_receive_lsn() >= '%s'" % wait_for(
            "the primary's position", lambda: self.ask(primary, "SELECT pg_current_wal_flush_lsn()"), poll=0.1)
        wait_for("the standby to receive what was acknowledged", lambda: self.ask(standby, received) == "t", poll=0.1)
        primary.cut()
        self.wait_for_writes(now())
        self.unprotected.append((since, wait_for("a write on the new master", lambda: next(
            (at for _, at in self.by_machine[standby].acks() if at > since), None), poll=0.1)))
        back = now()
        primary.boot()
        after, _ = self.judge(since, moves=1)
        equal(after.name, standby.name, "the master")
        return now() - back

    def check_nothing_lost(self):
        """All that was acknowledged is there, but for what was on its way to the standby at a power failure."""
        primary, _ = self.wait_whole()
        acks = [ack for client in self.clients for ack in client.acks()]
        there = set(map(int, self.ask(primary, "SELECT n FROM ledger").split()))
        missing = [(n, at) for n, at in acks if n not in there
                   and not any(begin < at < end for begin, end in self.unprotected)]
        equal(missing, [], "%d of %d acknowledged values are missing" % (len(missing), len(acks)))
        return len(acks)

    def keep_logs(self, test):
        """What the machines know about a failure, by the clock of the clients' records."""
        logs = os.environ.get("FAILOVERD_LAB_LOGS")
        folder = logs and os.path.join(logs, test)
        if folder:
            os.makedirs(folder, exist_ok=True)
            print("---- the whole journals are in " + folder)
        for machine in self.machines.values():
            said = machine.journal("-o", "short-monotonic")
            print("---- the journal of %s ends with\n%s" % (machine.name, "\n".join(said.split("\n")[-60:])))
            if folder:
                with open(os.path.join(folder, machine.name + ".log"), "w", encoding="utf-8") as file:
                    file.write(said)
                for path in glob.glob(machine.root + "/var/log/postgresql/*.log") + glob.glob(
                        machine.root + "/var/lib/failoverd/agents/*/postmaster.log"):
                    shutil.copy(path, os.path.join(folder, machine.name + "-" + os.path.basename(path)))
        with contextlib.suppress(Failure):
            print(self.witness.run("failoverctl", "status", check=False))
