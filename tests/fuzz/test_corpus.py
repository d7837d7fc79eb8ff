"""Each fuzzer reads its committed corpus once, so that no old finding comes back."""

import pathlib

import pytest

from expect import run
from harness.selection import skip_if_not_built

pytestmark = [pytest.mark.busy, pytest.mark.needs("clang")]
HERE = pathlib.Path(__file__).parent


@pytest.mark.parametrize("target", sorted(path.stem.removeprefix("fuzz-") for path in HERE.glob("fuzz-*.c")))
def test_corpus(build, tmp_path, target):
    program = "%s/sanitized/fuzz-%s" % (build, target)
    skip_if_not_built(program)
    (tmp_path / "empty").touch()
    run(program, "-artifact_prefix=%s/sanitized/" % build, str(tmp_path / "empty"),
        *map(str, (HERE / "corpus" / target).iterdir()), timeout=None, errors="replace")
