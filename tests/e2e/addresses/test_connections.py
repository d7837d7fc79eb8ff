"""When a virtual IP moves, its clients learn that their connections are gone, although they only wait."""

import os
import signal
import socket
import struct

import pytest

from expect import check, equal, kill_pids, pids_in, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from pairlab import firewall
from scripts.scriptlab import AddressLab
from waiters import Waiters, abort, inside, listen

pytestmark = pytest.mark.needs("nftables")

VIP6, PORT = "fd77::100", 6432
ROUTER, ROUTER6 = "10.77.0.1", "fd77::1"
STATEFUL = """table inet stateful {
    chain %s { type filter hook %s priority 0; ct state invalid drop; }
}
"""
NAT = "table ip nat { chain out { type nat hook postrouting priority 100; ip saddr 10.66.0.51 masquerade; }; }"


def nft(namespace, text):
    run("ip", "netns", "exec", namespace, "nft", "-f", "-", input=text)


def has_counted(namespace, table):
    return "packets 0 " not in run("ip", "netns", "exec", namespace, "nft", "list", "table", "inet", table)


def flush_conntrack(namespace):
    netfilter, delete, request = 12, 0x102, 1  # NETLINK_NETFILTER, IPCTNL_MSG_CT_DELETE of ctnetlink, NLM_F_REQUEST
    with inside(namespace), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, netfilter) as kernel:
        kernel.send(struct.pack("IHH12x", 20, delete, request))


def ip(namespace, *lines):
    run("ip", "-n", namespace, "-batch", "-", input="\n".join(lines) + "\n")


class RoutedLab(AddressLab):
    """Two virtual IPs. The machine "far" is behind a router with a stateful firewall, which translates one of its
    addresses. Only packets from the virtual IPs have a route there."""

    def __init__(self, build):
        super().__init__(build, extra='vip { address = "%s"  interface = "eth0" }\n' % VIP6)
        self.profile = "lan"
        self.router, self.far = self.prefix + "router", self.prefix + "far"

    def start(self):
        self.plug_in(self.router, "router", ROUTER)
        run("ip", "netns", "add", self.far)
        run("ip", "link", "add", "eth0", "netns", self.far, "type", "veth", "peer", "eth1", "netns", self.router)
        ip(self.router, "addr add %s/64 dev eth0 nodad" % ROUTER6, "addr add 10.66.0.1/24 dev eth1",
           "addr add fd66::1/64 dev eth1 nodad", "link set eth1 up")
        ip(self.far, "addr add 10.66.0.50/24 dev eth0", "addr add 10.66.0.51/24 dev eth0",
           "addr add fd66::50/64 dev eth0 nodad", "link set eth0 up",
           "route add default via 10.66.0.1", "route add default via fd66::1")
        run("ip", "netns", "exec", self.router, "sysctl", "-qw", "net.ipv4.ip_forward=1",
            "net.ipv6.conf.all.forwarding=1")
        nft(self.router, STATEFUL % ("forward", "forward") + NAT)
        ip(self.client, "addr add fd77::50/64 dev eth0 nodad")
        for node in self.databases():
            run("ip", "-n", node.namespace, "rule", "add", "from", VIP, "to", "10.66.0.0/24", "table", "7")
            run("ip", "-6", "-n", node.namespace, "rule", "add", "from", VIP6, "to", "fd66::/64", "table", "7")
            nft(node.namespace, STATEFUL % ("input", "input"))
        self.add_routes()
        super().start()

    def add_routes(self):
        """They go when a machine dies."""
        for number, node in enumerate(self.databases(), 11):
            ip(node.namespace, "addr replace fd77::%d/64 dev eth0 nodad" % number,
               "route replace default via %s table 7" % ROUTER, "route replace default via %s table 7" % ROUTER6)

    def restore(self):
        """Unlike a machine that dies, a namespace goes on tracking its connections, whose ports later tests reuse."""
        super().restore()
        self.add_routes()
        for node in self.databases():
            flush_conntrack(node.namespace)

    def close(self):
        for namespace in self.router, self.far:
            kill_pids(pids_in(namespace))
            run("ip", "netns", "del", namespace, check=False)
        super().close()


@shared_lab
def lab(build):
    with RoutedLab(build) as lab:
        yield lab.start_pair()


@pytest.fixture
def waiters(lab):
    """Of every kind, at the master."""
    master, standby = lab.wait_whole()
    with Waiters() as waiters, listen(master.namespace, PORT) as listener:
        for namespace in lab.client, lab.far, standby.namespace:
            for address in VIP, VIP6:
                waiters.connect(namespace, address, listener, 50)
        waiters.connect(lab.far, VIP, listener, 10, source=("10.66.0.51", 0))
        listener.close()
        yield waiters


def die(node, waiters):
    node.die()
    for backend in waiters.backends:
        abort(backend)


def test_next_master_resets_the_connections_of_a_dead_machine(lab, waiters):
    master, standby = lab.wait_whole()
    said = len(standby.log())
    lab.outlast_lease(terms=2)  # the listing rests while nobody connects
    with listen(master.namespace, PORT + 1) as listener:
        waiters.connect(lab.client, VIP, listener)
    lab.outlast_lease()
    die(master, waiters)
    waiters.assert_reset()
    check("cannot reset" not in standby.log()[said:], "the new master complains")


def test_next_master_finds_the_clients_on_its_own_machine_without_a_list(lab):
    master, standby = lab.wait_whole()
    with Waiters() as waiters, listen(master.namespace, PORT) as listener:
        os.kill(master.processes("engine")[0], signal.SIGSTOP)
        for address in VIP, VIP6:
            waiters.connect(standby.namespace, address, listener)
        die(master, waiters)
        waiters.assert_reset()


def test_unanswered_tickle_does_not_block_the_port_of_the_client(lab):
    """If the master's connection tracking took it for a new connection, the client's next SYN would be invalid."""
    master, standby = lab.wait_whole()
    with Waiters() as waiters, listen(master.namespace, PORT) as listener:
        waiters.connect(lab.client, VIP, listener)
        source = waiters.clients[0].getsockname()
        lab.outlast_lease()
        nft(lab.client, "table inet deaf { chain in { type filter hook input priority 0; "
                        "tcp sport %d tcp ackseq 0 counter drop; }; }" % PORT)
        die(master, waiters)
        wait_for("a tickle", lambda: has_counted(lab.client, "deaf"))
    with Waiters() as waiters, listen(standby.namespace, PORT) as listener:
        waiters.connect(lab.client, VIP, listener, source=source)
        waiters.assert_work()
    nft(lab.client, "delete table inet deaf")


@pytest.mark.parametrize("lost", ["syn", "fin"])
def test_either_kind_of_tickle_is_enough_and_lost_ones_are_repeated(lab, lost):
    master, standby = lab.wait_whole()
    with Waiters() as waiters, listen(master.namespace, PORT) as listener:
        waiters.connect(lab.client, VIP, listener)
        lab.outlast_lease()
        rule = "output tcp sport %d tcp flags %s drop" % (PORT, lost)
        firewall(standby, rule, "input tcp dport %d counter drop" % PORT)
        die(master, waiters)
        wait_for("an answer to be lost", lambda: has_counted(standby.namespace, "adverse"))
        firewall(standby, rule)
        waiters.assert_reset()


@pytest.mark.parametrize("gate", ["on", "off"])
def test_switchover_resets_even_the_newest_connections(lab, waiters, gate):
    """Without the gate the old master cannot do that, so its last list goes to the new one."""
    master, _ = lab.wait_whole()
    before = lab.extra
    lab.use(before + "gate = " + gate)
    with listen(master.namespace, PORT + 1) as listener:
        waiters.connect(lab.client, VIP, listener)
    master.ctl("switchover", SERVICE)
    waiters.assert_reset()
    lab.use(before)


def test_master_that_follows_itself_after_a_reboot_gets_its_list_back(lab, waiters):
    master, standby = lab.wait_whole()
    standby.ctl("maintenance", "begin")
    lab.outlast_lease()
    die(master, waiters)
    master.boot()
    lab.add_routes()
    waiters.assert_reset()
    equal(lab.master(), master.name, "the master")
    standby.ctl("maintenance", "end")


def test_suspension_and_restart_of_failoverd_keep_all_connections(lab, waiters):
    master, _ = lab.wait_whole()
    lab.outlast_lease()
    said = len(master.log())
    for node in lab.nodes.values():
        node.isolate()
    wait_for("the suspension", lambda: "suspending the service" in master.log()[said:], poll=0.05)
    for node in lab.nodes.values():
        node.heal()
    wait_for("the master to go on", lambda: "has the lease again" in master.log()[said:], poll=0.05)
    kill_pids(master.processes("engine"))
    lab.outlast_lease()
    waiters.assert_work()
