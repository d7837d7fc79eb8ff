"""What the shipped unit lets databases and handlers do, and what it does with an error in the configuration."""

import re

import pytest

from expect import check, equal, now, wait_for
from machines.pair import CONFIGURATION, MARKS, POSTGRESQL, SERVICE

pytestmark = MARKS

UNIT = "postgresql@%s-main" % POSTGRESQL
PID_FILE = "/var/lib/postgresql/%s/main/postmaster.pid" % POSTGRESQL
SUDO_MAY = "postgres ALL=(ALL) NOPASSWD: ALL\n"
START = "/usr/bin/sudo -n /usr/bin/pg_ctlcluster --skip-systemctl-redirect %s main start" % POSTGRESQL
ARCHIVE = "sudo -n install -D -m 600 %p /srv/archive/%f"
HANDLER = """gossip {
        handler "route" { events = "user:route"  user = "root"  command = "read a; ip address add $a/32 dev lo" }
}
"""
ADDRESS_SERVICES = """service "mail" { vip { address = "10.0.0.101/24" } }
service "web" { vip { address = "10.0.0.102/24" } }
"""


def change(machine, old, new):
    """Changes its configuration. Returns the number of the changed line."""
    before, found, after = machine.read(CONFIGURATION).partition(old)
    check(found, "the configuration lacks " + old)
    machine.write(CONFIGURATION, before + new + after)
    return before.count("\n") + 1


def postmaster(machine):
    return machine.read(PID_FILE).split()[0]


def in_unit(machine):
    """The first process of its database is one of failoverd's unit."""
    return "failoverd.service" in machine.run("cat", "/proc/%s/cgroup" % postmaster(machine))


def test_reload_by_the_service_manager(pair):
    """It comes back when the change counts, and fails with the line that is wrong."""
    machine = pair.witness
    change(machine, "postgres {", "max_loss = 1MiB\n        postgres {")
    machine.run("systemctl", "reload", "failoverd")
    check("max_loss = 1MiB" in machine.run("cat", "/run/failoverd/failoverd.conf"), "it is not in effect")
    line = change(machine, "max_loss = 1MiB", "max_loss = much")
    check("failed" in machine.run("systemctl", "reload", "failoverd", check=False), "an error is accepted")
    wait_for("the journal to name the line", lambda: "failoverd.conf:%d: max_loss" % line in machine.run(
        "journalctl", "-u", "failoverd", "-o", "cat"), poll=0.2)
    equal(machine.run("systemctl", "is-active", "failoverd"), "active\n")


@pytest.mark.long
def test_databases_use_sudo_and_jit(pair):
    """The standby's database is started by a command of its administrator, and archives by one when it is primary."""
    _, standby = pair.wait_whole()
    standby.write("/etc/sudoers.d/postgres", SUDO_MAY)
    change(standby, "postgres {", 'postgres { start_command = "%s"' % START)
    standby.run("systemctl", "reload", "failoverd")
    pair.ask(standby, "ALTER SYSTEM SET archive_mode = on")
    pair.ask(standby, "ALTER SYSTEM SET archive_command = '%s'" % ARCHIVE)
    standby.run("pg_ctlcluster", "--skip-systemctl-redirect", POSTGRESQL, "main", "stop")
    wait_for("the start by sudo", lambda: pair.ask(standby, "SHOW archive_mode") == "on", poll=0.2)
    said = standby.run("journalctl", "-o", "cat", "_COMM=sudo")
    check("COMMAND=" + START.split(" ", 2)[2] in said, "sudo did not start it")
    pair.wait_whole()

    since = now()
    standby.run("failoverctl", "switchover", SERVICE)
    primary, _ = pair.judge(since, moves=1)
    equal(primary.name, standby.name, "the master")
    check(in_unit(primary), "the database does not run in the unit")
    pair.ask(primary, "SELECT pg_switch_wal()")
    wait_for("the archive", lambda: re.search("^[0-9A-F]{24}$", primary.run("ls", "/srv/archive", check=False), re.M),
             poll=0.2)
    check("JIT:" in pair.ask(primary, "SET jit_above_cost = 0; EXPLAIN ANALYZE SELECT sum(n) FROM ledger"),
          "queries are not compiled")
    pair.ask(primary, "ALTER SYSTEM RESET archive_mode")
    primary.run("failoverctl", "restart", SERVICE)
    primary.run("rm", "-r", "/srv/archive")


def test_restart_by_the_distribution_is_refused(pair):
    """Its unit does not run the database: nothing is touched and nothing fails, and the status names the command."""
    primary, standby = pair.wait_whole()
    for machine in (standby, primary):
        since = now()
        server = postmaster(machine)
        for words in (["systemctl", "restart", UNIT], ["pg_ctlcluster", POSTGRESQL, "main", "restart"]):
            said = machine.run(*words, check=False)
            check("journalctl -xe" in said, said)
            wait_for("the advice", lambda: "run: failoverctl restart" in machine.run(
                "systemctl", "status", UNIT, check=False), poll=0.2)
            wait_for("no failed unit", lambda: not machine.run("systemctl", "--failed", "--no-legend"), poll=0.2)
            check("online,recovery" in machine.run("pg_lsclusters"), "the database seems to be down")
        equal(postmaster(machine), server, "the server")
        machine.run("failoverctl", "restart", SERVICE)
        check(postmaster(machine) != server, "the old server runs")
        after, _ = pair.judge(since, moves=0)
        equal(after.name, primary.name, "the master")


def test_debians_unit_for_all_databases_refuses_a_restart_and_reloads(pair):
    for machine in pair.wait_whole():
        pair.ask(machine, "ALTER SYSTEM SET work_mem = '5MB'")
        assert "failed" in machine.run("systemctl", "restart", "postgresql", check=False)
        assert "was not restarted. Run: failoverctl restart" in machine.journal("-u", "postgresql")
        wait_for("the unit to be back", lambda: machine.run(
            "systemctl", "is-active", "postgresql", check=False) == "active\n", poll=0.2)
        machine.run("systemctl", "reload", "postgresql")
        wait_for("the new value", lambda: pair.ask(machine, "SHOW work_mem") == "5MB", poll=0.2)


def test_handlers_use_ip(pair):
    change(pair.witness, "cluster", HANDLER + "cluster")
    pair.witness.run("systemctl", "reload", "failoverd")
    pair.witness.run("failoverctl", "event", "route", "192.0.2.1")
    wait_for("the address", lambda: "192.0.2.1" in pair.witness.run("ip", "address", "show", "dev", "lo"), poll=0.2)
    pair.witness.run("ip", "address", "del", "192.0.2.1/32", "dev", "lo")


@pytest.mark.long
def test_restart_with_a_typo_moves_nothing(pair):
    primary, _ = pair.wait_whole()
    line = change(primary, "version  = " + POSTGRESQL, "version = fifteen")
    since = now()
    primary.run("systemctl", "restart", "failoverd")
    primary.run("systemctl", "kill", "--kill-who=main", "-s", "KILL", "failoverd")
    wait_for("two starts", lambda: primary.run("journalctl", "-b", "-u", "failoverd").count(
        "restarting with the previous configuration") >= 2, poll=0.2)
    wait_for("the line that is wrong", lambda: "error in %s:%d" % (CONFIGURATION, line) in primary.run(
        "failoverctl", "status", check=False), poll=0.2)
    primary.write(CONFIGURATION, pair.configurations[primary])
    after, _ = pair.judge(since, moves=0)
    equal(after.name, primary.name, "the master")


@pytest.mark.long
def test_restart_hands_over_only_the_services_that_are_removed(pair):
    primary, standby = pair.wait_whole()

    def restart_with(machine, extra):
        machine.write(CONFIGURATION, pair.configurations[machine] + extra)
        machine.run("systemctl", "restart", "failoverd")
        pair.wait_whole()

    def place(service, machine):
        machine.run("failoverctl", "switchover", service, "--to", machine.name, check=False)
        return machine.name in machine.run("failoverctl", "who-is-master", service, check=False).split()

    for machine in (pair.witness, standby, primary):
        restart_with(machine, ADDRESS_SERVICES)
    for service in ("mail", "web"):
        wait_for(service + " to be beside the primary", lambda: place(service, primary), poll=0.5)
    pair.moves_nothing(lambda: restart_with(primary, ""))
    for service in ("mail", "web"):
        pair.check_handed_over(primary, service)
    for machine in (pair.witness, standby):
        restart_with(machine, "")


@pytest.mark.long
def test_priority_counts_beside_a_busy_database(pair):
    """The kernel weighs sessions before processes, and each of failoverd's two is one."""
    def each(file):
        return pair.witness.run("sh", "-c", "main=$(systemctl show -P MainPID failoverd) && "
                                "for pid in $main $(pgrep -P $main); do cat /proc/$pid/%s; done" % file, check=False)
    if len(re.findall("Max nice priority +30 ", each("limits"))) < 2 or "nice" not in each("autogroup"):
        pytest.skip("this host lets nobody raise limits")
    wait_for("the priority of the unit", lambda: re.findall("nice (.*)", each("autogroup")) == ["-10", "-10"], poll=0.2)


def test_security_score(pair):
    said = pair.witness.run("systemd-analyze", "security", "--no-pager", "failoverd")
    score = float(re.findall(r"exposure level for failoverd.service: ([\d.]+)", said)[0])
    check(score < 4, "the unit leaves too much open:\n" + said)
