"""The lab of the tests that have a "database" parameter."""

import pytest

from etcdlab import LABS
from failover.conftest import lease  # noqa: F401
from harness.labs import shared_lab


def pytest_collection_modifyitems(items):
    for item in items:
        if "/e2e/etcd/" in item.nodeid:
            item.add_marker(pytest.mark.needs("etcd-server", "etcd-client"))


@shared_lab
def lab(build, database, lease):  # noqa: F811
    """A primary, a standby and an etcd of three members. On a busy machine, etcd can take seconds to answer."""
    with LABS[database](build=build, extra=lease, etcd_options=["timeout = 3s"]) as lab:
        yield lab.start_pair()
