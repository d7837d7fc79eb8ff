"""Makes a pytest item of each test in the cmocka programs, such as
tests/unit/raft/test-raft-vote.c::vote_is_durable. Each runs in a process of its own, and once more with its whole
program under the sanitizers. Valgrind adds only uninitialized reads to that, so its runs are among the long tests."""

import contextlib
import fnmatch
import os
import re
import subprocess

import pytest

from harness import init, isolation
from harness.labs import build_folder
from harness.selection import skip_if_not_built

EMULATOR = os.environ.get("UNIT_EMULATOR", "").split()  # runs the programs of a cross build
VALGRIND = ["valgrind", "-q", "--error-exitcode=9", "--leak-check=full", "--errors-for-leak-kinds=definite",
            "--read-inline-info=no"]
# Valgrind is thirty times slower: random tests get fewer seeds, and those that move many megabytes are left out.
VALGRIND_SIZES = {"RAFT_SEEDS": "60", "WAL_SEEDS": "10", "NODE_SNAPSHOT_TESTS": "11"}
# What the shell prints when a test cannot change a setting of its network namespace.
SYSCTL_REFUSED = re.compile(r"/proc/sys/net/\S+: Read-only file system")

TIMING = {
    "test-failoverctl-guard": ["the_deadline_ends_the_command_with_term", "a_stopped_command_is_ended",
                               "a_confirmed_renewal_moves_the_deadline"],
    "test-netlink-socket": ["silent_kernel_is_waited_for_only_so_long"],
    "test-netlink-vip": ["kernel_removes_what_nobody_renews", "renewed_address_never_vanishes",
                         "route_of_the_network_ends_with_the_address"],
    "test-system-timer": ["timer_fires_at_its_instant_and_not_before"],
}

# What qemu-user cannot do, and patterns for the tests that need it.
NOT_EMULATED = {
    "execute a foreign program": ["daemon-executor-handler:*"],
    "hide itself in /proc": ["agent-database:*_closes_*_server", "agent-database:server_that_does_not_end_is_killed",
                             "agent-database:server_that_fails_most_*", "agent-database:tasks_start_and_end_*"],
    "make a subreaper": ["daemon-snapshots:child_dies_with_the_engine_*", "failoverctl-guard:*"],
    "pass on the counters of a socket": ["daemon-syn-probe:*"],
    "translate this part of netlink": ["netlink-gate:*", "netlink-routing:each_is_added_once_*", "system-listeners:*"],
}


def skips_of_emulator(program, test):
    return [pytest.mark.skip("qemu-user cannot " + what) for what, patterns in NOT_EMULATED.items()
            if EMULATOR and any(fnmatch.fnmatch("%s:%s" % (program, test), "test-" + one) for one in patterns)]


def pytest_collect_file(file_path, parent):
    if file_path.match("test-*.c"):
        return Program.from_parent(parent, path=file_path)
    return None


class Program(pytest.File):
    def collect(self):
        name = self.path.stem
        plain, sanitized = (os.path.join(build_folder(self.config), kind, name) for kind in ("unit", "sanitized/unit"))
        timing = TIMING.get(name, [])
        for test in self.list_tests(plain):
            yield self.item(test, [*EMULATOR, plain], {"UNIT_TEST": test}, "quick", *["timing"] * (test in timing),
                            *skips_of_emulator(name, test))
        whole = ["timing"] if timing else []
        yield self.item("all[sanitized]", [sanitized], {}, *whole)
        yield self.item("all[valgrind]", [*VALGRIND, plain], VALGRIND_SIZES, *whole, "long",
                        pytest.mark.needs("valgrind"))

    def list_tests(self, program):
        if not os.path.exists(program):
            raise self.CollectError('%s is missing: run "make everything"' % program)
        done = subprocess.run([*EMULATOR, program], env={**os.environ, "UNIT_LIST": "1"}, capture_output=True,
                              text=True, check=False)
        if done.returncode != 0 or not done.stdout:
            raise self.CollectError("%s cannot list its tests:\n%s" % (program, done.stdout + done.stderr))
        return done.stdout.split()

    def item(self, name, command, variables, *marks):
        item = Test.from_parent(self, name=name)
        item.command, item.variables = command, variables
        for mark in ("unit", *marks):
            item.add_marker(mark)
        return item


class Test(pytest.Item):
    def runtest(self):
        skip_if_not_built(self.command[0])
        with isolation.private_network() if init.is_isolated() else contextlib.nullcontext():
            done = subprocess.run(self.command, env={**os.environ, **self.variables}, cwd=self.config.rootpath,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", check=False)
        reason = re.search(r"^(?:skipped|left out): (.*)", done.stdout, re.M)
        if done.returncode == 0 and "[       OK ]" in done.stdout:
            return
        if done.returncode == 0 and reason:
            pytest.skip(reason[1])
        if SYSCTL_REFUSED.search(done.stdout) and os.statvfs("/proc/sys/net").f_flag & os.ST_RDONLY:
            pytest.skip("/proc/sys is read-only")
        pytest.fail("exit status %d\n%s" % (done.returncode, done.stdout), pytrace=False)

    def reportinfo(self):
        return self.path, 0, "%s %s" % (self.path.stem, self.name)
