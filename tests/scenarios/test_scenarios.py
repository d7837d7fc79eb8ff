"""Each story in this folder plays out as it is written."""

import pathlib

import pytest

from expect import run
from harness.selection import skip_if_not_built

pytestmark = pytest.mark.busy
STORIES = sorted(pathlib.Path(__file__).parent.glob("*.txt"))


@pytest.mark.parametrize("program", [pytest.param("scenarios", id="plain", marks=pytest.mark.quick),
                                     pytest.param("sanitized/scenarios", id="sanitized")])
@pytest.mark.parametrize("story", STORIES, ids=lambda path: path.stem.replace("-", "_"))
def test_story(build, story, program):
    skip_if_not_built("%s/%s" % (build, program))
    run("%s/%s" % (build, program), str(story), timeout=None)
