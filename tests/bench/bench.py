#!/usr/bin/env python3
"""The outage that a client sees, by kind of fault: minimum, median, maximum; and what an idle node
costs; with PostgreSQL, and with MariaDB and MySQL beside it. Figures for people: nothing here passes or fails.

    bench.py [--build DIR] [--rounds N] [--profile NAME] [--database NAME] [KIND...]"""

import argparse
import contextlib
import os
import statistics
import time

import etcdlab
from databases import LABS
from expect import kill_pids, now, wait_for
from lab import SERVICE

IDLE_SECONDS = 60


def kill_postmaster(lab, primary, standby):
    kill_pids([primary.postmaster()])


def kill_node(lab, primary, standby):
    primary.die()


def switchover(lab, primary, standby):
    lab.witness.ctl("switchover", SERVICE, "--to", standby.name)


def locked_switchover(lab, primary, standby):
    """A client of MariaDB or MySQL holds a lock on a table. The demotion must not wait for it."""
    lock = primary.lock_ledger()
    switchover(lab, primary, standby)
    lock.stop()


def restart(lab, primary, standby):
    primary.ctl("restart", SERVICE)


KINDS = {"postmaster": kill_postmaster, "node": kill_node, "switchover": switchover, "restart": restart}
MYSQL_KINDS = {**KINDS, "locked": locked_switchover}


def measure(lab, kind, number):
    primary, standby = lab.wait_whole()
    writer = lab.write_by_address(number * 10 ** 7 + 1)
    wait_for("the client's first writes", lambda: len(writer.acks()) > 50, 20)
    since = now()
    MYSQL_KINDS[kind](lab, primary, standby)
    master = primary if kind == "restart" else standby
    wait_for(master.name + " to be master", lambda: lab.master() == master.name, 30)
    moved = now()
    wait_for("the client to write again", lambda: writer.last_ack() > moved + 0.3, 30)
    outage = writer.outage(since)
    writer.stop()
    lab.followers.remove(writer)
    if not primary.supervisor:
        primary.boot()
    lab.wait_whole()
    missing = lab.missing(writer.acks())
    return outage, len(missing)


def cpu_seconds(pids, of_children=False):
    total = 0
    for pid in pids:
        with open("/proc/%d/stat" % pid, encoding="ascii") as file:
            fields = file.read().rsplit(") ", 1)[1].split()
        total += sum(map(int, fields[13:15] if of_children else fields[11:13]))
    return total / os.sysconf("SC_CLK_TCK")


def database_seconds(node):
    """Includes the sessions that have ended. If one ends while we count, we count again."""
    for _ in range(100):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            pids = node.database_pids()
            return cpu_seconds(pids, of_children=True) + cpu_seconds(pids)
    raise RuntimeError("cannot count the CPU time of the database on %s: its processes keep ending" % node.name)


def resident(pids):
    total = 0
    for pid in pids:
        with open("/proc/%d/status" % pid, encoding="ascii") as file:
            for line in file:
                if line.startswith("VmRSS"):
                    total += int(line.split()[1])
    return total / 1024


def idle(lab):
    lab.wait_whole()
    time.sleep(5)  # what the work before left to do is over
    nodes = {n: n.processes("executor") + n.processes("engine") + n.agents() for n in lab.nodes.values()}
    before = {n: (cpu_seconds(p), cpu_seconds(p, of_children=True), database_seconds(n)) for n, p in nodes.items()}
    began = now()
    time.sleep(IDLE_SECONDS)
    for node, pids in nodes.items():
        share = (cpu_seconds(pids) - before[node][0]) / (now() - began) * 100
        probes = (cpu_seconds(pids, of_children=True) - before[node][1]) / (now() - began) * 100
        database = (database_seconds(node) - before[node][2]) / (now() - began) * 100
        print("idle %-8s %5.2f %% of one core, %5.1f MiB resident in %d processes; %.2f %% in the agent's probes, "
              "%.2f %% in the database; %s" %
              (node.name, share, resident(pids), len(pids), probes, database, node.ctl_json("status")["raft"]["role"]),
              flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--profile", default=None)
    parser.add_argument("--database", choices=LABS)
    parser.add_argument("--etcd", action="store_true", help="with an external etcd in place of the witness")
    parser.add_argument("kinds", nargs="*", choices=[[], "idle", *MYSQL_KINDS])
    options = parser.parse_args()
    plans = [("postgres", "lan", ["idle", *KINDS]), ("postgres", "fast", ["node"]),
             ("postgres", "fastest", ["node"]), ("mariadb", "lan", [*MYSQL_KINDS]),
             ("mysql", "lan", [*MYSQL_KINDS])]  # last: where it cannot be had, the run ends
    if options.profile or options.database or options.etcd:
        plans = [(options.database or "postgres", options.profile or "lan", options.kinds or ["idle", *KINDS])]
    number = 100
    for database, profile, kinds in plans:
        with (etcdlab.LABS if options.etcd else LABS)[database](build=options.build, profile=profile) as lab:
            lab.pace = 1
            lab.start()
            lab.make_pair()
            for kind in kinds:
                if kind == "idle":
                    idle(lab)
                    continue
                outages, missing = [], 0
                for _ in range(options.rounds):
                    number += 1
                    if options.etcd:
                        lab.outlast_lease()  # a node waits that long after it has connected to etcd
                    outage, lost = measure(lab, kind, number)
                    outages.append(outage)
                    missing += lost
                print("%-8s %-7s %-10s outage of %d: min %4.0f ms, median %4.0f ms, max %4.0f ms; "
                      "%d acknowledged writes missing" %
                      (database, profile, kind, len(outages), min(outages) * 1000,
                       statistics.median(outages) * 1000, max(outages) * 1000, missing), flush=True)


main()
