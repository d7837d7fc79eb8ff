"""What an agent does in the middle of a change of role or a suspension. A stopped process holds that moment open."""
import contextlib
import os
import pathlib
import re
import signal

import pytest

from agents import FOR_EVER, clock
from executor.machine import process_state
from expect import kill_pids, wait_for

STRICT = {"id": 7, "number": 1, "standbys": ["db-2"]}


def is_frozen(pid):
    """A process with the signal pending never returns to its program."""
    pending = re.search(r"ShdPnd:\s*(\w+)", pathlib.Path("/proc/%s/status" % pid).read_text(encoding="utf-8"))[1]
    return int(pending, 16) >> (signal.SIGSTOP - 1) & 1 or process_state(pid) == "T"


def idle(node, kind):
    """The number of such a process, once it sleeps and so holds no lock."""
    return int(wait_for("an idle " + kind, lambda: node.sql(
        "SELECT pid FROM pg_stat_activity WHERE backend_type = '%s' AND wait_event_type IN ('Activity', 'Timeout')"
        % kind)))


@contextlib.contextmanager
def stopped(pid):
    kill_pids([pid], signal.SIGSTOP)
    try:
        yield
    finally:
        kill_pids([pid], signal.SIGCONT)


def catch_up(agent):
    """Returns when the agent has handled all messages so far. It refuses a hold for this."""
    def refusals():
        return sum(not ack["ok"] for ack in agent.all("ack"))

    before = refusals()
    agent.hold_once(0, 0, 0)
    wait_for("the refusal", lambda: refusals() > before)


def is_done(agent, step):
    return any(done["id"] == step for done in agent.all("done"))


def end_hold(agent):
    """The hold has run out, permits a suspension, and leaves all the time for it."""
    now = clock()
    late = now + FOR_EVER * 10 ** 6
    agent.send({"type": "hold", "epoch": 1, "demote_at": now, "close_by": late, "suspend_until": late})


def suspend(agent):
    before = len(agent.all("suspended"))
    end_hold(agent)
    wait_for("the suspension", lambda: len(agent.all("suspended")) > before)


def standby_with_a_hold(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    return node, agent


@contextlib.contextmanager
def promotion_requested(node):
    """Yields the step. The server becomes writable as soon as the block ends."""
    with stopped(idle(node, "startup")):
        step = node.agent.begin("promote", 1)
        wait_for("the request", lambda: os.path.exists(node.data + "/promote"))
        yield step


def test_a_hold_that_is_lost_before_the_request_promotes_nothing(w):
    node, agent = standby_with_a_hold(w)
    with stopped(idle(node, "checkpointer")):
        step = agent.begin("promote", 1, sync=STRICT)
        wait_for("the setting", lambda: node.sql("SHOW synchronous_standby_names"))
        agent.send({"type": "release", "epoch": 1})
        catch_up(agent)
    assert "lease is missing" in agent.done(step)["error"]
    assert node.sql("SELECT pg_is_in_recovery()") == "t"


def test_a_server_that_opens_after_its_hold_is_shut_down(w):
    node, agent = standby_with_a_hold(w)
    with promotion_requested(node) as step:
        agent.send({"type": "release", "epoch": 1})
        catch_up(agent)
    assert not agent.done(step)["ok"]
    assert agent.logged(": the hold expired before the promotion was complete")
    wait_for("the server's end", lambda: not node.processes())


def test_a_requested_promotion_is_shut_down_and_not_suspended(w):
    node, agent = standby_with_a_hold(w)
    with promotion_requested(node) as step:
        end_hold(agent)
        wait_for("the agent's decision", lambda: is_done(agent, step) or agent.all("suspended"))
        catch_up(agent)
        is_closing = agent.logged(": the hold was not renewed in time")
        agent.run("demote", 1, mode="kill")
    assert is_closing and not agent.all("suspended")


def test_a_suspended_server_runs_again_only_under_a_valid_hold(w):
    node, agent, _ = w.primary()
    pids = [node.postmaster(), idle(node, "walwriter")]
    suspend(agent)
    assert all(map(is_frozen, pids))
    end_hold(agent)  # a renewal that was delayed until it is of no use
    catch_up(agent)
    assert not agent.logged("the server continues")
    agent.hold(1)
    wait_for("the end of the suspension", lambda: agent.logged("the server continues"))
    node.sql("INSERT INTO t VALUES (1)")

    suspend(agent)
    agent.run("demote", 1, mode="fast")
    node.assert_closed()
    assert node.postmaster() == pids[0], "it has run again, and removed its pid file"


def test_a_promotion_with_an_outdated_order_follows_the_newer_one(w):
    """A step can wait in the executor while a later order passes it."""
    node, agent = standby_with_a_hold(w)
    agent.send({"type": "sync", "sync": STRICT})
    agent.run("promote", 1, sync={"id": STRICT["id"] - 1, "number": 0})
    assert "db-2" in node.sql("SHOW synchronous_standby_names")


def test_a_standby_is_not_frozen_while_its_receiver_can_acknowledge(w):
    _, _, node, agent = w.pair()
    receiver = idle(node, "walreceiver")
    with stopped(receiver):
        step = agent.begin("freeze", 1)
        wait_for("the reload", lambda: not node.sql("SHOW primary_conninfo"))
        agent.wait_reports(5)
        assert not is_done(agent, step)
    assert agent.done(step)["ok"]


@pytest.mark.quick
def test_a_promise_begins_behind_the_last_commit_that_did_not_wait(w):
    node, agent, _ = w.primary()
    agent.run("checkpoint", 1)
    with stopped(idle(node, "checkpointer")):
        agent.send({"type": "sync", "sync": {"id": 7, "number": 2, "standbys": ["db1", "db-2", "db3"]}})
        wait_for("the wait for the checkpointer", lambda: node.sql(
            "SELECT pid FROM pg_stat_activity WHERE query LIKE '%CheckpointerMain%' AND pid <> pg_backend_pid()"))
        node.sql("INSERT INTO t VALUES (1)")
        end = int(node.sql("SELECT pg_current_wal_flush_lsn() - '0/0'"))
    wait_for("the promise", lambda: agent.status().get("sync", {}).get("number") == 2)
    assert agent.status()["sync"]["lsn"] >= end
    assert node.sql("SHOW synchronous_standby_names") == 'ANY 2 ("db-2", "db3")'


@pytest.mark.quick
def test_a_demotion_is_done_only_when_nothing_can_write_or_start_writable(w):
    node, agent, _ = w.primary()
    for name in "clone", "rejoin":
        assert "demote it first" in agent.run(name, 1, ok=False, primary=w.nodes[1].member())["error"]
    with stopped(idle(node, "walwriter")):
        step = agent.begin("demote", 1, mode="fast", target="db-2")
        wait_for("the shutdown", lambda: agent.status()["state"] != "running")
        agent.wait_reports(3)
        assert not is_done(agent, step)
        os.unlink(node.data + "/standby.signal")  # as when the demotion interrupts a promotion
    assert agent.done(step)["lsn"] > 0
    assert os.path.exists(node.data + "/standby.signal")


@pytest.mark.quick
def test_only_a_primary_with_a_hold_is_restarted_writable(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    control = pathlib.Path(node.data, "global/pg_control")
    before = control.read_bytes()
    agent.send({"type": "release", "epoch": 1})
    agent.run("restart", 1, ok=False)
    assert control.read_bytes() == before, "the server has run"

    agent.run("start", 1)
    agent.run("demote", 1, mode="fast")
    agent.hold(2)
    assert "promote it instead" in agent.run("restart", 2, ok=False)["error"]
