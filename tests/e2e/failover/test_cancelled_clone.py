"""A cancelled clone leaves nothing behind, and the standby that it was to replace comes back as it was."""

import glob
import os
import re
import shutil
from pathlib import Path

import pytest

from expect import kill_pids, wait_for
from harness.selection import databases
from lab import SERVICE
from pairlab import Journal, exit_of, in_background, reported

pytestmark = pytest.mark.long_lease


def set_option(lab, option):
    """In the block of the database. MariaDB's sender sets the pace, so both nodes get it."""
    for node in lab.databases():
        text = re.sub(r"((postgres|mysql) {\n)", r"\1    %s\n" % option, lab.configuration(node))
        Path(node.conf).write_text(text, encoding="ascii")
        node.ctl("reload")


@pytest.fixture
def pair(lab):
    """A copy would take minutes here."""
    set_option(lab, "clone_max_rate = 32KiB")
    yield lab.wait_whole()
    set_option(lab, "")


def partial_copies(node):
    return glob.glob(node.data_dir + ".new-*")


def begin_clone(node):
    journal = Journal(node)
    command = in_background(node, "clone", SERVICE)
    journal.wait("copying ", "restoring a backup", limit=180)
    wait_for("a part of the copy", lambda: partial_copies(node) and reported(node, node).get("cloning"), poll=0.1)
    return command


def cancel(node, command):
    status, text = exit_of(node, "cancel", SERVICE, timeout=200)
    assert status == 0, text
    assert partial_copies(node) == []
    text = command.communicate(timeout=200)[0]
    assert command.returncode != 0 and "cancelled" in text and "but then" not in text, text


def slots(node):
    return node.sql("SELECT slot_name FROM pg_replication_slots ORDER BY 1").split()


@databases("postgres")
def test_the_old_standby_finds_the_wal_that_was_written_during_the_copy(lab, pair):
    primary, standby = pair
    before = os.stat(standby.data_dir).st_ino, slots(primary)
    command = begin_clone(standby)
    wait_for("the master to hear of it", lambda: reported(primary, standby).get("cloning"), poll=0.1)
    told = standby.ctl("can-failover", check=False) + standby.ctl("status", check=False)
    assert "being cloned" in told and "failoverctl cancel" in told and "few seconds" not in told, told
    held = "SELECT restart_lsn FROM pg_replication_slots WHERE temporary AND slot_name ~ '^failoverd_held'"
    assert primary.sql(held)
    for _ in range(2):
        primary.sql("SELECT pg_logical_emit_message(false, 'x', 'x'), pg_switch_wal()")
        primary.sql("CHECKPOINT")
    cancel(standby, command)
    lab.wait_whole()
    wait_for("the slots as they were", lambda: slots(primary) == before[1])
    assert os.stat(standby.data_dir).st_ino == before[0]


@databases("postgres")
@pytest.mark.long
def test_clone_command_is_killed_and_the_standby_returns_even_in_a_pause(lab, pair):
    _, standby = pair
    set_option(lab, "clone_command = 'sleep 1000 & echo $! >$PGDATA/pid; wait'")
    standby.ctl("pause", SERVICE)
    command = begin_clone(standby)
    pid_file = Path(partial_copies(standby)[0], "pid")
    pid = wait_for("the command", lambda: pid_file.exists() and pid_file.read_text().strip())
    cancel(standby, command)
    assert int(pid) not in standby.pids()
    wait_for("the standby to stream", standby.streams)
    standby.ctl("resume", SERVICE)


@databases("postgres")
@pytest.mark.long
def test_a_clone_that_an_earlier_engine_ordered_is_cancelled_too(lab, pair):
    _, standby = pair
    command = begin_clone(standby)
    command.kill()
    command.communicate()
    started = standby.ctl_json("status")["started_ms"]
    kill_pids(standby.processes("engine"))

    def is_back():
        status = standby.ctl_json("status") or {}
        return status.get("node") == standby.name and status["started_ms"] != started and status["raft"]["current"]

    wait_for("the new engine", lambda: is_back() and reported(standby, standby).get("cloning"), poll=0.1)
    assert exit_of(standby, "cancel", SERVICE, timeout=200)[0] == 0
    assert partial_copies(standby) == []
    lab.wait_whole()


@databases("postgres")
@pytest.mark.long
def test_a_node_without_a_database_keeps_no_slot(lab, pair):
    primary, standby = pair
    standby.die()
    shutil.rmtree(standby.data_dir)
    standby.boot()  # a command that has to wait for its member repeats a failed copy, but not a cancelled one
    cancel(standby, begin_clone(standby))
    wait_for("the slots to be gone", lambda: slots(primary) == [])
    assert not os.path.exists(standby.data_dir)
    set_option(lab, "")
    standby.ctl("clone", SERVICE, timeout=200)


@databases("mariadb", "mysql")
@pytest.mark.long
def test_the_master_is_rid_of_the_backup(lab, pair, database):
    primary, standby = pair
    senders = ("SELECT count(*) FROM information_schema.processlist WHERE command = 'clone'" if database == "mysql"
               else "SELECT count(*) FROM failoverd.copies")
    before = os.stat(standby.data_dir).st_ino, standby.postmaster()
    command = begin_clone(standby)
    wait_for("the sender", lambda: primary.sql(senders) != "0", poll=0.1)
    cancel(standby, command)
    assert primary.sql(senders) == "0"
    primary.sql("SET lock_wait_timeout = 60; CREATE DATABASE after_cancel; DROP DATABASE after_cancel")
    lab.wait_whole()
    assert (os.stat(standby.data_dir).st_ino, standby.postmaster()) == before
