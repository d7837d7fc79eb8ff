"""Each patch in this folder is a deliberate bug, and the simulator finds it within MUTANT_SEEDS seeds."""

import os
import re
import shutil
import signal
import subprocess

import pytest

from expect import run
from harness.trees import ROOT, apply_patch, copy_with_objects

pytestmark = [pytest.mark.busy, pytest.mark.needs("patch")]

PATCHES = sorted(ROOT.glob("tests/mutants/*.patch"))
SEEDS = os.environ.get("MUTANT_SEEDS", "20000")
JOBS = os.environ.get("JOBS", str(os.cpu_count()))
# The words that follow a patch's number select the simulator's modes, and the length of each run.
MODES = {"twin-etcd": 5, "twin": 5, "network-etcd": 10, "network": 10, "disaster": 5,
         "etcd": 60, "sync": 60, "fence": 60, "orders": 30, "ports": 30, "upgrade-sync": 30, "upgrade": 30}


def options_for(patch):
    for mode, seconds in MODES.items():
        if re.match(r"\d+-%s-" % mode, patch.name):
            return [*("--" + word for word in mode.split("-")), "--seconds", str(seconds)]
    return []


def files_of(patch):
    return re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(encoding="utf-8"), re.M)


def as_parameter(patch):
    return pytest.param(patch, id=patch.stem, marks=pytest.mark.about(str(patch.relative_to(ROOT)), *files_of(patch)))


@pytest.mark.quick
def test_each_patch_still_applies_and_compiles(tmp_path):
    for folder in "election", "tests/sim":
        shutil.copytree(ROOT / folder, tmp_path / folder)
    for patch in PATCHES:
        apply_patch(patch, tmp_path)
        for file in files_of(patch):
            run("cc", "-fsyntax-only", "-Werror=implicit-function-declaration", "-D_GNU_SOURCE", "-I.", file,
                cwd=tmp_path)
        for file in files_of(patch):
            shutil.copy(ROOT / file, tmp_path / file)


@pytest.mark.long
@pytest.mark.parametrize("patch", map(as_parameter, PATCHES))
def test_simulator_finds(build, tmp_path, patch):
    copy_with_objects(["Makefile", "packaging", "election", "system", "daemon/problems", "tests/sim"], build, tmp_path)
    apply_patch(patch, tmp_path)
    run("make", "BUILD=build", "WERROR=", "build/sim", cwd=tmp_path, timeout=None)
    said = subprocess.run(["build/sim", *options_for(patch), "--seeds", "1-" + SEEDS, "--jobs", JOBS, "--quiet"],
                          cwd=tmp_path, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace",
                          check=False).stdout
    shutil.rmtree(tmp_path)
    violation = re.search(r"^seed \d+: .*", said, re.M)
    assert violation, "not found in %s seeds:\n%s" % (SEEDS, said[-2000:])
    assert "ended by signal %d," % signal.SIGKILL not in violation[0], "the search ran out of CPU time or memory"
    print(violation[0])
