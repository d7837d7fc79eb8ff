"""The machine that makes mutants, on a toy whose test misses two of them."""

import pytest

from expect import run
from harness.trees import ROOT

pytestmark = [pytest.mark.busy, pytest.mark.needs("clang")]

TOY = """
#include <assert.h>
#include <stdio.h>
#define TWICE(x) ((x) * 2)

int n_calls;

int clamp(int x, int is_strict)
{
        assert(x != 99);
        n_calls += TWICE(1);
        if (x < 0 && is_strict)
                return 0;
        else if (x == 5)
                (void)snprintf(NULL, 0, "%d", x > 1);
        while (x > 10)
                x--;
        return x;
}
"""
TEST = "int clamp(int, int); int main(void) { return clamp(-1, 1) != 0 || clamp(3, 1) != 3 || clamp(12, 1) != 10; }"


@pytest.fixture(autouse=True)
def in_a_folder_with_the_machine(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "tests/mutate")
    monkeypatch.chdir(tmp_path)


def build_with_mutants(folder, toy, test):
    from schemata import find_mutants, with_switches

    (folder / "toy.c").write_text(toy)
    (folder / "test.c").write_text(test)
    mutants = find_mutants("toy.c", 0)
    (folder / "switched.c").write_bytes(with_switches("toy.c", mutants))
    run("cc", "-std=c17", "-D_GNU_SOURCE", "-I", str(ROOT), "switched.c", "test.c", str(ROOT / "tests/mutate/switch.c"),
        timeout=None)
    return mutants


def test_mutants_that_hide_each_other_are_killed_one_at_a_time(tmp_path):
    from results import Results
    from trial import Bench, Test

    toy = "int n;\nvoid up(void)\n{\n        n++;\n}\nvoid down(void)\n{\n        n--;\n}\n"
    main = "extern int n; void up(void), down(void); int main(void) { up(); down(); return n; }"
    mutants = build_with_mutants(tmp_path, toy, main)
    results, bench, test = Results(tmp_path / "results", mutants), Bench(len(mutants)), Test("toy", "1", ["./a.out"])
    results.run(bench, [test])
    assert len(results.living()) == 2
    results.run(bench, [test.alone()])
    assert results.living() == []


def test_survivors_are_found_and_remembered(tmp_path):
    from results import Results
    from schemata import find_mutants
    from trial import Bench, Test

    mutants = build_with_mutants(tmp_path, TOY, TEST)
    bench, test = Bench(len(mutants)), Test("toy", "1", ["./a.out"])
    results = Results(tmp_path / "results", mutants)
    results.run(bench, [test])
    killed = {(m.text, m.change) for m in mutants if m.key in results.killed}
    assert killed == {("x < 0 && is_strict", "false"), ("x < 0", "true"), ("x--", "dropped")}
    assert list(results.survivors()) == ["toy.c:11: clamp: dropped: n_calls += TWICE(1) [1 tests]",
                                         "toy.c:12: clamp: true: is_strict [not reached]"]

    (tmp_path / "toy.c").write_text("int unrelated;\n" + TOY)
    again = Results(tmp_path / "results", find_mutants("toy.c", 0))
    assert not again.due(test)
    assert len(again.due(Test("toy", "2", ["./a.out"]))) == 2
