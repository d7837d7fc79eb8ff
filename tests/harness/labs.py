"""Labs as fixtures. Building a lab takes seconds, so the tests of a file share one for as long as they pass."""

import contextlib
import inspect
import os
import pathlib
import re

import pytest

from harness import isolation
from lab import Lab
from seeds import SEEDS

FAILED = pytest.StashKey[bool]()
ASYNC_TESTS = pathlib.Path(__file__).with_name("async-tests").read_text(encoding="utf-8").splitlines()


def pytest_addoption(parser):
    # Write it as --build=FOLDER: until pytest has loaded this file, it takes a separate word for a path of tests.
    parser.addoption("--build", default="build", metavar="FOLDER", help="where the programs are (default: build)")
    parser.addoption("--own-labs", action="store_true", help="give every test a new lab, as if it ran alone")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    if (yield).get_result().failed:
        item.stash[FAILED] = True


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    """A lab from an ordinary fixture never sees the failure of its test. lend() looks after the shared ones."""
    failure = (yield).excinfo
    if not failure or failure[0] is pytest.skip.Exception or not isinstance(item, pytest.Function):
        return
    lab, held = item.funcargs.get("lab"), item.funcargs.get("bench")
    if hasattr(lab, "keep_logs") and not (held and held.lab is lab):
        lab.keep_logs(file_name(item))


def file_name(test):
    """GitHub rejects all artifacts of a run if one of them has such a character in its name."""
    return re.sub(r'[":<>|*?/\\]', "_", test.name)


def build_folder(config):
    return os.path.join(config.rootpath, config.option.build)


def pytest_configure(config):
    if not config.option.build:
        raise pytest.UsageError("--build needs the name of a folder")
    if config.option.build != "build" and not os.path.isdir(build_folder(config)):
        raise pytest.UsageError('--build: {0} is no folder; run "make BUILD={0} everything" first'
                                .format(config.option.build))


@pytest.fixture(scope="session")
def build(pytestconfig):
    """The absolute path of the folder with the programs."""
    return build_folder(pytestconfig)


class Bench:
    """Holds the one lab that exists at a time."""

    def __init__(self):
        self.stack = contextlib.ExitStack()
        self.recipe = self.lab = None

    def get(self, make, arguments, on_disk):
        if self.recipe != (make, arguments, Lab.is_async):
            self.clear()
            with contextlib.ExitStack() as stack:
                stack.enter_context(isolation.sandbox(on_disk))
                self.lab = stack.enter_context(contextlib.contextmanager(make)(**arguments))
                self.stack = stack.pop_all()
            self.recipe = make, arguments, Lab.is_async
        return self.lab

    def clear(self):
        self.recipe = self.lab = None
        self.stack.close()


BENCH = Bench()


def pytest_fixture_setup(fixturedef):
    """The lab of the test before may still be there. A fixture that outlives labs must not be made in its sandbox,
    where it could download nothing and would lose its temporary files."""
    if fixturedef.scope != "function":
        BENCH.clear()


@pytest.fixture(scope="session")
def seed_folder():
    with SEEDS.kept():
        yield


@pytest.fixture(scope="module")
def bench(seed_folder):
    yield BENCH
    BENCH.clear()


@pytest.fixture
def sandbox(bench):
    """The temporary folder of a new sandbox, for a test or fixture that builds what it needs by itself."""
    bench.clear()
    with isolation.sandbox() as folder:
        yield folder


@pytest.fixture(autouse=True)
def replication_of_labs(request):
    name = request.node.nodeid.removeprefix("tests/e2e/").partition("[")[0]
    is_listed = name in ASYNC_TESTS and request.node.get_closest_marker("long")
    Lab.is_async = bool(is_listed or request.node.get_closest_marker("asynchronous"))


def lend(request, bench, make, arguments, on_disk):
    alone = request.config.option.own_labs or request.node.get_closest_marker("own_lab")
    is_last = alone or request.node.get_closest_marker("spoils_lab")
    if alone:
        bench.clear()
    lab = bench.get(make, arguments, on_disk)
    yield lab

    reusable = False
    try:
        if not request.node.stash.get(FAILED, False):
            if not is_last and hasattr(lab, "restore"):
                lab.restore()
            reusable = True
    finally:
        try:
            if not reusable and hasattr(lab, "keep_logs"):
                lab.keep_logs(file_name(request.node))
        finally:
            if is_last or not reusable:
                bench.clear()


def shared_lab(make=None, *, on_disk=False):
    """Decorates a generator that builds a lab, yields it and removes it. The result is a fixture:

        @shared_lab
        def lab(build, database):
            with LABS[database](build=build) as lab:
                lab.start()
                yield lab

    The generator runs in a sandbox, where tempfile.mkdtemp() gives it folders. Consecutive tests with equal arguments
    get the same lab. After a test that passed, the lab's restore() must make it fit for the next one. After a failure,
    its keep_logs(test) prints the evidence, and the next test gets a new lab. Both methods are optional."""
    if make is None:
        return lambda generator: shared_lab(generator, on_disk=on_disk)

    def fixture(request, bench, **arguments):
        yield from lend(request, bench, make, arguments, on_disk)

    names = ["request", "bench", *inspect.signature(make).parameters]
    fixture.__signature__ = inspect.Signature([inspect.Parameter(n, inspect.Parameter.KEYWORD_ONLY) for n in names])
    fixture.__doc__ = make.__doc__
    return pytest.fixture(fixture, name=make.__name__)
