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
           "tests/sim/")
PACKAGES = {"postgres": ["postgresql-common"], "mariadb": ["mariadb-server", "mariadb-backup"], "mysql": [],
            "redis": ["redis-server"]}


def databases(*names, quick=(), long=()):
    """Decorates a test that runs once for each value of its "database" parameter: a key of PACKAGES. With the
    databases in @quick and @long, it also has that marker."""
    def parameter(name):
        tier = [pytest.mark.quick] if name in quick else [pytest.mark.long] if name in long else []
        return pytest.param(name, marks=[getattr(pytest.mark, name), pytest.mark.needs(*PACKAGES[name]), *tier])

    return pytest.mark.parametrize("database", [parameter(name) for name in (*quick, *names, *long)])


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
    """Only "make check-rest" builds the sanitized programs. There, a missing one is a failure."""
    build, sanitized, _ = program.rpartition("/sanitized/")
    if sanitized and not os.path.exists(program) and "FAILOVERD_TEST_ALL_BUILT" not in os.environ:
        pytest.skip('needs "make BUILD=%s/sanitized SAN=1 everything"' % os.path.relpath(build))


def group_of(nodeid):
    path, _, name = nodeid.partition("::")
    parameters = re.split(r"[\[\]-]", name)[1:]
    return " ".join([path, *(group for group in GROUPS if group in parameters)])


def pytest_collection_modifyitems(items):
    """Tests that can share a lab follow each other."""
    places = {}
    items.sort(key=lambda item: (not item.nodeid.startswith(SLOWEST),
                                 places.setdefault(group_of(item.nodeid), len(places)),
                                 bool(item.get_closest_marker("long_lease"))))


class GroupScheduling(LoadScopeScheduling):
    def _split_scope(self, nodeid):
        return group_of(nodeid)


def pytest_xdist_make_scheduler(config, log):
    return GroupScheduling(config, log)
