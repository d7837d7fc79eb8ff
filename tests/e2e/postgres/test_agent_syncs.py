"""What the PostgreSQL agent has on disk before it goes on. Power can fail between any two of its calls."""
import os
import pathlib
import shlex
import stat

import pytest

from agents import BIN
from postgres.situations import back_up, diverged, programs_with
from sequences import Syncs, check_order


def recording(w, syncs, program, before=""):
    """A bin_dir in which the calls of @program are recorded too."""
    command = shlex.join([*syncs.prefix, BIN + "/" + program])
    return programs_with(w, program, '#!/bin/sh\n%s\nexec %s "$@"\n' % (before, command))


@pytest.mark.quick
def test_no_step_begins_before_its_epoch_is_on_disk(w):
    node = w.nodes[0]
    agent = node.start_agent()
    assert "not running" in agent.run("position", 1, ok=False)["error"]
    os.mkdir(node.state + "/epoch.failoverd-new")
    assert "cannot save the epoch" in agent.run("position", 2, ok=False)["error"]


def test_the_guard_is_on_disk_when_a_promotion_is_done(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    syncs = Syncs(node)
    agent = syncs.replace_agent()
    agent.run("start", 1)
    syncs.path.write_bytes(b"")
    agent.hold(2)
    agent.run("promote", 2)
    syncs.check_name_is_synced(node.data + "/standby.signal")


def test_a_clone_is_on_disk_before_it_replaces_the_data(w):
    one, _, two, agent = w.pair()
    agent.run("demote", 1, mode="fast")
    syncs = Syncs(two)
    syncs.replace_agent(bin_dir=recording(w, syncs, "pg_basebackup")).run("clone", 1, primary=one.member())
    check_order(syncs.calls(), "sync */base/1/PG_VERSION", "sync */taking-place", "rename " + two.data,
                "remove */taking-place")
    syncs.check_name_is_synced(two.data)


def test_a_restored_backup_is_on_disk_before_it_replaces_the_data(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    two.start_agent()
    syncs, command = Syncs(two), 'cp -a %s/. "$PGDATA"' % back_up(w, one)
    agent = syncs.replace_agent(bin_dir=recording(w, syncs, "initdb"), clone_command=command)
    agent.run("clone", 1, primary=one.member())
    check_order(syncs.calls(), "sync */base/1/PG_VERSION", "rename " + two.data)


def test_no_server_can_start_until_a_rewind_is_on_disk(w):
    one, _, two, _ = diverged(w)
    syncs, mode = Syncs(one), pathlib.Path(w.dir, "mode")
    note_mode = 'case "$*" in *--target-pgdata*) stat -c %%a %s >%s; esac' % (one.data, mode)
    agent = syncs.replace_agent(bin_dir=recording(w, syncs, "pg_rewind", note_mode))
    agent.run("rejoin", 2, primary=two.member(), method="rewind")
    assert int(mode.read_text(encoding="ascii"), 8) & stat.S_IRWXO, "PostgreSQL would have accepted the directory"
    check_order(syncs.calls(), "sync */rewind-unfinished", "sync */base/1/PG_VERSION", "remove */rewind-unfinished")
    syncs.check_is_reachable(one.state + "/evidence/*/0*", before="sync */rewind-unfinished")


def test_unarchived_wal_is_on_disk_before_the_server_may_remove_it(w):
    one, agent, two, a2 = w.pair()
    one.sql("ALTER SYSTEM SET archive_mode = on")
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    one.sql("INSERT INTO t VALUES (1); SELECT pg_switch_wal()")
    w.caught_up(one, two)
    agent.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    syncs = Syncs(one)
    syncs.replace_agent().run("clone", 2, primary=two.member())
    syncs.check_is_reachable(one.state + "/unarchived/*.new", before="*.done")
    check_order(syncs.calls(), "*.done", "rename " + one.data)
