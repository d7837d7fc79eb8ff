"""The README promises what the page of guarantees promises: no more, and no less."""

import pathlib
import re

import pytest

pytestmark = pytest.mark.quick

ROOT = pathlib.Path(__file__).resolve().parents[2]


def promises(page, heading):
    """The bold words at the start of each list item in a section."""
    section = (ROOT / page).read_text(encoding="utf-8").split("\n## %s\n" % heading)[1].split("\n## ")[0]
    return [" ".join(words.split()) for words in re.findall(r"^(?:-|\d+\.) \*\*(.*?)\*\*", section, re.M | re.S)]


def test_the_readme_has_the_same_promises():
    wanted = promises("docs/start/guarantees.md", "The promises")
    assert wanted and promises("README.md", "Guarantees") == wanted
