"""The RPM's scriptlets do what test_life.py shows for the Debian package. rpm runs them on booted Debian machines."""

import os

import pytest

from expect import check, equal, now
from harness.labs import shared_lab
from machines import debian
from machines.pair import MARKS, TUTORIAL, Pair
from package.deb import build_rpm

pytestmark = [*MARKS, pytest.mark.needs("rpm"), pytest.mark.long,
              pytest.mark.skipif(debian.RELEASE != debian.HOST_RELEASE, reason="the RPM fits only this release")]

NEWER = "99"
ENABLED = "/etc/systemd/system/multi-user.target.wants/failoverd.service"


@pytest.fixture(scope="module")
def rpms(build):
    return build_rpm(build), build_rpm(build, NEWER)


@pytest.fixture(scope="module")
def image_with_rpm(image):
    """The host's settings may make apt delete what the layer below has downloaded."""
    return image.with_packages("rpm").after("apt-get install -y -q --download-only postgresql")


@shared_lab
def lab(build, rpms, image_with_rpm, ttl):
    with Pair(build, image_with_rpm, ttl) as made:
        made.boot()
        yield made


def install(machine, path):
    return machine.run("rpm", "-U", "--nodeps", machine.copy(path, "/root"))


@pytest.mark.spoils_lab
@pytest.mark.alerts("unverified", "second_master")
def test_installation_upgrade_and_removal(lab, rpms):
    for machine in lab.machines.values():
        check("failoverd waits for" in install(machine, rpms[0]), "no advice")
    lab.on_each(lab.databases(), "sh", "-c", TUTORIAL[2].splitlines()[1])
    lab.set_up_by_the_tutorial()
    primary, standby = lab.wait_whole()

    before = primary.run("systemctl", "show", "-P", "MainPID", "failoverd")
    lab.moves_nothing(lambda: install(primary, rpms[1]))
    check(before != primary.run("systemctl", "show", "-P", "MainPID", "failoverd"), "the old program goes on")
    equal(primary.run("failoverd", "--version").split()[:2], ["failoverd", NEWER])

    since = now()
    primary.write("/etc/systemd/system/failoverd.service.d/dead.conf", "[Service]\nRestart=no\n")
    primary.run("systemctl", "daemon-reload")
    primary.run("sh", "-c", "pids=$(pgrep ^failoverd); kill -STOP $pids; kill -KILL $pids; true")
    lab.wait_for_writes(since + lab.ttl)
    said = primary.run("rpm", "-e", "failoverd", check=False)
    check("may still accept writes" in said, said)
    lab.judge(since, moves=1)
    check(os.path.lexists(primary.root + ENABLED), "the unit is not enabled")

    since = now()
    standby.run("rpm", "-e", "failoverd")
    lab.wait_for_writes(now())
    equal(lab.writers_in_turn(since)[-1], primary.name, "who accepts writes")
    equal(standby.run("pgrep", "-l", "failoverd", check=False), "", "what still runs")
    check(not os.path.lexists(standby.root + ENABLED), "the unit is still enabled")
    standby.run("ls", "/var/lib/failoverd/raft", "/etc/failoverd/failoverd.conf")
