"""What pg_upgrade leaves behind is carried over, or the upgrade is refused. The old version's files do no harm."""

import contextlib
import os
import shutil
from pathlib import Path

import pytest

from expect import run, wait_for
from lab import SERVICE
from major.gates import Gates
from major.majorlab import MajorLab, all_programs, lab_with, own_folder
from major.shop import wait_replayed
from procedures.commands import LIMIT
from synclab import events

pytestmark = pytest.mark.needs("postgresql-common")

FILES = {
    "hba.d/clients.conf": "host all @../barred.d/names all reject\n",
    "barred.d/names": "barred\n",
    "optional/rules": "host all guest all reject\n",
    "maps/people": "staff alice app\n",
    "scripts/archive": "true\n",
    "../tuning.conf": "work_mem = 7MB\n",
}
LINES = {
    "pg_hba.conf": "include_dir hba.d\ninclude_if_exists \"optional/rules\"\n",
    "pg_ident.conf": "include maps/people\n",
    "postgresql.conf": "include '../tuning.conf'\nown.script = 'sh scripts/archive'\n",
}
SHARED = """
ALTER ROLE ALL SET timezone = 'Asia/Tokyo'; ALTER ROLE ALL SET search_path = "it's; a\\b", public;
ALTER DATABASE template0 SET work_mem = '3MB'; GRANT pg_signal_backend TO pg_monitor;
REVOKE CONNECT ON DATABASE template0 FROM PUBLIC; COMMENT ON DATABASE template0 IS E'two;\\n\\nlines';
ALTER TABLESPACE pg_default SET (random_page_cost = 1.5); GRANT CREATE ON TABLESPACE pg_default TO app;
GRANT SET ON PARAMETER log_statement TO app;
SELECT pg_replication_origin_create('loader'), pg_replication_origin_advance('loader', '7/11');
"""
QUESTIONS = (
    "SELECT current_setting('timezone'), current_setting('search_path'), current_setting('work_mem')",
    "SELECT type, database, user_name, address, auth_method FROM pg_hba_file_rules",
    "SELECT map_name, sys_name, pg_username FROM pg_ident_file_mappings",
    "SELECT setconfig FROM pg_db_role_setting WHERE setrole = 0 ORDER BY 1",
    "SELECT pg_has_role('pg_monitor', 'pg_signal_backend', 'member')",
    "SELECT has_database_privilege('public', oid, 'connect'), shobj_description(oid, 'pg_database') FROM pg_database"
    " WHERE datname = 'template0'",
    "SELECT spcoptions, ARRAY(SELECT unnest(spcacl)::text ORDER BY 1) FROM pg_tablespace"
    " WHERE spcname = 'pg_default'",
    "SELECT parname, paracl FROM pg_parameter_acl",
    "SELECT pg_replication_origin_progress('loader', false), count(*) FROM pg_subscription",
    "SELECT pg_read_file('scripts/archive')",
)
INDEXES = """
CREATE EXTENSION pg_trgm; CREATE EXTENSION citext;
CREATE FUNCTION shout(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper($1)';
CREATE TABLE word (id int, name text, nick citext,
    vector tsvector GENERATED ALWAYS AS (to_tsvector('simple', name)) STORED);
CREATE INDEX by_vector ON word USING gin (vector); CREATE INDEX by_trigram ON word USING gin (name gin_trgm_ops);
CREATE INDEX by_capitals ON word (upper(name)); CREATE INDEX by_function ON word (shout(name));
CREATE INDEX by_nick ON word USING hash (nick); CREATE INDEX by_form ON word (id) WHERE name COLLATE "C" IS NORMALIZED;
CREATE TABLE by_partition (name text) PARTITION BY HASH (lower(name));
CREATE INDEX harmless ON word (name, (id + 1)); CREATE INDEX harmless_too ON word (upper(name COLLATE "C"));
CREATE FUNCTION pg_catalog.by_stray() RETURNS int LANGUAGE sql AS 'SELECT 1';
"""
SUM = "SELECT count(*), sum(amount) FROM account"


def write(node, name, text):
    path = Path(os.path.normpath(Path(node.data_dir, name)))
    own_folder(path.parent)
    path.write_text(text + (path.read_text(encoding="utf-8") if path.exists() else ""), encoding="utf-8")
    shutil.chown(path, "postgres", "postgres")


def shut_down(node):
    node.stop()
    node.as_postgres(node.lab.bin + "/pg_ctl", "stop", "-D", node.data_dir)
    node.die()


def make_account(lab):
    for node in lab.databases():
        own_folder(node.dir + "/pg/own/space")
    lab.db1.sql("CREATE TABLESPACE space LOCATION '%s/space'" % lab.own)
    lab.db1.sql("CREATE TABLE account TABLESPACE space AS SELECT n, 1 AS amount FROM generate_series(1, 10000) n")


def check_rewind(lab):
    """db1 is rewound from a clone, whose old files are not linked to today's, while its own are."""
    db1, db2 = lab.wait_safe()
    db1.sql("UPDATE account SET amount = 2")
    db1.sql("VACUUM FREEZE ANALYZE account")
    db1.sql("CHECKPOINT")
    wait_replayed(db1, [db2])
    db1.isolate()
    db1.sql("INSERT INTO ledger VALUES (1)")
    db1.die()
    wait_for("the new master", db2.is_primary, LIMIT, 0.2)
    db1.heal()
    db1.boot()
    wait_for("the rewind", lambda: "rewinding to db2" in db1.log(), LIMIT, 0.2)  # its receiver connects before that
    lab.wait_safe()
    assert db1.sql(SUM) == db2.sql(SUM) == "10000|20000"


@lab_with(first=17, replication="async", ttl=10)
def test_nothing_is_lost_in_an_upgrade_or_in_a_rewind_after_it(lab):
    db1, db2 = lab.db1, lab.db2
    for node in db1, db2:
        for name, text in {**FILES, **LINES}.items():
            write(node, name, text)
    lab.restart_with(max_replication_slots=20)
    db1.sql(SHARED)
    for n in range(11):
        db1.sql("CREATE SUBSCRIPTION s%d CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)" % n)
    db1.sql("CREATE DATABASE words TEMPLATE template0 LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'")
    db1.sql(INDEXES, database="words")
    said = lab.begin_upgrade(18, "--dry-run").expect(4).said
    refusals = "".join(line for line in said.splitlines() if line.startswith("refusal"))
    for name in "vector", "trigram", "capitals", "function", "nick", "form", "partition", "stray":
        assert "by_" + name in refusals, said
    assert "harmless" not in refusals
    db1.sql("DROP DATABASE words")

    db1.sql("CREATE TABLE checked (name text COLLATE pg_c_utf8 CHECK (name = upper(name)))")
    make_account(lab)
    os.chmod(db2.dir + "/pg/own", 0o555)  # its old files cannot leave the tablespace
    wait_replayed(db1, [db2])
    before = [db1.sql(question) for question in QUESTIONS]
    shut_down(db2)
    wait_for("its absence to be known", lambda: "cannot reach member db2" in db1.ctl("status", check=False), poll=0.2)
    said = lab.upgrade(18)
    assert said.count("pg_upgrade warns") == 2, "once for the check, and once for the run"
    assert ["public.checked" in event["text"] for event in events(db1, "upgrade_warning")] == [True]
    db2.boot()
    wait_for("its clone", db2.streams, LIMIT, 0.2)
    for node in lab.wait_safe():
        assert [node.sql(question) for question in QUESTIONS] == before

    check_rewind(lab)
    assert [db1.sql(question) for question in QUESTIONS] == before
    assert all(list(Path(node.dir, "pg/own").glob("**/PG_17_*/*/*")) for node in (db1, db2))
    lab.remove_old()
    for own in (Path(node.dir, "pg/own") for node in (db1, db2)):
        assert [path.name[:5] for path in (*own.glob("*"), *own.glob("*/*"))] == ["space", "PG_18"]


@lab_with(ttl=10)
def test_a_late_slot_and_a_lost_lease_undo_the_upgrade_without_a_loss(lab):
    db1, gates = lab.db1, Gates(lab)
    lab.restart_with(wal_level="logical")
    db1.sql("CREATE UNLOGGED TABLE cart AS SELECT generate_series(1, 100)")
    postmaster = db1.postmaster()
    gates.before_restart.close()
    command = lab.begin_upgrade(18)
    gates.before_restart.wait(command)
    db1.sql("SELECT pg_create_logical_replication_slot('connector', 'pgoutput')")
    gates.before_restart.open()
    command.expect(1, "the logical slot connector would be lost")
    assert lab.wait_safe()[0].postmaster() == postmaster, "clients were paused for nothing"
    db1.sql("SELECT pg_drop_replication_slot('connector')")

    gates.pg_upgrade.close()
    command = lab.begin_upgrade(18)
    gates.pg_upgrade.wait(command)
    mark = len(db1.log())
    for node in lab.witness, lab.db2:
        node.isolate()
    wait_for("the end of the lease", lambda: "restarting -> demoting" in db1.log()[mark:], LIMIT, 0.2)
    lab.witness.heal()
    wait_for("db1 to serve", db1.is_primary, LIMIT, 0.2)
    lab.db2.heal()
    gates.pg_upgrade.open()
    command.expect(1, "undone")
    assert lab.wait_safe()[0] is db1 and db1.sql("SELECT count(*) FROM cart") == "100"


@pytest.mark.long
@lab_with(replication="strict")
def test_nobody_is_paused_if_commits_wait_for_a_standby_that_is_down(lab):
    postmaster = lab.db1.postmaster()
    shut_down(lab.db2)
    for options in ["--dry-run"], []:
        lab.begin_upgrade(18, *options).expect(4, "too few are streaming")
    assert lab.db1.postmaster() == postmaster and not lab.record()


@pytest.mark.long
def test_a_clone_without_room_takes_that_of_the_old_tables_but_not_of_unarchived_wal(postgreses, sandbox, build):
    with contextlib.ExitStack() as stack:
        lab = stack.enter_context(MajorLab(build, postgreses, replication="async"))
        db1, db2, disk = lab.db1, lab.db2, own_folder(lab.db2.dir + "/pg")
        run("mount", "-t", "tmpfs", "-o", "size=1g,uid=postgres,gid=postgres,mode=755", "disk", disk)
        stack.callback(run, "umount", "--lazy", disk)
        db2.make_folders()
        lab.start_pair()
        db2.sql("ALTER SYSTEM SET archive_command = 'false'")
        lab.restart_with(archive_mode="always")
        db1.sql("CREATE TABLE big WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, 20000)")
        db1.sql("SELECT pg_switch_wal(); INSERT INTO ledger VALUES (1)")
        wait_replayed(db1, [db2])
        shut_down(db2)
        run("mount", "-o", "remount,size=%dm" % (int(run("du", "-sm", disk).split()[0]) + 150), disk)
        waiting = [Path(path.parent.parent, path.stem) for path in Path(db2.data_dir).glob("pg_wal/*/*.ready")]
        wait_for("its absence to be known", lambda: "reach member db2" in db1.ctl("status", check=False), poll=0.2)
        lab.upgrade(18)
        db2.boot()
        wait_for("its clone", db2.streams, LIMIT, 0.5)
        assert waiting and all(map(Path.exists, waiting)) and not Path(db2.data_of(15), "base").exists()
        assert "never archived" in db1.ctl("upgrade", SERVICE, "--remove-old", check=False)
        lab.remove_old("--force")
        assert not os.path.exists(db2.data_of(15))


@pytest.fixture(scope="session")
def every_postgres():
    return all_programs(range(13, 19))


@pytest.mark.long
@pytest.mark.per_version
@pytest.mark.parametrize("old, new", [(old, new) for old in range(13, 18) for new in range(max(old + 1, 15), 19)])
def test_what_the_dry_run_passes_succeeds(every_postgres, sandbox, build, old, new):
    with MajorLab(build, {version: every_postgres[version] for version in (old, new)}, first=old) as lab:
        lab.start_pair()
        make_account(lab)
        lab.db1.sql("ALTER ROLE ALL SET work_mem = '7MB'; CREATE UNLOGGED TABLE cart AS SELECT 1;"
                    "CREATE ROLE reader VALID UNTIL '2099-01-01' PASSWORD 'secret' IN ROLE pg_monitor ADMIN app;"
                    "COMMENT ON ROLE reader IS 'reads'; GRANT CREATE ON TABLESPACE space TO reader;"
                    "ALTER ROLE reader IN DATABASE postgres SET search_path = '';"
                    "CREATE EXTENSION unaccent; CREATE TABLE note AS SELECT 'Two cats are running' AS body;"
                    "CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT public.unaccent($1)';"
                    "CREATE INDEX ON note USING gin (to_tsvector('english', plain(body)))")
        lab.begin_upgrade(new, "--dry-run").expect(0)
        lab.upgrade(new)
        for node in lab.wait_safe():
            assert (node.major(), node.sql(SUM), node.sql("SHOW work_mem")) == (new, "10000|10000", "7MB")
        assert lab.record()["linked"] == ["db2"] and lab.db1.sql("TABLE cart") == "1"
        wait_for("statistics", lambda: "all tables have statistics" in lab.db1.log(), LIMIT, 0.2)
