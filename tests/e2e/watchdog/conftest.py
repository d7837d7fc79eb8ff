import pytest

from expect import run
from watchdog.guest import TIMEOUT, TOP


@pytest.fixture(scope="session")
def kernel():
    """It is downloaded before a sandbox cuts off the network."""
    return run(str(TOP / "tests/lib/kernel.sh"), "--where", timeout=TIMEOUT).split()[-1]
