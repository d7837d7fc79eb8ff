"""The PostgreSQL agent makes primaries and standbys, and runs one step at a time."""
import glob
import os
import signal

import pytest

from expect import wait_for


@pytest.mark.quick
def test_fresh_cluster_becomes_writable_only_under_a_hold(w):
    node = w.nodes[0]
    agent = node.start_agent()
    agent.wait_status(state="absent", writable=False)
    agent.run("bootstrap", 1, method="initdb")
    assert os.path.exists(node.data + "/standby.signal")
    done = agent.run("promote", 1, ok=False)
    assert "lease is missing" in done["error"], done
    agent.hold(1)
    done = agent.run("promote", 1)
    agent.wait_status(state="running", role="primary", writable=True)
    node.sql("CREATE TABLE t (id int)")
    hba = [line.split() for line in open(node.data + "/pg_hba.conf")
           if line.startswith("host") and "replicator" in line]
    assert len(hba) == 4 and all(line[4] == "scram-sha-256" for line in hba), hba
    assert done["timeline"] == 2, done


@pytest.mark.per_version
def test_standby_is_cloned_and_streams(w):
    one, a1, two, a2 = w.pair()
    one.sql("INSERT INTO t VALUES (1)")
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM t") == "1"
    assert two.sql("SELECT pg_is_in_recovery()") == "t"
    assert "secret" not in open(two.data + "/failoverd.replication.conf").read()
    p1, p2 = a1.run("position", 1), a2.run("position", 1)
    assert p1["timeline"] == p2["timeline"] == 2, (p1, p2)
    assert p2["lsn"] <= a1.run("position", 1)["lsn"]
    slots = one.sql("SELECT slot_name FROM pg_replication_slots WHERE active")
    assert slots.startswith("failoverd_db_2_"), slots
    a2.run("slots", 1)
    assert two.sql("SELECT slot_name FROM pg_replication_slots") == "failoverd_db1"
    a1.run("checkpoint", 1)


@pytest.mark.quick
@pytest.mark.per_version
def test_standby_is_promoted_in_a_moment(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    done = a1.run("demote", 1, mode="fast")
    shutdown = done["lsn"]
    assert not one.processes()
    a1.wait_status(state="down", clean=True, writable=False)
    a2.hold(2)
    done = a2.run("promote", 2)
    assert done["timeline"] == 3 and done["lsn"] > shutdown, (done, shutdown)
    two.sql("INSERT INTO t VALUES (2)")
    # The old one was closed cleanly and had sent everything, so it follows without a rewind.
    a1.run("rejoin", 2, primary=two.member())
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2", timeline=3)
    assert not os.path.exists(one.data + ".old")
    assert not glob.glob(one.state + "/evidence/*"), "nothing was lost"
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "1"


@pytest.mark.per_version
def test_frozen_standby_receives_nothing(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    done = a2.run("freeze", 1)
    a2.wait_status(frozen=True, streaming=False)
    one.sql("INSERT INTO t VALUES (1)")
    again = a2.run("position", 1)
    assert again["lsn"] == done["lsn"], (done, again)
    a2.run("unfreeze", 1)
    a2.wait_status(frozen=False, streaming=True)
    w.caught_up(one, two)


def test_older_epoch_is_refused_also_after_a_restart(w):
    node, agent, _ = w.primary(epoch=5)
    agent.hold(4)
    ack = wait_for("a refusal", lambda: [m for m in agent.all("ack") if not m["ok"]])[0]
    assert ack["epoch"] == 5, ack
    assert "out of date" in agent.run("position", 4, ok=False)["error"]
    agent.hold(5)
    agent.kill()
    agent = node.start_agent()
    assert "out of date" in agent.run("position", 4, ok=False)["error"]
    agent.wait_status(epoch=5)


def test_demotion_interrupts_a_step(w):
    one, a1, two, a2 = w.pair()
    a2.hold(2)
    number = a2.begin("checkpoint", 2)
    other = a2.begin("rejoin", 2, primary={"name": "x", "address": "127.0.0.1", "port": 1})
    a2.run("demote", 2, mode="immediate")
    a2.done(number)
    assert not a2.done(other)["ok"]
    two.assert_closed()


def test_freeze_takes_the_place_of_a_rejoin_that_has_not_closed_the_server(w):
    """The old master dies while its standby connects to it anew: a takeover must not wait for that."""
    one, a1, two, a2 = w.pair()
    os.kill(one.postmaster(), signal.SIGSTOP)
    try:
        number = a2.begin("rejoin", 1, primary=one.member())
        a2.run("freeze", 1)  # read behind the other, which has begun by then
        assert not a2.done(number)["ok"]
    finally:
        os.kill(one.postmaster(), signal.SIGCONT)
    a2.run("unfreeze", 1, primary=one.member())
    w.caught_up(one, two)


def test_restart_is_not_done_while_the_server_hangs(w):
    """Its open sessions still answer. The engine would ask for one restart after the other."""
    one, agent, _ = w.primary()
    os.kill(one.postmaster(), signal.SIGSTOP)
    try:
        agent.wait_status(state="hung")
        agent.run("restart", 1, seconds=1, ok=False)
    finally:
        os.kill(one.postmaster(), signal.SIGCONT)
    agent.run("restart", 1)
    assert agent.status()["state"] == "running"
