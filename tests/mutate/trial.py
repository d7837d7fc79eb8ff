"""Finds out which mutants a test kills, in few runs.

A run without mutants shows which ones the test reaches. Most of those survive most tests, so they are switched on in
groups, and a group that fails is halved. A mutant counts as killed only if it fails alone. Mutants of one group can
hide each other, which may leave a false survivor but never a false kill. That is likely only if a single test would
kill it, so in the end each survivor that few tests reach meets them alone."""

import collections
import dataclasses
import math
import mmap
import os
import subprocess
import tempfile
from typing import Mapping, Sequence

from schemata import Mutant

ON, REACHED = 1, 2  # as in switch.h
GROUP_FIRST, GROUP_MAX = 4, 48  # a mutant's group grows by one with each test that it survives
UNMUTATED_SECONDS_MAX = 60.0
CHEAP_SECONDS = 0.02  # such a test never has two mutants of one function in a group


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    version: str  # changes with the test's sources
    command: Sequence[str]
    variables: Mapping[str, str] = dataclasses.field(default_factory=dict)
    is_random: bool = False  # one of many that are alike, so it matters little if a mutant is hidden in it
    is_alone: bool = False  # it meets one mutant at a time

    def alone(self) -> "Test":
        return dataclasses.replace(self, name=self.name + " alone", is_alone=True)


@dataclasses.dataclass(frozen=True)
class Run:
    passed: bool
    seconds: float
    reached: list[Mutant]


class Bench:
    """Runs programs with chosen mutants switched on."""

    def __init__(self, n_switches: int) -> None:
        self.file = tempfile.NamedTemporaryFile(prefix="mutants-")
        self.file.truncate(n_switches)
        self.switches = mmap.mmap(self.file.fileno(), n_switches)
        self.n_runs = 0

    def run(self, test: Test, mutants: Sequence[Mutant], state: int, seconds_max: float) -> Run:
        for m in mutants:
            self.switches[m.id] = state
        variables = {**test.variables, "MUTANT_SWITCHES": self.file.name,
                     "MUTANT_CPU_MSEC": str(int(seconds_max * 1000))}
        with subprocess.Popen(test.command, env=variables, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process:
            _, status, usage = os.wait4(process.pid, 0)
        self.n_runs += 1
        reached = [m for m in mutants if self.switches[m.id] & REACHED]
        for m in mutants:
            self.switches[m.id] = 0
        return Run(status == 0, usage.ru_utime + usage.ru_stime, reached)

    def survey(self, test: Test, mutants: Sequence[Mutant]) -> Run:
        return self.run(test, mutants, 0, UNMUTATED_SECONDS_MAX)

    def kills(self, test: Test, mutants: Sequence[Mutant], seconds: float, survived: Mapping[str, int]) -> list[Mutant]:
        """The test reaches all `mutants`, and takes `seconds` without them."""
        # A mutant gives the simulator another story, which may be much longer.
        seconds_max = 10 * seconds + (2 if test.is_random else 0.2)
        if test.is_alone:
            return [m for m in mutants if not self.run(test, [m], ON, seconds_max).passed]
        killed: list[Mutant] = []
        while mutants:
            groups, mutants = deal(mutants, survived, not test.is_random and seconds < CHEAP_SECONDS), []
            while groups:
                group = groups.pop()
                run = self.run(test, group, ON, seconds_max)
                if len(run.reached) not in (0, len(group)):  # the others have led the test away from these
                    mutants += [m for m in group if m not in run.reached]
                if not run.passed and len(group) == 1:
                    killed += run.reached
                elif not run.passed:
                    groups += filter(None, [run.reached[::2], run.reached[1::2]])
        return killed


def deal(mutants: Sequence[Mutant], survived: Mapping[str, int], is_thorough: bool) -> list[list[Mutant]]:
    """Neighbors are the most likely to hide each other, so they go into different groups."""
    n = math.ceil(sum(1 / min(GROUP_FIRST + survived[m.key], GROUP_MAX) for m in mutants))
    if is_thorough:
        n = max(n, *collections.Counter((m.path, m.function) for m in mutants).values())
    ordered = sorted(mutants, key=lambda m: m.id)
    return [ordered[i::n] for i in range(n)]
