"""Adoption, failover and reboot with the paths and units of PGDG and Red Hat."""

import contextlib
import os
import re

import pytest

from expect import now, wait_for
from lab import Writer
from machines.pair import ADDRESS, MARKS, SERVICE
from machines.rhel import PGDG, RED_HAT, RED_HAT_INSTANCE, RhelPair
from machines.test_life import reboot

pytestmark = MARKS


@contextlib.contextmanager
def booted(build, image, ttl):
    with RhelPair(build, image, ttl) as lab:
        lab.prepare()
        yield lab


def state(machine, unit, name):
    return machine.run("systemctl", "show", "-P", name, unit).strip()


def adopt(lab, layout):
    lab.install_postgres(layout)
    server = lab.postmaster(lab.db1)
    lab.db1.run("failoverctl", "bootstrap", SERVICE, "--adopt")
    lab.add_clients()
    lab.db2.run("failoverctl", "clone", SERVICE)
    lab.wait_whole()
    lab.begin_writing()
    assert state(lab.db1, layout.unit, "MainPID") == server
    assert state(lab.db1, layout.unit, "UnitFileState") == "disabled"


def check_guard(lab, machine):
    unit, server = lab.layout.unit, lab.postmaster(machine)
    wait_for("the marker", lambda: "use-failoverctl-restart" in machine.run("ls", "/run/postgresql"), poll=0.2)
    assert "dependency" in machine.run("systemctl", "restart", unit, check=False)
    wait_for("the advice", lambda: "run: failoverctl restart" in machine.run(
        "systemctl", "status", unit, check=False), poll=0.2)
    wait_for("no failed unit", lambda: not machine.run("systemctl", "--failed", "--no-legend"), poll=0.2)
    assert lab.postmaster(machine) == server


def check_handover_at_reboot(lab):
    """The adopted server is still in its unit."""
    lab.db1.run("systemctl", "start", lab.layout.unit)
    lab.db1.run("systemctl", "reload", lab.layout.unit)
    assert "failoverd-handover.service" in state(lab.db1, lab.layout.unit, "Before")
    assert reboot(lab, [lab.db1], moves=1)[0] is lab.db2
    lab.check_handed_over(lab.db1)


def check_removal(lab, machine, unit):
    assert "runs under %s.service" % unit in machine.run("failoverctl", "remove", SERVICE, "--yes")
    assert (state(machine, unit, "ActiveState"), state(machine, unit, "UnitFileState")) == ("active", "enabled")


@pytest.mark.long
def test_pgdg_passes_adoption_reboot_and_failover(build, image, ttl):
    with booted(build, image, ttl) as lab:
        adopt(lab, PGDG)
        check_guard(lab, lab.db2)
        check_handover_at_reboot(lab)
        lab.power_failure_of_the_master()
        assert "run: systemctl disable " + PGDG.unit in lab.db1.run("failoverctl", "preflight", SERVICE)
        lab.check_nothing_lost()
        check_removal(lab, lab.db1, PGDG.unit)


@pytest.mark.long
def test_pgdgs_unit_restarts_a_killed_master_only_as_a_standby(build, image, ttl):
    with booted(build, image, ttl) as lab:
        adopt(lab, PGDG)
        since = now()
        lab.db1.run("kill", "-KILL", lab.postmaster(lab.db1))
        lab.judge(since, moves=1)
        assert "Scheduled restart job" in lab.db1.run("journalctl", "-u", PGDG.unit)


@pytest.mark.long
@pytest.mark.parametrize("layout, other", [(RED_HAT, RED_HAT_INSTANCE), (RED_HAT_INSTANCE, RED_HAT)],
                         ids=["plain", "instance"])
def test_red_hats_unit_is_guarded_and_its_neighbor_unharmed(build, image, ttl, layout, other):
    with booted(build, image, ttl) as lab:
        adopt(lab, layout)
        check_guard(lab, lab.db2)
        lab.db2.run("systemctl", "start", other.unit, check=False)  # without data, postgres exits with 2
        assert state(lab.db2, other.unit, "ActiveState") == "failed"
        lab.db2.run("runuser", "-u", "postgres", "--", "sh", "-ec",
                    "initdb --no-sync -D $0; echo port=5433 >>$0/postgresql.conf", other.data_dir)
        for verb in ("start", "reload", "restart", "stop"):
            lab.db2.run("systemctl", verb, other.unit)
        check_handover_at_reboot(lab)
        lab.check_nothing_lost()
        lab.db1.run("rm", "/usr/bin/pg_waldump")
        assert "run: dnf install postgresql-server postgresql-contrib" in lab.db1.run(
            "failoverctl", "preflight", SERVICE, check=False)
        check_removal(lab, lab.db2, layout.unit)


@pytest.mark.long
def test_red_hats_mariadb_passes_adoption_and_reboot(build, mariadb_image, ttl):
    with booted(build, mariadb_image, ttl) as lab:
        lab.install_mariadb()
        copy = "cp /usr/share/doc/failoverd/examples/mariadb.cnf /etc/my.cnf.d/zz-failoverd.cnf"
        lab.db1.run("chmod", "-x", "/usr/bin/mbstream")
        said = lab.db1.run("failoverctl", "preflight", SERVICE, check=False)
        assert "run: " + copy in said and "run: dnf install mariadb-backup" in said
        lab.db1.run("chmod", "+x", "/usr/bin/mbstream")
        lab.on_each(lab.databases(), *copy.split())
        lab.on_each(lab.databases(), "sh", "-c", re.search("needs CAP_SYS_NICE.*?; run: (.*)", said)[1])
        lab.on_each(lab.databases(), "failoverctl", "wait", "quorum")
        assert "CAP_SYS_NICE" not in lab.db1.run("failoverctl", "preflight", SERVICE)
        lab.db1.run("systemctl", "start", "mariadb")
        lab.db1.run("failoverctl", "bootstrap", SERVICE, "--adopt")
        lab.db1.run("mariadb", "-e", "CREATE DATABASE test; CREATE USER app; GRANT ALL ON test.* TO app;"
                    "CREATE TABLE test.ledger (n bigint PRIMARY KEY)")
        lab.db2.run("failoverctl", "clone", SERVICE)
        # The executor finds the servers that it must kill by this link, which a capability would hide.
        assert lab.db2.run("runuser", "-u", "mysql", "--", "sh", "-c",
                           "readlink /proc/$(cat /run/mariadb/mariadb.pid)/cwd") == "/var/lib/mysql\n"
        client = Writer(lab.client(os.path.join(lab.build, "e2e", "writer-mysql"), "-t", "5000", ADDRESS, "3306"))
        lab.clients.append(client)
        wait_for("the first write", client.last_ack)
        lab.db1.run("failoverctl", "wait", "well")
        assert state(lab.db1, "mariadb", "ActiveState") == "active"
        lab.db1.begin_reboot()
        lab.db1.finish_reboot()
        lab.db1.wait_up()
        lab.db1.run("failoverctl", "wait", "well")
        lab.check_handed_over(lab.db1)
        acknowledged = {n for n, _ in client.acks()}
        assert acknowledged <= set(map(int, lab.db2.run("mariadb", "-Ne", "SELECT n FROM test.ledger").split()))
        check_removal(lab, lab.db2, "mariadb")
