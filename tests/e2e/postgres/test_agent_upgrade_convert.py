"""The phases of a major upgrade before its commit: the shutdown, pg_upgrade, and a standby that keeps its own files."""
import contextlib
import gzip
import io
import os
import signal
import socket
import subprocess
import tarfile
from pathlib import Path

import pytest

from expect import kill_pids, run, wait_for
from matrixlab import PowerDisk
from postgres.converting import Converting
from postgres.situations import follows, own_folder
from postgres.test_agent_access import pair_with_certificates
from postgreses import programs

DATABASES = ("postgres", "placed")
SCHEMA = """
CREATE TABLE stock (id serial PRIMARY KEY, tags int[], at point, note text) TABLESPACE space;
INSERT INTO stock (tags, at, note) SELECT ARRAY[n, n % 7], point(n, -n), md5(n::text) FROM generate_series(1, 3000) n;
INSERT INTO stock (note) SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n;
CREATE INDEX ON stock USING gin (tags) TABLESPACE pg_default;
CREATE INDEX ON stock USING gist (at);
CREATE INDEX ON stock USING hash (note);
CREATE MATERIALIZED VIEW summary AS SELECT count(*) FROM stock;
CREATE UNLOGGED TABLE scratch (id serial PRIMARY KEY);
INSERT INTO scratch SELECT generate_series(1, 100);
SELECT lo_from_bytea(0, 'a large object');
"""


@pytest.fixture(scope="session")
def postgreses():
    """Nothing can be downloaded from within a sandbox."""
    return {version: programs(version) for version in (15, 17, 18)}


@pytest.fixture
def w(request, postgreses, sandbox, build):
    versions = getattr(request, "param", (15, 18))
    with contextlib.closing(Converting(os.path.join(build, "failoverd-postgres"), postgreses, *versions)) as world:
        yield world


def from_17(test):
    return pytest.mark.parametrize("w", [(17, 18)], indirect=True, ids=["17"])(test)


def files_of(node, table):
    """The inode of each fork and segment. The server need not be able to read the table."""
    path = Path(node.data, node.sql("SELECT pg_relation_filepath('%s')" % table))
    return {file.name[len(path.name):]: file.stat().st_ino for file in path.parent.glob(path.name + "*")}


def configure(w, node, **settings):
    """Restarts the server with them."""
    for name, value in settings.items():
        node.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
    node.agent.run("demote", w.epoch, mode="fast")
    if node is w.one:
        node.agent.run("restart", w.epoch)
    else:
        node.agent.run("rejoin", w.epoch, primary=w.one.member())


def is_open(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def hold_at(w, program):
    """pg_upgrade will wait before it runs @program, for as long as the returned file exists. That has its arguments."""
    flag = Path(w.dir, "held")
    w.wrap(program, 'echo "$@" > {0}.new; mv {0}.new {0}; while [ -e {0} ]; do sleep 0.1; done; exec $real "$@"'
           .format(flag))
    return flag


def finish(w):
    w.phase("settle")
    w.phase("convert")
    w.link()
    w.conclude(committed=True)


@pytest.mark.parametrize("w", [(15, 18), pytest.param((15, 17), marks=pytest.mark.long)], indirect=True, ids=str)
def test_a_standby_keeps_its_own_files_wherever_they_are(w):
    one, a1, two, a2 = w.pair()
    for node in w.nodes:
        node.sql("ALTER SYSTEM SET allow_in_place_tablespaces = on")
        node.sql("SELECT pg_reload_conf()")
    one.sql("CREATE TABLESPACE space LOCATION ''")
    w.caught_up(one, two)
    for node in w.nodes:
        node.move_away("pg_tblspc/" + one.sql("SELECT oid FROM pg_tablespace WHERE spcname = 'space'"), "space")
        node.move_away("pg_wal", "wal")
    one.sql("CREATE DATABASE placed TABLESPACE space")
    for database in DATABASES:
        one.sql(SCHEMA, database=database)
        one.sql("VACUUM stock", database=database)
    w.caught_up(one, two)
    before, timeline = w.hashes(one, DATABASES), a1.status()["timeline"]
    two.sql("CHECKPOINT")
    files = files_of(two, "stock")

    w.stop()
    assert w.phase("stop")["lsn"] == w.last["checkpoint"]
    for _ in range(2):
        w.phase("settle")
        done = w.phase("convert")
        w.link()
    assert done["timeline"] == timeline > 1 and done["lsn"] > w.last["checkpoint"]
    assert a1.status()["system_id"] == done["system_id"] not in ("", w.last["system_id"])
    w.conclude(committed=True)

    assert w.check_equal(DATABASES) == before
    assert files_of(two, "stock") == files and files.keys() == {"", "_fsm", "_vm"}
    assert one.sql("SELECT count(*) FROM scratch") == "100"
    assert files_of(two, "scratch").keys() == {"_init"}
    assert Path(two.data, "pg_wal").is_symlink()
    assert two.sql("SELECT max(pg_tablespace_location(oid)) FROM pg_tablespace") == w.dir + "/db-2/space"

    a1.run("demote", 1, mode="fast")
    a2.hold(2)
    assert a2.run("promote", 2)["timeline"] == timeline + 1
    two.sql("INSERT INTO scratch VALUES (1)")
    assert w.hashes(two, DATABASES) == before


def test_a_standby_that_has_missed_one_commit_is_never_linked(w):
    """It has stopped cleanly at an earlier shutdown of the master, and its table has the right size."""
    one, a1, two, a2 = w.pair()
    follows(w, one, two, 1)
    earlier = a1.run("demote", 1, mode="fast")["lsn"]
    wait_for("its replay", lambda: two.sql("SELECT pg_last_wal_replay_lsn() - '0/0' > %d" % earlier) == "t")
    a2.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    one.sql("UPDATE t SET id = 2")
    w.stop()

    assert "not stopped cleanly at the master's last checkpoint" in w.phase("settle", ok=False)["error"]
    w.phase("convert")
    for order in {}, {"checkpoint": earlier}:
        assert "not stopped cleanly at the master's last checkpoint" in w.link(ok=False, **order)["error"]
    assert not (two.scratch / "data").exists()

    w.conclude(committed=False)
    w.caught_up(one, two)
    assert [node.sql("SELECT id FROM t") for node in w.nodes] == ["2", "2"]


@pytest.mark.long
@pytest.mark.parametrize("obstacle", ["reader", "pause", "cut off"])
def test_a_standby_whose_replay_stands_still(w, obstacle):
    """Only a reader is removed."""
    one, a1, two, a2 = w.pair()
    configure(w, two, max_standby_streaming_delay=-1)
    follows(w, one, two, 1)
    if obstacle == "reader":
        w.begin_sql(two, "SELECT pg_sleep(3600) FROM t")
        wait_for("the reader", lambda: two.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
    elif obstacle == "pause":
        two.sql("SELECT pg_wal_replay_pause()")
    else:
        a2.run("freeze", 1)
    one.sql("TRUNCATE t")
    w.stop()
    error = w.phase("settle", ok=obstacle == "reader")["error"]
    assert ("before the master's last checkpoint" in error) == (obstacle != "reader")


def test_a_table_above_a_gigabyte_keeps_all_segments(w):
    """The first segment is padded with empty pages, which take no space."""
    one, a1, two, a2 = w.pair()
    one.sql("CREATE TABLE huge (id int) WITH (autovacuum_enabled = off); INSERT INTO huge VALUES (1)")
    w.caught_up(one, two)
    path = one.sql("SELECT pg_relation_filepath('huge')")
    for node, step in (one, "restart"), (two, "start"):
        node.agent.run("demote", 1, mode="fast")
        os.truncate(Path(node.data, path), 1 << 30)
        node.agent.run(step, 1)
    a2.run("rejoin", 1, primary=one.member())
    one.sql("INSERT INTO huge SELECT generate_series(2, 1000)")
    w.caught_up(one, two)
    files = files_of(two, "huge")
    assert ".1" in files

    w.stop()
    finish(w)
    assert files_of(two, "huge").items() >= files.items()
    assert two.sql("SELECT id FROM huge WHERE ctid >= '(131072,0)' AND id = 1000") == "1000"


@from_17
def test_the_old_server_does_nothing_for_anybody_but_pg_upgrade(w):
    one, a1, two, a2 = w.pair()
    archive, gate = own_folder(w.dir + "/archive"), Path(w.dir, "gate")
    gate.touch()
    configure(w, one, archive_mode="on", shared_preload_libraries="pg_prewarm", max_slot_wal_keep_size="64MB",
              archive_command="while [ ! -e %s ]; do sleep 0.1; done; cp %%p %s/%%f" % (gate, archive))
    one.sql("CREATE DATABASE noted")
    one.sql("CREATE TABLE logins (at timestamptz);"
            "CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN IF NOT pg_is_in_recovery()"
            " THEN INSERT INTO public.logins VALUES (now()); END IF; END$$;"
            "CREATE EVENT TRIGGER note ON login EXECUTE FUNCTION note()", database="noted")
    w.prepare()
    w.phase("ready")
    one.sql("ALTER DATABASE template1 SET statement_timeout = 1")
    one.sql("ALTER DATABASE template1 SET default_transaction_read_only = on")
    held = hold_at(w, "pg_dumpall")
    gate.unlink()
    last_wal = one.sql("INSERT INTO t VALUES (1) RETURNING pg_walfile_name(pg_current_wal_insert_lsn())")
    w.stop_now()
    w.phase("settle")

    agent, convert = w.begin("convert")
    wait_for("pg_upgrade's old server", held.exists)
    assert not is_open(one.port) and one.sql("SELECT 1", ok=False) is None
    titles = [Path("/proc/%d/cmdline" % pid).read_text(encoding="utf-8") for pid in one.processes()]
    assert [title for title in titles if "checkpointer" in title]
    assert not [title for title in titles if "launcher" in title or "autoprewarm" in title]
    assert a1.status()["state"] == "down"
    gate.touch()
    wait_for("the last WAL in the archive", Path(one.data, "pg_wal/archive_status", last_wal + ".done").exists)
    assert max(name for name in os.listdir(archive) if len(name) == len(last_wal)) == last_wal
    held.unlink()
    assert agent.done(convert)["ok"]
    w.link()
    w.conclude(committed=True)
    w.caught_up(one, two)
    counts = "SET event_triggers = off; SELECT count(*) FROM logins"
    assert int(two.sql(counts, database="noted")) + 1 == int(one.sql(counts, database="noted"))


def test_a_write_after_the_last_checkpoint_fails_the_conversion(w):
    one, a1, two, a2 = w.pair()
    follows(w, one, two, 1)
    w.stop()
    w.wrap("pg_dumpall", '%s/psql "$1" "$2" "$3" "$4" -c "UPDATE t SET id = 2" postgres && exec $real "$@"'
           % w.bin_of(w.new))
    w.phase("settle")
    assert "was written while pg_upgrade ran" in w.phase("convert", ok=False)["error"]
    w.conclude(committed=False)
    w.caught_up(one, two)
    assert w.hashes(one) == w.hashes(two)


@pytest.mark.long
def test_what_changes_after_the_checks_is_compared_in_the_pause(w):
    """The agent's last look at the running server is too early for a file, and for a slot that it does not see."""
    one, a1, two, a2 = w.pair()
    configure(w, one, wal_level="logical")
    one.sql("SELECT pg_create_logical_replication_slot('late', 'pgoutput')")
    w.prepare(force=True)
    for phase in "ready", "stop":
        w.phase(phase, force=True)
    assert "the logical slot late would be lost" in w.phase("convert", ok=False)["error"]
    w.conclude(committed=False)
    one.sql("SELECT pg_drop_replication_slot('late')")

    w.stop()
    with open(one.data + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        file.write("vacuum_defer_cleanup_age = 5\n")
    error = w.phase("convert", ok=False)["error"]
    assert "the files have changed" in error and "vacuum_defer_cleanup_age" in error
    w.conclude(committed=False)
    follows(w, one, two, 1)


@pytest.mark.long
def test_the_error_quotes_the_cause_and_the_log_is_kept(w):
    one, a1, two, a2 = w.pair()
    w.prepare()
    w.phase("ready")
    one.sql("CREATE VIEW gone AS SELECT checkpoints_timed FROM pg_stat_bgwriter;"
            "CREATE UNLOGGED TABLE scratch AS SELECT 1")
    w.stop_now()
    w.phase("settle")
    error = w.phase("convert", ok=False)["error"]
    assert "Restoring database schemas" in error and "checkpoints_timed does not exist" in error
    assert not one.processes() and Path(one.data, "standby.signal").exists()
    assert "interrupted" in w.phase("convert", ok=False)["error"]

    w.conclude(committed=False)
    kept = Path(one.state, "pg_upgrade-log")
    assert any("checkpoints_timed" in log.read_text() for log in kept.glob("*/log/*")) and not list(kept.glob("*/dump"))
    assert one.sql("SELECT count(*) FROM scratch") == "1"
    follows(w, one, two, 1)


@pytest.mark.long
def test_a_pg_upgrade_that_hangs_is_ended_and_unlogged_tables_survive(w):
    """The operator's commands stop the server, and bring it back."""
    one, a1, two, a2 = w.pair()
    noted = Path(w.dir, "commands")
    pg_ctl = ["/bin/sh", "-c", 'echo $0 >> %s; exec %s/pg_ctl -W -D %s -l %s.log $0'
              % (noted, w.bin_of(w.old), one.data, one.data)]
    a1.send(one.hello(start_command=[*pg_ctl, "start"], stop_command=[*pg_ctl, "stop"]))
    one.sql("CREATE UNLOGGED TABLE scratch AS SELECT 1")
    w.stop()
    hold_at(w, "pg_dumpall")
    error = w.phase("convert", ok=False)["error"]
    assert "without progress" in error and "Creating dump of global objects" in error
    w.conclude(committed=False)
    assert one.sql("SELECT count(*) FROM scratch") == "1"
    assert Path(one.state, "pg_upgrade-log/output.log").exists()
    assert noted.read_text(encoding="ascii").split() == ["stop", "start"]


def consume(w, slot):
    """Returns the process, and the file that gets the changes."""
    path = Path(w.dir, slot + ".changes")
    process = w.begin_program(w.bin_of(w.old) + "/pg_recvlogical", "-h", w.dir, "-p", str(w.one.port), "-d", "postgres",
                              "--slot", slot, "--start", "--no-loop", "--file", str(path))
    wait_for("the consumer", lambda: w.one.sql(
        "SELECT 1 FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid"
        " WHERE slot_name = '%s' AND state = 'streaming'" % slot))
    return process, path


@pytest.mark.long
@from_17
@pytest.mark.parametrize("force", [False, True])
def test_a_late_consumer_keeps_its_slot_and_an_absent_one_needs_force(w, force):
    one, a1, two, a2 = w.pair()
    configure(w, one, wal_level="logical")
    one.sql("SELECT pg_create_logical_replication_slot(n, 'test_decoding') FROM unnest(ARRAY['late', 'absent']) n")
    late, changes = consume(w, "late")
    w.prepare(force=True)
    w.phase("ready")
    late.send_signal(signal.SIGSTOP)
    one.sql("INSERT INTO t VALUES (4711)")
    system_id = a1.status()["system_id"]
    agent, stop = w.begin("stop")
    wait_for("the shutdown", lambda: one.sql("SELECT 1", ok=False) is None)
    a1.wait_reports(5)  # any other shutdown has sent it away by now
    late.send_signal(signal.SIGCONT)
    w.take_checkpoint(agent.done(stop), system_id)
    assert "4711" in changes.read_text()

    w.phase("settle")
    error = w.phase("convert", ok=force, force=force)["error"]
    if force:
        w.link()
    else:
        assert '"absent" has not consumed' in error and "late" not in error.replace("template", "")
    w.conclude(committed=force)
    slots = one.sql("SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' AND wal_status <> 'lost'")
    assert sorted(slots.split()) == (["late"] if force else ["absent", "late"])
    one.sql("INSERT INTO t VALUES (4712)")
    rest = one.sql("SELECT data FROM pg_logical_slot_get_changes('late', NULL, NULL)")
    assert "4712" in rest and "4711" not in rest


@pytest.mark.long
@pytest.mark.needs("openssl")
def test_the_transfer_server_admits_only_who_may_replicate(w):
    tls = pair_with_certificates(w)
    one, two = w.nodes
    run(*one.inside("cp", tls["sslcert"], tls["sslkey"], one.data))
    one.sql("ALTER SYSTEM RESET ssl_cert_file")  # the default is a relative path
    one.sql("ALTER SYSTEM RESET ssl_key_file")
    one.sql("SELECT pg_reload_conf()")
    w.stop()
    w.phase("settle")
    w.phase("convert")

    def log_in(**changes):
        options = {"host": "127.0.0.1", "port": one.port, "user": "replicator", "dbname": "failoverd_courier",
                   "passfile": w.passfile, **tls, **changes}
        return subprocess.run(two.inside(w.bin_of(w.old) + "/psql", "-XAtwc", "SELECT pg_read_file('pg_hba.conf')",
                                         " ".join("%s=%s" % pair for pair in options.items())),
                              capture_output=True, text=True, check=False, cwd="/", timeout=60).stderr

    assert "permission denied for function" in log_in()
    assert "password authentication failed" in log_in(password="wrong")
    assert "valid client certificate" in log_in(sslcert="/nonexistent")
    assert "rejects connection" in log_in(sslmode="disable")
    for other in {"user": "failoverd_courier"}, {"user": "postgres"}, {"dbname": "template1"}:
        assert "no pg_hba.conf entry" in log_in(**other)
    assert "max_wal_senders" in log_in(replication="true")
    w.link()
    assert is_open(one.port)
    w.conclude_on(one, committed=False)
    assert not is_open(one.port) and not one.processes()


def archive_with(member):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as tar:
        tar.addfile(member)
    return data.getvalue()


def cut_between_members(archive):
    """To tar, the zeros that follow a cut look like the regular end. Only gzip's checksum tells the difference."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        last = tar.getmembers()[-1].offset
    return gzip.compress(gzip.decompress(archive)[:last] + bytes(1 << 20))[:-8]


def test_a_bundle_is_whole_and_on_disk_or_it_is_rejected(w):
    for node in w.nodes:
        os.rmdir(node.state)
    disks = [PowerDisk(os.path.join(w.dir, node.name + ".disk"), os.path.dirname(node.data), 512) for node in w.nodes]
    for node, disk in zip(w.nodes, disks):
        w.disks.callback(disk.close)
        own_folder(node.state)
    one, a1, two, a2 = w.pair()
    follows(w, one, two, 1)
    run("sync", "--file-system", *(disk.path for disk in disks))
    w.stop()
    w.phase("settle")
    w.phase("convert")

    piece, outside = one.scratch / "courier/bundle/data.tar.gz", Path(w.dir, "db-2/outside")
    whole = piece.read_bytes()
    link = tarfile.TarInfo("base")
    link.type, link.linkname = tarfile.SYMTYPE, str(outside)
    half = len(whole) // 2
    for content, complaint in [(whole[:half], "are incomplete"),
                               (whole[:half] + bytes([whole[half] ^ 1]) + whole[half + 1:], "cannot unpack"),
                               (whole[:half].ljust(len(whole), b"\0"), "cannot unpack"),
                               (cut_between_members(whole), "cannot unpack"),
                               (archive_with(tarfile.TarInfo("../../outside")), "cannot unpack"),
                               (archive_with(tarfile.TarInfo(str(outside))), "cannot unpack"),
                               (archive_with(link), "include a link")]:
        piece.write_bytes(content if complaint == "are incomplete" else content.ljust(len(whole), b"\0"))
        assert complaint in w.link(ok=False)["error"]
        assert not outside.exists()
    piece.write_bytes(whole)
    disks[1].fill(left=8 << 20)
    assert "No space left" in w.link(ok=False)["error"]
    disks[1].empty()
    w.link()

    for node, disk in zip(w.nodes, disks):
        disk.lose_power()
        node.agent.kill()
        kill_pids(node.processes())
        disk.mount_again()
        node.start_agent()
    one.agent.hold(1)
    w.conclude(committed=True)
    follows(w, one, two, 2)
    w.check_equal()
