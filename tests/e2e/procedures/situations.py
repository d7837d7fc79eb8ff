"""Where each procedure begins, and what must hold at its end. One lab serves many runs: begin(), the command, end()."""

import contextlib
import os
import shutil
from pathlib import Path

import pytest

from expect import run, wait_for
from lab import PORT, SERVICE, VIP
from major.majorlab import MajorLab, all_programs
from observer import unused_numbers
from pairlab import exit_of, fit_pair, reported
from postgres.test_disasters import UPSTREAM, Site, wait_for_row
from postgres.test_restore import as_postgres, pg_ctl, stop_in_a_pause
from procedures.commands import problems_of, service_of, status_of
from synclab import wait_for_writes, wait_protected

LONG_LEASE = "  ttl = 20s\n"  # no master may change by itself on a busy machine


class Situation:
    databases = ("postgres",)
    lease = LONG_LEASE
    may_act_again = False  # when the repetition finds the work done
    changes = range(1, 100)  # at which the command is killed, until it ends before one

    def __init__(self, lab):
        self.lab = lab

    @classmethod
    @contextlib.contextmanager
    def made(cls, build, lab_class):
        with lab_class(build=build, profile="cloud", extra=cls.lease + "  replication = sync\n") as lab:
            yield cls(lab.start_pair())

    def keep_logs(self, test):
        self.lab.keep_logs(test)

    def wait_for_no_problem(self):
        for node in self.lab.databases():
            wait_for("the problems to end on " + node.name, poll=0.2, condition=lambda: not [
                p for p in problems_of(node) if p["service"] and
                (p["severity"] != "notice" or p["code"].startswith("procedure_"))])


class Pair(Situation):
    """A healthy pair with a client. The command runs on the master, if it can."""
    databases = ("postgres", "mariadb")

    def begin(self, command):
        """Returns the node for the command."""
        self.master, self.standby = fit_pair(self.lab)
        wait_protected(self.master)
        self.writer = self.lab.write_by_address(unused_numbers(), patience_msec=30000)
        wait_for_writes(self.writer)
        return self.master if exit_of(self.master, *command.split(), "--dry-run")[0] == 0 else self.standby

    def end(self):
        assert fit_pair(self.lab)[0] is self.master
        self.check_commits()

    def check_commits(self):
        wait_for_writes(self.writer)
        self.writer.stop()
        assert self.lab.missing(self.writer.acks()) == []
        self.wait_for_no_problem()


class Removal(Pair):
    lease = "  ttl = 6s\n"  # the service comes back only when the old lease has expired

    def begin(self, command):
        if service_of(self.lab.db1).get("removed"):
            run("ip", "-n", self.master.namespace, "addr", "del", VIP + "/32", "dev", "eth0")
            self.master.configure()
            self.master.ctl("bootstrap", SERVICE, "--adopt", "--yes")
        return super().begin(command)

    def end(self):
        service = service_of(self.master)
        assert service["removed"] and not service["paused"]
        assert "failoverd" not in run(*self.master.inside("nft", "list", "tables"))
        if self.master.user == "mysql":
            assert "until failoverctl remove" in Path(self.master.dir, "my.cnf").read_text()
        else:
            assert not Path(self.master.data_dir, "failoverd.replication.conf").exists()
        self.check_commits()


class Backup(Situation):
    """The master is stopped in a pause, and has the files of a backup."""
    may_act_again = True  # that is how an operator tries another target

    def begin(self, command):
        node = self.master = fit_pair(self.lab)[0]
        self.kept, undone = unused_numbers(), unused_numbers()
        node.sql("INSERT INTO ledger VALUES (%d)" % self.kept)
        as_postgres(node, self.lab.bin + "/pg_basebackup", "-h", node.socket_dir, "-c", "fast", "-N", "-D", "backup")
        node.sql("INSERT INTO ledger VALUES (%d)" % undone)
        stop_in_a_pause(node)
        wait_for("the stop to be seen", lambda: reported(node, node).get("database") == "down", poll=0.1)
        shutil.rmtree(node.data_dir)
        os.rename(os.path.dirname(node.data_dir) + "/backup", node.data_dir)
        with open(node.data_dir + "/postgresql.auto.conf", "a", encoding="ascii") as file:
            file.write("restore_command = 'false'\nrecovery_target = 'immediate'\n")
        as_postgres(node, "touch", node.data_dir + "/recovery.signal")
        return node

    def end(self):
        assert self.master.sql("SELECT pg_get_wal_replay_pause_state()") == "paused" and not self.master.has_address()
        self.master.ctl("restore", SERVICE, "--open", "--yes")
        self.check_open()

    def check_open(self):
        assert not service_of(self.master)["paused"]
        assert fit_pair(self.lab)[0] is self.master
        for node in self.lab.databases():
            assert node.sql("SELECT max(n) FROM ledger") == str(self.kept)
        self.wait_for_no_problem()


class Recovered(Backup):
    may_act_again = False

    def begin(self, command):
        super().begin(command).ctl("restore", SERVICE)
        return self.master

    end = Backup.check_open


class Empty(Situation):
    """A new cluster, without a database."""

    @classmethod
    @contextlib.contextmanager
    def made(cls, build, _):
        with Site(build=build, profile="cloud", extra=LONG_LEASE) as lab:
            yield cls(lab)

    def begin(self, command):
        nodes = self.lab.nodes.values()
        for node in nodes:
            node.die()
        for node in nodes:
            for folder in node.dir + "/lib", node.data_dir, node.socket_dir:
                shutil.rmtree(folder, ignore_errors=True)
            run(*node.inside("nft", "flush", "ruleset"))
            run("ip", "-n", node.namespace, "link", "set", "eth0", "up")
            node.configure()
        self.furnish(self.lab.db1)
        for node in nodes:
            node.boot()
        for node in nodes:
            wait_for("the cluster", lambda: status_of(node)["raft"]["current"], poll=0.1)
        return self.lab.db1

    def furnish(self, node):
        """Before failoverd starts."""

    def end(self):
        service = service_of(self.lab.db1)
        assert (service["holder"], service["epoch"] > 0, self.lab.db1.has_address()) == ("db1", True, True)
        self.check_data()
        assert not problems_of(self.lab.db1, "procedure_")

    def check_data(self):
        assert self.lab.db1.is_primary()


class Stopped(Empty):
    """db1 has a database from before failoverd."""

    def start(self, node):
        pg_ctl(node, "-o", "-p %d -k %s" % (PORT, node.socket_dir), "start")

    def furnish(self, node):
        original = node.data_dir + ".original"
        if not os.path.exists(original):
            as_postgres(node, self.lab.bin + "/initdb", "-N", "-A", "trust", "-D", node.data_dir)
            self.start(node)
            node.sql("CREATE TABLE ledger AS SELECT 1 AS n")
            pg_ctl(node, "stop")
            os.rename(node.data_dir, original)
        run("cp", "-a", original, node.data_dir)

    def check_data(self):
        assert self.lab.db1.is_primary() and self.lab.db1.sql("SELECT n FROM ledger") == "1"


class Running(Stopped):
    """It serves, with settings that need a restart."""

    def furnish(self, node):
        super().furnish(node)
        self.start(node)


class Upstream(Empty):
    """A server elsewhere is to be followed."""

    def __init__(self, lab):
        super().__init__(lab)
        lab.configure('upstream = "host=%s port=%d"' % (UPSTREAM, PORT))
        lab.start_upstream()

    def check_data(self):
        row = unused_numbers()
        self.lab.upstream_sql("INSERT INTO ledger VALUES (%d)" % row)
        wait_for_row(row, self.lab.db1)
        assert not self.lab.db1.is_primary()


class CopyOfUpstream(Upstream):
    def furnish(self, node):
        self.lab.as_postgres("pg_basebackup", "-h", self.lab.home, "-p", str(PORT), "-c", "fast", "-N", "-D",
                             node.data_dir)


class Upgrade(Pair):
    """Each run needs a new lab, because an upgrade cannot be repeated."""
    databases = ("postgres",)
    # The survey, the order, and one that never comes. major/test_faults.py kills the command at each later moment.
    changes = (2, 4, 100)

    def __init__(self, build, labs):
        super().__init__(None)
        self.build, self.labs = build, labs

    @staticmethod
    def fetch():
        return all_programs((15, 18))

    @classmethod
    @contextlib.contextmanager
    def made(cls, build, _):
        with contextlib.ExitStack() as labs:
            yield cls(build, labs)

    def begin(self, command):
        self.labs.close()
        self.lab = self.labs.enter_context(MajorLab(self.build, self.fetch()))
        self.master = self.lab.start_pair().db1
        self.writer = self.lab.write_by_address(unused_numbers(), patience_msec=30000)
        wait_for_writes(self.writer)
        return self.master

    def end(self):
        super().end()
        record = self.lab.record()
        assert (record["id"], record["version"], record["linked"], self.master.major()) == (1, 18, ["db2"], 18)


# The procedures that do not begin with a healthy pair.
SITUATIONS = {
    "bootstrap orders --initdb": Empty,
    "bootstrap orders --adopt": Stopped,
    "bootstrap orders --adopt --restart": Running,
    "bootstrap orders --standby": Upstream,
    "bootstrap orders --standby --adopt": CopyOfUpstream,
    "restore orders": Backup,
    "restore orders --open": Recovered,
    "remove orders": Removal,
    "upgrade orders --to 18": Upgrade,
}
# Each procedure whose record no member keeps has a test of its own that kills it, named here as "FILE::TEST".
# commands.with_shim() works on booted machines too.
LOCAL_TESTS = {
    "setup": "tests/machines/test_setup.py::test_three_databases_become_strict_although_each_step_is_killed",
    "add orders": "tests/machines/test_growing.py::test_a_cluster_made_by_hand_gets_a_second_database_and_a_node",
    "member invite NAME ADDRESS":
        "tests/machines/test_growing.py::test_a_node_is_added_although_each_step_is_interrupted",
    "member replace NAME": "tests/machines/test_growing.py::test_a_dead_master_and_a_dead_witness_are_replaced",
    "from-patroni": "tests/machines/test_patroni.py::test_commands_that_are_killed_at_each_step_end_the_same",
    "to-patroni": "tests/machines/test_patroni.py::test_commands_that_are_killed_at_each_step_end_the_same",
    "secede orders": "tests/e2e/procedures/test_killed.py::test_a_secession_is_continued_only_once_it_has_happened",
    "member remove NAME": "tests/e2e/security/test_tls_members.py::test_a_killed_removal_revokes_when_it_is_repeated",
    "maintenance begin": "tests/e2e/procedures/test_killed.py::test_a_node_is_emptied_and_given_back",
    "maintenance end": "tests/e2e/procedures/test_killed.py::test_a_node_is_emptied_and_given_back",
    "drain": "tests/e2e/procedures/test_killed.py::test_a_node_is_emptied_and_given_back",
    "settings orders": "tests/e2e/procedures/test_killed.py::test_settings_reach_all_nodes",
    "upgrade orders --remove-old": "tests/e2e/procedures/test_killed.py::test_old_files_are_removed",
    "drill orders": "tests/e2e/failover/test_drill.py::test_isolation_spares_ssh_and_ends_though_everything_is_killed",
}


def situation_of(command):
    return SITUATIONS.get(command, Pair)


def cases(commands):
    """Values for "database", "situation_class" and "command". Those that can share a lab follow each other."""
    for database, packages in ("postgres", ["postgresql-common"]), ("mariadb", ["mariadb-server", "mariadb-backup"]):
        marks = [getattr(pytest.mark, database), pytest.mark.needs(*packages)]
        for command in sorted(commands, key=lambda c: situation_of(c).__name__):
            if database in situation_of(command).databases:
                name = "_".join(word.strip("-") for word in command.split() if word != SERVICE)
                yield pytest.param(database, situation_of(command), command, marks=marks, id=database + "-" + name)
