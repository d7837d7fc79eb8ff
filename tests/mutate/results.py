"""What the tests have done to the mutants so far. It is kept in a file that only grows, so a run can be stopped."""

import collections
import contextlib
import json
import re
from pathlib import Path
from typing import Any, Iterator, Sequence

from schemata import Mutant
from trial import Bench, Test

FEW_TESTS = 128  # a mutant that more tests reach would take too long alone


class Results:
    def __init__(self, path: Path, mutants: Sequence[Mutant]) -> None:
        self.mutants = mutants
        self.killed: set[str] = set()
        # How many tests each mutant has survived, by Test.is_random.
        self.survived = {kind: collections.Counter[str]() for kind in (False, True)}
        self.chosen: frozenset[str] = frozenset()  # the mutants of the run that has written the last line
        self.settled: dict[tuple[str, str], list[frozenset[str]]] = collections.defaultdict(list)
        self.file = path.open("a+", encoding="utf-8")
        self.file.seek(0)
        for line in self.file:
            with contextlib.suppress(json.JSONDecodeError):  # the last line of a run that was killed
                self.learn(json.loads(line))
        self.record(chosen=[m.key for m in mutants])

    def learn(self, fact: dict[str, Any]) -> None:
        if "chosen" in fact:
            self.chosen = frozenset(fact["chosen"])
            return
        self.killed.update(fact["killed"])
        self.survived[fact["is_random"]].update(fact["survived"])
        self.settled[fact["test"], fact["version"]].append(self.chosen)

    def record(self, **fact: Any) -> None:
        self.learn(fact)
        print("\n" + json.dumps(fact), end="", file=self.file, flush=True)

    def living(self) -> list[Mutant]:
        return [m for m in self.mutants if m.key not in self.killed]

    def due(self, test: Test) -> list[Mutant]:
        mutants = [m for m in self.living() if not test.is_alone or self.survived[False][m.key] <= FEW_TESTS]
        for settled in self.settled[test.name, test.version]:
            mutants = [m for m in mutants if m.key not in settled]
        return mutants

    def run(self, bench: Bench, tests: Sequence[Test]) -> None:
        """The cheapest tests go first, and leave fewer mutants to the others."""
        surveys = [(test, bench.survey(test, due)) for test in tests if (due := self.due(test))]
        for test, survey in sorted(surveys, key=lambda pair: pair[1].seconds):
            if not survey.passed:
                raise SystemExit(f"{test.name} fails without a mutant")
            reached = [m for m in survey.reached if m.key not in self.killed]
            killed = {m.key for m in bench.kills(test, reached, survey.seconds, self.survived[test.is_random])}
            self.record(test=test.name, version=test.version, is_random=test.is_random, killed=sorted(killed),
                        survived=[m.key for m in reached if m.key not in killed and not test.is_alone])

    def survivors(self) -> Iterator[str]:
        for m in self.living():
            n = sum(counts[m.key] for counts in self.survived.values())
            yield f"{m.path}:{m.line}: {m.function}: {m.change}: {m.text} [{f'{n} tests' if n else 'not reached'}]"

    def table(self) -> Iterator[str]:
        """A row for each file, and then one for each folder."""
        yield "mutants  survive"
        for ending in "$", "[^/]*$":
            total = collections.Counter(re.sub(ending, "", m.path) for m in self.mutants)
            living = collections.Counter(re.sub(ending, "", m.path) for m in self.living())
            for name, n in total.items():
                yield f"{n:7} {living[name]:8} {100 * living[name] / n:5.1f}%  {name}"
