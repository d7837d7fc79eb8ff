"""Whether a standby could really take over, and what servers, files and libraries of people are like."""
import os
import re
import shutil
import signal
import subprocess

import pytest

from agents import BIN, VERSION
from expect import wait_for
from postgres.situations import own_settings, raise_on_primary


@pytest.mark.per_version
def test_standby_gets_settings_of_its_primary(w):
    one, a1, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET max_connections = 90")  # as a copy has it of a primary before it was raised
    raise_on_primary(one, a1, max_connections=150, max_worker_processes=11, max_wal_senders=33,
                     max_prepared_transactions=7, max_locks_per_transaction=99)
    one.sql("INSERT INTO t VALUES (1)")
    if VERSION < 14:  # its server ends then, and the daemon starts it
        a2.wait_status(state="down")
        a2.run("start", 1, primary=one.member())
    wait_for("the row on the standby", lambda: two.sql("SELECT count(*) FROM t", ok=False) == "1")
    assert two.sql("SHOW max_connections") == "150"
    assert two.sql("SHOW max_prepared_transactions") == "7"
    a2.wait_status(healthy=True, streaming=True, reason="")


@pytest.mark.per_version
def test_own_higher_settings_stay(w):
    one, a1, two, a2 = w.pair()
    own_settings(two, "max_connections = 180")
    raise_on_primary(one, a1, max_connections=150)
    if VERSION < 14:
        a2.wait_status(state="down")
        a2.run("start", 1, primary=one.member())
    wait_for("the restart of the standby",
             lambda: two.sql("SHOW max_connections", ok=False) == "180")


@pytest.mark.per_version
def test_standby_is_promoted_though_its_settings_were_lower(w):
    """The old primary dies before anybody has had the time to see it."""
    one, a1, two, a2 = w.pair()
    if VERSION < 14:  # its server ends as soon as it sees the setting
        one.sql("INSERT INTO t VALUES (1)")
        w.caught_up(one, two)
    raise_on_primary(one, a1, max_connections=150)
    if VERSION < 14:
        a2.wait_status(state="down")
    else:
        one.sql("INSERT INTO t VALUES (1)")
        lsn = one.sql("SELECT pg_current_wal_flush_lsn()")
        wait_for("it on the standby, not replayed", lambda: two.sql(
            "SELECT pg_last_wal_receive_lsn() >= '%s'" % lsn, ok=False) == "t")
    a1.kill()
    w.signal(one.processes(), signal.SIGKILL)
    a2.hold(2)
    a2.run("promote", 2)
    assert two.sql("SHOW max_connections") == "150"
    assert two.sql("SELECT count(*) FROM t") == "1"


def test_pause_by_hand_is_named_and_ended_by_a_promotion(w):
    one, a1, two, a2 = w.pair()
    two.sql("SELECT pg_wal_replay_pause()")
    status = a2.wait_status(reason="replay is paused: SELECT pg_wal_replay_resume()")
    assert status["healthy"], status
    one.sql("INSERT INTO t VALUES (1)")
    wait_for("it on the standby", lambda: a2.run("position", 1)["lsn"] >= a1.run("position", 1)["lsn"])
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    a2.run("promote", 2)
    assert two.sql("SELECT count(*) FROM t") == "1"
    a2.wait_status(role="primary", reason="")
    assert not a2.logged("pg_ctl"), "it was asked for once"


def test_promotion_is_ordered_again_while_it_ends(w):
    """The server has removed standby.signal and the guard stands there, but recovery is not over."""
    one, a1, two, a2 = w.pair()
    gate = two.data + "/gate"
    two.sql("ALTER SYSTEM SET recovery_end_command = 'until test -e %s; do sleep 0.01; done'" % gate)
    two.sql("SELECT pg_reload_conf()")
    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    first = a2.begin("promote", 2)
    wait_for("the guard", lambda: os.path.islink(two.data + "/standby.signal"))
    a2.hold(3)
    second = a2.begin("promote", 3)
    assert not a2.done(first)["ok"]
    wait_for("the second request", lambda: os.path.exists(two.data + "/promote"))
    open(gate, "w", encoding="utf-8").close()
    done = a2.done(second)
    assert done["ok"], done
    assert os.path.islink(two.data + "/standby.signal")
    two.sql("INSERT INTO t VALUES (1)")
    wait_for("the end of that request", lambda: not os.path.exists(two.data + "/promote"))


PASSFILES = {
    "escaped": (0o600, "*:*:*:replicator:a\\:b\\\\c'd\n"),
    "with a line for each database": (0o600, "*:*:replication:replicator:one two\n*:*:postgres:replicator:one two\n"),
    "with a plain colon": (0o600, "*:*:*:replicator:ab:cd\n"),
    "with others first": (0o600, "# comment\n10.9.9.9:*:*:replicator:other\n*:*:*:alice:hers\n"
                                 "*:*:*:replicator:right\n*:*:*:replicator:later\n"),
    "of another system": (0o600, "\ufeff 10.9.9.9:*:*:replicator:other\r\n\t*:*:*:replicator:secret\r\n"),
    "readable for its group": (0o640, "*:*:*:replicator:secret\n"),
}


def write_passfile(w, mode, text):
    with open(w.passfile, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(w.passfile, mode)


@pytest.mark.long
def test_password_files_are_read_as_by_libpq(w):
    one, a1, _ = w.primary()
    two = w.nodes[1]
    a2 = two.start_agent()
    for name, (mode, text) in PASSFILES.items():
        print("a file " + name)
        write_passfile(w, mode, text)
        a1.run("bootstrap", 1, method="adopt")
        a2.run("clone", 1, primary=one.member())
        a2.wait_status(streaming=True)
        a2.run("demote", 1, mode="fast")


def test_password_file_that_cannot_do_is_refused(w):
    one, a1, _ = w.primary()
    for mode, text, complaint in (
            (0o600, "*:*:*:alice:hers\n", "has no line for database replication of 127.0.0.1:"),
            (0o600, "*:*:replication:replicator:x\n", "has no line for database postgres of 127.0.0.1:"),
            (0o600, "*:*:postgres:replicator:x\n*:*:*:replicator:y\n", "more than one password"),
            (0o644, "*:*:*:replicator:x\n", "other users can read")):
        write_passfile(w, mode, text)
        done = a1.run("bootstrap", 1, method="adopt", ok=False)
        assert complaint in done["error"], done


def test_password_file_for_everybody_is_named_where_it_hurts(w):
    one, a1, _ = w.primary()
    write_passfile(w, 0o600, "*:*:*:replicator:secret\n")
    a1.run("bootstrap", 1, method="adopt")
    os.chmod(w.passfile, 0o644)
    done = w.nodes[1].start_agent().run("clone", 1, primary=one.member(), ok=False)
    assert "other users can read" in done["error"] and "chmod o= " in done["error"], done


def icu_of_another_version(w):
    """A library in front of the server's, with another answer to what its collations are."""
    needs = subprocess.run(["ldd", BIN + "/postgres"], check=True, capture_output=True, text=True).stdout
    version = re.search(r"libicui18n\.so\.(\d+)", needs).group(1)
    path = w.dir + "/icu.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-xc", "-o", path, "-"], check=True, text=True, input="""
        void ucol_getVersion_%s(const void *collator, unsigned char version[4])
        {
                for (int i = 0; i < 4; i++)
                        version[i] = (unsigned char)(i + 1);
        }""" % version)
    return path


@pytest.mark.per_version
def test_library_that_sorts_in_another_way_is_named(w, monkeypatch):
    one, _, two, a2 = w.pair()
    one.sql('CREATE TABLE names (name text COLLATE "de-x-icu" PRIMARY KEY)')
    w.caught_up(one, two)
    a2.run("demote", 1, mode="fast")
    a2.end()
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", icu_of_another_version(w))
        a2 = two.start_agent()
    a2.wait_status(state="down")
    a2.run("start", 1, primary=one.member())
    status = wait_for("a word about it", lambda: [m for m in a2.all("status") if "ICU" in m["reason"]])[0]
    assert status["healthy"] and "ICU is 1.2.3.4 here" in status["reason"], status


def test_library_that_is_missing_is_named(w):
    one, _, two, a2 = w.pair()
    one.sql("CREATE FUNCTION f() RETURNS language_handler LANGUAGE c AS '$libdir/plpgsql', 'plpgsql_call_handler'")
    one.sql("UPDATE pg_proc SET probin = '$libdir/postgis-9' WHERE proname = 'f'")
    wait_for("it on the standby",
             lambda: two.sql("SELECT probin FROM pg_proc WHERE proname = 'f'") == "$libdir/postgis-9")
    a2.run("demote", 1, mode="fast")
    a2.run("start", 1, primary=one.member())
    a2.wait_status(healthy=True, reason="not installed here: library postgis-9")


def give_german(w, node):
    """A locale is a folder, whose name tells gettext the language."""
    locales = w.dir + "/locale"
    shutil.copytree("/usr/lib/locale", locales)
    if not os.path.exists(locales + "/de_DE.utf8"):
        shutil.copytree(locales + "/C.utf8", locales + "/de_DE.utf8")
    inside = node.inside
    node.inside = lambda *command: ["unshare", "-m", "sh", "-euc", 'mount --bind "$0" /usr/lib/locale; exec "$@"',
                                    locales, *inside(*command)]


def test_reason_is_found_in_a_log_of_another_language(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    agent.end()
    give_german(w, node)
    agent = node.start_agent()
    agent.wait_status(state="down")
    own_settings(node, "lc_messages = 'de_DE.utf8'")
    agent.run("start", 1)
    with open(node.state + "/postmaster.log", encoding="utf-8") as f:
        assert "Datenbanksystem" in f.read(), "the server speaks no German"
    agent.run("demote", 1, mode="fast")
    own_settings(node, "shared_preload_libraries = 'nosuch'")
    done = agent.run("start", 1, ok=False)
    assert 'could not access file "nosuch"' in done["error"], done


def conninfo(node):
    with open(node.data + "/failoverd.replication.conf", encoding="utf-8") as f:
        return [line for line in f if line.startswith("primary_conninfo")][0]


def test_only_replication_has_a_tcp_timeout(w):
    """A client must outlast a blip, but a standby that has vanished must not block its WAL sender."""
    _, _, two, _ = w.pair()
    streaming = two.sql("SHOW primary_conninfo") + " replication=true"
    assert two.sql("SHOW tcp_user_timeout", database=streaming) == "10000"
    assert two.sql("SHOW tcp_user_timeout", database=streaming + " options=''") == "0"


@pytest.mark.per_version
def test_logical_slots_are_kept_on_the_standby(w):
    one, a1, two, a2 = w.pair()
    if VERSION < 17:
        assert "dbname" not in conninfo(two)
        return
    own_settings(one, "wal_level = logical")
    a1.run("demote", 1, mode="fast")
    a1.run("promote", 1)
    one.sql("SELECT pg_create_logical_replication_slot('app', 'pgoutput', false, false, true)")
    own_settings(two, "wal_level = logical", "hot_standby_feedback = on", "sync_replication_slots = on")
    a2.run("demote", 1, mode="fast")
    a2.run("start", 1, primary=one.member())
    wait_for("the slot on the standby", lambda: two.sql(
        "SELECT synced FROM pg_replication_slots WHERE slot_name = 'app'", ok=False) == "t")


@pytest.mark.skipif(VERSION < 17, reason="needs PostgreSQL 17")
@pytest.mark.per_version
def test_own_database_in_the_conninfo_survives(w):
    one, _, two, a2 = w.pair()
    assert "dbname=''postgres''" in conninfo(two), conninfo(two)
    two.sql("ALTER SYSTEM SET primary_conninfo = 'host=x dbname=''my app'''")
    a2.run("follow", 1, primary=one.member())
    a2.run("freeze", 1)
    a2.run("unfreeze", 1)
    assert "dbname=''my app''" in conninfo(two), conninfo(two)
