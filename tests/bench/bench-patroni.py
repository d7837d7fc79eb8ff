#!/usr/bin/env python3
"""The outage that a client sees under failoverd and under the newest Patroni, idle and under pgbench.

Both manage the same two PostgreSQL nodes, in the same replication mode, with all data on disk, one after the other.
The client writes to both nodes' own addresses, so neither manager waits for a load balancer."""

import contextlib
import statistics
from pathlib import Path

from expect import now, run, wait_for
from lab import SERVICE, Lab
from managers import EVENTS, VENV, Failoverd, Patroni
from observer import unused_numbers
from script import parser_of, require_disk, sandbox

SETTINGS = {"shared_buffers": "128MB", "fsync": "on", "full_page_writes": "on", "synchronous_commit": "on"}
ROW = "%-10s %-8s %-16s %7s %7s %7s %5s"


def pgbench(node, *words):
    return [node.lab.bin + "/pgbench", "-h", node.address, "-U", "app", *words, "postgres"]


def measure(manager, event, is_loaded):
    """The longest time without an acknowledged write, and the number of those that are missing afterwards."""
    lab, (primary, standby) = manager.lab, manager.ready()
    with contextlib.ExitStack() as stack:
        old, new = (lab.write_to(node, unused_numbers()) for node in (primary, standby))
        stack.callback(old.stop)
        stack.callback(new.stop)
        if is_loaded:
            load = lab.follow_program(lab.client, *pgbench(primary, "-n", "-c", "4", "-T", "600", "-P", "5"))
            stack.callback(load.stop)
            wait_for("five seconds of pgbench", lambda: any(line.startswith("progress") for line in load.lines))
        wait_for("the client's first writes", lambda: len(old.acks()) > 100)
        since = now()
        EVENTS[event](manager, primary, standby)
        wait_for("writes on the new primary", lambda: len(new.acks()) > 100, 240)
    acks = old.acks() + new.acks()
    times = sorted(at for _, at in acks)
    if event == "machine dies":
        manager.boot(primary)
    manager.ready()
    return max(b - a for a, b in zip(times, times[1:]) if b >= since), len(lab.missing(acks))


def compare(kind, options):
    with Lab(build=options.build) as lab:
        manager = kind(lab).start_pair(options.replication)
        primary, _ = manager.ready()
        assert {name: primary.sql("SHOW " + name) for name in SETTINGS} == SETTINGS
        run(*primary.inside(*pgbench(primary, "-i", "-s", "4")))
        primary.sql("CHECKPOINT")
        for load in ("idle", "pgbench"):
            for event in EVENTS:
                outages, lost = zip(*(measure(manager, event, load == "pgbench") for _ in range(options.rounds)))
                figures = ("%.2f" % of(outages) for of in (min, statistics.median, max))
                print(ROW % (kind.name, load, event, *figures, sum(lost)), flush=True)


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--replication", choices=["async", "sync"], default="sync")
    options = parser.parse_args()
    with sandbox():
        require_disk()
        for program in (Path(options.build, "failoverd"), Path(VENV, "bin/patroni")):
            print(run(str(program), "--version").strip())
        print("%s, replication = %s; outages of %d rounds, in seconds" % (SERVICE, options.replication, options.rounds))
        print(ROW % ("manager", "load", "event", "min", "median", "max", "lost"))
        for kind in (Failoverd, Patroni):
            compare(kind, options)


main()
