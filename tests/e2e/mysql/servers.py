"""Agents of MariaDB or MySQL, each with a server of its own. The rest of the rig is that of PostgreSQL's agent.

The agents run as user mysql, in a temporary directory, on loopback ports."""

import os
import shutil
import signal
import subprocess

import agents
import mysqls
from agents import processes_in
from expect import LIMIT, kill_pids, wait_for
from harness.selection import databases
from seeds import copy

on_both = databases("mariadb", long=["mysql"])
on_mariadb = databases("mariadb")
on_mysql = databases(long=["mysql"])

USER = "mysql"
CLIENT = ("mariadb", "--no-defaults", "--skip-ssl")
POLL = 0.05  # for conditions that start a client
HEALTH_TIMEOUT_USEC = 5000000  # a busy machine is not a failure; tests of hung servers set their own
MARIADB_OPTIONS = """[mariadb]
log_bin = mysql-bin
log_slave_updates = ON
gtid_strict_mode = ON
binlog_format = ROW
sync_binlog = 1
read_only = ON
skip_slave_start = ON
bind_address = 127.0.0.1
innodb_buffer_pool_size = 64M
innodb_log_file_size = 8M
"""


class Node(agents.Node):
    user = USER

    def __init__(self, world, name):
        super().__init__(world, name)
        self.socket = os.path.join(world.dir, name + ".sock")
        self.bin = None  # a folder of programs in the place of the world's
        self.copy_port = agents.free_port()
        self.options = os.path.join(world.dir, name + ".cnf")
        self.address = "127.0.0.%d" % int(name[-1])  # their server_id is made of it
        with open(self.options, "w", encoding="ascii") as f:
            f.write("!include %s/my.cnf\n[mysqld]\nbind_address = %s\n" % (world.dir, self.address))

    def member(self):
        return {"name": self.name, "address": self.address, "port": self.port}

    def inside(self, *command):
        return ["setpriv", "--reuid", USER, "--regid", USER, "--clear-groups", *command]

    def hello(self, **config):
        return {"type": "hello", "protocol": 1, "service": "test", "node": self.name, "state_dir": self.state,
                "config": {"data_dir": self.data, "user": USER, "port": self.port, "socket": self.socket,
                           "bin_dir": self.bin or self.world.bin, "config_file": self.options,
                           "replication_user": "replicator", "copy_port": self.copy_port,
                           "passfile": self.world.passfile, "health_interval_usec": 200000,
                           "health_timeout_usec": HEALTH_TIMEOUT_USEC, "rise": 1, "fall": 3, "rejoin": "clone",
                           "keep_diverged": True, **config},
                "members": [n.member() for n in self.world.nodes]}

    def sql(self, query, ok=True, user=USER):
        r = subprocess.run([*agents.as_user(user), *CLIENT, "-S", self.socket, "-NBe", query],
                           capture_output=True, text=True, timeout=LIMIT, cwd="/")
        if ok and r.returncode != 0:
            raise AssertionError("%s on %s: %s" % (query, self.name, r.stderr))
        return r.stdout.strip() if r.returncode == 0 else None

    def client(self, statements, user="root"):
        """One that goes on while the test does."""
        client = subprocess.Popen([*CLIENT, "-S", self.socket, "-e", statements], user=user, cwd="/",
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.world.clients.append(client)
        return client

    def lock(self, statement, user="root"):
        """Holds what @statement locks. Returns the number of that connection."""
        def holders():
            question = "SELECT id FROM information_schema.processlist WHERE info = 'SELECT sleep(600)'"
            return set(self.sql(question).split())

        others = holders()
        self.client(statement + "; SELECT sleep(600)", user)
        return wait_for("the lock", lambda: holders() - others, poll=POLL).pop()

    def configure(self, lines):
        with open(self.options, "a", encoding="ascii") as f:
            f.write(lines + "\n")

    def sow(self):
        """Gives it the data of a bootstrap, which takes longer than most tests."""
        copy(self.world.seed, self.data)
        if self.world.is_mysql:
            os.remove(self.data + "/auto.cnf")

    def write_by_hand(self, statement):
        """Into a standby, and past its binary log."""
        unlock = "SET GLOBAL super_read_only = OFF; " if self.world.is_mysql else ""
        self.sql("%sSET sql_log_bin = OFF; %s" % (unlock, statement))

    def written(self):
        gtids = self.sql("SELECT " + ("@@gtid_executed" if self.world.is_mysql else "@@gtid_binlog_pos"))
        return gtids.replace("\\n", "")

    def server(self):
        """Its process, or None."""
        return next(iter(self.processes()), None)

    def processes(self):
        return processes_in(os.path.dirname(self.data), ("mariadbd", "mysqld"))


class World(agents.World):
    user = USER
    make_node = Node

    def __init__(self, program, mysql_bin):
        """@mysql_bin is the folder of MySQL's programs, or empty for MariaDB."""
        self.bin, self.is_mysql = mysql_bin, bool(mysql_bin)
        self.seed = None  # a data directory to copy
        self.server_program = mysql_bin + "/mysqld" if self.is_mysql else "mariadbd"
        self.read_only = "super_read_only = ON" if self.is_mysql else "read_only = ON"
        self.duplicate_error = "failed executing transaction" if self.is_mysql else "Duplicate entry"
        super().__init__(program)
        mysqls.install_library(os.path.dirname(program), self.dir)
        self.clients = []
        self.options = os.path.join(self.dir, "my.cnf")
        with open(self.options, "w", encoding="ascii") as f:
            f.write(mysqls.OPTIONS if self.is_mysql else MARIADB_OPTIONS)
            f.write("tmpdir = %s\n" % self.dir)  # a server that starts removes the tables of others there
        with open(self.passfile, "w", encoding="ascii") as f:
            f.write("it's a \\ secret\n")
        os.chmod(self.passfile, 0o600)

    def close(self):
        for client in self.clients:
            client.kill()
            client.wait()
        for agent in self.agents:
            agent.print("last status: %s" % agent.status())
            agent.end()
        codes = [a.process.returncode for a in self.agents]
        kill_pids(pid for node in self.nodes for pid in node.processes())
        wait_for("the servers' end", lambda: not any(n.processes() for n in self.nodes))
        self.disks.close()
        shutil.rmtree(self.dir)
        assert all(code in (0, -signal.SIGKILL) for code in codes), codes

    def make_seed(self):
        agent = self.nodes[0].start_agent()
        agent.run("bootstrap", 1, seconds=300, method="initdb")
        agent.run("demote", 1, mode="fast")
        return self.nodes[0].data

    # Situations that several tests begin with.

    def primary(self, epoch=1, from_nothing=False):
        """db1, promoted under a hold."""
        node = self.nodes[0]
        if not from_nothing:
            node.sow()
        agent = node.start_agent()
        agent.wait_status(state="absent" if from_nothing else "down")
        agent.run("bootstrap", epoch, method="initdb" if from_nothing else "adopt")
        agent.wait_status(state="running", role="standby")
        agent.hold(epoch)
        done = agent.run("promote", epoch)
        agent.wait_status(state="running", role="primary", writable=True, healthy=True)
        node.sql("CREATE DATABASE test; CREATE TABLE test.t (id int PRIMARY KEY)")
        return node, agent, done

    def standby(self, node, copied=False):
        """Returns its agent when it has all that db1 has."""
        if not copied:
            node.sow()
        agent = node.start_agent()
        agent.wait_status(state="absent" if copied else "down")
        agent.run("clone" if copied else "rejoin", 1, primary=self.nodes[0].member())
        agent.wait_status(state="running", role="standby", streaming=True, upstream="db1", writable=False)
        self.caught_up(self.nodes[0], node)
        return agent

    def pair(self, copied=False):
        """db1 as the master and db-2 as its standby, under epoch 1."""
        one, a1, _ = self.primary()
        a1.run("slots", 1)
        return one, a1, self.nodes[1], self.standby(self.nodes[1], copied)

    def trio(self):
        """The same with db3 as a second standby. Returns the nodes."""
        self.nodes.append(Node(self, "db3"))
        self.pair()
        self.standby(self.nodes[2])
        return self.nodes

    def caught_up(self, one, two):
        written = one.written()
        wait = "WAIT_FOR_EXECUTED_GTID_SET" if self.is_mysql else "MASTER_GTID_WAIT"
        question = "SELECT %s('%s', 1)" % (wait, written)
        wait_for("the standby to have everything", lambda: two.sql(question) == "0", poll=POLL)


def logs(agent):
    return [m["text"] for m in agent.all("log")]


def has_told(agent, words):
    return any(words in text for text in logs(agent))
