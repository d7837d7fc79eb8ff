"""Rewinds and clones of a primary that writes more WAL than it keeps."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, VERSION
from expect import LIMIT, now, wait_for
from postgres.situations import copies, follows, programs_with


def write_wal(node, segments):
    for _ in range(segments):
        node.sql("SELECT pg_logical_emit_message(false, '', 'x'); SELECT pg_switch_wal()")


def spread_checkpoint(w, node):
    """Its redo point is many WAL files before its record."""
    node.sql("CREATE TABLE dirty AS SELECT generate_series(1, 100000)")
    is_spreading = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'CheckpointWriteDelay'"
    if VERSION < 14:  # it has no such event, but counts the pages as it goes
        is_spreading = "SELECT 1 FROM pg_stat_bgwriter WHERE buffers_checkpoint > " + node.sql(
            "SELECT buffers_checkpoint FROM pg_stat_bgwriter")
    backup = node.inside(BIN + "/pg_basebackup", "-h", w.dir, "-p", str(node.port), "-c", "spread", "-X", "none",
                         "-Ft", "-D", "-")
    with subprocess.Popen(backup, cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as starter:
        wait_for("the checkpoint", lambda: node.sql(is_spreading))
        write_wal(node, 6)
        node.sql("ALTER SYSTEM SET checkpoint_completion_target = 0.001")
        node.sql("SELECT pg_reload_conf()")
        starter.wait(LIMIT)
    assert float(node.sql("SELECT checkpoint_lsn - redo_lsn FROM pg_control_checkpoint()")) > 80 << 20


def diverged_behind_a_spread_checkpoint(w):
    """The new primary has recycled the WAL from which the old one has to start."""
    one, a1, two, a2 = w.pair()
    a1.run("checkpoint", 1)
    spread_checkpoint(w, one)
    follows(w, one, two, 1)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (2)")
    redo = one.sql("SELECT redo_wal_file FROM pg_control_checkpoint()")
    a1.run("demote", 1, mode="immediate")
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("CHECKPOINT")
    Path(two.data, "pg_wal", redo).unlink(missing_ok=True)  # sooner than wal_keep_size would let it go
    return one, a1, two, redo


@pytest.mark.per_version
def test_a_rewind_keeps_the_wal_that_the_server_starts_from(w):
    one, a1, two, _ = diverged_behind_a_spread_checkpoint(w)
    a1.run("rejoin", 2, primary=two.member())
    assert not copies(a1)
    follows(w, two, one, 3)
    assert one.sql("SELECT sum(id) FROM t") == "4"


@pytest.mark.long
def test_a_rewound_server_that_lacks_wal_is_cloned(w):
    one, a1, two, redo = diverged_behind_a_spread_checkpoint(w)
    # Zeros stand in the place of the file, so that it is not put back.
    script = '#!/bin/sh\n%s/pg_rewind "$@" && truncate -s 16M %s/pg_wal/%s\n' % (BIN, one.data, redo)
    a1.end()
    a1 = one.start_agent(bin_dir=programs_with(w, "pg_rewind", script))
    a1.run("rejoin", 2, primary=two.member())
    assert copies(a1)
    follows(w, two, one, 3)


def test_a_slow_clone_completes_while_the_primary_writes_more_than_a_slot_may_keep(w):
    one, _, _ = w.primary()
    for setting in ("max_slot_wal_keep_size = '64MB'", "wal_keep_size = 0"):
        one.sql("ALTER SYSTEM SET " + setting)
    one.sql("SELECT pg_reload_conf()")
    rate, size = 2 << 20, int(one.sql("SELECT sum(pg_database_size(oid)) FROM pg_database"))
    agent = w.nodes[1].start_agent(clone_max_rate=rate)
    number, began = agent.begin("clone", 1, primary=one.member()), now()
    wait_for("the clone", lambda: agent.logged("copied"))
    sender, paused = int(one.sql("SELECT pid FROM pg_stat_progress_basebackup")), now()
    os.kill(sender, signal.SIGSTOP)  # the copy must outlast these writes, however slow they are
    try:
        for _ in range(8):
            write_wal(one, 1)
            end = one.sql("SELECT pg_current_wal_flush_lsn()")
            wait_for("the clone's WAL", lambda: one.sql(
                "SELECT 1 FROM pg_stat_replication WHERE write_lsn >= '%s'::pg_lsn - 8192" % end), poll=0.1)
            one.sql("CHECKPOINT")
    finally:
        os.kill(sender, signal.SIGCONT)
    began += now() - paused
    assert one.sql("SELECT count(*) FROM pg_replication_slots WHERE wal_status = 'lost'") == "0"
    assert agent.done(number)["ok"] and len(copies(agent)) == 1
    assert now() - began > 0.8 * size / rate
    follows(w, one, w.nodes[1], 1)
