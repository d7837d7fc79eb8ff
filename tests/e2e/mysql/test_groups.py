"""The address follows three real servers: of Galera with MariaDB, of Group Replication with MySQL."""

import contextlib
import os
import re
import shutil
import signal

import pytest

import marialab
import mysqllab
import mysqls
from expect import check, equal, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE

LIMIT = 180  # seconds, on a busy machine
POLL = 0.3
OBSERVER = "nobody"  # has no more rights than the manual names
COMMON = """[mysqld]
skip_name_resolve = ON
innodb_buffer_pool_size = 32M
general_log = ON
general_log_file = {node.socket_dir}/statements
log_error = {node.socket_dir}/server.err
"""
GALERA = """innodb_log_file_size = 8M
binlog_format = ROW
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = "gcache.size=8M"
wsrep_cluster_address = gcomm://10.77.0.11,10.77.0.12,10.77.0.13
wsrep_node_address = {node.address}
wsrep_node_name = {node.name}
"""
GROUP = mysqllab.SMALL + """mysqlx = OFF
server_id = {number}
report_host = {node.address}
gtid_mode = ON
enforce_gtid_consistency = ON
plugin_load_add = group_replication.so;auth_socket.so
loose_group_replication_group_name = 7a1b3c5d-0000-4000-8000-000000000001
loose_group_replication_communication_stack = XCOM
loose_group_replication_local_address = {node.address}:33061
loose_group_replication_group_seeds = 10.77.0.11:33061,10.77.0.12:33061,10.77.0.13:33061
loose_group_replication_start_on_boot = OFF
"""


class Node(marialab.Node):
    def client(self, statement):
        return ["mariadb", "--no-defaults", "--skip-ssl", "-u", "root", "-S", self.socket, "-NBe", statement]

    def launch(self, *options):
        self.process = self.start_server(*options).process
        wait_for("the server of " + self.name, lambda: self.sql("SELECT 1", check=False) == "1", LIMIT, POLL)

    def kill_server(self):
        self.process.kill()
        self.process.wait()


class Cluster(marialab.Lab):
    """The servers are set up and started by the test, as by their administrator."""

    make_node = Node

    def __init__(self, build):
        super().__init__(build=build, profile="cloud")
        self.nodes = {"db%d" % n: Node(self, "db%d" % n, n, False) for n in (1, 2, 3)}
        self.db1 = self.nodes["db1"]
        for number, node in enumerate(self.databases(), 1):
            node.options = (COMMON + self.options).format(node=node, number=number)

    def databases(self):
        return list(self.nodes.values())

    def others(self, node):
        return [other for other in self.databases() if other is not node]

    def database(self, node):
        return '  mysql_cluster { socket = "%s/s"  user = "%s" }\n' % (node.socket_dir, OBSERVER)

    def make_pair(self):
        self.found()
        self.db1.sql("CREATE DATABASE IF NOT EXISTS test; CREATE TABLE test.ledger (n BIGINT PRIMARY KEY);"
                     " CREATE USER app; GRANT ALL ON test.* TO app")
        self.wait_for_words("Access denied for user '%s'" % OBSERVER)
        equal(self.holders(), [], "who has the address before anything is known")
        self.db1.sql(self.account)
        for node in self.others(self.db1):
            self.join(node)
        self.writer = self._follow(marialab.Writer, self.client, "writer-mysql", "-i", "50", "-t", "1000",
                                   marialab.VIP, str(marialab.PORT))

    def holders(self):
        return [node for node in self.databases() if node.has_address()]

    def epoch(self):
        return self.db1.ctl_json("status")["services"][0]["epoch"]

    def wait_for_words(self, words):
        wait_for("status to say: " + words, lambda: words in self.db1.ctl("status", check=False), LIMIT, POLL)

    def wait_served(self, by):
        """Until one of these has the address, alone, and the client writes."""
        wait_for("the address to move", lambda: self.holders() in ([node] for node in by), LIMIT, POLL)
        since = now()
        wait_for("a write", lambda: self.writer.last_ack() > since, LIMIT, POLL)
        return self.holders()[0]

    def wait_whole(self):
        self.wait_for_words("No fault is known")
        return self.wait_served(self.databases())

    def check_observer(self):
        """It has only read, according to the servers' own logs of all statements."""
        for node in self.databases():
            users, verbs = {}, set()
            with open(node.socket_dir + "/statements", encoding="utf-8", errors="replace") as file:
                for log in file.read().split("started with:"):
                    users.clear()
                    for number, kind, word in re.findall(r"(\d+) (Connect|Query)\t(\w+)", log):
                        if kind == "Connect":
                            users[number] = word
                        elif users.get(number) == OBSERVER:
                            verbs.add(word)
            equal(verbs - {"SELECT"}, {"SHOW"}, "statements on " + node.name)

    def restore(self):
        """The servers that a test has started stay."""
        self.wait_whole()
        self.check_observer()

    def keep_logs(self, test=""):
        super().keep_logs(test)
        print(run("tail", "-n", "30", *(node.socket_dir + "/server.err" for node in self.databases()), check=False))


class Galera(Cluster):
    options = GALERA
    account = "CREATE USER %s@localhost IDENTIFIED VIA unix_socket" % OBSERVER
    port = 4567
    minority = "not in Galera's primary component"

    def found(self):
        for node in self.databases():
            os.mkdir(node.data_dir)
            shutil.chown(node.data_dir, "mysql")
        run(*self.db1.inside(*marialab.AS_MYSQL, "mariadb-install-db", "--defaults-file=%s/my.cnf" % self.db1.dir,
                             "--datadir=" + self.db1.data_dir, "--skip-test-db"), cwd="/", timeout=LIMIT)
        self.db1.launch("--wsrep-new-cluster")

    def join(self, node):
        node.launch()


class Group(Cluster):
    options = GROUP
    account = ("CREATE USER {0}@localhost IDENTIFIED WITH auth_socket;"
               " GRANT SELECT ON performance_schema.replication_group_members TO {0}@localhost").format(OBSERVER)
    port = 33061
    minority = "cannot reach a majority"

    @property
    def server(self):
        return mysqls.programs() + "/mysqld"

    def found(self):
        run(*self.db1.inside(*self.db1.server("--initialize-insecure", "--general-log=OFF")), cwd="/", timeout=LIMIT)
        os.unlink(self.db1.data_dir + "/auto.cnf")  # each makes its own UUID
        for node in self.others(self.db1):
            run("cp", "-a", self.db1.data_dir, node.data_dir)
        self.db1.launch()
        self.db1.sql("SET GLOBAL group_replication_bootstrap_group = ON; START GROUP_REPLICATION;"
                     " SET GLOBAL group_replication_bootstrap_group = OFF")
        wait_for("the first primary", self.db1.is_primary, LIMIT, POLL)
        self.db1.sql("CREATE USER recovery; GRANT REPLICATION SLAVE, CONNECTION_ADMIN ON *.* TO recovery")

    def join(self, node):
        node.launch()
        run(*node.client("START GROUP_REPLICATION USER = 'recovery'"), timeout=LIMIT)


@shared_lab
def lab(build, mysql_bin):
    with (Group if mysql_bin else Galera)(build) as made:
        yield made.start_pair()


@databases(long=["mysql"])
def test_address_follows_the_elected_primary(lab):
    target = lab.others(lab.wait_whole())[-1]
    for command in (["switchover"], ["failover", "--yes"]):
        answer = target.ctl(*command, SERVICE, "--to", target.name, check=False)
        check("read-only member" in answer, answer)
    since = now()
    target.sql("SELECT group_replication_set_as_primary('%s')" % target.sql("SELECT @@server_uuid"))
    lab.wait_served([target])
    print("outage %.1f s" % lab.writer.outage(since))


@databases(long=["mariadb"])
def test_switchover_moves_the_address(lab):
    target = lab.others(lab.wait_whole())[-1]
    since = now()
    target.ctl("switchover", SERVICE, "--to", target.name)
    lab.wait_served([target])
    print("outage %.1f s" % lab.writer.outage(since))


@databases("mariadb")
def test_node_under_maintenance_gives_way(lab):
    for name, on, off in (("wsrep_desync", "ON", "OFF"), ("wsrep_reject_queries", "ALL", "NONE"),
                          ("read_only", "ON", "OFF")):
        old = lab.wait_whole()
        old.sql("SET GLOBAL %s = %s" % (name, on))
        lab.wait_served(lab.others(old))
        old.sql("SET GLOBAL %s = %s" % (name, off))


@databases(long=["mariadb"])
def test_a_read_only_galera_node_is_no_standby(lab):
    others = lab.others(lab.wait_whole())
    for node in others:
        node.sql("SET GLOBAL read_only = ON")
    lab.wait_for_words("[cannot_fail_over]")
    others[0].sql("SET GLOBAL read_only = OFF")
    lab.wait_whole()  # the other one is read-only on purpose, which is no fault
    others[1].sql("SET GLOBAL read_only = OFF")


@databases(long=["mariadb", "mysql"])
def test_without_a_primary_nobody_has_the_address(lab):
    lab.wait_whole()
    writable = [node for node in lab.databases() if node.is_primary()]
    for node in writable:
        node.sql("SET GLOBAL read_only = ON")
    wait_for("three reasons", lambda: lab.db1.ctl("why-not", SERVICE, check=False).count("read-only member") == 3,
             LIMIT, POLL)
    wait_for("the address to go", lambda: not lab.holders(), LIMIT, POLL)
    for node in writable:
        node.sql("SET GLOBAL read_only = OFF")


@databases(long=["mariadb", "mysql"])
def test_new_observer_or_connection_moves_nothing(lab):
    holder, epoch = lab.wait_whole(), lab.epoch()

    def connection():
        return holder.sql("SELECT coalesce(max(id), '') FROM information_schema.processlist WHERE user = '%s'" %
                          OBSERVER)
    for end in (lambda: holder.sql("KILL " + connection()), lambda: kill_pids(holder.processes("agent")),
                lambda: kill_pids(holder.processes("executor"))):
        before = connection()
        end()
        wait_for("a new connection", lambda: connection() not in ("", before), LIMIT, POLL)
        lab.wait_whole()
    equal(lab.epoch(), epoch, "the epoch")


@databases(long=["mariadb", "mysql"])
def test_all_servers_name_the_same_group(lab):
    def ids():
        found = {node.get("group_id") for node in lab.db1.ctl_json("status")["services"][0]["nodes"]}
        return None not in found and found

    equal(len(wait_for("their ids", ids, LIMIT, POLL)), 1)


@databases("mariadb")
@pytest.mark.spoils_lab
def test_server_that_is_bootstrapped_a_second_time_is_named(lab):
    stray = lab.others(lab.wait_whole())[-1]
    stray.process.terminate()
    stray.process.wait(LIMIT)
    run("sed", "-i", "s/safe_to_bootstrap: 0/safe_to_bootstrap: 1/", stray.data_dir + "/grastate.dat")
    with dropping(stray, "tcp dport %d" % lab.port):
        stray.launch("--wsrep-new-cluster")
        lab.wait_for_words("belong to two separate clusters")


@contextlib.contextmanager
def dropping(node, *matches):
    rules = "".join("; add rule ip cut %s %s drop" % (hook, match) for hook in ("input", "output") for match in matches)
    run(*node.inside("nft", "add table ip cut; add chain ip cut input { type filter hook input priority 0; };"
                     " add chain ip cut output { type filter hook output priority 0; };"
                     " add rule ip cut input iif lo accept; add rule ip cut output oif lo accept" + rules))
    yield
    run(*node.inside("nft", "delete table ip cut"))


@databases("mariadb", long=["mysql"])
def test_lost_lease_leaves_the_server_alone(lab):
    """Only failoverd is cut off."""
    old = lab.wait_whole()
    ports = "{ %d, %d }" % (lab.port, marialab.PORT)
    with dropping(old, "tcp sport != %s tcp dport != %s" % (ports, ports)):
        wait_for("the address to go", lambda: not old.has_address(), LIMIT, POLL)
        wait_for("the end of the lease", lambda: lab.master() != old.name, LIMIT, POLL)
    lab.wait_whole()
    check(old.process.poll() is None and old.is_primary(), "the server was closed")


@databases(long=["mariadb", "mysql"])
def test_killed_server_loses_the_address_for_good(lab):
    old = lab.wait_whole()
    since = now()
    old.kill_server()
    wait_for("the cluster to go on", lambda: any(not node.sql("REPLACE INTO test.ledger VALUES (0)", check=False)
                                                 for node in lab.others(old)), LIMIT, POLL)
    own = now() - since
    new = lab.wait_served(lab.others(old))
    print("outage %.1f s; the cluster itself took %.1f s" % (lab.writer.outage(since), own))
    equal(old.database_pids(), [], "servers that were started")
    if isinstance(lab, Galera):  # a donor would give way
        old.launch("--wsrep-sst-donor=" + next(node.name for node in lab.others(old) if node is not new))
    else:
        lab.join(old)
    check(lab.wait_whole() is new, "the address has moved again")


@databases(long=["mariadb", "mysql"])
def test_hung_server_loses_the_address(lab):
    old = lab.wait_whole()
    old.process.send_signal(signal.SIGSTOP)
    wait_for("the address to go", lambda: not old.has_address(), LIMIT, POLL)
    old.process.send_signal(signal.SIGCONT)
    lab.wait_whole()


@pytest.mark.own_lab
@databases("mariadb", "mysql")
def test_server_in_a_minority_loses_the_address(lab):
    """Only the database is cut off: its failoverd could renew the lease for ever. It is not waited for afterwards."""
    old = lab.wait_whole()
    since = now()
    with dropping(old, "tcp sport %d" % lab.port, "tcp dport %d" % lab.port):
        new = lab.wait_served(lab.others(old))
        lab.wait_for_words(lab.minority)
        print("outage %.1f s" % lab.writer.outage(since))
        acknowledged = {str(n) for n, _ in lab.writer.acks()}
        equal(acknowledged - set(new.sql("SELECT n FROM test.ledger").split()), set(), "missing writes")
    lab.check_observer()


@databases("mariadb", long=["mysql"])
def test_observer_has_only_read(lab):
    """restore() checks the same after the other tests."""
    lab.check_observer()
