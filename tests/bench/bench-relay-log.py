#!/usr/bin/env python3
"""Synchronous commits a second of MariaDB and MySQL, by how the standby syncs its relay log.

group commit   the default
never          sync_relay_log = false: the servers' own semi-synchronous replication
each event     a server that runs without failoverd's library"""

import contextlib
import os
import statistics
import time

import marialab
import mysqllab
import mysqls
from expect import check, now, wait_for
from managers import Failoverd
from observer import unused_numbers
from script import parser_of, require_disk, sandbox

LIMIT = 600
ROW = "%-8s %-22s %10s %12s %8s %13s %9s"
LARGE_CLIENTS = 4
LARGE = """CREATE TABLE test.large (n SERIAL PRIMARY KEY, body VARBINARY(1000));
CREATE TABLE test.load (is_on INT PRIMARY KEY); INSERT INTO test.load VALUES (0);
CREATE TABLE test.model (n SERIAL PRIMARY KEY); INSERT INTO test.model VALUES %s;
DELIMITER //
CREATE PROCEDURE test.write_large() WHILE (SELECT is_on FROM test.load) DO
    INSERT INTO test.large (body) SELECT repeat('x', 1000) FROM test.model;
END WHILE""" % ", ".join(["()"] * 1000)


@contextlib.contextmanager
def single_rows(lab, n_clients):
    with contextlib.ExitStack() as stack:
        writers = [lab._write(lab.client, unused_numbers(), 0, "-t", "10000", "-h", "1000", lab.db1.address,
                              str(marialab.PORT)) for _ in range(n_clients)]
        for writer in writers:
            stack.callback(writer.stop)
        wait_for("all clients", lambda: all(writer.last_ack() for writer in writers), LIMIT, 0.1)
        yield
        for writer in writers:
            writer.process.terminate()


@contextlib.contextmanager
def megabytes(lab, n_clients):
    lab.db1.sql("UPDATE test.load SET is_on = 1")
    clients = [lab.follow_program(lab.db1.namespace, *lab.db1.client("CALL test.write_large()"))
               for _ in range(n_clients)]
    yield
    lab.db1.sql("UPDATE test.load SET is_on = 0")
    for client in clients:
        check(client.process.wait(LIMIT) == 0, "a client has failed: %s" % client.lines)
    lab.db1.sql("TRUNCATE test.large")


LOADS = {"1 client": (single_rows, 1), "16 clients": (single_rows, 16), "64 clients": (single_rows, 64),
         "%d clients, 1 MB each" % LARGE_CLIENTS: (megabytes, LARGE_CLIENTS)}


def acknowledged(lab):
    """How many commits the standby has acknowledged, and when."""
    return int(lab.db1.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_yes_tx'").split()[1]), now()


def wait_until_applied(lab):
    question = ("SELECT WAIT_FOR_EXECUTED_GTID_SET('%s', 1)" % lab.db1.sql("SELECT @@gtid_executed")
                if lab.db1.is_mysql else "SELECT MASTER_GTID_WAIT('%s', 1)" % lab.db1.sql("SELECT @@gtid_binlog_pos"))
    wait_for("the standby to catch up", lambda: lab.db2.sql(question) == "0", LIMIT)


def commit_rate(lab, load, seconds):
    wait_until_applied(lab)
    write, n_clients = LOADS[load]
    with write(lab, n_clients):
        before, began = acknowledged(lab)
        time.sleep(seconds)
        after, ended = acknowledged(lab)
    return (after - before) / (ended - began)


def compare(name, lab, options):
    manager, configuration = Failoverd(lab).start_pair("strict"), lab.configuration
    lab.db1.sql(LARGE)

    def measure(syncs, has_library):
        lab.configuration = lambda node: configuration(node).replace("mysql {", "mysql { sync_relay_log = " + syncs)
        manager.replicate("strict")
        if not has_library:
            wait_until_applied(lab)
            os.remove(os.path.join(lab.db2.libexec, mysqls.LIBRARY))
            manager.restart(lab.db2)
        manager.ready()
        wait_for("the setting", lambda: (lab.db2.sql("SELECT @@sync_relay_log") == "1") == (syncs == "true"), poll=0.3)
        return {load: statistics.median(commit_rate(lab, load, options.seconds) for _ in range(options.rounds))
                for load in LOADS}

    grouped, never, each = measure("true", True), measure("false", True), measure("true", False)
    for load in LOADS:
        print(ROW % (name, load, round(each[load]), round(grouped[load]), round(never[load]),
                     "%.1f times" % (grouped[load] / each[load]), "%.0f%%" % (100 * grouped[load] / never[load])),
              flush=True)


def main():
    labs = {"mariadb": marialab.Lab, "mysql": mysqllab.Lab}
    parser = parser_of(__doc__)
    parser.add_argument("--database", choices=labs, action="append")
    parser.add_argument("--seconds", type=float, default=5, help="of each measurement")
    parser.add_argument("--rounds", type=int, default=3, help="of which the median counts")
    options = parser.parse_args()
    mysqls.programs()  # the sandbox has no network
    with sandbox():
        require_disk()
        print(ROW % ("database", "load", "each event", "group commit", "never", "of each event", "of never"))
        for name in options.database or labs:
            with labs[name](build=options.build) as lab:
                compare(name, lab, options)


main()
