"""One MariaDB server under its agent: made, opened, closed in time, and found again whoever has started it."""

import os
import signal
import subprocess
import time

import pytest

from agents import closed_at
from expect import LIMIT, kill_pids, wait_for
from harness.selection import databases
from mysql.servers import has_told, on_both, on_mariadb
from mysql.steps import WRITE


@databases(quick=["mariadb"], long=["mysql"])
def test_database_is_made_promoted_and_closed(w):
    node, agent, _ = w.primary(from_nothing=True)
    node.sql(WRITE)
    agent.run("demote", 1, mode="fast")
    status = agent.wait_status(state="down", clean=True)
    assert status["lsn"] > 0 and status["gtid"] and status["system_id"] not in ("", "0"), status
    agent.run("restart", 1)
    assert node.sql("SELECT count(*) FROM test.t") == "1"
    assert agent.wait_status(state="running", role="primary")["lsn"] > status["lsn"]


@pytest.mark.timing
@on_both
def test_without_a_hold_it_is_closed_in_time(w):
    """Whether the server answers, or stands still."""
    node, agent, _ = w.primary()
    for epoch, number in ((1, 0), (2, signal.SIGSTOP)):
        agent.hold(epoch)
        agent.run("restart", epoch)
        agent.let_go()
        close_by = agent.hold_once(epoch, 500, 1500)
        if number:
            os.kill(node.server(), number)
        assert closed_at(node) < close_by, "it was closed too late"
        wait_for("the agent to see it", lambda: agent.status()["state"] in ("down", "crashed"))


@on_both
def test_crashed_server_comes_back_with_all_data(w):
    node, agent, _ = w.primary()
    for _ in range(3):
        node.sql(WRITE)
        os.kill(node.server(), signal.SIGKILL)
        agent.wait_status(state="crashed")
        if w.is_mysql:  # behind a boot, another process may have the number of the last server
            with open(node.socket + ".lock", "w", encoding="ascii") as lock:
                lock.write("%d\n" % agent.process.pid)
        agent.run("restart", 1)
    assert node.sql("SELECT count(*) FROM test.t") == "3"


@on_both
def test_server_of_a_service_manager_is_closed_to_writes_and_ours(w):
    """Debian's unit gives it a capability, behind which its working directory is hidden from the agent."""
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    command = ["setpriv", "--reuid", "mysql", "--regid", "mysql", "--clear-groups", "--inh-caps", "+ipc_lock",
               "--ambient-caps", "+ipc_lock", w.server_program, "--defaults-file=" + w.options,
               "--datadir=" + node.data, "--socket=" + node.socket, "--port=%d" % node.port]
    server = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd="/")
    try:
        agent.wait_status(state="running", role="standby", writable=False, postmaster=server.pid)
        assert node.sql("INSERT INTO test.t VALUES (1)", ok=False, user="games") is None
        agent.run("restart", 1)
        assert node.server() == server.pid, "it was started again"
        agent.run("demote", 1, mode="kill")
        assert server.wait(LIMIT) == -signal.SIGKILL
    finally:
        server.kill()
        server.wait()


def shut_down(node):
    """MariaDB 10.11 now and then waits for ever for its thread that handles deadlocks, if it has only just started."""
    pid = node.server()
    os.kill(pid, signal.SIGTERM)
    try:
        wait_for("the shutdown", lambda: pid not in node.processes(), 10)
    except AssertionError:
        os.kill(pid, signal.SIGKILL)


@on_mariadb
def test_server_of_others_at_the_same_time_costs_no_copy(w):
    """At a boot the distribution's unit may start it, too, and one of the two finds the data locked."""
    one, _, two, agent = w.pair()
    for head_start in (0, 0.05, 0.1):
        shut_down(two)
        wait_for("the end", lambda: agent.status()["state"] in ("down", "crashed"))
        other = subprocess.Popen(["setpriv", "--reuid", "mysql", "--regid", "mysql", "--clear-groups", w.server_program,
                                  "--defaults-file=" + w.options, "--datadir=" + two.data, "--socket=" + two.socket,
                                  "--port=%d" % two.port], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                 cwd="/")
        try:
            time.sleep(head_start)
            agent.run("rejoin", 1, primary=one.member())
            agent.wait_status(state="running", role="standby", streaming=True)
            assert not [m for m in agent.all("log") if "new copy" in m["text"]]
        finally:
            server = agent.status()["postmaster"]
            kill_pids(set(two.processes()) - {server})  # it waits for the lock, and would be the next one
        wait_for("one server to be left", lambda: two.processes() == [server])
    other.kill()
    other.wait()


@on_both
def test_who_holds_a_lock_does_not_hold_up_the_end(w):
    """A backup with all tables locked, and a transaction that was left open. The server ends cleanly all the same."""
    node, agent, _ = w.primary()
    for statement in ("FLUSH TABLES WITH READ LOCK", "START TRANSACTION; UPDATE test.t SET id = id"):
        node.lock(statement)
        done = agent.run("demote", 1, mode="fast")
        assert done["lsn"] > 0 and not has_told(agent, "has not confirmed read_only"), done
        agent.wait_status(state="down", clean=True)
        assert w.clients[-1].wait(LIMIT) != 0, "the client has finished its sleep"
        agent.run("restart", 1)


@on_both
def test_what_keeps_clients_from_writing_is_told(w):
    """None of it is a reason to leave a master that lives."""
    node, agent, _ = w.primary()
    lock = node.lock("FLUSH TABLES WITH READ LOCK")
    node.client(WRITE)
    wait_for("the reason", lambda: "a session has locked all tables" in agent.status()["reason"])
    assert agent.status()["healthy"]
    node.sql("KILL " + lock)
    wait_for("its end", lambda: agent.status()["reason"] == "")
    node.sql("SET GLOBAL max_connections = 10")
    for _ in range(15):
        node.client("SELECT sleep(600)")
    # Further clients take the connection that a job of the agent may have held meanwhile.
    wait_for("the reason", lambda: node.client("SELECT sleep(600)")
             and "Too many connections" in agent.status()["reason"], poll=1)
    assert agent.status()["healthy"]


@databases("mariadb", "mysql")
def test_server_that_starts_writable_is_not_adopted(w):
    """Its option files have to keep it closed, whoever starts it."""
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    with open(w.options, "r+", encoding="ascii") as file:
        text = file.read().replace(w.read_only, "")
        file.seek(0)
        file.truncate()
        file.write(text)
    done = agent.run("bootstrap", 1, ok=False, method="adopt")
    assert w.read_only + " is missing" in done["error"], done


@databases("mysql")
def test_server_that_was_to_stay_open_starts_closed(w):
    """MySQL keeps settings that count for more than its arguments."""
    node, agent, _ = w.primary()
    node.sql("SET PERSIST read_only = OFF; SET PERSIST super_read_only = OFF; SET PERSIST max_connections = 77")
    agent.run("demote", 1, mode="fast")
    agent.let_go()
    agent.run("start", 1)
    agent.wait_status(state="running", role="standby", writable=False)
    assert node.sql("SELECT @@max_connections, @@super_read_only") == "77\t1"


@on_both
def test_next_agent_goes_on(w):
    node, agent, _ = w.primary()
    server = node.server()
    agent.kill()
    agent = node.start_agent()
    agent.hold(1)
    agent.wait_status(state="running", role="primary", writable=True, healthy=True)
    assert node.server() == server
    os.kill(server, signal.SIGKILL)
    agent.wait_status(state="crashed")


@databases(long=["mariadb"])
def test_a_start_may_take_more_than_a_minute_while_the_server_works(w):
    """As in a recovery, the server lets nobody in while it runs its init_file."""
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    with open(w.dir + "/slow.sql", "w", encoding="ascii") as file:
        for n in range(35):
            file.write("SELECT repeat('x', 500000), sleep(2) INTO DUMPFILE '%s/slow-%d';\n" % (w.dir, n))
    with open(node.options, "a", encoding="ascii") as file:
        file.write("[mysqld]\ninit_file = %s/slow.sql\n" % w.dir)
    assert agent.run("restart", 1)["took_usec"] > 70e6
