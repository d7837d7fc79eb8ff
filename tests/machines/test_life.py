"""What happens to failoverd on booted machines: restarts, reboots, a power failure, upgrades and its removal.

Clients write all the time. After each test the cluster is whole without help, nothing acknowledged is lost, and two
databases have never accepted writes at the same time, by one clock."""

import os

import pytest

from expect import check, equal, now, wait_for
from machines.pair import MARKS, POSTGRESQL, SERVICE

pytestmark = MARKS

NEWER = "99.0"
UNIT = "postgresql@%s-main" % POSTGRESQL


@pytest.fixture(scope="module", autouse=True)
def newer(image):
    """A package with a higher version. It is built before any machines run."""
    return image.build_package(NEWER)


def test_pair_by_the_tutorial(pair):
    """The fixture has followed the steps before the last."""
    _, standby = pair.wait_whole()
    since = now()
    check(standby.name in pair.do_as_said(7, pair.witness), "the history does not name the new master")
    primary, _ = pair.judge(since, moves=1)
    equal(primary.name, standby.name, "the master")


@pytest.mark.long
def test_restart_moves_nothing(pair):
    for machine in pair.machines.values():
        pair.moves_nothing(lambda m=machine: m.run("systemctl", "restart", "failoverd"))


@pytest.mark.long
def test_restart_that_takes_longer_than_the_ttl_moves_nothing(pair):
    primary, _ = pair.wait_whole()
    folder = "/run/systemd/system/failoverd.service.d"
    primary.run("sh", "-ec", "mkdir -p %s; printf '[Service]\\nExecStartPre=/bin/sleep 11\\n' >%s/slow.conf;"
                " systemctl daemon-reload" % (folder, folder))
    pair.moves_nothing(lambda: primary.run("systemctl", "restart", "failoverd"))
    check("the lease is extended" in primary.run("journalctl", "-u", "failoverd"), "the journal names no margin")
    primary.run("sh", "-ec", "rm %s/slow.conf; systemctl daemon-reload" % folder)


def reboot(pair, machines, moves):
    """In good order: all that was acknowledged stays, whoever is the master afterwards."""
    since = now()
    for machine in machines:
        machine.begin_reboot()
    for machine in machines:
        machine.finish_reboot()
    for machine in machines:
        machine.wait_up()
    result = pair.judge(since, moves)
    for machine in machines:
        equal(machine.run("systemctl", "--failed", "--plain", "--no-legend"), "", "what has failed on " + machine.name)
    return result


@pytest.mark.long
def test_reboot_of_each(pair):
    for machine in pair.machines.values():
        primary, standby = pair.wait_whole()
        if machine is primary:
            after, _ = reboot(pair, [machine], moves=1)
            equal(after.name, standby.name, "the master")
            pair.check_handed_over(machine)
        else:
            after, _ = reboot(pair, [machine], moves=0)
            equal(after.name, primary.name, "the master")


def test_reboot_where_debian_runs_the_database(pair):
    """The service manager closes it by itself, and not before failoverd has handed over."""
    _, standby = pair.wait_whole()
    standby.run("failoverctl", "pause", SERVICE)
    standby.run("pg_ctlcluster", "--skip-systemctl-redirect", POSTGRESQL, "main", "stop")
    standby.run("systemctl", "start", UNIT)
    standby.run("failoverctl", "resume", SERVICE)
    pair.wait_whole()
    standby.run("failoverctl", "switchover", SERVICE)
    master, other = pair.wait_whole()
    equal(master.name, standby.name, "the master")
    equal(master.run("systemctl", "is-active", UNIT), "active\n")
    after, _ = reboot(pair, [master], moves=1)
    equal(after.name, other.name, "the master")
    pair.check_handed_over(master)


def test_reboot_of_all_at_once(pair):
    """The standby may end first, and be there first. Whoever was master last has all, and is waited for."""
    pair.wait_whole()
    reboot(pair, pair.machines.values(), moves=2)


def test_power_failure_of_the_master(pair):
    pair.power_failure_of_the_master()


def test_upgrade_moves_nothing(newer, pair):
    """The newer package restarts failoverd by itself, within the lease."""
    for machine in pair.machines.values():
        before = machine.run("systemctl", "show", "-P", "MainPID", "failoverd")
        pair.moves_nothing(lambda m=machine: pair.install(m, newer))
        check(before != machine.run("systemctl", "show", "-P", "MainPID", "failoverd"), "the old program goes on")
        equal(machine.run("failoverd", "--version").split()[:2], ["failoverd", NEWER])
    pair.check_nothing_lost()


def program_of_the_server(machine):
    """Its path, followed by " (deleted)" if it was replaced. Nothing if no server runs."""
    script = "readlink /proc/$(head -n 1 /var/lib/postgresql/%s/main/postmaster.pid)/exe" % POSTGRESQL
    return machine.run("sh", "-c", script, check=False).strip()


@pytest.mark.long
def test_upgrade_of_postgresql(pair):
    """Its package replaces the programs. failoverd restarts the server some seconds later, after a switchover. If
    Debian's unit runs the server, the package stops it first, and it comes back with the old programs for a while."""
    for machine in pair.wait_whole():
        since = now()
        machine.run("sh", "-c", "apt-get install -y -q --reinstall /srv/postgresql-*.deb", timeout=200)
        wait_for("the restart", lambda: program_of_the_server(machine).endswith("/postgres"), poll=0.2)
        pair.judge(since, moves=1)


def test_stop_hands_over(pair):
    primary, standby = pair.wait_whole()
    since = now()
    primary.run("systemctl", "stop", "failoverd")
    pair.wait_for_writes(since)
    equal(pair.writers_in_turn(since)[-1], standby.name, "who accepts writes")
    pair.check_handed_over(primary)
    primary.run("systemctl", "start", "failoverd")
    after, _ = pair.judge(since, moves=1)
    equal(after.name, standby.name, "the master")


@pytest.mark.own_lab
@pytest.mark.alerts("unverified", "second_master")
def test_removal_does_not_reopen_a_former_master(pair):
    """All of failoverd has died there, and only the gate keeps clients from the database."""
    primary, standby = pair.wait_whole()
    since = now()
    primary.write("/etc/systemd/system/failoverd.service.d/dead.conf", "[Service]\nRestart=no\n")
    primary.run("systemctl", "daemon-reload")
    primary.run("sh", "-c", "pids=$(pgrep ^failoverd); kill -STOP $pids; kill -KILL $pids; true")
    pair.wait_for_writes(since + pair.ttl)
    said = primary.run("apt-get", "remove", "-y", "-q", "failoverd", check=False)
    check("may still accept writes" in said, said)
    after, _ = pair.judge(since, moves=1)
    equal(after.name, standby.name, "the master")
    primary.run("apt-get", "remove", "-y", "-q", "failoverd")


@pytest.mark.long
@pytest.mark.spoils_lab
def test_removal_and_purge(pair):
    """Removed from the master, it hands over first, and keeps what it has promised to the others. Removed from the last
    master, too, it prints the commands with which PostgreSQL goes on without it."""
    primary, standby = pair.wait_whole()
    since = now()
    wait_for("a successor", lambda: "switches" in primary.run("failoverctl", "drain", "--for-stop", "--dry-run"))
    said = primary.run("apt-get", "remove", "-y", "-q", "failoverd")
    check(" over to " + standby.name in said, said)
    pair.wait_for_writes(since)
    equal(pair.writers_in_turn(since), [primary.name, standby.name], "who accepts writes")
    equal(primary.run("pgrep", "-l", "failoverd", check=False), "", "what still runs")
    said = primary.run("apt-get", "purge", "-y", "-q", "failoverd")
    check("/var/lib/failoverd remains" in said, said)
    check(not os.path.exists(primary.root + "/etc/failoverd"), "the configuration is still there")
    check("failoverd" not in primary.run("ls", "/run").split(), "/run/failoverd is still there")
    check(os.path.exists(primary.root + "/var/lib/failoverd/raft"), "the log is gone")

    said = standby.run("apt-get", "remove", "-y", "-q", "failoverd")
    check("this stop shuts" in said, said)
    commands = [line for line in said.splitlines() if "pg_ctlcluster" in line]
    equal(len(commands), 1, "commands in: " + said)
    standby.run("sh", "-c", commands[0])
    said = standby.run("runuser", "-u", "postgres", "--", "psql", "-Atc", "CREATE TABLE plain (x int)")
    equal(said, "CREATE TABLE\n")
