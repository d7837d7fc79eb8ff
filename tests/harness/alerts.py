"""An alert pages somebody, so a test fails if its lab raises one that the test does not name in an "alerts" marker."""

import re

import pytest

import alerts
from harness.labs import BENCH

KINDS = {
    "second_master": "a second writable database",
    "unverified": "cannot verify that writes have stopped|while this one still serves",
    "early_expiry": "expired too early",
    "deposed": "has gone on without this member",
    "twin": "two machines run as",
    "old_copy": "older copy|acknowledged entries are missing",
    "address_removed": "another program has removed",
}


def unexpected(item):
    patterns = [KINDS[kind] for marker in item.iter_markers("alerts") for kind in marker.args]
    if hasattr(BENCH.lab, "collect_alerts"):
        BENCH.lab.collect_alerts()
    return [line for line in alerts.take() if not any(re.search(pattern, line) for pattern in patterns)]


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_runtest_makereport(item, call):
    """Killing a lab's processes one by one can raise alerts too, so those of the teardown do not count."""
    report = (yield).get_result()
    found = unexpected(item) if call.when != "setup" else []
    if found and call.when == "call" and report.passed:
        report.outcome = "failed"
        report.longrepr = "unexpected alert: " + "\n".join(found[:10])
