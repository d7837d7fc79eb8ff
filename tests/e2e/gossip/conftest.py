import pytest

from gossip.pool import PoolLab
from harness.labs import shared_lab


@pytest.fixture
def pool():
    """The default; a test or a file overrides it with "sealed" for a pool that is encrypted."""
    return "open"


@shared_lab
def lab(build, pool):
    """Three failoverd nodes and two serf agents."""
    with PoolLab(build, sealed=pool == "sealed", profile="cloud") as lab:
        lab.start()
        yield lab
