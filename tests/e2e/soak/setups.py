"""The clusters of a soak: any database and replication mode, with or without etcd, TLS and fencing."""

import dataclasses
import shutil
import threading
import types

import marialab
from databases import LABS
from etcdlab import WithEtcd
from expect import run
from fence.fencelab import Script, Supply, fence_block, write_secrets
from lab import VIP
from matrixlab import Machines
from mysql.unknown_clients import Reader
from netlab import WithTls
from scripts.scriptlab import write

SUSPEND_TIMEOUT = 5  # seconds; short, so that many faults outlast it
POWERED_OFF = 8  # seconds until somebody powers a fenced machine on


class WithFencing:
    """Both databases have a fence device."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.supplies, self.fences, self.threads = {}, "", []
        self.power, self.ended = threading.RLock(), threading.Event()

    def configuration(self, node):
        return super().configuration(node) + self.fences

    def start(self):
        write_secrets(self)
        for node, other in zip(self.databases(), reversed(self.databases())):
            self.supplies[node] = Supply(node, other)
            self.fences += fence_block(node, Script(types.SimpleNamespace(supply=self.supplies[node]), node), "20s")
            self.threads.append(threading.Thread(target=self.supply_power, args=[node], daemon=True))
            self.threads[-1].start()
        for node in self.nodes.values():
            shutil.copy(self.build + "/failoverd-fence", node.libexec)
            write(node.conf, self.configuration(node))
        super().start()

    def supply_power(self, node):
        supply = self.supplies[node]
        while not self.ended.wait(0.1):
            with self.power:
                supply.look()
            if not supply.is_on() and not self.ended.wait(POWERED_OFF):
                write(supply.dir + "/state", "on")
                self.restore_power(node)

    def cut_power(self, node):
        with self.power:
            super().cut_power(node)

    def restore_power(self, node):
        with self.power:
            if not node.supervisor and (node.witness or self.supplies[node].is_on()):
                super().restore_power(node)

    def close(self):
        self.ended.set()
        for thread in self.threads:
            thread.join()
        super().close()


class WithBallast:
    """A table whose every update writes about half a megabyte of log, and what burdens.py needs."""

    def is_mysql_family(self):
        return isinstance(self, marialab.Lab)

    def table(self, name):
        return "test." + name if self.is_mysql_family() else name

    def make_pair(self):
        super().make_pair()
        self.db1.sql("CREATE TABLE %s (id int PRIMARY KEY, n bigint, filler text)" % self.table("ballast"))
        self.db1.sql("INSERT INTO %s VALUES %s" % (
            self.table("ballast"), ", ".join("(%d, 0, repeat('x', 1000))" % row for row in range(500))))
        self.db1.sql("CREATE TABLE {0} (id int PRIMARY KEY, n bigint); INSERT INTO {0} SELECT a.id * 500 + b.id, 0"
                     " FROM {1} a, {1} b WHERE a.id < 60".format(self.table("bulk"), self.table("ballast")))
        if self.is_mysql_family():
            self.db1.sql("%s; GRANT %s ON *.* TO app@'10.77.0.%%'" % (
                Reader.ACCOUNT, "SESSION_VARIABLES_ADMIN" if self.db1.is_mysql else "BINLOG ADMIN"))

    def client_command(self, statements):
        if self.is_mysql_family():
            return ["mariadb", "--no-defaults", "--skip-ssl", "-h", VIP, "-u", "app", "-e", statements]
        return [self.bin + "/psql", "-Xh", VIP, "-Uapp", "-dpostgres", "-c", statements]

    def update_ballast(self):
        run("ip", "netns", "exec", self.client, "timeout", "-sKILL", "5",
            *self.client_command("UPDATE %s SET n = n + 1" % self.table("ballast")), check=False)


@dataclasses.dataclass
class Setup:
    database: str = "postgres"
    replication: str = "async"
    etcd: bool = False
    tls: bool = False
    fencing: bool = False

    @classmethod
    def draw(cls, dice):
        return cls(dice.choice(sorted(LABS)), dice.choice(["async", "sync", "strict"]),
                   *(dice.random() < 1 / 3 for _ in range(3)))

    def lab(self, build):
        """WithTls starts the members by itself, so it comes after all that prepare their start."""
        parts = [WithBallast, *[WithFencing] * self.fencing, *[WithEtcd] * self.etcd, Machines,
                 *[WithTls] * self.tls, LABS[self.database]]
        lab = type("SoakLab", tuple(parts), {})(build, self.replication, "cloud")
        lab.extra += "  suspend_timeout = %ds\n" % SUSPEND_TIMEOUT
        return lab
