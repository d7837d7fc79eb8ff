"""Other major versions of PostgreSQL: this machine's, or those that micromamba gets from conda-forge."""
import fcntl
import os
import shutil

import pytest

from expect import run

CACHE = "/var/cache/failoverd-tests"


def fetch(version, root):
    """The programs know where they were installed, so a marker says that they are complete, and not a rename."""
    os.makedirs(CACHE, exist_ok=True)
    with open(root + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(root + "/complete") or not shutil.which("micromamba"):
            return
        shutil.rmtree(root, ignore_errors=True)
        run("sh", "-c", 'micromamba create -y -p "$0" -c conda-forge "$1" && chmod -R a+rX "$0" && touch "$0/complete"',
            root, "postgresql=%d" % version, check=False, timeout=900)


def programs(version):
    """The folder with the programs of that version. Skips the test if there is none."""
    packaged, root = "/usr/lib/postgresql/%d/bin" % version, "%s/conda-postgres-%d" % (CACHE, version)
    if os.path.exists(packaged + "/postgres"):
        return packaged
    fetch(version, root)
    if not os.path.exists(root + "/complete"):
        pytest.skip("needs PostgreSQL %d: install it, or micromamba" % version)
    return root + "/bin"
