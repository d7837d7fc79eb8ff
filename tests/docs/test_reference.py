"""The generated pages of the reference say what the programs' tables say."""

import pathlib
import runpy

import pytest

pytestmark = pytest.mark.quick

SCRIPT = runpy.run_path(str(pathlib.Path(__file__).resolve().parents[2] / "packaging/manual/reference.py"))
PAGE = "# Title\n\n{BEGIN}\n## a\n\nstale\n\n{NOTE}kept\n".format(**SCRIPT)


def test_no_page_is_stale(build):
    stale = [path.name for path, text in SCRIPT["pages"](build) if path.read_text(encoding="utf-8") != text]
    assert not stale, 'run "make docs"'


def test_only_the_generated_text_is_replaced():
    assert SCRIPT["rewritten"](PAGE, [["## a", "fresh"], ["## b"]]) == PAGE.replace("stale", "fresh") + "\n## b\n"


def test_a_note_does_not_vanish_with_its_heading():
    with pytest.raises(ValueError, match="## a"):
        SCRIPT["rewritten"](PAGE, [["## b"]])
