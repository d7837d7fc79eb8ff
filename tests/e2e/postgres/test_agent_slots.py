"""Replication slots: those of the members follow them, and none keeps WAL until the disk is full."""
import os
import signal
from pathlib import Path

import pytest

from agents import BIN, USER, VERSION
from expect import kill_pids, run, wait_for
from postgres.situations import own_folder
from postgres.test_agent_guest import adopt, make_database, start_by_hand

KEEP_LITTLE = ("max_wal_size = '32MB'", "min_wal_size = '32MB'", "wal_keep_size = 0")


def keep_little_wal(node, *settings):
    for setting in KEEP_LITTLE + settings:
        node.sql("ALTER SYSTEM SET " + setting)
    node.sql("SELECT pg_reload_conf()")


def write_wal_files(node, segments):
    for _ in range(segments):
        node.sql("SELECT pg_logical_emit_message(false, 'test', repeat('x', 100000))")
        node.sql("SELECT pg_switch_wal()")
    node.sql("CHECKPOINT")


def slots_of(node):
    found = node.sql("SELECT slot_name, wal_status FROM pg_replication_slots").split("\n")
    return dict(line.split("|") for line in found if line)


def test_slot_without_a_member_is_dropped(w):
    one, agent, _ = w.primary()
    for name in ("failoverd_gone", "backup"):
        one.sql("SELECT pg_create_physical_replication_slot('%s', true)" % name)
    agent.run("slots", 1)
    wait_for("the end of the slot", lambda: "failoverd_gone" not in slots_of(one))
    assert len(slots_of(one)) == 2 and "backup" in slots_of(one), slots_of(one)
    said = [m["text"] for m in wait_for("the agent to say so", lambda: agent.logged("failoverd_gone"))]
    assert said == ["dropped slot failoverd_gone: it belongs to no member"], said


@pytest.mark.long
def test_slot_that_nobody_reads_is_named(w):
    """On the primary, and on a standby, where that of a former primary's backups may be left."""
    for node, agent in zip(*[iter(w.pair())] * 2):
        node.sql("SELECT pg_create_physical_replication_slot('backup', true)")
        keep_little_wal(node)
        write_wal_files(w.nodes[0], 5)
        w.caught_up(*w.nodes)
        node.sql("CHECKPOINT")
        wait_for("a warning", lambda: "the unused slot backup keeps" in agent.status()["reason"])
        assert agent.status()["healthy"]
        node.sql("SELECT pg_drop_replication_slot('backup')")
        wait_for("its end", lambda: agent.status()["reason"] == "")


def finding(agent, code):
    return next((f["text"] for f in agent.status().get("findings", []) if f["code"] == code), "")


@pytest.mark.long
@pytest.mark.per_version
def test_slots_that_hold_up_vacuum_or_were_invalidated_are_named(w):
    one, a1, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET hot_standby_feedback = on")
    two.sql("ALTER SYSTEM SET wal_receiver_status_interval = 1")
    two.sql("SELECT pg_reload_conf()")
    one.sql("SELECT pg_create_physical_replication_slot(name, true) FROM unnest(ARRAY['barman', 'wal_g']) name")
    keep_little_wal(one, "max_slot_wal_keep_size = '64MB'")
    for _ in range(2):
        write_wal_files(one, 3)
        w.caught_up(one, two)
    wait_for("feedback", lambda: one.sql("SELECT count(xmin) FROM pg_replication_slots") == "1")
    a2.run("demote", 1, mode="fast")
    one.sql("INSERT INTO t VALUES (1)")
    wait_for("a warning", lambda: "slots barman, wal_g were invalidated" in finding(a1, "invalid_slots"))
    said = wait_for("another", lambda: finding(a1, "slot_xmin"), poll=0.2)
    assert "slot failoverd_db_2" in said and "holds up VACUUM" in said and a1.status()["healthy"]


def test_slots_may_keep_a_quarter_of_the_free_space(w):
    node = w.nodes[0]
    run("mount", "-t", "tmpfs", "-o", "mode=700,uid=%s,size=8g" % USER, "disk", own_folder(node.data))
    w.disks.callback(run, "umount", "-l", node.data)
    node.start_agent().run("bootstrap", 1, method="initdb")
    limit = run(*node.inside(BIN + "/postgres", "-D", node.data, "-C", "max_slot_wal_keep_size"), cwd="/")
    assert 2000 < int(limit.split()[-1]) < 2048  # MB; the new database has taken some of the disk


def lower_our_limit(node):
    """As bootstrap would have chosen it for a tiny disk."""
    run("sed", "-i", r"s/\(max_slot_wal_keep_size = \).*/\1'64MB'/", node.data + "/failoverd.conf")
    keep_little_wal(node)


def wait_limit(node, limit):
    wait_for("the limit " + limit, lambda: node.sql("SHOW max_slot_wal_keep_size") == limit, poll=0.1)


@pytest.mark.per_version
def test_our_limit_on_slots_spares_those_of_users_and_still_bounds_ours(w):
    """The standby hangs, so its slot is in use."""
    one, a1, two, _ = w.pair()
    lower_our_limit(one)
    wait_limit(one, "64MB")
    Path(one.data, "postgresql.conf").touch()  # an edit that nobody has reloaded must not delay it
    one.sql("SELECT pg_create_physical_replication_slot('barman', true)")
    for node in one, two:
        wait_limit(node, "-1")
    [ours] = set(slots_of(one)) - {"barman"}
    stopped = two.processes()
    kill_pids(stopped, signal.SIGSTOP)
    try:
        write_wal_files(one, 7)
        assert slots_of(one)["barman"] != "lost" and ours in slots_of(one)
        one.sql("SELECT pg_replication_slot_advance('barman', pg_current_wal_flush_lsn())")
        a1.wait_logged("dropped slot %s: it keeps more than 64MB" % ours)
        assert list(slots_of(one)) == ["barman"]
    finally:
        kill_pids(stopped, signal.SIGCONT)
    one.sql("SELECT pg_drop_replication_slot('barman')")
    wait_limit(one, "64MB")


def test_adoption_sets_no_limit_on_the_slot_of_a_user(w):
    """Not even for a moment: the server logs each change of the setting."""
    node = w.nodes[0]
    make_database(node, "wal_level = logical\nlisten_addresses = '*'\nwal_log_hints = on\nlogging_collector = on")
    start_by_hand(node)
    node.sql("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
    adopt(node.start_agent())

    def log():
        return "".join(path.read_text() for path in Path(node.data, "log").iterdir())

    wait_for("the reload", lambda: '"wal_keep_size" changed' in log())
    assert '"max_slot_wal_keep_size" changed' not in log() and node.sql("SHOW max_slot_wal_keep_size") == "-1"
    assert node.sql("SHOW failoverd.max_slot_wal_keep_size").endswith("MB")


def test_archive_that_takes_no_wal_is_named(w):
    node, agent, _ = w.primary()
    node.sql("ALTER SYSTEM SET archive_mode = 'on'")
    node.sql("ALTER SYSTEM SET archive_command = 'test -e %s/archive'" % w.dir)
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    write_wal_files(node, 2)
    for entry in os.scandir(node.data + "/pg_wal/archive_status"):
        os.utime(entry, (0, 0))  # since long
    wait_for("a warning", lambda: "2 files are waiting for archive_command" in agent.status()["reason"])
    open(w.dir + "/archive", "w").close()
    write_wal_files(node, 1)  # wakes the archiver
    wait_for("no warning", lambda: agent.status()["reason"] == "")


@pytest.mark.per_version
def test_standby_whose_slot_has_lost_its_wal_gets_a_new_one(w):
    one, _, two, a2 = w.pair()
    keep_little_wal(one, "max_slot_wal_keep_size = '16MB'")
    a2.run("demote", 1, mode="fast")
    write_wal_files(one, 6)
    wait_for("a lost slot", lambda: "lost" in slots_of(one).values() or not slots_of(one))
    a2.run("rejoin", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    wait_for("a slot with WAL", lambda: set(slots_of(one).values()) == {"reserved"})
    w.caught_up(one, two)


def test_slot_keeps_what_its_member_lacks(w):
    """A standby that was closed, and a former primary, for which the new one makes a slot before it comes."""
    one, a1, two, a2 = w.pair()
    keep_little_wal(one)
    a2.run("demote", 1, mode="fast")
    write_wal_files(one, 6)
    a2.run("rejoin", 1, primary=one.member(), method="rewind")
    w.caught_up(one, two)
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    a2.run("slots", 2)
    keep_little_wal(two)
    write_wal_files(two, 6)
    a1.run("rejoin", 2, primary=two.member(), method="rewind")
    a1.wait_status(state="running", role="standby", streaming=True)
    w.caught_up(two, one)


@pytest.mark.long
@pytest.mark.skipif(VERSION < 17, reason="needs PostgreSQL 17")
@pytest.mark.per_version
def test_subscribers_wait_for_a_lost_standby_while_the_lease_is_not_renewed(w):
    """With a long ttl, a primary that is cut off goes on for longer than it waits for a dead standby."""
    one, a1, _, a2 = w.pair()
    one.sql("ALTER SYSTEM SET wal_level = logical")
    a1.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    one.sql("SELECT pg_create_logical_replication_slot('report', 'pgoutput', failover => true)")
    wait_for("subscribers to wait", lambda: one.sql("SHOW synchronized_standby_slots"))
    a1.wait_status(failover_slots=1)
    a2.run("demote", 1, mode="fast")
    wait_for("a long absence", lambda: one.sql(
        "SELECT now() - inactive_since > '40 s' FROM pg_replication_slots WHERE NOT failover") == "t", 90, 1)
    assert one.sql("SHOW synchronized_standby_slots"), "subscribers get what a failover would lose"
    wait_for("subscribers to go on", lambda: a1.hold(1) or not one.sql("SHOW synchronized_standby_slots"), poll=1)
