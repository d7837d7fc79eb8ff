#!/usr/bin/env python3
"""The history tells exactly what a failover has lost, of PostgreSQL or of the database that $DATABASE names: mariadb
or mysql. The standby's replication is cut while all members hear each other, so that there is a loss. Root."""

import importlib
import os
import shlex
import shutil
import sys
import time
from contextlib import contextmanager
from datetime import datetime

from pairlab import firewall
from expect import equal, run, wait_for
from lab import SERVICE, Node, main_of_cluster

DATABASE = os.environ.get("DATABASE", "postgres")
IS_POSTGRES = DATABASE == "postgres"
LAB = importlib.import_module({"postgres": "lab", "mariadb": "marialab", "mysql": "mysqllab"}[DATABASE]).Lab
PORT = 5432 if IS_POSTGRES else 3306
LEDGER = "postgres.public.ledger" if IS_POSTGRES else "`test`.`ledger`"


def losses(node):
    return (node.ctl_json("lost") or {}).get("lost", [])


def numbers(node):
    return set(node.sql("SELECT n FROM " + LEDGER).split())


def fit_pair(lab):
    master, standby = lab.wait_whole()
    wait_for("a fit standby", lambda: "best candidate" in master.ctl("why-not", SERVICE, check=False), 60, 0.1)
    return master, standby


def catch_up(master, standby):
    mark = -time.time_ns()
    master.sql("INSERT INTO %s (n) VALUES (%d)" % (LEDGER, mark))
    wait_for("the standby to have all", lambda: str(mark) in numbers(standby), 30, 0.1)


@contextmanager
def losing(master, standby, fault=Node.die, repair=Node.boot):
    """What is written in the block is lost. Behind it, the dictionary has what the history says of that."""
    loss, before = {}, len(losses(master))
    firewall(standby, "input tcp sport %d drop" % PORT)
    yield loss
    fault(master)
    wait_for("a failover", standby.is_primary, 60, 0.1)
    firewall(standby)
    repair(master)
    master.lab.wait_whole(180)
    told, = wait_for("the loss in the history", lambda: losses(master)[before:], 30, 0.2)
    equal(told["node"], master.name)
    loss.update(told)


def switchover_loses_nothing(lab):
    fit_pair(lab)[0].ctl("switchover", SERVICE)
    assert "no lost transactions" in fit_pair(lab)[1].ctl("lost")


def unique_values_are_counted_exactly(lab):
    """Several clients, so that transactions overlap at the fork."""
    master, standby = fit_pair(lab)
    began = time.time()
    writers = [lab.write_on(master, int(began) * 10**7 + i * 10**6) for i in range(4)]
    wait_for("writes", lambda: all(w.acks() for w in writers), 30)
    with losing(master, standby) as loss:
        enough = len(writers[0].acks()) + 50
        wait_for("more writes", lambda: len(writers[0].acks()) > enough, 60)
        for writer in writers:
            writer.stop()
        sessions = "pg_stat_activity WHERE usename" if IS_POSTGRES else "information_schema.processlist WHERE user"
        wait_for("the last commit", lambda: master.sql("SELECT count(*) FROM %s = 'app'" % sessions) == "0", 30, 0.1)
        committed, ended = numbers(master), time.time()
    missing, details = len(committed - numbers(standby)), loss["details"]
    print("    %d values are missing; %s" % (missing, loss["text"]))
    equal((details["transactions"], details["tables"], details.get("incomplete")), (missing, {LEDGER: missing}, None))
    equal(len({t["id"] for t in loss["transactions"]}), missing)
    first, last = (datetime.fromisoformat(details[key]).timestamp() for key in ("first", "last"))
    assert int(began) <= first <= last <= ended, (began, details, ended)
    equal(master.ctl("lost", SERVICE).split(details["list"])[1].count(LEDGER + " (1 row)"), missing)
    wait_for("all to know", lambda: loss["text"] in lab.witness.ctl("history"), 10, 0.1)
    assert "as root on " + master.name in lab.witness.ctl("lost")
    reader = shlex.split(details["read_with"]) if IS_POSTGRES else ["cat", details["evidence"]]
    evidence = run(*reader, check=False)
    assert all(t["id"] in evidence for t in loss["transactions"])


def loss_is_told_once(lab):
    """Though a new agent repeats it."""
    node = fit_pair(lab)[1]
    before = losses(node)
    node.die()
    node.boot()
    fit_pair(lab)
    equal(losses(node), before)


def tables_of(loss):
    return [{name: n for name, n in t["tables"].items() if "pg_catalog" not in name} for t in loss["transactions"]]


def postgres_names_what_each_has_changed(lab):
    """Of a master that was cut off and has shut down."""
    master, standby = fit_pair(lab)
    master.sql("CREATE TABLE old (n int, t text); CREATE TABLE gone (n int); CREATE TABLE early (n int)")
    waiting = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    client = lab.follow_program(
        master.namespace, "psql", "-h", master.socket_dir, "postgres", "app", "-c",
        "INSERT INTO early VALUES (1), (2); DO 'BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN END'")
    wait_for("an open transaction", lambda: master.sql("SELECT pid " + waiting), 30, 0.1)
    master.sql("SELECT pg_switch_wal()")
    catch_up(master, standby)
    master.sql("CHECKPOINT")

    def repair(node):
        standby.sql("CREATE TABLE other (n int)")
        node.heal()

    with losing(master, standby, Node.isolate, repair) as loss:
        master.sql("SELECT pg_cancel_backend(pid) " + waiting)
        client.process.wait(30)
        for statement in (
                'CREATE TABLE "Größe" AS SELECT 1 AS n',
                "COPY old (n) FROM PROGRAM 'seq 500'",
                "BEGIN; DELETE FROM old; ROLLBACK",
                "ANALYZE",
                "BEGIN; SAVEPOINT a; DELETE FROM old; ROLLBACK TO a; DELETE FROM old WHERE n < 4; COMMIT",
                "UPDATE old SET t = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 999) i) WHERE n = 9",
                "INSERT INTO gone VALUES (1)",
                "DROP TABLE gone"):
            master.sql(statement)
    expected = [("early", 2), ('"Größe"', 1), ("old", 500), ("old", 3), ("old", 1), ("gone", 1), ("gone", 0)]
    equal(tables_of(loss), [{"postgres.public." + name: n} for name, n in expected])
    assert "incomplete" not in loss["details"] and not os.path.exists(master.data_dir + ".old"), loss


def postgres_counts_beside_files_in_reserve(lab):
    """New ones are all zeros. So many that the directory very likely begins with one."""
    master, standby = fit_pair(lab)
    catch_up(master, standby)

    def fault(node):
        node.die()
        for number in range(0x80, 0x100):
            path = os.path.join(node.data_dir, "pg_wal", "%016X%08X" % (1 << 32, number))
            with open(path, "wb") as file:
                file.truncate(16 << 20)
            shutil.chown(path, node.user)

    with losing(master, standby, fault) as loss:
        master.sql("INSERT INTO ledger (n) VALUES (3)")
    equal((loss["details"]["transactions"], loss["details"].get("incomplete")), (1, None))


def postgres_says_when_wal_is_missing(lab):
    """No rewind is possible then, so this is the way of a copy, too."""
    master, standby = fit_pair(lab)
    catch_up(master, standby)

    def fault(node):
        node.die()
        os.remove(os.path.join(node.data_dir, "pg_wal", segment))

    with losing(master, standby, fault) as loss:
        master.sql("INSERT INTO ledger (n) VALUES (1)")
        segment = master.sql("SELECT pg_walfile_name(pg_switch_wal())")
        master.sql("INSERT INTO ledger (n) VALUES (2)")
        master.sql("CHECKPOINT")
    assert loss["text"].startswith("1 transaction lost (not exact: some of the WAL is gone)"), loss


def mysql_names_what_each_has_changed(lab):
    master, standby = fit_pair(lab)
    catch_up(master, standby)
    with losing(master, standby, Node.isolate, Node.heal) as loss:
        master.sql("USE test; CREATE TABLE new (n INT PRIMARY KEY); INSERT INTO new VALUES (1), (2), (3);"
                   " BEGIN; DELETE FROM new; ROLLBACK;"
                   " BEGIN; DELETE FROM new WHERE n < 3; INSERT INTO ledger (n) VALUES (1); COMMIT")
    equal(tables_of(loss), [{"(statements)": 0}, {"`test`.`new`": 3}, {"`test`.`new`": 2, LEDGER: 1}])
    assert "incomplete" not in loss["details"], loss


TESTS = [switchover_loses_nothing, unique_values_are_counted_exactly, loss_is_told_once]
if IS_POSTGRES:
    TESTS += [postgres_names_what_each_has_changed, postgres_counts_beside_files_in_reserve,
              postgres_says_when_wal_is_missing]
else:
    TESTS += [mysql_names_what_each_has_changed]

if __name__ == "__main__":
    sys.exit(main_of_cluster(__doc__, TESTS, LAB))
