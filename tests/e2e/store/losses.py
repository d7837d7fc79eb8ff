"""What clients see while a cluster of three loses one member, or two."""

import contextlib
import http.client
import itertools
import threading
import time

from expect import LIMIT, check, equal, now, wait_for
from storelab import ask, key

PROBE_PAUSE, BURST_PAUSE = 0.005, 0.002  # seconds between the writes of one client
WRITES = 20  # of each client, before and after a loss


class Prober(threading.Thread):
    """A client of one store that writes all the time, one after the other."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address = address
        self.acknowledged = [now()]
        self.folder = "/probe/%d" % time.monotonic_ns()
        self.keys = []  # those whose write was acknowledged
        self.ends = threading.Event()
        self.start()

    def run(self):
        for number in itertools.count():
            name = "%s/%d" % (self.folder, number)
            with contextlib.suppress(OSError, http.client.HTTPException):
                if key(self.address, "PUT", name, {"value": "x"}, timeout=LIMIT)[0] == 201:
                    self.keys.append(name)
                    self.acknowledged.append(now())
            if self.ends.wait(PROBE_PAUSE):
                return

    def check_keys(self, store):
        status, _, body = key(store.address, "GET", self.folder, query="?quorum=true", timeout=LIMIT)
        there = {node["key"] for node in body["node"]["nodes"]} if status == 200 else set()
        equal([name for name in self.keys if name not in there], [], "acknowledged and lost at " + store.name)

    def outage(self, since):
        """The longest time between two of its acknowledged writes that has ended since then."""
        times = list(self.acknowledged)
        return max(b - a for a, b in zip(times, times[1:]) if b > since)


def outage_of(lab, victim, lose, find):
    """The longest wait of the survivors' clients from lose(victim) on. After find(victim), every store must have all
    that was acknowledged."""
    probers = [Prober(s.address) for s in lab.stores if s is not victim]

    def wait_for_writes(what):
        before = {prober: len(prober.keys) for prober in probers}
        wait_for(what, lambda: all(len(prober.keys) > n + WRITES for prober, n in before.items()))

    try:
        wait_for_writes("writes")
        begun = now()
        lose(victim)
        wait_for_writes("writes after the loss")
    finally:
        for prober in probers:
            prober.ends.set()
        for prober in probers:
            prober.join()
    find(victim)
    lab.wait_ready()
    for prober, store in itertools.product(probers, lab.stores):
        wait_for("a quorum at " + store.name, lambda s=store: key(s.address, "GET", "/?quorum=true")[0] == 200)
        prober.check_keys(store)
    return max(prober.outage(begun) for prober in probers)


class Burst(threading.Thread):
    """Writes to one store, each to a key of its own, and notes the answers."""

    def __init__(self, address, folder):
        super().__init__(daemon=True)
        self.address, self.folder = address, folder
        self.sent = []  # (key, called, took, status, body)
        self.ends = threading.Event()

    def run(self):
        for i in itertools.count():
            if self.ends.is_set():
                return
            name = "%s/%d" % (self.folder, i)
            called = now()
            try:
                status, _, body = key(self.address, "PUT", name, {"value": "x"}, timeout=LIMIT)
            except (OSError, http.client.HTTPException):
                status, body = 0, {}
            self.sent.append((name, called, now() - called, status, body))
            time.sleep(BURST_PAUSE)


def knows_no_leader(address):
    with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
        raft = ask(address, "GET", "/v1/status", timeout=2)[2]["raft"]
        return raft["role"] != "leader" and not raft["leader"]
    return False


def lose_two(lab, survivor, folder):
    """Kills the two others under load; what the clients of the survivor were told."""
    victims = [s for s in lab.stores if s is not survivor]
    bursts = [Burst(survivor.address, "%s/%d" % (folder, i)) for i in range(4)]
    for burst in bursts:
        burst.start()
    wait_for("acknowledged writes", lambda: all(len(b.sent) > 10 for b in bursts))
    for victim in victims:
        victim.kill()
    lost = now()
    wait_for("the survivor to notice", lambda: knows_no_leader(survivor.address), poll=0.01)
    noticed = now()
    equal(key(survivor.address, "GET", folder + "/0/0")[0], 200, "plain reads go on")
    status, _, body = key(survivor.address, "GET", folder + "/0/0", query="?quorum=true", timeout=LIMIT)
    check(status >= 500 and body["errorCode"] in (300, 301), body)
    wait_for("refusals", lambda: all(len(b.sent) > 2 and b.sent[-1][1] > noticed for b in bursts))
    for burst in bursts:
        burst.ends.set()
    for burst in bursts:
        burst.join(timeout=LIMIT)
    for victim in victims:
        victim.start()
    lab.wait_ready()
    return lost, noticed, [s for b in bursts for s in b.sent]
