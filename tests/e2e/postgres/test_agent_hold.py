"""The PostgreSQL agent closes a writable server before its hold ends."""
import os
import signal

import pytest

from agents import clock, closed_at
from expect import LIMIT, wait_for


def test_agent_that_was_stopped_hears_newer_holds_first(w):
    node, agent, _ = w.primary()
    pid = node.postmaster()
    close_by = agent.hold_once(1, 4000, 4100)
    wait_for("its ack", lambda: agent.all("ack")[-1]["close_by"] == close_by)
    os.kill(agent.process.pid, signal.SIGSTOP)
    agent.hold(1)
    wait_for("the first hold to pass", lambda: clock() > close_by)
    os.kill(agent.process.pid, signal.SIGCONT)
    agent.wait_reports(3)
    agent.wait_status(state="running", role="primary", healthy=True)
    assert node.postmaster() == pid
    # Without newer ones the deadline counts.
    os.kill(agent.process.pid, signal.SIGSTOP)
    close_by = agent.hold_once(1, 100, 200)
    wait_for("the hold to pass", lambda: clock() > close_by)
    os.kill(agent.process.pid, signal.SIGCONT)
    wait_for("no process", lambda: not node.processes())


@pytest.mark.timing
def test_end_of_the_hold_closes_the_database_in_time(w):
    node, agent, _ = w.primary()
    for demote, close in ((700, 1000), (200, 1000), (150, 300)):
        close_by = agent.hold_once(1, demote, close)
        gone = closed_at(node)
        assert gone < close_by, "closed too late"
        status = agent.wait_status(writable=False, role="none")
        assert os.path.exists(node.data + "/standby.signal") or wait_for(
            "standby.signal", lambda: os.path.exists(node.data + "/standby.signal"))
        agent.wait_status(state="down" if status["clean"] else status["state"])
        agent.hold(1)
        agent.run("restart", 1)
        agent.wait_status(state="running", role="primary", writable=True)


@pytest.mark.timing
def test_stubborn_database_is_killed_in_time(w):
    node, agent, _ = w.primary()
    # A stopped backend keeps fast and immediate shutdowns from ending.
    victim = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    os.kill(victim, signal.SIGSTOP)
    close_by = agent.hold_once(1, 400, 1000)
    gone = closed_at(node)
    assert gone < close_by, "closed too late"
    agent.wait_status(state="crashed", writable=False)


@pytest.mark.timing
def test_end_of_input_keeps_the_deadline(w):
    node, agent, _ = w.primary()
    close_by = agent.hold_once(1, 600, 1000)
    agent.process.stdin.close()
    gone = closed_at(node)
    assert close_by - 600000 < gone < close_by, "closed at the wrong time"
    agent.process.wait(LIMIT)
    assert agent.process.returncode == 0
    assert os.path.exists(node.data + "/standby.signal")


def test_end_of_input_without_a_deadline_leaves_the_database(w):
    node, agent, _ = w.primary()
    agent.send({"type": "release", "epoch": 1})
    agent.process.stdin.close()
    agent.process.wait(LIMIT)
    node.sql("INSERT INTO t VALUES (1)")


def test_hold_does_not_close_a_standby(w):
    one, a1, two, a2 = w.pair()
    pid = two.postmaster()
    close_by = a2.hold_once(1, 100, 300)
    a2.wait_status(since=close_by)
    assert two.postmaster() == pid and a2.status()["state"] == "running"


@pytest.mark.timing
def test_lost_hold_ends_a_promotion(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    # The startup process cannot finish the promotion while it is stopped.
    startup = int(two.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
    os.kill(startup, signal.SIGSTOP)
    close_by = a2.hold_once(2, 700, 1000)
    number = a2.begin("promote", 2)
    done = a2.done(number)
    assert not done["ok"], done
    gone = closed_at(two)
    assert gone < close_by, "closed too late"
    a2.wait_status(writable=False, role="none")


@pytest.mark.timing
def test_every_hold_is_acknowledged_at_once_while_a_step_runs(w):
    """An agent that blocks misses its own deadline, and the executor replaces it."""
    one, a1, two, a2 = w.pair()
    number = a2.begin("clone", 1, primary=one.member())
    worst = 0
    while not [m for m in a2.all("done") if m["id"] == number]:
        began, before = clock(), len(a2.all("ack"))
        a2.hold_once(1, 5000, 6000)
        ack = wait_for("an ack", lambda: a2.all("ack")[before:])[0]
        worst = max(worst, ack["received"] - began)
    assert a2.done(number)["ok"], a2.done(number)
    assert worst < 200000
