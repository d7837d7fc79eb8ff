#!/usr/bin/env python3
"""The outage that a client sees under failoverd and under the newest Patroni, idle and under pgbench.

Both manage the same two PostgreSQL nodes, in the same replication mode, with all data on disk, one after the other.
The client writes to both nodes' own addresses, so neither manager waits for a load balancer."""

import contextlib
import json
import statistics
import sys
import tempfile
from pathlib import Path

import patronis
from expect import kill_pids, now, run, wait_for
from lab import SERVICE, Lab
from observer import unused_numbers
from pairlab import fit_pair
from script import parser_of, sandbox

VENV = "/var/cache/failoverd-tests/patroni"
SHORTEST = {"ttl": 20, "loop": 1, "retry": 3}  # Patroni raises lower values to these
SETTINGS = {"shared_buffers": "128MB", "fsync": "on", "full_page_writes": "on", "synchronous_commit": "on"}
ROW = "%-10s %-8s %-16s %7s %7s %7s %5s"


class Failoverd:
    name = "failoverd"

    def __init__(self, lab, replication):
        self.lab = lab
        lab.sow = lambda: False  # the tests' prepared databases have settings of their own
        lab.start_pair()

    def ready(self):
        return fit_pair(self.lab)

    def switch_over(self, primary, standby):
        self.lab.witness.ctl("switchover", SERVICE, "--to", standby.name)

    def boot(self, node):
        node.boot()


class Patroni:
    """With a member of etcd on each of the three machines."""

    name = "Patroni"

    def __init__(self, lab, replication):
        self.lab, self.is_synchronous = lab, replication == "sync"
        for node in lab.nodes.values():
            patronis.start_etcd_on(node)
        self.start(lab.db1)
        wait_for("Patroni's primary", lab.db1.is_primary, 240, 0.5)
        self.start(lab.db2)
        self.ready()[0].sql("CREATE ROLE app LOGIN SUPERUSER; "
                            "CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")

    def start(self, node):
        self.start_patroni(node, {"\netcd:": "\netcd3:"})

    def start_patroni(self, node, edits):
        """By default, Patroni restarts a crashed server in place. Here it fails over, as failoverd does."""
        patronis.start_on(node, **SHORTEST, program=VENV + "/bin/patroni", edits={
            **edits, "shared_buffers: 32MB, max_connections: 40": "",
            "maximum_lag_on_failover: 1048576": "maximum_lag_on_failover: 67108864",  # the lab's max_loss
            "synchronous_mode: true": "synchronous_mode: %s\n    primary_start_timeout: 0" % self.is_synchronous})

    def ask(self, node, path, *words):
        return run(*node.inside("curl", "-sf", "--noproxy", "*", *words,
                                "http://%s:%d%s" % (node.address, patronis.REST, path)), check=False)

    def ready(self):
        def pair():
            members = json.loads(self.ask(self.lab.db1, "/cluster") or "{}").get("members", [])
            roles = {member["role"]: self.lab.nodes[member["name"]] for member in members
                     if member["state"] == ("running" if member["role"] == "leader" else "streaming")}
            primary, standby = roles.get("leader"), roles.get("sync_standby" if self.is_synchronous else "replica")
            return primary and standby and primary.is_primary() and standby.streams() and (primary, standby)

        return wait_for("Patroni's primary and standby", pair, 240, 0.5)

    def switch_over(self, primary, standby):
        self.ask(primary, "/switchover", "-d", json.dumps({"leader": primary.name, "candidate": standby.name}))

    def boot(self, node):
        run("ip", "-n", node.namespace, "link", "set", "eth0", "up")
        patronis.start_etcd_on(node)
        self.start(node)


EVENTS = {"switchover": lambda manager, primary, standby: manager.switch_over(primary, standby),
          "database crashes": lambda manager, primary, standby: kill_pids([primary.postmaster()]),
          "machine dies": lambda manager, primary, standby: primary.die()}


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
    with Lab(build=options.build, extra="  replication = %s\n" % options.replication) as lab:
        manager = kind(lab, options.replication)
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
        if run("stat", "-f", "-c", "%T", tempfile.gettempdir()).strip() == "tmpfs":
            sys.exit("The temporary folder is in memory. Set TMPDIR to a folder on a disk.")
        for program in (Path(options.build, "failoverd"), Path(VENV, "bin/patroni")):
            print(run(str(program), "--version").strip())
        print("replication = %s; outages of %d rounds, in seconds" % (options.replication, options.rounds))
        print(ROW % ("manager", "load", "event", "min", "median", "max", "lost"))
        for kind in (Failoverd, Patroni):
            compare(kind, options)


if __name__ == "__main__":
    main()
