"""What an agent finds before a major upgrade, and what it leaves behind."""
import contextlib
import glob
import itertools
import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from agents import BIN, STEP_SECONDS, USER, VERSION, Node, World, as_user, processes_in
from expect import run, wait_for
from harness.labs import shared_lab
from postgres.situations import own_folder, own_settings
from postgreses import programs

NEW = 18
IDS = itertools.count(1)
pytestmark = pytest.mark.skipif(VERSION != 15, reason="the cases are what 18 has removed since 15")


class NumberedNode(Node):
    """Its data directory has the version in its path, as the packages have it."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.data = own_folder("%s/%d" % (os.path.dirname(self.data), VERSION), 0o755) + "/data"
        self.scratch = self.data + ".failoverd-upgrade"

    def hello(self, **config):
        return super().hello(**{"bin_dir": self.world.bin_dir(VERSION), **config})


class Lab(World):
    make_node = NumberedNode
    scratch_servers = ()

    def bin_dir(self, version):
        return "%s/pg/%d/bin" % (self.dir, version)

    def install(self, version, source):
        os.makedirs(self.bin_dir(version))
        for name in os.listdir(source):
            os.symlink(os.path.join(source, name), os.path.join(self.bin_dir(version), name))

    def primary(self, epoch=1, **config):
        """With the settings that only a restart can change."""
        node, agent, done = super().primary(epoch, **config)
        own_settings(node, "wal_level = logical", "max_prepared_transactions = 2", "archive_mode = on",
                     "archive_command = 'true'")
        agent.run("demote", epoch, mode="fast")
        agent.hold(epoch)
        agent.run("restart", epoch)
        return node, agent, done

    @contextlib.contextmanager
    def replaced(self, name, script):
        """Puts @script in the place of a program of the new version. "$real" is that program."""
        path = Path(self.bin_dir(NEW), name)
        real = os.readlink(path)
        path.unlink()
        if script:
            path.write_text("#!/bin/sh\nreal=%s\n%s\n" % (real, script))
            path.chmod(0o755)
        yield
        path.unlink(missing_ok=True)
        path.symlink_to(real)


@pytest.fixture(scope="module")
def new_programs():
    return programs(NEW)


@pytest.fixture(scope="module")
def all_programs():
    """No test can fetch them in its sandbox."""
    return {version: programs(version) for version in (15, 17, 18)}


@shared_lab
def lab(build, new_programs):
    with contextlib.closing(Lab(os.path.join(build, "failoverd-postgres"))) as world:
        world.install(VERSION, BIN)
        world.install(NEW, new_programs)
        world.one, _, world.two, _ = world.pair()
        yield world


def begin(node, action="check", **request):
    request = {"id": next(IDS), "action": action, "to": NEW, "force": False, **request}
    node.agent.send({"type": "upgrade", "request": request})
    return request


def answers(node, request):
    return [m["answer"] for m in node.agent.all("upgrade") if m["answer"]["id"] == request["id"]]


def end(node, request):
    answer = wait_for("the answer", lambda: [a for a in answers(node, request) if a["done"]], STEP_SECONDS)[0]
    print(node.name, json.dumps(answer, indent=1))
    assert all(finding["remedy"] for finding in answer["findings"] if finding["level"] == "refusal")
    return answer


def ask(node, action="check", **request):
    return end(node, begin(node, action, **request))


def expect(answer, *wanted):
    """Each of @wanted is a level, and words of one finding or its remedy. There must be no other refusal."""
    left = list(answer["findings"])
    for level, *words in wanted:
        found = [f for f in left if f["level"] == level and all(w in f["text"] + "\n" + f["remedy"] for w in words)]
        assert found, (level, words)
        left.remove(found[0])
    assert not [f for f in left if f["level"] == "refusal"]


def traces(node):
    """All that a request could leave: files around the database, processes, and shared memory."""
    top = os.path.dirname(os.path.dirname(node.data))
    names = [os.path.join(folder, name) for folder in (top, os.path.dirname(node.data)) for name in os.listdir(folder)]
    segments = [line.split()[4] for line in Path("/proc/sysvipc/shm").read_text().splitlines()[1:]]
    return {"files": sorted(names + glob.glob(node.state + "/upgrade*")),
            "settings": {path: Path(path).read_text() for path in glob.glob(node.data + "/*.conf")},
            "servers": processes_in(node.scratch, ["postgres"]),
            "segments": [pid for pid in segments if pid in node.world.scratch_servers]}


@pytest.mark.long
def test_check_finds_nothing_and_leaves_nothing(lab):
    lab.one.sql("CREATE UNLOGGED TABLE u (v text PRIMARY KEY); SELECT lo_create(0)")
    before = [traces(node) for node in lab.nodes]
    requests = [begin(node) for node in lab.nodes]
    master, standby = (end(node, request) for node, request in zip(lab.nodes, requests))
    assert [f["level"] for f in master["findings"]] == ["note", "note"] and standby["findings"] == []
    expect(master, ("note", "take a base backup"), ("note", "defaults", "effective_io_concurrency 1 -> 16"))
    assert master["from"] == VERSION
    assert master["pause_usec"] > 0 and "pause_usec" not in standby
    assert [traces(node) for node in lab.nodes] == before
    assert any("database postgres" in a.get("progress", "") for a in answers(lab.one, requests[0]))

    n_answers = len(answers(lab.one, requests[0]))
    lab.one.agent.send({"type": "upgrade", "request": requests[0]})
    assert wait_for("the same answer", lambda: answers(lab.one, requests[0])[n_answers:]) == [master]


@pytest.mark.long
def test_standby_writes_its_dirty_pages_while_it_prepares(lab):
    def redo():
        return lab.two.sql("SELECT redo_lsn FROM pg_control_checkpoint()")

    for node in lab.nodes:
        node.sql("CHECKPOINT")
        lab.caught_up(lab.one, lab.two)
    before = redo()
    for _ in range(18):
        lab.one.sql("SELECT pg_logical_emit_message(true, 'x', 'x'); SELECT pg_switch_wal()")
    lab.caught_up(lab.one, lab.two)
    expect(ask(lab.two))
    assert redo() == before, "a dry run has made a restartpoint"
    request = begin(lab.two, "prepare")
    wait_for("its wait", lambda: any("dirty pages" in a.get("progress", "") for a in answers(lab.two, request)),
             STEP_SECONDS)
    expect(ask(lab.one, "prepare"))
    expect(end(lab.two, request))
    assert redo() != before
    lab.one.agent.send({"type": "upgrade"})
    wait_for("the prepared cluster to go", lambda: not os.path.exists(lab.one.scratch), STEP_SECONDS)


@pytest.mark.parametrize("request_, words", [
    ({"to": VERSION}, "is not newer"),
    ({"to": "18"}, "is not newer"),
    ({"to": 41}, "PostgreSQL 41 is not installed"),
    ({"action": "dance"}, "check, prepare, measure or remove")])
def test_impossible_request_is_refused(lab, request_, words):
    expect(ask(lab.two, **request_), ("refusal", words))


def test_programs_must_be_complete_and_fit(lab):
    with lab.replaced("pg_upgrade", None), lab.replaced("postgres", "echo 'postgres (PostgreSQL) 16.2'"):
        expect(ask(lab.two), ("refusal", "lacks pg_upgrade"), ("refusal", "is of version 16, not 18"))
        os.symlink(str(NEW), lab.dir + "/pg/17")
        with open(lab.bin_dir(NEW) + "/postgres", "a", encoding="ascii") as script:
            script.truncate(0)
            script.write("#!/bin/sh\necho 'postgres (PostgreSQL) 17.5'\n")
        expect(ask(lab.two, to=17), ("refusal", "lacks pg_upgrade"), ("refusal", "is 17.5", "install 17.6"))
        os.unlink(lab.dir + "/pg/17")


def reached(lab):
    """Waits until a replaced program has created this file."""
    path = Path(lab.dir, "reached")
    wait_for("the replaced program", path.exists, STEP_SECONDS)
    path.unlink()
    lab.scratch_servers = [str(pid) for pid in processes_in(lab.one.scratch, ["postgres"])]
    assert traces(lab.one)["segments"]


@pytest.mark.long
def test_next_agent_removes_what_a_killed_one_has_left(lab):
    """pg_ctl gives its server a session of its own, so that one outlives the job."""
    before = traces(lab.one)
    script = '"$real" "$@" || exit; case "$*" in *start) touch %s/reached; sleep 3600; esac' % lab.dir
    with lab.replaced("pg_ctl", script):
        begin(lab.one)
        reached(lab)
        lab.one.agent.kill()
    lab.one.start_agent().hold(1)
    wait_for("the same disk as before", lambda: traces(lab.one) == before)


def test_prepared_cluster_stays_until_the_request_is_withdrawn(lab):
    before = traces(lab.one)
    request = begin(lab.one, "prepare")
    answer = end(lab.one, request)
    control = Path(lab.one.scratch, "data/global/pg_control")
    prepared = control.read_bytes()
    lab.one.agent.end()
    lab.one.start_agent().hold(1)
    lab.one.agent.send({"type": "upgrade", "request": request})
    assert end(lab.one, request) == answer and control.read_bytes() == prepared
    lab.one.agent.send({"type": "upgrade"})
    wait_for("the same disk as before", lambda: traces(lab.one) == before)


def test_client_does_not_wait_for_the_dump_and_a_demotion_cancels_the_check(lab):
    """The first dump holds its lock for ever, and the second never gets that far."""
    one, before = lab.one, traces(lab.one)
    script = """cd %s
[ -e dumped ] && { rm dumped; touch reached; exec sleep 3600; }
touch dumped
exec %s/psql "$(echo "$1" | sed s/template1/postgres/)" -c 'BEGIN; TABLE t; SELECT pg_sleep(3600)'""" % (lab.dir, BIN)
    with lab.replaced("pg_dump", script):
        request = begin(one)
        wait_for("the dump's lock", lambda: one.sql(
            "SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass AND mode = 'AccessShareLock'") == "1",
            STEP_SECONDS)
        one.sql("TRUNCATE t")
        reached(lab)
        one.agent.run("demote", 1, mode="fast")
    expect(end(one, request), ("refusal", "cancelled by the step demote"))
    wait_for("the same disk as before", lambda: traces(one) == before)
    one.agent.hold(1)
    one.agent.run("restart", 1)


@pytest.mark.long
def test_clone_cancels_the_check(lab):
    with lab.replaced("initdb", "touch %s/begun; exec sleep 3600" % lab.dir):
        request = begin(lab.two)
        wait_for("initdb", Path(lab.dir, "begun").exists, STEP_SECONDS)
        lab.two.agent.run("clone", 1, primary=lab.one.member())
    expect(end(lab.two, request), ("refusal", "cancelled by the step clone"))
    wait_for("the end of the scratch directory", lambda: not os.path.exists(lab.two.scratch))


@pytest.mark.long
def test_findings_of_pg_upgrade_and_all_broken_objects_are_named(lab):
    lab.one.sql("CREATE DATABASE \"it's ö=x\"")
    lab.one.sql("CREATE TABLE hooks (f regproc); CREATE VIEW a AS SELECT buffers_backend FROM pg_stat_bgwriter;"
                "COMMENT ON VIEW a IS 'mine'; CREATE VIEW b AS SELECT max_dead_tuples FROM pg_stat_progress_vacuum",
                database="dbname='it\\'s ö=x'")
    lab.one.sql("SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
    expect(ask(lab.one, force=True), ("refusal", "pg_upgrade --check", "reg*", "public.hooks.f"),
           ("refusal", 'VIEW "public.a" in database it\'s ö=x', "buffers_backend"), ("refusal", 'VIEW "public.b"'),
           ("warning", "logical slot reader"))
    lab.one.sql("SELECT pg_drop_replication_slot('reader')")
    lab.one.sql("DROP DATABASE \"it's ö=x\"")


@pytest.mark.long
@pytest.mark.spoils_lab
def test_what_only_some_sessions_and_others_depend_on(lab):
    one = lab.one
    one.sql("CREATE DATABASE german TEMPLATE template0 ENCODING UTF8 LOCALE 'C' LOCALE_PROVIDER icu ICU_LOCALE 'de'")
    one.sql("CREATE TABLE words (id int, word text); CREATE INDEX late ON words (id) WHERE word > 'm';"
            "CREATE INDEX hashed ON words USING hash (word); CREATE INDEX plain ON words (id)", database="german")
    one.sql("CREATE ROLE app; ALTER ROLE app SET session_preload_libraries = auto_explain, old_snapshot;"
            "CREATE EXTENSION intagg; UPDATE pg_extension SET extname = 'gone' WHERE extname = 'intagg';"
            "CREATE SUBSCRIPTION idle CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)")
    one.sql("ALTER SYSTEM SET archive_command = 'true barman-wal-archive'")
    one.sql("SELECT pg_reload_conf()")
    command = [BIN + "/pg_receivewal", "-h", lab.dir, "-p", str(one.port), "-D", own_folder(lab.dir + "/received")]
    with subprocess.Popen(one.inside(*command), cwd="/") as receiver:
        try:
            wait_for("the receiver", lambda: one.sql("SELECT count(*) FROM pg_stat_replication"
                                                     " WHERE state = 'streaming'") == "2")
            answer = ask(one)
        finally:
            receiver.kill()
    icu = [("refusal", "public.late of database german", "with it: 1)")] * (icu_of(BIN) != icu_of(lab.bin_dir(NEW)))
    expect(answer, *icu, ("refusal", "session_preload_libraries", "old_snapshot"),
           ("warning", "lacks the extension gone"), ("warning", "ALTER SUBSCRIPTION idle REFRESH"),
           ("warning", "backup tool"), ("warning", "pg_receivewal receives WAL"))


@pytest.mark.long
@pytest.mark.spoils_lab
def test_disks_options_and_sizes_that_cannot_work(lab):
    one, two = lab.one, lab.two
    two.agent.run("demote", 1, mode="fast")
    expect(ask(two), ("warning", "its server does not run"))

    space = own_folder(one.data + "/inner")
    one.sql("CREATE TABLESPACE inner_ LOCATION '%s'" % space)
    one.sql("CREATE TABLESPACE closed LOCATION '%s'" % own_folder(lab.dir + "/closed"))
    os.chmod(lab.dir + "/closed", 0o500)
    own_settings(one, "max_locks_per_transaction = 10", "max_connections = 20", "include = '%s/both.conf'" % lab.dir)
    Path(lab.dir, "both.conf").write_text("data_directory = '%s'\n" % one.data, encoding="ascii")
    one.agent.run("demote", 1, mode="fast")
    one.agent.hold(1)
    one.agent.run("restart", 1)
    for first in range(0, 240, 40):
        one.sql("".join("CREATE TABLE t%d ();" % i for i in range(first, first + 40)))
    expect(ask(one), ("refusal", "/inner is inside the data directory"),
           ("refusal", "cannot write in the tablespace"), ("refusal", "raise max_locks_per_transaction"),
           ("refusal", "data_directory has a path of the old version", "both.conf"))

    two.agent.end()
    run("mount", "--bind", two.data, two.data)
    lab.disks.callback(run, "umount", two.data)
    two.start_agent(start_command=["/usr/bin/pg_ctlcluster", "15", "main", "start"])
    expect(ask(two), ("refusal", "is a mount point"), ("warning", "start_command names version 15"))


@pytest.mark.spoils_lab
def test_standby_without_checksums_or_room(lab):
    two = lab.two
    two.agent.run("demote", 1, mode="fast")
    run(*as_user(USER), BIN + "/pg_checksums", "--disable", two.data)
    top = os.path.dirname(two.data)
    os.rename(top, top + "-before")
    used = int(run("du", "-sm", "--apparent-size", top + "-before/data").split()[0])  # with the WAL of earlier tests
    run("mount", "-t", "tmpfs", "-o", "size=%dm,uid=%s" % (used + 64, USER), "small", own_folder(top))
    lab.disks.callback(run, "umount", top)
    run("cp", "-a", top + "-before/data", top)
    two.agent.run("rejoin", 1, primary=lab.one.member())
    two.agent.wait_status(streaming=True)
    expect(ask(two), ("refusal", "db1 has data checksums"), ("refusal", "free, and the upgrade needs about"),
           ("note", "not checked yet"))


def control(bin_dir, data):
    lines = run(bin_dir + "/pg_controldata", data).splitlines()
    return [line for line in lines if line.startswith(("Data page checksum", "Bytes per WAL", "wal_level"))]


@pytest.mark.long
@pytest.mark.parametrize("old, new, megabytes", [(15, 17, 4), (15, 18, 64), (17, 18, 1)])
def test_prepared_cluster_is_like_the_old_one(all_programs, w, old, new, megabytes):
    """pg_upgrade --check is the judge of locale and superuser. The rehearsal must stay out of the tablespace."""
    for version in (old, new):
        os.makedirs("%s/pg/%d" % (w.dir, version))
        os.symlink(all_programs[version], "%s/pg/%d/bin" % (w.dir, version))
    node, bin_dir, wal = w.nodes[0], "%s/pg/%d/bin" % (w.dir, old), own_folder(w.dir + "/disk") + "/wal"
    locale = ["-EUTF8", "--locale-provider=builtin", "--builtin-locale=C.UTF-8"] if old >= 17 else ["-ELATIN1"]
    run(*as_user(USER), bin_dir + "/initdb", "--no-sync", "--username=founder", "--locale=C", *locale,
        "--wal-segsize=%d" % megabytes, "--allow-group-access", "--waldir", wal, node.data)
    subprocess.run([*as_user(USER), bin_dir + "/postgres", "--single", "-D", node.data, "postgres"], check=True,
                   input=b"CREATE ROLE postgres SUPERUSER LOGIN", cwd="/", capture_output=True)
    with open(node.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("wal_level = logical\nshared_preload_libraries = pg_stat_statements\n")
    agent = node.start_agent(version=old, bin_dir=bin_dir)
    try:
        agent.run("bootstrap", 1, method="adopt")
        agent.hold(1)
        agent.run("promote", 1)
        node.sql("CREATE TABLESPACE far LOCATION '%s'" % own_folder(w.dir + "/far"))
        node.sql("CREATE DATABASE shop TABLESPACE far")
        node.sql("CREATE TABLE t (v text PRIMARY KEY) TABLESPACE far")
        node.sql("SELECT pg_create_logical_replication_slot('idle', 'pgoutput')")
        before = os.stat(w.dir + "/far").st_mtime_ns
        expect(ask(node, "prepare", to=new, force=True),
               ("warning", "slot idle", "nobody reads it" if old >= 17 else "only version 17"))
        built = node.data + ".failoverd-upgrade/data"
        assert control(all_programs[new], built) == control(bin_dir, node.data)
        assert os.stat(built).st_mode & 0o777 == 0o750 and os.stat(w.dir + "/far").st_mtime_ns == before
        assert os.path.dirname(os.readlink(built + "/pg_wal")) == os.path.dirname(wal)
        agent.send({"type": "upgrade"})
        wait_for("the end of the new pg_wal", lambda: os.listdir(w.dir + "/disk") == ["wal"])
    finally:
        agent.run("demote", 1, mode="fast")


class DebianNode(NumberedNode):
    """It has its own postgresql folders in /etc, /var/log and /var/run."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.etc, self.logs = (own_folder("%s/%s-%s" % (world.dir, name, what), 0o755) for what in ("etc", "logs"))

    def inside(self, *command):
        script = 'mount --bind "$0" /var/log/postgresql; mount --bind "$0" /var/run/postgresql; exec "$@"'
        return ["unshare", "-m", "sh", "-euc", script, self.logs, *super().inside(*command)]


class DebianLab(Lab):
    make_node = DebianNode


def texts(folder):
    return {str(path.relative_to(folder)): path.read_text() for path in Path(folder).rglob("*") if path.is_file()}


@pytest.mark.long
def test_debians_configuration_is_copied_and_corrected(new_programs, sandbox, build):
    with contextlib.closing(DebianLab(os.path.join(build, "failoverd-postgres"))) as lab:
        lab.install(VERSION, BIN)
        lab.install(NEW, new_programs)
        node = lab.nodes[0]
        old, new, new_data = Path(node.etc, "15/shop"), Path(node.etc, "18/shop"), lab.dir + "/db1/18/data"
        run(*node.inside("pg_createcluster", "--datadir", node.data, "--port", str(node.port), "15", "shop",
                         "-o", "ssl=off", "--", "--no-sync"))
        Path(node.data, "server.key").write_text("own", encoding="ascii")
        Path(lab.dir, "managed.conf").write_text("own.linked = '%s'\n" % node.data, encoding="ascii")
        (old / "conf.d/1.conf").symlink_to(lab.dir + "/managed.conf")
        (old / "conf.d/2.conf").write_text("own.stays = '/srv/15/shop %s-archive'\n" % node.data)
        agent = node.start_agent()
        agent.run("bootstrap", 1, method="adopt")
        agent.hold(1)
        agent.run("promote", 1)
        node.sql("ALTER SYSTEM SET work_mem = '7MB'")
        before = texts(old)

        run(*node.inside("sh", "-c", "cd /etc/postgresql; mkdir -p 18/shop; touch 18/shop/postgresql.conf"))
        expect(ask(node), ("refusal", "pg_dropcluster --stop 18 shop"))
        run("rm", "-r", str(new.parent))
        expect(ask(node, "prepare"))
        for phase in ("ready", "stop", "convert"):
            agent.run("upgrade", 1, phase=phase, upgrade=1, to=NEW, **{"from": VERSION})
            assert not new.exists()
        agent.run("upgrade", 1, phase="conclude", upgrade=1, versions=[VERSION, NEW], committed=True, linked=True)
        agent.run("restart", 1)
        try:
            wanted = {"cluster_name": "18/shop", "data_directory": new_data, "port": str(node.port), "work_mem": "7MB",
                      "hba_file": "/etc/postgresql/18/shop/pg_hba.conf", "own.linked": new_data,
                      "external_pid_file": "/var/run/postgresql/18-shop.pid",
                      "own.stays": "/srv/15/shop %s-archive" % node.data}
            assert {name: node.sql("SHOW " + name) for name in wanted} == wanted
        finally:
            agent.run("demote", 1, mode="fast")
        assert texts(old) == before and texts(new).keys() == before.keys()
        assert (new / "start.conf").read_text().endswith("\nmanual\n")
        assert Path(new_data, "server.key").read_text(encoding="ascii") == "own"
        assert "PostgreSQL 18" in Path(node.logs, "postgresql-18-shop.log").read_text(encoding="utf-8")


def icu_of(bin_dir):
    return re.findall(r"libicui18n\.so\.\d+", run("ldd", os.path.realpath(bin_dir + "/postgres")))[:1]


def test_words_that_the_new_version_stems_differently_are_found(lab):
    lab.one.sql("CREATE TABLE letters AS SELECT 'Schuelerinnen' AS german, 'running' AS english;"
                "CREATE INDEX changes ON letters USING gin (to_tsvector('german', german));"
                "CREATE INDEX stays ON letters USING gin (to_tsvector('english', english))")
    expect(ask(lab.one), ("refusal", "german_stem", "schuelerinnen", "public.changes"))
    lab.one.sql("DROP TABLE letters")


@pytest.mark.needs("pgbackrest")
@pytest.mark.spoils_lab
def test_all_mistakes_are_found_in_one_run(lab):
    one, two = lab.one, lab.two
    one.sql("ALTER SYSTEM SET archive_command = 'true pgbackrest archive-push'")
    one.sql("SELECT pg_reload_conf()")
    one.sql("CREATE DATABASE closed ALLOW_CONNECTIONS false")
    one.sql("CREATE DATABASE shop")
    one.sql("CREATE EXTENSION adminpack; CREATE EXTENSION pg_stat_statements;"
            "CREATE TABLE names (name text COLLATE \"de-x-icu\" PRIMARY KEY, remark text COLLATE \"sv-x-icu\")",
            database="shop")
    one.sql("CREATE VIEW timed AS SELECT checkpoints_timed FROM pg_stat_bgwriter;"
            "CREATE ROLE app; ALTER ROLE app IN DATABASE shop SET force_parallel_mode = on;"
            "CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false);"
            "ALTER SUBSCRIPTION feed ENABLE")
    one.sql("SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
    one.sql("BEGIN; INSERT INTO t VALUES (7); PREPARE TRANSACTION 'half'")
    one.sql("ALTER SYSTEM SET vacuum_defer_cleanup_age = 5")
    own_folder(own_folder("%s/db1/%d" % (lab.dir, NEW)) + "/data/somebody")
    lab.caught_up(one, two)
    own_settings(two, "promote_trigger_file = 'absent'", "shared_preload_libraries = 'auto_explain, old_snapshot'",
                 "recovery_min_apply_delay = '1h'",
                 "ssl = on", "ssl = off", "max_connections = 2", "max_connections = 100")  # wrong only on their own
    with open(two.data + "/failoverd.conf", "a", encoding="ascii") as file:
        file.write("db_user_namespace = off\n")
    two.sql("SELECT pg_reload_conf()")
    with open(two.data + "/pg_hba.conf", "a", encoding="ascii") as file:
        file.write("host all all 10.0.0.0/8 crypt\n")

    requests = [begin(node, "prepare") for node in lab.nodes]
    everywhere = [("refusal", "extension adminpack in database shop", "DROP EXTENSION adminpack")]
    if icu_of(BIN) != icu_of(lab.bin_dir(NEW)):
        everywhere += [("refusal", "ICU collation de", "public.names_pkey"), ("warning", "ICU collation sv")]
    expect(end(one, requests[0]), *everywhere,
           ("refusal", "/%d/data is in the way" % NEW),
           ("refusal", "logical slot reader", "--force"),
           ("refusal", "subscription feed", "ALTER SUBSCRIPTION feed DISABLE"),
           ("refusal", "ROLLBACK PREPARED 'half'"),
           ("refusal", "ALTER DATABASE closed ALLOW_CONNECTIONS true"),
           ("refusal", "ALTER SYSTEM RESET vacuum_defer_cleanup_age"),
           ("refusal", "ALTER ROLE app IN DATABASE shop RESET force_parallel_mode"),
           ("refusal", 'VIEW "public.timed" in database postgres', "checkpoints_timed does not exist"),
           ("note", "pgBackRest", "stanza-upgrade"),
           *[("refusal", "not know PostgreSQL 18")] * (run("pgbackrest", "version") < "pgBackRest 2.55"),
           ("note", "in database shop: ALTER EXTENSION pg_stat_statements UPDATE"))
    expect(end(two, requests[1]), *everywhere,
           ("refusal", "of %s/postgresql.conf" % two.data, "promote_trigger_file"),
           ("refusal", "db_user_namespace", "failoverctl settings"),
           ("refusal", "cannot preload old_snapshot"),
           ("refusal", "pg_hba.conf", '"crypt"'),
           ("note", "delayed by 1h"))
    assert not os.path.exists(one.scratch), "a refused upgrade keeps no cluster"
