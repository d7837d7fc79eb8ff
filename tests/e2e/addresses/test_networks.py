"""What happens to service addresses and their interfaces on other people's networks: three machines without a
database. eth0 is the network of the members, eth1 that of the clients."""

import json
import re

import pytest

from addresses.holders import reaches
from expect import LIMIT, check, equal, now, run, wait_for
from harness.labs import shared_lab
from storelab import Store, StoreLab, ask

pytestmark = pytest.mark.own_lab

SHORT_LEASE = pytest.mark.parametrize("profile", ["lan"])

FRONT, BACK, SIX = "10.88.0.100", "10.88.0.101", "fd88::100"
MEMBERS = "10.79.0.100"  # as in the tutorial: beside the members' own addresses
ANYCAST = "192.0.2.1"

SERVICES = """
service "front" { vip { address = "%s/24"  interface = "eth1" }  vip { address = "%s/64"  interface = "eth1" } }
service "back"  { vip { address = "%s/24"  interface = "eth1" } }
service "home"  { vip { address = "%s/24" } }
service "any"   { vip { address = "%s/24"  interface = "lo" } }
""" % (FRONT, SIX, BACK, MEMBERS, ANYCAST)


class Node(Store):
    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.number = number
        self.has_own = True
        run("ip", "netns", "exec", name, "sysctl", "-qw", "net.ipv4.conf.default.promote_secondaries=0",
            "net.ipv4.conf.eth0.promote_secondaries=0")
        self.add_eth1()

    def add_eth1(self):
        run("ip", "link", "add", "eth1", "netns", self.name, "type", "veth", "peer", "name", "q" + self.name)
        run("ip", "link", "set", "q" + self.name, "master", "br1", "up")
        self.ip("link", "set", "eth1", "up")
        if self.has_own:
            self.own("add")

    def own(self, verb):
        """Adds or deletes the machine's own addresses on eth1."""
        self.has_own = verb == "add"
        self.ip("addr", verb, "10.88.0.%d/24" % self.number, "dev", "eth1")
        self.ip("addr", verb, "fd88::%d/64" % self.number, "dev", "eth1", *(["nodad"] if self.has_own else []))

    def ip(self, *words, check_status=True):
        return run("ip", "-n", self.name, *words, check=check_status)

    def configure(self):
        super().configure()
        with open(self.conf, "a", encoding="ascii") as file:
            file.write(SERVICES)

    def flush(self, device):
        """Removes each IPv4 address once. "ip addr flush" would race with failoverd, and remove again and again."""
        link, = json.loads(self.ip("-j", "-4", "addr", "show", "dev", device))
        run("ip", "-n", self.name, "-batch", "-",
            input="".join("addr del %s/%d dev %s\n" % (i["local"], i["prefixlen"], device) for i in link["addr_info"]))

    def has(self, address):
        links = json.loads(self.ip("-j", "addr", "show"))
        return any(i.get("local") == address for link in links for i in link["addr_info"])

    def is_primary(self, service="front"):
        """Status and reason of the health check."""
        status, _, answer = ask(self.address, "GET", "/v1/services/%s/primary" % service)
        return status, json.dumps(answer)


class AddressLab(StoreLab):
    def __init__(self, build, profile):
        run("ip", "link", "add", "br1", "type", "bridge")
        run("ip", "link", "set", "br1", "up")
        run("ip", "addr", "add", "10.88.0.1/24", "dev", "br1")
        run("ip", "addr", "add", "fd88::1/64", "dev", "br1", "nodad")
        super().__init__(build, kind=Node, profile=profile)

    def start(self, limit=LIMIT):
        super().start(limit)
        for service, address in ("front", FRONT), ("back", BACK), ("home", MEMBERS), ("any", ANYCAST):
            master = self.holder(address)
            wait_for("%s to be served" % service, lambda: master.is_primary(service)[0] == 200, poll=0.1)
            wait_for("two candidates",
                     lambda: master.ctl("why-not", service, check_status=False).count("  eligible,") == 2, poll=0.1)

    def holder(self, address=FRONT):
        """The one machine that has the address."""
        def found():
            nodes = [n for n in self.stores if n.has(address)]
            return nodes[0] if len(nodes) == 1 else None
        return wait_for("%s to be on one machine" % address, found, poll=0.1)

    def move(self, service, target, address):
        """The service goes to @target, whoever has it."""
        if not target.has(address):
            master = self.holder(address)
            wait_for("%s to be fit" % target.name, lambda: "  eligible," in line_of(master, service, target.name))
            master.ctl("switchover", service, "--to", target.name)
        wait_for("%s to have it" % target.name, lambda: target.has(address))


@pytest.fixture
def profile():
    return "cloud"


@shared_lab
def lab(build, profile):
    with AddressLab(build, profile) as lab:
        lab.start()
        yield lab


def line_of(node, service, name):
    """What why-not says about one node."""
    return "".join(line for line in node.ctl("why-not", service, check_status=False).split("\n")
                   if line.strip().startswith(name + " "))


def front(node):
    return next(s for s in ask(node.address, "GET", "/v1/status", timeout=LIMIT)[2]["services"] if s["name"] == "front")


def outlast_lease(node):
    """Until the service "front" has a lease that was renewed after the present one would have expired."""
    expiry = now() + front(node)["lease_left_ms"] / 1000

    def renewed():
        asked, service = now(), front(node)
        return service["holder"] and asked - (service["ttl_ms"] - service["lease_left_ms"]) / 1000 > expiry

    wait_for("a renewal past the lease's deadline", renewed, poll=0.2)


def test_own_address_survives_whatever_comes_first(lab):
    """What ifdown and ifup, a DHCP client and network managers do, beside one service address and beside two."""
    for device, address, vips in ("eth0", "10.79.0.%d/24", [MEMBERS]), ("eth1", "10.88.0.%d/24", [FRONT, BACK]):
        node = lab.holder(vips[0])
        if BACK in vips:
            lab.move("back", node, BACK)
        own = address % node.number
        for pause in ("0", "0.2"):
            node.flush(device)
            if pause != "0":
                wait_for("the service address to be back first", lambda: node.has(vips[0]))
            node.ip("addr", "add", own, "brd", "+", "dev", device)
            wait_for("the service address", lambda: all(node.has(vip) for vip in vips))
        for vip in vips:  # whose end takes nothing along
            node.ip("addr", "del", vip + "/32", "dev", device)
            wait_for("%s to be back" % vip, lambda v=vip: node.has(v))
            check(node.has(own.split("/", maxsplit=1)[0]), "%s has lost %s" % (node.name, own))
        wait_for("our route to go", lambda: "proto 250" not in node.ip("-4", "route", "show", "dev", device))
        routes = node.ip("-4", "route", "show", "dev", device).split("\n")
        equal([r.strip() for r in routes if r], ["%s0/24 proto kernel scope link src %s" % (
            own[:own.rindex(".") + 1], own.split("/", maxsplit=1)[0])], "routes of " + device)
        check("reachable here" not in node.log(), "they are back before anybody misses them")


def test_clients_reach_an_interface_without_an_address_of_its_own(lab):
    node = lab.holder()
    for vip in FRONT, SIX:
        check(reaches(vip), "%s is not reached at first" % vip)
    node.own("del")
    for vip in FRONT, SIX:
        wait_for("clients to reach " + vip, lambda v=vip: reaches(v))
    node.ip("link", "set", "eth1", "down")
    node.ip("link", "set", "eth1", "up")  # which takes all routes away, and IPv6 addresses, too
    for vip in FRONT, SIX:
        wait_for("clients to reach %s after the link was down" % vip, lambda v=vip: reaches(v))
    check("proto 250" in node.ip("route", "show", "dev", "eth1"), "by a route of ours")
    node.own("add")
    wait_for("our routes to go", lambda: "proto 250" not in node.ip("route") + node.ip("-6", "route"))
    check(reaches(FRONT) and reaches(SIX), "they are reached all the same")


def test_address_on_loopback_takes_no_network_away(lab):
    """As routers announce it: the others of its network are where they were."""
    node = lab.holder(ANYCAST)
    node.ip("route", "replace", "default", "via", "10.79.0.1")
    check("dev eth0" in node.ip("route", "get", "192.0.2.9"), node.ip("route", "get", "192.0.2.9"))
    check("192.0.2" not in node.ip("route"), node.ip("route"))


@pytest.mark.timing
@SHORT_LEASE
def test_nothing_is_left_when_all_of_failoverd_is_dead(lab):
    node = lab.holder()
    node.own("del")
    wait_for("our routes", lambda: "proto 250" in node.ip("route") and "proto 250" in node.ip("-6", "route"))
    node.kill()
    wait_for("the addresses to go", lambda: not node.has(FRONT) and not node.has(SIX), 5)
    wait_for("the routes to go", lambda: "dev eth1" not in node.ip("route", "get", "10.88.0.1", check_status=False) +
             node.ip("-6", "route", "get", "fd88::1", check_status=False), 5)
    lab.holder()
    node.own("add")
    node.start()
    wait_for("it to be back", lambda: "  eligible," in line_of(node, "front", node.name), poll=0.1)


def test_master_without_its_interface_gives_way(lab):
    """In each of these ways, and is a candidate again when that is over."""
    def pull(n):
        run("ip", "link", "set", "q" + n.name, "down")

    def plug(n):
        run("ip", "link", "set", "q" + n.name, "up")

    def rename(n, old="eth1", new="other0"):
        n.ip("link", "set", old, "down")
        n.ip("link", "set", old, "name", new)
        n.ip("link", "set", new, "up")

    def switch_six(n, is_off):
        run("ip", "netns", "exec", n.name, "sysctl", "-qw", "net.ipv6.conf.eth1.disable_ipv6=%d" % is_off)
        if not is_off:
            n.ip("addr", "add", "fd88::%d/64" % n.number, "dev", "eth1", "nodad")

    ways = (
        ("IPv6 is disabled on eth1", lambda n: switch_six(n, 1), lambda n: switch_six(n, 0)),
        ("is down", lambda n: n.ip("link", "set", "eth1", "down"), lambda n: n.ip("link", "set", "eth1", "up")),
        ("has no carrier", pull, plug),
        ("this machine has no interface eth1", rename, lambda n: rename(n, "other0", "eth1")),
        ("this machine has no interface eth1", lambda n: n.ip("link", "del", "eth1"), Node.add_eth1),
    )
    for reason, harm, mend in ways:
        node = lab.holder()
        harm(node)
        wait_for("/primary to say so", lambda n=node, r=reason: n.is_primary()[0] == 503 and r in n.is_primary()[1])
        other = wait_for("another one",
                         lambda n=node: next((s for s in lab.stores if s is not n and s.has(FRONT)), None))
        wait_for("why-not", lambda n=node, o=other, r=reason: r in line_of(o, "front", n.name))
        check("cannot take over service front" in other.ctl("status", check_status=False), "status says it, too")
        wait_for("the other one to serve", lambda o=other: o.is_primary()[0] == 200)
        mend(node)
        wait_for("%s to be fit again" % node.name, lambda n=node, o=other: "  eligible," in line_of(o, "front", n.name))


def test_address_that_nobody_can_have_stays_with_its_master(lab):
    node = lab.holder()
    others = [n for n in lab.stores if n is not node]
    for n in others + [node]:
        n.ip("link", "set", "eth1", "down")
    wait_for("/primary to say so", lambda: node.is_primary()[0] == 503)
    wait_for("the journal to say so", lambda: "front is unreachable here" in node.log())
    epoch, known = front(node)["epoch"], len(node.log())
    outlast_lease(node)
    equal(front(node)["epoch"], epoch, "the epoch")
    said = re.findall(r".*(?:front|eth1|address|10\.88\.|fd88:).*", node.log()[known:])
    check(len(said) < 5, "the journal is not calm: %s" % said)
    check("%s is the master of service front, but: address" % node.name in node.ctl("status", check_status=False),
          "status says what is wrong")
    node.ip("link", "set", "eth1", "up")
    wait_for("it to serve again", lambda: node.is_primary()[0] == 200 and reaches(FRONT), poll=0.1)
    equal(front(node)["epoch"], epoch, "the epoch when it serves again")


@pytest.mark.alerts("address_removed")
def test_address_that_is_removed_for_ever_is_served_by_another(lab):
    """A script that removes it on one machine, more often than it is worth to put it back."""
    node = lab.holder()

    def moved():
        node.ip("addr", "del", FRONT + "/32", "dev", "eth1", check_status=False)
        return next((n for n in lab.stores if n is not node and n.has(FRONT)), None)
    wait_for("another one", moved)
    check("keeps removing it" in node.log(), "the journal says why")
    put_back = node.log().count(": restored")
    check(put_back < 60, "it was put back %d times" % put_back)


@SHORT_LEASE
def test_end_of_a_lease_is_nobodys_removal(lab):
    """The kernel takes the addresses of a master that is cut off."""
    node = lab.holder()
    since = len(node.log())
    node.isolate()
    wait_for("another one", lambda: any(s.has(FRONT) for s in lab.stores if s is not node))
    node.heal()
    wait_for("it to be fit again", lambda: "  eligible," in line_of(node, "front", node.name), poll=0.1)
    check("another program removed" not in node.log()[since:], node.log()[since:])


def test_address_of_somebody_else_makes_no_candidate(lab):
    node = next(n for n in lab.stores if n is not lab.holder())
    node.ip("addr", "add", FRONT + "/32", "dev", "lo")
    wait_for("why-not to say so", lambda: "outside failoverd" in line_of(node, "front", node.name))
    node.ip("addr", "del", FRONT + "/32", "dev", "lo")
    wait_for("it to be fit again", lambda: "  eligible," in line_of(node, "front", node.name))


def test_address_that_somebody_adopts_on_the_master_moves_with_the_lease(lab):
    """What network managers do, and a second entry by hand: the next master is alone with it."""
    for way in ("change %s/32 dev eth1 valid_lft forever preferred_lft forever" % FRONT, "add %s/24 dev eth1" % FRONT,
                "add %s/32 dev lo" % FRONT, "change %s/128 dev eth1 valid_lft forever preferred_lft forever" % SIX):
        node = lab.holder()
        target = next(s for s in lab.stores if s is not node)
        node.ip("addr", *way.split())

        def moved(n=node, t=target):  # refused as long as the master has not heard that the other one is fit
            n.ctl("switchover", "front", "--to", t.name, check_status=False)
            return t.has(FRONT)
        wait_for("%s to have it" % target.name, moved)
        for vip in FRONT, SIX:
            equal([n.name for n in lab.stores if n.has(vip)], [target.name], "after " + way)
        wait_for("%s to be fit" % node.name, lambda n=node, t=target: "  eligible," in line_of(t, "front", n.name))


def test_member_without_its_own_address_gives_no_advice_on_services(lab):
    """As when DHCP is late at boot: it knows nothing yet of what the cluster has decided."""
    node = next(n for n in lab.stores if n is not lab.holder())
    node.kill()
    node.ip("addr", "del", node.address + "/24", "dev", "eth0")
    try:
        node.start()
        wait_for("what is in the way", lambda: "this machine does not have the address " + node.address in
                 node.ctl("status", check_status=False))
        said = node.ctl("status", check_status=False)
        check("has not caught up with the cluster" in said, said)
        check("never had a master" not in said and "no master" not in said, said)
        said = run("ip", "netns", "exec", node.name, "curl", "-s", "http://127.0.0.1:4001/v1/services/front/primary")
        check("has not caught up" in said, said)
    finally:
        node.ip("addr", "add", node.address + "/24", "dev", "eth0")
    wait_for("it to know the master", lambda: "Service front: master " in node.ctl("status", check_status=False))


@pytest.mark.parametrize("address", [FRONT, pytest.param(SIX, marks=pytest.mark.long)])
def test_another_host_with_the_address_is_named(lab, address):
    """The master's second interface on that network answers too, and is no conflict."""
    old = lab.holder()
    master = next(n for n in lab.stores if n is not old)
    run("ip", "link", "add", "eth2", "netns", master.name, "type", "veth", "peer", "name", "second")
    run("ip", "link", "set", "second", "master", "br1", "up")
    master.ip("link", "set", "eth2", "up")
    stranger = lab.add(Node, "stranger", 60)
    stranger.ip("link", "set", "eth1", "address", "02:00:00:00:00:60")
    stranger.ip("addr", "add", address, "dev", "eth1", *(["nodad"] if address == SIX else []))
    lab.move("front", master, FRONT)
    for node in master, old:
        wait_for("the problem", lambda: "of %s: %s is also at 02:00:00:00:00:60" % (master.name, address)
                 in node.ctl("status", check_status=False), poll=0.2)
    equal(lab.holder(), master)
    stranger.ip("link", "del", "eth1")
    wait_for("its end", lambda: "[address_conflict]" not in old.ctl("status", check_status=False), poll=0.5)
