"""A restart takes over new programs, and what the files say, also of limits that failoverd has raised."""
import os
import shutil
import signal
import subprocess

import pytest

from agents import BIN, VERSION
from expect import wait_for
from postgres.situations import own_settings, raise_on_primary


def restart_by_hand(node):
    """Does not wait for the start: the agent may restart the server again before pg_ctl has seen it ready."""
    command = node.inside(BIN + "/pg_ctl", "-D", node.data, "-l", node.state + "/by-hand.log", "-W", "restart")
    subprocess.run(command, cwd="/", check=True, stdout=subprocess.DEVNULL)


def limit(node):
    return node.sql("SHOW max_connections", ok=False)


def raised_and_promoted(w):
    """db-2 says 60 and has 150, as its primary had, and is the primary now; db1 follows it."""
    one, a1, two, a2 = w.pair()
    own_settings(two, "max_connections = 60")
    raise_on_primary(one, a1, max_connections=150)
    if VERSION < 14:  # its server ends then, and the daemon starts it
        a2.wait_status(state="down")
        a2.run("start", 1, primary=one.member())
    wait_for("as much as the primary has", lambda: limit(two) == "150")
    a2.wait_status(streaming=True)
    a1.run("demote", 1, mode="fast", target="db-2")
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member(), method="auto")
    return one, a1, two, a2


def restart_in_good_order(agent):
    agent.run("demote", 2, mode="fast")
    agent.run("restart", 2)


def test_raised_limit_counts_until_the_files_say_otherwise(w):
    _, _, two, a2 = raised_and_promoted(w)
    for own, wanted in ((None, "150"), (200, "200"), (120, "120")):
        if own:
            own_settings(two, "max_connections = %d" % own)
        restart_in_good_order(a2)
        assert limit(two) == wanted, (own, limit(two))


@pytest.mark.per_version
def test_restart_by_others_takes_over_the_files(w):
    one, a1, two, a2 = raised_and_promoted(w)
    for own, wanted in ((None, "150"), (200, "200"), (220, "220")):
        if own:
            own_settings(two, "max_connections = %d" % own)
        restart_by_hand(two)
        a2.wait_status(role="standby")
        a2.run("restart", 2)
        two.sql("INSERT INTO t VALUES (%s)" % wanted)
        assert limit(two) == wanted, (own, limit(two))
        if VERSION < 14 and own:
            a1.wait_status(state="down")
            a1.run("start", 2, primary=two.member())
            a1.wait_status(streaming=True)
    wait_for("the standby to have as much", lambda: limit(one) == "220")


def test_a_server_that_was_restarted_before_the_agent_noticed_is_not_killed(w):
    one, a1, two, a2 = w.pair()
    old = two.postmaster()
    os.kill(a2.process.pid, signal.SIGSTOP)
    restart_by_hand(two)
    wait_for("the new server", lambda: limit(two) and two.postmaster() != old)
    new = two.postmaster()
    os.kill(a2.process.pid, signal.SIGCONT)
    a2.wait_status(postmaster=new, streaming=True)


def test_a_crash_is_reported_although_the_server_recovered_before_the_agent_noticed(w):
    one, a1, _, _ = w.pair()
    wait_for("the guard", lambda: os.path.exists(one.data + "/standby.signal"))
    checkpointer = int(one.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    os.kill(a1.process.pid, signal.SIGSTOP)
    os.kill(checkpointer, signal.SIGKILL)
    wait_for("the recovery", lambda: one.sql("SELECT pg_is_in_recovery()", ok=False) == "t")
    os.kill(a1.process.pid, signal.SIGCONT)
    a1.wait_status(role="standby", crashed_epoch=1)
    a1.run("restart", 1)
    wait_for("the end of the report", lambda: "crashed_at_usec" not in a1.status())


@pytest.mark.per_version
def test_standby_restarted_by_others_takes_over_the_files(w):
    one, a1, two, a2 = w.pair()
    own_settings(two, "max_connections = 60")
    raise_on_primary(one, a1, max_connections=150)
    if VERSION < 14:
        a2.wait_status(state="down")
        a2.run("start", 1, primary=one.member())
    wait_for("as much as the primary has", lambda: limit(two) == "150")
    own_settings(two, "max_connections = 170")
    # An edit in the same second as the start is no reason for the agent to restart it. A pause makes it check.
    server, started = two.postmaster(), float(two.sql("SELECT extract(epoch FROM pg_postmaster_start_time())"))
    os.utime(two.data + "/postgresql.conf", (started + 0.001, started + 0.001))
    two.sql("SELECT pg_wal_replay_pause()")
    wait_for("the check", lambda: a2.logged("replay is paused") or two.postmaster() != server)
    assert not a2.logged("the configuration files set 170") and two.postmaster() == server
    restart_by_hand(two)
    wait_for("what its files say", lambda: limit(two) == "170")
    a2.wait_status(healthy=True, streaming=True, reason="")


@pytest.mark.per_version
def test_daemon_ends_what_the_agent_has_begun(w):
    """A standby that restarts with raised settings is found closed, and started; nothing was given up."""
    one, a1, two, a2 = w.pair()
    own_settings(two, "max_connections = 60")
    a2.run("demote", 1, mode="fast")
    a2.run("start", 1, primary=one.member())
    a2.wait_status(streaming=True)
    raise_on_primary(one, a1, max_connections=150)
    if VERSION >= 14:
        began = wait_for("its restart", lambda: a2.logged("limits as high as its primary's"))[0]["received"]
        wait_for("its shutdown", lambda: [m for m in a2.all("status") if m["received"] > began
                                          and m["state"] == "stopping"])
    else:
        a2.wait_status(state="down")  # it ends by itself
    a2.run("rejoin", 1, primary=one.member(), method="auto")
    assert limit(two) == "150"
    assert not a2.logged("was cancelled"), a2.all("log")


@pytest.mark.per_version
def test_error_in_the_files_is_told_before_the_server_closes(w):
    node, agent, _ = w.primary()
    agent.run("checkpoint", 1, restart=True)
    own_settings(node, "max_connections = many")
    agent.run("checkpoint", 1)
    done = agent.run("checkpoint", 1, ok=False, restart=True)
    assert 'invalid value for parameter "max_connections"' in done["error"], done
    own_settings(node, "max_connections = 50", "nonsense")
    done = agent.run("checkpoint", 1, ok=False, restart=True)
    assert "syntax error in file" in done["error"], done


def test_replaced_programs_ask_for_a_restart(w):
    node = w.nodes[0]
    programs = os.path.join(w.dir, "bin")
    shutil.copytree(BIN, programs)
    inside = node.inside
    node.inside = lambda *command: ["unshare", "-m", "sh", "-euc", 'mount --bind "$0" "$1"; shift; exec "$@"', programs,
                                    BIN, *inside(*command)]
    _, agent, _ = w.primary()
    assert not agent.status()["outdated"], agent.status()
    shutil.copy(programs + "/postgres", programs + "/postgres.new")
    os.rename(programs + "/postgres.new", programs + "/postgres")
    agent.wait_status(outdated=True)
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    agent.wait_status(outdated=False, state="running")
