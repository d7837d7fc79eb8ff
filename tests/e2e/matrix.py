#!/usr/bin/env python3
"""Eleven faults, round after round, on one cluster of MariaDB or MySQL under clients of unique values. Root.

After each: never were two servers writable; the cluster is whole again without help, with equal tables; no
acknowledged value is missing with synchronous replication, and otherwise no more than `status` had printed."""

import argparse
import collections
import contextlib
import random
import signal
import sys
import traceback

from expect import check, equal, kill_pids, now, run, wait_for
from lab import SERVICE
from marialab import PORT
from matrixlab import Clients, MariaDbMachines, MySqlMachines

LABS = {"mariadb": MariaDbMachines, "mysql": MySqlMachines}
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


FAULTS = {fault.__name__: fault for fault in (
    server_killed, power_failure, isolated, server_stopped, disk_full, replica_lagging, applier_broken,
    errant_transaction, replica_lost, everything_restarted, started_by_distribution)}


def run_rounds(lab, plan, seed):
    """Takes (round, fault) from @plan and yields whether each has passed, until one has not."""
    lab.start()
    lab.make_pair()
    lab.db1.sql("CREATE TABLE test.notes (n BIGINT PRIMARY KEY, author TEXT)")
    clients, written_off = Clients(lab), set()
    while plan:
        number, name = plan.popleft()
        title, began = "%s-%s-%d" % (lab.replication, name, number), now()
        try:
            r = Round(lab, clients, random.Random("%d %s" % (seed, title)))
            FAULTS[name](r)
            lost = r.judge(written_off)
        except Exception:  # it is told, and the other rounds get a new cluster
            print("FAILED  %s\n%s" % (title, traceback.format_exc()), flush=True)
            lab.keep_logs(title)
            yield False
            return
        written_off |= lost
        print("ok      %-36s %5.1f s, outage %4.1f s, %d lost, %d estimated" %
              (title, now() - began, clients.remote.outage(began), len(lost), r.estimate), flush=True)
        yield True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--database", default="mariadb", choices=LABS)
    parser.add_argument("--replication", action="append", choices=["async", "sync", "strict"],
                        help="may be repeated; async and strict if none is named")
    parser.add_argument("--rounds", type=int, default=5, help="of each fault with each kind of replication")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("faults", nargs="*", choices=[[], *FAULTS], metavar="FAULT", help=", ".join(FAULTS))
    options = parser.parse_args()
    results = []
    for replication in options.replication or ["async", "strict"]:
        plan = collections.deque((n + 1, name) for n in range(options.rounds) for name in options.faults or FAULTS)
        while plan:
            with LABS[options.database](options.build, replication) as lab:
                results += run_rounds(lab, plan, options.seed)
    print("%d passed, %d failed" % (results.count(True), results.count(False)))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
