"""Booted machines as fixtures. DEBIAN=12 or DEBIAN=13 chooses their release; the default is this machine's."""

import os

import pytest

from harness.labs import shared_lab
from machines import debian
from machines.pair import Image, Pair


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
        try:
            lab.boot()
            lab.install_by_the_tutorial()
            lab.set_up_by_the_tutorial()
        except BaseException:
            lab.keep_logs("setup")
            raise
        yield lab
