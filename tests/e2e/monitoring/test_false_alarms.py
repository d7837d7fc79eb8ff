"""Load and planned switchovers raise no problem but those of the switchovers themselves."""

import collections
import os
import re
import time

import pytest

from expect import check, equal, now, run, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, VIP
from monitoring.incidents import Watcher, wait_quiet
from scripts.scriptlab import ScriptLab

pytestmark = [pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("postgresql-common", "curl")]

SECONDS = 60 * float(os.environ.get("MINUTES", 2))
SWITCHOVERS = int(os.environ.get("SWITCHOVERS", 2))
RATE = int(os.environ.get("RATE", 20))  # transactions a second
POLL = 0.25
DATABASE = "host=%s port=%d user=app dbname=postgres connect_timeout=2" % (VIP, PORT)

# What belongs to a switchover: (code, node) and for how many seconds after the command has returned. The node is the
# old master, the new one, or none. Nothing is allowed before the command.
HEARD = 1  # until every member has the nodes' reports
REJOINED = 15  # until the old master is a standby
PROBED = 5  # until a node in a new role has the first results of its probes
ALLOWED = {
    ("handover_pending", "old"): HEARD,
    ("master_not_serving", "old"): HEARD,
    ("master_not_serving", "new"): HEARD,
    ("no_master", None): HEARD,
    ("database_down", "old"): HEARD,
    ("not_streaming", "new"): HEARD,  # its primary has shut down
    ("rejoining", "new"): HEARD,  # the same, while it still counts as a passing state
    ("cannot_fail_over", None): HEARD,
    ("rejoining", "old"): REJOINED,
    ("unprotected", None): REJOINED,  # a pair has no other standby
    ("evidence_pending", "new"): PROBED,
    ("evidence_pending", "old"): REJOINED + PROBED,
    ("evidence_unproved", "new"): REJOINED + PROBED + HEARD,  # until it has logged in to the old master
}

Switchover = collections.namedtuple("Switchover", "began ended old new")


@shared_lab(on_disk=True)
def lab(build):
    with ScriptLab(build) as lab:
        yield lab.start_pair()


class Bench:
    """pgbench ends when it loses its connections, so each master gets a run of its own."""

    def __init__(self, lab):
        self.lab = lab
        self.program = lab.bin + "/pgbench"
        run("ip", "netns", "exec", lab.client, self.program, "--initialize", "--scale=4", DATABASE, timeout=300)

    def run_until(self, end):
        bench = self.lab.follow_program(self.lab.client, self.program, "--no-vacuum", "--client=4", "--rate=%d" % RATE,
                                        "--time=86400", "--progress=1", DATABASE)
        wait_for("pgbench to commit", lambda: any(re.search(r", [1-9][\d.]* tps", line) for line in bench.lines),
                 poll=POLL)
        time.sleep(max(0, end - now()))
        check(bench.process.poll() is None, "pgbench has ended: %s" % bench.lines[-5:])
        return bench


def role_in(switchover, sighting):
    node = sighting.problem["node"]
    return {switchover.old: "old", switchover.new: "new"}.get(node, node)


def judge(sightings, switchovers):
    """Prints what was seen, and returns the sightings that belong to no switchover."""
    seen, false = collections.defaultdict(list), []
    for s in sightings:
        last = max((w for w in switchovers if w.began <= s.answered), default=None)
        kind = s.problem["code"], role_in(last, s) if last else s.problem["node"]
        after = s.asked - last.ended if last else float("inf")
        seen[kind].append(after)
        if after > ALLOWED.get(kind, float("-inf")):
            false.append("%+.1f s from a switchover, on %s: [%s] %s" % (after, s.member, kind[0], s.problem["text"]))
    for (code, node), afters in sorted(seen.items(), key=str):
        print("    %-22s%-9s%5d times, until %+.1f s from the end of the command" %
              (code, node or "", len(afters), max(afters)))
    return false


def test_only_the_switchovers_raise_problems(lab):
    bench = Bench(lab)
    for node in lab.nodes.values():
        wait_quiet(node)
    watchers = [Watcher(node, POLL) for node in lab.nodes.values()]
    began, switchovers = now(), []
    old, new = lab.wait_whole()
    for i in range(1, SWITCHOVERS + 1):
        load = bench.run_until(began + SECONDS * i / (SWITCHOVERS + 1))
        since = now()
        lab.witness.ctl("switchover", SERVICE, "--to", new.name)
        switchovers.append(Switchover(since, now(), old.name, new.name))
        load.stop()
        old, new = new, old
    bench.run_until(began + SECONDS).stop()
    for watcher in watchers:
        watcher.end()

    print("\n    %.0f s, %s transactions, %d switchovers (longest %.1f s), %d polls" % (
        now() - began, old.sql("SELECT count(*) FROM pgbench_history"), len(switchovers),
        max((w.ended - w.began for w in switchovers), default=0), sum(watcher.polls for watcher in watchers)))
    false = judge(sorted((s for watcher in watchers for s in watcher.sightings), key=lambda s: s.asked), switchovers)
    check(not false, "%d false alarms:\n%s" % (len(false), "\n".join(false[:50])))
    for node in lab.nodes.values():
        wait_quiet(node)
    equal(node.ctl("check", "last-failover", check=False).split(":")[0], "FAILOVERD OK", "a planned switchover")
