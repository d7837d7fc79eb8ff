#!/usr/bin/env python3
"""The outage that a client sees under failoverd and under the newest Patroni, idle and under pgbench.

Both manage the same two PostgreSQL nodes, in the same replication mode, with all data on disk, one after the other.
The client writes to both nodes' own addresses, so neither manager waits for a load balancer.
With synchronous replication, it also measures how long commits stall when the standby fails."""

import contextlib
import statistics
from pathlib import Path

from expect import kill_pids, now, run, wait_for
from lab import SERVICE, Lab
from managers import EVENTS, VENV, Failoverd, Patroni
from observer import unused_numbers
from script import parser_of, require_disk, sandbox

SETTINGS = {"shared_buffers": "128MB", "fsync": "on", "full_page_writes": "on", "synchronous_commit": "on"}
ROW = "%-10s %-8s %-16s %7s %7s %7s %5s"
STANDBY_EVENTS = {"standby crashes": lambda manager, primary, standby: kill_pids(standby.database_pids()),
                  "standby dies": lambda manager, primary, standby: standby.die()}
ALL_EVENTS = {**EVENTS, **STANDBY_EVENTS}
LOADS = ("idle", "pgbench")
CALM = 10  # seconds after which failoverd no longer takes a standby's next failure for flapping


def pgbench(node, *words):
    return [node.lab.bin + "/pgbench", "-h", node.address, "-U", "app", *words, "postgres"]


def measure(manager, event, is_loaded):
    """The longest time without an acknowledged write, and the number of those that are missing afterwards."""
    lab, (primary, standby) = manager.lab, manager.ready()
    began = now()
    with contextlib.ExitStack() as stack:
        old, new = (lab.write_to(node, unused_numbers()) for node in (primary, standby))
        stack.callback(old.stop)
        stack.callback(new.stop)
        if is_loaded:
            load = lab.follow_program(lab.client, *pgbench(primary, "-n", "-c", "4", "-T", "600", "-P", "5"))
            stack.callback(load.stop)
            wait_for("five seconds of pgbench", lambda: any(line.startswith("progress") for line in load.lines))
        wait_for("the client's first writes", lambda: len(old.acks()) > 100)
        if event in STANDBY_EVENTS and isinstance(manager, Failoverd):
            wait_for("a calm time", lambda: old.last_ack() > began + CALM, 60, 0.1)
        since = now()
        ALL_EVENTS[event](manager, primary, standby)
        writer, before = (old, len(old.acks())) if event in STANDBY_EVENTS else (new, 0)
        wait_for("writes after the event", lambda: len(writer.acks()) > before + 100, 240)
    acks = old.acks() + new.acks()
    times = sorted(at for _, at in acks)
    if event == "machine dies":
        manager.boot(primary)
    elif event == "standby dies":
        manager.boot(standby)
    manager.ready()
    return max(b - a for a, b in zip(times, times[1:]) if b >= since), len(lab.missing(acks))


def compare(kind, options):
    with Lab(build=options.build) as lab:
        manager = kind(lab).start_pair(options.replication)
        primary, _ = manager.ready()
        assert {name: primary.sql("SHOW " + name) for name in SETTINGS} == SETTINGS
        run(*primary.inside(*pgbench(primary, "-i", "-s", "4")))
        primary.sql("CHECKPOINT")
        for load in options.loads:
            for event in options.events or (EVENTS if options.replication == "async" else ALL_EVENTS):
                outages, lost = zip(*(measure(manager, event, load == "pgbench") for _ in range(options.rounds)))
                figures = ("%.2f" % of(outages) for of in (min, statistics.median, max))
                print(ROW % (kind.name, load, event, *figures, sum(lost)), flush=True)


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--replication", choices=["async", "sync"], default="sync")
    parser.add_argument("--events", nargs="+", choices=list(ALL_EVENTS))
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=LOADS)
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
