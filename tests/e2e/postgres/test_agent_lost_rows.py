"""Lost rows are kept as SQL before a rewind. Applied to the new primary, it gives what the old one had."""

import glob
import os
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, as_user
from expect import equal, wait_for
from postgres.situations import copies, programs_with

ODD = '"od d""\n; -- \\! x"'
OTHER = "Grö'ße = 2"
LONG = "(SELECT string_agg(md5((i * %d)::text), '') FROM generate_series(1, 400) i)"

SCHEMA = f"""
CREATE TYPE mood AS ENUM ('sad', 'o''k'); CREATE TYPE pair AS (m mood, t text); CREATE DOMAIN small AS int;
CREATE TYPE span AS RANGE (subtype = float8); CREATE EXTENSION hstore;
CREATE TABLE typed (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, gone int8, b bytea, n numeric, f float4, j jsonb,
    at timestamptz, i interval, a text[], m mood[], p pair, d small, r span, h hstore, x box, cash money, long text,
    twice numeric GENERATED ALWAYS AS (n * 2) STORED);
INSERT INTO typed (n, long) SELECT i, {LONG % 1} FROM generate_series(1, 3) i; ALTER TABLE typed DROP gone;
CREATE TABLE keyless (n int, j json, long text);
INSERT INTO keyless VALUES (1, '[]'), (1, '[]'), (2, NULL); INSERT INTO keyless VALUES (3, NULL, {LONG % 2});
CREATE TABLE {ODD} ({ODD} text PRIMARY KEY, "select" text, U&"a\\000ab" int); INSERT INTO {ODD} VALUES ('k', 'old', 1);
CREATE TABLE parts (id int PRIMARY KEY, t text) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10); INSERT INTO parts VALUES (1, 'moves');
CREATE TABLE hot (id int PRIMARY KEY, n int, pad text); ALTER TABLE hot ADD late int DEFAULT 7;
INSERT INTO hot SELECT i, 0, repeat('p', 99) FROM generate_series(1, 200) i;
CREATE TABLE child (id int REFERENCES hot ON DELETE CASCADE); INSERT INTO child VALUES (5), (6);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO keyless VALUES (old.id); RETURN old; END';
CREATE TRIGGER note AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION note();
CREATE TABLE emptied AS SELECT 1 n; CREATE TABLE dropped AS SELECT 1 n; CREATE TABLE packed AS SELECT 1 n;
CREATE TABLE widened AS SELECT 1 n"""

LOST = (
    f"""INSERT INTO typed (b, n, f, j, at, i, a, m, p, d, r, h, x, cash, long) VALUES
    ('\\x00ff275c', -1e30, 0.1234567, '{{"a": [1.10, "\\\\ü"]}}', now(), '-1 mon 2 s', '{{"a,b",NULL,"NULL"}}',
     '{{o''k}}', ('sad', 'a"b'), 7, '[1.5,2)', 'a=>b', '(1,2),(0,0)', 12.34, {LONG % 3}),
    ('', 'NaN', 'Infinity', 'null', 'infinity', NULL, '{{}}', NULL, (NULL, NULL), NULL, 'empty', '', NULL, NULL,
     repeat({LONG % 4} || repeat('z', 20000), 9))""",
    "UPDATE typed SET n = n + 1, long = CASE id WHEN 2 THEN repeat('ab', 9000) ELSE long END WHERE id < 3",
    "DELETE FROM typed WHERE id = 3",
    "UPDATE keyless SET n = 10 WHERE ctid = '(0,1)'; DELETE FROM keyless WHERE n = 2",
    "UPDATE keyless SET n = 4 WHERE n = 3",
    f"""INSERT INTO {ODD} VALUES (E'a''b\\\\c\\n\\033[0m', 'NULL'), ('', '\\ :x');
        UPDATE {ODD} SET "select" = E'new\\r', U&"a\\000ab" = 2 WHERE {ODD} = 'k'""",
    "CREATE TABLE high PARTITION OF parts FOR VALUES FROM (10) TO (20); UPDATE parts SET id = 11",
    *["UPDATE hot SET n = n + 1 WHERE id % 3 = 0"] * 3,
    "UPDATE hot SET id = -id WHERE id = 9; DELETE FROM hot WHERE id IN (5, 12)",
    "VACUUM hot",
    "INSERT INTO hot VALUES (1, 1), (999, 1) ON CONFLICT (id) DO UPDATE SET n = 77",
    "BEGIN; SAVEPOINT a; DELETE FROM hot; ROLLBACK TO a; INSERT INTO t VALUES (1); RELEASE a; COMMIT",
    "BEGIN; INSERT INTO t VALUES (2); ROLLBACK",
    "COPY t FROM PROGRAM 'seq 100 700'",
    "INSERT INTO emptied VALUES (2); TRUNCATE emptied; INSERT INTO emptied VALUES (3); TRUNCATE emptied;"
    " INSERT INTO emptied VALUES (4)",
    "INSERT INTO dropped VALUES (2); DROP TABLE dropped",
    f"CREATE TABLE brief AS SELECT {LONG % 5} long", "DROP TABLE brief",
    f"CREATE TABLE fresh AS SELECT 1 n, {LONG % 6} long", "VACUUM FULL fresh", "INSERT INTO fresh VALUES (2)",
    "CREATE TABLE migrated AS SELECT 1 n", "ALTER TABLE migrated ALTER n TYPE text",
    "INSERT INTO packed VALUES (2)", "VACUUM FULL packed", "DELETE FROM packed WHERE n = 1",
    "INSERT INTO widened VALUES (2)", "ALTER TABLE widened ALTER n TYPE int8", "INSERT INTO widened VALUES (3)",
    "CREATE TEMPORARY TABLE scratch AS SELECT 1", "SELECT lo_from_bytea(4711, 'large')", "ANALYZE")

CONTENT = """SELECT relname, query_to_xml(format('SELECT r::text FROM ONLY %I r ORDER BY 1', relname), true, true, '')
    FROM pg_class WHERE relkind = 'r' AND (relnamespace = 'public'::regnamespace OR relname = 'pg_largeobject')
    ORDER BY 1"""


def content(node, database="postgres"):
    """XML has no escape character."""
    return node.sql(CONTENT.replace("r::text", "to_json(r::text)::text"), database=database)


def stop_replication(w, one, two):
    w.caught_up(one, two)
    two.agent.run("freeze", 1)
    two.agent.wait_status(frozen=True, streaming=False)


def fail_over(one, two, crash=True):
    if crash:
        os.kill(one.postmaster(), signal.SIGKILL)
        one.agent.wait_status(state="crashed")
    else:
        one.agent.run("demote", 1, mode="fast")
    two.agent.hold(2)
    two.agent.run("promote", 2)


def give_back(one, two):
    script, = glob.glob(one.state + "/lost/*.sql")
    equal(os.stat(script).st_mode & 0o777, 0o600)
    text = Path(script).read_text(encoding="utf-8", errors="replace")
    done = subprocess.run([*as_user(USER), BIN + "/psql", "-Xq", "-h", two.world.dir, "-p", str(two.port), "-f", script,
                           "template1"], capture_output=True, text=True, errors="replace", cwd="/", check=False)
    assert done.returncode == 0, done.stderr
    return text


@pytest.mark.per_version
@pytest.mark.parametrize("compression", [
    "off", *(pytest.param(method, marks=pytest.mark.long) for method in ("on", "lz4", "zstd"))])
def test_lost_rows_can_be_applied_on_the_new_primary(w, compression):
    one, a1, two, _ = w.pair()
    if one.sql("ALTER SYSTEM SET wal_compression = " + compression, ok=False) is None:
        pytest.skip("this version lacks " + compression)
    one.sql("SELECT pg_reload_conf()")
    one.sql(SCHEMA)
    one.sql("""CREATE DATABASE "%s" TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'""" % OTHER)
    other = "dbname='%s' client_encoding=UTF8" % OTHER.replace("'", "\\'")
    one.sql('CREATE TABLE "Maß" AS SELECT \'früh\' t', database=other)
    one.sql("CHECKPOINT")
    one.sql("INSERT INTO hot VALUES (300, 0, 'is only in an earlier file'); SELECT pg_switch_wal()")
    stop_replication(w, one, two)
    for statement in LOST:
        one.sql(statement)
    one.sql("UPDATE \"Maß\" SET t = 'spät'", database=other)
    expected = content(one), content(one, other)
    fail_over(one, two)
    a1.run("rejoin", 2, primary=two.member(), method="rewind")
    text = give_back(one, two)
    equal((content(two), content(two, other)), expected)
    assert "UPDATE ONLY public.hot SET n = 3 WHERE id = 300; -- was: n = 2\n" in text and "\033" not in text
    assert not os.path.exists(one.state + "/lost-scratch")


def test_old_rows_are_read_from_the_table_when_their_wal_is_gone(w):
    one, a1, two, _ = w.pair()
    one.sql("INSERT INTO t VALUES (1), (2)")
    segment = one.sql("SELECT pg_walfile_name(pg_switch_wal())")
    one.sql("SELECT pg_current_xact_id()")
    wait_for("a record of the running transactions", lambda: "RUNNING_XACTS" in subprocess.run(
        [BIN + "/pg_waldump", "-p", one.data, one.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")],
        capture_output=True, text=True, check=False).stdout, poll=0.5)
    stop_replication(w, one, two)
    one.sql("DELETE FROM t WHERE id = 1")
    fail_over(one, two, crash=False)
    for path in glob.glob(one.data + "/pg_wal/" + "?" * 24):
        if os.path.basename(path) <= segment:
            os.unlink(path)
    a1.run("rejoin", 2, primary=two.member())
    give_back(one, two)
    equal(two.sql("SELECT id FROM t"), "2")


def test_old_primary_is_left_alone_until_its_rows_are_kept(w):
    one, a1, two, _ = w.pair()
    stop_replication(w, one, two)
    one.sql("INSERT INTO t VALUES (1000)")
    fail_over(one, two, crash=False)
    obstacle = Path(one.state, "lost")
    obstacle.touch()
    for _ in range(2):
        done = a1.run("rejoin", 2, ok=False, primary=two.member())
        assert done["diverged"] and '"failoverctl clone' in done["error"] and str(obstacle) in done["error"], done
        equal(one.sql("SELECT id FROM t"), "1000")
    os.chmod(os.path.dirname(one.data), 0o500)  # like a mount point, the directory cannot be put aside
    assert "keep_diverged = false" in a1.run("clone", 2, ok=False, primary=two.member())["error"]
    os.chmod(os.path.dirname(one.data), 0o700)
    obstacle.unlink()
    a1.run("rejoin", 2, primary=two.member())
    assert not copies(a1) and "INSERT INTO public.t (id) VALUES (1000);" in give_back(one, two)


# The server is killed when the agent has compared it, and reads its WAL.
KILLER = """#!/bin/sh
if [ -e {0}/postmaster.pid ] && rm {1}/kill 2>/dev/null; then kill -9 "$(head -1 {0}/postmaster.pid)"; fi
exec {2}/pg_waldump "$@"
"""


def test_server_that_is_killed_as_its_rewind_begins_is_rewound_all_the_same(w):
    one, a1, two, _ = w.pair()
    stop_replication(w, one, two)
    one.sql("CREATE TABLE fresh AS SELECT 1 n")
    fail_over(one, two, crash=False)
    a1.end()
    a1 = one.start_agent(bin_dir=programs_with(w, "pg_waldump", KILLER.format(one.data, one.state, BIN)))
    Path(one.state, "kill").touch()
    a1.run("rejoin", 2, primary=two.member())
    assert a1.logged("without the clean shutdown that a rewind needs") and not copies(a1)
    give_back(one, two)
    equal(two.sql("SELECT n FROM fresh"), "1")


def test_journal_has_the_reason_for_a_clone(w):
    one, _, two, a2 = w.pair()
    a2.run("rejoin", 1, primary=one.member(), method="clone")
    assert a2.logged("cloning this server: a clone was requested")
    assert not glob.glob(two.state + "/lost/*")
