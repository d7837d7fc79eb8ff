"""The end of a major upgrade on one node, forward or back: its paths, the work afterwards, and the old files."""
import contextlib
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from agents import BIN, STEP_SECONDS, ask
from expect import run, wait_for
from postgres.converting import Converting, ConvertingNode
from postgres.situations import own_folder
from postgreses import programs

LARGE = "CREATE TABLE %s WITH (autovacuum_enabled = off) AS SELECT n, md5(n::text) FROM generate_series(1, 150000) n"


class ConcludingNode(ConvertingNode):
    """db1's data directory has the version in its path. That of db-2 has the number only by accident."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self.home = Path(self.data).parent
        parent = self.home / ("15" if name == "db1" else "rack15")
        self.data = self.configured = own_folder(str(parent), 0o755) + "/data"
        self.wrapper = []

    def hello(self, **config):
        return super().hello(**{"data_dir": self.configured, "version": 15, "bin_dir": self.world.bin_of(15), **config})

    def inside(self, *command):
        return [*self.wrapper, *super().inside(*command)]

    def restart_agent(self, **config):
        self.agent.kill()
        self.start_agent(**config)
        return wait_for("a status", self.agent.status)

    def conclude(self, versions=(15, 18), linked=True, ok=True):
        number = self.agent.begin("upgrade", self.world.epoch, phase="conclude", upgrade=self.world.number,
                                  versions=versions, committed=len(versions) > 1, linked=linked)
        done = self.agent.done(number)
        assert ok is None or done["ok"] == ok, done
        self.data = self.agent.status().get("installation", {}).get("data_dir", self.configured)
        return done

    def request(self, action, force=False):
        number = next(self.world.requests)
        self.agent.send({"type": "upgrade",
                         "request": {"id": number, "action": action, "to": self.world.new, "force": force}})
        return wait_for("the answer", lambda: [m["answer"] for m in self.agent.all("upgrade") if m["answer"]["done"]
                                               and m["answer"]["id"] == number], STEP_SECONDS)[0]

    def finding(self, code):
        return next((f for f in self.agent.status()["findings"] if f["code"] == code), None)

    def starts_by_hand(self, version, data):
        """Whether the server gets as far as opening its port. It is stopped again."""
        pg_ctl = self.inside(self.world.bin_of(version) + "/pg_ctl", "-D", str(data), "-l", self.state + "/by-hand.log")
        subprocess.run([*pg_ctl, "start"], cwd="/", capture_output=True, timeout=STEP_SECONDS, check=False)
        return subprocess.run([*pg_ctl, "stop"], cwd="/", capture_output=True, check=False).returncode == 0

    def tree(self):
        return {str(path.relative_to(self.home)): path.is_symlink() and os.readlink(path)
                for path in self.home.rglob("*") if not path.name.endswith((".log", ".failoverd"))}

    def slots(self):
        return self.sql("SELECT string_agg(slot_name || ' ' || (restart_lsn IS NOT NULL), ', ' ORDER BY slot_name)"
                        " FROM pg_replication_slots")


class Concluding(Converting):
    make_node = ConcludingNode

    def convert(self, links=True):
        self.stop()
        if links:
            self.phase("settle")
        self.phase("convert")
        if links:
            self.link()

    def upgrade(self, versions=(15, 18)):
        self.convert()
        for node in self.nodes:
            node.conclude(versions)
        self.serve()

    def serve(self):
        self.one.agent.hold(self.epoch)
        self.one.agent.run("restart", self.epoch)
        self.two.agent.run("rejoin", self.epoch, primary=self.one.member())
        self.number, self.last = self.number + 1, {}

    def spread(self):
        """Gives both nodes a tablespace and a pg_wal outside of the data directory."""
        for node in self.nodes:
            node.sql("ALTER SYSTEM SET allow_in_place_tablespaces = on")
            node.sql("SELECT pg_reload_conf()")
        wait_for("the tablespace", lambda: self.one.sql("CREATE TABLESPACE space LOCATION ''", ok=False) is not None)
        self.caught_up(self.one, self.two)
        for node in self.nodes:
            node.move_away("pg_tblspc/" + node.sql("SELECT oid FROM pg_tablespace WHERE spcname = 'space'"), "space")
            node.move_away("pg_wal", "wal")
        self.one.sql("CREATE TABLE placed TABLESPACE space AS SELECT generate_series(1, 1000) n")

    def archive_with(self, command):
        self.one.sql("ALTER SYSTEM SET archive_mode = on")
        self.one.sql("ALTER SYSTEM SET archive_command = $$%s$$" % command)
        self.one.agent.run("demote", self.epoch, mode="fast")
        self.one.agent.hold(self.epoch)
        self.one.agent.run("restart", self.epoch)
        self.two.agent.run("rejoin", self.epoch, primary=self.one.member())


@pytest.fixture(scope="session")
def postgreses():
    """Nothing can be downloaded from within a sandbox."""
    return {version: programs(version) for version in (15, 17, 18)}


@pytest.fixture
def w(request, postgreses, sandbox, build):
    if postgreses[15] != BIN:
        pytest.skip("the nodes begin with the usual version, which must be 15")
    with contextlib.closing(Concluding(os.path.join(build, "failoverd-postgres"), postgreses, 15,
                                       getattr(request, "param", 18))) as world:
        yield world


def used_by(folder):
    return int(run("du", "-sB1", str(folder)).split()[0])


def test_both_nodes_move_to_the_new_version_and_the_old_files_go_on_request(w):
    one, a1, two, a2 = w.pair()
    w.spread()
    one.sql(LARGE % "large")
    one.sql("SELECT pg_create_physical_replication_slot('backup', true), pg_create_physical_replication_slot('idle')")
    two.sql("SELECT pg_create_physical_replication_slot('local', true)")
    wait_for("the copy of the slot", lambda: "backup true" in two.slots())
    w.convert()
    assert (a1.status()["state"], a1.status()["upgrade"], a1.status()["upgrade_phase"]) == ("down", 1, "convert")
    assert "upgrade" in a1.run("restart", 1, ok=False)["error"] and "upgrade" in a2.run("start", 1, ok=False)["error"]
    kept = {one: Path(one.data), two: Path(two.data + ".pg15")}
    for node in w.nodes * 2:
        node.conclude()
        status = node.agent.status()
        assert (status["state"], status["version"], status.get("upgrade")) == ("down", 180000, None)
        assert Path(node.data, "standby.signal").exists() and not node.starts_by_hand(15, kept[node])
    assert (one.data, two.data) == (str(one.home / "18/data"), two.configured)
    a2.hold(1)
    assert "standby" in a2.run("restart", 1, ok=False)["error"]
    a2.send({"type": "release", "epoch": 1})
    a1.run("restart", 1)
    assert one.slots().startswith("backup true, failoverd_db_2") and one.slots().endswith("true, idle false")
    a2.run("start", 1)
    assert "local true" in two.slots()
    a2.run("rejoin", 1, primary=one.member())
    assert len(a2.logged("copying db1")) == 1
    one.sql("SELECT pg_drop_replication_slot('backup')")
    wait_for("the copy to follow its original", lambda: "backup" not in two.slots())

    for node in w.nodes:
        assert wait_for("the note", lambda node=node: node.finding("old_files"))["note"]
        disk = Path(node.configured).parent
        paths = node.request("measure")["paths"]
        assert paths == [str(next(disk.glob("space.failoverd-pg15/PG_15_*"))), str(disk / "wal"), str(kept[node])]
        spare = sum(map(used_by, paths))
        shared = int(one.sql("SELECT pg_relation_size('large')"))
        assert spare - shared - (1 << 20) < node.request("remove")["bytes"] <= spare - shared
        assert not any(map(os.path.exists, paths)) and node.request("measure")["paths"] == []
        wait_for("the note to go", lambda node=node: not node.finding("old_files"))
    one.sql("INSERT INTO placed VALUES (0)")
    w.check_equal()

    # With the old configuration, the new one, and one without versions.
    for config in {}, {"data_dir": one.data, "version": 18}, {"version": None, "bin_dir": None}:
        one.restart_agent(**config)
        status = one.agent.wait_status(state="running", role="primary")
        assert status["installation"]["bin_dir"] == w.bin_of(18) and status["version"] // 10000 == 18
    assert not [line for line in ask(one, "preflight") if line.get("verdict") == "missing"]


@pytest.mark.parametrize("has_programs", [True, pytest.param(False, marks=pytest.mark.long)])
def test_a_standby_that_is_not_linked_is_cloned_with_its_own_files(w, has_programs):
    one, _, two, _ = w.pair()
    two.move_away("pg_wal", "wal")
    two.sql("ALTER SYSTEM SET work_mem = '7MB'")
    w.convert(links=False)
    one.conclude()
    one.agent.run("restart", 1)
    if not has_programs:
        os.rename(w.bin_of(18), w.bin_of(18) + "-away")
        two.conclude(linked=False, ok=False)
        assert w.bin_of(18) + "/postgres is missing" in two.finding("upgrade")["text"] and not two.processes()
        two.restart_agent()
        two.agent.run("start", 1, ok=False)
        os.rename(w.bin_of(18) + "-away", w.bin_of(18))
    two.conclude(linked=False)
    assert two.agent.status()["state"] == "absent" and not two.processes()
    assert not two.starts_by_hand(15, two.data + ".pg15")
    two.restart_agent(clone_command="touch %s/restored" % two.home)
    assert "no other data" in two.request("remove")["findings"][0]["text"]
    two.agent.run("clone", 1, primary=one.member())
    assert two.sql("SHOW work_mem") == "7MB" and not (two.home / "restored").exists()
    assert sorted(os.listdir(Path(two.data).parent)) == ["data", "data.pg15", "wal", "wal-pg18"]
    assert os.readlink(two.data + "/pg_wal").endswith("/wal-pg18")
    two.request("remove")
    w.check_equal()


def test_a_new_node_with_the_old_configuration_learns_the_paths(w):
    one = w.one
    one.start_agent(start_command=["/usr/bin/pg_ctlcluster", "15", "main", "start"])
    assert one.agent.wait_status(state="absent")["version"] == 150000
    one.conclude((15, 17, 18), linked=False)
    assert one.agent.status()["version"] == 180000 and one.data == str(one.home / "18/data")
    assert one.finding("old_commands")
    one.restart_agent(start_command=["/bin/false"])
    one.agent.run("bootstrap", 1, method="initdb")
    one.agent.run("start", 1)
    assert one.agent.logged("starting it directly") and one.sql("SHOW data_directory") == one.data
    assert one.request("measure")["paths"] == []


@pytest.mark.long
def test_going_back_leaves_nothing_and_lets_a_running_server_run(w):
    one, a1, two, _ = w.pair()
    w.spread()
    pids = one.postmaster(), two.postmaster()
    for node in w.nodes:
        node.conclude([15])
    assert (one.postmaster(), two.postmaster()) == pids
    w.convert()
    for node in w.nodes:
        node.restart_agent()
        node.conclude([15])
        assert not [name for name in node.tree() if "PG_18" in name or "failoverd-upgrade" in name or "pg18" in name]
    assert one.starts_by_hand(15, one.data) and "shut down in recovery" in run(BIN + "/pg_controldata", one.data)
    one.agent.hold(1)
    one.agent.run("promote", 1)
    two.agent.run("rejoin", 1, primary=one.member())
    assert one.sql("SELECT count(*) FROM placed") == two.sql("SELECT count(*) FROM placed") == "1000"
    assert a1.status()["version"] // 10000 == 15


@pytest.mark.needs("strace")
@pytest.mark.parametrize("versions, linked", [pytest.param((15, 18), True, id="forward"),
                                              pytest.param((15, 18), False, id="unlinked", marks=pytest.mark.long),
                                              pytest.param((15,), False, id="back", marks=pytest.mark.long)])
def test_a_kill_after_any_change_of_a_file_is_made_good(w, versions, linked):
    """Each change is followed by an fsync(). No server runs, so hard links are a snapshot."""
    one, _, two, _ = w.pair()
    w.spread()
    w.convert()
    for node in w.nodes:
        snapshot = str(node.home) + "-snapshot"
        node.agent.kill()
        if node is one:
            w.kill_servers()
        run("cp", "-al", str(node.home), snapshot)
        node.restart_agent()
        node.conclude(versions, linked)
        wanted, status = node.tree(), node.agent.status()
        for n in range(1, 200):
            node.agent.kill()
            shutil.rmtree(node.home)
            run("cp", "-al", snapshot, str(node.home))
            node.wrapper = ["strace", "-Dfqq", "-o/dev/null", "-etrace=fsync",
                            "-einject=fsync:signal=KILL:when=%d" % n]
            node.restart_agent()
            node.wrapper = []
            done = node.conclude(versions, linked, ok=None)
            if done["ok"]:
                break
            assert "signal 9" in done["error"], n
            node.restart_agent()
            node.conclude(versions, linked)
            assert node.tree() == wanted, n
            assert all(node.agent.status().get(key) == status.get(key)
                       for key in ("state", "version", "system_id", "installation", "upgrade")), n
        assert 3 < n < 199
        node.restart_agent()
    if linked or len(versions) == 1:
        w.serve()
        assert one.sql("SELECT count(*) FROM placed") == two.sql("SELECT count(*) FROM placed") == "1000"


def bounds(node, table):
    """A column's histogram has one more than the target of its statistics."""
    return node.sql("SELECT cardinality(histogram_bounds) FROM pg_stats"
                    " WHERE tablename = '%s' AND attname = 'n'" % table)


@pytest.mark.long
@pytest.mark.parametrize("w", [17], indirect=True)
def test_the_next_master_finishes_the_statistics_and_a_second_upgrade_keeps_them(w):
    one, a1, two, a2 = w.pair()
    one.sql(LARGE % "large")
    # ANALYZE calls the function of an index. On db1 it never returns from the full pass, which begins with this table.
    one.sql(LARGE % "largest" + "; INSERT INTO largest SELECT generate_series(-9999, 0)")
    one.sql("CREATE FUNCTION waits(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN"
            " WHILE current_query() ~ '^ANALYZE +public' AND current_setting('port') = '%d' LOOP"
            " PERFORM pg_sleep(0.1); END LOOP; RETURN $1; END $$;"
            " CREATE INDEX ON largest (public.waits(n))" % one.port)
    one.sql("CREATE TABLE small WITH (autovacuum_enabled = off) AS SELECT generate_series(0, 200) n")
    w.convert()
    for node in w.nodes:
        node.conclude((15, 17))
    w.serve()
    wait_for("the stuck ANALYZE", lambda: one.sql(
        "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query ~ '^ANALYZE'"))
    assert one.finding("statistics")["note"] and bounds(one, "large") == "2" and not bounds(one, "small")
    w.caught_up(one, two)
    a1.run("demote", 1, mode="fast")
    w.epoch, w.one, w.two = 2, two, one
    a2.hold(2)
    a2.run("promote", 2)
    wait_for("the statistics", lambda: a2.logged("all tables have statistics"))
    assert [bounds(two, table) for table in ("large", "largest", "small")] == ["101"] * 3
    assert not two.sql("SELECT setconfig FROM pg_db_role_setting WHERE setconfig::text ~ 'coarse'")

    a1.run("rejoin", 2, primary=two.member())
    two.sql("DROP TABLE largest; SET default_statistics_target = 300; ANALYZE large")
    w.old, w.new = 17, 18
    os.symlink(w.postgreses[18], own_folder(os.path.dirname(w.bin_of(18)), 0o755) + "/bin")
    w.upgrade((15, 17, 18))
    wait_for("the statistics", lambda: len(a2.logged("all tables have statistics")) == 2)
    assert bounds(two, "large") == "301"
    assert one.restart_agent()["installation"]["data_dir"] == str(one.home / "18/data")
    assert one.request("remove")["paths"] == [str(one.home / version / "data") for version in ("15", "17")]
    assert sorted(os.listdir(one.home)) == ["18", "state"]


@pytest.mark.long
def test_files_in_use_stay_and_an_operator_can_go_back_by_hand(w):
    one, a1, _, _ = w.pair()
    backup = str(one.home / "backup")
    run(*one.inside(BIN + "/pg_basebackup", "-h", w.dir, "-p", str(one.port), "-c", "fast", "-D", backup), cwd="/")
    w.upgrade()
    one.sql("ALTER SYSTEM SET ssl_ca_file = '%s/PG_VERSION'" % one.configured)
    assert "move it out first" in one.request("remove")["findings"][0]["text"]
    assert Path(one.configured, "base").exists()

    a1.run("demote", 1, mode="fast")
    os.rename(one.data, one.data + "-abandoned")
    shutil.rmtree(one.configured)
    os.rename(backup, one.configured)
    one.data = one.configured
    assert "installation" not in one.restart_agent()
    assert one.request("remove")["paths"] == []
    one.agent.run("start", 1)
    assert one.agent.wait_status(state="running")["version"] // 10000 == 15
    assert [i["version"] for i in json.loads(Path(one.state, "installations").read_text(encoding="ascii"))] == [15]


@pytest.mark.long
def test_archiving_goes_on_and_pgbackrest_is_told_of_the_new_version(w):
    """A script stands in for pgBackRest, since Debian's knows no version after 15."""
    one, _, _, _ = w.pair()
    archive, tool = Path(own_folder(w.dir + "/archive")), Path(w.dir, "pgbackrest")
    tool.write_text('''#!/bin/sh
for last; do :; done
case "$*" in
*stanza-upgrade) echo "$PGBACKREST_PG1_PATH $*" >%s/told ;;
*) test ! -e %s/"${last##*/}" && cp "$last" %s ;;
esac
''' % (archive, archive, archive), encoding="ascii")
    tool.chmod(0o755)
    conf = archive / "conf"
    conf.write_text("[orders]\npg1-path = %s/\n" % one.data, encoding="ascii")
    w.archive_with("true && %s --config %s --stanza=orders --archive-async archive-push %%p" % (tool, conf))
    w.upgrade()
    assert "pg1-path=" + one.data in wait_for("the note", lambda: one.finding("backup_path"))["text"]
    wait_for("the upgrade of the stanza", lambda: one.agent.logged("it needs a full backup"))
    assert (archive / "told").read_text() == "%s --config=%s --stanza=orders stanza-upgrade\n" % (one.data, conf)
    one.sql("INSERT INTO t VALUES (1)")
    wait_for("the archived WAL", (archive / one.sql("SELECT pg_walfile_name(pg_switch_wal())")).exists)
    assert one.sql("SELECT failed_count FROM pg_stat_archiver") == "0"
    assert one.request("measure")["findings"] == []


def test_old_files_with_wal_that_the_archive_lacks_are_removed_only_by_force(w):
    """The standby has an archive of its own."""
    def levels(node, action, force=False):
        return [finding["level"] for finding in node.request(action, force)["findings"]]

    one, _, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET archive_mode = always")
    two.sql("ALTER SYSTEM SET archive_command = 'false'")
    a2.run("demote", 1, mode="fast")
    w.archive_with("false")
    first = one.sql("INSERT INTO t VALUES (1) RETURNING pg_walfile_name(pg_current_wal_insert_lsn())")
    one.sql("SELECT pg_switch_wal()")
    last = one.sql("INSERT INTO t VALUES (2) RETURNING pg_walfile_name(pg_current_wal_insert_lsn())")
    wal = Path(one.data, "pg_wal")
    w.upgrade()
    for node in one, two:
        assert levels(node, "measure") == levels(node, "remove") == ["refusal"]
    assert str(wal) in one.request("remove")["findings"][0]["text"] and (wal / last).exists()

    for name, expected in (last, ["refusal"]), (first, []):
        for ready in wal.glob("archive_status/*.ready"):
            if ready.stem == name or name == first and ready.stem < first:
                ready.rename(ready.with_suffix(".done"))
        assert levels(one, "measure") == expected
    assert list(wal.glob("archive_status/*.ready")), "pg_upgrade's own WAL needs no archive"
    assert levels(one, "remove") == [] and not wal.exists()
    assert levels(two, "measure", force=True) == ["warning"]
    assert levels(two, "remove", force=True) == [] and two.request("measure")["paths"] == []


def make_debians(node):
    """Moves the stopped server's configuration to the node's own /etc/postgresql."""
    node.etc = own_folder(str(node.home / "etc"), 0o755)
    folder = Path(own_folder(own_folder(node.etc + "/15", 0o755) + "/main", 0o755))
    for name in "postgresql.conf", "pg_hba.conf", "pg_ident.conf":
        Path(node.data, name).rename(folder / name)
    conf = folder / "postgresql.conf"
    conf.write_text("data_directory = '%s'\nhba_file = '/etc/postgresql/15/main/pg_hba.conf'\n%s" % (
        node.data, conf.read_text().replace("= 'failoverd.", "= '%s/failoverd." % node.data)))
    node.wrapper = ["unshare", "-m", "sh", "-euc", 'mount --bind "$0" /var/log/postgresql; exec "$@"',
                    own_folder(str(node.home / "log"))]


@pytest.mark.long
@pytest.mark.needs("postgresql-common")
def test_debians_old_cluster_leads_to_none_of_the_new_files_and_goes_on_request(w):
    """db-2 is not linked, its data directory keeps its name, and its new WAL can only go into the old one's folder."""
    one, _, two, _ = w.pair()
    for node in w.nodes:
        node.agent.run("demote", 1, mode="fast")
        make_debians(node)
        node.restart_agent()
    Path(w.dir, "disk").mkdir()
    wal = Path(two.data, "pg_wal").rename(w.dir + "/disk/wal")
    Path(two.data, "pg_wal").symlink_to(wal)
    (wal / "notes").touch()
    w.serve()
    w.convert(links=False)
    one.conclude()
    one.agent.run("restart", 1)
    two.conclude(linked=False)
    two.agent.run("clone", 1, primary=one.member())
    assert os.readlink(two.data + "/pg_wal") == str(wal / "pg18") and not os.path.lexists(two.data + ".pg15/pg_wal")

    def clusters(node):
        listed = json.loads(run(*node.inside("pg_lsclusters", "--json"), cwd="/"))
        return [(str(c["version"]), c["pgdata"], c["start"]) for c in listed]

    for node, kept in (one, one.configured), (two, two.data + ".pg15"):
        assert node.sql("SHOW config_file") == "/etc/postgresql/18/main/postgresql.conf"
        assert clusters(node) == [("15", kept, "manual"), ("18", node.data, "manual")]
        assert "/etc/postgresql/15/main" in node.request("remove")["paths"]
        assert clusters(node) == [("18", node.data, "manual")] and os.listdir(node.etc) == ["18"]
    assert sorted(os.listdir(wal)) == ["notes", "pg18"]
    one.sql("INSERT INTO t VALUES (1)")
    w.check_equal()
