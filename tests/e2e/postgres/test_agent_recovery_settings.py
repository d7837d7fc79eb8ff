"""The administrator's recovery settings are kept, or the log says that they are not."""
import shutil
from pathlib import Path

import pytest

from agents import USER
from postgres.situations import back_up, copies, diverged, own_folder, own_settings

pytestmark = pytest.mark.long

DELAY = "recovery_min_apply_delay"


def append(path, *lines):
    with open(path, "a", encoding="ascii") as file:
        file.write("\n".join(lines) + "\n")
    shutil.chown(path, USER, USER)


def include(node, *lines):
    """By way of a directory and a second file."""
    folder = own_folder(node.data + "/conf.d")
    append(folder + "/1.conf", "include 'recovery.txt'")
    append(folder + "/recovery.txt", *lines)
    append(folder + "/2.conf.off", "recovery_target_name = ''")
    own_settings(node, "include_dir = 'conf.d'")


def test_each_discarded_setting_is_logged(w):
    one, _, two, agent = w.pair()
    agent.run("demote", 1, mode="fast")
    assert not agent.logged("overriding") and not agent.logged("removing")
    include(two, "recovery_target_name = 'old'", "primary_conninfo = 'password=hidden'")
    own_settings(two, "recovery_target_timeline = current")
    append(two.data + "/postgresql.auto.conf", "primary_conninfo = 'password=hidden'", "primary_slot_name = 'mine'")
    agent.run("rejoin", 1, primary=one.member())
    for words in ("overriding recovery_target_name = 'old'", "overriding recovery_target_timeline = 'current'",
                  "overriding primary_conninfo in", "removing primary_conninfo from",
                  "removing primary_slot_name = 'mine'"):
        agent.wait_logged(words)
    assert not agent.logged("hidden")


def test_a_backup_with_a_target_in_an_included_file_is_not_started(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    Path(back_up(w, one)).rename(two.data)
    include(two, "restore_command = 'false'", "recovery_target_name = 'before the mistake'")
    append(two.data + "/recovery.signal")
    done = two.start_agent().run("rejoin", 1, ok=False, primary=one.member())
    assert "waits for its recovery" in done["error"] and not two.postmaster()


def test_a_rewind_keeps_the_delay(w):
    one, agent, two, _ = diverged(w)
    include(one, DELAY + " = 1h")
    agent.run("rejoin", 2, primary=two.member(), method="rewind")
    assert agent.wait_logged("rewinding to") and one.sql("SHOW " + DELAY) == "1h"


def test_a_clone_keeps_the_delay_until_it_is_reset(w):
    one, _, two, agent = w.pair()
    two.sql("ALTER SYSTEM SET %s = '1h'" % DELAY)
    agent.run("clone", 1, primary=one.member())
    assert two.sql("SHOW " + DELAY) == "1h"

    backup = back_up(w, one)
    one.sql("INSERT INTO t VALUES (1)")  # the clone waits at this commit, and does not stream
    agent.send(two.hello(clone_command='cp -a %s/. "$PGDATA"; cp %s/pg_wal/0* "$PGDATA/pg_wal"' % (backup, one.data)))
    agent.run("clone", 1, primary=one.member())
    assert two.sql("SELECT count(*), current_setting('%s') FROM t" % DELAY) == "0|1h" and len(copies(agent)) == 2

    two.sql("ALTER SYSTEM RESET " + DELAY)
    agent.send(two.hello())
    agent.run("clone", 1, primary=one.member())
    assert two.sql("SHOW " + DELAY) == "0"
