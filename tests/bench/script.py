"""What the stand-alone benchmarks share. They run with tests and tests/e2e on the import path, as make arranges."""

import argparse
import contextlib
import os
import sys
import tempfile

from expect import run
from harness import init, isolation


def parser_of(description):
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    return parser


@contextlib.contextmanager
def sandbox():
    """Starts the script over in namespaces of its own, unless it is there already. Data is on the real disk."""
    if not init.is_isolated():
        os.execv(sys.executable, [*isolation.ISOLATED_PYTHON, *sys.argv])
    with isolation.sandbox(on_disk=True):
        yield


def require_disk():
    if run("stat", "-f", "-c", "%T", tempfile.gettempdir()).strip() == "tmpfs":
        sys.exit("The temporary folder is in memory. Set TMPDIR to a folder on a disk.")
