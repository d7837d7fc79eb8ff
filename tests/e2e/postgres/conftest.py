"""Fixtures that several files of this folder share."""
import contextlib
import os

import pytest

from agents import BIN, World


@pytest.fixture
def w(sandbox, build):
    """Two nodes for PostgreSQL agents, without data and without failoverd."""
    if not os.path.exists(BIN + "/postgres"):
        pytest.skip("needs the package postgresql")
    with contextlib.closing(World(os.path.join(build, "failoverd-postgres"))) as world:
        yield world
