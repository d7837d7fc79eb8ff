#!/usr/bin/env python3
"""MariaDB in a cluster: what its users do to it, and what becomes of the data. Root.

    mariadb.py [--build DIR] [TEST...]

With MYSQL=9 it is MySQL. SWITCHOVERS in the environment says how many times the master moves under load (10)."""

import os
import signal
import sys
import time

from expect import check, equal, kill_pids, now, wait_for
from observer import Observer, whole_again
from lab import SERVICE, main_of_cluster
from marialab import Lab as MariaLab
from mysqllab import Lab as MySqlLab
from mysqls import BIN

DISABLED = "REPLICA_SIDE_DISABLED" if BIN else "SLAVESIDE_DISABLED"
SOURCE, REPLICA = ("source", "replica") if BIN else ("master", "slave")
PLUGINS = "plugin_load_add = semisync_source.so;semisync_replica.so\n" if BIN else ""
SWITCHOVERS = int(os.environ.get("SWITCHOVERS", "10"))


def sums(node):
    return node.sql("CHECKSUM TABLE test.ledger, test.money, failoverd.masterships EXTENDED")


def whole_and_equal(lab):
    """Both servers have the same rows, when the last of them has arrived."""
    primary, standby = lab.wait_whole()
    wait_for("equal tables", lambda: sums(primary) == sums(standby), 20, 0.1)
    return primary, standby


def reconfigure(node, text):
    with open(node.conf, "w", encoding="ascii") as file:
        file.write(text)
    node.ctl("reload")


def tables_are_equal_behind_switchovers_under_load(lab):
    """Also transactions of several statements are there as a whole, or not at all."""
    lab.db1.sql("CREATE TABLE test.money (account INT PRIMARY KEY, amount BIGINT)")
    lab.db1.sql("INSERT INTO test.money VALUES " + ", ".join("(%d, 1000)" % n for n in range(1, 11)))
    observer = Observer(lab)
    movers = []
    for node in lab.databases():
        script = ("while :; do mariadb --no-defaults -u app -S %s -e 'START TRANSACTION;"
                  " UPDATE test.money SET amount = amount - 1 WHERE account = 1;"
                  " UPDATE test.money SET amount = amount + 1 WHERE account = 2; COMMIT' >/dev/null 2>&1;"
                  " sleep 0.05; done"
                  % node.socket)
        movers.append(lab.follow_program(node.namespace, "sh", "-c", script))
    outages = []
    for _ in range(SWITCHOVERS):
        since = now()
        primary, standby = lab.wait_whole()
        primary.ctl("switchover", SERVICE)
        lab.wait_whole()
        wait_for("the client's next write", lambda: observer.client.last_ack() > since, 10)
        outages.append(observer.client.outage(since))
    for mover in movers:
        mover.stop()
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
    observer.stop()
    primary, _ = whole_and_equal(lab)
    observer.check_one_writer(SWITCHOVERS)
    equal(lab.missing(acks), [], "acknowledged writes that are missing")
    equal(primary.sql("SELECT sum(amount) FROM test.money"), "10000", "the sum of all accounts")
    check(int(primary.sql("SELECT amount FROM test.money WHERE account = 2")) > 1000, "nothing was moved")
    print("        outage %.0f ms in the median, %.0f at most" % (sorted(outages)[len(outages) // 2] * 1000,
                                                                  max(outages) * 1000))


def events_run_on_the_master_alone(lab):
    """With the definer and the settings that they had."""
    primary, standby = lab.wait_whole()
    primary.sql("CREATE TABLE test.beats (n INT AUTO_INCREMENT PRIMARY KEY, server BIGINT)")
    primary.sql("SET SESSION sql_mode = 'ANSI_QUOTES'; CREATE DEFINER = app@localhost EVENT test.`it's`"
                " ON SCHEDULE EVERY 1 SECOND DO INSERT INTO test.beats (server) VALUES (@@server_id)")
    primary.sql("CREATE EVENT test.off ON SCHEDULE EVERY 1 SECOND DISABLE"
                " DO INSERT INTO test.beats (server) VALUES (0)")
    primary.sql("SET GLOBAL event_scheduler = ON")  # as the option files of this machine alone may have it
    query = "SELECT definer, sql_mode, status FROM information_schema.events WHERE event_name = 'it''s'"
    for _ in range(2):
        wait_for("an event of the master", lambda: primary.sql(
            "SELECT count(*) FROM test.beats WHERE server = @@server_id") not in ("0", ""), 10)
        equal(primary.sql(query).split("\t"), ["app@localhost", "ANSI_QUOTES", "ENABLED"], "the event on the master")
        equal(standby.sql(query).split("\t")[2], DISABLED, "the event on the standby")
        primary.ctl("switchover", SERVICE)
        primary, standby = lab.wait_whole()
        wait_for("the event here", lambda: primary.sql(query).endswith("ENABLED"), 10)
    equal(primary.sql("SELECT count(*) FROM test.beats WHERE server = 0"), "0", "runs of the disabled event")
    primary.sql("DROP EVENT test.`it's`; DROP EVENT test.off")
    whole_and_equal(lab)


def events_of_root_run_on_no_standby(lab):
    """Whom read_only does not stop; and the option files of both machines say that events run."""
    primary, standby = lab.wait_whole()
    for node in (standby, primary):
        with open(os.path.join(node.dir, "my.cnf"), "a", encoding="ascii") as file:
            file.write("event_scheduler = ON\n")
    primary.sql("CREATE TABLE test.ticks (n INT AUTO_INCREMENT PRIMARY KEY, server BIGINT)")
    primary.sql("CREATE EVENT test.tick ON SCHEDULE EVERY 1 SECOND"
                " DO INSERT INTO test.ticks (server) VALUES (@@server_id)")
    for _ in range(3):
        primary, standby = lab.wait_whole()
        wait_for("an event of this master", lambda: primary.sql(
            "SELECT count(*) FROM test.ticks WHERE server = @@server_id") not in ("0", ""), 15)
        primary.ctl("switchover", SERVICE)
        lab.wait_whole()
    check("new copy" not in lab.db1.log() + lab.db2.log(), "a standby had transactions of its own")
    lab.wait_whole()[0].sql("DROP EVENT test.tick")


def semi_synchronous_master_does_not_wait_for_itself(lab):
    """With a time-out of an hour, as people set it who want to lose nothing."""
    for node in lab.databases():
        with open(os.path.join(node.dir, "my.cnf"), "a", encoding="ascii") as file:
            file.write(PLUGINS + "rpl_semi_sync_%s_enabled = ON\nrpl_semi_sync_%s_enabled = ON\n"
                       "rpl_semi_sync_%s_timeout = 3600000\n" % (SOURCE, REPLICA, SOURCE))
    for node in lab.wait_whole()[::-1]:
        # The step that has made it a standby may still be tidying up.
        wait_for("a restart", lambda: "failoverctl: " not in node.ctl("restart", SERVICE, check=False), 20, 0.2)
        lab.wait_whole()
    observer = Observer(lab)
    for _ in range(2):
        since = now()
        lab.wait_whole()[0].ctl("switchover", SERVICE)
        lab.wait_whole()
        wait_for("the client's next write", lambda: observer.client.last_ack() > since, 10)
        wait_for("commits to wait for the standby", lambda: lab.wait_whole()[0].sql(
            "SELECT @@global.rpl_semi_sync_%s_enabled" % SOURCE) == "1", 20)
    observer.stop()


def standby_that_somebody_has_written_to_does_not_take_over(lab):
    """An account with all privileges writes on it; with "rejoin = manual" it waits for the order to copy."""
    primary, standby = lab.wait_whole()
    reconfigure(standby, lab.configuration(standby).replace("mysql {", "mysql { rejoin = manual"))
    standby.sql("INSERT INTO test.ledger (n) VALUES (-1)")
    primary.sql("INSERT INTO test.ledger (n) VALUES (-2)")

    def verdict():
        lines = primary.ctl("why-not", SERVICE, check=False).split("\n")
        return next((line for line in lines if line.startswith(standby.name) and "could not" in line), None)

    reason = wait_for("the reason", verdict, 20)
    check("GTID" in reason or "transaction" in reason, reason)
    check("refused" in primary.ctl("switchover", SERVICE, check=False), "it was to take over all the same")
    standby.ctl("clone", SERVICE)
    reconfigure(standby, lab.configuration(standby))
    whole_and_equal(lab)
    equal(primary.sql("SELECT n FROM test.ledger WHERE n < 0"), "-2", "rows of by hand")


def what_is_received_is_applied_before_it_is_opened(lab):
    """The master's machine fails while the standby is behind with applying."""
    primary, standby = lab.wait_whole()
    lock = standby.lock_ledger()
    observer = Observer(lab)
    since = now()
    time.sleep(1)  # of writes that the standby receives and cannot apply
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks() if a[1] < now() - 0.5]
    primary.die()
    wait_for("the end of the lease", lambda: lab.master() != primary.name, 20)
    lock.stop()
    wait_for("the other one to accept writes", standby.is_primary, 20)
    check(acks, "nothing was written meanwhile")
    equal(lab.missing(acks), [], "writes that had been received")
    primary.boot()
    whole_again(lab, observer, since)
    whole_and_equal(lab)


def old_master_with_transactions_of_its_own_comes_back(lab):
    """It was cut off before it could send them."""
    primary, standby = lab.wait_whole()
    primary.isolate()
    primary.sql("INSERT INTO test.ledger (n) VALUES (-3)", check=False)
    wait_for("the other one to be master", lambda: lab.master() == standby.name, 20)
    primary.heal()
    after, _ = whole_and_equal(lab)
    check(after is standby, "the master has moved again")
    equal(after.sql("SELECT count(*) FROM test.ledger WHERE n = -3"), "0", "the transaction that nobody else had")


def everything_is_killed_and_starts_again(lab):
    """In this order and the other."""
    for order in (lab.databases(), lab.databases()[::-1]):
        observer = Observer(lab)
        time.sleep(0.5)
        acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
        observer.stop()
        for node in order:
            kill_pids(node.database_pids(), signal.SIGKILL)
        whole_and_equal(lab)
        equal(lab.missing(acks), [], "acknowledged writes that are missing")


TESTS = [tables_are_equal_behind_switchovers_under_load, events_run_on_the_master_alone,
         events_of_root_run_on_no_standby, semi_synchronous_master_does_not_wait_for_itself,
         standby_that_somebody_has_written_to_does_not_take_over, what_is_received_is_applied_before_it_is_opened,
         old_master_with_transactions_of_its_own_comes_back, everything_is_killed_and_starts_again]

if BIN:  # nobody can
    TESTS.remove(standby_that_somebody_has_written_to_does_not_take_over)

if __name__ == "__main__":
    sys.exit(main_of_cluster(__doc__, TESTS, MySqlLab if BIN else MariaLab))
