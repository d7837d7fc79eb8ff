"""Booted machines as fixtures. DEBIAN=12 or DEBIAN=13 chooses their release; the default is this machine's."""

import os

import pytest

from expect import Failure
from harness.labs import shared_lab
from machines import debian
from machines.pair import Image, Pair
from machines.patroni import PACKAGES

# Only Debian unstable has MySQL, and Ubuntu takes its packaging from there. An older systemd-sysusers does not
# understand how it asks for its user.
MYSQL = r"""
sed -n '1s/ [a-z]* main$/ sid main/p' /etc/apt/sources.list >/etc/apt/sources.list.d/sid.list
printf 'Package: *\nPin: release n=sid\nPin-Priority: 50\n' >/etc/apt/preferences.d/sid
apt-get update -q
useradd --system --user-group --home-dir /nonexistent mysql
mount --bind /bin/true /bin/systemd-sysusers
apt-get install -y -q --no-install-recommends -t sid -o Dpkg::Options::=--force-overwrite mysql-server logrotate
rm /etc/apt/sources.list.d/sid.list
"""


@pytest.fixture(scope="session")
def image(build):
    if os.geteuid() != 0:
        pytest.skip("needs root")
    if not debian.RELEASE:
        pytest.skip("needs Debian 12 or 13, or one of them in the variable DEBIAN")
    return Image(build)


@pytest.fixture(scope="session")
def mariadb_image(image):
    return image.with_packages("mariadb-server", "mariadb-backup")


@pytest.fixture(scope="session")
def mysql_image(image):
    try:
        return image.after(MYSQL)
    except Failure as failure:
        pytest.skip("needs mysql-server of Debian unstable: " + str(failure).strip().splitlines()[-1])


@pytest.fixture(scope="session")
def patroni_image(image):
    return image.after(PACKAGES)


@shared_lab
def machines(build, image):
    """Three machines that have booted, and nothing more."""
    with Pair(build, image) as lab:
        lab.boot()
        yield lab


@pytest.fixture
def ttl():
    """Seconds. A restart of failoverd must fit into the lease, also on a busy host."""
    return 8


@shared_lab
def pair(build, image, ttl):
    """Three machines on which the tutorial was followed, and clients that write all the time."""
    with Pair(build, image, ttl) as lab:
        lab.boot()
        lab.install_by_the_tutorial()
        lab.set_up_by_the_tutorial()
        yield lab
