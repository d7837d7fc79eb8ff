"""With --journal=FILE, each test that ends gets a line in FILE, and the tests that have passed there are left out.
So a run can be resumed. The fields are separated by tabs, and tests/lib/sum.sh adds them up:

    passed|failed|skipped, seconds, CPU seconds, name, reason

FILE.failures has the details of each failure as soon as it happens."""

import collections
import contextlib
import os
import pathlib

import pytest

from harness import init

CPU_BEFORE = pytest.StashKey[float]()
IS_ISOLATED = init.is_isolated()  # some tests clear the environment


def pytest_addoption(parser):
    parser.addoption("--journal", metavar="FILE", help="record each result in FILE, and leave out what has passed")


def pytest_configure(config):
    if config.option.journal and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Journal(pathlib.Path(config.option.journal)), "journal")


def pytest_collection_modifyitems(config, items):
    if config.option.journal:
        journal = config.pluginmanager.get_plugin("journal")
        passed = journal.passed if journal else config.workerinput["passed"]
        items[:] = [item for item in items if item.nodeid not in passed]


def cpu_seconds():
    """What the processes of this worker have used, the ended ones too. Its PID namespace tells them from others."""
    if not IS_ISOLATED:
        return sum(os.times()[:4])
    ticks = 0
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open("/proc/%s/stat" % name, "rb") as file:
            ticks += sum(map(int, file.read().rpartition(b") ")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    item.stash[CPU_BEFORE] = cpu_seconds()
    yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.when == "teardown":
        report.cpu = max(0, cpu_seconds() - item.stash[CPU_BEFORE])


def reason(report):
    if report.skipped:
        return report.longrepr[2].removeprefix("Skipped: ")
    return getattr(getattr(report.longrepr, "reprcrash", None), "message", report.longreprtext)


class Journal:
    def __init__(self, path):
        self.path, self.failures = path, path.with_name(path.name + ".failures")
        self.stages = collections.defaultdict(list)
        lines = path.read_text(encoding="utf-8").splitlines(True) if path.exists() else []
        kept = [line for line in lines if line.startswith("passed\t") and line.endswith("\n")]
        path.write_text("".join(kept), encoding="utf-8")
        self.failures.unlink(missing_ok=True)
        self.passed = {line.split("\t")[3] for line in kept}

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node):
        node.workerinput["passed"] = self.passed

    def pytest_collectreport(self, report):
        if report.failed:
            self.record([report])

    def pytest_runtest_logreport(self, report):
        self.stages[report.nodeid].append(report)
        if report.when not in ("setup", "call"):  # the teardown, or the crash of a worker
            self.record(self.stages.pop(report.nodeid))

    def record(self, stages):
        last = stages[-1]
        verdict = max(stages, key=lambda stage: (stage.failed, stage.skipped))
        if verdict.passed and len(stages) < 3:  # it was interrupted
            return
        why = "" if verdict.passed else " ".join(reason(verdict).split())[:200]
        seconds, cpu = sum(getattr(stage, "duration", 0) for stage in stages), getattr(last, "cpu", 0)
        with self.path.open("a", encoding="utf-8", errors="replace") as file:
            file.write("%s\t%.2f\t%.2f\t%s\t%s\n" % (verdict.outcome, seconds, cpu, last.nodeid, why))
        if verdict.failed:
            with self.failures.open("a", encoding="utf-8", errors="replace") as file:
                file.write("==== %s\n%s\n%s\n" % (last.nodeid, verdict.longreprtext, last.capstdout))
