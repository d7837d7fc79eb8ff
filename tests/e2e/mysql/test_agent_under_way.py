"""A planned change waits for the clients' work while they are served, and for no other reader of the log."""

import os
import signal
from pathlib import Path

import pytest

from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both
from mysql.steps import insert, keep_writing, record_statements
from mysql.unknown_clients import Reader

on_both_long = databases(long=["mariadb", "mysql"])
TEN = "(SELECT 0 n" + "".join(" UNION SELECT %d" % n for n in range(1, 10)) + ")"
FILL = "INSERT INTO test.wide (words) SELECT 'x' FROM %s WHERE e.n < 2" % ", ".join(TEN + name for name in "abcde")
CREATE = "CREATE TABLE test.wide (words longtext); CREATE TABLE test.other LIKE test.t"
ENDLESS = "INSERT INTO test.other VALUES (sleep(600))"
LOCK = "a backup or LOCK TABLES"


def begin(node, statement, mark):
    """Returns the number of the connection once it runs the statement that has @mark."""
    question = "SELECT id FROM information_schema.processlist WHERE user = 'root' AND info LIKE '%%%s%%'" % mark
    node.client(statement)
    return wait_for(mark, lambda: node.sql(question), poll=POLL)


def end(node, session):
    node.sql("KILL " + session)
    wait_for("its end", lambda: not node.sql("SELECT id FROM information_schema.processlist WHERE id = " + session),
             poll=POLL)


def is_running(agent, number):
    return all(done["id"] != number for done in agent.all("done"))


def wait_named(agent, what, **args):
    """Begins a checkpoint, and returns its number when it says that it waits for @what."""
    def is_told():
        assert is_running(agent, number), "it has not waited for %s: %s" % (what, agent.done(number))
        return len(agent.logged("waiting for " + what)) > before

    before = len(agent.logged("waiting for " + what))
    number = agent.begin("checkpoint", 1, **args)
    wait_for("the wait for " + what, is_told)
    return number


def check_awaited(node, session, what, **args):
    number = wait_named(node.agent, what, **args)
    node.sql("INSERT INTO test.t SELECT coalesce(max(id), 0) + 1 FROM test.t")
    assert is_running(node.agent, number)
    end(node, session)
    assert node.agent.done(number)["ok"]


@on_both
@pytest.mark.per_version
def test_work_that_begins_during_the_wait_for_the_target_is_followed_and_then_the_target_again(w):
    one, a1, two, _ = w.pair()
    one.sql(CREATE)
    w.caught_up(one, two)
    locks = [two.lock("LOCK TABLES test.%s READ" % table) for table in ("t", "other")]
    insert(one, 1)
    number = a1.begin("checkpoint", 1, target=two.name)
    wait_for("the first reason", lambda: has_told(a1, "is waiting for db-2 to apply"))
    gate = one.lock("DO get_lock('gate', 0)")
    session = begin(one, "INSERT INTO test.other VALUES (get_lock('gate', 600))", "test.other")
    two.sql("KILL " + locks[0])
    wait_for("the second reason", lambda: has_told(a1, "waiting for the INSERT of connection %s (root)" % session))
    insert(one, 2)
    before = len(a1.logged("is waiting for db-2 to apply"))
    one.sql("KILL " + gate)
    wait_for("the third reason", lambda: len(a1.logged("is waiting for db-2 to apply")) > before)
    assert is_running(a1, number)
    two.sql("KILL " + locks[1])
    assert a1.done(number)["ok"] and two.written() == one.written()


@on_both_long
@pytest.mark.per_version
def test_all_kinds_of_work_are_awaited(w):
    one, _, two, _ = w.pair()
    one.sql("%s; %s; SET GLOBAL local_infile = ON" % (CREATE, FILL))
    rows = Path(w.dir, "rows")
    rows.write_text("1\n", encoding="ascii")

    def check_statement(verb, rest):
        session = begin(one, verb + " " + rest, verb)
        check_awaited(one, session, "the %s of connection %s" % (verb, session), target=two.name)

    check_statement("ALTER", "TABLE test.wide ADD slow text AS (sha2(repeat(words, 15000000), 256)) STORED")
    check_statement("LOAD", "DATA LOCAL INFILE '%s' INTO TABLE test.other (@n) SET id = sleep(600)" % rows)
    reader = one.lock("BEGIN; SELECT count(*) FROM test.wide")  # which keeps the next ones from ending
    check_statement("OPTIMIZE", "TABLE test.wide")
    check_statement("CREATE", "INDEX i ON test.wide (words(9))")
    end(one, reader)
    session = one.lock("BEGIN; UPDATE test.wide SET words = 'y'")
    check_awaited(one, session, "the large transaction of connection " + session, target=two.name)
    for statement in "LOCK TABLES test.wide WRITE", "LOCK INSTANCE FOR BACKUP" if w.is_mysql else "BACKUP STAGE START":
        check_awaited(one, one.lock(statement), LOCK, target=two.name)


@on_both_long
def test_queries_small_transactions_and_steady_writes_are_not_awaited(w):
    one, a1, two, _ = w.pair()
    one.sql(CREATE)
    one.lock("LOCK TABLES test.wide READ")
    one.lock("BEGIN; INSERT INTO test.other VALUES (1)")
    begin(one, "INSERT INTO test.other VALUES (1)", "test.other")  # it waits for that row
    for name, query in (("first", "/* a! **/ (select sleep(600) first)"),
                        ("second", "/*!50000 SELECT sleep(600) second */"),
                        ("third", "-- a\n#b\n  WITH third AS (SELECT 1) SELECT sleep(600)")):
        begin(one, "PREPARE p FROM '%s'; EXECUTE p" % query, name)
    keep_writing(one)
    a1.run("checkpoint", 1, target=two.name)
    a1.run("checkpoint", 1, restart=True)


@on_both_long
def test_a_wait_that_runs_out_calls_the_change_off_and_kills_nothing(w):
    """The step's deadline shortens the timeout."""
    one, a1, two, _ = w.pair()
    one.sql("%s; %s" % (CREATE, FILL))
    w.caught_up(one, two)
    for statement, what in (("BEGIN; DELETE FROM test.wide", "the large transaction"),
                            ("LOCK TABLES test.t WRITE", LOCK)):
        session = one.lock(statement)
        error = a1.run("checkpoint", 1, seconds=16, ok=False, restart=True)["error"]
        assert error.startswith("refused: " + what) and "does not advance" in error, error
        end(one, session)


@on_both_long
def test_a_running_statement_has_no_limit_but_yields_to_cancel_and_force(w):
    one, a1, two, _ = w.pair()
    one.sql(CREATE)
    session = begin(one, ENDLESS, "test.other")
    what = "the INSERT of connection " + session
    error = a1.run("checkpoint", 1, seconds=12, ok=False, target=two.name)["error"]
    assert "does not advance" not in error, error
    number = wait_named(a1, what, restart=True)
    a1.send({"type": "cancel", "id": number})
    assert not a1.done(number)["ok"]
    for args in {"target": two.name}, {"restart": True}:
        error = a1.run("checkpoint", 1, ok=False, mode="immediate", **args)["error"]
        assert error.startswith("refused: " + what) and "at the last moment" in error, error
    assert "sleep(600)" in one.sql("SHOW PROCESSLIST")

    a1.run("checkpoint", 1, target=two.name, force=True)
    assert a1.run("demote", 1, mode="fast", target=two.name)["lsn"] > 0


@on_both_long
def test_force_and_a_stop_roll_a_large_statement_back_while_clients_are_served(w):
    """The rollback would hold up read_only. The step's deadline shortens the stop's timeout."""
    one, a1, two, _ = w.pair()
    one.sql("%s; %s" % (CREATE, FILL))
    w.caught_up(one, two)
    for args in {"force": True}, {"stop": True, "seconds": 40}:
        session = begin(one, "BEGIN; DELETE FROM test.wide; " + ENDLESS, "test.other")
        a1.run("checkpoint", 1, target=two.name, **args)
        assert has_told(a1, "rolling back the large transaction of connection " + session)
        assert has_told(a1, "waiting for the INSERT of connection " + session) == ("stop" in args)
        assert one.sql("SELECT count(*) FROM test.wide FOR UPDATE NOWAIT") == "20000"
        insert(one, int(session))


@on_both
def test_a_shutdown_waits_for_no_reader_that_is_no_member(w):
    one, _, two, _ = w.pair()
    one.sql("%s; %s" % (CREATE, Reader.ACCOUNT))
    w.caught_up(one, two)
    for node in one, two:
        node.sql("SET GLOBAL net_write_timeout = 3600")
    with Reader(one, acknowledges=False, reads=False), Reader(two, acknowledges=False, reads=False):
        one.sql("INSERT INTO test.wide VALUES (repeat('x', 1000000));" * 3)  # more than the socket holds
        w.caught_up(one, two)
        for node in two, one:
            question = "SELECT id FROM information_schema.processlist WHERE user = 'reports'"
            reader = wait_for("the reader to be behind",
                              lambda: node.sql(question + " AND state NOT LIKE '%has sent all%'"), poll=POLL)
            statements = record_statements(node)
            assert node.agent.run("demote", 1, mode="fast")["lsn"] > 0
            assert "KILL CONNECTION " + reader in statements() or statements("SET GLOBAL offline_mode = ON")
    assert not has_told(one.agent, "have not received")


@on_both_long
def test_a_restart_does_not_wait_for_a_standby_that_stands_still(w):
    one, a1, two, _ = w.pair()
    one.sql("%s; SET GLOBAL net_write_timeout = 3600" % CREATE)
    two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
    insert(one, 1)
    w.caught_up(one, two)
    server = two.server()
    os.kill(server, signal.SIGSTOP)
    one.sql("INSERT INTO test.wide VALUES (repeat('x', 1000000));" * 20)  # more than the sockets hold
    assert a1.run("demote", 1, mode="fast", restart=True)["lsn"] > 0
    assert not has_told(a1, "have not received")
    a1.run("restart", 1)
    os.kill(server, signal.SIGCONT)
    w.caught_up(one, two)
