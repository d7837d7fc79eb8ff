"""When commits begin and cease to wait for a standby. Only the checkpointer tells the other processes of that, so these
tests stop it, as a long checkpoint of a large database would keep it busy."""
import contextlib
import signal
import subprocess

import pytest

from agents import BIN
from expect import LIMIT, kill_pids, wait_for

ALONE = {"id": 9, "number": 0}


def order(agent, sync):
    agent.send({"type": "sync", "sync": sync})


def is_answered(agent, sync):
    answer = agent.status().get("sync", {})
    return (answer.get("id"), answer.get("number")) == (sync["id"], sync["number"])


@contextlib.contextmanager
def checkpointer_stopped(node):
    """While it is idle, so that it holds no lock."""
    pid = wait_for("an idle checkpointer", lambda: node.sql(
        "SELECT pid FROM pg_stat_activity WHERE wait_event = 'CheckpointerMain'"))
    kill_pids([pid], signal.SIGSTOP)
    try:
        yield
    finally:
        kill_pids([pid], signal.SIGCONT)


def waiting_commit(node, number):
    command = node.inside(BIN + "/psql", "-Xq", "-h", node.world.dir, "-p", str(node.port), "postgres",
                          "-c", "INSERT INTO t VALUES (%d)" % number)
    client = subprocess.Popen(command, cwd="/", stderr=subprocess.PIPE, text=True)
    wait_for("a commit that waits", lambda: node.sql(
        "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'INSERT%'"))
    return client


def settled_pair(w):
    """The checkpoint that follows the first promotion is over."""
    one, a1, two, a2 = w.pair()
    a1.run("checkpoint", 1)
    return one, a1, two, a2


@pytest.mark.per_version
def test_no_promise_is_given_before_commits_really_wait(w):
    one, a1, two, a2 = settled_pair(w)
    a2.run("freeze", 1)
    sync = {"id": 7, "number": 1, "standbys": [two.name]}
    with checkpointer_stopped(one):
        order(a1, sync)
        wait_for("the agent's verdict", lambda: is_answered(a1, sync) or a1.logged("the checkpointer has not read"))
        one.sql("INSERT INTO t VALUES (1)")  # acknowledged, and no standby has it
        assert not is_answered(a1, sync)
    wait_for("the promise", lambda: is_answered(a1, sync))
    waiting_commit(one, 2).kill()


def test_a_promotion_opens_the_server_only_when_commits_wait(w):
    one, a1, two, a2 = settled_pair(w)
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    with checkpointer_stopped(two):
        step = a2.begin("promote", 2, sync={"id": 7, "number": 1, "standbys": [one.name]})
        wait_for("the setting", lambda: two.sql("SHOW synchronous_standby_names"))
        assert two.sql("SELECT pg_is_in_recovery()") == "t"
    assert a2.done(step)["ok"]
    waiting_commit(two, 1).kill()


@pytest.mark.long
@pytest.mark.timing
def test_the_end_of_a_wait_does_not_queue_behind_the_order_that_began_it(w):
    one, a1, two, a2 = settled_pair(w)
    with checkpointer_stopped(one):
        order(a1, {"id": 7, "number": 1, "standbys": [two.name]})
        wait_for("the setting", lambda: one.sql("SHOW synchronous_standby_names"))
        order(a1, ALONE)
        wait_for("the answer", lambda: is_answered(a1, ALONE))
        assert not any(status.get("sync", {}).get("id") == 7 for status in a1.all("status"))


@pytest.mark.per_version
def test_commits_stop_waiting_while_the_checkpointer_is_busy(w):
    one, a1, two, a2 = settled_pair(w)
    a2.run("freeze", 1)
    sync = {"id": 7, "number": 1, "standbys": [two.name]}
    order(a1, sync)
    wait_for("the promise", lambda: is_answered(a1, sync))
    with checkpointer_stopped(one):
        client = waiting_commit(one, 1)
        order(a1, ALONE)
        assert (client.communicate(timeout=LIMIT)[1], client.returncode) == ("", 0)
        a1.wait_reports(10)  # longer than one run of the job
        one.sql("INSERT INTO t VALUES (2)")

        # Whatever has let them through must be gone before they are promised to wait again.
        order(a1, {**sync, "id": 10})
        wait_for("the setting", lambda: one.sql("SHOW synchronous_standby_names"))
        client = waiting_commit(one, 3)
    wait_for("the promise", lambda: is_answered(a1, {**sync, "id": 10}))
    assert client.poll() is None and not a1.logged("acknowledges commits as")
    client.kill()


def test_a_new_master_says_when_it_has_committed(w):
    one, a1, two, a2 = settled_pair(w)
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2, sync={"id": 7, "number": 1, "standbys": [one.name]})
    wait_for("a test commit that waits",
             lambda: two.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
    a2.wait_reports(2)
    assert all(status.get("awaits_commit") for status in a2.all("status") if status["writable"])
    a1.run("rejoin", 2, primary=two.member())
    wait_for("the first commit", lambda: not a2.status().get("awaits_commit"))
