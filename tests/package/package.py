#!/usr/bin/env python3
"""Builds the Debian package and looks at it: lintian, the files, manual pages, completion.

    package.py [--build DIR]

How it behaves on machines is tested in tests/machines/."""

import argparse
import glob
import os
import pty
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "e2e"))

from expect import check, equal, run  # noqa: E402 # after the path to it

# By PREFIX; the others are in places that systemd and people know.
PROGRAMS = ["sbin/failoverd", "bin/failoverctl", "libexec/failoverd/failoverd-postgres",
            "libexec/failoverd/failoverd-cloud"]
SHARED = ["share/man/man8/failoverd.8", "share/man/man1/failoverctl.1",
          "share/man/man5/failoverd.conf.5", "share/bash-completion/completions/failoverctl",
          "share/bash-completion/completions/failoverd", "lib/nagios/plugins/check_failoverd",
          "share/failoverd/prometheus-alerts.yml", "share/failoverd/grafana-dashboard.json"]
ELSEWHERE = ["lib/systemd/system/failoverd.service", "lib/systemd/system/failoverd-handover.service",
             "lib/systemd/system/postgresql@.service.d/failoverd.conf", "usr/lib/sysusers.d/failoverd.conf",
             "usr/lib/systemd/catalog/failoverd.catalog",
             "usr/share/doc/failoverd/failoverd.conf.sample",
             "usr/share/doc/failoverd/operations.md",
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
        self.build = build
        self.folder = folder
        self.root = os.path.join(folder, "root")
        said = run("make", "--no-print-directory", "deb", "BUILD=" + build, timeout=800)
        self.path = said.split()[-1]
        run("dpkg-deb", "-R", self.path, self.root)

    def field(self, name):
        return run("dpkg-deb", "-f", self.path, name).strip()


def files_below(root):
    """Paths below it, without the ending of what is compressed."""
    return {re.sub(r"\.gz$", "", os.path.relpath(os.path.join(folder, name), root))
            for folder, _, names in os.walk(root) for name in names}


def lintian_is_content(package):
    said = run("lintian", "--allow-root", "--fail-on", "error,warning", package.path, check=False)
    equal(said, "", "lintian")


def package_has_all_files(package):
    wanted = ["usr/" + name for name in PROGRAMS + SHARED] + ELSEWHERE + ONLY_PACKAGED
    equal(sorted(set(wanted) - files_below(package.root)), [], "what is missing")
    check("usr/local" not in run("grep", "-r", "/usr/local/", package.root + "/lib", check=False),
          "the unit names what was installed elsewhere")


def package_starts_without_a_configuration(package):
    check(not os.path.exists(package.root + "/etc/failoverd/failoverd.conf"), "there is one")


def unit_forbids_what_databases_can_do_without(package):
    run("systemd-analyze", "security", "--no-pager", "--offline=true", "--threshold=39",
        package.root + "/lib/systemd/system/failoverd.service")


def witness_needs_no_database(package):
    depends = package.field("Depends")
    check("libpq5" in depends, depends)
    check("postgresql" not in depends, depends)


def programs_have_the_version_of_the_package(package):
    version = package.field("Version")
    for program in PROGRAMS:
        equal(run(os.path.join(package.root, "usr", program), "--version"),
              "%s %s\n" % (os.path.basename(program), version))


def installation_has_the_same_paths_as_ever(package):
    root = os.path.join(package.folder, "installed")
    run("make", "install", "BUILD=" + package.build, "DESTDIR=" + root)
    wanted = ["usr/local/" + name for name in PROGRAMS + SHARED] + ELSEWHERE
    equal(sorted(set(wanted) - files_below(root)), [], "what is missing")
    with open(root + "/lib/systemd/system/failoverd.service", encoding="utf-8") as unit:
        check("ExecStart=/usr/local/sbin/failoverd " in unit.read(), "the unit starts another one")


def manual_pages_have_no_warnings(package):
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


def completion_knows_commands_options_and_names(package):
    for text, wanted, unwanted in (
            ("failoverctl sw", "switchover", "status"),
            ("failoverctl config ", "check dump", "orders"),
            ("failoverctl -c failoverd.conf switchover ", "billing orders", "db1"),
            ("failoverctl -c failoverd.conf switchover orders --to=d", "db1 db2", "witness"),
            ("failoverctl -c failoverd.conf failover orders --", "--to --yes --timeout", "--adopt"),
            ("failoverctl -c failoverd", "failoverd.conf", "root"),
            ("failoverctl lock name -- failoverc", "failoverctl", "failoverd.conf"),
            ("failoverd --", "--config --join", "--to")):
        words = type_into_bash(package, text).split()
        for word in wanted.split():
            check(word in words, "%r does not offer %s: %s" % (text, word, words))
        check(unwanted not in words, "%r offers %s" % (text, unwanted))


TESTS = (lintian_is_content, package_has_all_files, package_starts_without_a_configuration,
         unit_forbids_what_databases_can_do_without, witness_needs_no_database,
         programs_have_the_version_of_the_package,
         installation_has_the_same_paths_as_ever, manual_pages_have_no_warnings,
         completion_knows_commands_options_and_names)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    options = parser.parse_args()
    folder = tempfile.mkdtemp(prefix="failoverd-package-")
    failed = 0
    try:
        package = Package(options.build, folder)
        for test in TESTS:
            try:
                test(package)
                print("passed  " + test.__name__, flush=True)
            except AssertionError as failure:
                failed += 1
                print("FAILED  %s: %s" % (test.__name__, failure), flush=True)
    finally:
        shutil.rmtree(folder)
    print("%d passed, %d failed" % (len(TESTS) - failed, failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
