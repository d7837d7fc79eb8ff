"""Whose a user's physical slot is: a dropped one stays dropped, and none is taken from a reader that needs it."""
import contextlib
import os
import shutil
import subprocess

import pytest

from agents import BIN, Node
from earlier import build_of
from expect import LIMIT, run, wait_for
from postgres.situations import own_folder


def slots(node):
    """Where each one keeps WAL from, or 0."""
    rows = node.sql("SELECT slot_name, coalesce(restart_lsn - '0/0', 0) FROM pg_replication_slots"
                    " WHERE slot_name !~ '^failoverd_'")
    return {name: int(at) for name, at in (row.split("|") for row in rows.split())}


def users(node):
    """The names of the slots, without those of look()."""
    return {name for name in slots(node) if not name.startswith("sign_")}


def tag(node, name):
    """Its role and its owner."""
    try:
        with open("%s/pg_replslot/%s/failoverd" % (node.data, name), encoding="ascii") as file:
            return " ".join(file.read().split()[0:3:2])
    except FileNotFoundError:
        return None


def create(node, *names):
    for name in names:
        node.sql("SELECT pg_create_physical_replication_slot('%s', true)" % name)


def drop(node, name):
    """The agent may be moving it."""
    wait_for("the drop", lambda: node.sql("SELECT pg_drop_replication_slot('%s')" % name, ok=False) is not None)


def wait_copied(node, *names):
    wait_for("the copies on " + node.name, lambda: all(slots(node).get(name) and tag(node, name) for name in names))


def look(*nodes):
    """Has each agent judge all slots twice, which a new slot does at once. A master also sees its standbys'."""
    for node in nodes:
        for _ in range(2):
            name = "sign_" + os.urandom(4).hex()
            create(node, name)
            wait_for("the agent's look", lambda: tag(node, name), poll=0.05)
            drop(node, name)


def write_wal(master, *standbys):
    master.sql("SELECT pg_logical_emit_message(true, '', ''); SELECT pg_switch_wal()")
    master.sql("SELECT pg_logical_emit_message(true, '', '')")
    for standby in standbys:
        master.world.caught_up(master, standby)
    return int(master.sql("SELECT pg_current_wal_flush_lsn() - '0/0'"))


def promote(node, epoch):
    node.agent.hold(epoch)
    node.agent.run("promote", epoch)
    node.agent.run("slots", epoch)


def rejoin(node, master, epoch):
    node.agent.run("rejoin", epoch, primary=master.member())
    node.agent.wait_status(role="standby", streaming=True)


def hand_over(old, new, epoch):
    """Without the preparation of a switchover, as if the master had crashed."""
    old.agent.run("demote", epoch - 1, mode="fast")
    promote(new, epoch)


def switch(old, new, epoch):
    old.agent.run("checkpoint", epoch - 1, target=new.name)
    hand_over(old, new, epoch)
    rejoin(old, new, epoch)


@contextlib.contextmanager
def agent_stopped(node):
    node.agent.kill()
    yield
    node.start_agent()


@contextlib.contextmanager
def reading(node, name, reader="backup"):
    folder = os.path.join(node.world.dir, reader)
    folder = folder if os.path.exists(folder) else own_folder(folder)
    target = "host=%s port=%d application_name=%s" % (node.world.dir, node.port, reader)
    program = subprocess.Popen(node.inside(BIN + "/pg_receivewal", "-d", target, "-D", folder, "--slot", name,
                                           "--synchronous"), cwd="/")
    is_read = "SELECT active_pid IN (SELECT pid FROM pg_stat_replication) FROM pg_replication_slots" \
              " WHERE slot_name = '%s'" % name
    try:
        wait_for("the reader", lambda: node.sql(is_read) == "t")
        yield
    finally:
        program.kill()
        program.wait(LIMIT)
    wait_for("the reader's end", lambda: node.sql(is_read) != "t")


def wait_moved(node, name, end):
    wait_for("%s to move on %s" % (name, node.name), lambda: slots(node)[name] >= end)


@pytest.mark.long
def test_dropped_slot_stays_dropped(w):
    one, _, two, _ = w.pair()
    for node in one, two:
        node.sql("ALTER SYSTEM SET max_replication_slots = 30")
        node.agent.run("demote", 1, mode="fast")
    one.agent.run("restart", 1)
    rejoin(two, one, 1)
    names = "kept", "away", "again", "unseen", "unseen_again", "last"
    create(one, *names)
    wait_copied(two, *names)
    drop(two, "kept")  # only a copy
    wait_copied(two, "kept")
    look(one)

    with agent_stopped(one), agent_stopped(two):  # as in the moment before a crash
        drop(one, "unseen")
        drop(one, "unseen_again")
        create(one, "unseen_again", "never_copied")
        run(*one.inside(BIN + "/pg_ctl", "stop", "-D", one.data), cwd="/")
    promote(two, 2)
    drop(two, "away")
    drop(two, "again")
    create(two, "again")
    wait_for("the tag", lambda: tag(two, "again") == "original *")
    rejoin(one, two, 2)
    look(one, two, one)
    remaining = {"kept", "again", "unseen_again", "last"}
    assert users(two) == remaining and users(one) == remaining | {"never_copied"}
    assert {tag(one, name) for name in remaining} == {"copy *"}

    drop(two, "last")
    switch(two, one, 3)
    look(one, two)
    assert users(one) == users(two) == remaining - {"last"} | {"never_copied"}


def test_slot_of_a_standby_stays_its_own(w):
    one, _, two, _ = w.pair()
    create(two, "own", "dropped")
    look(two, one)
    assert not users(one)
    switch(one, two, 2)
    wait_copied(one, "own", "dropped")
    switch(two, one, 3)
    drop(one, "own")  # only a copy, though on the master
    drop(two, "dropped")
    look(two, one, two)
    assert not users(one) and users(two) == {"own"}


def test_slot_moves_with_its_reader_and_not_with_another(w):
    one, _, two, _ = w.pair()
    create(one, "backup")
    wait_copied(two, "backup")
    for here, there in (one, two), (two, one), (one, two):
        with reading(here, "backup"):
            end = write_wal(one, two)
            wait_moved(here, "backup", end)
            look(here, there)
            wait_moved(there, "backup", end)

    before = slots(one)["backup"]
    with reading(two, "backup", reader="another"):
        wait_moved(two, "backup", write_wal(one, two))
        look(two, one)
    assert slots(one)["backup"] == before
    drop(one, "backup")
    look(one, two)
    assert not users(one) and users(two) == {"backup"}


def test_old_master_needs_no_wal_that_the_reader_has_fetched(w):
    one, a1, two, _ = w.pair()
    create(one, "backup")
    wait_copied(two, "backup")
    one.sql("ALTER SYSTEM SET wal_keep_size = 0")
    one.sql("SELECT pg_reload_conf()")
    oldest = "SELECT min(substr(name, 9)) FROM pg_ls_waldir() WHERE length(name) = 24"
    needed = one.sql("SELECT pg_walfile_name('0/1'::pg_lsn + %d)" % slots(two)["backup"])[8:]
    with agent_stopped(two):  # so that the copy stays behind
        write_wal(one)
        write_wal(one, two)
        one.sql("SELECT pg_replication_slot_advance('backup', pg_current_wal_flush_lsn())")
        wait_for("the WAL to go", lambda: one.sql("CHECKPOINT; " + oldest) > needed, poll=0.2)
        a1.run("demote", 1, mode="fast")
    promote(two, 2)
    rejoin(one, two, 2)
    look(one)
    assert tag(one, "backup") == "copy *" and not a1.logged("lacks WAL")


@pytest.mark.long
def test_drop_is_known_to_a_master_that_never_had_the_slot(w):
    three = Node(w, "db3")
    w.nodes.append(three)
    one, _, two, _ = w.pair()
    create(one, "kept", "gone")
    wait_copied(two, "kept", "gone")
    hand_over(one, two, 2)
    drop(two, "gone")
    three.start_agent().run("clone", 2, primary=two.member())
    switch(two, three, 3)
    rejoin(one, three, 3)
    look(three, one, two)
    assert users(one) == users(two) == users(three) == {"kept"}


@pytest.mark.per_version
@pytest.mark.parametrize("step", ["rejoin", pytest.param("clone", marks=pytest.mark.long)])
def test_drop_outlasts_a_rewind_and_a_clone(w, step):
    one, a1, two, a2 = w.pair()
    create(one, "kept", "unseen")
    wait_copied(two, "kept", "unseen")
    a2.run("freeze", 1)
    drop(one, "unseen")
    one.sql("INSERT INTO t VALUES (1)")
    hand_over(one, two, 2)
    assert "unseen" in slots(two)
    a1.run(step, 2, primary=two.member())
    a1.wait_logged("rewinding" if step == "rejoin" else "copying")
    look(two, one)
    assert users(one) == users(two) == {"kept"}


@pytest.mark.long
@pytest.mark.parametrize("first", ["master", "standby"])
def test_slots_of_version_1_1_keep_their_owners(w, first):
    def install(program):
        shutil.copy(program, w.program + ".new")
        os.replace(w.program + ".new", w.program)

    def upgrade(node):
        with agent_stopped(node):
            install(w.built)

    install(os.path.join(build_of("6ace4868"), "failoverd-postgres"))
    one, _, two, _ = w.pair()
    create(one, "kept", "mixed", "away")
    create(two, "own")
    wait_for("the copies", lambda: len(slots(two)) == 4 and all(slots(two).values()))
    upgrade(one if first == "master" else two)
    one.agent.hold(1)
    create(one, "later")
    drop(one, "mixed")
    end = write_wal(one, two)
    one.sql("SELECT pg_replication_slot_advance('kept', pg_current_wal_flush_lsn())")
    wait_moved(two, "kept", end)
    wait_for("the copies to follow", lambda: slots(two).get("later") and "mixed" not in slots(two))
    if first == "master":
        upgrade(two)
    look(two)
    hand_over(one, two, 2)
    drop(two, "away")
    if first == "standby":
        upgrade(one)
    rejoin(one, two, 2)
    look(two, one, two)
    assert users(one) == users(two) == {"kept", "later", "own"}
    assert [tag(one, name) for name in ("kept", "later", "own")] == ["copy *", "copy *", "copy db-2"]
