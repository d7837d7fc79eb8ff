"""Names a failed test at once, and ends each run with the names of the skipped tests and "N passed, N failed"."""

import pytest


def pytest_report_teststatus(report):
    """The details follow when all tests have run, which can take a quarter of an hour."""
    if not report.failed:
        return None
    outcome = "failed" if report.when == "call" else "error"
    return outcome, "\n%s: %s\n" % (outcome, report.nodeid), outcome.upper()


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_sessionfinish(session):
    yield
    terminal = session.config.pluginmanager.get_plugin("terminalreporter")
    if not terminal or hasattr(session.config, "workerinput") or session.config.option.collectonly:
        return

    def tests(*outcomes):
        return {report.nodeid for outcome in outcomes for report in terminal.stats.get(outcome, [])}

    for report in terminal.stats.get("skipped", []):
        terminal.write_line("SKIPPED %s - %s" % (report.nodeid, report.longrepr[2].removeprefix("Skipped: ")))
    failed = tests("failed", "error")
    if session.exitstatus == pytest.ExitCode.OK and tests("skipped") and not tests("passed"):
        terminal.write_line("No test ran: all were skipped.")
        session.exitstatus = pytest.ExitCode.NO_TESTS_COLLECTED
    if session.exitstatus == pytest.ExitCode.INTERRUPTED:
        terminal.write_line("The run was interrupted, so not all tests are counted.")
    terminal.write_line("%d passed, %d failed" % (len(tests("passed") - failed), len(failed)))
