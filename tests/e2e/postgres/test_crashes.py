"""After a crash, the master waits only if a failover would cost something, and only up to recovery_timeout."""
import contextlib
import signal

import pytest

from expect import equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, Lab
from observer import unused_numbers
from pairlab import Journal, firewall, fit_pair, reported
from synclab import POLL, configure, get, service, wait_protected, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common", "nftables")
NO_LIMIT = "recovery_timeout = 3600s"


class LogicalLab(Lab):
    def make_pair(self):
        super().make_pair()
        for node in self.databases():
            node.sql("ALTER SYSTEM SET wal_level = logical")
        self.wait_whole()
        self.db1.ctl("restart", SERVICE, "--all")


@shared_lab
def lab(build):
    with LogicalLab(build=build, profile="cloud") as made:
        yield made.start_pair()


def pair_with(lab, *options):
    primary, standby = fit_pair(lab)
    configure(lab, options)
    if "replication = sync" in options:
        wait_protected(primary)
        wait_for("the end of earlier findings", lambda: not service(standby)["replication"]["escapes"], poll=POLL)
    return primary, standby


def process(node, kind):
    return int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = '%s'" % kind))


def kill_backend(node):
    kill_pids([process(node, "walwriter")])


def kill_server(node):
    kill_pids([node.postmaster()])


@contextlib.contextmanager
def next_change(lab):
    """Behind the block, the dictionary is the history's entry for what the block has set off."""
    def changes():
        return get(lab.witness, "/v1/services/%s/history" % SERVICE)[1]["history"]

    change, last = {}, changes()[-1]["at"]
    yield change
    change.update(wait_for("the change", lambda: [c for c in changes() if c["at"] > last], poll=POLL)[0])


def crash_and_never_recover(node):
    """The postmaster waits for a stopped child before it begins the recovery, and is stopped meanwhile."""
    postmaster, journal = node.postmaster(), Journal(node)
    kill_pids([process(node, "logical replication launcher")], signal.SIGSTOP)
    kill_backend(node)
    journal.wait("the server is recovering")
    kill_pids([postmaster], signal.SIGSTOP)


def cut_when_caught_up(primary, standby):
    written = primary.sql("CHECKPOINT; SELECT pg_current_wal_flush_lsn()").split()[-1]
    wait_for("the standby", lambda: standby.sql("SELECT pg_last_wal_receive_lsn() >= '%s'" % written) == "t", poll=POLL)
    firewall(standby, "input tcp sport %d drop" % PORT)


@contextlib.contextmanager
def logical_slot(lab, primary):
    primary.sql("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
    wait_until_told(primary, "debezium", "status")
    yield
    for node in lab.wait_whole():
        node.sql("SELECT pg_drop_replication_slot('debezium')", check=False)


def test_a_standby_with_every_commit_takes_over_from_a_recovery(lab):
    primary, standby = pair_with(lab, "replication = sync", NO_LIMIT)
    with next_change(lab) as change:
        crash_and_never_recover(primary)
    equal((change["node"], change["loss"]["basis"]), (standby.name, "sync"))


@pytest.mark.asynchronous
def test_a_hung_server_keeps_its_last_commit_where_the_log_cannot_be_fetched(lab):
    """The server stops itself, so that no health check sees that commit."""
    primary, standby = pair_with(lab, NO_LIMIT)
    number, journal = unused_numbers(), Journal(standby)
    cut_when_caught_up(primary, standby)
    pids = primary.database_pids()
    stop = "\\! kill -STOP " + " ".join(map(str, pids))
    try:
        run(*primary.inside("psql", "-h", primary.socket_dir, "postgres", "app", "-c",
                            "INSERT INTO ledger VALUES (%d)" % number, "-c", stop), check=False)
        journal.wait("the end of its log could not be fetched")
    finally:
        kill_pids(pids, signal.SIGCONT)
    wait_for("the old master's return", primary.is_primary, poll=POLL)
    firewall(standby)
    equal(lab.wait_whole()[0].name, primary.name)
    equal(primary.sql("SELECT count(*) FROM ledger WHERE n = %d" % number), "1", "the acknowledged commit")


def test_a_removed_setting_counts_while_its_sessions_last(lab):
    primary, standby = pair_with(lab, "replication = sync")
    primary.sql("ALTER ROLE app SET synchronous_commit = off")
    wait_for("the finding", lambda: reported(standby, primary).get("unflushed"), poll=POLL)
    wait_until_told(standby, "off for role app", "why-not", SERVICE)
    lab.follow_program(primary.namespace, "psql", "-h", primary.socket_dir, "postgres", "app", "-c",
                       "SELECT pg_sleep(600)")
    session = wait_for("the session", lambda: primary.sql("SELECT pid FROM pg_stat_activity WHERE usename = 'app'"))
    primary.sql("ALTER ROLE app RESET synchronous_commit")
    wait_until_told(standby, "off for older sessions of role app", "why-not", SERVICE)
    wait_for("the same finding", lambda: "older" in reported(standby, primary)["unflushed"], poll=POLL)
    primary.sql("SELECT pg_terminate_backend(%s), pg_reload_conf()" % session)
    wait_for("its end", lambda: not service(standby)["replication"]["escapes"], poll=POLL)


@pytest.mark.parametrize("crash", [kill_backend, kill_server])
def test_a_logical_slot_is_worth_a_recovery(lab, crash):
    primary, _ = pair_with(lab, "replication = sync", NO_LIMIT)
    with logical_slot(lab, primary):
        with next_change(lab) as change:
            crash(primary)
        equal((change["node"], change["loss"]["basis"]), (primary.name, "same_node"))
        equal(primary.sql("SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'"), "debezium")


def test_the_wait_has_a_limit(lab):
    primary, standby = pair_with(lab, "replication = sync", "recovery_timeout = 2s")
    with logical_slot(lab, primary):
        journal = Journal(primary)
        with next_change(lab) as change:
            crash_and_never_recover(primary)
        equal(change["node"], standby.name)
        assert "because a failover would lose a logical slot" in journal.text()


@pytest.mark.parametrize("crash", [kill_backend, kill_server])
def test_commits_that_did_not_wait_for_the_standby_are_worth_a_recovery(lab, crash):
    primary, standby = pair_with(lab, "replication = sync", NO_LIMIT)
    primary.sql("ALTER ROLE app SET synchronous_commit = local")
    wait_until_told(standby, "local for role app", "status")
    number = unused_numbers()
    firewall(standby, "input tcp sport %d drop" % PORT)
    primary.sql("SET synchronous_commit = local; INSERT INTO ledger VALUES (%d)" % number)
    with next_change(lab) as change:
        crash(primary)
    firewall(standby)
    equal(change["node"], primary.name)
    equal(primary.sql("SELECT count(*) FROM ledger WHERE n = %d" % number), "1", "the acknowledged commit")
    primary.sql("ALTER ROLE app RESET synchronous_commit")
