"""A full disk has cut the master's last transaction short in its binary log."""

import contextlib
import os
from pathlib import Path

import pytest

from agents import STEP_SECONDS
from expect import wait_for
from loopdisk import LoopDisk
from mysql.servers import POLL, has_told, on_mariadb
from mysql.steps import insert, numbers_in, order, wait_reason

# The deletion stands for the rollback of what could not be logged.
ROLLED_BACK = ("BEGIN; INSERT INTO test.t VALUES (2); SAVEPOINT s; UPDATE test.t SET id = 22 WHERE id = 2; COMMIT;"
               "SET sql_log_bin = OFF; DELETE FROM test.t WHERE id = 22")


def torn_pair(w, statements, event, n_bytes):
    """db1 is down, and has written only @n_bytes of the first such @event of @statements."""
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    w.caught_up(one, two)
    a2.run("freeze", 1)
    log, end = one.sql("SHOW MASTER STATUS").split()[:2]
    one.sql(statements)
    events = [row.split("\t") for row in one.sql("SHOW BINLOG EVENTS IN '%s' FROM %s" % (log, end)).split("\n")]
    a1.run("demote", 1, mode="fast")
    a1.let_go()
    os.truncate(os.path.join(one.data, log), next(int(row[1]) for row in events if row[2] == event) + n_bytes)
    return one, a1, two, a2


def remove_signs_of_shutdown(node):
    """As after a kill: the server finds its GTIDs only in the log, which is marked as in use."""
    state = next(Path(node.data).glob("*.state"))
    state.unlink()
    with max(Path(node.data).glob(state.stem + ".0*")).open("r+b") as log:
        log.seek(21)
        log.write(b"\1")


def go_on(master, standby, rows=(1, 3), waiting=()):
    """The commits of the rows in @waiting begin before the standby rejoins. Returns their clients."""
    master.agent.run("start", 2)
    master.agent.hold(2)
    master.agent.run("promote", 2)
    insert(master, 3)
    strict = {"id": 1, "number": 1, "standbys": [standby.name]}
    order(master.agent, strict)
    clients = [master.client("INSERT INTO test.t VALUES (%d)" % n) for n in waiting]
    if clients:
        wait_reason(master.agent, "commits wait for a standby", healthy=True)
    standby.agent.send({"type": "sync", "sync": strict})
    standby.agent.run("rejoin", 2, primary=master.member())

    def has_caught_up():
        # It may meet the tear only after the step has ended. The engine repeats the step if a standby stops streaming.
        if "error 1236" in standby.agent.status()["reason"]:
            standby.agent.run("rejoin", 2, primary=master.member())
        return numbers_in(standby) == numbers_in(master) == list(rows)

    wait_for("the same rows", has_caught_up, poll=POLL)
    return clients


@on_mariadb
@pytest.mark.per_version
@pytest.mark.parametrize("event, n_bytes", [("Update_rows_v1", 25), pytest.param("Gtid", 35, marks=pytest.mark.long),
                                            pytest.param("Xid", 0, marks=pytest.mark.long)])
def test_standby_gets_past_the_tear_without_a_clone(w, event, n_bytes):
    one, _, two, _ = torn_pair(w, ROLLED_BACK, event, n_bytes)
    server = two.server()
    go_on(one, two)
    assert two.server() == server


@on_mariadb
@pytest.mark.long
@pytest.mark.parametrize("event, n_bytes", [("Query", 25), ("Gtid", 7)])
def test_standby_is_cloned_if_the_torn_change_has_taken_effect(w, event, n_bytes):
    one, _, two, _ = torn_pair(w, "CREATE TABLE test.new (id int PRIMARY KEY)", event, n_bytes)
    go_on(one, two)
    assert two.sql("SELECT count(*) FROM test.new") == "0"


@on_mariadb
@pytest.mark.long
@pytest.mark.parametrize("event, n_bytes", [("Query", 25), ("Gtid", 7)])
def test_former_master_does_not_keep_a_torn_change(w, event, n_bytes):
    one, _, two, _ = torn_pair(w, "CREATE TABLE test.new (id int PRIMARY KEY)", event, n_bytes)
    remove_signs_of_shutdown(one)
    go_on(two, one)
    assert one.sql("SHOW TABLES FROM test LIKE 'new'") == ""


@on_mariadb
def test_standby_is_cloned_if_the_commit_may_have_outlived_its_log(w):
    """After a power failure, InnoDB can have a commit of which the unsynced log has only a part."""
    w.nodes[0].configure("sync_binlog = 1000")
    one, _, two, _ = torn_pair(w, "INSERT INTO test.t VALUES (2)", "Xid", 7)
    go_on(one, two, rows=(1, 2, 3))


@on_mariadb
def test_no_waiting_commit_is_acknowledged_while_the_standby_is_behind_the_tear(w):
    w.nodes[0].configure("sync_binlog = 1000")
    one, _, two, _ = torn_pair(w, "INSERT INTO test.t VALUES (2)", "Xid", 7)
    clients = go_on(one, two, rows=(1, 2, 3, 4, 5, 6), waiting=(4, 5, 6))
    assert all(client.wait(STEP_SECONDS) != 0 for client in clients)


@on_mariadb
@pytest.mark.long
def test_former_master_rejoins_after_the_tear_is_removed(w):
    one, a1, two, _ = torn_pair(w, ROLLED_BACK, "Xid", 7)
    a1.run("start", 1)
    assert has_told(a1, "removed an incomplete transaction")
    go_on(two, one)


@on_mariadb
@pytest.mark.per_version
def test_demotion_does_not_interrupt_a_commit_that_waits_for_space(w):
    """The server would roll it back, and later write it into the log once more, behind its first half."""
    one = w.nodes[0]
    with contextlib.closing(LoopDisk(w.dir + "/disk", one.data, 300, one.user)) as disk:
        _, a1, two, _ = w.pair()
        one.sql("CREATE TABLE test.wide (words text)")
        insert(one, 1)
        log = Path(one.state, "server.log")
        for path in Path(one.data).glob("ib*"):  # the lab's copies have holes, on which InnoDB would crash first
            with path.open("ab") as file:
                os.posix_fallocate(file.fileno(), 0, max(1, file.tell()))
        disk.fill()
        one.client("INSERT INTO test.wide VALUES (repeat('x', 5000))")
        wait_for("the commit to wait", lambda: b"Disk is full writing" in log.read_bytes())
        wait_for("the agent to notice", lambda: a1.status()["disk"] != "well")
        a1.run("demote", 1, mode="fast")
        assert b"Error writing file" not in log.read_bytes()
        a1.let_go()
        disk.empty()
        a1.wait_status(disk="well")
        server = two.server()
        go_on(one, two)
        assert two.server() == server
        assert one.sql("SELECT count(*) FROM test.wide") == two.sql("SELECT count(*) FROM test.wide") == "0"
