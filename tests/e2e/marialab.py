"""The cluster of lab.py with MariaDB in the place of PostgreSQL."""

import os

import lab
import mysqls
from expect import run, wait_for
from lab import SERVICE, VIP, Writer
from seeds import SEEDS

PORT = 3306
POLL = 0.3
AS_MYSQL = ("setpriv", "--reuid", "mysql", "--regid", "mysql", "--clear-groups")
OPTIONS = """[mariadb]
log_bin = mysql-bin
log_slave_updates = ON
gtid_strict_mode = ON
binlog_format = ROW
sync_binlog = 1
read_only = ON
skip_slave_start = ON
bind_address = *
skip_name_resolve = ON
innodb_buffer_pool_size = 64M
innodb_log_file_size = 16M
"""


class Node(lab.Node):
    agent = "failoverd-mysql"
    user = "mysql"
    programs = ("mariadbd", "mysqld")
    options = OPTIONS
    is_mysql = False

    def install(self, build):
        super().install(build)
        mysqls.install_library(build, self.libexec)

    def configure(self):
        super().configure()
        self.socket = os.path.join(self.socket_dir, "s")
        with open(os.path.join(self.dir, "my.cnf"), "w", encoding="ascii") as file:
            file.write(self.option_file())

    def option_file(self):
        return self.options + "tmpdir = %s\n" % self.socket_dir

    def postmaster(self):
        return next(iter(self.database_pids()), 0)

    def client(self, statement):
        return [*AS_MYSQL, "mariadb", "--no-defaults", "--skip-ssl", "-S", self.socket, "-NBe", statement]

    def sql(self, statement, check=True):
        return run(*self.client(statement), check=check, cwd="/").strip()

    def write_by_force(self, statement):
        """On a standby, as an administrator can."""
        self.sql(statement)

    def lock_ledger(self):
        """Nothing is applied to it until the client that is returned is stopped."""
        lock = self.lab.follow_program(self.namespace, *self.client("LOCK TABLES test.ledger READ; SELECT sleep(600)"))
        wait_for("the lock", lambda: "SELECT sleep" in self.sql("SHOW PROCESSLIST"), poll=0.1)
        return lock

    def waits_for_standby(self):
        return "semi-sync ACK" in self.sql("SHOW PROCESSLIST")

    def server(self, *options):
        return [*AS_MYSQL, self.lab.server, "--defaults-file=%s/my.cnf" % self.dir, "--datadir=" + self.data_dir,
                "--socket=" + self.socket, *options]

    def start_server(self, *options):
        """As the distribution's unit does, with nothing of failoverd."""
        return self.lab.follow_program(self.namespace, *self.server(*options))

    def is_primary(self):
        return self.sql("SELECT @@global.read_only", check=False) == "0"

    def missing_library(self):
        return os.path.join(self.dir, "my.cnf"), "not_installed = 1\n"

    def streams(self):
        status = self.sql("SHOW ALL SLAVES STATUS\\G", check=False)
        running = [line for line in status.split("\n") if line.strip() == "Yes"]  # both threads
        receives = "Waiting for master to send event" in status or "Queueing master event" in status
        return receives and len(running) >= 2


class Lab(lab.Lab):
    make_node = Node
    server = "/usr/sbin/mariadbd"
    programs = ""  # the folder of MySQL's
    pace = 1  # multiplies the pause between a client's writes

    def database(self, node):
        return """  mysql {
    data_dir = "%s"
    port = %d
    socket = "%s/s"
    config_file = "%s/my.cnf"
  }
""" % (node.data_dir, PORT, node.socket_dir, node.dir)

    def sow(self):
        """Not if the test has added options: some of them count when a database is created."""
        with open(os.path.join(self.db1.dir, "my.cnf"), encoding="ascii") as file:
            if not SEEDS.is_on_offer or file.read() != self.db1.option_file():
                return False
        from mysql.servers import World  # needs pytest, which the benchmarks do without
        return SEEDS.sow(self.db1.data_dir, World, os.path.join(self.build, self.db1.agent), self.programs)

    def make_pair(self):
        """A primary from nothing on db1, a copy of it on db2, and a table to write to."""
        self.bootstrap()
        wait_for("a writable primary on db1", self.db1.is_primary, poll=POLL)
        self.db2.ctl("clone", SERVICE, timeout=240)  # first: commits may wait for it
        wait_for("db2 to stream", self.db2.streams, poll=POLL)
        self.db1.sql("CREATE DATABASE test; CREATE TABLE test.ledger"
                     " (n BIGINT PRIMARY KEY, at TIMESTAMP(6) DEFAULT current_timestamp(6));"
                     " CREATE USER app@'10.77.0.%'; CREATE USER app@localhost;"
                     " GRANT ALL ON test.* TO app@'10.77.0.%'; GRANT ALL ON test.* TO app@localhost")
        wait_for("the table on db2", lambda: "test" in self.db2.sql("SHOW GRANTS FOR app@localhost", check=False),
                 poll=POLL)

    def _write(self, namespace, first, interval_msec, *words):
        return self._follow(Writer, namespace, "writer-mysql", "-f", str(first), "-i", str(interval_msec * self.pace),
                            *words)

    def write_by_address(self, first=1, patience_msec=150):
        return self._write(self.client, first, 5, "-t", str(patience_msec), VIP, str(PORT))

    def write_to(self, node, first):
        return self._write(self.client, first, 5, "-t", "1000", node.address, str(PORT))

    def write_on(self, node, first):
        return self._write(node.namespace, first, 2, node.socket)

    def write_past(self, node, first):
        return self._write(self.client, first, 3, "-t", "300", node.socket)

    def missing(self, acks):
        primary = next(n for n in self.databases() if n.is_primary())
        there = set(int(x) for x in primary.sql("SELECT n FROM test.ledger").split())
        return [n for n, _ in acks if n not in there]
