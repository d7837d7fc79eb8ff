"""Handlers for what happens to services: three nodes with one address, and a script on each that records what it is
told."""

import json
import os

import pytest

from expect import check, equal, run, wait_for
from harness.labs import shared_lab
from storelab import Store, StoreLab

pytestmark = pytest.mark.own_lab

LEASE_STAYS = pytest.mark.parametrize("ttl", ["30s"])
LEASE_OUTLASTS_A_RESTART = pytest.mark.parametrize("ttl", ["10s"])
LEASE_EXPIRES = pytest.mark.parametrize("ttl", ["5s"])

EVENTS = ("master-changed", "promoted", "demoted", "fenced", "quorum-lost", "quorum-back", "split-suspected")
VIP = "10.79.0.100"
SCRIPT = """#!/bin/sh
# One line for each event: its name, service, node and epoch, then the same as JSON.
echo "$FAILOVER_EVENT $FAILOVER_SERVICE $FAILOVER_NODE $FAILOVER_EPOCH $(cat)" >>"$0.log"
"""


class Node(Store):
    def configure(self):
        super().configure()
        self.script = os.path.join(self.dir, "handler.sh")
        with open(self.script, "w", encoding="ascii") as file:
            file.write(SCRIPT)
        os.chmod(self.script, 0o755)
        with open(self.script + ".log", "w", encoding="ascii"):
            os.chmod(self.script + ".log", 0o666)
        with open(self.conf, "a", encoding="ascii") as file:
            file.write('service "web" { ttl = %s  vip { address = "%s/24"  interface = "eth0" } }\n'
                       'gossip {\n  handler "all" { events = { %s }  command = "%s" }\n}\n' %
                       (self.lab.ttl, VIP, ", ".join('"%s"' % e for e in EVENTS), self.script))

    def start(self):
        self.clock_slow = os.path.join(self.dir, "clock-slow")
        self.spawn(os.path.join(self.lab.build, "failoverd"), "-c", self.conf, env={
            **os.environ, "LD_PRELOAD": os.path.join(self.lab.build, "e2e/shim-clock.so"),
            "SHIM_CLOCK_SLOW": self.clock_slow, "ASAN_OPTIONS": "verify_asan_link_order=0"})

    def heard(self, event):
        """What the script was told of @event, as (node, object) each."""
        with open(self.script + ".log", encoding="utf-8") as file:
            lines = [line.split(" ", 4) for line in file.read().split("\n") if line]
        found = []
        for name, service, node, epoch, text in lines:
            told = json.loads(text)
            equal((told["event"], told.get("service", ""), told["node"], str(told.get("epoch", ""))),
                  (name, service, node, epoch), "variables and JSON")
            equal(told["self"], self.name, "who is told")
            if name == event:
                found.append((node, told))
        return found

    def wait_heard(self, event, node):
        return wait_for("%s to be told of %s by %s" % (self.name, event, node), lambda: [
            told for name, told in self.heard(event) if name == node], poll=0.05)[-1]


class HandlerLab(StoreLab):
    def __init__(self, build, ttl):
        self.ttl = ttl
        super().__init__(build, kind=Node, profile="cloud")


@shared_lab
def lab(build, ttl):
    with HandlerLab(build, ttl) as lab:
        lab.start()
        yield lab


def master_of(lab):
    """Who was promoted last and has the address; nobody is on the way."""
    def found():
        promoted = {t["epoch"]: s for s in lab.stores for _, t in s.heard("promoted")}
        last = promoted and promoted[max(promoted)]
        return last if last and VIP in run("ip", "-n", last.name, "addr", "show", "dev", "eth0") else None

    return wait_for("a master that has the address", found, poll=0.05)


@LEASE_STAYS
def test_everybody_hears_of_the_first_master(lab):
    master = master_of(lab)
    for store in lab.stores:
        told = store.wait_heard("master-changed", master.name)
        equal((told["service"], told["address"], told["cluster"]), ("web", master.address, "store"))
    equal([s.name for s in lab.stores if s.heard("promoted")], [master.name], "who is promoted")


@LEASE_EXPIRES
def test_a_master_that_is_cut_off_lets_go_and_says_so(lab):
    old = master_of(lab)
    others = [s for s in lab.stores if s is not old]
    epoch = old.heard("promoted")[-1][1]["epoch"]
    old.isolate()
    old.wait_heard("demoted", old.name)
    old.wait_heard("quorum-lost", old.name)
    told = wait_for("another master", lambda: [
        t for n, t in others[0].heard("master-changed") if t["epoch"] > epoch], poll=0.05)[-1]
    check(told["node"] != old.name, told)
    check(not [1 for s in others if s.heard("quorum-lost")], "the majority has lost nothing")
    new = next(s for s in others if s.name == told["node"])
    new.wait_heard("promoted", new.name)
    old.heal()
    old.wait_heard("quorum-back", old.name)
    equal([s.heard("split-suspected") for s in lab.stores], [[], [], []], "splits")


@LEASE_STAYS
def test_after_a_restart_the_master_is_told_once(lab):
    master = master_of(lab)
    latest = master.wait_heard("master-changed", master.name)
    store = next(s for s in lab.stores if s.name != latest["node"])
    wait_for("it to know the master", lambda: latest["epoch"] in [
        t["epoch"] for _, t in store.heard("master-changed")], poll=0.05)
    before = len(store.heard("master-changed"))
    store.kill()
    store.start()
    lab.wait_ready()
    wait_for("news", lambda: len(store.heard("master-changed")) > before, poll=0.05)
    told = [t for _, t in store.heard("master-changed")[before:]]
    equal([(t["node"], t["epoch"]) for t in told], [(latest["node"], latest["epoch"])], "masters")


@LEASE_OUTLASTS_A_RESTART
@pytest.mark.alerts("unverified")
def test_what_cannot_be_let_go_is_told_as_fenced(lab):
    """While all of failoverd was dead, somebody else has taken the address to another interface. The file of the hold
    is that of an older version, which does not say what was ours."""
    old = master_of(lab)
    address = VIP + "/32"
    old.kill()
    path = os.path.join(old.dir, "run", "web.hold")
    with open(path, encoding="ascii") as file:
        hold = json.load(file)
    del hold["addresses_set"]
    with open(path, "w", encoding="ascii") as file:
        json.dump(hold, file)
    run("ip", "-n", old.name, "addr", "flush", "to", address)
    run("ip", "-n", old.name, "addr", "add", address, "dev", "lo")
    old.start()
    try:
        wait_for("it to be the master again",
                 lambda: "is the master of service web, but: address" in old.ctl("status", check_status=False),
                 poll=0.1)
        old.isolate()
        told = old.wait_heard("fenced", old.name)
        equal((told["service"], told["epoch"]), ("web", old.heard("promoted")[-1][1]["epoch"]), "what is fenced")
        check(VIP in told["reason"], told)
        old.wait_heard("quorum-lost", old.name)  # it may have been fenced long before
    finally:
        run("ip", "-n", old.name, "addr", "del", address, "dev", "lo")
        old.heal()
    old.wait_heard("quorum-back", old.name)


@LEASE_EXPIRES
@pytest.mark.alerts("early_expiry")
def test_a_lease_that_is_taken_too_early_is_told_as_a_split(lab):
    """To a master whose clocks run too slowly its lease is still valid when the others take it."""
    old = master_of(lab)
    epoch = old.heard("promoted")[-1][1]["epoch"]
    with open(old.clock_slow, "w", encoding="ascii"):
        told = old.wait_heard("split-suspected", old.name)
    os.unlink(old.clock_slow)
    equal((told["service"], told["epoch"]), ("web", epoch), "what was split")
    wait_for("another master", lambda: [
        t for _, t in old.heard("master-changed") if t["epoch"] > epoch], poll=0.05)
    equal([len(s.heard("split-suspected")) for s in lab.stores if s is not old], [0, 0], "others")
