"""The cluster of lab.py with Redis, under the example agent docs/examples/redis-guard.py."""

import os
import shutil
import sys

from expect import run, wait_for
from lab import SERVICE, VIP, Lab, Node, Writer

PORT = 6379
HERE = os.path.dirname(os.path.abspath(__file__))
EXAMPLES = os.path.join(HERE, "../../../docs/examples")
WRITER = os.path.join(HERE, "../tools/redis-writer.py")


class RedisNode(Node):
    def configure(self):
        super().configure()
        self.data_dir = os.path.join(self.dir, "redis")
        os.makedirs(self.data_dir)
        shutil.chown(self.data_dir, "redis")
        with open("/etc/redis/redis.conf", encoding="utf-8") as file:  # as Debian has it, and open to the other machine
            text = file.read()
        with open(self.dir + "/redis.conf", "w", encoding="utf-8") as file:
            file.write(text + "bind *\nprotected-mode no\nrepl-diskless-sync-delay 0\n"
                       "logfile %s/redis.log\n" % self.data_dir)

    def install(self, build):
        super().install(build)
        for name in ("redis-guard.py", "agent.py"):
            os.chmod(shutil.copy(os.path.join(EXAMPLES, name), self.libexec), 0o755)

    def processes(self, role):
        if role != "agent":
            return super().processes(role)
        return [pid for pid in self.pids() if "redis-guard.py" in run("ps", "-o", "args=", "-p", str(pid), check=False)]

    def database_pids(self):
        return [pid for pid in self.pids() if "redis-server" in run("ps", "-o", "comm=", "-p", str(pid), check=False)]

    def postmaster(self):
        return (self.database_pids() or [0])[0]

    def ask(self, *words):
        return run(*self.inside("timeout", "2", "redis-cli", "-p", str(PORT), *words), check=False)

    def is_primary(self):
        return "role:master" in self.ask("INFO", "replication")

    def streams(self):
        return "master_link_status:up" in self.ask("INFO", "replication")

    def ledger(self):
        return set(self.ask("SMEMBERS", "ledger").split())


class RedisLab(Lab):
    def __init__(self, build, **options):
        super().__init__(build, **options)
        for number, name in enumerate(("db1", "db2"), 1):
            self.nodes[name] = RedisNode(self, name, number, False)
        self.db1, self.db2 = self.nodes["db1"], self.nodes["db2"]

    def configuration(self, node):
        text = super().configuration(node)
        begin, end = text.index("  postgres {"), text.index("  vip {")
        return text[:begin] + """  agent {
    command = "/usr/bin/python3 %s/redis-guard.py %s/redis.conf"
    user = redis
    data_dir = "%s/redis"
    port = %d
  }
""" % (node.libexec, node.dir, node.dir, PORT) + text[end:]

    def make_pair(self):
        """The first master. The other one follows by itself."""
        self.db1.ctl("bootstrap", SERVICE, "--initdb")
        wait_for("a writable Redis on db1", self.db1.is_primary, poll=0.1)

    def _write(self, namespace, address, *words):
        command = [sys.executable, WRITER, address, str(PORT), *map(str, words)]
        writer = Writer(["ip", "netns", "exec", namespace, *command])
        self.followers.append(writer)
        return writer

    def write_by_address(self, first=1, patience_msec=150):
        return self._write(self.client, VIP, first, 0, patience_msec)

    def write_on(self, node, first):
        return self._write(node.namespace, "127.0.0.1", first, 2, 150)

    def missing(self, acks):
        primary = next(n for n in self.databases() if n.is_primary())
        there = primary.ledger()
        return [n for n, _ in acks if str(n) not in there]
