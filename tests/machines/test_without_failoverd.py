"""Databases under systemd while failoverd is stopped, and after it has gone."""

import pytest

from expect import now, wait_for
from machines.pair import ADDRESS, MARKS, POSTGRESQL, SERVICE
from machines.test_rolling_reboot import mariadb_pair

pytestmark = [*MARKS, pytest.mark.long]

# What the manual asks for. These machines have no network manager.
NETWORK_CONFIGURATION = """[Unit]
Before=network.target
Wants=network.target
[Service]
Type=oneshot
ExecStart=/bin/ip address add %s/32 dev lo
[Install]
WantedBy=multi-user.target
"""


def test_kept_master_notices_no_stop_and_no_restart(pair):
    primary, standby = pair.wait_whole()

    def work():
        primary.run("failoverctl", "pause", SERVICE, "--keep-master")
        pair.on_each(pair.machines.values(), "systemctl", "stop", "failoverd")
        pair.wait_for_writes(now())
        primary.run("systemctl", "start", "failoverd")
        primary.run("systemctl", "restart", "failoverd")
        pair.on_each([standby, pair.witness], "systemctl", "start", "failoverd")
        primary.run("failoverctl", "wait", "quorum")
        primary.run("failoverctl", "resume", SERVICE)

    pair.moves_nothing(work)


def remove_and_reboot(lab, service, unit, address, client):
    """failoverd is still installed at the first reboot, and must leave the database alone."""
    def reboot():
        lab.db1.begin_reboot()
        lab.db1.finish_reboot()
        lab.db1.wait_up()
        wait_for_a_write()

    def wait_for_a_write():
        since = now()
        wait_for("a write", lambda: client.last_ack() > since)

    lab.db1.run("failoverctl", "restart", service)  # the adopted server is still its unit's
    for machine in lab.databases():
        assert "runs under " + unit in machine.run("failoverctl", "remove", service, "--yes")
        machine.run("systemctl", "restart", unit)
    wait_for_a_write()
    lab.db1.write("/etc/systemd/system/address.service", NETWORK_CONFIGURATION % address)
    lab.db1.run("systemctl", "enable", "address")
    reboot()
    lab.db1.run("apt-get", "purge", "-y", "-q", "failoverd")
    lab.db1.run("rm", "-r", "/var/lib/failoverd")
    reboot()
    return {n for n, _ in client.acks()}


@pytest.mark.spoils_lab
def test_removed_postgresql_runs_under_its_unit(pair):
    acknowledged = remove_and_reboot(pair, SERVICE, "postgresql@%s-main" % POSTGRESQL, ADDRESS, pair.by_service)
    wait_for("the standby to have every commit", poll=0.5, condition=lambda: acknowledged <= set(
        map(int, pair.ask(pair.db2, "SELECT n FROM ledger").split())))


def test_removed_mariadb_runs_under_its_unit(build, mariadb_image, ttl):
    with mariadb_pair(build, mariadb_image, ttl) as (lab, client):
        acknowledged = remove_and_reboot(lab, "shop", "mariadb", "10.0.0.102", client)
        wait_for("the standby to have every commit", poll=0.5, condition=lambda: acknowledged <= set(
            map(int, lab.db2.run("mariadb", "-Ne", "SELECT n FROM test.ledger").split())))
