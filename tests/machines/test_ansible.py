"""The Ansible role on booted machines. Every run is also searched for secrets."""

import json

import pytest

from expect import now, run
from harness.labs import shared_lab
from machines.guided import check_closed, check_safe
from machines.pair import ADDRESS, CONFIGURATION, MARKS, POSTGRESQL, SERVICE, Pair
from machines.play import Play
from machines.test_life import NEWER

pytestmark = [*MARKS, pytest.mark.needs("ansible-core", "curl")]

IN_EFFECT = "/run/failoverd/failoverd.conf"


def status(machine):
    return json.loads(machine.run("failoverctl", "-o", "json", "status", check=False))


def of_each(lab, key):
    return [status(machine)[key] for machine in lab.machines.values()]


def files(lab):
    return [machine.read(CONFIGURATION) for machine in lab.machines.values()]


def master_and_standby(lab):
    holder = status(lab.witness)["services"][0]["holder"]
    return sorted(lab.databases(), key=lambda machine: machine.name != holder)


def in_order_of_start(lab):
    return sorted(lab.machines.values(), key=lambda machine: status(machine)["started_ms"])


def psql(machine, query):
    return machine.run("runuser", "-u", "postgres", "--", "psql", "-XAtqc", query).strip()


@shared_lab
def address(build, image):
    """A cluster without a database."""
    with Pair(build, image) as lab:
        lab.boot()
        lab.play = Play(lab, database="none")
        assert lab.play.run() > 0
        yield lab


@pytest.mark.long
def test_an_address_gets_tls_and_authentication_once(address):
    def get(scheme, *options):
        return run(*address.client("curl", "-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--cacert",
                                   address.db1.root + "/var/lib/failoverd/tls/ca.crt", *options,
                                   "%s://%s:4001/v1/status" % (scheme, address.db2.address)))

    token = ("-H", "Authorization: Bearer " + address.play.token)
    assert [get("https", *token), get("https"), get("http", *token)] == ["200", "401", "403"]
    check_closed(address)
    address.witness.run("failoverctl", "switchover", SERVICE)
    assert address.play.run() == 0
    assert [ADDRESS in machine.run("ip", "address") for machine in master_and_standby(address)] == [True, False]


@pytest.mark.long
@pytest.mark.parametrize("variables, reason", [
    ({"service_options": {"ttl": "soon"}}, "soon"),
    ({"service": "renamed"}, "failoverctl remove"),
    ({"vips": [{"address": ADDRESS + "/24", "interface": "missing0"}]}, "missing0"),
    ({"database": "mariadb", "replication_password": "x" * 97}, "Set failoverd_replication_password"),
    ({"tokens": [{"name": "monitor", "roles": ["read"], "secret": "fod.monitor." + "0f" * 32}]}, "another secret"),
], ids=["value", "name", "interface", "password", "token"])
def test_a_bad_setting_is_refused(address, variables, reason):
    before = files(address)
    assert reason in address.play.fail(**variables)
    assert files(address) == before


@pytest.mark.long
def test_hosts_that_are_left_out_new_or_set_up_by_hand_are_refused(address):
    assert "without --limit" in address.play.fail("--limit", "db1")
    before = files(address)
    address.db1.write(CONFIGURATION, before[0].split("\n", 1)[1])
    address.db2.run("rm", CONFIGURATION)
    said = address.play.fail()
    assert "did not write" in said and "this host is new" in said
    for machine, text in zip(address.databases(), before):
        machine.write(CONFIGURATION, text)


@pytest.mark.long
def test_a_setting_is_previewed_and_reloaded(address):
    play, before, starts = address.play, files(address), of_each(address, "started_ms")
    assert play.run("--check") == 0
    play.variables["vips"] = [ADDRESS + "/24", "10.0.0.101/24"]
    assert play.run("--check") > 0 and files(address) == before
    assert play.run() > 0
    assert "10.0.0.101" in master_and_standby(address)[0].run("ip", "address")
    assert of_each(address, "started_ms") == starts


@pytest.mark.long
@pytest.mark.spoils_lab
def test_a_rebuild_of_the_same_version_is_installed(address):
    mark = "/usr/share/failoverd/rebuilt"
    run("sh", "-ec", 'dpkg-deb -R "$0" tree; touch "tree$1"; dpkg-deb -Znone -b tree rebuilt.deb', address.package,
        mark, cwd=address.folder)
    address.play.run(package=address.folder + "/rebuilt.deb")
    address.on_each(address.machines.values(), "test", "-e", mark)


@pytest.mark.long
@pytest.mark.spoils_lab
def test_an_upgrade_stops_at_an_unhealthy_node_and_continues_later(image, address):
    play, (master, standby), changes = address.play, master_and_standby(address), address.changes()
    old = status(master)["version"]
    # The standby's check fails as soon as it has the new package.
    standby.write("/etc/fragile", "")
    play.variables.update(package=image.build_package(NEWER), service_blocks=(
        "check fragile { fall = 1  interval = 200ms  script = "
        "'! test -e /etc/fragile || ! failoverctl --version | grep -qwF %s' }" % NEWER))
    assert "fatal: [%s]" % standby.name in play.fail(timeout="60s")
    assert [status(machine)["version"] for machine in (address.witness, standby, master)] == [NEWER, NEWER, old]
    standby.run("rm", "/etc/fragile")
    play.run()
    assert of_each(address, "version") == [NEWER] * 3
    assert in_order_of_start(address) == [address.witness, standby, master]
    assert len(address.changes()) == len(changes)


@pytest.mark.long
@pytest.mark.own_lab
def test_postgresql_with_data_is_adopted_and_never_replaced(machines):
    play = Play(machines, secure=False, replication_password="")  # the role's defaults
    machines.on_each(machines.databases(), "apt-get", "install", "-y", "-q", "postgresql")
    for machine in machines.databases():
        psql(machine, "CREATE TABLE own AS SELECT '%s' AS name" % machine.name)
    table = "/var/lib/postgresql/%s/main/%s" % (POSTGRESQL, psql(machines.db2, "SELECT pg_relation_filepath('own')"))
    psql(machines.db2, "CHECKPOINT")
    said = play.fail()
    assert "fatal: [db2]" in said and "clone" in said
    machines.db2.run("grep", "-q", "db2", table)

    machines.db2.run("find", "/var/lib/postgresql/%s/main" % POSTGRESQL, "-mindepth", "1", "-delete")
    play.run()
    assert psql(machines.db2, "SELECT name, pg_is_in_recovery() FROM own") == "db1|t"
    check_closed(machines)
    assert "passfile" in psql(machines.db2, "SELECT conninfo FROM pg_stat_wal_receiver")
    assert psql(machines.db1, "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)") == "t"


@pytest.fixture(scope="session")
def debian_13s_ansible(tmp_path_factory):
    """The same series, from PyPI. It has to be fetched before a lab cuts the network off."""
    home = tmp_path_factory.mktemp("ansible")
    run("/usr/bin/python3", "-m", "venv", str(home), timeout=300)
    run(str(home / "bin/pip"), "install", "-q", "--no-compile", "ansible-core==2.19.*", check=False, timeout=300)
    if not (home / "bin/ansible-playbook").exists():
        pytest.skip("needs ansible-core 2.19 from PyPI")
    return str(home / "bin/ansible-playbook")


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.needs("python3-venv")
def test_postgresql_is_set_up_by_ansible_2_19(debian_13s_ansible, machines):
    play = Play(machines, debian_13s_ansible, replication_password="")
    assert play.run() > 0
    assert play.run() == 0
    check_safe(machines)
    assert "verify-full" in psql(machines.db2, "SELECT conninfo FROM pg_stat_wal_receiver")


@pytest.mark.long
@pytest.mark.own_lab
def test_postgresql_is_set_up_and_restarted_in_turn_while_clients_write(machines):
    play = Play(machines, pg_hba=["# The shop", "host all app 10.0.0.0/24 scram-sha-256"])
    play.run()
    machines.add_clients()
    assert "invalid authentication method" in play.fail(pg_hba=["host all app 10.0.0.0/24 turst"])
    machines.witness.run("failoverctl", "wait", "well")
    machines.witness.run("failoverctl", "switchover", SERVICE)
    assert play.run() == 0
    assert "stop of all" in play.fail(database_options={"port": 5433})

    machines.begin_writing()
    since = now()
    play.run(service_options={"ttl": "12s"}, database_options={"socket_dir": "/run/postgresql"})
    assert machines.judge(since, moves=1)[0] is machines.db1
    assert "has moved from db2 to db1" in play.said
    assert in_order_of_start(machines) == [machines.witness, machines.db1, machines.db2]
    assert all("12s" in machine.run("grep", "-w", "ttl", IN_EFFECT) for machine in machines.machines.values())
    machines.check_nothing_lost()


@shared_lab
def mariadb(build, mariadb_image):
    with Pair(build, mariadb_image) as lab:
        # A clone cannot rename a folder of the image.
        run("sh", "-ec", "cp -a mysql copy; rm -r mysql; mv copy mysql", cwd=lab.db2.root + "/var/lib")
        lab.boot()
        lab.witness.run("systemctl", "disable", "--now", "mariadb")
        yield lab


@pytest.mark.long
def test_mariadb_is_set_up_after_a_run_that_broke_off(mariadb):
    play = Play(mariadb, database="mariadb")
    mariadb.db1.run("mariadb", "-e", "CREATE DATABASE shop; CREATE TABLE shop.own (n int PRIMARY KEY) SELECT 7 AS n")
    mariadb.witness.run("ip", "route", "add", "unreachable", mariadb.db1.address)
    assert mariadb.db1.address in play.fail()
    mariadb.witness.run("ip", "route", "del", "unreachable", mariadb.db1.address)
    play.run()
    mariadb.witness.run("failoverctl", "switchover", SERVICE)
    assert play.run() == 0
    assert mariadb.db2.run("mariadb", "-Ne", "SELECT n, @@read_only + 0 FROM shop.own").split() == ["7", "0"]
