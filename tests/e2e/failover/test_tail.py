"""The successor takes over the end of the old master's log, as long as that machine answers. Each test holds the
standby back, so that only the old master has the last commits. ROUNDS=34 kills a hundred servers in all."""

import os
import random
import re

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import unused_numbers
from pairlab import Journal, exit_of, firewall, fit_pair, pick_moment
from synclab import configure, get, wait_for_writes, wait_protected, wait_until_told

pytestmark = [pytest.mark.needs("nftables"), pytest.mark.asynchronous]

ROUNDS = int(os.environ.get("ROUNDS", 3))
REPAIR = re.compile("rewinding|flashback|clon(e|ing)|diverged")


def hold_back(primary, standby, *more_rules):
    """Only the connections of this moment lose their packets, so the standby still says that it streams."""
    sockets = run(*standby.inside("ss", "-Htn", "state", "established", "dst", primary.address,
                                  "( dport = :5432 or dport = :3306 )"))
    ports = [line.split()[-2].rpartition(":")[2] for line in sockets.splitlines()]
    firewall(standby, "input ip saddr %s tcp dport { %s } drop" % (primary.address, ", ".join(ports)), *more_rules)


def write_unreplicated(lab, primary, standby, *more_rules):
    """Returns a client that is still writing, some of whose commits only the primary has."""
    writer = lab.write_to(primary, unused_numbers())
    wait_for_writes(writer)
    hold_back(primary, standby, *more_rules)
    wait_for_writes(writer, 0.1)
    last = writer.acks()[-1][0]
    ledger = "test.ledger" if standby.agent == "failoverd-mysql" else "ledger"
    assert standby.sql("SELECT count(*) FROM %s WHERE n = %d" % (ledger, last)) == "0", "the standby is not behind"
    return writer


def last_loss(node):
    history = get(node, "/v1/services/%s/history" % SERVICE)[1]["history"]
    return max(history, key=lambda change: change["epoch"])["loss"]


def check_takeover(lab, primary, standby, writers, journal):
    wait_for("the standby to take over", standby.is_primary, poll=0.1)
    firewall(standby)
    assert lab.wait_whole() == (standby, primary)
    for writer in writers:
        writer.stop()
    assert not lab.missing([ack for writer in writers for ack in writer.acks()])
    assert not REPAIR.search(journal.text()), journal.text()


@databases("postgres", "mariadb", "mysql")
def test_a_killed_server_loses_no_commit(lab):
    primary, standby = fit_pair(lab)
    journal = Journal(primary)
    wait_until_told(standby, "unless the end of the log cannot be fetched", "safety", SERVICE)
    writer = write_unreplicated(lab, primary, standby)
    kill_pids([primary.postmaster()])
    check_takeover(lab, primary, standby, [writer], journal)
    assert last_loss(standby)["answer"] == "none"


@databases("postgres")
def test_a_killed_backend_loses_no_commit_and_waits_for_no_recovery(lab):
    """The WAL that is missing spans three files, one of which a switch has ended early."""
    primary, standby = fit_pair(lab)
    journal = Journal(primary)
    writer = write_unreplicated(lab, primary, standby)
    primary.sql("SELECT pg_switch_wal(); CREATE TABLE wide AS SELECT repeat('x', 900) FROM generate_series(1, 20000)")
    kill_pids([int(primary.sql("SELECT min(pid) FROM pg_stat_activity WHERE usename = 'app'"))])
    check_takeover(lab, primary, standby, [writer], journal)
    assert standby.sql("SELECT count(*) FROM wide") == "20000"
    assert "waiting up to" not in journal.text()
    standby.sql("DROP TABLE wide")


@databases("postgres", long=["mariadb", "mysql"])
def test_a_forced_failover_loses_no_commit(lab):
    primary, standby = fit_pair(lab)
    journal = Journal(primary)
    writer = write_unreplicated(lab, primary, standby)
    status, said = exit_of(lab.witness, "failover", SERVICE, "--to", standby.name, "--yes")
    assert status == 0, said
    check_takeover(lab, primary, standby, [writer], journal)


@databases("postgres", long=["mariadb", "mysql"])
def test_after_a_failed_transfer_the_old_master_recovers(lab):
    primary, standby = fit_pair(lab)
    journal = Journal(standby)
    closed = "output ip daddr %s tcp dport != { 4001, 7001 } tcp flags syn reject with tcp reset" % primary.address
    writer = write_unreplicated(lab, primary, standby, closed)
    killed = now()
    kill_pids([primary.postmaster()])
    journal.wait("the end of its log could not be fetched")
    wait_for("a commit on the old master", lambda: writer.last_ack() > killed + 1)
    writer.stop()
    firewall(standby)
    assert lab.wait_whole() == (primary, standby)
    assert not lab.missing(writer.acks())


@databases(long=["postgres", "mariadb", "mysql"])
def test_servers_that_are_killed_under_load_lose_nothing(lab):
    for _ in range(ROUNDS):
        primary, standby = fit_pair(lab)
        journal = Journal(primary)
        writers = [lab.write_on(primary, unused_numbers()) for _ in range(4)]
        for writer in writers:
            wait_for_writes(writer)
        if random.random() < 0.7:
            hold_back(primary, standby)
        pick_moment(0.5)
        kill_pids([primary.postmaster()])
        check_takeover(lab, primary, standby, writers, journal)


@pytest.mark.spoils_lab
@databases("postgres", "mariadb", long=["mysql"])
def test_a_synchronous_master_follows_without_a_repair(lab):
    """Its log ends with a commit that still waits for the standby."""
    configure(lab, ["replication = strict"])
    primary, standby = fit_pair(lab)
    wait_protected(primary)
    wait_for("a standby that could take over", lambda: exit_of(primary, "can-failover", SERVICE)[0] == 0, poll=0.2)
    journal, fetched = Journal(primary), Journal(standby)
    writer = lab.write_to(primary, unused_numbers())
    wait_for_writes(writer)
    hold_back(primary, standby)
    wait_for("a commit that waits", lambda: now() > writer.last_ack() + 0.3)
    kill_pids([primary.postmaster()])
    check_takeover(lab, primary, standby, [writer], journal)
    assert "fetch_tail" in fetched.text()
