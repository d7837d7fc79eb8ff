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


@shared_lab
def lab(build, lab_class):
    """A primary, a standby and a witness. The lease is short, because these tests wait for it to expire."""
    with lab_class(build=build, profile=os.environ.get("PROFILE", "lan")) as lab:
        yield lab.start_pair()
