"""Eleven faults, round after round, on one cluster of MariaDB or MySQL under clients of unique values.

After each: never were two servers writable; the cluster is whole again without help, with equal tables; no
acknowledged value is missing with synchronous replication, and otherwise no more than `status` had printed.

The environment may set ROUNDS, SEED, PROFILE, and REPLICATION: some of async, sync and strict."""

import contextlib
import os
import random
import signal

import pytest

from expect import check, equal, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases, long_except
from lab import SERVICE
from marialab import PORT
from matrixlab import Clients, MariaDbMachines, MySqlMachines

ROUNDS = int(os.environ.get("ROUNDS", "1"))
SEED = int(os.environ.get("SEED", "1"))
PROFILE = os.environ.get("PROFILE", "lan")
REPLICATION = os.environ.get("REPLICATION", "async strict").split()
LIMIT = 240  # seconds for anything, on a busy machine
POLL = 0.5
REPORT_AGE = 3  # seconds: no older is the position that a master tells, see election/failover/errant.c


class Round:
    """One fault, from a whole cluster to a whole cluster."""

    def __init__(self, lab, clients, dice):
        self.lab, self.clients, self.dice = lab, clients, dice
        self.primary, self.standby = self.wait_whole()
        clients.wait_for_writes(self.primary, dice.uniform(0.2, 1))
        self.epoch = self.service()["epoch"]
        self.read_estimate()

    def service(self):
        return wait_for("the status", lambda: self.lab.witness.ctl_json("status"), LIMIT, POLL)["services"][0]

    def report(self, node):
        return next(n for n in self.service()["nodes"] if n["node"] == node.name)

    def read_estimate(self):
        """How many transactions a failover would lose, of those up to which moment."""
        def is_printed():
            self.estimated_at = now() - REPORT_AGE
            self.estimate = self.report(self.standby)["lag"]
            return self.estimate is not None
        wait_for("an estimate of the loss", is_printed, LIMIT, POLL)

    def wait_whole(self):
        def is_well():
            service = self.service()
            if self.lab.replication != "async" and not service["replication"]["protected"]:
                return False
            nodes = [n for n in service["nodes"] if n["known"]]
            return sum(n["healthy"] and not n["reason"] for n in nodes) == 2 and any(n["streaming"] for n in nodes)
        wait_for("two healthy servers", is_well, LIMIT, POLL)
        return self.lab.wait_whole(LIMIT)

    def wait_for_takeover(self):
        wait_for("the standby to be opened", self.standby.is_primary, LIMIT, POLL)
        check(not self.primary.is_primary() or not self.standby.is_primary(), "both servers are open")
        if self.lab.replication != "strict":
            self.clients.wait_for_writes(self.standby)

    def wait_for_copy(self, number):
        """Until the row that somebody has written on the standby is gone."""
        query = "SELECT count(*) FROM test.notes WHERE n = %d AND author = 'standby'" % number
        wait_for("the standby to be mended", lambda: self.standby.sql(query, check=False) == "0", LIMIT, 2 * POLL)

    def judge(self, written_off):
        """Returns the values that this round has lost; earlier ones have lost those in @written_off."""
        primary, standby = self.wait_whole()
        self.clients.wait_for_writes(primary)
        with self.clients.resting():
            acks = dict(self.clients.acks())
            sums = "CHECKSUM TABLE test.ledger, test.notes"
            wait_for("equal tables", lambda: primary.sql(sums, check=False) == standby.sql(sums, check=False), LIMIT,
                     POLL)
        self.clients.check_one_writable()
        lost = set(self.lab.missing(acks.items())) - written_off
        if self.lab.replication != "async" or self.service()["epoch"] == self.epoch:
            equal(sorted(lost), [], "acknowledged values that are missing")
        foreseeable = [n for n in lost if acks[n] <= self.estimated_at]
        check(len(foreseeable) <= self.estimate, "%d values are lost, and status had said %d" %
              (len(foreseeable), self.estimate))
        return lost


def server_killed(r):
    kill_pids([r.primary.postmaster()])
    r.wait_for_takeover()


def power_failure(r):
    r.lab.cut_power(r.primary)
    r.wait_for_takeover()
    r.primary.boot()


def isolated(r):
    r.primary.isolate()
    r.wait_for_takeover()
    r.primary.heal()


def server_stopped(r):
    pids = r.primary.database_pids()
    kill_pids(pids, signal.SIGSTOP)
    wait_for("the standby to be opened", r.standby.is_primary, LIMIT, POLL)
    kill_pids(pids, signal.SIGCONT)
    r.wait_for_takeover()


def disk_full(r):
    r.lab.data_disk(r.primary).fill()
    r.wait_for_takeover()
    r.lab.data_disk(r.primary).empty()


@contextlib.contextmanager
def receiving_nothing(node):
    run(*node.inside("nft", "add table ip lag; add chain ip lag in { type filter hook input priority 0; };"
                     " add rule ip lag in tcp sport %d drop" % PORT))
    yield
    run(*node.inside("nft", "delete table ip lag"))


def replica_lagging(r):
    """It has not applied some and not received others when the master fails. The estimate knows of all of them."""
    lock = r.standby.lock_ledger()
    r.clients.wait_for_writes(r.primary, 0.5)
    with receiving_nothing(r.standby):
        if r.lab.replication == "async":
            r.clients.wait_for_writes(r.primary, 0.5)
            with r.clients.resting():
                rested = now()
                wait_for("an estimate of all writes", lambda: r.read_estimate() or r.estimated_at > rested, LIMIT, POLL)
                r.lab.cut_power(r.primary)
        else:
            wait_for("a commit that waits", r.primary.waits_for_standby, LIMIT, POLL)
            r.lab.cut_power(r.primary)
    wait_for("the end of the lease", lambda: r.lab.master() != r.primary.name, LIMIT, POLL)
    lock.stop()
    if r.lab.replication != "sync":  # where the master may have gone on alone, and then has no successor
        r.wait_for_takeover()
    r.primary.boot()


def applier_broken(r):
    """By a row that is in the way, and in no log."""
    number = r.dice.getrandbits(60)
    r.standby.write_by_force("SET sql_log_bin = 0; INSERT INTO test.notes VALUES (%d, 'standby')" % number)
    r.primary.sql("INSERT INTO test.notes VALUES (%d, 'master')" % number)
    r.wait_for_copy(number)


def errant_transaction(r):
    number = r.dice.getrandbits(60)
    r.standby.write_by_force("INSERT INTO test.notes VALUES (%d, 'standby')" % number)
    r.wait_for_copy(number)


def replica_lost(r):
    """The master goes on alone, but for strict, where it acknowledges nothing."""
    r.lab.cut_power(r.standby)
    if r.lab.replication == "strict":
        wait_for("a commit that waits", r.primary.waits_for_standby, LIMIT, POLL)
        since = now()
        wait_for("the standby to be missed", lambda: "no report" in r.lab.witness.ctl("why-not", SERVICE, check=False),
                 LIMIT, POLL)
        equal([n for n, at in r.clients.acks() if at > since], [], "values acknowledged without a standby")
    else:
        r.clients.wait_for_writes(r.primary, 1)
    r.standby.boot()


def everything_restarted(r):
    """In any order; the last machine comes with the others, or when these have a quorum."""
    nodes = list(r.lab.nodes.values())
    for node in r.dice.sample(nodes, len(nodes)):
        r.lab.cut_power(node)
    first, second, last = r.dice.sample(nodes, len(nodes))
    begin = len(first.log())
    first.boot()
    second.boot()
    if r.dice.random() < 0.5:
        wait_for("a quorum", lambda: "has caught up with the cluster" in first.log()[begin:], LIMIT, POLL)
    last.boot()


def started_by_distribution(r):
    """The old master's machine boots and starts the server itself: before failoverd, or at the same moment."""
    r.lab.cut_power(r.primary)
    r.wait_for_takeover()
    r.primary.start_server()
    if r.dice.random() < 0.5:
        wait_for("the server", lambda: r.primary.sql("SELECT 1", check=False) == "1", LIMIT, POLL)
        check(not r.primary.is_primary(), "it has come up open")
    r.primary.boot()


FAULTS = (server_killed, power_failure, isolated, server_stopped, disk_full, replica_lagging, applier_broken,
          errant_transaction, replica_lost, everything_restarted, started_by_distribution)


class Series:
    """A cluster and its clients, which go on from round to round."""

    def __init__(self, lab):
        lab.start()
        lab.make_pair()
        lab.db1.sql("CREATE TABLE test.notes (n BIGINT PRIMARY KEY, author TEXT)")
        self.lab, self.clients, self.written_off = lab, Clients(lab), set()
        self.keep_logs = lab.keep_logs


@shared_lab
def series(build, mysql_bin, replication):
    with (MySqlMachines if mysql_bin else MariaDbMachines)(build, replication, PROFILE) as lab:
        yield Series(lab)


@pytest.mark.needs("e2fsprogs", "nftables")
@pytest.mark.parametrize("fault", long_except(FAULTS, power_failure, started_by_distribution))
@pytest.mark.parametrize("number", range(1, ROUNDS + 1))
@pytest.mark.parametrize("replication", long_except(REPLICATION, "strict"))
@databases("mariadb", "mysql")
def test_cluster_recovers(series, replication, number, fault):
    began = now()
    r = Round(series.lab, series.clients, random.Random("%d %s-%s-%d" % (SEED, replication, fault.__name__, number)))
    fault(r)
    lost = r.judge(series.written_off)
    series.written_off |= lost
    print("outage %.1f s, %d lost, %d estimated" % (series.clients.remote.outage(began), len(lost), r.estimate))
