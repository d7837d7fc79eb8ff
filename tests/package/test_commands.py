"""The test commands report only what they ran, stop at Ctrl-C, and ignore the settings of the user's shell."""

import os
import shutil
import subprocess
import sys

import pytest

from package.deb import ROOT, plain_environment

pytestmark = pytest.mark.quick


def attempt(*command, **variables):
    return subprocess.run(command, cwd=ROOT, env={**plain_environment(), **variables}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, start_new_session=True)


# In the place of pytest: "ends OUTCOME..." has a test end with each outcome.
PYTEST = r"""words="$*"; journal=${words#*--journal=}
ends() { for outcome; do printf '%s\t2\t1\ttests/x.py::y\t\n' $outcome >>$journal; done; echo 0 passed, 0 failed; }
"""


def check(folder, pytest_script, tier="quick", variables=(), **programs):
    """Runs a tier with shell scripts in the place of make, pytest and @programs."""
    scripts = {"make": "", "python": PYTEST + pytest_script, **programs}
    for name, script in scripts.items():
        (folder / name).write_text("#!/bin/sh\n%s\n" % script)
        (folder / name).chmod(0o755)
    return attempt("env", "--default-signal=INT", *variables, str(folder / "top/tests/lib/check.sh"), tier,
                   BUILD=str(folder / "build"), PYTHON=str(folder / "python"),
                   PATH="%s:%s" % (folder, os.environ["PATH"]))


@pytest.fixture
def folder(tmp_path):
    """It has a source tree with just the scripts, in which nothing is installed."""
    scripts = tmp_path / "top/tests/lib"
    scripts.mkdir(parents=True)
    for name in ("check.sh", "sum.sh"):
        shutil.copy(os.path.join(ROOT, "tests/lib", name), scripts)
    (scripts / "deps.sh").symlink_to("/bin/true")
    return tmp_path


def test_results_that_cannot_be_removed_are_not_counted(folder):
    assert check(folder, "ends passed").returncode == 0
    done = check(folder, "ends passed", rm="exit 1")
    assert done.returncode == 1 and "Cannot replace" in done.stdout


def test_a_phase_may_be_empty_but_not_a_tier(folder):
    assert check(folder, "ends; exit 5").returncode == 1
    assert check(folder, 'case "$*" in *busy.xml*) ends; exit 5 ;; esac; ends passed').returncode == 0


@pytest.mark.parametrize("phase", ["busy", "labs"])
@pytest.mark.parametrize("script", ["ends failed; exit 1", "ends passed; exit 1", "ends passed; exit 3", "exit 0"])
def test_one_bad_phase_fails_the_tier(folder, phase, script):
    done = check(folder, 'case "$*" in *%s.xml*) %s ;; esac; ends passed' % (phase, script))
    assert done.returncode == 1 and done.stdout.endswith(" passed, 1 failed\n")


def test_failed_build_fails_the_tier(folder):
    done = check(folder, "ends passed", make="exit 2")
    assert done.returncode == 1 and "FAILED the build in" in done.stdout and "== quick: labs" not in done.stdout


def test_no_phase_begins_after_ctrl_c(folder):
    done = check(folder, "case $* in *labs.xml*) trap '' INT; kill -INT 0; exit 2 ;; esac; ends passed")
    assert done.returncode == 130 and "== quick: units" not in done.stdout
    assert "has not reached its end" in attempt("tests/lib/sum.sh", str(folder / "build/check/quick")).stdout


def test_share_is_printed_and_can_be_chosen(folder):
    done = check(folder, 'case "$*" in *--share=c*) ends passed ;; esac', "rest", ["SHARE=c"])
    assert done.returncode == 0 and '"make check-all SHARE=c" repeats' in done.stdout
    assert "must be one of" in check(folder, "ends passed", "rest", ["SHARE=16"]).stdout


def test_release_is_resumed_only_with_the_same_sources(folder):
    def n_runs(*variables):
        done = check(folder, "ends passed", "release", variables, make="echo 0 passed, 0 failed")
        assert done.returncode == 0, done.stdout
        return len((folder / "build/check/release/labs.tsv").read_text().splitlines()), "other sources" in done.stdout

    assert [n_runs(), n_runs()] == [(1, False), (2, False)]
    (folder / "top/new.c").touch()
    assert n_runs("RESUME=1") == (3, True)
    assert n_runs() == (1, False)


def test_missing_sanitized_program_is_skipped_unless_all_was_built(tmp_path):
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "--build=%s" % tmp_path,
               "tests/sim/test_sim.py::test_with_sanitizers"]
    done = attempt(*command)
    assert done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED and "SAN=1 everything" in done.stdout
    assert attempt(*command, FAILOVERD_TEST_ALL_BUILT="1").stdout.endswith("0 passed, 1 failed\n")


def test_lab_keeps_only_our_own_variables():
    foreign = ["PGUSER", "MYSQL_PWD", "ETCDCTL_ENDPOINTS", "SERF_RPC_ADDR", "FAILOVERD_ADDRESS", "AWS_PROFILE"]
    kept = ["PG_BIN", "MYSQL", "MYSQL_BIN", "ETCD", "PROFILE", "FAILOVERD_LAB_LOGS", "https_proxy"]
    script = "import os; os.umask(0o77); import lab; print(oct(os.umask(0)), os.environ['PATH'], *os.environ)"
    umask, path, *names = attempt(sys.executable, "-c", script, PYTHONPATH="tests/e2e", PATH="/usr/bin",
                                  **dict.fromkeys(foreign + kept, "x")).stdout.split()
    assert (umask, path) == ("0o22", "/usr/bin:/usr/sbin:/sbin")
    assert set(names) & set(foreign + kept) == set(kept)
