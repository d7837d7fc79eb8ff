"""How long the clients of three stores wait when members are lost or replaced, with the profile "lan". Fails if a
target is missed, so the machine should be quiet. Root.

    bench-outage.py [--build DIR] [--rounds N]"""

import statistics
import sys

from expect import now, run, wait_for
from script import parser_of, sandbox
from store.losses import lose_two, outage_of
from store.memberslab import MembersLab, walk_to_five_and_back
from storelab import Store, key, takes_writes

ELECTION_MAX = 0.3  # seconds


def outages(lab, rounds, choose, lose, find):
    return [outage_of(lab, choose(), lose, find) for _ in range(rounds)]


def slowest_refusal(lab, survivor, folder):
    _, _, sent = lose_two(lab, survivor, folder)
    return max(took for _, _, took, status, _ in sent if status not in (200, 201))


def seconds_of(action):
    begun = now()
    action()
    return now() - begun


def refusal_of_a_read(lab):
    survivor = lab.leader()
    for store in lab.stores:
        if store is not survivor:
            store.kill()
    took = seconds_of(lambda: key(survivor.address, "GET", "/after?quorum=true"))
    lab.restore()
    return took


def late_join(store):
    """From the arrival of its address, for a member that was started without it."""
    store.kill()
    run("ip", "-n", store.name, "addr", "del", store.address + "/24", "dev", "eth0")
    known = len(store.log())
    store.start()
    wait_for("it to wait", lambda: "waiting until this machine has" in store.log()[known:])
    store.take(store.address)
    return seconds_of(lambda: wait_for("it to join", lambda: takes_writes(store.address)))


def expiry(store, ttl):
    index = key(store.address, "PUT", "/brief", {"value": "1", "ttl": ttl})[2]["node"]["modifiedIndex"]
    return seconds_of(lambda: key(store.address, "GET", "/brief?wait=true&waitIndex=%d" % (index + 1), timeout=60))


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
    yield "two killed, refusal of a quorum read", refusal_of_a_read(lab), 2
    yield "a member joins when its address comes", late_join(lab.follower()), 5
    yield "a key with a TTL of 2 s expires", expiry(lab.follower(), 2), 4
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
