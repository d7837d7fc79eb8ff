"""The test commands report only what they ran, stop at Ctrl-C, and ignore the settings of the user's shell."""

import os
import subprocess
import sys

import pytest

from package.deb import ROOT, plain_environment

pytestmark = [pytest.mark.quick, pytest.mark.busy]


def attempt(*command, **variables):
    return subprocess.run(command, cwd=ROOT, env={**plain_environment(), **variables}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, start_new_session=True)


def check_quick(folder, pytest_script, **programs):
    """Runs the quick tier with shell scripts in the place of make, pytest and @programs."""
    for name, script in {"make": "", "python": pytest_script, **programs}.items():
        (folder / name).write_text("#!/bin/sh\n%s\n" % script)
        (folder / name).chmod(0o755)
    return attempt("env", "--default-signal=INT", "tests/lib/check.sh", "run", "quick", BUILD=str(folder),
                   PYTHON=str(folder / "python"), PATH="%s:%s" % (folder, os.environ["PATH"]))


def test_results_that_cannot_be_removed_are_not_counted(tmp_path):
    assert check_quick(tmp_path, "echo 1 passed, 0 failed").returncode == 0
    done = check_quick(tmp_path, "echo 1 passed, 0 failed", rm="exit 1")
    assert done.returncode == 1 and "Cannot replace" in done.stdout


def test_a_phase_may_be_empty_but_not_a_tier(tmp_path):
    empty = "echo 0 passed, 0 failed; exit 5"
    assert check_quick(tmp_path, empty).returncode == 1
    assert check_quick(tmp_path, 'case "$*" in *busy.xml*) %s ;; esac; echo 1 passed, 0 failed' % empty).returncode == 0


def test_no_phase_begins_after_ctrl_c(tmp_path):
    done = check_quick(tmp_path, "trap '' INT; kill -INT 0; exit 2")
    assert done.returncode == 130 and done.stdout.count("== quick: ") == 1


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
