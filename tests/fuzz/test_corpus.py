"""Each fuzzer reads its committed corpus so that no old finding comes back, and then mutates it briefly."""

import pathlib

import pytest

from expect import run
from harness.selection import skip_if_not_built

pytestmark = [pytest.mark.busy, pytest.mark.needs("clang")]
HERE = pathlib.Path(__file__).parent

# Each run tries the same inputs. This build has no coverage counters, and the options turn off all else that would
# steer the mutations: compared values, which may be random, and repeated runs in search of a leak. A leak still fails
# the program at its exit.
REPEATABLE = ["-seed=1", "-keep_seed=1", "-use_cmp=0", "-detect_leaks=0", "-timeout=0"]
# How many mutations a target gets, so that it takes less than a second of CPU time.
USUAL_MUTATIONS = 1000
MUTATIONS = {"tls": 40, "node-message": 200, "lines": 500, "member-files": 500, "binlog": 10000, "etcd-answer": 5000,
             "figures": 5000, "mysql-options": 5000, "postgres-text": 10000}


@pytest.mark.parametrize("target", sorted(path.stem.removeprefix("fuzz-") for path in HERE.glob("fuzz-*.c")))
def test_corpus(build, target):
    program = "%s/sanitized/fuzz-%s" % (build, target)
    skip_if_not_built(program)
    seeds = sorted(map(str, (HERE / "corpus" / target).iterdir()))
    runs = len(seeds) + MUTATIONS.get(target, USUAL_MUTATIONS)
    run(program, *REPEATABLE, "-runs=%d" % runs, "-seed_inputs=" + ",".join(seeds),
        "-artifact_prefix=%s/sanitized/" % build, timeout=None, errors="replace")
