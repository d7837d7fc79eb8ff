"""A cluster whose paths carry PostgreSQL's version, as those of packages do, and which can therefore be upgraded.

    LAB/pg/VERSION/bin          links to the programs
    LAB/NODE/pg/VERSION/data    a node's data directory
    LAB/own                     on each node another folder, LAB/NODE/pg/own: a tablespace has one path on all nodes

The configuration files go on naming the first version."""

import contextlib
import os
import shutil
import signal
from pathlib import Path

import pytest

from expect import kill_pids, run, wait_for
from lab import SERVICE, Node
from matrixlab import MEGABYTES, Machines, PowerDisk
from postgreses import programs
from procedures.commands import Command, service_in, status_of
from synclab import wait_protected
from threelab import Three

VERSIONS = (15, 17, 18)
AS_POSTGRES = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
PROGRAMS = ("initdb", "postgres", "psql", "vacuumdb", "pg_*")
TTL = 20  # no master may change by itself on a busy machine


def all_programs(versions=VERSIONS):
    return {version: programs(version) for version in versions}


def lab_with(**options):
    """Decorates a test whose fixture "lab" needs options of MajorLab."""
    return pytest.mark.parametrize("lab", [options], indirect=True, ids=["lab"])


def own_folder(path):
    os.makedirs(path, exist_ok=True)
    shutil.chown(path, "postgres", "postgres")
    return path


class MajorNode(Node):
    def inside(self, *command):
        return super().inside("sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"',
                              self.dir + "/pg/own", self.lab.own, *command)

    def data_of(self, version):
        return "%s/pg/%s/data" % (self.dir, version)

    def configure(self):
        super().configure()
        self.data_dir = self.data_of(self.lab.version)
        self.make_folders()

    def make_folders(self):
        for folder in os.path.dirname(self.data_of(self.lab.first)), self.dir + "/pg/own":
            own_folder(folder)

    def as_postgres(self, *command, **options):
        return run(*self.inside(*AS_POSTGRES, *command), cwd="/", timeout=300, **options)

    def sql(self, statement, check=True, database="postgres"):
        return run(*AS_POSTGRES, self.lab.bin + "/psql", "-XAtq", "-h", self.socket_dir, "-d", database,
                   "-c", statement, check=check, cwd="/", timeout=300).strip()

    def move_wal(self, folder):
        """To another place on the same disk, while the server stands still."""
        pids, wal = self.database_pids(), Path(self.data_dir, "pg_wal")
        kill_pids(pids, signal.SIGSTOP)
        wal.symlink_to(wal.rename(folder))
        kill_pids(pids, signal.SIGCONT)

    def pids_of(self, program):
        def is_named(pid):
            with contextlib.suppress(OSError):
                return Path("/proc/%d/comm" % pid).read_text() == program + "\n"
            return False

        return list(filter(is_named, self.pids()))

    def major(self):
        """The version of the server that answers here, or None."""
        answer = self.sql("SHOW server_version_num", check=False)
        return int(answer) // 10000 if answer.isdigit() else None

    def marker(self):
        """The agent's note that an upgrade is open."""
        return Path(self.dir, "lib/agents", SERVICE, "upgrade")


class MajorLab(Machines):
    """@postgreses is all_programs(). With @has_disks, cut_power() works."""
    options = ""  # of the postgres block
    make_node = MajorNode
    wait_whole = Three.wait_whole

    def __init__(self, build, postgreses, first=15, n_databases=2, replication="sync", has_disks=False, ttl=TTL):
        super().__init__(build, replication, profile="cloud")
        self.extra += "  ttl = %ds\n" % ttl
        self.postgreses, self.has_disks = postgreses, has_disks
        self.first = self.version = first
        self.bin = postgreses[first]
        self.own = own_folder(self.dir + "/own")
        for version, real in postgreses.items():
            os.makedirs(self.bin_of(version))
            for program in (path for pattern in PROGRAMS for path in Path(real).glob(pattern)):
                os.symlink(program, Path(self.bin_of(version), program.name))
        if n_databases == 3:
            del self.nodes["witness"]
            self.db3 = self.nodes["db3"] = MajorNode(self, "db3", 3, False)
        self.disks = {node: [] for node in self.nodes.values()}

    def bin_of(self, version):
        return "%s/pg/%s/bin" % (self.dir, version)

    def databases(self):
        return [node for node in self.nodes.values() if not node.witness]

    def database(self, node):
        block = super().database(node).replace(node.data_dir, node.data_of(self.first))
        block = block.replace(self.bin, self.bin_of(self.first))
        block = block.replace("version = %s" % self.version, "version = %s" % self.first)
        return block.replace("postgres {\n", "postgres {\n    %s\n" % self.options)

    def start(self):
        for node in self.nodes.values() if self.has_disks else []:
            for path, owner in (node.dir + "/pg", node.user), (node.dir + "/lib", "root"):
                shutil.rmtree(path)  # a power failure needs an empty mount point
                image = os.path.join(self.memory, "%s-%s.disk" % (node.name, owner))
                self.disks[node].append(PowerDisk(image, path, MEGABYTES, owner))
            node.make_folders()
        super(Machines, self).start()

    def make_pair(self):
        """With one or two standbys."""
        self.bootstrap()
        wait_for("a writable primary on db1", self.db1.is_primary, poll=0.1)
        for node in self.databases()[1:]:
            node.ctl("clone", SERVICE, timeout=300)
        self.db1.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp());"
                     "CREATE ROLE app LOGIN SUPERUSER")
        self.allow_clients()
        self.sync()
        self.wait_safe()

    def add_to_service(self, text):
        """Options or blocks, on all members while they run."""
        self.extra += text
        for node in self.nodes.values():
            Path(node.conf).write_text(self.configuration(node))
            node.ctl("reload")

    def restart_with(self, **settings):
        """Those of PostgreSQL, on all nodes."""
        for node in self.databases():
            for setting in settings.items():
                node.sql("ALTER SYSTEM SET %s = '%s'" % setting)
        self.wait_safe()[0].ctl("restart", SERVICE, "--all", timeout=300)

    def sync(self):
        """A power failure must not undo what the test has written."""
        for disk in (disk for disks in self.disks.values() for disk in disks):
            run("sync", "--file-system", disk.path)

    def wait_safe(self):
        """Whole, and commits wait for a standby. Returns the master and the standbys."""
        nodes = self.wait_whole(240)
        if self.replication != "async":
            wait_protected(nodes[0])
        return nodes

    def record(self, node=None):
        """The upgrade in the status. A member that has just started may know only an older one."""
        def current():
            status = status_of(node or self.db1)
            return status["raft"]["current"] and status

        return service_in(wait_for("a current status", current, poll=0.1)).get("upgrade") or {}

    def begin_upgrade(self, version, *options, node=None):
        return Command(node or self.db1, " ".join(["upgrade", SERVICE, "--to", str(version), *options]))

    def upgrade(self, version, *options, node=None):
        """Returns what the command said."""
        said = self.begin_upgrade(version, *options, node=node).expect(0).said
        print(said)
        self.follow(version)
        return said

    def remove_old(self, *options):
        """Returns what the command said."""
        return Command(self.db1, " ".join(["upgrade", SERVICE, "--remove-old", *options])).expect(0).said

    def follow(self, version):
        """From now on, the lab looks for that version's files, and uses its programs."""
        self.version, self.bin = version, self.postgreses[version]
        for node in self.nodes.values():
            node.data_dir = node.data_of(version)
