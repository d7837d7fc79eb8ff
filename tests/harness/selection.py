"""Which tests run, how often, in which order and on which worker."""

import functools
import os
import re
import shutil
import subprocess

import pytest
from xdist.scheduler import LoadScopeScheduling

# Tests of one file run on one worker, unless they differ in one of these parameters.
GROUPS = ("postgres", "mariadb", "mysql", "redis", "sanitized", "valgrind")
# These start first, or one worker would still be busy with them when the others have finished.
SLOWEST = ("tests/machines/", "tests/e2e/mysql/test_debians.py", "tests/package/", "tests/docs/", "tests/lint/",
           "tests/sim/", "tests/mutants/test_mutants.py", "tests/e2e/watchdog/", "tests/e2e/failover/test_faults.py",
           "tests/e2e/etcd/")
# These share no lab, so any worker can take each of them. They come late, and fill the gaps at the end of a run.
INDEPENDENT = ("tests/mutants/test_programs.py",)
BUSY_LIMIT = 1800  # seconds
PACKAGES = {"postgres": ["postgresql-common"], "mariadb": ["mariadb-server", "mariadb-backup"], "mysql": [],
            "redis": ["redis-server"]}


def databases(*names, quick=(), long=(), timing=()):
    """Decorates a test that runs once for each value of its "database" parameter: a key of PACKAGES. With the
    databases in @quick, @long and @timing, it also has that marker."""
    def parameter(name):
        marks = [name] + [mark for mark, some in dict(quick=quick, long=long, timing=timing).items() if name in some]
        return pytest.param(name, marks=[pytest.mark.needs(*PACKAGES[name]), *(getattr(pytest.mark, m) for m in marks)])

    return pytest.mark.parametrize("database", [parameter(name) for name in (*quick, *names, *long)])


def long_except(values, *always):
    """Parameters for a test of which CI runs only the variants in @always every time."""
    return [pytest.param(value, marks=[] if value in always else [pytest.mark.long]) for value in values]


def pytest_addoption(parser):
    parser.addoption("--repeat", type=int, default=1, metavar="N", help="run each Python test N times")


@pytest.fixture
def repetition():
    """The parameter that --repeat adds."""


@pytest.hookimpl(trylast=True)
def pytest_generate_tests(metafunc):
    if metafunc.config.option.repeat > 1:
        metafunc.fixturenames.append("repetition")
        metafunc.parametrize("repetition", range(1, metafunc.config.option.repeat + 1))


@functools.cache
def is_installed(package):
    """Without dpkg we cannot tell, so the test is tried."""
    if not shutil.which("dpkg-query"):
        return True
    answer = subprocess.run(["dpkg-query", "-W", "-f", "${db:Status-Status}\n", package], capture_output=True,
                            text=True, check=False)
    return "installed" in answer.stdout.split()


def pytest_runtest_setup(item):
    missing = [package for mark in item.iter_markers("needs") for package in mark.args if not is_installed(package)]
    if missing:
        pytest.skip("needs the package " + " and ".join(missing))


def skip_if_not_built(program):
    """The quick tier does not build the sanitized programs. In the others, a missing one is a failure."""
    build, sanitized, _ = program.rpartition("/sanitized/")
    if sanitized and not os.path.exists(program) and "FAILOVERD_TEST_ALL_BUILT" not in os.environ:
        goal = "fuzz-programs" if "/fuzz-" in program else "everything"
        pytest.skip('needs "make BUILD=%s/sanitized CC=clang SAN=1 %s"' % (os.path.relpath(build), goal))


def group_of(nodeid):
    path, _, name = nodeid.partition("::")
    if path in INDEPENDENT:
        return nodeid
    parameters = re.split(r"[\[\]-]", name)[1:]
    return " ".join([path, *(group for group in GROUPS if group in parameters)])


def limit_busy_tests(items):
    """At idle priority they can wait for a core for any length of time. check.sh then limits their CPU time."""
    seconds = 0 if os.sched_getscheduler(0) == os.SCHED_IDLE else BUSY_LIMIT
    for item in items:
        if item.get_closest_marker("busy"):
            item.add_marker(pytest.mark.timeout(seconds), append=False)


def pytest_collection_modifyitems(items):
    """Tests that can share a lab follow each other."""
    limit_busy_tests(items)
    places = {}
    items.sort(key=lambda item: (not item.nodeid.startswith(SLOWEST),
                                 places.setdefault(group_of(item.nodeid), len(places)),
                                 bool(item.get_closest_marker("long_lease"))))


class GroupScheduling(LoadScopeScheduling):
    def _split_scope(self, nodeid):
        return group_of(nodeid)


def pytest_xdist_make_scheduler(config, log):
    return GroupScheduling(config, log)
