"""Incidents of MariaDB and MySQL; see incidents.py."""

import contextlib
import ctypes
import json
import os

import pytest

from databases import lab_class  # noqa: F401
from expect import check, equal, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE
from monitoring.incidents import POLL, added, get, live_through, table, wait_commits_wait, wait_quiet
from pairlab import firewall
from synclab import wait_until_told

# Under sync, an idle master proves its commits again only when a client commits.
pytestmark = [pytest.mark.needs("curl"), pytest.mark.asynchronous]


@shared_lab
def lab(build, lab_class):  # noqa: F811
    with lab_class(build=build, profile="cloud") as lab:
        yield lab.start_pair()


@contextlib.contextmanager
def locked(node, statement):
    """By a session that sleeps."""
    sleeper = "SELECT id FROM information_schema.processlist WHERE info LIKE 'DO sleep%'"
    node.lab.follow_program(node.namespace, *node.client(statement + "; DO sleep(600)"))
    session = wait_for("the lock", lambda: node.sql(sleeper), poll=POLL)
    yield
    node.sql("KILL " + session)


@contextlib.contextmanager
def thread_stopped(node, state):
    """The one thread of the server that is in this state. A signal would stop them all."""
    seize, interrupt, detach, all_children = 0x4206, 0x4207, 17, 0x40000000
    question = ("SELECT thread_os_id FROM performance_schema.threads WHERE processlist_state LIKE '%s'"
                if node.is_mysql else "SELECT tid FROM information_schema.processlist WHERE state LIKE '%s'")
    thread = int(wait_for("the thread", lambda: node.sql(question % state), poll=POLL))

    def ptrace(request):
        check(ctypes.CDLL(None).ptrace(request, thread, None, None) == 0, "ptrace(%#x)" % request)

    ptrace(seize)
    ptrace(interrupt)
    os.waitpid(thread, all_children)
    try:
        yield
    finally:
        ptrace(detach)


def change_source(standby, option, value):
    change = "CHANGE REPLICATION SOURCE TO source" if standby.is_mysql else "CHANGE MASTER TO master"
    standby.sql("STOP REPLICA; %s_%s = %s; START REPLICA" % (change, option, value))


@contextlib.contextmanager
def patient(standby):
    """With the servers' own default, the receiver does not give up a silent connection for a minute."""
    def set_timeout(seconds):
        standby.sql("SET GLOBAL %s_net_timeout = %d" % ("replica" if standby.is_mysql else "slave", seconds))
        change_source(standby, "heartbeat_period", 1)

    set_timeout(60)
    wait_quiet(standby)
    yield
    set_timeout(4)


def evidence(node, kind):
    return next(e["state"] for e in json.loads(get(node, "/v1/status"))["evidence"] if e["kind"] == kind)


def standbys_options_have_a_typo(lab, master, standby):
    with added(standby.dir + "/my.cnf", after="innodb_bufer_pool_size = 1G\n"):
        yield


def masters_plugin_is_missing(lab, master, standby):
    with added(master.dir + "/my.cnf", after="plugin_load_add = not_installed.so\n"):
        yield


def master_has_a_global_read_lock(lab, master, standby):
    with locked(master, "FLUSH TABLES WITH READ LOCK"):
        yield
        wait_commits_wait(master, "lock")


def replication_privilege_is_revoked(lab, master, standby):
    account = "failoverd@'%s'" % standby.address
    master.sql("REVOKE REPLICATION SLAVE ON *.* FROM " + account)
    yield
    master.sql("GRANT REPLICATION SLAVE ON *.* TO " + account)


def table_of_the_test_write_is_missing(lab, master, standby):
    master.sql("SET sql_log_bin = OFF; RENAME TABLE failoverd.masterships TO failoverd.aside")
    yield
    status = master.ctl("status", check=False)
    check("failoverctl grants" in status and "commit_fails" not in status, status)
    master.sql("SET sql_log_bin = OFF; RENAME TABLE failoverd.aside TO failoverd.masterships")


def applier_waits_for_a_lock(lab, master, standby):
    with locked(standby, "LOCK TABLES test.ledger READ"):
        master.sql("INSERT INTO test.ledger (n) VALUES (1)")
        yield


def applier_is_stopped(lab, master, standby):
    standby.sql("STOP REPLICA SQL_THREAD")
    yield
    standby.sql("START REPLICA SQL_THREAD")


def standbys_port_is_closed(lab, master, standby):
    firewall(standby, "input tcp dport 3306 drop")
    yield
    firewall(standby)


def standby_is_delayed(lab, master, standby):
    change_source(standby, "delay", 3600)
    master.sql("INSERT INTO test.ledger (n) VALUES (2)")
    yield
    change_source(standby, "delay", 0)


def sender_of_an_idle_pair_hangs(lab, master, standby):
    with patient(standby), thread_stopped(master, "% has sent all binlog %"):
        yield


def receiver_of_an_idle_pair_hangs(lab, master, standby):
    with thread_stopped(standby, "Waiting for % to send event"):
        yield


def idle_masters_packets_are_lost(lab, master, standby):
    firewall(standby, "input ip saddr %s tcp sport 3306 drop" % master.address)
    yield
    firewall(standby)


def idle_standbys_packets_are_lost(lab, master, standby):
    """The master's heartbeats stop too, because TCP gets no acknowledgement for them."""
    with patient(standby):
        firewall(master, "input ip saddr %s tcp dport 3306 drop" % standby.address)
        yield
        firewall(master)


def standby_filters_a_database(lab, master, standby):
    change = ("CHANGE REPLICATION FILTER replicate_ignore_db = (%s)" if standby.is_mysql else
              "SET GLOBAL replicate_ignore_db = '%s'")
    standby.sql("STOP REPLICA; %s; START REPLICA" % (change % "shop"))

    def entry():
        nodes = json.loads(get(master, "/v1/status"))["services"][0]["nodes"]
        return next(node for node in nodes if node["node"] == standby.name)

    found = wait_for("the filter", lambda: (e := entry())["streaming"] and not e["healthy"] and e, poll=POLL)
    equal(found["conditions"], [], "it is not just rejoining")
    yield
    standby.sql("STOP REPLICA; %s; START REPLICA" % (change % ""))
    said = wait_for("the end of the rejoin that STOP REPLICA may have caused", poll=POLL, condition=lambda: (
        "is being repaired" not in (answer := standby.ctl("restart", SERVICE, check=False)) and answer))
    check("has restarted, but is unhealthy: it has replicated through a filter" in said, said)
    standby.ctl("clone", SERVICE)


def binary_log_filters_a_database(lab, master, standby):
    with added(standby.dir + "/my.cnf", after="binlog_ignore_db = shop\n"):
        standby.ctl("restart", SERVICE)
    yield
    check("Binlog_Ignore_DB" in master.ctl("status", check=False), "the filter is not named")
    standby.ctl("restart", SERVICE)


def standby_has_other_settings(lab, master, standby):
    """Its higher max_allowed_packet harms nobody."""
    others = ["default_time_zone = '+09:00'", "sql_mode = ''", "max_connections = 20", "max_allowed_packet = 1G"]
    with added(standby.dir + "/my.cnf", after="".join(line + "\n" for line in others)):
        standby.ctl("restart", SERVICE)
    wait_until_told(lab.witness, "from the master's: time_zone, max_connections, sql_mode", "status")
    yield
    said = standby.ctl("preflight", SERVICE, check=False)
    check('max_connections is "20" here' in said and "at 21:00 in January" in said, said)
    standby.ctl("restart", SERVICE)


INCIDENTS = [
    (standby_has_other_settings, "database_warning"),
    (standbys_options_have_a_typo, "settings_invalid"),
    (master_has_a_global_read_lock, "commits_blocked"),
    pytest.param(masters_plugin_is_missing, "settings_invalid", marks=pytest.mark.long),
    pytest.param(replication_privilege_is_revoked, "credentials_fail", marks=pytest.mark.long),
    pytest.param(table_of_the_test_write_is_missing, "evidence_missing", marks=pytest.mark.long),
    pytest.param(applier_waits_for_a_lock, "replay_stalled", marks=pytest.mark.long),
    pytest.param(applier_is_stopped, "replay_stalled", marks=pytest.mark.long),
    pytest.param(standbys_port_is_closed, "standby_closed", marks=pytest.mark.long),
    pytest.param(standby_is_delayed, "cannot_fail_over", marks=pytest.mark.long),
    pytest.param(sender_of_an_idle_pair_hangs, "standby_stalled", marks=pytest.mark.long),
    pytest.param(receiver_of_an_idle_pair_hangs, "standby_stalled", marks=pytest.mark.long),
    pytest.param(idle_masters_packets_are_lost, "not_streaming", marks=pytest.mark.long),
    pytest.param(idle_standbys_packets_are_lost, "standby_stalled", marks=pytest.mark.long),
    pytest.param(standby_filters_a_database, "database_unhealthy", marks=pytest.mark.long),
    pytest.param(binary_log_filters_a_database, "database_warning", marks=pytest.mark.long),
]


@table(INCIDENTS)
@databases("mariadb", long=["mysql"])
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)


@databases(long=["mariadb"])
def test_firewall_in_front_of_the_copy_port_is_named(lab):
    master, standby = lab.wait_whole()
    firewall(standby, "input tcp dport 4444 drop")
    wait_until_told(master, "block port 4444 (copy_port) of " + standby.name, "status")
    firewall(standby)
    wait_quiet(master)


@databases(long=["mariadb", "mysql"])
def test_standby_without_heartbeats_is_unproved(lab):
    master, standby = lab.wait_whole()
    change_source(standby, "heartbeat_period", 0)
    standby.sql("SET GLOBAL %s_net_timeout = 60; STOP REPLICA; START REPLICA"
                % ("replica" if standby.is_mysql else "slave"))
    wait_for("no proof", lambda: evidence(master, "receiver") == "unproved", poll=POLL)
    standby.ctl("restart", SERVICE)
    wait_quiet(master)
    equal(evidence(master, "receiver"), "passed")


@databases(long=["mariadb"])
def test_another_node_shows_every_finding(lab):
    master, standby = lab.wait_whole()
    as_root = ("mariadb", "--no-defaults", "--skip-ssl", "-S", master.socket, "-e")
    run(*as_root, "REVOKE GRANT OPTION ON *.* FROM mysql@localhost; CREATE USER boss; GRANT ALL ON *.* TO boss")
    master.sql("CREATE DATABASE old; CREATE TABLE old.t (n int) ENGINE = MyISAM")

    def findings():
        nodes = standby.ctl_json("status")["services"][0]["nodes"]
        return [(node["node"], one["code"], one["note"]) for node in nodes for one in node.get("findings", [])]

    wanted = [(master.name, "table_engines", False), (master.name, "privileged_accounts", True)]
    wait_for("both findings", lambda: findings() == wanted, poll=POLL)
    said = standby.ctl("status", check=False)
    check(said.count("old.t") == 1 and "boss" in said and "(privileged_accounts)" in said, said)
    run(*as_root, "DROP USER boss; DROP DATABASE old; GRANT GRANT OPTION ON *.* TO mysql@localhost")
    wait_for("no finding", lambda: not findings(), poll=POLL)
