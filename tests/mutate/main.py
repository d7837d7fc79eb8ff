"""Makes mutants of the pure code, runs the tests that reach them, and lists the survivors. See tests/README.md."""

import argparse
import contextlib
import hashlib
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import Iterator

from results import Results
from schemata import Mutant, find_mutants, with_switches
from trial import Bench, Test

FOLDERS = ["election/", "daemon/problems/", "daemon/hazards/"]  # as in mutate.mk
SOURCES = [str(path) for folder in FOLDERS for path in sorted(Path(folder).rglob("*.c"), key=str)]
# Each file has its own range of switches, so a change to one file does not recompile the others.
SWITCHES_PER_FILE = 2048
# The options of tests/sim/test_sim.py.
MODES = ["--seconds 15 --varied", "--seconds 15 --varied --sync", "--seconds 15 --varied --sync --etcd",
         "--seconds 15 --varied --orders --fence",
         "--seconds 60", "--seconds 60 --sync", "--seconds 60 --fence", "--seconds 60 --etcd",
         "--seconds 60 --etcd --sync", "--seconds 30 --orders", "--seconds 30 --orders --sync",
         "--seconds 30 --orders --etcd", "--seconds 30 --orders --fence", "--seconds 30 --ports",
         "--seconds 10 --network", "--seconds 10 --network --etcd", "--seconds 5 --twin --etcd",
         "--seconds 5 --disaster", "--seconds 30 --upgrade", "--seconds 30 --upgrade --sync --orders"]


def version_of(*patterns: str) -> str:
    paths = sorted(path for pattern in patterns for path in Path().glob(pattern))
    return hashlib.sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()[:12]


def write_sources(build: Path, chosen: list[str]) -> list[Mutant]:
    everything = []
    for i, path in enumerate(SOURCES):
        mutants = find_mutants(path, i * SWITCHES_PER_FILE) if path in chosen else []
        assert len(mutants) <= SWITCHES_PER_FILE
        copy, text = build / "switched" / path, with_switches(path, mutants)
        if not copy.exists() or copy.read_bytes() != text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(text)
        everything += mutants
    return everything


def has_cores(chosen: list[str]) -> bool:
    """The simulator reaches nothing else."""
    return any(path.startswith("election/") for path in chosen)


def unit_sources(chosen: list[str]) -> list[Path]:
    patterns = {"failover/test-*.c", "node/test-*.c"} if has_cores(chosen) else set()
    for room in {Path(path).parent.name for path in chosen}:
        patterns |= {f"{room}/test-*.c", f"daemon/test-{room}-*.c"}
    return sorted(path for pattern in patterns for path in Path("tests/unit").glob(pattern))


def unit_tests(build: Path, source: Path, bench: Bench) -> Iterator[Test]:
    program = str(build / "unit" / source.stem)
    version = version_of(str(source), f"{source.parent}/*.h", "tests/lib/*-rig.[ch]")
    variables = {"UNIT_LIST": "1", "MUTANT_SWITCHES": bench.file.name, "MUTANT_CPU_MSEC": "0"}
    for name in subprocess.run([program], env=variables, stdout=subprocess.PIPE, text=True, check=True).stdout.split():
        yield Test(f"{source}::{name}", version, [program], {"UNIT_TEST": name})


def stages(build: Path, units: list[Path], seeds: int, bench: Bench) -> list[tuple[str, list[Test]]]:
    stories = [Test(str(path), version_of(str(path)), [str(build / "scenarios"), str(path)])
               for path in sorted(Path("tests/scenarios").glob("*.txt"))]
    tests = [test for path in units for test in unit_tests(build, path, bench)] + stories
    found = [("unit tests and scenarios", tests)]
    version = version_of("tests/sim/*.[ch]")
    for seed in range(1, seeds + 1):
        options = [f"--seed {seed} {mode}" for mode in MODES]
        found.append((f"seed {seed}", [Test("sim " + one, version, [str(build / "sim"), "--quiet", *one.split()],
                                            is_random=True) for one in options]))
    return [*found, ("one at a time", [test.alone() for test in tests])]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, required=True, help="the folder for programs and results")
    parser.add_argument("--seeds", type=int, required=True, help="how many seeds to run in each mode of the simulator")
    parser.add_argument("--sample", type=int, default=1, help="take one mutant in so many, always the same ones")
    parser.add_argument("files", nargs="+")
    arguments = parser.parse_args()
    for path in set(arguments.files) - set(SOURCES):
        parser.error(f"{path} is not a C file in {', '.join(FOLDERS)}")
    if arguments.sample < 1:
        parser.error("the sample must be 1 or more")
    if not shutil.which("clang"):
        parser.error('clang is not installed: run "make deps"')
    return arguments


def main() -> int:
    arguments = parse_arguments()
    build, units = arguments.build, unit_sources(arguments.files)
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    mutants = [m for m in write_sources(build, arguments.files) if int(m.key, 16) % arguments.sample == 0]
    programs = [build / "sim", build / "scenarios", *(build / "unit" / path.stem for path in units)]
    if subprocess.run(["make", "-s", f"BUILD={build}", "SWITCHED=1", *programs], close_fds=False).returncode:
        return 1
    results, bench = Results(build / "results", mutants), Bench(len(SOURCES) * SWITCHES_PER_FILE)
    with contextlib.suppress(KeyboardInterrupt):
        for name, tests in stages(build, units, arguments.seeds if has_cores(arguments.files) else 0, bench):
            results.run(bench, tests)
            print(f"{name}: {len(results.living())} of {len(mutants)} survive, after {bench.n_runs} runs", flush=True)
    (build / "survivors").write_text("".join(line + "\n" for line in results.survivors()), encoding="utf-8")
    print(*results.table(), f"The survivors are in {build}/survivors.", sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
