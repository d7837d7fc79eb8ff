#!/usr/bin/env python3
"""Runs formatters and static checkers on every file that is not listed in tests/lint/older-files.

    checkers.py [format] [tidy] [analyzer] [flake8] [mypy]

Without arguments, all of them run. "tidy" and "analyzer" split the checks of .clang-tidy between them, because the
path-sensitive analyzer takes several times as long as everything else. A file that passed is not checked again until
it, a file that it includes, the checker or its configuration changes. Exits with 1 if there are complaints."""

import contextlib
import dataclasses
import functools
import hashlib
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Iterator, Sequence

ROOT = Path(__file__).resolve().parents[2]
CACHE = Path("/var/cache/failoverd-tests/passed" if os.geteuid() == 0 else "build/passed")  # root's clones share one
LLVM = "19"  # Debian 12 and 13 both have it; other versions format and warn differently
OLDER = frozenset((ROOT / "tests/lint/older-files").read_text(encoding="ascii").split())


@functools.cache
def newer_files() -> list[str]:
    """Does not ask git, which an exported tree lacks and which refuses another user's clone."""
    found = []
    for folder, folders, names in os.walk("."):
        folders[:] = [name for name in folders if name[0] != "." and (folder, name) != (".", "build")]
        found += [os.path.join(folder, name)[2:] for name in names]
    return sorted(set(found) - OLDER)


@functools.cache
def digest(path: str) -> bytes:
    return hashlib.sha256(path.encode() + b"\0" + Path(path).read_bytes()).digest()


@functools.cache
def includes(path: str) -> list[str]:
    """The project's files that a C file includes, by their path from the top or from its own folder."""
    names = re.findall(r'^\s*#\s*include\s*"(.+?)"', Path(path).read_text(encoding="utf-8"), re.M)
    places = [os.path.normpath(os.path.join(folder, name)) for name in names for folder in (os.path.dirname(path), "")]
    return [place for place in places if os.path.exists(place)]


def tidy_inputs(path: str) -> list[str]:
    found = [path]
    for file in found:
        found += [header for header in includes(file) if header not in found]
    return [".clang-tidy", *found]


@functools.cache
def compiler_flags() -> list[str]:
    environment = {**os.environ, "MAKEFLAGS": ""}  # the job server of a make that runs this is out of reach
    done = subprocess.run(["make", "-s", "print-includes"], env=environment, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        sys.exit(done.returncode)
    return ["--", "-std=gnu17", "-D_GNU_SOURCE", '-DFAILOVERD_VERSION=""', '-DFAILOVERD_COMMIT=""', "-I.",
            *done.stdout.split()]


def typed_files() -> list[str]:
    """Python that is not a test."""
    return [name for name in newer_files() if name.endswith(".py")
            and re.match(r"(?!tests/)|tests/lint/checkers.py|tests/mutate/(?!test_)", name)]


@dataclasses.dataclass
class Checker:
    command: Sequence[str]
    files: Sequence[str]
    batch: int  # files for each process: more start fewer processes, fewer keep all cores busy
    inputs: Callable[[str], Sequence[str]]  # the files that the verdict on a file depends on
    trailer: Sequence[str] = ()  # arguments that follow the files

    @functools.cached_property
    def identity(self) -> bytes:
        program = shutil.which(self.command[0])
        if not program:
            sys.exit(f'{self.command[0]} is not installed: run "make deps TIER=check"')
        return repr((self.command, self.trailer, os.stat(program).st_mtime)).encode()

    def stamp(self, name: str) -> Path:
        """The file in the cache that exists if this file has passed as it is now."""
        return CACHE / hashlib.sha256(b"".join([self.identity, *map(digest, [name, *self.inputs(name)])])).hexdigest()

    def batches(self) -> Iterator[list[str]]:
        due = [name for name in self.files if not self.stamp(name).exists()]
        return (due[i:i + self.batch] for i in range(0, len(due), self.batch))

    def run(self, names: list[str]) -> bool:
        """Prints the complaints. Returns whether there were none."""
        done = subprocess.run([*self.command, *names, *self.trailer], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors="replace")
        if done.returncode:
            said = re.sub(r"^\d+ warnings? generated\.\n", "", done.stdout, flags=re.M)  # those in system headers
            print(said or f"{self.command[0]} exited with {done.returncode}\n", end="", flush=True)
            return False
        with contextlib.suppress(OSError):  # a read-only tree is checked without a cache
            CACHE.mkdir(parents=True, exist_ok=True)
            for name in names:
                self.stamp(name).touch()
        return True


def ending_in(*suffixes: str) -> list[str]:
    return [name for name in newer_files() if name.endswith(suffixes)]


def clang_format() -> Checker:
    return Checker([f"clang-format-{LLVM}", "--dry-run", "--Werror"], ending_in(".c", ".h"), 50,
                   lambda _: [".clang-format"])


def clang_tidy(batch: int, *options: str) -> Checker:
    return Checker([f"clang-tidy-{LLVM}", "--quiet", *options], ending_in(".c"), batch, tidy_inputs, compiler_flags())


def tidy() -> Checker:
    older_headers = "|".join(re.escape(name) for name in sorted(OLDER) if name.endswith(".h"))
    return clang_tidy(8, "--checks=-clang-analyzer-*", "--header-filter=.*",
                      f"--exclude-header-filter=/({older_headers})$")


def analyzer() -> Checker:
    return clang_tidy(1, "--checks=-bugprone-*,-performance-*")


def flake8() -> Checker:
    return Checker(["flake8", "--isolated", "--jobs=1", "--max-line-length=120"], ending_in(".py"), 40, lambda _: [])


def mypy() -> Checker:
    files = typed_files()  # they import each other
    return Checker(["mypy", "--strict", "--cache-dir=/dev/null"], files, len(files), lambda _: files)


CHECKERS = {"format": clang_format, "tidy": tidy, "analyzer": analyzer, "flake8": flake8, "mypy": mypy}


def main(names: list[str]) -> int:
    if not set(names) <= set(CHECKERS):
        print(__doc__, file=sys.stderr)
        return 2
    os.chdir(ROOT)
    os.environ.setdefault("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")  # huge pages save the analyzer a fifth
    checkers = {name: CHECKERS[name]() for name in names or CHECKERS}
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as threads:
        runs = {name: [threads.submit(checker.run, batch) for batch in checker.batches()]
                for name, checker in checkers.items()}
    clean = {name: bool(checkers[name].files) and all(run.result() for run in runs[name]) for name in checkers}
    for name, checker in checkers.items():
        print(f"{name}: {len(checker.files)} files, {'clean' if clean[name] else 'FAILED'}")
    return 0 if all(clean.values()) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
