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


@pytest.mark.parametrize("plan, is_refused", [("Inst postgresql-15 [15.1] (15.2 Debian)", True),
                                              ("Remv mysql-community-server [8.0]", True),
                                              ("Inst postgresql-15 (15.2 Debian)", False),
                                              ("Inst libpq5 [15.1] (15.2 Debian)", False)])
def test_installation_spares_a_database_server(tmp_path, plan, is_refused):
    (tmp_path / "apt-get").write_text('#!/bin/sh\n[ "$1" = --simulate ] && echo "%s" || echo installing\n' % plan)
    (tmp_path / "apt-get").chmod(0o755)
    (tmp_path / "postgres").symlink_to(shutil.which("cat"))
    with subprocess.Popen(tmp_path / "postgres", stdin=subprocess.PIPE):
        done = attempt("packaging/apt-get.sh", "install", "x", PATH="%s:/usr/bin:/bin" % tmp_path)
    assert (done.returncode, plan in done.stdout) == (is_refused, is_refused)
    assert ("installing" in done.stdout) != is_refused


def test_missing_cmocka_is_in_the_tier_that_is_advised(tmp_path):
    (tmp_path / "pkg-config").write_text('#!/bin/sh\ncase "$*" in *cmocka*) exit 1 ;; esac\npkg-config "$@"\n')
    done = attempt("make", "print-includes", "PKG_CONFIG=sh %s/pkg-config" % tmp_path)
    assert 'does not find: cmocka. Run "make deps TIER=check"' in done.stdout


def test_missing_uthash_is_named(tmp_path):
    done = attempt("make", "BUILD=%s" % tmp_path, "CPPFLAGS=-nostdinc")
    assert 'does not find: uthash.h. Run "make deps TIER=build"' in done.stdout


@pytest.mark.parametrize("variable", ["BUILD", "DESTDIR", "PREFIX"])
@pytest.mark.parametrize("name", ["a b", "a ", "a;b", "a*"])
def test_path_that_the_shell_would_split_is_refused(tmp_path, variable, name):
    done = attempt("make", "-n", "clean", "%s=%s/%s" % (variable, tmp_path, name))
    assert done.returncode != 0 and "Set %s to a path without one" % variable in done.stdout


def test_checkout_with_a_space_is_refused_where_its_path_is_used(tmp_path):
    checkout = tmp_path / "a b"
    checkout.mkdir()
    for name in ("Makefile", "packaging", "tests"):
        (checkout / name).symlink_to("%s/%s" % (ROOT, name))
    done = attempt("make", "-n", "-C", str(checkout), "deb")
    assert done.returncode != 0 and "Set BUILD to an absolute path without one" in done.stdout


@pytest.mark.parametrize("name, found, oldest", [("libcurl", "7.61.1", "7.76"), ("jansson", "2.9", "2.13"),
                                                 ("libssl", "1.1.1k", "3.0")])
def test_old_library_is_named_before_anything_is_compiled(tmp_path, name, found, oldest):
    (tmp_path / (name + ".pc")).write_text("Name: x\nDescription: x\nVersion: %s\n" % found)
    done = attempt("make", "BUILD=%s" % tmp_path, PKG_CONFIG_PATH=str(tmp_path))
    assert done.returncode != 0 and "needs %s %s or later, and found %s." % (name, oldest, found) in done.stdout
    assert not list(tmp_path.rglob("*.o"))


def test_old_glibc_and_kernel_headers_are_named(tmp_path):
    (tmp_path / "linux").mkdir()
    (tmp_path / "linux/version.h").write_text("#define LINUX_VERSION_CODE %d\n" % (4 << 16 | 18 << 8))
    (tmp_path / "features.h").write_text("#include_next <features.h>\n#define __GLIBC_MINOR__ 28\n")
    said = attempt("make", "print-includes", "CPPFLAGS=-I%s" % tmp_path).stdout
    assert "glibc 2.34 or later, and found 2.28." in said and "linux-headers 5.14 or later, and found 4.18." in said


def test_cross_compiler_chooses_its_own_libraries(tmp_path):
    done = attempt("make", "BUILD=%s" % tmp_path, "CC=ccache /opt/cross-tools/other-linux-gnu-gcc-12")
    assert "other-linux-gnu-pkg-config does not find" in done.stdout
