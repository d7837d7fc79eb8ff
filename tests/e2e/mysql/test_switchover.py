"""Switchovers between servers of MariaDB or MySQL, and what becomes of rows, events and semi-synchronous replication.

SWITCHOVERS in the environment says how many times the master moves under load."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from expect import check, equal, kill_pids, now, wait_for
from harness.selection import databases
from lab import SERVICE
from mysql.pairs import POLL, acknowledged, whole_and_equal
from mysql.servers import on_both
from observer import Observer
from pairlab import Journal, exit_of

SWITCHOVERS = int(os.environ.get("SWITCHOVERS", "5"))


@databases(quick=["mariadb"], long=["mysql"], timing=["mysql"])  # on a busy machine four appliers never catch up
def test_tables_are_equal_behind_switchovers_under_load(lab):
    """Also transactions of several statements are there as a whole, or not at all."""
    observer = Observer(lab)
    movers = []
    for node in lab.databases():
        if node.is_mysql:  # MySQL's default, from the node's first switchover on
            with open(os.path.join(node.dir, "my.cnf"), "a", encoding="ascii") as file:
                file.write("replica_parallel_workers = 4\n")
        script = ("while :; do mariadb --no-defaults -u app -S %s -e 'START TRANSACTION;"
                  " UPDATE test.money SET amount = amount - 1 WHERE account = 1;"
                  " UPDATE test.money SET amount = amount + 1 WHERE account = 2; COMMIT' >/dev/null 2>&1;"
                  " sleep 0.05; done"
                  % node.socket)
        movers.append(lab.follow_program(node.namespace, "sh", "-c", script))

    def balance(node):
        return int(node.sql("SELECT amount FROM test.money WHERE account = 2"))

    before = balance(lab.db1)
    wait_for("the first transfer", lambda: balance(lab.db1) > before, poll=POLL)
    outages = []
    for _ in range(SWITCHOVERS):
        since = now()
        primary, standby = lab.wait_whole()
        said = primary.ctl("switchover", SERVICE)
        assert "promoting: Can't connect" not in said, said
        lab.wait_whole()
        wait_for("the client's next write", lambda: observer.client.last_ack() > since)
        outages.append(observer.client.outage(since))
    for mover in movers:
        mover.stop()
    acks = acknowledged(observer)
    observer.stop()
    primary, _ = whole_and_equal(lab)
    observer.check_one_writer(SWITCHOVERS)
    equal(lab.missing(acks), [], "acknowledged writes that are missing")
    equal(primary.sql("SELECT sum(amount) FROM test.money"), "10000", "the sum of all accounts")
    check(balance(primary) > before, "nothing was moved")
    print("outage: median %.0f ms, maximum %.0f ms" % (sorted(outages)[len(outages) // 2] * 1000, max(outages) * 1000))


@on_both
@pytest.mark.per_version
def test_events_run_on_the_master_alone(lab, database):
    """With the definer and the settings that they had."""
    disabled = "REPLICA_SIDE_DISABLED" if database == "mysql" else "SLAVESIDE_DISABLED"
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
            "SELECT count(*) FROM test.beats WHERE server = @@server_id") not in ("0", ""), poll=POLL)
        equal(primary.sql(query).split("\t"), ["app@localhost", "ANSI_QUOTES", "ENABLED"], "the event on the master")
        wait_for("the standby to apply that", lambda: standby.sql(
            "SELECT count(*) > 0 FROM test.beats WHERE server <> @@server_id", check=False) == "1", poll=POLL)
        equal(standby.sql(query).split("\t")[2], disabled, "the event on the standby")
        primary.ctl("switchover", SERVICE)
        primary, standby = lab.wait_whole()
        wait_for("the event here", lambda: primary.sql(query).endswith("ENABLED"), poll=POLL)
    equal(primary.sql("SELECT count(*) FROM test.beats WHERE server = 0"), "0", "runs of the disabled event")
    primary.sql("DROP EVENT test.`it's`; DROP EVENT test.off; DROP TABLE test.beats")
    whole_and_equal(lab)


@pytest.mark.own_lab
@on_both
def test_events_of_root_run_on_no_standby(lab):
    """Whom read_only does not stop; and the option files of both machines say that events run."""
    primary, standby = lab.wait_whole()
    for node in (standby, primary):
        with open(os.path.join(node.dir, "my.cnf"), "a", encoding="ascii") as file:
            file.write("event_scheduler = ON\n")
    primary.sql("SET GLOBAL event_scheduler = ON")  # as if it had started with those files
    primary.sql("CREATE TABLE test.ticks (n INT AUTO_INCREMENT PRIMARY KEY, server BIGINT)")
    primary.sql("CREATE EVENT test.tick ON SCHEDULE EVERY 1 SECOND"
                " DO INSERT INTO test.ticks (server) VALUES (@@server_id)")
    for _ in range(3):
        primary, standby = lab.wait_whole()
        wait_for("an event of this master", lambda: primary.sql(
            "SELECT count(*) FROM test.ticks WHERE server = @@server_id") not in ("0", ""), poll=POLL)
        primary.ctl("switchover", SERVICE)
        lab.wait_whole()
    check("new copy" not in lab.db1.log() + lab.db2.log(), "a standby had transactions of its own")
    lab.wait_whole()[0].sql("DROP EVENT test.tick")


@pytest.mark.own_lab
@on_both
@pytest.mark.asynchronous
def test_semi_synchronous_master_does_not_wait_for_itself(lab, database):
    """With a time-out of an hour, as people set it who want to lose nothing."""
    source, replica = ("source", "replica") if database == "mysql" else ("master", "slave")
    plugins = "plugin_load_add = semisync_source.so;semisync_replica.so\n" if database == "mysql" else ""
    for node in lab.databases():
        with open(os.path.join(node.dir, "my.cnf"), "a", encoding="ascii") as file:
            file.write(plugins + "rpl_semi_sync_%s_enabled = ON\nrpl_semi_sync_%s_enabled = ON\n"
                       "rpl_semi_sync_%s_timeout = 3600000\n" % (source, replica, source))
    for node in lab.wait_whole()[::-1]:
        # The step that has made it a standby may still be tidying up.
        wait_for("a restart", lambda: "failoverctl: " not in node.ctl("restart", SERVICE, check=False), poll=0.2)
        lab.wait_whole()
    observer = Observer(lab)
    for _ in range(2):
        since = now()
        lab.wait_whole()[0].ctl("switchover", SERVICE)
        lab.wait_whole()
        wait_for("the client's next write", lambda: observer.client.last_ack() > since)
        wait_for("commits to wait for the standby", lambda: lab.wait_whole()[0].sql(
            "SELECT @@global.rpl_semi_sync_%s_enabled" % source) == "1", poll=POLL)
    observer.stop()


@pytest.mark.own_lab
@databases(long=["mariadb"])
@pytest.mark.asynchronous
def test_new_agent_releases_commits_that_wait_by_the_administrators_setting(lab):
    """It may do so only after the engine has told it that the service is asynchronous."""
    master, _ = lab.wait_whole()
    old = set(master.agents())
    kill_pids(old, signal.SIGKILL)
    wait_for("a new agent", lambda: set(master.agents()) - old)
    master.sql("SET GLOBAL rpl_semi_sync_master_enabled = ON")
    wait_for("the release", lambda: master.sql("SELECT @@rpl_semi_sync_master_enabled") == "0", poll=POLL)


@pytest.mark.own_lab
@databases(long=["mariadb", "mysql"])
def test_a_statement_outlives_every_planned_change_that_is_not_forced(lab):
    """It begins during a hook, when the wait for such work is over."""
    def is_running():
        return "User sleep" in master.sql("SHOW PROCESSLIST")

    master, standby = lab.wait_whole()
    entered, gate = Path(master.dir, "entered"), Path(master.dir, "gate")
    hook = Path(lab.dir, "hook")
    hook.write_text("#!/bin/sh\ntouch %s\nuntil [ -e %s ]; do sleep 0.1; done\n" % (entered, gate), encoding="ascii")
    hook.chmod(0o755)
    lab.extra += '  hook "before_demote" { command = "%s"  user = root  timeout = 2min }\n' % hook
    for node in lab.nodes.values():
        Path(node.conf).write_text(lab.configuration(node), encoding="ascii")
        node.ctl("reload")
    with ThreadPoolExecutor() as threads:
        answer = threads.submit(exit_of, master, "switchover", SERVICE)
        wait_for("the hook", entered.exists)
        lab.follow_program(master.namespace, *master.client("INSERT INTO test.money VALUES (11, sleep(600))"))
        wait_for("the statement", is_running, poll=POLL)
        gate.touch()
        status, output = answer.result()
        assert status != 0 and "nothing was shut down: the INSERT of connection" in output, output

        for words in ["switchover", SERVICE], ["restart", SERVICE], ["drain"]:
            journal = Journal(master)
            answer = threads.submit(exit_of, master, *words)
            wait_for("the wait", lambda: "waiting for the INSERT" in journal.text(), poll=POLL)
            master.ctl("cancel", SERVICE)
            assert answer.result()[0] != 0 and is_running() and master.has_address(), answer.result()
    master.ctl("switchover", SERVICE, "--force")
    assert whole_and_equal(lab)[0] is standby
