"""Copies of a MariaDB primary, and the way back of an old one."""

import contextlib
import glob
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from agents import missing, processes_in
from expect import LIMIT, run, wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, logs, on_both, on_mariadb
from mysql.steps import evidence_of, fail_over, insert, kill, numbers_in, wait_reason


@contextlib.contextmanager
def disk_at(path, size):
    run("mount", "-t", "tmpfs", "-o", "mode=700,uid=mysql,gid=mysql,size=" + size, "disk", path)
    try:
        yield
    finally:
        run("umount", "-l", path)


def command_of(pid):
    try:
        with open("/proc/%d/cmdline" % pid, encoding="utf-8") as f:
            return f.read()
    except OSError:
        return ""


def sender_of(node):
    """The program that copies its data, as soon as there is one."""
    def find():
        return [int(pid) for pid in os.listdir("/proc") if pid.isdigit()
                and command_of(int(pid)).startswith("/usr/bin/mariadb-backup") and node.socket in command_of(int(pid))]
    return wait_for("the copy to begin", find)[0]


def helper_of(node):
    """The server that fetches the data of another one, as soon as it does."""
    wait_for("the copy to begin", lambda: glob.glob(node.data + ".new*/ibdata1"), 180)
    return next(int(pid) for pid in os.listdir("/proc") if pid.isdigit()
                and "--datadir=%s/copying" % node.state in command_of(int(pid)))


def link_programs_but_backup(w):
    w.bin = os.path.join(w.dir, "bin")
    os.mkdir(w.bin)
    for path in glob.glob("/usr/bin/mariadb*") + ["/usr/bin/mbstream", "/usr/sbin/mariadbd"]:
        if not path.endswith("-backup"):
            os.symlink(path, os.path.join(w.bin, os.path.basename(path)))


@on_both
def test_copy_replaces_whatever_is_there(w):
    """An empty directory, and the copy of before. In other tests there is nothing."""
    os.mkdir(w.nodes[1].data)
    shutil.chown(w.nodes[1].data, w.user, w.user)
    one, _, two, a2 = w.pair(copied=True)
    insert(one, 1)
    w.caught_up(one, two)
    assert numbers_in(two) == [1]
    first = two.server()
    a2.run("clone", 1, primary=one.member())
    assert two.server() != first
    insert(one, 2)
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 2]
    assert os.path.isdir(two.data + ".old") and not os.path.exists(two.data + ".replaced")
    assert one.sql("SELECT count(*) FROM failoverd.copies") == "0"

    # The power fails while a copy takes its place, on a disk where two names cannot be exchanged.
    a2.run("demote", 1, mode="fast")
    old = os.stat(two.data).st_ino
    os.rename(two.data, two.data + ".arriving")
    with open(two.state + "/taking-place", "wb"):
        pass
    a2.run("rejoin", 1, primary=one.member())
    assert numbers_in(two) == [1, 2] and os.stat(two.data).st_ino == old


@on_mariadb
def test_copy_waits_for_the_primary_and_takes_nothing_from_strangers(w):
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    a1.kill()
    number = a2.begin("clone", 1, primary=one.member())
    wait_for("the request", lambda: one.sql("SELECT count(*) FROM failoverd.copies") == "1", poll=POLL)
    with socket.create_connection((two.address, two.copy_port), LIMIT) as stranger:
        stranger.sendall(b"0" * 32)
        assert stranger.recv(1) == b"", "it has learned something"
    a1 = one.start_agent()
    a1.hold(1)
    assert a2.done(number)["ok"], a2.all("done")
    w.caught_up(one, two)
    assert numbers_in(two) == [1]


@on_both
def test_old_master_that_lost_nothing_goes_on_as_it_is(w):
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    fail_over(one, a1, two, a2)
    inode = os.stat(one.data).st_ino
    a1.run("rejoin", 2, primary=two.member())
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2")
    w.caught_up(two, one)
    assert numbers_in(one) == [1, 100]
    assert os.stat(one.data).st_ino == inode and not evidence_of(one), "it was copied"


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_lost_transactions_are_saved_before_the_old_master_is_copied(w):
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    w.caught_up(one, two)
    fail_over(one, a1, two, a2, 2, 3)
    a1.send(one.hello(rejoin="manual"))
    done = a1.run("rejoin", 2, ok=False, primary=two.member())
    assert done["diverged"] and "1 transactions here are not on db-2" in done["error"], done
    a1.send(one.hello())
    a1.run("rejoin", 2, primary=two.member())
    w.caught_up(two, one)
    assert numbers_in(one) == [1, 100]
    file, = evidence_of(one)
    with open(file, encoding="utf-8", errors="replace") as f:
        text = f.read()
    assert text.count("### INSERT INTO `test`.`t`") == 2 and "BINLOG '" in text, text
    told, = [text for text in logs(a1) if "diverged transactions" in text]
    assert "1 transactions, 2 rows of `test`.`t`" in told, told
    with open(file, "rb") as f:  # it can be run again
        if not w.is_mysql:
            two.sql("SET GLOBAL gtid_strict_mode = OFF")
        subprocess.run(["mariadb", "--no-defaults", "-S", two.socket], stdin=f, user="mysql", group="mysql",
                       extra_groups=[], check=True, cwd="/")
    assert numbers_in(two) == [1, 2, 3, 100]


@on_both
def test_log_that_a_full_disk_has_torn_holds_up_no_rejoin(w):
    """The server closes such a file as if it were whole."""
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    w.caught_up(one, two)
    a2.run("freeze", 1)
    insert(one, 2)
    log = os.path.join(one.data, one.sql("SHOW BINARY LOGS").split("\n")[-1].split()[0])
    one.sql("FLUSH BINARY LOGS")
    with open(log, "ab") as f:
        f.write(b"the rest of a statement, where an event should begin")
    a1.run("demote", 1, mode="immediate")
    a1.let_go()
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member())
    w.caught_up(two, one)
    assert numbers_in(one) == [1]
    file, = evidence_of(one)
    with open(file, encoding="utf-8", errors="replace") as f:
        assert f.read().count("### INSERT INTO `test`.`t`") == 1
    assert [text for text in logs(a1) if "is damaged" in text]


@on_both
def test_mount_point_stays(w):
    """So does a directory in one of root's. Nobody takes a copy in it for a database."""
    two = w.nodes[1]
    os.mkdir(two.data)
    with disk_at(two.data, "800m"):
        one, a1, two, a2 = w.pair(copied=True)
        inode = os.stat(two.data).st_ino
        insert(one, 1)

        with open(two.data + "/much", "wb") as much:
            os.posix_fallocate(much.fileno(), 0, shutil.disk_usage(two.data).free - (60 << 20))
        done = a2.run("clone", 1, ok=False, primary=one.member())
        assert ("is not enough" if w.is_mysql else "are free in " + two.data) in done["error"], done
        os.unlink(two.data + "/much")

        number = a2.begin("clone", 1, primary=one.member())
        wait_for("the copy in the making", lambda: os.path.isdir(two.data + "/failoverd-copy.made"))
        assert "failoverd-copy" not in two.sql("SHOW DATABASES")
        assert a2.done(number)["ok"], a2.all("done")
        w.caught_up(one, two)
        assert numbers_in(two) == [1] and os.stat(two.data).st_ino == inode
        assert not [name for name in os.listdir(two.data) if name.startswith("failoverd-copy")]

        # The state directory is on another file system. Neither the server nor a copy of it sees the old data.
        assert os.path.exists(two.data + "/.failoverd-kept/data.old/test/t.ibd")
        two.agent.run("demote", 1, mode="immediate")
        two.agent.run("rejoin", 1, primary=one.member())
        assert two.sql("SHOW DATABASES") == one.sql("SHOW DATABASES")
        fail_over(one, a1, two, a2)
        a1.run("clone", 2, primary=two.member())
        assert numbers_in(one) == [1, 100] and not glob.glob(one.data + "/.failoverd-kept/*")
        os.kill(two.server(), signal.SIGKILL)


@on_both
def test_replaced_data_are_kept_where_nothing_fits_beside_them(w):
    """As with /var/lib/mysql, in a directory of root's."""
    one, _, two, a2 = w.pair()
    os.chown(os.path.dirname(two.data), 0, 0)
    table = os.stat(two.data + "/test/t.ibd").st_ino
    a2.run("clone", 1, primary=one.member())
    assert os.stat(two.state + "/data.old/test/t.ibd").st_ino == table
    assert not glob.glob(two.data + "/failoverd-copy*")


@on_both
def test_server_that_needs_what_was_purged_is_copied(w):
    """But only where that is allowed, and not again and again."""
    one, a1, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    insert(one, 1)
    one.sql("FLUSH BINARY LOGS")
    insert(one, 2)
    wait_for("the end of the standby's connection, which keeps the old log", lambda: one.sql(
        "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'") == "0", poll=POLL)
    purge = "PURGE BINARY LOGS TO '%s'; SHOW BINARY LOGS" % one.sql("SHOW BINARY LOGS").splitlines()[-1].split()[0]
    # MariaDB also keeps it until a background thread has written a binlog checkpoint.
    wait_for("the old log to go", lambda: len(one.sql(purge).splitlines()) == 1, poll=POLL)
    a2.send(two.hello(rejoin="manual"))
    done = a2.run("rejoin", 1, ok=False, primary=one.member())
    assert "db1 no longer has the binary log that" in done["error"] and "failoverctl clone" in done["error"], done
    a2.send(two.hello())
    number = a2.begin("rejoin", 1, primary=one.member())
    os.kill(helper_of(two) if w.is_mysql else sender_of(one), signal.SIGKILL)
    assert not a2.done(number)["ok"]
    done = a2.run("rejoin", 1, ok=False, primary=one.member())
    assert "the last clone did not help, and the next starts in " in done["error"], done
    a2.run("clone", 1, primary=one.member())
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 2]


@on_mariadb
def test_copy_follows_a_master_whose_log_was_reset(w):
    """The master still knows how far it had come as a standby, which is beyond its new numbers."""
    one, _, two, a2 = w.pair()
    one.sql("SET GLOBAL gtid_slave_pos = '0-7-5000'; RESET MASTER")
    insert(one, 1)
    a2.run("clone", 1, primary=one.member())
    insert(one, 2)
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 2]


@on_both
def test_standby_that_cannot_apply_is_copied(w):
    one, _, two, a2 = w.pair()
    two.write_by_hand("INSERT INTO test.t VALUES (1)")
    insert(one, 1)
    wait_for("the standby to stop", lambda: w.duplicate_error in a2.status()["reason"])
    a2.run("rejoin", 1, primary=one.member())
    insert(one, 2)
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 2]


@on_both
def test_copy_that_fails_costs_nothing(w):
    """The standby goes on, and the next copy works."""
    one, a1, two, a2 = w.pair()
    server = two.server()

    def fails(number, reason):
        done = a2.done(number)
        assert not done["ok"] and reason in done["error"], done
        assert two.server() == server and not glob.glob(two.data + ".new*")

    os.rename(w.passfile, w.passfile + ".away")
    fails(a2.begin("clone", 1, primary=one.member()), "cannot read the password in " + w.passfile)
    os.rename(w.passfile + ".away", w.passfile)

    if w.is_mysql:
        number = a2.begin("clone", 1, primary=one.member())
        os.kill(helper_of(two), signal.SIGKILL)
        fails(number, "cannot clone from db1")
        assert not os.path.exists(two.state + "/copying")
        return

    number = a2.begin("clone", 1, primary=one.member())
    os.kill(sender_of(one), signal.SIGKILL)
    fails(number, "db1 aborted the base backup: mariadb-backup was killed")
    wait_for("the request to go", lambda: one.sql("SELECT count(*) FROM failoverd.copies") == "0", poll=POLL)

    number = a2.begin("clone", 1, primary=one.member())
    os.kill(sender_of(one), signal.SIGSTOP)
    a1.kill()
    fails(number, "db1 stopped sending")
    a1 = one.start_agent()
    a1.hold(1)

    a2.run("clone", 1, primary=one.member())
    w.caught_up(one, two)


@on_both
def test_copy_of_a_master_that_has_failed_holds_up_no_start(w):
    """MySQL's clone waits five minutes for its donor, while this standby may be all that is left."""
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    w.caught_up(one, two)
    a2.run("demote", 1, mode="fast")
    a1.kill()
    number = a2.begin("rejoin", 1, primary=one.member(), method="clone")
    if w.is_mysql:
        helper_of(two)
    else:
        wait_for("the request", lambda: one.sql("SELECT count(*) FROM failoverd.copies") == "1", poll=POLL)
    os.kill(one.server(), signal.SIGSTOP)
    a2.run("start", 1)
    assert a2.done(number)["error"] == "its master has failed"
    assert numbers_in(two) == [1]
    wait_for("the copy to end", lambda: not processes_in(two.state + "/copying", ["mysqld"]))


@databases(long=["mariadb"])
def test_clone_over_an_empty_log_index_has_nothing_to_save(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two = w.nodes[1]
    two.sow()
    os.truncate(os.path.join(two.data, "mysql-bin.index"), 0)
    a2 = two.start_agent()
    a2.wait_status(state="down")
    a2.run("clone", 1, primary=one.member())
    assert not has_told(a2, "cannot identify")


@databases(long=["mariadb"])
def test_clone_on_overlayfs_is_refused_while_the_server_runs(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two, layers = w.nodes[1], os.path.join(w.dir, "layers")
    two.sow()
    os.rename(two.data, two.data + ".image")
    for folder in (two.data, layers):
        os.mkdir(folder)
    with disk_at(layers, "500m"):
        run("install", "-d", "-o", w.user, "-g", w.user, layers + "/upper", layers + "/work")
        run("mount", "-t", "overlay", "-o", "lowerdir={0}.image,upperdir={1}/upper,workdir={1}/work,redirect_dir=off"
            .format(two.data, layers), "overlay", two.data)
        try:
            a2 = two.start_agent()
            a2.wait_status(state="down")
            a2.run("rejoin", 1, primary=one.member())
            server = two.server()
            done = a2.run("clone", 1, primary=one.member(), ok=False)
            assert "lower layer of overlayfs" in done["error"], done
            insert(one, 1)
            w.caught_up(one, two)
            assert two.server() == server
        finally:
            run("umount", "-l", two.data)


@databases(long=["mariadb"])
def test_unusable_backup_program_is_a_warning(w):
    link_programs_but_backup(w)
    _, agent, _ = w.primary()
    wait_reason(agent, "/mariadb-backup, which is needed", healthy=True)
    os.symlink("/usr/bin/mariadb-backup", w.bin + "/mariadb-backup")
    wait_for("its end", lambda: agent.status()["reason"] == "")


@on_mariadb
def test_copy_has_all_databases_or_fails(w):
    """The options of the nightly backup do not apply. A wrapper that leaves a database out is noticed."""
    def use_program(script):
        with open(w.bin + "/mariadb-backup", "w", encoding="ascii") as f:
            f.write('#!/bin/sh\n[ "$2" = --backup ] || exec /usr/bin/mariadb-backup "$@"\n' + script)
        os.chmod(w.bin + "/mariadb-backup", 0o755)

    link_programs_but_backup(w)
    w.nodes[0].configure("[mariabackup]\ndatabases-exclude = logs\ntables-exclude = hits")
    use_program('/usr/bin/mariadb-backup "$@" --databases-exclude=logs')
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    one.sql("CREATE DATABASE logs; CREATE TABLE logs.hits (id int PRIMARY KEY); INSERT INTO logs.hits VALUES (1);"
            "CREATE DATABASE `no-tables`; CREATE DATABASE early; CREATE DATABASE anew")
    two = w.nodes[1]
    a2 = two.start_agent()
    assert "lacks the database logs" in a2.run("clone", 1, ok=False, primary=one.member())["error"]
    assert not os.path.exists(two.data)

    sql = "mariadb --no-defaults -S %s -e" % one.socket
    use_program('{0} "DROP DATABASE early; DROP DATABASE anew" && /usr/bin/mariadb-backup "$@" &&'
                '{0} "CREATE DATABASE late; CREATE DATABASE anew"'.format(sql))
    a2.run("clone", 1, primary=one.member())
    w.caught_up(one, two)
    assert two.sql("SHOW DATABASES") == one.sql("SHOW DATABASES") and two.sql("SELECT id FROM logs.hits") == "1"


@on_both
def test_repairs_that_do_not_last_back_off_and_delete_nothing_that_was_kept(w):
    def break_and_rejoin(number, ok=True):
        two.write_by_hand("INSERT INTO test.t VALUES (%d)" % number)
        insert(one, number)
        wait_for("the standby to stop", lambda: w.duplicate_error in a2.status()["reason"])
        return a2.run("rejoin", 1, ok=ok, primary=one.member())

    one, _, two, a2 = w.pair()
    first = os.stat(two.data).st_ino
    break_and_rejoin(1)
    break_and_rejoin(2)
    assert "the last clone did not help, and the next starts in " in break_and_rejoin(3, ok=False)["error"]
    a2.run("clone", 1, primary=one.member())
    break_and_rejoin(4)
    assert os.stat(two.data + ".old").st_ino == first
    assert sorted(glob.glob(two.data + ".*")) == [two.data + end for end in (".old", ".old-1", ".old-1-2")]


@on_mariadb
def test_server_is_not_started_with_a_new_name_for_its_log(w):
    """As when failoverd's option file overrides the log_bin of an existing server."""
    def is_refused(name):
        advice = "to log_bin = %s in the option files" % name
        assert advice in agent.run("start", 1, ok=False)["error"] and advice in " ".join(missing(node))

    node = w.nodes[0]
    node.sow()
    node.configure("log_bin = other")
    agent = node.start_agent()
    agent.wait_status(state="down")
    is_refused("mysql-bin")
    for path in glob.glob(node.data + "/mysql-bin.*"):
        shutil.move(path, w.dir)
    node.configure("log_bin = %s/mysql-bin.log\nlog_bin = other" % w.dir)
    is_refused(w.dir + "/mysql-bin")
    for path in glob.glob(w.dir + "/mysql-bin.*"):
        shutil.move(path, node.data)
    node.configure("log_bin = mysql-bin")
    agent.run("start", 1)
    assert node.written()


@on_both
def test_delay_and_stop_by_hand_outlast_restarts(w):
    def restart_all():
        kill(two)
        wait_for("the server's end", lambda: not two.server())
        agent = two.start_agent()
        agent.wait_status(state="crashed")
        return agent

    one, _, two, a2 = w.pair()
    change = "CHANGE REPLICATION SOURCE TO source" if w.is_mysql else "CHANGE MASTER TO master"
    two.sql("STOP REPLICA; %s_delay = 3600; START REPLICA" % change)
    wait_for("the delay", lambda: a2.status().get("delay_usec") and a2.status()["streaming"])
    a2.wait_reports(3)
    insert(one, 1)
    two.sql("STOP REPLICA; %s_delay = 0" % change)
    note = Path(two.state, "delayed")
    wait_for("the note", lambda: note.exists() and "held" in note.read_text())

    a2 = restart_all()
    a2.run("start", 1)
    assert "stopped by hand" in a2.run("rejoin", 1, ok=False, primary=one.member())["error"]
    assert numbers_in(two) == []

    a2 = restart_all()
    a2.run("clone", 1, primary=one.member())
    assert "\t3600\t" in two.sql("SHOW REPLICA STATUS")
    a2.wait_status(streaming=True, reason="")
