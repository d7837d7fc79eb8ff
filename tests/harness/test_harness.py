"""Mistakes in starting the tests end in a clear message, and never look like a pass."""

import os
import subprocess
import sys

import pytest

pytestmark = pytest.mark.quick

PRINT_TMPDIR = "import environment, tempfile; environment.clean(); print(tempfile.gettempdir())"
FIXTURE_AFTER_LAB = """
import os, pytest
from harness.labs import shared_lab
def network(): return os.readlink("/proc/thread-self/ns/net")
OUTSIDE = network()
@shared_lab
def lab(): yield network()
@pytest.fixture(scope="module")
def download(): return network()
def test_first(lab): assert lab != OUTSIDE
def test_second(lab, download): assert download == OUTSIDE != lab == network()
"""
ALERTS = """
import os, pytest, alerts
def alert(folder):
    with alerts.watched_log(folder / "log") as log: log.write(b"failoverd[1] ALARM: two machines run as a")
    os.remove(folder / "log")
@pytest.mark.alerts("twin")
def test_expected(tmp_path): alert(tmp_path)
@pytest.mark.alerts("old_copy")
def test_of_another_kind(tmp_path): alert(tmp_path)
def test_unexpected(tmp_path): alert(tmp_path)
def test_quiet(): pass
"""


def start(config, *command, **variables):
    """Its exit status and all its output."""
    done = subprocess.run(command, cwd=config.rootpath, env={**os.environ, **variables}, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, done.stdout


def test_tmpdir_is_used_only_if_servers_can_reach_it(pytestconfig, tmp_path):
    def used(folder):
        return start(pytestconfig, sys.executable, "-c", PRINT_TMPDIR, PYTHONPATH="tests/e2e", TMPDIR=folder)

    tmp_path.chmod(0o700)
    assert used(str(tmp_path)) == (0, "/tmp\n")
    assert used("/var/tmp") == (0, "/var/tmp\n")


def test_mistyped_unit_test_fails(pytestconfig, build):
    status, output = start(pytestconfig, os.path.join(build, "unit", "test-raft-vote"), UNIT_TEST="no_such_test")
    assert status == 2 and "UNIT_TEST names no test" in output


def test_missing_build_folder_is_refused(pytestconfig):
    status, output = start(pytestconfig, sys.executable, "-m", "pytest", "--build=/nonexistent", "tests/scenarios")
    assert status == pytest.ExitCode.USAGE_ERROR and "/nonexistent is no folder" in output


def test_alert_that_a_test_does_not_expect_fails_it(pytestconfig, tmp_path):
    test = tmp_path / "test_alerts.py"
    test.write_text(ALERTS)
    _, output = start(pytestconfig, sys.executable, "-m", "pytest", "-p", "harness.alerts", str(test),
                      PYTHONPATH="tests:tests/e2e", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "2 failed, 2 passed" in output and "::test_unexpected" in output and "::test_of_another_kind" in output


def test_interrupted_run_says_that_its_count_is_partial(pytestconfig, tmp_path):
    test = tmp_path / "test_interrupted.py"
    test.write_text("def test_first(): pass\ndef test_second(): raise KeyboardInterrupt\n")
    status, output = start(pytestconfig, sys.executable, "-m", "pytest", "-p", "harness.summary", str(test),
                           PYTHONPATH="tests", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert status == pytest.ExitCode.INTERRUPTED
    assert output.endswith("not all tests are counted.\n1 passed, 0 failed\n")


@pytest.mark.parametrize("workers", ["0", "2"])
def test_journal_has_each_result_and_only_what_has_passed_is_left_out(pytestconfig, tmp_path, workers):
    def results():
        start(pytestconfig, sys.executable, "-m", "pytest", "-p", "xdist", "-p", "harness.journal", "-n", workers,
              "--journal=%s/journal" % tmp_path, str(tmp_path), PYTHONPATH="tests", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
        fields = [line.split("\t") for line in (tmp_path / "journal").read_text().splitlines()]
        return sorted((name.partition("::")[2], outcome, why) for outcome, _, _, name, why in fields)

    def write(first, rest):
        (tmp_path / "test_x.py").write_text("import pytest\n@pytest.fixture\ndef f(): yield; %s\n" % rest
                                            + "def test_a(): %s\ndef test_b(f): pass\n" % first)

    write("pass", "raise OSError('at the end')")
    assert results() == [("test_a", "passed", ""), ("test_b", "failed", "OSError: at the end")]
    write("assert False", "pytest.skip('for a reason')")
    assert results() == [("test_a", "passed", ""), ("test_b", "skipped", "for a reason")]


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_lasting_fixture_is_not_made_in_the_sandbox_of_the_test_before(pytestconfig, tmp_path):
    (tmp_path / "test_x.py").write_text(FIXTURE_AFTER_LAB)
    status, output = start(pytestconfig, sys.executable, "-m", "pytest", "-p", "harness.labs", str(tmp_path),
                           PYTHONPATH="tests:tests/e2e", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert status == 0 and "2 passed" in output, output
