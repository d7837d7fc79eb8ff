"""Keeps the clouds' clients from reaching anything but the test's own servers, and makes those clients importable."""

import contextlib
import functools
import os
import subprocess
import sys
import threading
from unittest import mock

from expect import check, equal, run

HERE = os.path.dirname(os.path.abspath(__file__))
OWN_NETWORKS = ("127.", "10.77.0.", "10.79.0.")
KEPT_VARIABLES = ("PATH", "TMPDIR", "FAILOVERD_LAB_LOGS", "PYTEST_CURRENT_TEST")

_sealed = threading.Event()


def fetch_packages():
    """Returns their folder. It may need the network, so it comes before the seal. Raises CalledProcessError."""
    return subprocess.run([HERE + "/fetch.sh", sys.executable], capture_output=True, text=True,
                          check=True).stdout.strip()


@contextlib.contextmanager
def importing_from(folder):
    """The folder takes the place of Debian's packages, whose versions do not match its own. What is used of it is
    compiled once."""
    path = [folder, *(entry for entry in sys.path if not entry.endswith("dist-packages"))]
    with mock.patch.multiple(sys, path=path, dont_write_bytecode=False, pycache_prefix=folder + "-compiled"):
        yield


def forbid_other_hosts(event, arguments):
    """Stops a client that falls back on a default host, before the name is looked up."""
    if event in ("socket.getaddrinfo", "socket.gethostbyname") and _sealed.is_set():
        check(str(arguments[0]).startswith(OWN_NETWORKS), "%s is no host of this test" % arguments[0])


@functools.cache
def install_hook():
    """Python cannot remove it again."""
    sys.addaudithook(forbid_other_hosts)


@contextlib.contextmanager
def sealed(home):
    """Fails unless the network namespace has no way out. Within, no name is looked up, and the environment has no
    credentials and no proxy."""
    equal(run("ip", "route") + run("ip", "-6", "route", "show", "default"), "", "routes in the test's namespace")
    install_hook()
    environment = {name: value for name, value in os.environ.items() if name in KEPT_VARIABLES}
    environment.update(HOME=home, AWS_EC2_METADATA_DISABLED="true", NO_GCE_CHECK="true",
                       MOTO_EC2_LOAD_DEFAULT_AMIS="false")
    _sealed.set()
    try:
        with mock.patch.dict(os.environ, environment, clear=True):
            yield
    finally:
        _sealed.clear()
