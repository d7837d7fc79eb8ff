"""An application on a MajorLab: its data, its clients, and the proof that an upgrade has kept everything."""

import contextlib
import os
import signal
from pathlib import Path

from expect import kill_pids, now, wait_for
from lab import SERVICE, VIP
from major.majorlab import own_folder
from matrixlab import Clients
from procedures.commands import LIMIT, problems_of

DATABASES = ("postgres", "archive")
SCHEMA = """
CREATE TABLE stock (id int PRIMARY KEY, amount bigint, note text) {place};
INSERT INTO stock SELECT n, 0, md5(n::text) FROM generate_series(1, 2000) n;
CREATE INDEX ON stock (amount) {place};
CREATE TABLE fixed (id serial PRIMARY KEY, tags int[], at point, note text);
INSERT INTO fixed (tags, at, note) SELECT ARRAY[n, n % 7], point(n, -n), md5(n::text) FROM generate_series(1, 2000) n;
INSERT INTO fixed (note) SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n;
CREATE INDEX ON fixed USING gin (tags);
CREATE INDEX ON fixed USING gist (at);
CREATE INDEX ON fixed USING hash (note) {place};
CREATE INDEX ON fixed USING brin (id);
CREATE MATERIALIZED VIEW summary AS SELECT count(*) FROM fixed;
CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY) {place};
INSERT INTO scratch SELECT generate_series(1, 100);
SELECT lo_from_bytea(0, 'a large object');
"""
CHURN = "\\set id random(1, 2000)\nUPDATE stock SET amount = amount + 1 WHERE id = :id;\n"
HASHES = """
SELECT relname, (xpath('//h/text()', query_to_xml(
    format('SELECT md5(string_agg(t::text, %L ORDER BY t::text COLLATE "C")) AS h FROM %s t', ',', oid::regclass),
    false, false, '')))[1]
FROM pg_class WHERE relkind IN ('r', 'm') AND relpersistence = 'p'
    AND (relnamespace = 'public'::regnamespace OR relname = 'pg_largeobject')
"""
CHANGING = {("postgres", "ledger"), ("postgres", "stock")}


def hashes(node):
    """Of each table that standbys have, too."""
    return {(database, line.split("|")[0]): line.split("|")[1]
            for database in DATABASES for line in node.sql(HASHES, database=database).splitlines()}


def file_of(node):
    """A table's file. A clone would replace it."""
    return Path(node.data_dir, node.sql("SELECT pg_relation_filepath('fixed')"))


def wait_replayed(master, standbys):
    question = "SELECT pg_last_wal_replay_lsn() >= '%s'" % master.sql("SELECT pg_current_wal_flush_lsn()")
    for node in standbys:
        wait_for(node.name + " to replay", lambda: node.sql(question) == "t", poll=0.1)


class Shop:
    def __init__(self, lab, has_tablespace=False):
        self.lab = lab
        master, *standbys = lab.wait_safe()
        if has_tablespace:
            for node in lab.databases():
                own_folder(node.dir + "/pg/own/space")
            master.sql("CREATE TABLESPACE space LOCATION '%s/space'" % lab.own)
        master.sql("CREATE DATABASE archive")
        for database in DATABASES:
            master.sql(SCHEMA.format(place="TABLESPACE space" * has_tablespace), database=database)
        wait_replayed(master, standbys)
        self.fixed = {table: value for table, value in hashes(master).items() if table not in CHANGING}
        self.inodes = {node: file_of(node).stat().st_ino for node in lab.databases()}
        Path(lab.dir, "churn.sql").write_text(CHURN)
        lab.sync()
        self.clients = Clients(lab)
        self.churn = lab.follow_program(
            lab.client, "sh", "-c", 'while :; do "$@"; sleep 1; done', "sh", lab.bin + "/pgbench", "--no-vacuum",
            "--rate=20", "--time=86400", "--file=%s/churn.sql" % lab.dir, "host=%s user=app dbname=postgres" % VIP)
        self.clients.wait_for_writes(master)

    @contextlib.contextmanager
    def resting(self):
        os.killpg(self.churn.process.pid, signal.SIGSTOP)
        with self.clients.resting():
            yield
        os.killpg(self.churn.process.pid, signal.SIGCONT)

    def is_cloned(self, node):
        return file_of(node).stat().st_ino != self.inodes[node]

    def check_commits(self, master):
        """It takes writes, and has all that any server has acknowledged."""
        self.clients.wait_for_writes(master)
        acknowledged = {n for n, _ in self.clients.acks()}
        assert not acknowledged - set(map(int, master.sql("SELECT n FROM ledger").split()))

    def check_data(self):
        """All nodes run the lab's version, and have the same data. Returns the master and the standbys."""
        # For some seconds after a power failure, the others still have that node's last report.
        wait_for("all servers to answer", lambda: all(node.major() for node in self.lab.databases()), LIMIT, 0.2)
        master, *standbys = nodes = self.lab.wait_safe()
        assert [node.major() for node in nodes] == [int(self.lab.version)] * len(nodes)
        self.check_commits(master)
        assert self.fixed.items() <= hashes(master).items()
        with self.resting():
            wait_for("equal tables", lambda: all(hashes(node) == hashes(master) for node in standbys), poll=0.2)
        return nodes

    def check_indexes(self):
        master, *standbys = self.lab.wait_safe()
        for database in DATABASES:
            master.sql("CREATE EXTENSION IF NOT EXISTS amcheck", database=database)
        wait_replayed(master, standbys)
        for node in master, *standbys:
            node.as_postgres(self.lab.bin + "/pg_amcheck", "--host", node.socket_dir, "--heapallindexed",
                             *("--database=" + name for name in DATABASES))

    def check_old_version_cannot_start(self, old):
        for node in self.lab.databases():
            said = node.as_postgres("timeout", "60", self.lab.postgreses[old] + "/postgres", "-D", node.data_of(old),
                                    "-p", "5499", check=False)
            assert "could not find the database system" in said or "could not access" in said, said

    def check_no_problem(self):
        for node in self.lab.databases():
            wait_for("the problems to end on " + node.name, limit=LIMIT, poll=0.5, condition=lambda: not [
                p for p in problems_of(node) if p["service"] == SERVICE and p["severity"] != "notice"])

    def check_failover(self):
        """The master's server crashes under load."""
        master, *standbys = self.lab.wait_safe()
        self.clients.wait_for_writes(master)
        kill_pids(master.database_pids())
        since = now()
        successor = wait_for("a failover", lambda: [node for node in standbys if node.is_primary()], poll=0.2)[0]
        wait_for("writes", lambda: self.clients.have_written(successor, since), poll=0.1)
        assert self.check_data()[0] is successor

    def check_undone(self, new):
        """The old version serves, and the attempt has left nothing."""
        master = self.check_data()[0]
        for node in self.lab.databases():
            wait_for("%s to clean up" % node.name, poll=0.1, condition=lambda: not (
                node.marker().exists() or os.path.exists(node.data_of(new))))
        return master

    def check_upgraded(self, old, cloned=()):
        master = self.check_data()[0]
        assert cloned is None or [node for node in self.lab.databases() if self.is_cloned(node)] == list(cloned)
        self.check_indexes()
        self.check_old_version_cannot_start(old)
        self.check_no_problem()
        return master
