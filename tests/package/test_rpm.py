"""Builds the RPM, and compares it with the Debian package. tests/machines/test_rpm.py installs it."""

import configparser
import gzip
import os
import re
import stat
from pathlib import Path
from xml.etree import ElementTree

import pytest

from expect import run
from package.deb import BUILD_LIMIT, ROOT, build_package, build_rpm, make

pytestmark = [pytest.mark.needs("debhelper", "rpm", "cpio"), pytest.mark.timeout(BUILD_LIMIT)]

ONLY_DEBIAN = re.compile(r"DEBIAN/|etc/needrestart/|usr/lib/failoverd/(?!failoverd-)|"
                         r"usr/share/doc/failoverd/copyright")
ONLY_RPM = re.compile(r"usr/share/licenses/|usr/lib/\.build-id/")


@pytest.fixture(scope="module")
def rpm(build):
    return build_rpm(build)


@pytest.fixture(scope="module")
def trees(build, rpm, tmp_path_factory):
    """Has both packages, unpacked."""
    folder = tmp_path_factory.mktemp("packages")
    run("dpkg-deb", "-R", build_package(build), str(folder / "deb"))
    run("sh", "-c", 'mkdir rpm && rpm2cpio "$0" | cpio -id -D rpm', rpm, cwd=folder)
    return folder


def query(rpm, form):
    return run("rpm", "-qp", "--qf", form, rpm)


def content_of(path):
    if path.is_symlink():
        return os.path.normpath(path.parent / os.readlink(path)).rpartition("/usr/")[2].encode()
    data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    if not data.startswith(b"\x7fELF"):
        return data
    if path.suffix == ".so":
        return run("nm", "--dynamic", "--defined-only", "--just-symbols", str(path)).encode()
    return run(str(path), "--version").encode()


def files_of(root, left_out):
    return {name.removesuffix(".gz"): (stat.filemode(path.lstat().st_mode), content_of(path))
            for path in root.rglob("*")
            if not path.is_dir() and not left_out.match(name := str(path.relative_to(root)))}


@pytest.mark.long
def test_files_modes_and_units_are_those_of_the_debian_package(trees):
    plugins = "/%s/nagios/" % run("rpm", "-E", "%_lib").strip()
    wanted = {}
    for name, (mode, data) in files_of(trees / "deb", ONLY_DEBIAN).items():
        if name.endswith(("/nagios.cfg", "/icinga2.conf")):
            data = data.replace(b"/lib/nagios/", plugins.encode())
        wanted[re.sub("^lib/", "usr/lib/", name).replace("/lib/nagios/", plugins)] = mode, data
    del wanted["usr/share/doc/failoverd/changelog"]
    found = files_of(trees / "rpm", ONLY_RPM)
    assert "usr/lib/systemd/system/failoverd.service" in found
    assert [name for name in sorted({*found, *wanted}) if found.get(name) != wanted.get(name)] == []


def test_root_owns_all_and_an_upgrade_keeps_what_is_in_etc(rpm):
    form = "[%{FILENAMES}|%{FILEMODES:perms}|%{FILEUSERNAME}:%{FILEGROUPNAME}|%{FILEFLAGS:fflags}\n]"
    for name, mode, owner, flags in (line.split("|") for line in query(rpm, form).splitlines()):
        assert owner == "root:root", name
        assert mode == "drwxr-xr-x" if mode[0] == "d" else (flags == "cn") == name.startswith("/etc/"), name


@pytest.mark.parametrize("script, tag", [("preinst", "PREIN"), ("postinst", "POSTIN"), ("prerm", "PREUN"),
                                         ("postrm", "POSTUN")])
def test_scriptlet_has_each_line_of_debians_script(rpm, trees, script, tag):
    text = (trees / "deb/DEBIAN" / script).read_text().replace("deb-systemd-invoke", "systemctl")
    own = re.sub(r"(?s)# Automatically added.*?# End automatically added section", "", text)
    scriptlet = query(rpm, "%%{%s}" % tag)
    lines = iter(scriptlet.splitlines())
    assert [line for line in own.splitlines()[1:] if line and line not in lines] == []
    assert not re.search(r"^[^#\n]*\b(deb-|dpkg)", scriptlet, re.M)
    run("sh", "-n", input=scriptlet)


def test_witness_needs_no_database_and_no_python(rpm):
    needs = query(rpm, "[%{REQUIRENAME} ]")
    assert "libpq.so" in needs and not re.search("postgresql|python", needs)


def test_spec_asks_for_the_libraries_of_the_makefile():
    asked = run("rpmspec", "-q", "--buildrequires", ROOT + "/packaging/rpm/failoverd.spec")
    used = make("--eval", "print-libraries: ; @echo $(PKG_CONFIG_LIBS)", "print-libraries")
    assert sorted(re.findall(r"pkgconfig\((.*)\)", asked)) == used.split()


def test_both_firewalls_know_the_default_ports(trees):
    default = dict(re.findall(r'"(\w+)_port", &type_port,.*?\{ "(\d+)" }', Path(ROOT, "conf/options.c").read_text()))
    of_nodes = {default[name] + "/tcp" for name in ("api", "raft", "gossip", "copy")} | {default["gossip"] + "/udp"}
    ufw = configparser.ConfigParser()
    ufw.read(trees / "deb/etc/ufw/applications.d/failoverd")
    for name, ports in ("failoverd", of_nodes), ("failoverd-api", {default["api"] + "/tcp"}):
        service = ElementTree.parse(trees / "rpm/usr/lib/firewalld/services" / (name + ".xml"))
        assert {"%(port)s/%(protocol)s" % port.attrib for port in service.iter("port")} == ports
        assert set(ufw[name]["ports"].split("|")) == ports
