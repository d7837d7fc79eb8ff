"""The programs of earlier commits, for tests of upgrades."""

import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
COMMITS = sorted(path.parent.name for path in ROOT.glob("tests/fixtures/*/answers.json"))
OLDEST_MEMBER = "2b5c77a4"  # version 1.2, from which a rolling upgrade starts
NO_HISTORY = 3  # the exit status of commit.sh in a clone without that commit


def build_of(commit):
    """The folder with the programs of @commit, which is built once. Skips the test if the history lacks it."""
    built = subprocess.run([ROOT / "tests/lib/commit.sh", commit], text=True, stdout=subprocess.PIPE, check=False)
    if built.returncode == NO_HISTORY:
        pytest.skip("commit %s is not in the history of this clone" % commit)
    built.check_returncode()
    return os.path.join(built.stdout.strip(), "build")
