"""An orderly restart of the database, by failoverctl restart and by hand: nothing is lost, and changed files take
effect. "make bench" measures how long clients wait."""

import os
import signal
import subprocess

import pytest

from expect import check, equal, now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from observer import unused_numbers
from pairlab import hold_fault

pytestmark = pytest.mark.needs("postgresql-common")


@shared_lab
def lab(build):
    with Lab(build, profile="cloud") as lab:
        yield lab.start_pair()


def restart(node, wanted=0):
    """What the command says, and how it ended."""
    command = node.inside(os.path.join(node.build, "failoverctl"), "-c", node.conf, "restart", SERVICE)
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=90, check=False)
    equal(done.returncode, wanted, "the status of failoverctl restart:\n" + done.stdout)
    return done.stdout


def set_in_file(node, line):
    """As an administrator edits his file: in front of what failoverd includes."""
    with open(os.path.join(node.data_dir, "postgresql.conf"), "r+", encoding="utf-8") as file:
        own, ours = file.read().split("\n# Added by failoverd", 1)
        file.seek(0)
        file.write("%s\n%s\n# Added by failoverd%s" % (own, line, ours))


def more_connections(lab):
    """A value that no server has yet: a standby never runs with fewer than its primary."""
    return str(max(int(node.sql("SHOW max_connections")) for node in lab.databases()) + 10)


def epoch(lab):
    return lab.db1.ctl_json("who-is-master", SERVICE)["epoch"]


def test_primary_is_restarted(lab):
    primary, standby = lab.wait_whole()
    before = epoch(lab)
    connections = more_connections(lab)
    set_in_file(primary, "max_connections = " + connections)
    client = lab.write_by_address(unused_numbers())
    wait_for("the client's first write", lambda: client.last_ack() > 0)
    said = restart(primary)
    check("the database was unavailable to clients for " in said, said)
    restarted = now()
    wait_for("the client's next write", lambda: client.last_ack() > restarted)
    client.stop()
    equal(lab.missing(client.acks()), [], "writes that are gone")
    equal(primary.sql("SHOW max_connections"), connections)
    # The standby streams again before its agent restarts it with the new limit.
    wait_for("the standby's restart", lambda: standby.sql("SHOW max_connections", check=False) == connections, poll=0.1)
    equal(lab.wait_whole()[0].name, primary.name, "the primary")
    equal(epoch(lab), before, "the epoch")


def test_standby_is_restarted(lab):
    _, standby = lab.wait_whole()
    connections = more_connections(lab)
    set_in_file(standby, "max_connections = " + connections)
    said = restart(standby)
    check("the standby was down for " in said, said)
    equal(standby.sql("SHOW max_connections"), connections)
    check(standby.streams(), "it is not streaming")


def test_error_in_the_files_closes_nothing(lab):
    connections = more_connections(lab)
    for node in reversed(lab.wait_whole()):  # a standby has no fewer connections than its primary
        server = node.postmaster()
        set_in_file(node, "max_connections = many")
        said = restart(node, wanted=1)
        check("nothing was shut down: the server would not start: invalid value for parameter" in said, said)
        set_in_file(node, "max_connections = " + connections)
        set_in_file(node, "shared_preload_libraries = 'not_installed'")
        said = restart(node, wanted=1)
        check("nothing was shut down" in said and "library not_installed" in said, said)
        equal(node.postmaster(), server, "the server")
        set_in_file(node, "shared_preload_libraries = ''")
        restart(node)
        equal(node.sql("SHOW max_connections"), connections)


def test_paused_service_is_restarted_and_stays_paused(lab):
    primary, standby = lab.wait_whole()
    primary.ctl("pause", SERVICE)
    try:
        for node in (standby, primary):
            server = node.postmaster()
            restart(node)
            check(node.postmaster() != server, "it is the old server")
        by_hand(standby, "stop")
        wait_for("it to be seen", lambda: '"down"' in standby.ctl("-o", "json", "status", check=False), poll=0.1)
        restart(standby)
        check("paused" in primary.ctl("status", check=False), "it is paused no more")
    finally:
        primary.ctl("resume", SERVICE)
    equal(lab.wait_whole()[0].name, primary.name, "the primary")


def pg_ctl(node, action):
    user = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups"]
    return node.inside(*user, node.lab.bin + "/pg_ctl", "-D", node.data_dir, "-l", "/dev/null", "-w", action)


def by_hand(node, action):
    run(*pg_ctl(node, action), cwd="/")


def restart_by_a_slow_pg_ctl(node):
    """On a busy machine, pg_ctl can be late to see that its server is up."""
    old = node.postmaster()
    with subprocess.Popen(pg_ctl(node, "restart"), cwd="/") as command:
        wait_for("a new server", lambda: node.postmaster() not in (0, old), poll=0.002)
        command.send_signal(signal.SIGSTOP)
        hold_fault(0.5)
        command.send_signal(signal.SIGCONT)
    equal(command.returncode, 0, "the status of pg_ctl")


def test_restart_by_hand_in_a_pause_takes_the_files(lab):
    """Of a primary that was once a standby with less than its primary."""
    primary, standby = lab.wait_whole()
    set_in_file(standby, "max_connections = 60")
    restart(standby)
    equal(standby.sql("SHOW max_connections"), primary.sql("SHOW max_connections"))
    primary.ctl("switchover", SERVICE)
    primary, _ = lab.wait_whole()
    equal(primary.name, standby.name, "the primary")
    connections = more_connections(lab)
    set_in_file(primary, "max_connections = " + connections)
    primary.sql("CREATE UNLOGGED TABLE carts AS SELECT 1")
    primary.ctl("pause", SERVICE)
    restart_by_a_slow_pg_ctl(primary)
    primary.ctl("resume", SERVICE)
    wait_for("writes with the new value", lambda: primary.is_primary() and
             primary.sql("SHOW max_connections", check=False) == connections, poll=0.1)
    equal(lab.wait_whole()[0].name, primary.name, "the primary")
    equal(primary.sql("SELECT count(*) FROM carts"), "1", "rows in an unlogged table")
    primary.sql("DROP TABLE carts")
