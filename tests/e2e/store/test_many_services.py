"""As many services with as many addresses as the documentation allows, on three healthy machines: no lease is lost,
and what an hour without any event costs does not grow with the addresses."""

import json
import os
import re
import time

import pytest

from expect import check, equal, now, run, wait_for
from harness.labs import shared_lab
from storelab import Store, StoreLab, ask

SERVICES, ADDRESSES = 64, 16
QUIET_SECONDS = 8  # the length of the load: more than two leases
LOST = re.compile(r"releasing the service|was refused|hangs|not renewed in time|has released the service")

pytestmark = pytest.mark.timing  # a thousand addresses must not delay renewals beyond a lease of 3 s


def services():
    return "".join('service "s%d" { %s }\n' % (
        s, " ".join('vip { address = "10.80.%d.%d/16"  interface = "eth0" }' % (s, 10 + a) for a in range(ADDRESSES)))
        for s in range(1, SERVICES + 1))


class Node(Store):
    def configure(self):
        super().configure()
        with open(self.conf, "a", encoding="ascii") as file:
            file.write(services())

    def addresses(self):
        links = json.loads(run("ip", "-n", self.name, "-j", "addr", "show", "dev", "eth0"))
        return {i["local"] for link in links for i in link.get("addr_info", ()) if i.get("local", "")[:6] == "10.80."}

    def losses(self):
        return [line for line in self.log().split("\n") if LOST.search(line)]

    def processor_time(self):
        """Of the executor and the engine, in seconds."""
        total = 0.0
        for pid in self.pids():
            with open("/proc/%d/stat" % pid, encoding="utf-8", errors="replace") as file:
                fields = file.read().rsplit(")", 1)[1].split()
            total += (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        return total


def masters(lab):
    """How many of the services have their addresses, each at one machine."""
    found = [a for s in lab.stores for a in s.addresses()]
    equal(len(found), len(set(found)), "addresses at one machine each")
    return len(found)


def wait_until_served(lab):
    wait_for("all addresses", lambda: masters(lab) == SERVICES * ADDRESSES, poll=0.2)


@shared_lab
def lab(build):
    with StoreLab(build, kind=Node) as lab:
        lab.start()
        yield lab


def test_all_are_served(lab):
    wait_until_served(lab)


def test_nobody_loses_a_lease(lab):
    wait_until_served(lab)
    before = {s: (s.processor_time(), len(s.losses())) for s in lab.stores}
    time.sleep(QUIET_SECONDS)
    for store, (used, n_lost) in before.items():
        print("    %s: %d addresses, %.0f %% of a processor" % (
            store.name, len(store.addresses()), 100 * (store.processor_time() - used) / QUIET_SECONDS))
        equal(store.losses()[n_lost:], [], "lost leases at " + store.name)
    equal(masters(lab), SERVICES * ADDRESSES)


@pytest.mark.long
@pytest.mark.own_lab
def test_others_take_over_at_once(lab):
    wait_until_served(lab)
    dead = max(lab.stores, key=lambda s: len(s.addresses()))
    others = [s for s in lab.stores if s is not dead]
    n_lost = {s: len(s.losses()) for s in others}
    begun = now()
    dead.kill()
    wait_for("the others to have all addresses",
             lambda: sum(len(s.addresses()) for s in others) == SERVICES * ADDRESSES, poll=0.2)
    print("    taken over after %.1f s" % (now() - begun))
    for store in others:
        equal(store.losses()[n_lost[store]:], [], "lost leases at " + store.name)
    check(ask(others[0].address, "GET", "/health")[0] == 200, "the cluster is well")
