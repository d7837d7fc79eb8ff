"""Copies of the sources, for tests that change and build them."""

import glob
import os
import pathlib
import re
import shutil

from expect import run

ROOT = pathlib.Path(__file__).resolve().parents[2]


def copy_with_objects(names, build, target):
    """Copies these files and folders to @target, and their objects from @build to its folder "build". So make compiles
    only what the test changes."""
    run("cp", "-a", "--parents", *names, str(target), cwd=ROOT)
    for name in names:
        for rules in glob.glob(os.path.join(name, "**/*.d"), root_dir=build, recursive=True):
            copy = target / "build" / rules
            copy.parent.mkdir(parents=True, exist_ok=True)
            text = pathlib.Path(build, rules).read_text(encoding="utf-8")
            target_name = "build/%so:" % rules[:-1]  # wherever it was built
            copy.write_text(re.sub(r"^\S+:", target_name, text), encoding="utf-8")
            shutil.copy2(os.path.join(build, rules[:-1] + "o"), copy.parent)


def apply_patch(patch, tree):
    """All of the context must match. With fuzz, an added line may land where it has no effect."""
    run("patch", "--force", "--fuzz=0", "-p1", "-i", str(patch), cwd=tree)
