"""Changes of role: what they end, and what they leave alone."""

import os
import signal

import pytest

from agents import free_port
from expect import wait_for
from harness.selection import databases
from mysql.servers import has_told, on_both
from mysql.steps import fail_over, keep_writing


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_position_behind_a_demotion_is_final(w):
    """With a writer whom read_only does not stop, and a lock under the agent's own account. Then it is undone."""
    one, a1, two, a2 = w.pair()
    one.sql("CREATE TABLE test.other (id int) ENGINE = MyISAM; INSERT INTO test.other VALUES (1)")
    keep_writing(one)
    one.lock("LOCK TABLES test.other WRITE", user="mysql")
    closed = a1.run("demote", 1, mode="fast", target=two.name)
    a1.wait_status(state="down", clean=True)
    a2.wait_status(replayed=closed["lsn"])
    a1.run("demote", 1, mode="immediate")
    assert a1.run("start", 1)["gtid"] == closed["gtid"]
    assert one.sql("CHECKSUM TABLE test.t") == two.sql("CHECKSUM TABLE test.t")
    a1.run("restart", 1)
    assert one.sql("CHECK TABLE test.other") == "test.other\tcheck\tstatus\tOK"
    one.sql("INSERT INTO test.t VALUES (0)")
    w.caught_up(one, two)


@pytest.mark.timing  # the server must be stopped before the agent gives the statement up
@on_both
def test_read_only_that_does_not_return_is_not_trusted(w):
    node, agent, _ = w.primary()
    node.lock("LOCK TABLES test.t WRITE", user="mysql")
    server = node.server()
    number = agent.begin("demote", 1, mode="fast", seconds=600)
    wait_for("the statement", lambda: "SET GLOBAL read_only" in (node.sql("SHOW PROCESSLIST", ok=False) or ""))
    os.kill(server, signal.SIGSTOP)
    done = agent.done(number)
    node.assert_closed()
    assert done["ok"] and done["lsn"] == 0, done
    assert has_told(agent, "has not confirmed read_only")


@databases(long=["mariadb", "mysql"])
def test_sessions_ignore_the_servers_defaults_for_commits(w):
    one, a1, two, a2 = w.pair()
    two.sql("SET GLOBAL autocommit = OFF, GLOBAL completion_type = 'RELEASE'")
    sessions = "SELECT id FROM information_schema.processlist WHERE user = 'mysql' AND id != connection_id()"
    for session in two.sql(sessions).split():
        two.sql("KILL " + session, ok=False)  # it may have ended by itself
    fail_over(one, a1, two, a2)
    assert two.sql("SELECT max(epoch) FROM failoverd.masterships") == "2"
    a2.wait_status(timeline=2, writable=True, healthy=True)
    wait_for("a test write", lambda: a2.status()["proofs"]["commit"]["state"] == "passed")


@on_both
def test_channels_of_others_are_left_alone(w):
    """One that runs and one that is stopped, through all steps of a standby."""
    one, _, two, agent = w.pair()
    change = ("CHANGE REPLICATION SOURCE TO source_host = '127.0.0.1', source_user = 'u', source_port = {1} "
              "FOR CHANNEL '{0}'" if w.is_mysql else
              "CHANGE MASTER '{0}' TO master_host = '127.0.0.1', master_user = 'u', master_port = {1}")
    for name in ("feed", "spare"):
        two.sql(change.format(name, free_port()))
    two.sql("START REPLICA FOR CHANNEL 'feed'")

    def check():
        feed, spare = (two.sql("SHOW REPLICA STATUS FOR CHANNEL '%s'" % name) for name in ("feed", "spare"))
        assert "\tConnecting\tYes\t" in feed and "\tNo\tNo\t" in spare, (feed, spare)

    agent.run("freeze", 1)
    check()
    one.sql("INSERT INTO test.t VALUES (1)")
    agent.run("follow", 1, primary=one.member())
    check()
    w.caught_up(one, two)
    agent.hold(2)
    agent.run("promote", 2)
    check()
    assert agent.run("demote", 2, mode="fast")["lsn"] > 0


@on_both
def test_running_pair_is_adopted_without_a_copy(w):
    """Its standby replicates with an account of its own, and has not seen the bootstrap yet."""
    one, a1, two, a2 = w.pair()
    a1.kill()
    one.sql("DROP DATABASE failoverd; CREATE USER own@'127.0.0.1' IDENTIFIED BY 'own';"
            "GRANT REPLICATION SLAVE ON *.* TO own@'127.0.0.1'")
    w.caught_up(one, two)
    two.sql("STOP REPLICA; CHANGE {0} TO {1}_user = 'own', {1}_password = 'own'".format(
        *(("REPLICATION SOURCE", "source") if w.is_mysql else ("MASTER", "master"))))
    servers = one.server(), two.server()
    a1 = one.start_agent()
    a1.run("bootstrap", 2, method="adopt")
    a1.wait_status(role="standby")
    a1.hold(2)
    a1.run("promote", 2)
    a2.run("rejoin", 2, primary=one.member())
    one.sql("INSERT INTO test.t VALUES (1)")
    w.caught_up(one, two)
    assert (one.server(), two.server()) == servers and "\treplicator\t" in two.sql("SHOW REPLICA STATUS")
