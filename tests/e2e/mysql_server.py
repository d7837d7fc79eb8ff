"""One MariaDB server under its agent: made, opened, closed in time, and found again whoever has started it."""
import os
import signal
import subprocess
import time

import mariadbs
from agents import closed_at, wait_for

WRITE = "INSERT INTO test.t SELECT coalesce(max(id), 0) + 1 FROM test.t"


def database_is_made_promoted_and_closed(w):
    node, agent, _ = w.primary(from_nothing=True)
    node.sql(WRITE)
    agent.run("demote", 1, mode="fast")
    status = agent.wait_status(state="down", clean=True)
    assert status["lsn"] > 0 and status["gtid"] and status["system_id"] not in ("", "0"), status
    agent.run("restart", 1)
    assert node.sql("SELECT count(*) FROM test.t") == "1"
    assert agent.wait_status(state="running", role="primary")["lsn"] > status["lsn"]


def without_a_hold_it_is_closed_in_time(w):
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
        wait_for("the agent to see it", lambda: agent.status()["state"] in ("down", "crashed"), 5)


def crashed_server_comes_back_with_all_data(w):
    node, agent, _ = w.primary()
    for _ in range(3):
        node.sql(WRITE)
        os.kill(node.server(), signal.SIGKILL)
        agent.wait_status(state="crashed")
        if mariadbs.BIN:  # behind a boot, another process may have the number of the last server
            with open(node.socket + ".lock", "w", encoding="ascii") as lock:
                lock.write("%d\n" % agent.process.pid)
        agent.run("restart", 1)
    assert node.sql("SELECT count(*) FROM test.t") == "3"


def server_of_a_service_manager_is_closed_to_writes_and_ours(w):
    """Debian's unit gives it a capability, behind which its working directory is hidden from the agent."""
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    command = ["setpriv", "--reuid", "mysql", "--regid", "mysql", "--clear-groups", "--inh-caps", "+ipc_lock",
               "--ambient-caps", "+ipc_lock", mariadbs.SERVER, "--defaults-file=" + w.options, "--datadir=" + node.data,
               "--socket=" + node.socket, "--port=%d" % node.port]
    server = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd="/")
    try:
        agent.wait_status(state="running", role="standby", writable=False, postmaster=server.pid)
        assert node.sql("INSERT INTO test.t VALUES (1)", ok=False, user="games") is None
        agent.run("restart", 1)
        assert node.server() == server.pid, "it was started again"
        agent.run("demote", 1, mode="kill")
        assert server.wait(5) == -signal.SIGKILL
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


def server_of_others_at_the_same_time_costs_no_copy(w):
    """At a boot the distribution's unit may start it, too, and one of the two finds the data locked."""
    one, _, two, agent = w.pair()
    for pause in (0, 0.05, 0.1):
        shut_down(two)
        wait_for("the end", lambda: agent.status()["state"] in ("down", "crashed"), 20)
        other = subprocess.Popen(["setpriv", "--reuid", "mysql", "--regid", "mysql", "--clear-groups", mariadbs.SERVER,
                                  "--defaults-file=" + w.options, "--datadir=" + two.data, "--socket=" + two.socket,
                                  "--port=%d" % two.port], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                 cwd="/")
        try:
            time.sleep(pause)
            agent.run("rejoin", 1, seconds=60, primary=one.member())
            agent.wait_status(state="running", role="standby", streaming=True)
            assert not [m for m in agent.all("log") if "new copy" in m["text"]]
        finally:
            for pid in two.processes():
                if pid != agent.status()["postmaster"]:  # it waits for the lock, and would be the next one
                    os.kill(pid, signal.SIGKILL)
    other.kill()
    other.wait()


def who_holds_a_lock_does_not_hold_up_the_end(w):
    """A backup with all tables locked, and a transaction that was left open."""
    node, agent, _ = w.primary()
    for statement in ("FLUSH TABLES WITH READ LOCK", "START TRANSACTION; UPDATE test.t SET id = id"):
        client = subprocess.Popen(["mariadb", "--no-defaults", "-S", node.socket, "-u", "root", "-e",
                                   statement + "; SELECT sleep(60)"], stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL)
        wait_for("the lock", lambda: "sleep(60)" in node.sql("SHOW PROCESSLIST"), 30)
        began = time.monotonic()
        agent.run("demote", 1, mode="fast", seconds=10)
        took = time.monotonic() - began
        client.wait()
        assert took < 3, "it took %.1f s" % took
        agent.run("restart", 1)


def what_keeps_clients_from_writing_is_told(w):
    """None of it is a reason to leave a master that lives."""
    node, agent, _ = w.primary()
    locked = [subprocess.Popen(["mariadb", "--no-defaults", "-S", node.socket, "-u", "root", "-e", statement],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
              for statement in ("FLUSH TABLES WITH READ LOCK; SELECT sleep(60)", "SELECT sleep(1); " + WRITE)]
    wait_for("the reason", lambda: "somebody has locked all tables" in agent.status()["reason"], 30)
    assert agent.status()["healthy"]
    for client in locked:
        client.kill()
        client.wait()
    wait_for("its end", lambda: agent.status()["reason"] == "", 30)
    node.sql("SET GLOBAL max_connections = 10")
    crowd = [subprocess.Popen(["mariadb", "--no-defaults", "-S", node.socket, "-u", "root", "-e", "SELECT sleep(60)"],
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(15)]
    wait_for("the reason", lambda: "Too many connections" in agent.status()["reason"], 30)
    assert agent.status()["healthy"]
    for client in crowd:
        client.kill()
        client.wait()


def server_that_starts_writable_is_not_adopted(w):
    """Its option files have to keep it closed, whoever starts it."""
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    with open(w.options, "r+", encoding="ascii") as file:
        text = file.read().replace(mariadbs.READ_ONLY, "")
        file.seek(0)
        file.truncate()
        file.write(text)
    done = agent.run("bootstrap", 1, ok=False, method="adopt")
    assert mariadbs.READ_ONLY + " is missing" in done["error"], done


def server_that_was_to_stay_open_starts_closed(w):
    """MySQL keeps settings that count for more than its arguments."""
    node, agent, _ = w.primary()
    node.sql("SET PERSIST read_only = OFF; SET PERSIST super_read_only = OFF; SET PERSIST max_connections = 77")
    agent.run("demote", 1, mode="fast")
    agent.let_go()
    agent.run("start", 1)
    agent.wait_status(state="running", role="standby", writable=False)
    assert node.sql("SELECT @@max_connections, @@super_read_only") == "77\t1"


def next_agent_goes_on(w):
    node, agent, _ = w.primary()
    server = node.server()
    agent.kill()
    agent = node.start_agent()
    agent.hold(1)
    agent.wait_status(state="running", role="primary", writable=True, healthy=True)
    assert node.server() == server
    os.kill(server, signal.SIGKILL)
    agent.wait_status(state="crashed")


TESTS = [
    database_is_made_promoted_and_closed,
    without_a_hold_it_is_closed_in_time,
    crashed_server_comes_back_with_all_data,
    server_of_a_service_manager_is_closed_to_writes_and_ours,
    who_holds_a_lock_does_not_hold_up_the_end,
    what_keeps_clients_from_writing_is_told,
    server_that_starts_writable_is_not_adopted,
    next_agent_goes_on,
    server_that_was_to_stay_open_starts_closed if mariadbs.BIN else server_of_others_at_the_same_time_costs_no_copy,
]
