"""A server that has diverged is rewound, or copied if that is impossible."""
import glob
import os
import shutil
import signal

import pytest

from agents import BIN, USER, clock
from expect import wait_for
from postgres.situations import copies, diverged, follows, programs_with


@pytest.mark.parametrize("is_twin", [False, True])
def test_loss_is_reported_without_the_timeline_history(w, is_twin):
    """The primary's history says where the old timeline ends, unless both servers have begun the same timeline."""
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("freeze", 1)
    a2.wait_status(frozen=True, streaming=False)
    if is_twin:
        a1.run("demote", 1, mode="fast")
        a1.run("start", 1)
        a1.hold(2)
        a1.run("promote", 2)
    one.sql("INSERT INTO t VALUES (1000)")
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    for path in glob.glob(one.data + "/pg_wal/*.history"):
        os.unlink(path)
    a2.hold(3)
    a2.run("promote", 3)
    a1.run("clone", 3, primary=two.member())
    told, = a1.all("lost")
    if is_twin:
        assert (told["transactions"], told["incomplete"]) == (0, "the timeline history cannot be read")
    else:
        assert told["transactions"] == 1


@pytest.mark.per_version
def test_diverged_primary_is_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("freeze", 1)
    a2.wait_status(frozen=True, streaming=False)
    one.sql("INSERT INTO t SELECT generate_series(1000, 2000)")
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (1)")
    for node in (one, two):  # so that the agent sees the recovery behind the rewind
        with open(node.data + "/postgresql.auto.conf", "a") as f:
            f.write("restore_command = 'sleep 0.3; false'\n")
    began = clock()
    a1.run("rejoin", 2, primary=two.member(), method="rewind")
    assert not a1.logged("cannot find the end of the WAL"), "the WAL of the crash is looked for"
    told = [m for m in a1.all("status") if m["received"] > began and (m["state"], m["role"]) == ("starting", "primary")]
    assert not told, "what was rewound is told as the crashed primary: %s" % told[0]
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2", timeline=3,
                   needs_rewind=False)
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "1"
    a1.run("slots", 2)
    assert one.sql("SELECT slot_name FROM pg_replication_slots").startswith("failoverd_db_2_")
    assert [m["tables"] for m in a1.all("lost")] == [{"postgres.public.t": 1001}], a1.all("lost")
    kept = glob.glob(one.state + "/evidence/*/*")
    assert kept and all(os.path.basename(k).startswith("00000002") for k in kept), kept
    assert not os.path.exists(one.data + ".old")


@pytest.mark.per_version
def test_diverged_standby_is_found_and_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    # db-2 is promoted behind everybody's back, and then started as a standby of db1 again.
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (7)")
    a2.run("demote", 2, mode="fast")
    a2.run("start", 2)
    a2.wait_status(state="running", role="standby", frozen=True)
    done = a2.run("follow", 2, ok=False, primary=one.member())
    assert done["diverged"], done
    a2.wait_status(needs_rewind=True)
    a1.hold(3)
    a1.run("slots", 3)
    a2.run("rejoin", 3, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1",
                   needs_rewind=False)
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM t") == "0"


def test_two_primaries_of_one_timeline_are_told_apart(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a1.run("demote", 1, mode="fast")
    # Both are promoted from timeline 2 apart, and both call theirs 3.
    a2.hold(2)
    assert a2.run("promote", 2)["timeline"] == 3
    two.sql("INSERT INTO t VALUES (2)")
    a1.hold(3)
    assert a1.run("promote", 3)["timeline"] == 3
    one.sql("INSERT INTO t VALUES (1)")
    # Killed before its checkpoint, perhaps: the control file may know timeline 2 only.
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    done = a1.run("rejoin", 4, primary=two.member(), method="rewind", ok=False)
    assert done["diverged"], done
    a1.run("rejoin", 4, primary=two.member())
    w.caught_up(two, one)
    assert one.sql("SELECT id FROM t") == "2"


def test_two_primaries_that_part_at_one_point_are_told_apart(w):
    """Promoted from the same timeline at the same byte: number and history of theirs are equal."""
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    assert a2.run("promote", 2)["timeline"] == 3
    two.sql("INSERT INTO t VALUES (2)")
    a1.hold(3)
    assert a1.run("promote", 3)["timeline"] == 3
    one.sql("INSERT INTO t VALUES (1)")
    a1.run("demote", 3, mode="fast")
    a1.run("start", 3)  # as a standby: its control file no longer says what it was
    a1.run("rejoin", 4, primary=two.member())
    assert any("copying db" in str(m) for m in a1.all("log")), "a twin was followed"
    assert [m["tables"] for m in a1.all("lost")] == [{"postgres.public.t": 1}], a1.all("lost")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t WHERE id = 1") == "0"
    assert one.sql("SELECT count(*) FROM t WHERE id = 2") == "1"


def test_clone_as_the_only_way_is_taken_only_when_needed(w):
    one, a1, two, a2 = w.pair()
    a2.end()
    a2 = two.start_agent(rejoin="clone")
    a2.wait_status(state="running", streaming=True)
    number = os.stat(two.data).st_ino
    a2.run("rejoin", 1, primary=one.member())
    w.caught_up(one, two)
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member())
    w.caught_up(two, one)
    a2.run("demote", 2, mode="fast")
    a1.hold(3)
    a1.run("promote", 3)
    a2.run("rejoin", 3, primary=one.member())
    assert os.stat(two.data).st_ino == number, "it was cloned without need"
    a2.run("rejoin", 3, primary=one.member(), method="clone")
    assert os.stat(two.data).st_ino != number
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def test_half_rewound_directory_is_never_started(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("demote", 1, mode="fast")
    open(two.state + "/rewind-unfinished", "w").close()
    shutil.chown(two.state + "/rewind-unfinished", USER, USER)
    assert "cloned" in a2.run("start", 1, ok=False)["error"]
    a2.run("rejoin", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    assert os.path.exists(two.data + ".old/PG_VERSION")


def test_repairs_that_do_not_last_back_off_and_delete_nothing_that_was_kept(w):
    def break_and_rejoin(ok=True):
        a2.run("demote", 1, mode="fast")
        open(two.state + "/rewind-unfinished", "w").close()
        shutil.chown(two.state + "/rewind-unfinished", USER, USER)
        return a2.run("rejoin", 1, ok=ok, primary=one.member())

    one, _, two, a2 = w.pair()
    first = os.stat(two.data).st_ino
    break_and_rejoin()
    break_and_rejoin()
    assert "the last clone did not help, and the next starts in " in break_and_rejoin(ok=False)["error"]
    a2.run("clone", 1, primary=one.member())
    assert os.stat(two.data + ".old").st_ino == first
    assert sorted(glob.glob(two.data + ".*")) == [two.data + end for end in (".old", ".old-1", ".old-1-2")]


def test_copy_replaces_what_cannot_be_rewound(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    one.sql("INSERT INTO t SELECT generate_series(1000, 2000)")
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    a2.run("promote", 2)
    two.sql("INSERT INTO t VALUES (5)")
    for path in glob.glob(one.data + "/pg_wal/0000000*"):
        if len(os.path.basename(path)) == 24:
            os.unlink(path)
    done = a1.run("rejoin", 2, primary=two.member(), method="rewind", ok=False)
    assert "could not" in done["error"], done  # the server's own words: what it misses
    a1.run("rejoin", 2, primary=two.member())
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t WHERE id = 5") == "1"
    assert os.path.exists(one.data + ".old/PG_VERSION")
    assert not glob.glob(one.data + ".new*") and not os.path.exists(one.data + ".replaced")


# It ends by SIGXFSZ in the first file that is larger, when others have been changed.
CUT_OFF = """#!/bin/sh
ulimit -f 64
exec %s/pg_rewind "$@"
""" % BIN


def programs_with_a_rewind_that_is_cut_off(w):
    return programs_with(w, "pg_rewind", CUT_OFF)


@pytest.mark.long
def test_a_pg_rewind_that_cannot_be_executed_is_reported_in_advance(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    agent.end()
    programs = programs_with_a_rewind_that_is_cut_off(w)
    os.chmod(programs + "/pg_rewind", 0o644)
    agent = node.start_agent(bin_dir=programs)
    agent.hold(1)
    agent.run("restart", 1)
    wait_for("a warning", lambda: "cannot execute %s/pg_rewind" % programs in agent.status()["reason"])
    os.chmod(programs + "/pg_rewind", 0o755)
    wait_for("its end", lambda: agent.status()["reason"] == "")


def test_half_a_rewind_is_never_started_where_no_copy_is_allowed(w):
    one, a1, two, _ = diverged(w)
    a1.end()
    a1 = one.start_agent(bin_dir=programs_with_a_rewind_that_is_cut_off(w), rejoin="rewind")
    done = a1.run("rejoin", 2, primary=two.member(), ok=False)
    assert "pg_rewind" in done["error"], done
    # Neither by a start nor by another rewind, which could find nothing to do.
    a1.end()
    a1 = one.start_agent(rejoin="rewind")
    for step, args in (("start", {}), ("rejoin", {"primary": two.member()})):
        done = a1.run(step, 2, ok=False, **args)
        assert "cop" in done["error"] or "clone" in done["error"], done
        assert not one.processes(), "%s has started a server" % step
    assert "the last rewind did not finish" in done["error"], done
    assert not copies(a1)
    a1.end()
    a1 = one.start_agent()
    a1.run("rejoin", 2, primary=two.member())
    a1.wait_status(state="running", role="standby", streaming=True)
    follows(w, two, one, 7)
    assert one.sql("SELECT count(*) FROM t WHERE id = 1000") == "0"
