"""What the agent waits for, and what it refuses, in the middle of a change of role."""

import collections
import os
import re
import shutil
import signal
from pathlib import Path

from expect import LIMIT, wait_for
from harness.selection import databases
from mysql.servers import POLL, on_both, on_mariadb
from mysql.steps import hold_log_reader, insert, numbers_in, order, record_statements
from mysql.unknown_clients import Reader
from sequences import Syncs, check_order

STRICT = {"id": 1, "number": 1, "standbys": ["db-2"]}
BLOBS = "CREATE TABLE test.blobs (bytes longblob)"


def blobs(count, size):
    return "INSERT INTO test.blobs VALUES " + ", ".join(["(repeat('x', %d))" % size] * count)


def waiting_demotion(master, asked, question, **args):
    """Begins a demotion. Returns its number when a session has put @question to the node @asked again and again."""
    def is_repeated():
        assert not master.agent.logged("shutting down the database")[closings:], "the demotion has not waited"
        sessions = re.findall(r"(\d+) Query\t.*" + question, log.read_text(encoding="utf-8", errors="replace"))
        return max(collections.Counter(sessions).values(), default=0) > 5

    closings = len(master.agent.logged("shutting down the database"))
    log = Path(asked.world.dir, "questions")
    record_statements(asked, log)
    step = master.agent.begin("demote", 1, mode="fast", **args)
    wait_for("the repeated question", is_repeated, poll=POLL)
    return step


@on_mariadb
def test_a_switchover_waits_until_its_target_has_the_last_transaction(w):
    """The master has sent it. It stays in the socket, because the target's relay log is full."""
    w.nodes[1].configure("relay_log_space_limit = 16K")
    one, a1, two, a2 = w.pair()
    one.sql(BLOBS)
    w.caught_up(one, two)
    lock = two.lock("LOCK TABLES test.t READ")
    insert(one, 1)
    wait_for("the blocked applier", lambda: "metadata lock" in two.sql("SHOW PROCESSLIST"), poll=POLL)
    one.sql(blobs(5, 9000))
    step = waiting_demotion(one, two, "concat.*server_id", target=two.name)
    two.sql("KILL " + lock)
    a2.wait_status(replayed=a1.done(step)["lsn"])
    assert two.sql("SELECT count(*) FROM test.blobs") == "5"


@on_both
def test_a_demotion_without_a_target_waits_until_all_is_sent(w):
    one, a1, two, _ = w.pair()
    server = two.server()
    one.sql(BLOBS)
    os.kill(server, signal.SIGSTOP)
    one.sql(blobs(20, 10 ** 6))  # more than the sockets hold
    step = waiting_demotion(one, one, "has sent all binlog")
    os.kill(server, signal.SIGCONT)
    assert a1.done(step)["ok"]


@databases("mysql", quick=["mariadb"])
def test_a_demotion_releases_no_commit_that_waits(w):
    """The first session waits for its whole group. If it is killed, the others are told of success."""
    node, agent, _ = w.primary()
    agent.run("slots", 1)
    order(agent, STRICT)
    client = node.client("INSERT INTO test.t VALUES (1)")
    wait_for("a commit that waits", lambda: "semi-sync ACK" in node.sql("SHOW PROCESSLIST"), poll=POLL)
    statements = record_statements(node)
    done = agent.run("demote", 1, mode="fast", sync=STRICT)
    assert not [statement for statement in statements() if re.match("KILL|SET.*_enabled", statement)]
    assert client.wait(LIMIT) != 0 and done["lsn"] == 0


@databases("mariadb", "mysql")
def test_a_master_promises_no_more_than_its_members_give(w):
    """The member reads the log and does not acknowledge, so the stranger could pass for it."""
    node, agent, _, _ = w.pair()
    node.sql(Reader.ACCOUNT)
    order(agent, {"id": 1, "number": 2, "standbys": ["db-2", "db3"]})
    awaited = int(node.sql("SELECT @@rpl_semi_sync_source_wait_for_replica_count")) if w.is_mysql else 1
    assert agent.status()["sync"]["number"] == awaited
    with Reader(node, acknowledges=True):
        order(agent, {**STRICT, "id": 2})
        assert agent.status()["sync"]["number"] == 0


@databases("mysql", quick=["mariadb"])
def test_a_master_that_restarts_with_less_stays_closed_whatever_its_options_say(w):
    node, agent, _ = w.primary()
    for step in "clone", "rejoin":
        assert "demote it first" in agent.run(step, 1, ok=False, primary=w.nodes[1].member())["error"]
    agent.run("demote", 1, mode="fast")
    shutil.rmtree(node.data)
    node.sow()
    node.configure("read_only = OFF\nloose_super_read_only = OFF\nrelay_log_recovery = ON")
    assert "fewer transactions" in agent.run("restart", 1, ok=False)["error"]
    assert node.sql("SHOW VARIABLES WHERE variable_name IN ('read_only', 'relay_log_recovery')").split() == [
        "read_only", "ON", "relay_log_recovery", "OFF"]


@on_mariadb
def test_a_standby_applies_and_compares_its_relay_log_before_it_follows_another(w):
    one, two, three = w.trio()
    three.agent.hold(2)
    three.agent.run("promote", 2)
    two.sql("STOP REPLICA SQL_THREAD")
    insert(one, 1)
    two.agent.wait_status(lsn=one.agent.run("position", 1)["lsn"])
    step = two.agent.begin("follow", 2, primary=three.member(), sync=STRICT)
    wait_for("its decision", lambda: two.agent.all("done")[-1]["id"] == step
             or three.address in two.sql("SHOW REPLICA STATUS"), poll=POLL)
    assert numbers_in(two) == [1] and one.address in two.sql("SHOW REPLICA STATUS")
    assert two.agent.done(step)["diverged"]


@on_mariadb
def test_a_flashback_is_marked_until_it_is_on_disk_and_erases_no_later_write(w):
    one, _, two, _ = w.pair()
    insert(two, 1)
    session = two.lock("DO 0")
    gate, syncs = hold_log_reader(two, "--flashback"), Syncs(two)
    agent = syncs.replace_agent(rejoin="flashback")
    record_statements(two, syncs.path)  # one file has the order of both
    step = agent.begin("rejoin", 1, primary=one.member())
    wait_for("the flashback", gate.exists)
    gate.write_text("open", encoding="ascii")
    assert agent.done(step)["ok"]
    check_order(syncs.path.read_text(encoding="utf-8", errors="replace").splitlines(),
                "*rename */evidence/0*", "*STOP REPLICA", "*KILL CONNECTION " + session, "*rename *.flashback",
                "*\tBINLOG *", "*WITH READ LOCK", "*FLUSH LOCAL ENGINE LOGS", "*rename *.position", "*RESET MASTER",
                "*SET GLOBAL gtid_binlog_state*", "*remove *.position")
    syncs.check_is_reachable(two.data + "/failoverd.position", before="remove *.position")

    gate.unlink()
    insert(two, 2)
    step = agent.begin("rejoin", 1, primary=one.member())
    wait_for("the second flashback", gate.exists)
    insert(two, 3)
    gate.write_text("open", encoding="ascii")
    assert "a client wrote" in agent.done(step)["error"]
