import pytest

from gossip.pool import PoolLab
from harness.labs import shared_lab


@pytest.fixture
def pool():
    """The default; a test or a file overrides it with "sealed" for a pool that is encrypted."""
    return "open"


@pytest.fixture
def clustered():
    """Whether the failoverd nodes form one cluster. Its members declare each other dead after a stall of half a
    second, so only tests of failures want that."""
    return False


@shared_lab
def lab(build, pool, clustered):
    """Three failoverd nodes and two serf agents."""
    with PoolLab(build, sealed=pool == "sealed", clustered=clustered) as lab:
        lab.start()
        yield lab
