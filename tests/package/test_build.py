"""What somebody is told who builds failoverd on a system that lacks something."""

import shutil
import subprocess

import pytest

from package.deb import ROOT, plain_environment

pytestmark = pytest.mark.quick


def attempt(*command, **variables):
    return subprocess.run(command, cwd=ROOT, env={**plain_environment(), **variables}, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)


@pytest.fixture
def path_without_apt(tmp_path):
    for program in ("sed", "cc", "make", "pkg-config"):
        (tmp_path / program).write_text('#!/bin/sh\nPATH=/usr/bin:/bin exec %s "$@"\n' % shutil.which(program))
        (tmp_path / program).chmod(0o755)
    return str(tmp_path)


def test_missing_library_is_named_before_anything_is_compiled(tmp_path):
    done = attempt("make", "BUILD=%s" % tmp_path, "LIBS_netlink=libmnl no-such-library")
    assert done.returncode != 0
    assert "does not find: no-such-library." in done.stdout
    assert not list(tmp_path.rglob("*.o"))


def test_without_apt_missing_libraries_are_listed(path_without_apt):
    done = attempt("tests/lib/deps.sh", "build", PATH=path_without_apt, PKG_CONFIG_LIBDIR=path_without_apt)
    assert done.returncode == 1
    assert "library  libpq " in done.stdout and "uthash" not in done.stdout


def test_without_apt_a_complete_system_is_accepted(path_without_apt):
    done = attempt("tests/lib/deps.sh", "build", PATH=path_without_apt)
    assert (done.returncode, done.stdout) == (0, "")
