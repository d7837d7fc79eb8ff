"""How long the clients of three stores wait when members are lost or replaced, with the profile "lan". Fails if a
target is missed, so the machine should be quiet. Root.

    bench-outage.py [--build DIR] [--rounds N]"""

import statistics
import sys

from script import parser_of, sandbox
from store.losses import lose_two, outage_of
from store.memberslab import MembersLab, walk_to_five_and_back
from storelab import Store

ELECTION_MAX = 0.3  # seconds


def outages(lab, rounds, choose, lose, find):
    return [outage_of(lab, choose(), lose, find) for _ in range(rounds)]


def slowest_refusal(lab, survivor, folder):
    _, _, sent = lose_two(lab, survivor, folder)
    return max(took for _, _, took, status, _ in sent if status not in (200, 201))


def figures(lab, rounds):
    """Yields what was measured, the seconds that it took, and the target."""
    killed = outages(lab, rounds, lab.leader, Store.kill, Store.start)
    yield "leader killed, median", statistics.median(killed), ELECTION_MAX / 3
    yield "leader killed, maximum", max(killed), 1
    yield "follower killed, maximum", max(outages(lab, rounds, lab.follower, Store.kill, Store.start)), 1
    for fault, lose, find in (("cut off", Store.isolate, Store.heal), ("frozen", Store.freeze, Store.thaw)):
        for choose in (lab.leader, lab.follower):
            yield "%s %s, maximum" % (choose.__name__, fault), max(outages(lab, rounds, choose, lose, find)), 1
    for choose in (lab.leader, lab.follower):
        yield "two killed, slowest refusal by the " + choose.__name__, slowest_refusal(lab, choose(), "/two"), 2
    yield "from three members to five and back", walk_to_five_and_back(lab).longest, 2.5


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    missed = False
    with sandbox(), MembersLab(options.build) as lab:
        lab.start()
        for what, took, target in figures(lab, options.rounds):
            missed |= took > target
            print("%-44s %5.0f ms   at most %.0f: %s" %
                  (what, 1000 * took, 1000 * target, "met" if took <= target else "NOT MET"), flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
