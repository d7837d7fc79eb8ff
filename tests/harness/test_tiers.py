"""Each long test is in one share, and a change selects the suites that belong to it."""

import types

import pytest

from harness import tiers

pytestmark = pytest.mark.quick

TESTS = tiers.test_files()


def item(nodeid, **marks):
    return types.SimpleNamespace(
        nodeid=nodeid, marks=marks, get_closest_marker=marks.get, add_marker=lambda name: marks.setdefault(name, True),
        iter_markers=lambda name: [types.SimpleNamespace(args=marks[name])] if name in marks else [])


def chosen(*paths):
    items = [*map(item, TESTS), item("a mutant", about=["election/raft/vote.c"])]
    tiers.mark_changed(items, paths)
    return {each.nodeid for each in items if "changed" in each.marks}


def test_each_long_test_is_in_exactly_one_share():
    names = ["%s::%d" % (path, number) for path in TESTS for number in range(3)]
    dealt = []
    for share in tiers.SHARES:
        items = [item(name, long=True) for name in names] + [item("short")]
        tiers.mark_share(items, share)
        dealt += [each.nodeid for each in items if "share" in each.marks]
    assert sorted(dealt) == sorted(names)


def test_table_names_only_what_exists():
    suites = " ".join([*tiers.SUITES.values(), tiers.FOR_ALL_C]).split()
    assert [path for path in tiers.SUITES if not (tiers.ROOT / path).exists()] == []
    assert [suite for suite in suites if not any(test.startswith("tests/" + suite) for test in TESTS)] == []


def test_each_suite_belongs_to_some_source():
    reached = chosen(*(path + "x.c" for path in tiers.SUITES), "tests/harness/tiers.py", "tests/mutate/trial.py",
                     "tests/mutants/test_mutants.py", "tests/mutants/test_programs.py", "tests/mutants/test_rules.py")
    assert [test for test in TESTS if test not in reached] == []


def test_change_selects_its_own_suites_and_no_others():
    assert chosen() == set()
    assert chosen("tests/e2e/cli/test_keys.py") == {"tests/e2e/cli/test_keys.py"}
    assert {"tests/e2e/failover/test_duplicate.py", "tests/e2e/etcd/test_duplicate_with_etcd.py"} <= chosen(
        "tests/e2e/duplicatelab.py")
    assert {"tests/sim/test_sim.py", "tests/lint/test_lint.py", "a mutant"} <= chosen("election/raft/vote.c")
    assert not {"tests/e2e/page/test_page.py", "a mutant"} & chosen("election/raft/log.c")


def test_unknown_commit_is_refused():
    with pytest.raises(pytest.UsageError, match="needs a commit"):
        tiers.changed_files("no-such-commit")
