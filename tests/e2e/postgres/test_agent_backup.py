"""The PostgreSQL agent makes standbys from backups, and copies the primary only if those are of no use."""
import glob
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from agents import clock
from expect import wait_for
from postgres.situations import back_up, copies, follows, own_settings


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
    assert agent.wait_logged("clone_command failed: no such stanza; using pg_basebackup") and len(copies(agent)) == 1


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
    assert agent.wait_logged("the restored backup does not stream") and len(copies(agent)) == 1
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


def test_a_backup_that_lacks_a_database_is_replaced_by_a_copy(w):
    """pgBackRest's db-exclude leaves files of zeros. Databases that came or went since the backup are no fault."""
    one, _, _ = w.primary()
    for name in ("shop", "logs", "dropped"):
        one.sql("CREATE DATABASE " + name)
    shop, logs, dropped = one.sql("SELECT oid FROM pg_database WHERE oid >= 16384 ORDER BY oid").split()
    backup, two = back_up(w, one), w.nodes[1]
    one.sql("DROP DATABASE dropped")
    one.sql("CREATE DATABASE created")
    restore = 'cp -a %s/. "$PGDATA"; cd "$PGDATA/base"; rm %s/*' % (backup, dropped)
    agent = two.start_agent(clone_command=restore)
    agent.run("clone", 1, primary=one.member())
    assert not copies(agent)

    agent.send(two.hello(clone_command=restore + "; rm -r %s; truncate -s0 %s/pg_f*; truncate -s512 %s/pg_f*"
                         % (shop, logs, logs)))
    agent.run("demote", 1, mode="fast")
    begun = clock()
    agent.run("clone", 1, primary=one.member())
    told, = agent.wait_logged("the clone lacks databases that db1 has: logs, shop; using pg_basebackup")
    assert not [m for m in agent.all("status") if begun < m["received"] < told["received"] and
                (m["healthy"] or m["streaming"])], "it has counted as a standby"
    agent.wait_status(healthy=True, streaming=True)
    assert [two.sql("SELECT 1", database=name) for name in ("shop", "logs", "created")] == ["1"] * 3


def test_a_clone_has_the_archive_settings_and_delay_that_are_meant_for_it(w):
    one, _, _ = w.primary()
    own_settings(one, "archive_command = 'true primary'")
    backup, two = back_up(w, one), w.nodes[1]
    barman = ('cp -a %s/. "$PGDATA"; cd "$PGDATA"; sed -i "s/^archive_command/#BARMAN#&/" postgresql.conf;'
              ' for f in postgresql*.conf; do echo "archive_command = false" >>$f; done;'
              ' echo "recovery_min_apply_delay = 1h" >>postgresql.auto.conf' % backup)
    agent = two.start_agent(clone_command=barman)
    agent.run("clone", 1, primary=one.member())
    settings = ("SELECT string_agg(setting, ',' ORDER BY name) FROM pg_file_settings"
                " WHERE name ~ '^archive_|apply_delay'")
    assert (two.sql(settings), copies(agent)) == ("true primary", [])

    # What only this node has outlasts even its data directory.
    conf = Path(one.data, "postgresql.conf")
    conf.write_text(conf.read_text().replace("archive_command = 'true primary'", ""))
    two.sql("ALTER SYSTEM SET archive_command = 'true own'")
    two.sql("ALTER SYSTEM SET recovery_min_apply_delay = '2h'")
    two.sql("SELECT pg_reload_conf()")
    wait_for("the note", lambda: os.path.exists(two.state + "/archive_command") and
             Path(two.state, "archive_command").read_text() == "true own" and
             os.path.exists(two.state + "/apply-delay"))
    agent.run("demote", 1, mode="fast")
    shutil.rmtree(two.data)
    agent.send(two.hello())
    agent.run("clone", 1, primary=one.member())
    assert two.sql(settings) == "true own,2h"


def test_a_paused_delayed_standby_stays_paused_through_a_restart(w):
    one, _, two, agent = w.pair()
    one.sql("INSERT INTO t VALUES (1)")
    w.caught_up(one, two)
    two.sql("ALTER SYSTEM SET recovery_min_apply_delay = '1ms'")
    two.sql("SELECT pg_reload_conf()")
    two.sql("SELECT pg_wal_replay_pause()")
    wait_for("the pause in its files", lambda: "paused" in Path(two.data, "postgresql.auto.conf").read_text())
    one.sql("DELETE FROM t")
    end = one.sql("SELECT pg_current_wal_lsn()")
    wait_for("the mistake to arrive", lambda: two.sql("SELECT pg_last_wal_receive_lsn() >= '%s'" % end) == "t")
    agent.run("demote", 1, mode="fast")
    agent.kill()
    two.start_agent().run("start", 1)
    wait_for("the pause", lambda: two.sql("SELECT pg_is_wal_replay_paused()") == "t")
    assert two.sql("SELECT count(*) FROM t") == "1"
    two.agent.wait_reports(3)
    two.sql("SELECT pg_wal_replay_resume()")
    state = "SELECT count(*), current_setting('recovery_min_apply_delay') FROM t"
    wait_for("replay with the delay of before", lambda: two.sql(state) == "0|1ms")
