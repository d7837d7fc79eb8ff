"""Whoever starts a server behind the agent's back gets a standby."""
import contextlib
import glob
import os
import shutil
import signal
import subprocess
import threading
from pathlib import Path

import pytest

from agents import BIN, USER
from expect import LIMIT, wait_for


def pg_ctl(node, *words, data=None, ok=True):
    """As an administrator or the distribution does it."""
    r = subprocess.run([BIN + "/pg_ctl", "-w", "-D", data or node.data, "-l", node.state + "/by-hand.log",
                        *words], user=USER, group=USER, extra_groups=[], cwd="/", timeout=LIMIT,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert not ok or r.returncode == 0, r.stdout
    return r.returncode == 0


def is_guarded(node):
    """A primary runs, and the next start by anybody gives a server that accepts no writes."""
    path = node.data + "/standby.signal"
    return os.path.islink(path) and os.path.exists(path)


@pytest.mark.quick
@pytest.mark.per_version
def test_whoever_starts_a_crashed_primary_gets_a_standby(w):
    node, agent, done = w.primary()
    assert is_guarded(node)
    node.sql("INSERT INTO t VALUES (1)")
    # The power fails: nobody is left who could prepare anything.
    power_fails(w, node, agent)
    pg_ctl(node, "start")
    assert node.sql("SELECT pg_is_in_recovery()") == "t"
    assert node.sql("INSERT INTO t VALUES (2)", ok=False) is None
    # Under a hold it becomes the primary again, with all that it had.
    agent = node.start_agent()
    agent.wait_status(state="running", role="standby", writable=False)
    agent.hold(2)
    assert agent.run("promote", 2)["timeline"] == done["timeline"] + 1
    assert is_guarded(node)
    assert node.sql("SELECT count(*) FROM t") == "1"


def test_guard_outlasts_the_loss_of_the_state_directory(w):
    node, agent, _ = w.primary()
    power_fails(w, node, agent)
    os.rename(node.state, node.state + "-moved")
    os.mkdir(node.state)
    shutil.chown(node.state, USER)
    pg_ctl(node, "start")
    assert node.sql("SELECT pg_is_in_recovery()") == "t"


def test_guard_stands_again_as_soon_as_a_restarted_server_has_read_it(w):
    node, agent, done = w.primary()
    for _ in range(3):
        os.kill(node.postmaster(), signal.SIGKILL)
        agent.wait_status(state="crashed")
        assert agent.run("restart", 1)["timeline"] == done["timeline"]
        assert is_guarded(node)
        node.sql("SELECT pg_switch_wal()")
    agent.run("demote", 1, mode="fast")
    assert os.path.isfile(node.data + "/standby.signal") and not is_guarded(node)
    assert agent.run("restart", 1)["timeline"] == done["timeline"]
    assert is_guarded(node)


def test_primary_that_others_restart_is_opened_again(w):
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    pg_ctl(node, "-m", "fast", "restart")
    agent.wait_status(state="running", role="standby", writable=False)
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (2)")
    assert is_guarded(node)
    # The server does it by itself when one of its processes is killed.
    backend = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))
    pid = node.postmaster()
    os.kill(backend, signal.SIGKILL)
    agent.wait_status(state="running", role="standby", writable=False, postmaster=pid)
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (3)")
    assert is_guarded(node) and node.postmaster() == pid
    # No standby may have less of this than its primary had, so it must be started without the guard.
    node.sql("ALTER SYSTEM SET max_connections = 20")
    assert not pg_ctl(node, "-m", "fast", "restart", ok=False)
    agent.wait_status(state="down")
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (4)")
    assert is_guarded(node) and node.sql("SHOW max_connections") == "20"


def primary_with_unlogged_table(w):
    node, agent, _ = w.primary()
    node.sql("CREATE UNLOGGED TABLE carts AS SELECT 1 AS n")
    return node, agent


def is_held_up(node):
    """By the agent's lease on a file."""
    return str(node.postmaster()) in [line.split()[5] for line in Path("/proc/locks").read_text().splitlines()
                                      if "BREAKER" in line]


@pytest.mark.per_version
def test_unlogged_table_outlasts_a_restart_by_others(w):
    node, agent = primary_with_unlogged_table(w)
    for n in (2, 3):
        pg_ctl(node, "-W", "restart")
        agent.wait_status(state="running", role="standby", writable=False)
        assert is_held_up(node) and is_guarded(node)
        agent.run("restart", 1)
        node.sql("INSERT INTO carts VALUES (%d)" % n)
        assert node.sql("SELECT count(*) FROM carts") == str(n)
        assert is_guarded(node)


def test_server_that_is_held_up_becomes_a_standby_if_the_agent_dies(w):
    node, agent = primary_with_unlogged_table(w)
    pg_ctl(node, "-W", "restart")
    agent.wait_status(state="running", role="standby", writable=False)
    assert is_held_up(node)
    agent.kill()
    assert wait_for("an answer", lambda: node.sql("SELECT pg_is_in_recovery()", ok=False)) == "t"


def test_older_data_that_others_start_get_a_new_timeline(w):
    node, agent = primary_with_unlogged_table(w)
    agent.run("demote", 1, mode="fast")
    shutil.copytree(node.data, node.data + "-snapshot")
    timeline = agent.run("restart", 1)["timeline"]
    node.sql("INSERT INTO t VALUES (1)")
    agent.run("position", 1)
    pg_ctl(node, "stop")
    # In place, so that the file with the agent's lease stays.
    for name in ("global", "pg_wal"):
        shutil.copytree(node.data + "-snapshot/" + name, node.data + "/" + name, dirs_exist_ok=True)
    pg_ctl(node, "-W", "start")
    agent.wait_status(state="running", role="standby")
    assert agent.run("restart", 1)["timeline"] == timeline + 1


def power_fails(w, node, agent):
    """Everything of a machine ends at once."""
    pid = node.postmaster()
    agent.kill()
    w.signal(node.processes(), signal.SIGKILL)
    wait_for("the end of the server", lambda: not os.path.exists("/proc/%d" % pid) and not node.processes())


@contextlib.contextmanager
def somebody_who_starts_it(node):
    """The distribution at a boot, but again and again. Yields what it got: writable servers."""
    over = threading.Event()
    writable = []

    def start():
        while not over.is_set():
            if pg_ctl(node, "-t", "5", "start", ok=False) and node.sql(
                    "SELECT pg_is_in_recovery()", ok=False) == "f":
                writable.append(node.postmaster())

    thread = threading.Thread(target=start)
    thread.start()
    try:
        yield writable
    finally:
        over.set()
        thread.join()


def rejoin_until_it_works(agent, epoch, primary):
    """As the daemon does it: whoever starts the server again and again can win a round on a busy machine."""
    def has_rejoined():
        done = agent.done(agent.begin("rejoin", epoch, primary=primary.member()))
        assert done["ok"] or "a server was started in" in done["error"], done
        return done["ok"]
    wait_for("a rejoin that the other starter does not interrupt", has_rejoined)


def test_old_primary_rejoins_whoever_starts_it_meanwhile(w):
    one, a1, two, a2 = w.pair()
    # With an archive that both share, the old one finds the history of the new one there.
    archive = os.path.join(w.dir, "archive")
    os.mkdir(archive)
    shutil.chown(archive, USER, USER)
    for name, value in (("archive_mode", "on"), ("archive_command", "cp -n %p " + archive + "/%f"),
                        ("restore_command", "cp " + archive + "/%f %p")):
        one.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
        with open(two.data + "/postgresql.conf", "a") as f:
            f.write("%s = '%s'\n" % (name, value))
    a1.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    for epoch in (2, 3):
        w.caught_up(one, two)
        a2.run("freeze", epoch - 1)
        one.sql("INSERT INTO t SELECT generate_series(%d000, %d900)" % (epoch, epoch))
        power_fails(w, one, a1)
        a2.hold(epoch)
        a2.run("promote", epoch)
        two.sql("INSERT INTO t VALUES (%d)" % epoch)
        if epoch == 2:
            pg_ctl(one, "start")  # it has recovered before the agent comes
        with somebody_who_starts_it(one) as writable:
            a1 = one.start_agent()
            rejoin_until_it_works(a1, epoch, two)
        assert not writable
        a1.wait_status(state="running", role="standby", streaming=True, upstream=two.name)
        w.caught_up(two, one)
        assert one.sql("SELECT count(*) FROM t") == str(epoch - 1), "it has rows that its primary lacks"
        assert not glob.glob(one.data + ".*"), "it was copied"
        one, a1, two, a2 = two, a2, one, a1


def test_guard_comes_to_a_primary_that_has_none(w):
    """As an agent from before left it; and where the state directory was made anew."""
    node, agent, _ = w.primary()
    # Without the lease it is the business of whoever runs the server.
    agent.send({"type": "release", "epoch": 1})
    agent.run("position", 1)
    os.unlink(node.data + "/standby.signal")
    agent.wait_reports(4)
    assert not os.path.lexists(node.data + "/standby.signal")
    agent.hold(1)
    wait_for("the guard", lambda: is_guarded(node))
    os.unlink(os.path.realpath(node.data + "/standby.signal"))
    wait_for("the guard", lambda: is_guarded(node))
    # Of an agent that is told to end a file is left, over which those of earlier versions can write.
    agent.process.terminate()
    agent.process.wait(LIMIT)
    assert os.path.isfile(node.data + "/standby.signal") and not is_guarded(node)
    node.start_agent().hold(1)
    wait_for("the guard", lambda: is_guarded(node))


def test_copies_of_a_guarded_primary_are_primaries_elsewhere(w):
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/")
    made, copied = node.data + "-backup", node.data + "-copy"
    said = subprocess.run([BIN + "/pg_basebackup", "-D", made, "-h", w.dir, "-p", str(node.port), "-c", "fast"],
                          capture_output=True, text=True, **run)
    assert "skipping special file" in said.stderr, said.stderr
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    agent.hold(2)
    agent.run("promote", 2)
    agent.kill()
    pg_ctl(node, "-m", "fast", "stop")
    subprocess.run(["cp", "-a", node.data, copied], **run)
    os.unlink(os.path.realpath(node.data + "/standby.signal"))  # another machine lacks it
    for copy in (made, copied):
        pg_ctl(node, "start", data=copy)
        node.sql("INSERT INTO t VALUES (2)")
        pg_ctl(node, "-m", "fast", "stop", data=copy)
