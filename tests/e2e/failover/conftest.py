"""The lab of the tests that have a "database" parameter."""

import os

import pytest

from databases import LABS, need_mysql
from failover.redislab import RedisLab
from harness.labs import shared_lab


@pytest.fixture
def lab_class(database, bench):
    if database == "mysql":
        need_mysql(bench)
    return {**LABS, "redis": RedisLab}[database]


@pytest.fixture
def lease(request):
    """Short by default, because most of these tests wait for it to expire."""
    return "  ttl = 8s\n" if request.node.get_closest_marker("long_lease") else ""


@shared_lab
def lab(build, lab_class, lease):
    """A primary, a standby and a witness."""
    with lab_class(build=build, profile=os.environ.get("PROFILE", "lan"), extra=lease) as lab:
        yield lab.start_pair()
