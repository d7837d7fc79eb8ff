"""Today's programs go on with a set-up, a major upgrade and users' slots as an earlier release has left them."""

import contextlib
import os

import pytest

from agents import BIN
from earlier import COMMITS
from lab import Lab
from postgres.converting import Converting
from postgreses import programs
from upgrade import stored_major, stored_setup
from upgrade.stored import Fixture

pytestmark = pytest.mark.parametrize("fixture", [f for f in map(Fixture, COMMITS) if f.has_procedures], ids=str)


@pytest.fixture(scope="session")
def postgreses():
    """Nothing can be downloaded from within a sandbox."""
    return {version: programs(version) for version in stored_major.VERSIONS}


@pytest.fixture
def w(postgreses, sandbox, build):
    if postgreses[15] != BIN:
        pytest.skip("the nodes begin with the usual version, which must be 15")
    with contextlib.closing(Converting(os.path.join(build, "failoverd-postgres"), postgreses,
                                       *stored_major.VERSIONS)) as world:
        yield world


def test_stored_slots_keep_their_owners_and_a_stored_upgrade_is_concluded(w, fixture):
    recorded = fixture.load("major.json")
    found = stored_major.story(w, lambda moment: stored_major.replace_files(w, moment, recorded["files"][moment]))
    assert found == recorded["answers"]


@pytest.mark.needs("dbus-daemon", "python3-jeepney")
def test_a_stored_setup_goes_on(sandbox, build, fixture):
    with Lab(build=build) as lab:
        machine = stored_setup.Machine(lab)
        for moment, recorded in fixture.load("setup.json").items():
            assert stored_setup.answers(machine, stored_setup.archive_of(fixture, moment)) == recorded
