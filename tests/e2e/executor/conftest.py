"""Every test of the executor gets a machine of its own."""
import contextlib
import os

import pytest

from agents import BIN
from executor.host import Host
from executor.machine import ip
from expect import check
from harness.labs import FAILED


@pytest.fixture
def host(request, sandbox, build):
    """A configured executor that is not started yet. After a test that has passed, it must stop cleanly."""
    if not os.path.exists(BIN + "/postgres"):
        pytest.skip("needs the package postgresql")
    ip("link", "add", "v0", "type", "veth", "peer", "name", "v1")
    ip("link", "set", "v0", "up")
    ip("link", "set", "v1", "up")
    ip("addr", "add", "10.99.0.1/24", "dev", "v0")
    with contextlib.closing(Host(build)) as made:
        yield made
        try:
            if not request.node.stash.get(FAILED, False):  # it would wait for a release that nobody finishes
                made.stop()
        finally:
            print(made.log.read_text(errors="replace"))
        check(not made.logged("Sanitizer") and not made.logged("runtime error"), "a sanitizer complains")
