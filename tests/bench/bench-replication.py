#!/usr/bin/env python3
"""What synchronous replication costs with PostgreSQL: outages beside asynchronous ones, and throughput beside the same
setting made by hand, in turn on one cluster. Figures for people: nothing here passes or fails. Root."""

import argparse
import re
import statistics

from expect import kill_pids, now, run, wait_for
from lab import SERVICE, VIP, Lab
from synclab import LIMIT, POLL, configure, service, wait_for_writes, wait_protected
from threelab import Three

FAULTS = {"server killed": lambda primary: kill_pids([primary.postmaster()]),
          "machine dead": lambda primary: primary.die(),
          "switchover": lambda primary: primary.ctl("switchover", SERVICE)}


def settle(lab, mode):
    primary = lab.wait_whole()[0]
    configure(lab, ["replication = " + mode])
    if mode == "async":
        wait_for("no record", lambda: not service(primary)["replication"]["members"], LIMIT, POLL)
    else:
        wait_protected(primary)
    return primary


def outage(lab, mode, fault):
    primary = settle(lab, mode)
    writer = lab.write_by_address(len(lab.followers) * 10 ** 7 + 1)
    wait_for_writes(writer, 1)
    since = now()
    fault(primary)
    wait_for("another master", lambda: lab.master() not in (None, primary.name), LIMIT, POLL)
    wait_for_writes(writer, 0.3)
    writer.stop()
    if not primary.supervisor:
        primary.boot()
    return writer.outage(since)


def compare_outages(lab, mode, rounds):
    for name, fault in FAULTS.items():
        pairs = [(outage(lab, "async", fault), outage(lab, mode, fault)) for _ in range(rounds)]
        plain, ours = map(statistics.median, zip(*pairs))
        print("%d databases, %-13s async %.2f s, %s %.2f s: %+.2f s (medians of %d)" %
              (len(lab.databases()), name, plain, mode, ours, ours - plain, rounds), flush=True)


def pgbench(lab, *words):
    return run("ip", "netns", "exec", lab.client, lab.bin + "/pgbench", "-h", VIP, "-U", "app", *words, "postgres")


def throughput(lab, mode):
    primary = settle(lab, mode)
    if mode == "async":
        primary.sql("ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (db1, db2)'")
        primary.sql("SELECT pg_reload_conf()")
    wait_for("a synchronous standby", lambda: primary.sql("SELECT sync_state FROM pg_stat_replication") == "quorum")
    return float(re.search(r"tps = ([\d.]+)", pgbench(lab, "-N", "-c", "4", "-T", "5")).group(1))


def compare_throughput(lab, rounds):
    lab.wait_whole()
    pgbench(lab, "-i")
    ratios = []
    for i in range(rounds):
        rates = {mode: throughput(lab, mode) for mode in (("async", "sync"), ("sync", "async"))[i % 2]}
        ratios.append(rates["sync"] / rates["async"])
    print("throughput: %.3f times that with the setting by hand (median of %d pairs, %.3f to %.3f)" %
          (statistics.median(ratios), rounds, min(ratios), max(ratios)), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    for make, mode in ((Three, "strict"), (Lab, "sync")):
        with make(options.build) as lab:
            lab.start()
            lab.make_pair()
            compare_outages(lab, mode, options.rounds)
            if make is Lab:
                compare_throughput(lab, 2 * options.rounds)


if __name__ == "__main__":
    main()
