"""Builds the Debian package and looks at it: lintian, the files, manual pages, completion.

How it behaves on machines is tested in tests/machines/."""

import glob
import os
import pty
import re
import subprocess
from pathlib import Path

import pytest

from expect import check, equal, run
from package.deb import BUILD_LIMIT, ROOT, build_package, make

pytestmark = [pytest.mark.needs("debhelper"), pytest.mark.timeout(BUILD_LIMIT)]

# By PREFIX; the others are in places that systemd and people know.
PROGRAMS = ["sbin/failoverd", "bin/failoverctl", "libexec/failoverd/failoverd-postgres",
            "libexec/failoverd/failoverd-cloud", "libexec/failoverd/failoverd-fence"]
SHARED = ["lib/failoverd/failoverd-group-commit.so", "libexec/failoverd/failoverd-group-commit.so",
          "share/man/man8/failoverd.8", "share/man/man1/failoverctl.1",
          "share/man/man5/failoverd.conf.5", "share/bash-completion/completions/failoverctl",
          "share/bash-completion/completions/failoverd", "lib/nagios/plugins/check_failoverd",
          "share/failoverd/prometheus-alerts.yml", "share/failoverd/grafana-dashboard.json"]
ELSEWHERE = ["lib/systemd/system/failoverd.service", "lib/systemd/system/failoverd-handover.service",
             "lib/systemd/system/postgresql@.service.d/failoverd.conf", "usr/lib/sysusers.d/failoverd.conf",
             "lib/systemd/system/postgresql.service.d/failoverd.conf",
             "lib/systemd/system/postgresql.service.d/failoverd-guard.conf",
             *("lib/systemd/system/postgresql-%s.service.d/failoverd-guard.conf" % version for version in re.findall(
                 r"^ +\{ (\d+),", Path(ROOT, "actions/postgres/version.c").read_text(), re.M)),
             "lib/systemd/system/postgresql-failoverd@.service",
             "usr/lib/systemd/catalog/failoverd.catalog",
             "usr/share/doc/failoverd/failoverd.conf.sample",
             "usr/share/doc/failoverd/operate/daily.md",
             "usr/share/doc/failoverd/examples/redis-guard.py", "usr/share/doc/failoverd/examples/agent.py"]
ONLY_PACKAGED = ["etc/failoverd/failoverd.conf.sample",
                 "etc/needrestart/restart.d/failoverd.service", "usr/share/doc/failoverd/README.md",
                 "usr/share/doc/failoverd/copyright"]

CONFIGURATION = """
node "db1" { }
cluster "prod" {
        member "db1" { address = "127.0.0.1" }
        member "db2" { address = "127.0.0.2" }
        member "witness" { address = "127.0.0.3"  role = witness }
}
service "orders" { vip { address = "10.0.0.100/24" } }
service "billing" { vip { address = "10.0.0.101/24" } }
"""


class Package:
    """The package, unpacked in a folder."""

    def __init__(self, build, folder):
        self.folder = folder
        self.root = os.path.join(folder, "root")
        self.path = build_package(build)
        run("dpkg-deb", "-R", self.path, self.root)
        self.lib = "lib" if os.path.isdir(self.root + "/lib") else "usr/lib"  # Debian 12, Debian 13
        self.units = os.path.join(self.root, self.lib, "systemd/system")

    def field(self, name):
        return run("dpkg-deb", "-f", self.path, name).strip()


@pytest.fixture(scope="module")
def package(build, tmp_path_factory):
    return Package(build, str(tmp_path_factory.mktemp("package")))


def files_below(root):
    """Paths below it, without the ending of what is compressed."""
    return {re.sub(r"\.gz$", "", os.path.relpath(os.path.join(folder, name), root))
            for folder, _, names in os.walk(root) for name in names}


def lintian(path):
    return run("lintian", "--allow-root", "--fail-on", "error,warning", path, check=False, timeout=BUILD_LIMIT)


@pytest.mark.needs("lintian")
def test_lintian_is_content(package):
    equal(lintian(package.path), "", "lintian")


@pytest.mark.long
@pytest.mark.needs("lintian")
@pytest.mark.timeout(2 * BUILD_LIMIT)
def test_package_builds_with_debians_own_flags(build):
    """The other tests take the objects that are there."""
    equal(lintian(make("deb", "BUILD=" + build).split()[-1]), "", "lintian")


def test_package_has_all_files(package):
    elsewhere = [re.sub("^lib/", package.lib + "/", name) for name in ELSEWHERE]
    wanted = ["usr/" + name for name in PROGRAMS + SHARED] + elsewhere + ONLY_PACKAGED
    equal(sorted(set(wanted) - files_below(package.root)), [], "what is missing")
    check("usr/local" not in run("grep", "-r", "/usr/local/", package.units, check=False),
          "the unit names what was installed elsewhere")


def test_links_of_the_installed_manual_work(package):
    folder = package.root + "/usr/share/doc/failoverd"
    links = {os.path.normpath(os.path.join(os.path.dirname(page), link))
             for page in glob.glob("**/*.md", root_dir=folder, recursive=True)
             for link in run("grep", "-oP", r"\]\(\K(?!https?:)[^)#]+", folder + "/" + page, check=False).split()}
    check({"README.md", "recover/runbook.md"} <= links, "the links were not found")
    equal([link for link in links if not os.path.exists(os.path.join(folder, link))], [], "dead links")


def test_package_starts_without_a_configuration(package):
    check(not os.path.exists(package.root + "/etc/failoverd/failoverd.conf"), "there is one")


@pytest.mark.needs("systemd")
def test_unit_forbids_what_databases_can_do_without(package):
    run("systemd-analyze", "security", "--no-pager", "--offline=true", "--threshold=39",
        package.units + "/failoverd.service")


def test_witness_needs_no_database(package):
    depends = package.field("Depends")
    check("libpq5" in depends, depends)
    check("postgresql" not in depends, depends)


def test_programs_have_the_version_of_the_package(package):
    version = package.field("Version")
    for program in PROGRAMS:
        said = run(os.path.join(package.root, "usr", program), "--version")
        commit = "[0-9a-f]{12}" if os.path.exists(os.path.join(ROOT, ".git")) else r"\w+"
        check(re.fullmatch(r"%s %s \(commit %s\)\n" % (os.path.basename(program), version, commit), said), said)


def test_installation_has_the_same_paths_as_ever(build, tmp_path):
    root = str(tmp_path)
    make("install", "BUILD=" + build, "DESTDIR=" + root)
    wanted = ["usr/local/" + name for name in PROGRAMS + SHARED] + ELSEWHERE
    equal(sorted(set(wanted) - files_below(root)), [], "what is missing")
    with open(root + "/lib/systemd/system/failoverd.service", encoding="utf-8") as unit:
        check("ExecStart=/usr/local/sbin/failoverd " in unit.read(), "the unit starts another one")


@pytest.mark.needs("man-db")
def test_manual_pages_have_no_warnings(package):
    pages = glob.glob(package.root + "/usr/share/man/*/*")
    equal(len(pages), 3)
    for page in pages:
        result = subprocess.run(["man", "--warnings", "-l", page], capture_output=True, text=True,
                                check=True, env=dict(os.environ, MANWIDTH="80", LC_ALL="C.UTF-8"))
        equal(result.stderr, "", page)
        check(len(result.stdout) > 1000, "%s is short" % page)


def type_into_bash(package, text):
    """What a terminal shows when that is typed, and a tabulator behind it."""
    configuration = os.path.join(package.folder, "failoverd.conf")
    with open(configuration, "w", encoding="utf-8") as file:
        file.write(CONFIGURATION)
    with open(os.path.join(package.folder, "one.conf"), "w", encoding="utf-8") as file:
        file.write('node "a" { }\ncluster "c" { member "a" { address = "127.0.0.1" } }\n'
                   'service "only" { vip { address = "10.9.0.1/24" } }\n')
    prepare = "\n".join([
        "PS1='$ '", "PATH=%s/usr/bin:$PATH" % package.root,
        "bind 'set show-all-if-ambiguous on' 'set bell-style none'",
        ". /usr/share/bash-completion/bash_completion",
        ". %s/usr/share/bash-completion/completions/failoverctl" % package.root, "echo RE''ADY\n"])
    pid, terminal = pty.fork()
    if pid == 0:
        os.chdir(package.folder)
        os.execlpe("bash", "bash", "--norc", "--noprofile", "-i", dict(os.environ, TERM="dumb"))

    def send(what, answer):
        os.write(terminal, what.encode())
        shown = ""
        while answer not in shown:
            shown += os.read(terminal, 4096).decode()
        return shown

    send(prepare, "READY\r\n$ ")
    shown = send(text + "\t\x15echo DO''NE\n", "DONE\r\n")  # ^U takes the line back
    os.write(terminal, b"exit\n")
    os.waitpid(pid, 0)
    os.close(terminal)
    return shown


@pytest.mark.needs("bash-completion")
def test_completion_knows_commands_options_and_names(package):
    for text, wanted, unwanted in (
            ("failoverctl sw", "switchover", "status"),
            ("failoverctl g", "gossip grants", "get"),
            ("failoverctl help kv m", "mk mkdir", "member"),
            ("failoverctl auth ", "enable token", "switchover"),
            ("failoverctl auth token ", "add revoke", "enable"),
            ("failoverctl gossip members --", "--tag --json", "--to"),
            ("failoverctl keys ", "install use", "add"),
            ("failoverctl config ", "check dump", "orders"),
            ("failoverctl -c failoverd.conf switchover ", "billing orders", "db1"),
            ("failoverctl -c failoverd.conf switchover orders --to=d", "db1 db2", "witness"),
            ("failoverctl -c failoverd.conf failover orders --", "--to --yes --timeout", "--adopt"),
            ("failoverctl -c one.conf drill ", "only crash blip", "edit"),
            ("failoverctl -c one.conf drill crash ", "crash", "blip"),
            ("failoverctl -c failoverd.conf drill ", "billing orders", "blip"),
            ("failoverctl -c failoverd", "failoverd.conf", "root"),
            ("failoverctl lock name -- failoverc", "failoverctl", "failoverd.conf"),
            ("failoverd --", "--config --join", "--to")):
        words = type_into_bash(package, text).split()
        for word in wanted.split():
            check(word in words, "%r does not offer %s: %s" % (text, word, words))
        check(unwanted not in words, "%r offers %s" % (text, unwanted))
