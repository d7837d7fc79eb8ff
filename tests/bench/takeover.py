#!/usr/bin/env python3
"""How soon after the end of a dead master's lease the other node is promoted, from its journal: with a hint,
all that can be prepared is done before the lease ends. The machine of the master is killed with its link up,
so that its connections are closed, or falls silent; or it does so while the standby cannot freeze in time.

    takeover.py [--build DIR] [--rounds N] [--profile fast] [killed] [silent] [unprepared]"""

import argparse
import re
import signal
import statistics
import sys
import time

from expect import kill_pids, wait_for
from lab import Lab, timeline

# The end of the lease is told with how long ago that was. A master that does not die at once may give it back.
LEASE_FREE = r" lease \d+ (?:expired by the clocks of a quorum|released)[^(]*(?:\((\d+\.\d) ms\))?$"

# The first is missing where a standby had frozen before the death, or was not done when its turn came.
MOMENTS = [("freeze done", r" freeze done "), ("lease free", LEASE_FREE), ("granted", r" lease \d+ granted to "),
           ("promotion", r" promote begins")]


def moments_of(node, since):
    """What the node's journal says behind @since: {moment: seconds}, and the end of the lease as "end"."""
    at = {}
    for when, _, text in timeline([node], since):
        for name, pattern in MOMENTS:
            match = re.search(pattern, text)
            if match and name not in at:
                at[name] = when
                if pattern is LEASE_FREE:
                    at["end"] = when - float(match.group(1) or 0) / 1000
    return at


def kill(lab, primary):
    primary.crash()


def silence(lab, primary):
    """Nothing is heard of it any more, not even that its connections are closed: gossip notices that."""
    del lab
    primary.die()


def silence_unprepared(lab, primary):
    """Nobody waits for ever for a position: the standby takes over when its turn has come."""
    standby = next(n for n in lab.databases() if n is not primary)
    agent = standby.processes("agent")
    since = time.time()

    def says(words):
        return any(words in text for _, _, text in timeline([standby], since))

    primary.die()
    wait_for(standby.name + " to freeze", lambda: says(" freeze begins"), 10, 0.002)
    kill_pids(agent, signal.SIGSTOP)
    try:
        wait_for(standby.name + " to be promoted all the same", lambda: says(" promote begins"), 10)
    finally:
        kill_pids(agent, signal.SIGCONT)


# And how many ms may lie between the end of the lease and the beginning of the promotion, the median.
KINDS = {"killed": (kill, 50), "silent": (silence, 50), "unprepared": (silence_unprepared, 300)}


def says_master(node, since):
    """By its journal alone: to ask would slow down what is measured."""
    moves = [re.search(r" -> (\w+), ", text) for _, _, text in timeline([node], since)]
    return [m.group(1) for m in moves if m][-1:] == ["master"]


def takeover(lab, kind):
    """{moment: milliseconds since the end of the lease}; None if the lease was lost before its holder."""
    begun = time.time()
    primary, standby = lab.wait_whole()
    since = time.time()
    KINDS[kind][0](lab, primary)
    wait_for(standby.name + " to take over", lambda: says_master(standby, begun), 30)
    wait_for(standby.name + " to be master for all", lambda: lab.master() == standby.name, 30)
    moments = moments_of(standby, since)
    primary.boot()
    if "promotion" not in moments or "end" not in moments:
        return None
    return {name: (when - moments["end"]) * 1000 for name, when in moments.items()}


def describe(moments):
    return ", ".join("%s %+.0f" % (name, moments[name]) if name in moments else "no " + name for name, _ in MOMENTS)


def measure(lab, kind, rounds):
    """Returns whether the median is good enough."""
    found = []
    n_early = 0
    while len(found) < rounds:
        moments = takeover(lab, kind)
        if moments:
            found.append(moments)
            print("%s, ms from the end of the lease: %s" % (kind, describe(moments)), flush=True)
            continue
        # So long a pause of a machine that lives is the load's doing, as long as it is rare.
        n_early += 1
        print("%s: the lease had ended before the death, which does not count" % kind, flush=True)
        assert n_early <= rounds, "masters lose their leases while they live"
    limit = KINDS[kind][1]
    median = statistics.median(f["promotion"] for f in found)
    print("%s: the promotion begins %.0f ms after the end of the lease, the median of %d; at most %d are allowed" %
          (kind, median, rounds, limit), flush=True)
    return median <= limit


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--profile", default="fast")
    parser.add_argument("kinds", nargs="*", choices=[[], *KINDS])
    options = parser.parse_args()
    with Lab(build=options.build, profile=options.profile) as lab:
        lab.start()
        lab.make_pair()
        results = [measure(lab, kind, options.rounds) for kind in options.kinds or KINDS]
    print("%d passed, %d failed" % (results.count(True), results.count(False)))
    return 0 if all(results) else 1


sys.exit(main())
