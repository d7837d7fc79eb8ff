"""failoverd beside the databases' own packages, with their units, option files and log rotation."""

import contextlib
import re
from pathlib import Path

import pytest

from expect import run, wait_for
from machines.debian import Network
from machines.pair import MARKS, POSTGRESQL, Pair, read_steps
from package.deb import ROOT

pytestmark = [*MARKS, pytest.mark.long]

# For each server: its image, its unit, and a command that prints the settings with which it runs.
SERVERS = {
    "postgresql": ("postgresql_image", "postgresql@%s-main" % POSTGRESQL, "su postgres -c \"psql -Ac 'SHOW ALL'\""),
    "mariadb": ("mariadb_image", "mariadb", "mariadb -Ne 'SHOW GLOBAL VARIABLES'"),
    "mysql": ("mysql_image", "mysql", "mysql -Ne 'SHOW GLOBAL VARIABLES'"),
}
AROUND = """
update-alternatives --get-selections
systemctl list-unit-files --no-legend 'mysql*' 'mariadb*' postgresql.service postgresql@.service | tr -s ' '
systemctl show "$0" | grep -E '^(ActiveState|Environment.*|Limit.*|OOM.*|Restart|Timeout.*USec|UMask|User)='
find /etc /var/lib/systemd -type f | grep -E 'mysql|mariadb|postgresql|apparmor' | grep -v failoverd |
        sort | xargs cksum
"""

# As Oracle's package leaves a machine. That of Debian unstable conflicts with mariadb-common instead.
ORACLES_MY_CNF = """
apt-get update -q
apt-get install -y -q mysql-common
install /dev/null /usr/sbin/mysqld
touch /etc/mysql/mysql.cnf
update-alternatives --install /etc/mysql/my.cnf my.cnf /etc/mysql/mysql.cnf 200
"""

TUNING = """[Service]
Environment=TZ=Asia/Tokyo MYSQLD_OPTS=--max-connections=7
LimitSTACK=32M
"""


@pytest.fixture(scope="session")
def postgresql_image(image):
    return image.with_packages("postgresql")


@pytest.fixture(params=SERVERS)
def server(request):
    image, unit, settings = SERVERS[request.param]
    return request.getfixturevalue(image), unit, settings


def test_installing_and_removing_failoverd_changes_no_database(server, sandbox):
    def after_restart():
        machine.run("systemctl", "restart", unit)
        return machine.run("sh", "-ec", settings + AROUND, unit).splitlines()

    image, unit, settings = server
    with Network({"db1": "10.0.0.1"}, image.layers) as network:
        network.boot()
        machine = network.machines["db1"]
        before = after_restart()
        assert "ActiveState=active" in before
        for words in ("install", machine.copy(image.package, "/root")), ("purge", "failoverd"):
            pid = machine.run("systemctl", "show", "-p", "MainPID", unit)
            machine.run("apt-get", "-y", "-q", *words)
            assert machine.run("systemctl", "show", "-p", "MainPID", unit) == pid
            assert after_restart() == before


def test_build_dependencies_leave_my_cnf_to_mysql(image):
    script = Path(ROOT, "packaging/apt-get.sh").read_text()
    layer = image.after(ORACLES_MY_CNF + "set -- install libmariadb3\n" + script).layers[0]
    assert Path(layer, "etc/mysql/mariadb.cnf").exists()
    assert Path(layer, "etc/alternatives/my.cnf").readlink() == Path("/etc/mysql/mysql.cnf")


@contextlib.contextmanager
def booted(build, image):
    with Pair(build, image) as lab:
        # A clone cannot rename a folder of the image.
        run("sh", "-ec", "cp -a mysql copy; rm -r mysql; mv copy mysql", cwd=lab.db2.root + "/var/lib")
        run("systemctl", "--root", lab.witness.root, "mask", "mysql", "mariadb", check=False)
        lab.boot()
        for machine in lab.machines.values():
            machine.copy(lab.package, "/tmp")
        yield lab


def test_mysql_by_the_tutorial_is_rotated_rebooted_upgraded_and_handed_back(build, mysql_image, sandbox):
    steps = read_steps("by-hand.md", "MySQL")
    with booted(build, mysql_image) as lab:
        everywhere, both = lab.machines.values(), lab.databases()
        lab.db1.run("mysql", "-e", "CREATE SCHEMA shop; CREATE TABLE shop.own (n int PRIMARY KEY) SELECT 7 AS n")
        lab.on_each(everywhere, "bash", "-euo", "pipefail", "-c", steps[1] + steps[2])
        lab.certify(steps[3])
        for step, machines in enumerate([[lab.db1], both, [lab.db1], [lab.db2]], 4):
            lab.on_each(machines, "bash", "-euo", "pipefail", "-c", steps[step])
        assert lab.db2.run("mysql", "-Ne", "SELECT n, @@read_only FROM shop.own").split() == ["7", "0"]

        lab.db2.run("logrotate", "--force", "/etc/logrotate.d/mysql-server")
        wait_for("the server to open its new log", lambda: "/var/log/mysql/error.log\n" == lab.db2.run(
            "sh", "-c", "readlink /proc/$(pidof -s mysqld)/fd/2", check=False), poll=0.2)

        lab.db1.off()
        lab.db1.boot()
        lab.db1.run("failoverctl", "wait", "well")

        manual = Path(ROOT, "docs/operate/upgrade.md").read_text()
        upgrade = re.search(r"```sh\n([^`]*skip_log_bin[^`]*)", manual)[1]
        lab.db1.run("mount", "--bind", "/bin/true", "/bin/systemd-sysusers")  # as when the image was made
        lab.db1.run("bash", "-euc", upgrade.replace("apt-get install -y", "dpkg-reconfigure"), timeout=200)
        assert lab.db1.run("mysql", "-Ne", "SELECT @@log_bin") == "1\n"
        assert "copying db2" not in lab.db1.journal()

        lab.db2.run("failoverctl", "remove", "shop", "--yes")
        lab.db2.run("sh", "-ec", "systemctl is-enabled mysql; systemctl is-active mysql")
        lab.db2.run("mysql", "-e", "INSERT INTO shop.own VALUES (8)")
        assert lab.db2.run("mysql", "-Ne", "SELECT @@bind_address") == "127.0.0.1,10.0.0.2,10.0.0.102\n"

        lab.db1.run("mv", "/etc/mysql/mysql.conf.d/zz-failoverd.cnf", "/etc/mysql/conf.d/")
        lab.db1.run("rm", "-r", "/var/log/mysql")
        said = lab.db1.run("failoverctl", "preflight", "shop", check=False)
        assert "bind_address" not in said  # the agent adds its addresses to the package's
        assert "missing  mysql cannot write /var/log/mysql/error.log" in said

        lab.db1.write("/etc/systemd/system/mysql.service.d/own.conf", "[Service]\nRuntimeDirectory=own\n")
        lab.db1.write("/etc/mysql/conf.d/own.cnf", "[mysqld]\ntmpdir = /run/own\n")
        said = lab.db1.run("sh", "-c", "systemctl daemon-reload; failoverctl preflight shop", check=False)
        assert "has RuntimeDirectory=own" in said and re.search("missing .*'/run/own'", said), said


def test_grants_reach_a_mysql_that_is_read_only_already(build, mysql_image, sandbox):
    steps = read_steps("by-hand.md", "MySQL")
    with booted(build, mysql_image) as lab:
        lab.on_each(lab.machines.values(), "bash", "-euc", steps[1] + steps[2])
        lab.certify(steps[3])
        lab.db1.run("bash", "-euc", steps[5])
        assert re.search("Access denied.*failoverctl grants", lab.db1.run("sh", "-c", steps[6], check=False))
        lab.db1.run("sh", "-c", steps[4])
        assert lab.db1.run("mysql", "-Ne", "SELECT @@super_read_only") == "1\n"
        lab.db1.run("sh", "-c", steps[6])


def test_unit_that_was_stopped_first_still_hands_on_its_tuning(build, mariadb_image, sandbox):
    steps = read_steps("by-hand.md", "MariaDB")
    with booted(build, mariadb_image) as lab:
        lab.db1.write("/etc/systemd/system/mariadb.service.d/tuning.conf", TUNING)
        said = lab.on_each(lab.databases(), "bash", "-euc", re.sub("apt install -y m.*", "", steps[1]) + steps[2])[0]
        lab.certify(steps[3], lab.databases())
        assert "has MYSQLD_OPTS=--max-connections=7, which failoverd does not pass" in said
        lab.db1.run("sh", "-c", re.search("has LimitSTACK=.*?; run: (.*)", said)[1])
        lab.db1.run("sh", "-ec", "failoverctl wait quorum\n" + steps[4])
        assert lab.db1.run("mariadb", "-Ne", "SELECT @@system_time_zone") == "JST\n"
        assert re.search("stack size +33554432", lab.db1.run("sh", "-c", "cat /proc/$(cat /run/mysqld/*.pid)/limits"))
