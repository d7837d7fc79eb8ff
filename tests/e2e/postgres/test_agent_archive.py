"""WAL that a primary had not archived when it ended, and that its successor takes for archived: the archive gets it."""
import os
import pwd
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, VERSION, free_port
from expect import run, wait_for
from postgres.situations import own_folder

SEGMENT = re.compile(r"[0-9A-F]{24}$")
# One that refuses what it has, as PostgreSQL wants it; whatever is archived twice blocks it.
STRICT = ("while test -e {0}/slow; do sleep 0.1; done; test ! -e {0}/%f && test ! -e {0}/closed"
          " && cp %p {0}/%f.part && mv {0}/%f.part {0}/%f")


def archiving_pair(w):
    """A pair with one archive, that a backup was made for. Returns the archive, too."""
    archive = os.path.join(w.dir, "archive")
    os.mkdir(archive)
    shutil.chown(archive, USER, USER)
    one, a1, _ = w.primary()
    one.sql("ALTER SYSTEM SET archive_mode = 'on'")
    one.sql("ALTER SYSTEM SET archive_command = '%s'" % STRICT.format(archive))
    a1.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    a1.run("slots", 1)
    two = w.nodes[1]
    a2 = two.start_agent()
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    subprocess.run([BIN + "/pg_basebackup", "-D", w.dir + "/backup", "-h", w.dir, "-p", str(one.port), "-c", "fast",
                    "-X", "none"], user=USER, group=USER, extra_groups=[], check=True, cwd="/", capture_output=True)
    return one, a1, two, a2, archive


def write_segments(node, first, n):
    for i in range(first, first + n):
        node.sql("INSERT INTO t VALUES (%d)" % i)
        node.sql("SELECT pg_switch_wal()")


def waiting(node):
    return {name[:-6] for name in os.listdir(node.data + "/pg_wal/archive_status") if name.endswith(".ready")}


def unarchived(node):
    return {name for _, _, names in os.walk(node.state + "/unarchived") for name in names if SEGMENT.match(name)}


def switch_over(w, old, new, epoch):
    """Returns the files that @old had not archived when it stopped."""
    w.caught_up(old, new)
    old.agent.run("demote", epoch - 1, mode="fast")
    left = waiting(old)
    new.agent.hold(epoch)
    new.agent.run("promote", epoch)
    old.agent.run("rejoin", epoch, primary=new.member())
    return left


def ids(node):
    return node.sql("SELECT string_agg(id::text, ',' ORDER BY id) FROM t")


def archive_is_complete(w, archive, primary):
    """A server that has nothing but the backup and the archive comes to what @primary has."""
    primary.sql("INSERT INTO t VALUES (9999)")  # or the last segment may be an empty one
    last = primary.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")
    expected = ids(primary)
    primary.sql("SELECT pg_switch_wal()")
    wait_for("the last segment in the archive", lambda: os.path.exists(archive + "/" + last))
    data, port = w.dir + "/backup", free_port()
    with open(data + "/postgresql.auto.conf", "a") as f:
        f.write("restore_command = 'cp %s/%%f %%p'\narchive_mode = off\nport = %d\nlisten_addresses = ''\n"
                "recovery_target_timeline = 'latest'\nhot_standby = off\n" % (archive, port))
    with open(data + "/postgresql.conf", "a") as f:
        f.write("\nport = %d\nlisten_addresses = ''\nprimary_conninfo = ''\n" % port)
    for name in ("failoverd.replication.conf", "standby.signal"):
        if os.path.lexists(data + "/" + name):
            os.unlink(data + "/" + name)
    open(data + "/recovery.signal", "w").close()
    run = dict(user=USER, group=USER, extra_groups=[], cwd="/", text=True)
    pg_ctl = [BIN + "/pg_ctl", "-w", "-D", data, "-l", w.dir + "/backup.log"]
    subprocess.run(pg_ctl + ["-o", "-k " + w.dir, "start"], check=True, stdout=subprocess.DEVNULL, **run)
    try:
        found = wait_for("the end of recovery", lambda: subprocess.run(
            [BIN + "/psql", "-XqAt", "-h", w.dir, "-p", str(port), "-d", "postgres", "-c",
             "SELECT string_agg(id::text, ',' ORDER BY id) FROM t"], capture_output=True, **run).stdout, poll=0.1)
        with open(w.dir + "/backup.log") as f:
            assert found.strip() == expected, "%s, not %s, with %s:\n%s" % (
                found.strip(), expected, sorted(os.listdir(archive)), f.read())
    finally:
        subprocess.run(pg_ctl + ["-m", "immediate", "stop"], check=True, stdout=subprocess.DEVNULL, **run)


def test_switchover_with_a_slow_archive_leaves_no_hole(w):
    one, a1, two, a2, archive = archiving_pair(w)
    open(archive + "/slow", "w").close()
    write_segments(one, 1, 4)
    left = switch_over(w, one, two, 2)
    assert len(left) > 3, left
    wait_for("the files to be kept", lambda: not waiting(one))
    # The standby has no use for them any more.
    write_segments(two, 100, 2)
    two.sql("CHECKPOINT")
    w.caught_up(two, one)
    one.sql("CHECKPOINT")
    a1.kill()
    assert not left & set(os.listdir(archive))
    os.unlink(archive + "/slow")
    a1 = one.start_agent()
    wait_for("all of it in the archive", lambda: left <= set(os.listdir(archive)))
    archive_is_complete(w, archive, two)
    assert not unarchived(one)
    assert a1.status()["reason"] == "", a1.status()


def test_end_of_the_archiving_is_told_when_no_file_waits(w):
    """Files are added while archive_command works on the first ones."""
    one, a1, two, _, archive = archiving_pair(w)
    Path(archive, "slow").touch()
    write_segments(one, 1, 2)
    left = switch_over(w, one, two, 2)
    wait_for("the files to be kept", lambda: not waiting(one))
    wait_for("the command to wait", lambda: run("pgrep", "-f", archive + "/slow.*unarchived", check=False))
    folder = next(Path(one.state, "unarchived").iterdir())
    late = "0000000100000000000000F0"
    shutil.copy(folder / min(unarchived(one)), folder / late)
    shutil.chown(folder / late, USER)
    os.unlink(archive + "/slow")
    wait_for("the end", lambda: [m for m in a1.all("log") if "as the primary is archived" in m["text"]])
    assert not unarchived(one) and left | {late} <= set(os.listdir(archive))


def crash(w, copies):
    """The primary ends with WAL that was not archived, and some that nobody else has."""
    one, a1, two, a2, archive = archiving_pair(w)
    open(archive + "/closed", "w").close()
    write_segments(one, 1, 3)
    w.caught_up(one, two)
    a2.run("freeze", 1)
    write_segments(one, 1000, 3)
    a1.kill()
    pid = one.postmaster()
    w.signal(one.processes(), signal.SIGKILL)
    wait_for("the end of the server", lambda: not os.path.exists("/proc/%d" % pid) and not one.processes())
    left = waiting(one)
    a2.hold(2)
    a2.run("promote", 2)
    write_segments(two, 10, 2)
    a1 = one.start_agent(rejoin="clone" if copies else "rewind")
    a1.run("rejoin", 2, primary=two.member())
    a1.wait_status(state="running", role="standby", streaming=True)
    kept = unarchived(one)
    assert kept and kept < left, "%s of %s" % (kept, left)
    os.unlink(archive + "/closed")
    # The next try would come within a minute; a new agent begins with one.
    a1.kill()
    one.start_agent()
    wait_for("all of it in the archive", lambda: kept <= set(os.listdir(archive)))
    archive_is_complete(w, archive, two)
    assert not (left - kept) & set(os.listdir(archive)), "WAL that is not history is in the archive"


@pytest.mark.per_version
def test_crash_and_rewind_leave_no_hole_in_the_archive(w):
    crash(w, copies=False)


def test_crash_and_copy_leave_no_hole_in_the_archive(w):
    crash(w, copies=True)


def fill_disk_of_kept_wal(w, node):
    path = own_folder(node.state + "/unarchived")
    run("mount", "-t", "tmpfs", "-o", "mode=700,uid=%s,size=1m" % pwd.getpwnam(USER).pw_uid, "full", path)
    w.disks.callback(run, "umount", "-l", path)


@pytest.mark.parametrize("method", ["rewind", pytest.param("clone", marks=pytest.mark.long)])
def test_no_rejoin_destroys_wal_that_can_be_neither_kept_nor_archived(w, method):
    one, a1, two, a2, archive = archiving_pair(w)
    fill_disk_of_kept_wal(w, one)
    open(archive + "/closed", "w").close()
    write_segments(one, 1, 2)
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1000)")
    a1.run("demote", 1, mode="fast")
    left = waiting(one)
    a2.hold(2)
    a2.run("promote", 2)
    a2.run("checkpoint", 2)
    a1.send(one.hello(rejoin=method))
    error = a1.run("rejoin", 2, ok=False, primary=two.member())["error"]
    assert "would be lost: repair the archive, or make room" in error, error
    assert left <= waiting(one) and not a1.logged("rewinding to") and not a1.logged("copying ")
    os.unlink(archive + "/closed")
    a1.run("rejoin", 2, primary=two.member())
    archive_is_complete(w, archive, two)


@pytest.mark.skipif(VERSION < 15, reason="archive_library came with PostgreSQL 15")
@pytest.mark.per_version
def test_an_archive_library_gets_the_wal_of_a_former_primary(w):
    one, a1, two, a2, archive = archiving_pair(w)
    for node in (one, two):
        node.sql("ALTER SYSTEM SET archive_command = ''")
        node.sql("ALTER SYSTEM SET archive_library = basic_archive")
        with open(node.data + "/postgresql.conf", "a", encoding="ascii") as file:
            file.write("basic_archive.archive_directory = '%s'\n" % archive)
    os.chmod(archive, 0o500)
    for node in (one, two):
        node.sql("SELECT pg_reload_conf()")
    write_segments(one, 1, 2)
    left = switch_over(w, one, two, 2)
    wait_for("a warning", lambda: "archive_library failed: could not" in a1.status()["reason"])
    os.chmod(archive, 0o700)
    a1.kill()
    one.start_agent()
    wait_for("all of it in the archive", lambda: left <= set(os.listdir(archive)) and not unarchived(one))
    assert all(name.startswith("0000000") for name in os.listdir(archive)), os.listdir(archive)
    two.sql("SELECT pg_reload_conf()")  # wakes its archiver, which has failed too
    archive_is_complete(w, archive, two)


def test_archive_that_refuses_wal_of_a_former_primary_is_named(w):
    one, a1, two, a2, archive = archiving_pair(w)
    open(archive + "/closed", "w").close()
    write_segments(one, 1, 3)
    switch_over(w, one, two, 2)
    warning = "WAL files are waiting for the archive in " + one.state
    wait_for("a warning", lambda: warning in a1.status()["reason"])
    assert a1.status()["healthy"] and "archive_command failed" in a1.status()["reason"], a1.status()
    wait_for("its log line", lambda: [m for m in a1.logged("waiting for the archive") if m["level"] == "warning"])
    # Whoever is the primary again archives what it writes now by its server, and the rest by its agent.
    w.caught_up(two, one)
    a2.run("demote", 2, mode="fast")
    a1.hold(3)
    a1.run("promote", 3)
    os.unlink(archive + "/closed")
    a2.run("rejoin", 3, primary=one.member())
    write_segments(one, 20, 1)
    wait_for("no warning", lambda: a1.status()["reason"] == "" and not unarchived(one))
    wait_for("the end of the other's", lambda: not waiting(two) and not unarchived(two))
    archive_is_complete(w, archive, one)


@pytest.mark.long
def test_warning_has_the_error_and_ends_with_the_files(w):
    one, a1, two, a2, archive = archiving_pair(w)
    one.sql("ALTER SYSTEM SET archive_command = 'echo P00 ERROR: no repository; echo HINT: look;"
            " echo %%p >>%s/tries; false'" % archive)
    one.sql("SELECT pg_reload_conf()")
    write_segments(one, 1, 2)
    switch_over(w, one, two, 2)
    wait_for("a warning", lambda: "archive_command failed: no repository" in a1.status()["reason"])
    wait_for("the quick tries", lambda: Path(archive, "tries").read_text().count("unarchived") >= 3)
    shutil.rmtree(one.state + "/unarchived")
    wait_for("no warning", lambda: a1.status()["reason"] == "")


@pytest.mark.parametrize("n_switches", [0, 1])
def test_commits_in_a_partial_file_are_reported_as_lost(w, n_switches):
    """A primary that archives is promoted again after a crash, and so renames the last file of its timeline."""
    one, a1, two, a2, _ = archiving_pair(w)
    w.caught_up(one, two)
    a2.run("freeze", 1)
    a2.wait_status(frozen=True, streaming=False)
    write_segments(one, 1, n_switches)
    one.sql("INSERT INTO t VALUES (10)")
    os.kill(one.postmaster(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a2.hold(2)
    a2.run("promote", 2)
    a1.hold(3)
    a1.run("promote", 3)
    one.sql("INSERT INTO t VALUES (11)")
    assert any(name.endswith(".partial") for name in os.listdir(one.data + "/pg_wal"))
    a1.run("demote", 3, mode="fast")
    a1.run("rejoin", 4, primary=two.member())
    assert [m["tables"] for m in a1.all("lost")] == [{"postgres.public.t": 2 + n_switches}], a1.all("lost")
    assert not a1.logged("cannot save") and "incomplete" not in a1.all("lost")[0]
