"""Copies and rewinds where they are hard: disks of their own, full ones, and causes that no copy can mend."""
import contextlib
import glob
import os
import shutil
import subprocess

import pytest

from agents import BIN, USER
from expect import run
from postgres.situations import copies, diverged, follows, own_folder


def mount_disk(w, path, size="400m"):
    """A disk at @path, until the servers have ended."""
    run("mount", "-t", "tmpfs", "-o", "mode=700,uid=%s,gid=%s,size=%s" % (USER, USER, size), "disk", path)
    w.disks.callback(run, "umount", "-l", path)


def see_own(node, path):
    """What @node finds at @path belongs to it alone. Returns where that really is."""
    own = own_folder(os.path.join(node.world.dir, node.name, "disk"), 0o755)
    inside = node.inside

    def mounted(*command):
        return ["unshare", "-m", "sh", "-euc", 'mount --bind "$0" "$1"; shift; exec "$@"', own, path, *inside(*command)]
    node.inside = mounted
    return own


def leftovers(*places):
    return [path for place in places for path in glob.glob(place + "/**/failoverd-copy.*", recursive=True)]


@pytest.mark.long
def test_tablespaces_are_copied_again_and_again(w):
    disk = own_folder(os.path.join(w.dir, "disk"), 0o755)
    own = [own_folder(see_own(node, disk) + "/a=b") for node in w.nodes]
    one, a1, _ = w.primary()
    one.sql("CREATE TABLESPACE fast LOCATION '%s/a=b'" % disk)
    one.sql("CREATE TABLE quick TABLESPACE fast AS SELECT generate_series(1, 1000) AS n")
    two = w.nodes[1]
    a2 = two.start_agent()
    a2.wait_status(state="absent")
    for number in (1, 2, 3):
        a2.run("clone", 1, primary=one.member())
        follows(w, one, two, number)
        assert two.sql("SELECT count(*) FROM quick") == "1000"
        assert two.sql("SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'fast'") == disk + "/a=b"
        assert not leftovers(*own, two.data)
    # What was replaced is whole, and apart from what is there now.
    for kept, suffix in ((".old", ".failoverd-old"), (".old-1", ".failoverd-old-2")):
        link, = glob.glob(two.data + kept + "/pg_tblspc/*")
        assert os.readlink(link) == disk + "/a=b" + suffix and os.listdir(own[1] + suffix)
    a2.end()
    a2 = two.start_agent(keep_diverged=False)
    a2.run("clone", 1, primary=one.member())
    follows(w, one, two, 4)
    assert not leftovers(*own, two.data)


def test_tablespace_that_cannot_be_made_is_told_before_anything_is_closed(w):
    disk = own_folder(os.path.join(w.dir, "disk"), 0o755)
    own = [see_own(node, disk) for node in w.nodes]
    one, _, two, a2 = w.pair()
    shutil.chown(own[1], "root", "root")
    own_folder(own[0] + "/fast")
    a2.run("freeze", 1)
    before = two.postmaster()
    one.sql("CREATE TABLESPACE fast LOCATION '%s/fast'" % disk)
    done = a2.run("clone", 1, ok=False, primary=one.member())
    assert "tablespace fast" in done["error"] and "install -d -o postgres" in done["error"], done
    assert two.postmaster() == before


def test_mount_point_and_the_disk_of_the_wal_stay(w):
    two = w.nodes[1]
    mount_disk(w, own_folder(two.data))
    os.mkdir(two.data + "/lost+found")
    wal = own_folder(os.path.join(w.dir, two.name, "wal"))
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    subprocess.run(["sh", "-ec", 'cp -a "$0"/pg_wal/. "$1"; rm -r "$0/pg_wal"; ln -s "$1" "$0/pg_wal"', two.data, wal],
                   check=True)
    shutil.chown(wal, USER, USER)
    for number in (1, 2):
        a2.run("clone", 1, primary=one.member())
        follows(w, one, two, number)
        assert os.path.ismount(two.data) and os.readlink(two.data + "/pg_wal") == wal
        assert glob.glob(wal + "/0*") and os.path.exists(two.data + "/lost+found")
        assert not leftovers(wal, two.data)
    # The power failed when all of the old content had left, and nothing of the new one had come.
    a2.run("demote", 1, mode="fast")
    a2.end()
    new = own_folder(two.data + "/failoverd-copy.new")
    for name in set(os.listdir(two.data)) - {"lost+found", os.path.basename(new)}:
        os.rename(os.path.join(two.data, name), os.path.join(new, name))
    with open(two.state + "/taking-place", "w", encoding="ascii"):
        pass
    a2 = two.start_agent()
    a2.wait_status(state="down")
    a2.run("rejoin", 1, primary=one.member())
    follows(w, one, two, 3)
    assert not copies(a2) and not leftovers(wal, two.data)


def test_clone_on_overlayfs_is_refused_before_the_copy(w):
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    a2.end()
    layers = own_folder(os.path.join(w.dir, "layers"))
    mount_disk(w, layers)
    upper, work = own_folder(layers + "/upper"), own_folder(layers + "/work")
    os.rename(two.data, two.data + ".image")
    subprocess.run(["mount", "-t", "overlay", "-o", "lowerdir=%s.image,upperdir=%s,workdir=%s,redirect_dir=off"
                    % (two.data, upper, work), "overlay", own_folder(two.data)], check=True)
    try:
        a2 = two.start_agent()
        a2.wait_status(state="down")
        done = a2.run("clone", 1, primary=one.member(), ok=False)
        assert "lower layer of overlayfs" in done["error"], done
        assert not copies(a2)
    finally:
        subprocess.run(["umount", "-l", two.data], check=True)


def test_copy_takes_its_place_where_names_cannot_be_exchanged(w, build):
    """As on OpenZFS before 2.2; and it goes on where it was cut off."""
    two = w.nodes[1]
    shim = os.path.join(w.dir, "shim-rename.so")
    trace = os.path.join(w.dir, "trace")
    os.chmod(shutil.copy(os.path.join(build, "e2e/shim-rename.so"), shim), 0o755)
    with open(trace, "w", encoding="ascii"):
        os.chmod(trace, 0o666)
    inside = two.inside
    two.inside = lambda *command: inside("env", "LD_PRELOAD=" + shim, "SHIM_RENAME_TRACE=" + trace,
                                         "ASAN_OPTIONS=verify_asan_link_order=0", *command)
    one, _, two, a2 = w.pair()
    a2.run("clone", 1, primary=one.member())
    follows(w, one, two, 1)
    assert os.path.getsize(trace) > 0, "nobody wanted to exchange anything"
    a2.run("demote", 1, mode="fast")
    a2.end()
    os.rename(two.data, two.data + ".arriving")
    with open(two.state + "/taking-place", "w", encoding="ascii"):
        pass
    a2 = two.start_agent()
    a2.wait_status(state="down")
    a2.run("rejoin", 1, primary=one.member())
    follows(w, one, two, 2)
    assert not copies(a2) and not os.path.exists(two.data + ".arriving")


def test_standby_that_was_promoted_by_hand_needs_no_copy(w):
    one, _, two, a2 = w.pair()
    w.caught_up(one, two)
    before = len(copies(a2))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", two.data, "promote"], check=True, cwd="/", user=USER, group=USER,
                   extra_groups=[], stdout=subprocess.DEVNULL)
    two.sql("CHECKPOINT")  # a slow shutdown is cut off, and pg_rewind before 16 sees only timelines of checkpoints
    two.sql("INSERT INTO t VALUES (1000)")
    a2.wait_status(role="primary", writable=True)
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    assert len(copies(a2)) == before
    assert not glob.glob(two.data + "/pg_wal/00000003*"), "its own timeline is left"
    follows(w, one, two, 1)
    assert two.sql("SELECT count(*) FROM t") == "1"


def test_standby_of_a_restored_primary_is_copied(w):
    one, a1, two, a2 = w.pair()
    backup = w.dir + "/backup"
    subprocess.run(one.inside(BIN + "/pg_basebackup", "-h", w.dir, "-p", str(one.port), "-c", "fast", "-D", backup),
                   check=True, cwd="/", stderr=subprocess.DEVNULL)
    one.sql("INSERT INTO t SELECT generate_series(1, 50000)")
    w.caught_up(one, two)
    a1.run("demote", 1, mode="fast")
    shutil.rmtree(one.data)
    os.rename(backup, one.data)
    a1.run("restart", 1)
    one.sql("INSERT INTO t VALUES (1000)")
    before = len(copies(a2))
    a2.run("rejoin", 1, primary=one.member())
    assert len(copies(a2)) == before + 1
    follows(w, one, two, 1)
    assert two.sql("SELECT count(*) FROM t") == "2"


@pytest.mark.long
def test_refused_connection_is_waited_for(w):
    one, a1, two, a2 = diverged(w)
    # Like a server that is full of clients: "too many connections", but not for replication.
    two.sql("ALTER DATABASE postgres CONNECTION LIMIT 0")
    for _ in range(7):
        done = a1.run("rejoin", 2, ok=False, primary=two.member())
        assert "too many connections" in done["error"], done
    assert not copies(a1)
    two.sql("ALTER DATABASE postgres CONNECTION LIMIT -1")
    a1.run("rejoin", 2, primary=two.member())
    assert not copies(a1)
    follows(w, two, one, 1)


def test_full_disk_gets_no_copy(w):
    one = w.nodes[0]
    disk = own_folder(os.path.join(w.dir, one.name, "disk"))
    mount_disk(w, disk)
    one.data = disk + "/data"
    one, a1, two, _ = diverged(w)
    filler = disk + "/filler"
    with open(filler, "wb", buffering=0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 20))
    done = a1.run("rejoin", 2, ok=False, primary=two.member())
    # By the step itself, or by the look at the disk, whichever comes first.
    assert any(words in done["error"] for words in ("free in", "is full", "accepts no writes")), done
    assert not copies(a1)
    a1.wait_status(disk="refuses")  # or "well" could be from before the disk was full
    os.unlink(filler)
    a1.wait_status(disk="well")
    a1.run("rejoin", 2, primary=two.member())
    assert not copies(a1)
    follows(w, two, one, 1)


def test_server_that_lacks_a_library_gets_no_copy(w):
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    with open(two.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("shared_preload_libraries = 'not_installed'\n")
    before = len(copies(a2))
    for _ in range(3):
        done = a2.run("rejoin", 1, ok=False, primary=one.member())
        assert "not_installed" in done["error"], done
    assert len(copies(a2)) == before
    with open(two.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("shared_preload_libraries = ''\n")
    a2.run("rejoin", 1, primary=one.member())
    assert len(copies(a2)) == before
    follows(w, one, two, 1)


def test_copy_that_does_not_start_is_not_made_again(w):
    one, _, two, a2 = w.pair()
    two.sql("ALTER SYSTEM SET shared_preload_libraries = 'not_installed'")
    for step in ("clone", "rejoin", "rejoin"):
        done = a2.run(step, 1, ok=False, primary=one.member())
        assert "not_installed" in done["error"], done
    assert len(copies(a2)) == 2, copies(a2)
    with open(two.data + "/postgresql.auto.conf", "w", encoding="ascii"):
        pass
    a2.run("rejoin", 1, primary=one.member())
    assert len(copies(a2)) == 2
    follows(w, one, two, 1)


def test_copy_that_was_started_to_follow_nobody_rejoins(w):
    """A power failure between a copy or rewind and its first WAL: the server waits for that, and answers nobody."""
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    shutil.rmtree(two.data)
    subprocess.run(two.inside(BIN + "/pg_basebackup", "-X", "none", "-c", "fast", "-D", two.data, "-h", w.dir, "-p",
                              str(one.port), "-U", "postgres"), check=True, cwd="/", stderr=subprocess.DEVNULL)
    one.sql("INSERT INTO t VALUES (1)")
    start = a2.begin("start", 2)
    a2.wait_status(state="starting")
    a2.run("rejoin", 3, primary=one.member())
    assert not a2.done(start)["ok"]
    a2.wait_status(state="running", role="standby", streaming=True)
    w.caught_up(one, two)


def test_a_clone_keeps_group_access(w):
    one, a1, _ = w.primary()
    a1.run("demote", 1, mode="fast")
    os.chmod(one.data, 0o750)
    a1.run("restart", 1)
    two = w.nodes[1]
    two.start_agent().run("clone", 1, primary=one.member())
    assert two.sql("SHOW data_directory_mode") == "0750"
