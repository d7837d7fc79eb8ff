"""The PostgreSQL agent makes standbys from backups, and copies the primary only if those are of no use."""
import glob
import os
import shutil
import subprocess

import pytest

from postgres.situations import back_up, copies, follows


def test_backups_are_used_where_they_work(w):
    one, _, _ = w.primary()
    backup, two = back_up(w, one), w.nodes[1]
    agent = two.start_agent(clone_command='cp -a %s/. "$PGDATA"; touch "$PGDATA/recovery.signal"' % backup)
    agent.run("clone", 1, primary=one.member())
    follows(w, one, two, 1)

    agent.run("demote", 1, mode="fast")
    shutil.rmtree(two.data)
    subprocess.run(["cp", "-a", backup, two.data], check=True)
    with open(two.data + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        file.write("restore_command = 'false'\n")
    agent.run("rejoin", 1, primary=one.member())
    follows(w, one, two, 2)
    assert not copies(agent)
    assert two.sql("SELECT setting, sourcefile FROM pg_settings WHERE name = 'restore_command'") == (
        "false|%s/failoverd.conf" % two.data)

    agent.send(two.hello(clone_command="echo no such stanza; exit 1"))
    agent.run("clone", 1, primary=one.member())
    assert agent.logged("clone_command failed: no such stanza; using pg_basebackup") and len(copies(agent)) == 1


@pytest.mark.long
@pytest.mark.parametrize("step", ["clone", "rejoin"])
def test_a_backup_whose_wal_is_gone_is_replaced_by_a_copy(w, step):
    one, _, _ = w.primary()
    backup, two = back_up(w, one, "-X", "none"), w.nodes[1]
    one.sql("ALTER SYSTEM SET wal_keep_size = 0")
    one.sql("SELECT pg_reload_conf()")
    for _ in range(2):
        one.sql("SELECT pg_switch_wal()")
        one.sql("CHECKPOINT")
    agent = two.start_agent(clone_command='cp -a %s/. "$PGDATA"' % backup)
    agent.run(step, 1, primary=one.member())
    assert agent.logged("the restored backup does not stream") and len(copies(agent)) == 1
    follows(w, one, two, 1)


@pytest.mark.long
def test_a_backup_gets_this_nodes_disk_for_its_wal(w):
    one, _, two, agent = w.pair()
    agent.run("demote", 1, mode="fast")
    wal = os.path.dirname(two.data) + "/wal"
    os.rename(two.data + "/pg_wal", wal)
    os.symlink(wal, two.data + "/pg_wal")
    agent.send(two.hello(clone_command='cp -a %s/. "$PGDATA"' % back_up(w, one)))
    agent.run("clone", 1, primary=one.member())
    follows(w, one, two, 1)
    assert os.readlink(two.data + "/pg_wal") == wal and len(copies(agent)) == 1


@pytest.mark.long
def test_an_adopted_backup_is_not_searched_for_the_last_primarys_wal(w):
    one, agent, _ = w.primary()
    backup = back_up(w, one)
    agent.run("demote", 1, mode="fast")
    os.rename(one.data, one.data + ".before")
    subprocess.run(["cp", "-a", backup, one.data], check=True)
    for path in glob.glob(one.data + "/pg_wal/0*"):
        os.unlink(path)
    with open(one.data + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        # Slow, so that the agent sees the recovery.
        file.write("restore_command = 'sleep 0.3; cp %s.before/pg_wal/%%f %%p'\n" % one.data)
    agent.hold(2)
    agent.run("bootstrap", 2, method="follow-adopt")
    assert not agent.logged("cannot find the end of the WAL")
