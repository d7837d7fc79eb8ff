"""The databases under an enforcing AppArmor and SELinux. db1 is emulated, which is too slow for CI: make confinement"""

import re

import pytest

from expect import wait_for
from machines.emulated import KERNEL, Emulated
from machines.pair import MARKS, POSTGRESQL, TUTORIAL, Pair, read_steps
from serial_shell import TIMEOUT

pytestmark = [*MARKS, pytest.mark.needs("qemu-system-x86", "e2fsprogs")]


def configure(lab, step):
    """With time for the emulator. failoverd starts on db1 when that has booted."""
    patient = r"ttl = 30s  replication = sync  \g<0> health_interval = 2s  health_timeout = 20s "
    step = re.sub(r"(mysql|postgres) \{", patient, step)
    step = step.replace('"prod" {', '"prod" { profile = cloud').split("failoverctl config check")[0]
    lab.on_each(lab.machines.values(), "bash", "-euc", step)
    lab.on_each([lab.db2, lab.witness], "systemctl", "start", "failoverd")


def ctl(machine, *words):
    return machine.run("failoverctl", "--timeout", "%ds" % TIMEOUT, *words, timeout=2 * TIMEOUT)


def fail_over(lab, service, old, new, server):
    ctl(lab.witness, "wait", "well")
    old.run("sh", "-c", "kill -KILL " + server)
    wait_for("the failover", lambda: new.name in lab.witness.run("failoverctl", "who-is-master", service,
                                                                 check=False).split(), TIMEOUT, 1)
    ctl(lab.witness, "wait", "well")


def play_all_roles(lab, service, server, sql):
    """db1 creates the database, gives a copy, fails, rejoins, gets a copy and takes over. @server is a pid."""
    ctl(lab.db1, "wait", "quorum")
    ctl(lab.db1, "preflight", service)
    ctl(lab.db1, "bootstrap", service, "--initdb")
    lab.db1.run(*sql, "CREATE SCHEMA own; CREATE TABLE own.t (n int PRIMARY KEY); INSERT INTO own.t VALUES (1)")
    ctl(lab.db2, "clone", service)
    fail_over(lab, service, lab.db1, lab.db2, server)
    lab.db2.run(*sql, "INSERT INTO own.t VALUES (2)")
    ctl(lab.db1, "clone", service, "--force")
    fail_over(lab, service, lab.db2, lab.db1, server)
    assert lab.db1.run(*sql, "INSERT INTO own.t VALUES (4); SELECT sum(n) FROM own.t") == "7"


@pytest.fixture(scope="module")
def apparmor_image(mysql_image):
    return mysql_image.with_packages(*KERNEL, "apparmor")


@pytest.fixture(scope="module")
def selinux_image(image):
    return image.with_packages(*KERNEL, "selinux-basics", "selinux-policy-default", "policycoreutils-python-utils",
                               "postgresql")


def set_up_mysql(lab):
    steps = read_steps("by-hand.md", "MySQL")
    lab.boot()
    for machine in lab.machines.values():
        lab.install(machine)
    lab.on_each(lab.machines.values(), "bash", "-euc", re.sub("(apt|failoverctl) .*", "", steps[1] + steps[5]) +
                "find /var/lib/mysql -mindepth 1 -delete")
    configure(lab, steps[2])
    lab.db1 = Emulated(lab.db1)
    lab.db1.boot("security=apparmor")
    lab.certify(machines=[lab.db2, lab.witness, lab.db1])


def test_mysql_under_its_packages_apparmor_profile(build, apparmor_image, sandbox):
    server = "$(cat /run/mysqld/mysqld.sock.lock)"
    with Pair(build, apparmor_image) as lab:
        set_up_mysql(lab)
        play_all_roles(lab, "shop", server, ["mysql", "-Ne"])
        assert lab.db1.run("sh", "-c", "cat /proc/%s/attr/current" % server) == "/usr/sbin/mysqld (enforce)"

        lab.db1.run("sh", "-ec", "install -d -o mysql /srv/db /srv/db/data; "
                    "sed 's|mysql {|& data_dir = /srv/db/data|' /etc/failoverd/failoverd.conf >/root/moved.conf")
        preflight = "failoverctl", "-c", "/root/moved.conf", "preflight", "shop"
        lab.db1.run("sh", "-c", re.search("missing +AppArmor.*?; run: (.*)", lab.db1.run(*preflight, check=False))[1])
        assert "AppArmor" not in lab.db1.run(*preflight, check=False)


def set_up_postgresql(lab):
    lab.boot()
    for machine in lab.machines.values():
        lab.install(machine)
    lab.on_each(lab.machines.values(), "sh", "-ec",
                "systemctl stop postgresql@$0-main; find /var/lib/postgresql/$0/main -mindepth 1 -delete", POSTGRESQL)
    configure(lab, TUTORIAL[3])
    lab.db1 = Emulated(lab.db1)
    lab.db1.label_files()
    lab.db1.boot("security=selinux enforcing=1")
    lab.certify(machines=[lab.db2, lab.witness, lab.db1])


def test_postgresql_under_debians_selinux_policy(build, selinux_image, sandbox):
    server = "$(head -1 /var/lib/postgresql/%s/main/postmaster.pid)" % POSTGRESQL
    with Pair(build, selinux_image) as lab:
        set_up_postgresql(lab)
        assert lab.db1.run("getenforce") == "Enforcing"
        ctl(lab.db1, "wait", "quorum")
        said = lab.db1.run("failoverctl", "preflight", "orders", check=False)
        lab.db1.run("sh", "-c", re.search("missing +SELinux.*?; run: (.*)", said)[1])
        play_all_roles(lab, "orders", server, ["runuser", "-u", "postgres", "--", "psql", "-Atqc"])
        assert ":postgresql_t:" in lab.db1.run("sh", "-c", "ps -Z " + server)
