"""The project's own rules (lint.py), the formatter and the static checkers (checkers.py) have no complaints."""

import pathlib
import sys

import pytest

from expect import run

pytestmark = pytest.mark.busy
HERE = pathlib.Path(__file__).parent
QUICK = ["format", "tidy", "flake8", "mypy"]


@pytest.mark.quick
def test_layers_and_purity(build):
    run(sys.executable, str(HERE / "lint.py"), build, cwd=HERE.parents[1], timeout=None)


@pytest.mark.parametrize("checker", [*(pytest.param(name, marks=pytest.mark.quick) for name in QUICK), "analyzer"])
def test_checker(checker):
    run(sys.executable, str(HERE / "checkers.py"), checker, timeout=None)
