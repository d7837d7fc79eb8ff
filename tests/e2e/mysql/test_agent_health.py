"""Which master is ill, and which one only looks so."""

import os
import signal

import pytest

from agents import as_user, ask, free_port, missing
from expect import LIMIT, run, wait_for
from mysql.servers import POLL, has_told, on_both, on_mariadb, on_mysql
from mysql.steps import add_history, keep_writing, wait_reason

QUICK = {"disk_timeout_usec": 2000000, "health_timeout_usec": 2000000}
LOOKS = 25  # outlast the deadline of a write


def stays_healthy(agent):
    """But for its disk, which has little time here, and may be busy."""
    n = len(agent.all("status"))
    wait_for("more looks", lambda: len(agent.all("status")) > n + LOOKS)
    ill = [status for status in agent.all("status")[n:] if not status["healthy"] and status["disk"] == "well"]
    assert not ill, ill[0]


def wait_for_nobody(one, two):
    """Commits on @one wait for @two, which stands still. Returns their clients."""
    source, replica = ("source", "replica") if one.world.is_mysql else ("master", "slave")
    two.sql("SET GLOBAL rpl_semi_sync_%s_enabled = ON; STOP REPLICA; START REPLICA" % replica)
    wait_for("the standby", lambda: one.sql("SHOW STATUS LIKE 'Rpl_semi_sync_%_clients'").endswith("1"), poll=POLL)
    one.sql("SET GLOBAL rpl_semi_sync_{0}_timeout = 3600000, GLOBAL rpl_semi_sync_{0}_wait_point = AFTER_SYNC,"
            " GLOBAL rpl_semi_sync_{0}_enabled = ON".format(source))
    os.kill(two.server(), signal.SIGSTOP)
    first = one.client("INSERT INTO test.t VALUES (1)")
    wait_reason(one.agent, "commits wait for a standby", healthy=True)
    return [first] + [one.client("INSERT INTO test.t VALUES (%d)" % n) for n in range(2, 6)]


@on_both
def test_master_that_commits_nothing_is_ill(w):
    """Whether a write fails or hangs; but not for a lock, nor while clients commit. No write leaves a trace."""
    node, agent, _ = w.primary()
    agent.send(node.hello(**QUICK))
    agent.run("slots", 1)
    before = agent.run("position", 1)["lsn"]
    trigger = "CREATE TRIGGER failoverd.fault BEFORE INSERT ON failoverd.masterships FOR EACH ROW "
    lock = node.lock("DO get_lock('stuck', 600)")
    node.sql(trigger + "DO get_lock('stuck', 600)")
    wait_reason(agent, "it cannot commit: a test write hangs", healthy=False)
    node.sql("KILL %s; DROP TRIGGER failoverd.fault" % lock)
    agent.wait_status(healthy=True)

    lock = node.lock("FLUSH TABLES WITH READ LOCK")
    stays_healthy(agent)
    node.sql("KILL " + lock)
    assert agent.status()["lsn"] == before + 2 and node.sql("SELECT epoch FROM failoverd.masterships") == "1"

    node.sql(trigger + "SIGNAL SQLSTATE 'HY000' SET mysql_errno = 1114, message_text = 'The table is full'")
    wait_reason(agent, "it cannot commit: The table is full", healthy=False)
    keep_writing(node)
    agent.wait_status(healthy=True)


@on_both
def test_full_server_is_alive_and_asked_at_its_admin_port(w):
    node, port = w.nodes[0], free_port()
    node.configure("max_connections = 10\n" + ("admin_address = 127.0.0.1\nadmin_port" if w.is_mysql else "extra_port")
                   + " = %d" % port)
    _, agent, _ = w.primary()
    agent.kill()
    wait_for("a full server", lambda: node.client("SELECT sleep(600)") and not node.sql("SELECT 1", ok=False)
             and any(client.poll() for client in w.clients[-2:-1]), poll=POLL)
    agent = node.start_agent(**QUICK)
    agent.hold(1)
    agent.wait_status(state="running", role="primary", healthy=True)
    assert has_told(agent, "checking it on the admin port %d" % port)
    stays_healthy(agent)


@on_both
def test_master_that_accepts_no_new_client_is_ill_unless_it_commits(w):
    node, agent, _ = w.primary()
    writer = keep_writing(node)
    node.lock("DO get_lock('writing', 0)")
    holder = w.clients[-1]
    node.client("DO get_lock('writing', 600); KILL %s; DO sleep(600)" % writer)
    wait_for("the last login", lambda: "User lock" in node.sql("SHOW PROCESSLIST"), poll=POLL)
    prlimit = (*as_user("mysql"), "prlimit", "--pid", str(node.server()))
    n_threads = run(*prlimit, "--nproc", "--noheadings", "--output", "SOFT").strip()
    node.sql("SET GLOBAL thread_cache_size = 0" + ("" if w.is_mysql else "; FLUSH LOCAL THREADS"))
    run(*prlimit, "--nproc=1:")
    agent.send(node.hello())  # a reload makes it log in at once
    wait_reason(agent, "open sessions still commit", healthy=True)
    excused = agent.status()["received"]
    wait_for("the time for a verdict", lambda: agent.status()["received"] > excused + 6 * 10**6)
    wait_reason(agent, "open sessions still commit", healthy=True)
    holder.kill()
    wait_reason(agent, "it accepts no new client", healthy=False)
    run(*prlimit, "--nproc=%s:" % n_threads)
    agent.wait_status(healthy=True)
    if w.is_mysql:
        node.sql("SET GLOBAL offline_mode = ON")
        wait_reason(agent, "offline_mode is on", healthy=False)


@on_both
def test_master_that_refuses_only_our_account_is_well(w):
    node, agent, _ = w.primary()
    node.sql("ALTER USER mysql@localhost ACCOUNT LOCK")
    wait_reason(agent, "locked", healthy=True)
    for _ in range(2):
        stays_healthy(agent)


@on_both
def test_a_client_with_our_account_is_not_taken_for_us(w):
    node, agent, _ = w.primary()
    wait_for("a test write", lambda: agent.status()["proofs"]["commit"]["state"] == "passed")
    node.lock("FLUSH TABLES WITH READ LOCK")
    node.client("INSERT INTO test.t VALUES (1)", user="mysql")
    wait_reason(agent, "1 clients are waiting to write", healthy=True)


def vetoes_while_it_writes(one):
    """The agent's questions hang. Heartbeats alone are no veto."""
    agent = one.agent
    agent.send(one.hello(health_timeout_usec=1000000))
    writer = keep_writing(one)
    one.lock("LOCK TABLES failoverd.service WRITE")
    wait_reason(agent, "but its standbys receive new transactions", healthy=True)
    stays_healthy(agent)
    one.sql("KILL " + writer)
    agent.wait_status(state="hung")


@on_both
def test_what_standbys_receive_vetoes(w):
    vetoes_while_it_writes(w.pair()[0])


@on_mysql
def test_what_standbys_receive_vetoes_among_hundreds_of_uuids(w):
    one, _, two, _ = w.pair()
    add_history(one)
    w.caught_up(one, two)
    vetoes_while_it_writes(one)


@on_both
def test_master_that_waits_for_a_standby_is_not_dead(w):
    """Nor does its demotion acknowledge what no standby has."""
    for node in w.nodes if w.is_mysql else ():
        node.configure("plugin_load_add = semisync_source.so\nplugin_load_add = semisync_replica.so")
    one, agent, two, _ = w.pair()
    agent.send(one.hello(**QUICK))
    clients = wait_for_nobody(one, two)
    stays_healthy(agent)
    agent.run("demote", 1, mode="fast")
    assert all(client.wait(LIMIT) != 0 for client in clients)


@on_both
def test_standby_that_would_not_let_us_in_is_ill(w):
    """The connection that watches it goes on, but a promotion makes new ones. Rights that come late are noticed."""
    _, _, two, agent = w.pair()
    by_hand = ("SET GLOBAL super_read_only = OFF; " if w.is_mysql else "") + "SET sql_log_bin = OFF; "
    grants = [line["statement"] for line in ask(two, "grants")]
    account = "".join(line for line in grants if "USER" in line.split()[:2] and "localhost" in line)
    two.sql(by_hand + "DROP USER mysql@localhost", user="root")
    wait_reason(agent, "; see: failoverctl grants test", healthy=False)
    two.sql(by_hand + account, user="root")
    wait_reason(agent, "privilege(s)", healthy=False)

    agent.kill()
    agent = two.start_agent()
    wait_reason(agent, "privilege(s)", healthy=False)
    two.sql(by_hand + "".join(grants), user="root")
    agent.wait_status(state="running", role="standby", healthy=True)


@on_mariadb
@pytest.mark.per_version
def test_mistake_in_an_option_file_is_named(w):
    """MySQL's --help accepts it."""
    node = w.nodes[0]
    node.configure("innodb_bufer_pool_size = 1G")
    assert any("unknown variable 'innodb_bufer_pool_size" in text for text in missing(node)), missing(node)


@on_both
def test_failed_start_is_explained_from_the_servers_own_error_log(w):
    node = w.nodes[0]
    node.sow()
    node.configure("log_error = own\ninnodb_page_size = 8k")
    error = node.start_agent().run("bootstrap", 1, ok=False, method="adopt")["error"]
    assert ("[MY-" if w.is_mysql else "InnoDB") in error, error
