"""Another database becomes the service's: a restored backup, an upgraded one, or the last standby."""
import glob
import os
import shutil
from pathlib import Path

import pytest

from expect import now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from pairlab import reported
from postgres.situations import own_folder
from synclab import configure, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")


@shared_lab
def lab(build):
    with Lab(build=build) as lab:
        yield lab.start_pair()


def as_postgres(node, *command, **options):
    return run(*node.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", *command),
               cwd=os.path.dirname(node.data_dir), timeout=300, **options)


def pg_ctl(node, *words):
    as_postgres(node, node.lab.bin + "/pg_ctl", "-D", node.data_dir, "-l", "/dev/null", *words)


def stop_in_a_pause(node):
    node.ctl("pause", SERVICE)
    wait_until_told(node, "paused", "status")
    pg_ctl(node, "stop")


def replace(path, *pairs):
    text = Path(path).read_text()
    for old, new in pairs:
        assert old in text, old
        text = text.replace(old, new)
    Path(path).write_text(text)


def rows(node):
    return node.sql("SELECT count(*) FROM ledger", check=False)


def archive_all(node):
    last = node.sql("SELECT pg_walfile_name(pg_switch_wal())")
    wait_for("the archive", lambda: node.sql("SELECT last_archived_wal FROM pg_stat_archiver") >= last, poll=0.1)


def archive_with(lab, command):
    for node in reversed(lab.wait_whole()):
        node.sql("ALTER SYSTEM SET archive_mode = on")
        node.sql("ALTER SYSTEM SET archive_command = '%s'" % command)
        node.ctl("restart", SERVICE)
    return lab.wait_whole()


def resume_is_refused(node, restored):
    wait_for("the restore to be seen", lambda: "restoring" in reported(node, restored).get("conditions", []), poll=0.1)
    assert "a backup is being restored on " + restored.name in node.ctl("resume", SERVICE, check=False)


@pytest.mark.own_lab
def test_a_restore_waits_at_its_target_and_then_takes_the_standby_along(lab):
    archive = own_folder(lab.dir + "/archive")
    master, standby = archive_with(lab, "cp %%p %s/%%f" % archive)
    as_postgres(master, lab.bin + "/pg_basebackup", "-h", master.socket_dir, "-c", "fast", "-N", "-D", "backup")
    for n in (1, 2):
        master.sql("INSERT INTO ledger VALUES (%d)" % n)
        master.sql("SELECT pg_create_restore_point('after %d')" % n)
    master.sql("DROP TABLE ledger")
    archive_all(master)
    assert "pause it first" in master.ctl("restore", SERVICE, check=False)

    stop_in_a_pause(master)
    wait_for("the stop to be seen", lambda: reported(standby, master).get("database") == "down", poll=0.1)
    shutil.rmtree(master.data_dir)
    resume_is_refused(standby, master)
    os.rename(os.path.dirname(master.data_dir) + "/backup", master.data_dir)
    settings = master.data_dir + "/postgresql.auto.conf"
    with open(settings, "a", encoding="ascii") as file:
        file.write("restore_command = 'cp %s/%%f %%p'\nrecovery_target_name = 'after 1'\n"
                   "recovery_target_action = promote\n" % archive)
    as_postgres(master, "touch", master.data_dir + "/recovery.signal")
    resume_is_refused(standby, master)

    assert "recovery has paused at" in master.ctl("restore", SERVICE)
    resume_is_refused(standby, master)
    assert (rows(master), master.is_primary(), master.has_address()) == ("1", False, False)
    assert "nothing to clone" in standby.ctl("clone", SERVICE, check=False)
    wait_until_told(standby, "has reached its recovery target", "status")
    assert "waits for its recovery" in master.ctl("bootstrap", SERVICE, "--adopt", "--yes", check=False)
    replace(settings, ("after 1", "after 2"))
    master.ctl("restore", SERVICE)
    assert "repeat with --yes" in run(*master.inside(master.build + "/failoverctl", "-c", master.conf, "restore",
                                                     SERVICE, "--open"), check=False, input="")
    master.ctl("restore", SERVICE, "--open", "--yes")
    master.sql("INSERT INTO ledger VALUES (3)")
    wait_for("the standby to follow", lambda: rows(standby) == "3", poll=0.1)
    assert lab.wait_whole()[0] is master
    history = wait_until_told(master, "transaction", "history", SERVICE)
    assert history.count("was restored from a backup on %s; ordered by" % master.name) == 1, history
    counts = master.ctl_json("status")["services"][0]["unacknowledged"]
    assert counts["losses"] + counts["doubts"] == 1, history


@pytest.mark.long
@pytest.mark.own_lab
def test_a_database_that_was_not_restored_is_not_opened(lab):
    master, _ = lab.wait_whole()
    stop_in_a_pause(master)
    wait_until_told(master, "is down", "status")
    wait_until_told(master, "restore failed: ", "restore", SERVICE)
    assert "no restore is waiting" in master.ctl("restore", SERVICE, "--open", "--yes", check=False)
    assert not master.postmaster() and "paused" in master.ctl("status", check=False)
    master.ctl("bootstrap", SERVICE, "--adopt", "--yes")
    assert master.is_primary()


@pytest.mark.own_lab
def test_no_other_start_opens_a_backup_that_has_a_target(lab):
    master, _ = lab.wait_whole()
    as_postgres(master, lab.bin + "/pg_basebackup", "-h", master.socket_dir, "-c", "fast", "-N", "-D", "backup")
    stop_in_a_pause(master)
    shutil.rmtree(master.data_dir)
    os.rename(os.path.dirname(master.data_dir) + "/backup", master.data_dir)
    with open(master.data_dir + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        file.write("restore_command = 'false'\nrecovery_target = immediate\n")
    as_postgres(master, "touch", master.data_dir + "/recovery.signal")
    pg_ctl(master, "start")
    wait_until_told(master, "has reached its recovery target", "status")
    lab.outlast_lease()
    assert not master.is_primary()

    pg_ctl(master, "stop")
    wait_for("the refusal", lambda: "failoverctl restore" in master.ctl("restart", SERVICE, check=False), poll=0.2)
    assert "immediate" in Path(master.data_dir, "postgresql.auto.conf").read_text()
    assert not master.postmaster()


@pytest.mark.long
@pytest.mark.own_lab
def test_resume_does_not_undo_a_restored_snapshot(lab):
    master, _ = lab.wait_whole()
    snapshot = master.data_dir + "-snapshot"
    stop_in_a_pause(master)
    run("cp", "-a", master.data_dir, snapshot)
    master.ctl("restart", SERVICE)
    master.sql("INSERT INTO ledger VALUES (1)")
    pg_ctl(master, "stop")
    wait_until_told(master, "on %s is down" % master.name, "status")
    master.ctl("resume", SERVICE, "--dry-run")

    shutil.rmtree(master.data_dir)
    os.rename(snapshot, master.data_dir)
    lab.outlast_lease()
    assert "is being restored" in master.ctl("resume", SERVICE, check=False)
    master.ctl("bootstrap", SERVICE, "--adopt", "--yes")
    wait_until_told(master, "is resumed", "resume", SERVICE)
    assert master.is_primary() and master.sql("SELECT count(*) FROM ledger") == "0"


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.needs("pgbackrest")
def test_pgbackrest_makes_a_standby_and_restores_to_a_time(lab):
    repository = own_folder(lab.dir + "/repository")
    tool = "%s --config=%s/conf --stanza=orders" % (shutil.which("pgbackrest"), repository)
    master, standby = lab.wait_whole()
    Path(repository, "conf").write_text(
        "[global]\nrepo1-path={0}\nlock-path={0}\nspool-path={0}/spool\nlog-level-file=off\n"
        "start-fast=y\ncompress-type=none\n[orders]\npg1-socket-path={1}\n".format(repository, master.socket_dir))

    def pgbackrest(*words):
        as_postgres(master, *tool.split(), "--pg1-path=" + master.data_dir, *words)

    # The nodes of a lab have different data directories, and both commands run in them.
    here = tool + ' --pg1-path="$PWD"'
    pgbackrest("stanza-create")
    archive_with(lab, here + " archive-push %p")
    pgbackrest("backup")
    master.sql("INSERT INTO ledger VALUES (1)")
    fetch = "restore_command=%s --pg1-path=%s archive-get %%f %%p" % (tool, standby.data_dir)
    command = '%s --pg1-path="$PGDATA" --type=standby --recovery-option="%s" restore' % (tool, fetch)
    replace(standby.conf, ("postgres {", "postgres { clone_command = '%s'" % command))
    standby.ctl("reload")
    told = standby.ctl("clone", SERVICE)
    assert "with clone_command" in told and "pg_basebackup" not in told, told
    wait_for("the row", lambda: rows(standby) == "1", poll=0.1)

    target = master.sql("SELECT now()")
    master.sql("INSERT INTO ledger VALUES (9)")  # recovery stops at this commit, before the DROP has its lock
    master.sql("DROP TABLE ledger")
    archive_all(master)
    stop_in_a_pause(master)
    pgbackrest("--delta", "--type=time", "--target=" + target, "--set=" + os.readlink(
        repository + "/backup/orders/latest"), "restore")
    print(master.ctl("restore", SERVICE))
    assert rows(master) == "1"
    print(master.ctl("restore", SERVICE, "--open", "--yes"))
    master.sql("INSERT INTO ledger VALUES (2)")
    wait_for("the standby to follow", lambda: rows(standby) == "2", poll=0.1)
    # The new history file begins with the backup's timeline, whose own one was never archived.
    wait_until_told(standby, "transactions lost", "lost", SERVICE)
    assert ": 2 transactions lost" in standby.ctl("lost", SERVICE, check=False)


def newer_programs(lab):
    """Between two databases of one version, pg_upgrade does the same work, and changes the system id too."""
    folder = os.environ.get("PG_BIN_NEW", lab.bin)
    return folder, run(folder + "/postgres", "-V").split()[2].split(".")[0]


@pytest.mark.long
@pytest.mark.own_lab
def test_an_upgraded_database_is_adopted_and_so_is_the_old_one_again(lab):
    configure(lab, ["replication = sync"])
    master, standby = lab.wait_whole()
    programs, version = newer_programs(lab)
    old = {node: Path(node.conf).read_text() for node in (master, standby)}
    writer = lab.write_by_address(patience_msec=2000)

    def use_new(node):
        replace(node.conf, (node.data_dir, node.data_dir + "-new"), (lab.bin, programs),
                ("version = " + lab.version, "version = " + version))

    def stop_master():
        master.stop()
        wait_until_told(lab.witness, "has no master", "status")
        wait_for("the database to shut down", lambda: not glob.glob(master.data_dir + "*/postmaster.pid"), poll=0.1)

    def adopt():
        master.start()
        wait_for("the free lease", lambda: all(words in master.ctl("status", check=False) for words in (
            "as %s sees it" % master.name, "has no master")), poll=0.2)
        master.ctl("bootstrap", SERVICE, "--adopt", "--yes")
        since, said = now(), master.ctl("status", check=False)
        wait_for("writes", lambda: writer.last_ack() > since, poll=0.1)
        return said

    wait_for("writes", writer.acks, poll=0.1)
    began = now()
    stop_in_a_pause(master)
    stop_master()
    Path(master.data_dir, "standby.signal").unlink()
    new = master.data_dir + "-new"
    as_postgres(master, programs + "/initdb", "-D", new, "-E", "UTF8", "--locale=C", "-k", "--no-sync")
    as_postgres(master, programs + "/pg_upgrade", "-N", "-b", lab.bin, "-d", master.data_dir, "-D", new)
    as_postgres(master, "cp", master.data_dir + "/pg_hba.conf", master.data_dir + "/failoverd.conf", new)
    use_new(master)
    assert "A failover to" not in adopt(), "status counts on a standby of the old database"
    assert not lab.missing(writer.acks())
    print("from %s to %s, writes paused for %.1f s" % (lab.version, version, writer.outage(began)))

    stop_master()
    Path(master.conf).write_text(old[master])
    adopt()
    master.ctl("resume", SERVICE)
    assert lab.wait_whole()[0] is master
    assert master.sql("SHOW data_directory") == master.data_dir

    stop_in_a_pause(master)
    stop_master()
    use_new(master)
    assert "A failover to" not in adopt(), "status counts on a standby of the old database"
    pg_ctl(standby, "stop")
    standby.stop()
    use_new(standby)
    standby.start()
    wait_until_told(standby, "as %s sees it" % standby.name, "status")
    standby.ctl("clone", SERVICE)
    standby.ctl("resume", SERVICE)
    lab.wait_whole()
    master.ctl("switchover", SERVICE)
    assert lab.wait_whole()[0].sql("SHOW data_directory") == standby.data_dir + "-new"

    master.ctl("switchover", SERVICE)
    lab.wait_whole()
    master.ctl("pause", SERVICE)
    for node in (master, standby):
        wait_until_told(node, "paused", "status")
    as_postgres(master, programs + "/pg_ctl", "-D", new, "stop")
    stop_master()
    Path(master.conf).write_text(old[master])
    adopt()
    as_postgres(standby, programs + "/pg_ctl", "-D", standby.data_dir + "-new", "stop")
    standby.stop()
    Path(standby.conf).write_text(old[standby])
    standby.start()
    master.ctl("resume", SERVICE)
    assert [node.sql("SHOW data_directory") for node in lab.wait_whole()] == [master.data_dir, standby.data_dir]


@pytest.mark.own_lab
@pytest.mark.parametrize("old_one_runs", [False, True])
def test_a_restart_with_another_data_dir_opens_nothing(lab, old_one_runs):
    master, _ = lab.wait_whole()
    other = master.data_dir + "-other"
    as_postgres(master, lab.bin + "/pg_basebackup", "-h", master.socket_dir, "-c", "fast", "-N", "-D", other)
    master.ctl("pause", SERVICE)
    wait_until_told(master, "paused", "status")
    if not old_one_runs:
        pg_ctl(master, "stop")
    master.stop()
    replace(master.conf, (master.data_dir, other))
    master.start()
    wait_for("the free lease", lambda: not master.is_primary() and all(
        words in master.ctl("status", check=False) for words in ("as %s sees it" % master.name, "has no master")),
        poll=0.2)
    assert os.path.exists(other + "/backup_label"), "a server was started there"
    assert not master.has_address()


@pytest.mark.long
@pytest.mark.own_lab
def test_the_last_standby_becomes_the_master_of_a_cluster_of_its_own(lab):
    master, left = lab.wait_whole()
    master.sql("INSERT INTO ledger VALUES (1)")
    wait_for("the row", lambda: rows(left) == "1", poll=0.1)
    lab.witness.die()
    master.die()
    left.stop()
    os.rename(left.dir + "/lib", left.dir + "/lib.away")
    lines = Path(left.conf).read_text().splitlines(keepends=True)
    Path(left.conf).write_text("".join(line for line in lines if "member " not in line or left.name in line))
    left.start()
    wait_until_told(left, "repeat with --adopt --yes", "bootstrap", SERVICE, "--adopt")
    assert not left.is_primary()
    left.ctl("bootstrap", SERVICE, "--adopt", "--yes")
    left.sql("INSERT INTO ledger VALUES (2)")
    assert rows(left) == "2" and left.has_address()
