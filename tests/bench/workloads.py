"""A database of production's shape, and its clients. Everything but the number of clients scales with one factor."""

import lab as postgres_lab
import marialab
import mysqllab
from expect import kill_pids, run, wait_for
from managers import LIMIT, Patroni

TABLES, ROWS = 2000, 250  # of 1 kB each
LARGE_TABLES, LARGE_ROWS = 20, 130000  # the first ones have these rows instead
DIRTY_TABLES, DIRTY_MIB = 10, 1200  # large ones, whose pages are all dirty at each event
CACHE_MIB, LOG_MIB = 2048, 6144
IDLE_CONNECTIONS, CONNECTIONS_MAX, BUSY_CLIENTS = 200, 500, 4


class Workload:
    """The tables are those of sysbench, with one more column that makes the rows wide."""

    usual_rate = 200  # transactions a second

    def __init__(self, lab, scale, rate):
        self.lab, self.rate = lab, self.usual_rate if rate is None else rate
        self.tables, self.large_rows = range(1, int(TABLES * scale) + 1), int(LARGE_ROWS * scale)
        self.cache_mib, self.log_mib = int(CACHE_MIB * scale), int(LOG_MIB * scale)
        self.dirty_goal, self.rows = DIRTY_MIB * scale, ROWS

    def each(self, node, statement, tables):
        small = [tables[n:n + 50] for n in range(LARGE_TABLES, len(tables), 50)]
        for group in [[n] for n in tables[:LARGE_TABLES]] + small:
            rows = self.large_rows if group[0] <= LARGE_TABLES else self.rows
            node.sql("".join(statement.format(table="sbtest%d" % n, rows=rows) for n in group))

    def sysbench(self, node, n_tables, n_rows, n_clients, rate):
        return self.lab.follow_program(
            self.lab.client, "sysbench", "oltp_write_only", *self.login(node), "--time=0", "--db-ps-mode=disable",
            "--rand-type=uniform", "--report-interval=1", "--tables=%d" % n_tables, "--table-size=%d" % n_rows,
            "--threads=%d" % n_clients, "--rate=%d" % rate, "run")

    def start_load(self, node):
        """Half of it is spread over all pages, and half over all tables."""
        return [self.sysbench(node, *reach, BUSY_CLIENTS // 2, self.rate // 2)
                for reach in ((LARGE_TABLES, self.large_rows), (len(self.tables), self.rows))]

    def start_idlers(self, node):
        """Together they send one transaction a second."""
        idlers = self.sysbench(node, LARGE_TABLES, ROWS, IDLE_CONNECTIONS, 1)
        wait_for("the idle connections", lambda: "Threads started!" in idlers.lines)
        return idlers

    def write_by_address(self, build, first):
        """Like an application, it waits for TCP to connect. @build is today's, whatever the lab runs."""
        program, *target = self.writer_at_address
        writer = postgres_lab.Writer(["ip", "netns", "exec", self.lab.client, "%s/e2e/%s" % (build, program),
                                      "-f", str(first), "-t", "60000", "-h", "60000", *target])
        self.lab.followers.append(writer)
        return writer

    def make_dirty(self, node):
        """As between two timed checkpoints. While the cache fills, the server writes pages to make room."""
        self.checkpoint(node)
        for _ in range(3):
            self.each(node, self.touch_each_page, self.tables[:DIRTY_TABLES])
            if self.dirty_mib(node) >= self.dirty_goal:
                return

    def size_mib(self, node):
        logs = ("pg_wal", "*bin*", "ib_logfile*", "#innodb_redo")
        said = run("du", "-sm", *("--exclude=" + name for name in logs), cwd=node.data_dir, check=False)
        return int(said.split()[-2])


class Postgres(Workload):
    lab_class = postgres_lab.Lab
    writer_at_address = "writer", "host=%s user=app dbname=postgres" % postgres_lab.VIP
    touch_each_page = "UPDATE {table} SET pad = random()::text WHERE id % 6 = 0;"  # it has seven rows

    def configure(self):
        pass

    def fill(self, manager, node):
        settings = {"shared_buffers": "%dMB" % self.cache_mib, "max_wal_size": "%dMB" % self.log_mib,
                    "checkpoint_timeout": "30min", "max_connections": CONNECTIONS_MAX, "log_checkpoints": "on"}
        if isinstance(manager, Patroni):  # with its default, pg_rewind would lack WAL
            manager.configure({"postgresql": {"parameters": {**settings, "wal_keep_size": "%dMB" % self.log_mib}}})
            wait_for("the new settings", lambda: node.sql("SHOW checkpoint_timeout") == "30min", poll=0.5)
        else:
            for setting in settings.items():
                node.sql("ALTER SYSTEM SET %s = '%s'" % setting)
        manager.restart(node)
        assert node.sql("SHOW max_connections") == str(CONNECTIONS_MAX)
        node.sql("CREATE TABLE ledger (n bigint PRIMARY KEY); CREATE EXTENSION pg_buffercache")
        self.each(node, "CREATE TABLE {table} (id int PRIMARY KEY, k int, c char(120), pad char(60),"
                        " filler char(760) DEFAULT '') WITH (fillfactor = 90);"
                        "INSERT INTO {table} SELECT n, n, '', '' FROM generate_series(1, {rows}) n;"
                        "CREATE INDEX ON {table} (k);", self.tables)
        self.each(node, "ANALYZE {table};", self.tables)

    def login(self, node):
        return "--db-driver=pgsql", "--pgsql-host=" + node.address, "--pgsql-user=app", "--pgsql-db=postgres"

    def checkpoint(self, node):
        node.sql("CHECKPOINT")

    def dirty_mib(self, node):
        return int(node.sql("SELECT count(*) / 128 FROM pg_buffercache WHERE isdirty"))

    def await_replay(self, primary, standby):
        end = primary.sql("SELECT pg_current_wal_flush_lsn()")
        wait_for("the replay", lambda: standby.sql("SELECT pg_last_wal_replay_lsn() >= '%s'" % end) == "t", LIMIT, 0.5)

    def kill_backend(self, node):
        kill_pids(node.sql("SELECT min(pid) FROM pg_stat_activity WHERE usename = 'app'").split())


class MariaDB(Workload):
    lab_class = marialab.Lab
    writer_at_address = "writer-mysql", postgres_lab.VIP, str(marialab.PORT)
    touch_each_page = "UPDATE test.{table} SET pad = rand() WHERE id % 12 = 0;"  # it has about fifteen rows
    kill_backend = None  # the server is one process
    log_size = "innodb_log_file_size"
    appliers = "slave_parallel_threads = 4\n"
    written, wait = "@@gtid_binlog_pos", "MASTER_GTID_WAIT"

    def configure(self):
        """Pages are written when the redo log or the cache needs room, not earlier."""
        for node in self.lab.databases():
            with open(node.dir + "/my.cnf", "a", encoding="ascii") as file:
                file.write("innodb_buffer_pool_size = %dM\n%s = %dM\nmax_connections = %d\ntable_open_cache = 8000\n"
                           "table_definition_cache = 4000\nopen_files_limit = 20000\n"
                           "innodb_max_dirty_pages_pct_lwm = 0\n"
                           "loose_innodb_idle_flush_pct = 0\nbinlog_row_image = MINIMAL\nmax_binlog_size = 128M\n%s"
                           % (self.cache_mib, self.log_size, self.log_mib // 3, CONNECTIONS_MAX, self.appliers))

    def fill(self, manager, node):
        """The standbys get the rows with their clones, so the binary log need not have them."""
        node.sql("CREATE DATABASE test; CREATE TABLE test.ledger (n BIGINT PRIMARY KEY);"
                 "CREATE USER app@'10.77.0.%'; GRANT ALL ON test.* TO app@'10.77.0.%';"
                 "CREATE TABLE test.model (id INT PRIMARY KEY, k INT, c CHAR(120), pad CHAR(60),"
                 " filler BINARY(255) DEFAULT '', filler2 BINARY(255) DEFAULT '', filler3 BINARY(150) DEFAULT '',"
                 " KEY (k));"
                 "CREATE TABLE test.numbers (n INT PRIMARY KEY);"
                 "INSERT INTO test.numbers VALUES " + ",".join("(%d)" % n for n in range(1000)))
        self.each(node, "SET sql_log_bin = OFF; CREATE TABLE test.{table} LIKE test.model;"
                        "INSERT INTO test.{table} (id, k, c, pad) SELECT a.n * 1000 + b.n + 1 AS id, b.n, '', ''"
                        " FROM test.numbers a, test.numbers b WHERE a.n * 1000 < {rows} AND b.n < {rows} ORDER BY id;",
                  self.tables)

    def login(self, node):
        return "--db-driver=mysql", "--mysql-host=" + node.address, "--mysql-user=app", "--mysql-db=test"

    def checkpoint(self, node):
        """InnoDB makes its own, all the time."""

    def dirty_mib(self, node):
        return int(node.sql("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_pages_dirty'").split()[1]) // 64

    def await_replay(self, primary, standby):
        waits = "SELECT %s('%s', 10)" % (self.wait, primary.sql("SELECT " + self.written))
        wait_for("the replay", lambda: standby.sql(waits) == "0", LIMIT, 0.5)


class MySQL(MariaDB):
    lab_class = mysqllab.Lab
    usual_rate = 80  # on two cores, a standby applies only about 140, and no switchover would begin
    log_size = "innodb_redo_log_capacity"
    appliers = "replica_parallel_workers = 4\ninnodb_log_buffer_size = 64M\n"
    written, wait = "@@global.gtid_executed", "WAIT_FOR_EXECUTED_GTID_SET"


WORKLOADS = {"postgres": Postgres, "mariadb": MariaDB, "mysql": MySQL}
