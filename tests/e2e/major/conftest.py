"""Fixtures for major upgrades of whole clusters."""

import pytest

from major.majorlab import MajorLab, all_programs

pytest.register_assert_rewrite("major.shop")


@pytest.fixture(scope="session")
def postgreses():
    """Nothing can be downloaded from within a sandbox."""
    return all_programs()


@pytest.fixture
def lab(request, postgreses, sandbox, build):
    """A whole lab with the options of majorlab.lab_with(). An upgrade cannot be repeated, so no lab is shared."""
    with MajorLab(build, postgreses, **getattr(request, "param", {})) as lab:
        yield lab.start_pair()
