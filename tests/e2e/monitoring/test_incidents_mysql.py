"""Incidents of MariaDB and MySQL; see incidents.py."""

import contextlib

import pytest

from databases import lab_class  # noqa: F401
from expect import check, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from monitoring.incidents import POLL, added, live_through, table, wait_commits_wait

pytestmark = pytest.mark.needs("curl")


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


INCIDENTS = [
    (standbys_options_have_a_typo, "settings_invalid"),
    (master_has_a_global_read_lock, "commits_blocked"),
    pytest.param(masters_plugin_is_missing, "settings_invalid", marks=pytest.mark.long),
    pytest.param(replication_privilege_is_revoked, "credentials_fail", marks=pytest.mark.long),
    pytest.param(table_of_the_test_write_is_missing, "evidence_missing", marks=pytest.mark.long),
    pytest.param(applier_waits_for_a_lock, "replay_stalled", marks=pytest.mark.long),
    pytest.param(applier_is_stopped, "replay_stalled", marks=pytest.mark.long),
]


@table(INCIDENTS)
@databases("mariadb", long=["mysql"])
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)
