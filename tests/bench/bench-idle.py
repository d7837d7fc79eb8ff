#!/usr/bin/env python3
"""What an idle primary with two standbys costs: logins, statements and log bytes a minute, and percent of a core.
All clusters run side by side, and their primaries log every login and statement. Nothing here passes or fails."""

import contextlib
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import mysqls
import patronis
from databases import LABS
from expect import now, run, wait_for
from footprint import Footprint, lab_of_three, start_three
from script import parser_of

BASELINE = "2fba94ed"
SETTLING = 25  # seconds for the probes that a change of settings sets off
ROW = "%-9s %-10s %7s %11s %10s %9s %11s"


def build_baseline():
    """The tests' build of it is not optimized."""
    tree = run("tests/lib/commit.sh", BASELINE, timeout=None).strip()
    run("env", "MAKEFLAGS=", "make", "-C", tree, "BUILD=optimized", "SAN=", "WERROR=", "all", timeout=None)
    return tree + "/optimized"


def start_patronis(lab):
    """With Patroni's default timing, and a member of etcd on each node."""
    nodes = lab.nodes.values()
    for node in nodes:
        patronis.start_etcd_on(node)
    for node in nodes:
        patronis.start_on(node, ttl=30, loop=10, retry=10)
        wait_for("Patroni's primary", lab.db1.is_primary, 240, 1)
    wait_for("Patroni's standbys", lambda: lab.db2.streams() and lab.witness.streams(), 240, 1)


def cpu_seconds(node):
    """Of the manager and of the database, with their children that have ended."""
    while True:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # one has ended while we counted
            ticks = [0, 0]
            for pid in node.pids():
                name, rest = Path("/proc/%d/stat" % pid).read_text().split(" (", 1)[1].rsplit(") ", 1)
                ticks[name in node.programs] += sum(map(int, rest.split()[11:15]))
            return [n / os.sysconf("SC_CLK_TCK") for n in ticks]


def measure(labs, seconds):
    logs = {key: Footprint(lab.db1) for key, lab in labs.items()}
    time.sleep(SETTLING)
    before = {}
    for key, lab in labs.items():
        logs[key].begin()
        before[key] = now(), cpu_seconds(lab.db1)
    time.sleep(seconds)
    print(ROW % ("database", "manager", "logins", "statements", "log bytes", "manager %", "database %"))
    for key, log in logs.items():
        began, used = before[key]
        took = now() - began
        shares = ["%.2f" % ((b - a) / took * 100) for a, b in zip(used, cpu_seconds(labs[key].db1))]
        logins, statements, size = (n * 60 / took for n in (log.logins(), log.statements(), len(log.text())))
        print(ROW % (*key, "%.1f" % logins, round(statements), round(size), *shares), flush=True)


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--database", choices=LABS, action="append")
    parser.add_argument("--baseline", help="the build to compare with; by default, one of commit " + BASELINE)
    parser.add_argument("--replication", choices=["async", "sync"], default="async")
    parser.add_argument("--seconds", type=int, default=100)
    options = parser.parse_args()
    builds = {"failoverd": options.build, "baseline": options.baseline or build_baseline(), "Patroni": options.build}
    with contextlib.ExitStack() as stack:
        labs = {}
        for database in options.database or LABS:
            for manager, build in builds.items():
                try:
                    if manager != "Patroni" or database == "postgres":
                        labs[database, manager] = stack.enter_context(lab_of_three(
                            LABS[database], build=build, extra="  replication = %s\n" % options.replication))
                except mysqls.Unavailable as error:
                    print("skipped %s with %s: %s" % (database, manager, error))
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda key: (start_patronis if key[1] == "Patroni" else start_three)(labs[key]), labs))
        measure(labs, options.seconds)


if __name__ == "__main__":
    main()
