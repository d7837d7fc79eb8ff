"""Each fuzzer reads its committed corpus once, so that no old finding comes back."""

import pathlib

import pytest

from expect import run

pytestmark = [pytest.mark.busy, pytest.mark.needs("clang")]
HERE = pathlib.Path(__file__).parent


@pytest.mark.parametrize("target", sorted(path.stem.removeprefix("fuzz-") for path in HERE.glob("fuzz-*.c")))
def test_corpus(build, target):
    run("%s/fuzz/fuzz-%s" % (build, target), "-runs=0", "-artifact_prefix=%s/fuzz/" % build,
        str(HERE / "corpus" / target), timeout=None, errors="replace")
