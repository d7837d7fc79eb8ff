#!/usr/bin/env python3
"""The outage that a PostgreSQL client sees when one machine is far away from the others, in seconds.

Each row is a lab. Before each fault, the network has been bad for a while, and the master and the standby are asked
"can-failover". The answer follows the outage; if the two disagree, the master's comes first. The client is near all
machines. In place of an outage, a cell can say:

    none      no write was acknowledged within the limit
    refused   the master stayed, and serves
    unstable  the network alone has stopped or moved the master, before the fault

The exit status is 1 if a cell says "none" although a node had said yes, or if a lab fails."""

import contextlib
import itertools
import os
import shutil
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor

import netlab
from expect import Failure, now, wait_for
from harness import isolation
from lab import PORT, SERVICE, VIP, Writer
from observer import unused_numbers
from pairlab import exit_of, fit_pair, hold_fault
from script import parser_of, sandbox
from synclab import service

LABS = {"plain": netlab.Lab, "tls": netlab.TlsLab, "etcd": netlab.EtcdLab}
FAULTS = ("standby", "switchover", "master")
SETTLE_SECONDS = 8
ROW = "%-6s %-8s %6s %5s"
CELL = "  %-18s"


def writes_after(writer, since, limit):
    with contextlib.suppress(Failure):
        return wait_for("a write", lambda: writer.last_ack() > since, limit, 0.1)
    return False


def can_failover(node):
    return {0: "yes", 1: "no"}.get(exit_of(node, "can-failover")[0], "unknown")


def outcome(fault, primary, standby, writer, limit):
    ttl = service(primary)["ttl_ms"] / 1000
    since = now()
    if fault == "standby":
        standby.die()
        hold_fault(2 * ttl)
    elif fault == "master":
        primary.die()
    else:
        exit_of(primary, "switchover", SERVICE, "--to", standby.name)
    if not writes_after(writer, now() + 0.3, limit):
        return "none"
    if fault == "switchover" and not standby.is_primary():
        return "refused"
    return "%.2f" % writer.outage(since)


def measure(lab, row, fault, limit):
    """Returns the outcome and the answers of can-failover. The lab is whole on a good network before and after."""
    setup, far, round_trip_ms, loss_percent = row
    primary, standby = fit_pair(lab)
    writer = lab._follow(Writer, lab.client, "writer", "-i", "20", "-t", "300", "-f", str(unused_numbers()),
                         "host=%s port=%d user=app dbname=postgres" % (VIP, PORT))
    wait_for("the client's first write", writer.last_ack)
    voter = "etcd" if setup == "etcd" else "witness"
    lab.cable(standby.name if far == "standby" else voter).set(round_trip_ms, loss_percent=loss_percent)
    hold_fault(SETTLE_SECONDS)
    is_stable = writes_after(writer, now(), limit) and primary.is_primary()
    answers = [can_failover(primary), can_failover(standby)]
    return outcome(fault, primary, standby, writer, limit) if is_stable else "unstable", answers


def run_row(options, row):
    """Returns the row's line, and whether all is as promised."""
    setup, far, round_trip_ms, loss_percent = row
    line = ROW % (setup, "etcd" if (setup, far) == ("etcd", "witness") else far, "%d ms" % round_trip_ms,
                  "%d %%" % loss_percent)
    is_kept = True
    with LABS[setup](build=options.build, profile=options.profile) as lab:
        try:
            lab.start_pair()
            for fault in options.faults:
                lab.restore()
                result, answers = measure(lab, row, fault, options.limit)
                is_broken = result == "none" and "yes" in answers
                is_kept = is_kept and not is_broken
                line += CELL % ("%s %s%s" % (result, "/".join(dict.fromkeys(answers)), " FAILED" * is_broken))
        except (Failure, subprocess.TimeoutExpired) as error:
            line, is_kept = line + "  FAILED: %s" % error, False
        for node in lab.nodes.values():
            shutil.copy(node.log_path, "%s/%s-%s-%d-%d-%s.log" % (options.logs, *row, node.name))
    return line.rstrip(), is_kept


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--setups", nargs="+", choices=LABS, default=list(LABS))
    parser.add_argument("--far", nargs="+", choices=["witness", "standby"], default=["witness", "standby"],
                        help="with etcd, the witness stands for etcd")
    parser.add_argument("--round-trips", nargs="+", type=int, default=[1, 20, 60, 150, 300], metavar="MS")
    parser.add_argument("--losses", nargs="+", type=int, default=[0, 5, 20], metavar="PERCENT",
                        help="in each direction")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    parser.add_argument("--profile", default="lan")
    parser.add_argument("--limit", type=int, default=60, metavar="SECONDS", help="how long to wait for a write")
    parser.add_argument("--labs", type=int, default=3 * len(os.sched_getaffinity(0)), help="how many run at once")
    options = parser.parse_args()
    options.logs = os.path.join(options.build, "bench-network")
    os.makedirs(options.logs, exist_ok=True)
    rows = list(itertools.product(options.setups, options.far, options.round_trips, options.losses))
    n_failed = 0
    with sandbox(), isolation.temporary_folder(on_disk=False), ProcessPoolExecutor(options.labs) as labs:
        titles = [fault if fault == "switchover" else "dead " + fault for fault in options.faults]
        print((ROW % ("setup", "far", "trip", "loss") + "".join(CELL % title for title in titles)).rstrip(), flush=True)
        for line, is_kept in labs.map(run_row, itertools.repeat(options), rows):
            print(line, flush=True)
            n_failed += not is_kept
    print("%d of %d rows failed. The members' logs are in %s." % (n_failed, len(rows), options.logs))
    return 1 if n_failed else 0


if __name__ == "__main__":
    sys.exit(main())
