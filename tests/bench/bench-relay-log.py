#!/usr/bin/env python3
"""Commits a second of MariaDB and MySQL, with sixteen clients that insert single rows, in each way of replicating.

With "sync_relay_log = false", the servers run their own semi-synchronous replication and nothing more."""

import contextlib
import statistics
import time

import marialab
import mysqllab
import mysqls
from expect import now
from managers import Failoverd
from observer import unused_numbers
from script import parser_of, require_disk, sandbox

CLIENTS, SECONDS, ROUNDS = 16, 5, 3
WAYS = (("sync", "true"), ("sync", "false"), ("async", "true"))
ROW = "%-8s %-11s %-14s %9s"


def commit_rate(lab):
    def rows():
        return int(lab.db1.sql("SELECT count(*) FROM test.ledger"))

    with contextlib.ExitStack() as stack:
        for _ in range(CLIENTS):
            stack.callback(lab._write(lab.client, unused_numbers(), 0, "-t", "10000", lab.db1.address,
                                      str(marialab.PORT)).stop)
        before, began = rows(), now()
        time.sleep(SECONDS)
        return (rows() - before) / (now() - began)


def compare(name, lab):
    manager, configuration = Failoverd(lab).start_pair("async"), lab.configuration
    for replication, syncs in WAYS:
        lab.configuration = lambda node: configuration(node).replace("mysql {", "mysql { sync_relay_log = " + syncs)
        manager.replicate(replication)
        rates = []
        for _ in range(ROUNDS):
            manager.ready()
            rates.append(commit_rate(lab))
        print(ROW % (name, replication, syncs, round(statistics.median(rates))), flush=True)


def main():
    options = parser_of(__doc__).parse_args()
    mysqls.programs()  # the sandbox has no network
    with sandbox():
        require_disk()
        print(ROW % ("database", "replication", "sync_relay_log", "commits/s"))
        for name, kind in ("mariadb", marialab.Lab), ("mysql", mysqllab.Lab):
            with kind(build=options.build) as lab:
                compare(name, lab)


main()
