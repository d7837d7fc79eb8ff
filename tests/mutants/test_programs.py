"""Each patch in programs/ is a deliberate bug outside the pure cores, and the test that its head names fails on it."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

import pytest

from expect import run
from harness import init
from harness.trees import ROOT, apply_patch, copy_with_objects

pytestmark = pytest.mark.needs("patch")

FOLDERS = ["actions", "conf", "daemon", "election", "netlink", "system"]
SOURCES = [*FOLDERS, "Makefile", "CHANGELOG.md", "packaging", "tests/lib", "tests/e2e/tools", "tests/e2e/tools.mk"]


class Mutant:
    def __init__(self, patch):
        text = patch.read_text(encoding="utf-8")
        head = re.match(r"Rule: .+\nProgram: (\S+)\nTest: (\S+::.+)\n", text)
        assert head, "%s must begin with the lines Rule, Program and Test" % patch
        self.patch = patch
        self.program, self.test = head.groups()
        self.test_file = self.test.partition("::")[0]
        self.files = re.findall(r"^\+\+\+ b/(\S+)", text, re.M)

    def as_parameter(self):
        about = pytest.mark.about(str(self.patch.relative_to(ROOT)), self.test_file, *self.files)
        return pytest.param(self, id=self.patch.stem, marks=about)


MUTANTS = [Mutant(patch) for patch in sorted(ROOT.glob("tests/mutants/programs/*.patch"))]


@pytest.fixture
def tree():
    """Unlike tmp_path, it is open to the users that the programs run as."""
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        yield pathlib.Path(folder)


def run_pytest(build, tree, *arguments):
    """In namespaces of its own. The logs of its labs are not kept, since they are meant to fail."""
    variables = {name: value for name, value in os.environ.items() if name != init.ISOLATED}
    return subprocess.run([sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--build=%s" % build,
                           "--basetemp=%s/tmp" % tree, *arguments],
                          cwd=ROOT, env={**variables, "FAILOVERD_LAB_LOGS": str(tree / "labs")}, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")


def build_copy(mutant, build, tree, is_patched=True):
    """Builds the mutant's program in @tree. The other programs there are links into @build."""
    unit_tests = [os.path.dirname(mutant.test_file)] if mutant.test_file.endswith(".c") else []
    copy_with_objects(SOURCES + unit_tests, build, tree)
    if is_patched:
        apply_patch(mutant.patch, tree)
    run("make", "BUILD=build", "WERROR=", "build/" + mutant.program, cwd=tree, timeout=None)
    for pattern in "failover*", "e2e/*":
        for program in pathlib.Path(build).glob(pattern):
            link = tree / "build" / program.relative_to(build)
            link.parent.mkdir(exist_ok=True)
            if not link.exists():
                link.symlink_to(program)


def failure_of(test, tree):
    """How the body of @test fails with the programs in @tree, or None if the test passes."""
    done = run_pytest(tree / "build", tree, "--junitxml=%s/report.xml" % tree, test)
    assert done.returncode in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED), done.stdout
    report = ElementTree.parse(tree / "report.xml")
    for skipped in report.iter("skipped"):
        pytest.skip(skipped.get("message"))
    for failure in report.iter("failure"):  # that of a fixture is an "error"
        assert "Could not run test" not in failure.text, failure.text  # cmocka's words for the same
        return failure.text
    assert done.returncode == pytest.ExitCode.OK, "the test has failed outside its body:\n" + done.stdout
    return None


@pytest.mark.quick
@pytest.mark.busy
def test_each_patch_still_applies_and_compiles(tree):
    includes = run("pkg-config", "--cflags", "libpq", "libmariadb").split()
    for mutant in MUTANTS:
        run("cp", "--parents", *mutant.files, str(tree), cwd=ROOT)
        apply_patch(mutant.patch, tree)
        run("cc", "-fsyntax-only", "-Werror=implicit-function-declaration", "-D_GNU_SOURCE", "-I%s" % ROOT, *includes,
            *mutant.files, cwd=tree)


@pytest.mark.quick
@pytest.mark.busy
def test_each_patch_names_one_test_that_runs_beside_others_in_every_run_of_ci(build, tree):
    files = sorted({mutant.test_file for mutant in MUTANTS})
    done = run_pytest(build, tree, "--collect-only", "-m", "not timing and not long", *files)
    assert done.returncode == pytest.ExitCode.OK, done.stdout
    assert not {mutant.test for mutant in MUTANTS} - set(done.stdout.splitlines())


@pytest.mark.long
@pytest.mark.parametrize("mutant", [mutant.as_parameter() for mutant in MUTANTS])
def test_is_killed(build, tree, mutant):
    build_copy(mutant, build, tree)
    failure = failure_of(mutant.test, tree)
    assert failure, "it has survived " + mutant.test
    print(failure)


@pytest.mark.long
@pytest.mark.parametrize("program", sorted({mutant.program for mutant in MUTANTS}))
def test_a_copy_without_the_patch_survives(build, tree, program):
    """Otherwise a fault of the copy would pass for the death of every mutant."""
    mutant = next(mutant for mutant in MUTANTS if mutant.program == program)
    build_copy(mutant, build, tree, is_patched=False)
    assert failure_of(mutant.test, tree) is None
