"""Gives the markers "share" and "changed" to the tests that --share and --since choose. -m then selects them."""

import collections
import functools
import os
import pathlib
import re
import subprocess
import zlib

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHARES = "0123456789abcdef"

# The suites that belong to a path, as beginnings of paths below tests/. The row with the longest match counts.
SUITES = {
    "": "package/ docs/test_extending",
    "README.md": "docs/",
    "actions/agent/": "unit/agents/ e2e/postgres/test_agent e2e/mysql/test_agent e2e/executor/test_real_database",
    "actions/cloud/": "unit/agents/ cloud/",
    "actions/fence/": "unit/agents/ e2e/fence/",
    "actions/group-commit/": "e2e/mysql/test_group_commit e2e/mysql/test_power e2e/mysql/test_agent_sync",
    "actions/mysql/": "unit/agents/ e2e/mysql/ e2e/monitoring/test_incidents_mysql",
    "actions/postgres/": "unit/agents/ e2e/postgres/",
    "actions/postgres/jobs/upgrade/": "e2e/postgres/test_agent_upgrade e2e/major/",
    "conf/": "unit/conf/ e2e/cli/test_config_dump e2e/postgres/test_reload e2e/postgres/test_shared_config",
    "daemon/": "unit/daemon/ e2e/store/ e2e/upgrade/",
    "daemon/access/": "unit/daemon/ e2e/security/test_access",
    "daemon/api/": "unit/daemon/ e2e/store/ e2e/cli/ e2e/monitoring/",
    "daemon/api/page/": "e2e/page/",
    "daemon/api/procedures/": "unit/daemon/ e2e/procedures/",
    "daemon/base/": "unit/daemon/ e2e/executor/ e2e/monitoring/test_journal e2e/store/test_late",
    "daemon/checks/": "unit/daemon/ e2e/scripts/",
    "daemon/engine/": "unit/daemon/ e2e/failover/ e2e/fence/ e2e/store/test_members",
    "daemon/etcd/": "unit/daemon/ e2e/etcd/",
    "daemon/executor/": "unit/daemon/ e2e/executor/ e2e/addresses/ e2e/scripts/ e2e/watchdog/",
    "daemon/failoverctl/": "unit/failoverctl/ e2e/cli/ e2e/page/test_top e2e/failover/test_operators "
                           "e2e/failover/test_drill e2e/monitoring/test_healthy",
    "daemon/failoverctl/procedure/": "e2e/procedures/",
    "daemon/failoverctl/upgrade/": "e2e/major/",
    "daemon/gossip/": "unit/daemon/ e2e/gossip/",
    "daemon/peers/": "unit/daemon/ e2e/network/ e2e/security/test_tls",
    "daemon/hazards/": "unit/daemon/ e2e/failover/test_checked_commands e2e/failover/test_guards",
    "daemon/problems/": "unit/daemon/ e2e/monitoring/ e2e/failover/test_story e2e/soak/ package/test_alerts",
    "daemon/tls/": "unit/daemon/ e2e/security/test_tls e2e/security/test_clos e2e/upgrade/test_tls",
    "docs/": "docs/",
    "docs/start/": "docs/ machines/test_tutorials",
    "election/": "unit/node/ unit/sim/ scenarios/ sim/ e2e/etcd/ e2e/network/ e2e/upgrade/",
    "election/base/": "unit/base/ scenarios/ sim/ e2e/mysql/test_gtids",
    "election/failover/": "unit/failover/ scenarios/ sim/ e2e/failover/",
    "election/gossip/": "unit/gossip/ pool/ e2e/gossip/",
    "election/raft/": "unit/raft/ sim/ e2e/store/",
    "election/service/": "unit/node/ scenarios/ sim/ e2e/failover/ e2e/upgrade/",
    "election/store/": "unit/store/ sim/ e2e/store/ e2e/upgrade/ bench/",
    "netlink/": "unit/netlink/ e2e/addresses/ e2e/executor/",
    "packaging/": "package/ machines/",
    "CHANGELOG.md": "package/test_package",
    "system/": "unit/system/ e2e/executor/",
    "tests/fixtures/": "e2e/upgrade/",
}
FOR_ALL_C = "lint/ fuzz/"


def pytest_addoption(parser):
    parser.addoption("--share", choices=list(SHARES), help='mark this sixteenth of the long tests with "share"')
    parser.addoption("--since", metavar="COMMIT", help='mark the suites of what differs from COMMIT with "changed"')


def pytest_configure(config):
    if config.option.since:
        changed_files(config.option.since)  # a mistake shows before any worker starts


@functools.cache
def changed_files(commit):
    """Those that are not committed yet count too."""
    def git(*words):
        done = subprocess.run(["git", "-c", "safe.directory=%s" % ROOT, *words], cwd=ROOT, capture_output=True,
                              text=True, check=False)
        if done.returncode != 0:
            raise pytest.UsageError("--since needs a commit of this repository: " + done.stderr.strip())
        return done.stdout.split("\0")[:-1]

    return git("diff", "-z", "--name-only", "--no-renames", commit, "--") + git("ls-files", "-zo", "--exclude-standard")


def test_files():
    return [str(path.relative_to(ROOT)) for path in ROOT.glob("tests/**/test[_-]*") if path.suffix in (".py", ".c")]


def users_of(helper):
    """The tests in the folder of a file below tests/, and those that name it."""
    folder, name = os.path.split(helper)
    named = re.compile(r"\b%s\b" % re.escape(name.partition(".")[0]))
    return [test for test in test_files()
            if os.path.dirname(test) == folder or named.search((ROOT / test).read_text(encoding="utf-8"))]


def suites_of(path):
    """Beginnings of the names of the tests that belong to a file."""
    if re.match(r"tests/.*/test[_-][^/]*$", path):
        return [path]
    if path.startswith("tests/mutants/"):  # each is "about" its own patch
        return []
    row = max((start for start in SUITES if path.startswith(start)), key=len)
    if not row and path.startswith("tests/"):
        found = users_of(path)
    else:
        found = ["tests/" + suite for suite in SUITES[row].split()]
    return found + ["tests/" + suite for suite in FOR_ALL_C.split() if path.endswith((".c", ".h"))]


def mark_changed(items, paths):
    suites = tuple({suite for path in paths for suite in suites_of(path)})
    for item in items:
        if item.nodeid.startswith(suites) or any(set(mark.args) & set(paths) for mark in item.iter_markers("about")):
            item.add_marker("changed")


def mark_share(items, share):
    """The long tests of a file are dealt out in turn, so the shares cost about the same, whatever else is collected."""
    dealt = collections.Counter()
    for item in items:
        if item.get_closest_marker("long"):
            path = item.nodeid.partition("::")[0]
            dealt[path] += 1
            if SHARES[(zlib.crc32(path.encode()) + dealt[path]) % len(SHARES)] == share:
                item.add_marker("share")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    if config.option.share:
        mark_share(items, config.option.share)
    if config.option.since:
        mark_changed(items, changed_files(config.option.since))
