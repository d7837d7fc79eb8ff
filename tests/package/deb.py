"""Runs make from a test, and builds the packages."""

import os
from pathlib import Path

from expect import run

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD_LIMIT = 1800  # seconds


def plain_environment():
    """Without what make and pytest export, so that a command behaves as if somebody had typed it."""
    return {name: value for name, value in os.environ.items()
            if name in ("PATH", "HOME", "LANG") or name.lower().endswith("_proxy")}


def make(*words, wrapper=()):
    priority = [] if "FAILOVERD_TEST_ALL_BUILT" in os.environ else ["nice"]  # with little to compile, it would starve
    return run(*priority, *wrapper, "make", *words, cwd=ROOT, env=plain_environment(), timeout=BUILD_LIMIT)


def build_package(build, version=None, wrapper=()):
    """Returns the path of a package that is made of the objects in @build. The command @wrapper runs make on another
    system, which compiles its own."""
    folder = Path(build) if wrapper else Path(build, "package")
    if "FAILOVERD_TEST_ALL_BUILT" in os.environ and not version and not wrapper:
        (package,) = folder.glob("failoverd_%s_*.deb" % Path(build, "version").read_text().strip())
        return str(package)
    objects = [] if wrapper else ["OBJECTS=" + build]
    said = make("deb", "BUILD=%s" % folder, *objects, *(["VERSION=" + version] if version else []), wrapper=wrapper)
    return os.path.join(ROOT, folder, os.path.basename(said.split()[-1]))


def build_rpm(build, version=None):
    """Returns the path of an RPM that is made of the objects in @build."""
    return make("rpm", "BUILD=%s/package" % build, "OBJECTS=" + build,
                *(["VERSION=" + version] if version else [])).split()[-1]
