"""Long work goes on while it advances, and is ended when it hangs."""
import os
import re
import signal
import socket
import time
from pathlib import Path

import pytest

from addresses.holders import without_service_manager
from agents import BIN
from expect import LIMIT, now, wait_for
from lab import Lab
from pairlab import fit_pair, hold_fault, in_background
from postgres.situations import back_up, copies, diverged, follows, programs_with, real_time

# It keeps writing while the file "busy" exists, and then waits for the file "go".
SLOW_REWIND = """#!/bin/sh
cd %s
touch busy
while [ -e busy ]; do head -c 1000000 /dev/zero >/dev/null; sleep 0.5; done
while [ ! -e go ]; do sleep 1; done
exec %s/pg_rewind "$@"
"""


def restart_during_a_rewind(w, end):
    one, agent, two, _ = diverged(w)
    agent.end()
    agent = one.start_agent(bin_dir=programs_with(w, "pg_rewind", SLOW_REWIND % (w.dir, BIN)))
    agent.begin("rejoin", 2, primary=two.member())
    wait_for("the rewind", Path(w.dir, "busy").exists)
    getattr(agent, end)()
    return one, one.start_agent(), two


@pytest.mark.parametrize("end", ["end", "kill"])
def test_a_rewind_outlasts_its_agent(w, end):
    one, agent, two = restart_during_a_rewind(w, end)
    number = agent.begin("rejoin", 2, primary=two.member())
    agent.wait_reports(3)
    Path(w.dir, "busy").rename(w.dir + "/go")
    assert agent.done(number)["ok"] and not copies(agent)
    follows(w, two, one, 1)
    assert one.sql("SELECT id FROM t") == "1"


@pytest.mark.long
def test_a_rewind_is_ended_only_when_it_hangs(w):
    """The step "start" waits a minute for progress."""
    _, agent, two = restart_during_a_rewind(w, "end")
    number = agent.begin("start", 2)
    hold_fault(70)
    assert not agent.all("done")
    Path(w.dir, "busy").unlink()
    assert "without progress" in agent.done(number)["error"]
    agent.run("rejoin", 2, primary=two.member())
    assert copies(agent)


@pytest.mark.long
def test_the_growth_of_a_restored_backup_is_shown(w):
    one, _, _ = w.primary()
    command = 'cp -a %s/. "$PGDATA"; until [ -e %s/go ]; do sleep 1; done' % (back_up(w, one), w.dir)
    agent = w.nodes[1].start_agent(clone_command=command)
    number = agent.begin("clone", 1, primary=one.member())
    wait_for("its size", lambda: agent.logged("MiB restored"))
    Path(w.dir, "go").touch()
    assert agent.done(number)["ok"]


def stop_checkpointer(node):
    """Returns it, with 80 MB to write."""
    node.sql("CHECKPOINT")
    node.sql("CREATE TABLE dirty (filler char(900)) WITH (fillfactor = 10, autovacuum_enabled = off)")
    node.sql("INSERT INTO dirty SELECT '' FROM generate_series(1, 10000)")
    pid = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    os.kill(pid, signal.SIGSTOP)
    return pid


def write_slowly(pid, seconds):
    """Lets a stopped process write a little every ten seconds."""
    def written():
        return int(re.findall(r"wchar: (\d+)", Path("/proc/%d/io" % pid).read_text())[0])

    end = now() + seconds
    while now() < end:
        time.sleep(10)
        goal = written() + 400000
        with real_time():
            os.kill(pid, signal.SIGCONT)
            wait_for("some pages", lambda: written() > goal, poll=0.0002)
            os.kill(pid, signal.SIGSTOP)


@pytest.mark.long
def test_a_shutdown_is_forced_only_when_its_checkpoint_hangs(w):
    node, agent, _ = w.primary()
    pid = stop_checkpointer(node)
    number = agent.begin("demote", 1, mode="fast")
    write_slowly(pid, 40)
    assert not agent.logged("an immediate shutdown")
    assert agent.done(number)["ok"] and agent.wait_logged("an immediate shutdown")


@pytest.mark.long
def test_a_stop_waits_for_a_slow_checkpoint(sandbox, build, monkeypatch):
    with Lab(build=build, profile="cloud") as lab, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        primary, standby = fit_pair(lab.start_pair())
        pid = stop_checkpointer(primary)
        manager.bind(lab.dir + "/notify")
        manager.settimeout(LIMIT)
        monkeypatch.setenv("NOTIFY_SOCKET", lab.dir + "/notify")
        with without_service_manager():
            drain = in_background(primary, "drain", "--for-stop")
            assert manager.recv(100).startswith(b"EXTEND_TIMEOUT_USEC=")
        manager.close()
        write_slowly(pid, 70)
        assert drain.poll() is None and primary.is_primary() and primary.has_address()
        os.kill(pid, signal.SIGCONT)
        assert "has moved to " + standby.name in drain.communicate(timeout=LIMIT)[0]
        assert "an immediate shutdown" not in primary.log()
