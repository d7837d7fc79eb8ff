#!/usr/bin/env python3
"""The outage that a client sees on a large, busy database and on a tenth of it, under failoverd and under Patroni.

The columns are medians, in seconds unless they say otherwise:

  dirty      MiB of dirty buffers on the primary when the event comes
  tps        transactions a second of the busy clients before it
  outage     from the client's last acknowledged commit before the event to its first one after it; it tries
             every node's own address
  vip        the same for a client that reconnects through the virtual IP; Patroni has none
  history    what "failoverctl history" says of that outage
  other      the client's longest other wait, from the event until the service is protected
  protected  from the event until the service would survive the next one; a dead machine boots when clients write again
  lost       acknowledged commits that are missing afterwards, in all rounds

Below a row are "outage" and "protected" of each round, and the steps of the change of master that clients waited for,
in the round with the median outage."""

import contextlib
import re
import statistics
import sys
import time
from pathlib import Path

import mysqls
from closedlab import Closed
from expect import kill_pids, now, run, wait_for
from lab import timeline
from managers import LIMIT, VENV, Failoverd, Patroni
from observer import unused_numbers
from script import parser_of, require_disk, sandbox
from workloads import WORKLOADS

SIZES = {"tenth": 0.1, "full": 1}
MODES = {2: ("async", "sync"), 3: ("strict",)}  # by the number of databases
EVENTS = {"switchover": lambda manager, work, primary, standby: manager.switch_over(primary, standby),
          "backend": lambda manager, work, primary, standby: work.kill_backend(primary),
          "server": lambda manager, work, primary, standby: kill_pids([primary.postmaster()]),
          "machine": lambda manager, work, primary, standby: primary.die()}
LOAD_SECONDS = 10  # before each event
ROW = "%-9s %-8s %-5s %-6s %-10s %5s %5s %7s %5s %7s %6s %9s %4s"


def make_lab(kind, workload, n_databases, options):
    """Today's failoverd runs with TLS and passwords, as it does by default. An earlier build need not know how."""
    lab_class = type("Lab", (Closed, workload.lab_class), {}) if kind is Failoverd else workload.lab_class
    lab = lab_class(build=options.earlier if kind is Earlier else options.build)
    lab.pace = 1
    if n_databases == 3:
        del lab.nodes["witness"]
        lab.nodes["db3"] = lab.make_node(lab, "db3", 3, False)
        lab.databases = lambda: list(lab.nodes.values())
    return lab


def throughput(load):
    """For each second so far."""
    figures = (re.findall(r"\[ \d+s \].* tps: ([\d.]+)", "\n".join(program.lines)) for program in load)
    return [sum(map(float, second)) for second in zip(*figures)]


def find_outage(writers, primary, since):
    """The first commit after the first connection that the old primary has lost, and the commit before it."""
    errors = [int(line.split()[1]) / 1e6 for line in writers[primary].errors(since)]
    times = sorted(at for writer in writers.values() for _, at in writer.acks())
    last = errors and max(at for _, at in writers[primary].acks() if at < errors[0])
    later = [at for at in times if errors and at > last]
    return len(later) > 50 and (last, later[0])


def print_journal(lab, seconds):
    """Of all nodes, for so many of the last seconds."""
    since = time.time() - seconds
    for at, node, text in timeline(lab.databases(), since):
        print("    %7.3f %s %s" % (at - since, node, text))


def measure(manager, work, event, options):
    lab, (primary, standby) = manager.lab, manager.ready()
    work.make_dirty(primary)
    for node in set(lab.databases()) - {primary}:
        work.await_replay(primary, node)
    with contextlib.ExitStack() as stack:
        def running(programs):
            for program in programs:
                stack.callback(program.stop)
            return programs

        idlers, load = running([work.start_idlers(primary)]), running(work.start_load(primary))
        writers = {node: lab.write_to(node, unused_numbers()) for node in lab.databases()}
        running(writers.values())
        has_vip = isinstance(manager, Failoverd)
        by_address = running([work.write_by_address(options.build, unused_numbers())] if has_vip else [])
        wait_for("the busy clients", lambda: len(throughput(load)) >= LOAD_SECONDS, poll=0.2)
        primary, standby = manager.ready()
        found = {"dirty": work.dirty_mib(primary), "tps": statistics.median(throughput(load)), "vip": float("nan")}
        n_changes, since = len(manager.history()), now()
        EVENTS[event](manager, work, primary, standby)
        last, first = wait_for("commits after the event", lambda: find_outage(writers, primary, since), LIMIT, 0.2)
        for writer in by_address:
            before, after = wait_for("commits through the virtual IP",
                                     lambda: find_outage({primary: writer}, primary, since), LIMIT, 0.2)
            found["vip"] = after - before
        for program in idlers + load:
            program.stop()
        running(work.start_load(max(writers, key=lambda node: writers[node].last_ack())))
        if event == "machine":
            manager.boot(primary)
        wait_for("the protection", manager.is_protected, LIMIT, 0.2)
        found.update(outage=first - last, protected=now() - since)
    manager.ready()
    acks = [ack for writer in writers.values() for ack in writer.acks()]
    times = sorted(at for _, at in acks)
    change = (manager.history()[n_changes:] or [{}])[-1]
    other, other_began = max((b - a, a) for a, b in zip(times, times[1:]) if b >= since and a != last)
    if options.journal and isinstance(manager, Failoverd):
        print_journal(lab, now() - since)
        print("    %7.3f the client waits for %.3f s" % (other_began - since, other))
    return {**found, "other": other,
            "history": change.get("outage_ms", float("nan")) / 1000, "steps": change.get("steps", []),
            "lost": len(lab.missing(acks + [ack for writer in by_address for ack in writer.acks()]))}


def report(labels, rounds):
    def median(key, form):
        return (form % statistics.median(found[key] for found in rounds)).replace("nan", "-")

    print(ROW % (*labels, median("dirty", "%d"), median("tps", "%d"), median("outage", "%.2f"),
                 median("vip", "%.2f"), median("history", "%.2f"), median("other", "%.2f"),
                 median("protected", "%.1f"), sum(found["lost"] for found in rounds)))
    if len(rounds) > 1:
        print("    rounds: " + ", ".join("%(outage).2f and %(protected).1f" % found for found in rounds))
    steps = sorted(rounds, key=lambda found: found["outage"])[len(rounds) // 2]["steps"]
    if steps:
        print("    " + ", ".join("%s %.2f" % (step["name"], step["took_ms"] / 1000) for step in steps
                                 if step["took_ms"] >= 10 and step["name"] != "checkpoint"))
    sys.stdout.flush()


class Earlier(Failoverd):
    name = "earlier"


def compare(kind, database, size, n_databases, options):
    modes = [mode for mode in MODES[n_databases] if mode in options.modes]
    if not modes:
        return
    with make_lab(kind, WORKLOADS[database], n_databases, options) as lab:
        manager, work = kind(lab), WORKLOADS[database](lab, SIZES[size], options.rate)
        work.configure()
        manager.start()
        work.fill(manager, lab.db1)
        began = now()
        for node in lab.databases()[1:]:
            manager.add_standby(node)
        manager.ready()
        print("%s, %s: %d MiB in %d tables; %d standbys were cloned in %.0f s"
              % (kind.name, database, work.size_mib(lab.db1), len(work.tables), n_databases - 1, now() - began))
        for mode in modes:
            manager.replicate(mode)
            for event in options.events:
                if event != "backend" or work.kill_backend:
                    report((kind.name, database, size, mode, event),
                           [measure(manager, work, event, options) for _ in range(options.rounds)])


def main():
    parser = parser_of(__doc__)
    managers = {"failoverd": Failoverd, "patroni": Patroni}
    for name, choices in (("managers", managers), ("databases", WORKLOADS), ("sizes", SIZES),
                          ("modes", sum(MODES.values(), ())), ("events", EVENTS)):
        parser.add_argument("--" + name, nargs="+", choices=list(choices), default=list(choices))
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--rate", type=int, help="transactions a second of the busy clients; 0: no limit")
    parser.add_argument("--journal", action="store_true", help="print failoverd's journal of each event")
    parser.add_argument("--earlier", metavar="BUILD", help="the build folder of another commit, to measure beside it")
    options = parser.parse_args()
    if options.earlier and not Path(options.earlier, "e2e/writer").exists():
        parser.error('--earlier: %s lacks the clients of the tests; run "make everything" there' % options.earlier)
    kinds = [managers[name] for name in options.managers] + [Earlier] * bool(options.earlier)
    if "mysql" in options.databases:
        mysqls.programs()  # the sandbox has no network
    with sandbox():
        require_disk()
        print(run(str(Path(options.build, "failoverd")), "--version").strip())
        if Patroni in kinds:
            print(run(str(Path(VENV, "bin/patroni")), "--version").strip())
        print(ROW % ("manager", "database", "size", "mode", "event", "dirty", "tps", "outage", "vip", "history",
                     "other", "protected", "lost"))
        for database in options.databases:
            for size in options.sizes:
                for kind in kinds:
                    for n_databases in MODES if kind is not Patroni or database == "postgres" else ():
                        compare(kind, database, size, n_databases, options)


main()
