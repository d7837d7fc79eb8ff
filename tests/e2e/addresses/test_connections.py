"""When a virtual IP moves, its clients learn that their connections are gone, although they only wait. Those that
connect meanwhile are served without repeating their request."""

import contextlib
import os
import select
import signal
import socket
import struct

import pytest

from expect import LIMIT, check, equal, kill_pids, pids_in, run, wait_for
from harness.labs import shared_lab
from lab import PORT as DATABASE_PORT, SERVICE, VIP
from pairlab import firewall
from scripts.scriptlab import AddressLab, ScriptLab, verdict, write
from waiters import Waiters, abort, inside, listen

pytestmark = pytest.mark.needs("nftables")

VIP6, PORT = "fd77::100", 6432
ROUTER, ROUTER6 = "10.77.0.1", "fd77::1"
STATEFUL = """table inet stateful {
    chain %s { type filter hook %s priority 0; ct state invalid drop; }
}
"""
STRICT = """table inet adverse {
    chain input {
        type filter hook input priority 0; iif lo accept; ct state established accept; ct state invalid drop
        tcp flags & (syn | ack) != syn drop; tcp dport %d counter drop
    }
    chain output {
        type filter hook output priority 0; oif lo accept; ct state established accept; ct state invalid drop
        tcp sport %d drop
    }
}
""" % (PORT, PORT)
PATIENT = ["net.%s.neigh.eth0.mcast_solicit=1000" % family for family in ("ipv4", "ipv6")]  # in finding a neighbor
TCP_REPAIR = 19
ONCE = 7  # the mark of sockets that cannot repeat a request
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
            "net.ipv6.conf.all.forwarding=1", *PATIENT)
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


def test_resets_pass_a_strict_firewall_but_a_new_connection_from_the_same_port_does_not(lab, waiters):
    master, standby = lab.wait_whole()
    with Waiters() as deaf, listen(master.namespace, PORT) as listener:
        deaf.connect(lab.client, VIP, listener)
        source = deaf.clients[0].getsockname()
        nft(lab.client, "table inet deaf { chain in { type filter hook input priority 0; "
                        "tcp dport %d tcp ackseq 0 counter drop; }; }" % source[1])
        nft(standby.namespace, STRICT)
        lab.outlast_lease()
        die(master, deaf)
        for backend in waiters.backends:
            abort(backend)
        waiters.assert_reset()
        wait_for("a tickle", lambda: has_counted(lab.client, "deaf"))
        deaf.clients[0].setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)  # it closes without a reset
    with inside(lab.client), socket.socket() as client:
        check(not has_counted(standby.namespace, "adverse"), "the firewall has dropped a request already")
        client.bind(source)
        client.setblocking(False)
        client.connect_ex((VIP, PORT))
        wait_for("its fate", lambda: is_answered(client) or has_counted(standby.namespace, "adverse"))
        check(not is_answered(client), "the request has got past the firewall")
    nft(lab.client, "delete table inet deaf")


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


class Transit(contextlib.ExitStack):
    """Keeps the virtual IPs off both nodes, by a hook that holds up the standby's promotion."""

    def __init__(self, lab):
        super().__init__()
        self.lab, self.clients = lab, []
        self.old, self.new = lab.wait_whole()
        self.callback(lab.use, lab.extra)
        write(self.new.dir + "/hold",
              "touch $0.begun; until [ -e $0.status ]; do sleep 0.05; done; exit $(cat $0.status)")
        write(self.old.dir + "/hold", "")
        self.callback(run, "rm", "-f", self.new.dir + "/hold.begun", self.new.dir + "/hold.status")
        lab.use(lab.extra + 'hook "hold" { on = before_promote  command = "/bin/sh @HERE@/hold"  user = "root"'
                            '  timeout = 5min  must_succeed = true }')
        wait_for("a candidate", lambda: verdict(self.old, self.new)["eligible"], poll=0.1)

    def switch_over(self):
        self.lab.follow_program(self.old.namespace, self.lab.build + "/failoverctl", "-c", self.old.conf, "switchover")
        self.wait_begun()

    def wait_begun(self):
        wait_for("the hook", lambda: os.path.exists(self.new.dir + "/hold.begun"), poll=0.05)

    def connect(self, namespace, addresses, port, count=1):
        """The first request of each client leaves the machine, and no later one."""
        run("ip", "netns", "exec", namespace, "sysctl", "-qw", *PATIENT)
        with inside(namespace):
            for address in addresses * count:
                client = self.enter_context(socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET))
                client.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, ONCE)
                client.setblocking(False)
                client.connect_ex((address, port))
                self.clients.append(client)
        nft(namespace, "table inet once { chain out { type filter hook output priority -400; "
                       "meta mark %d tcp flags syn drop; }; }" % ONCE)
        self.callback(nft, namespace, "delete table inet once")

    def end(self, status=0):
        check(not any(map(is_answered, self.clients)), "a client has an answer while nobody has the address")
        write(self.new.dir + "/hold.status", str(status))

    def assert_connected(self):
        for client in self.clients:
            check(is_answered(client, LIMIT), "no answer for %s" % (client.getsockname(),))
            equal(client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), 0, "a client's error")

    def assert_served(self, listener):
        self.assert_connected()
        listener.settimeout(LIMIT)
        for _ in self.clients:
            self.callback(abort, listener.accept()[0])


def is_answered(client, limit=0):
    poll = select.poll()
    poll.register(client, select.POLLOUT)
    return bool(poll.poll(limit * 1000))


def test_clients_that_connect_during_a_switchover_need_no_second_request(lab, waiters):
    """@waiters has taught all neighbors the old master's hardware address."""
    with Transit(lab) as transit, listen(transit.new.namespace, PORT + 2) as listener:
        for address in VIP, VIP6:  # as an earlier master may have left it
            ip(transit.old.namespace, "neigh replace %s dev eth0 lladdr 02:00:00:00:00:01 nud stale" % address)
        transit.switch_over()
        for namespace in lab.client, lab.far, transit.old.namespace, transit.new.namespace:
            transit.connect(namespace, [VIP, VIP6], PORT + 2, 12)
        transit.end()
        transit.assert_served(listener)


def test_clients_that_connect_during_an_undone_switchover_need_no_second_request(lab, waiters):
    with Transit(lab) as transit, listen(transit.old.namespace, PORT + 2) as listener:
        nft(transit.old.namespace, "delete table inet stateful")
        transit.callback(nft, transit.old.namespace, STATEFUL % ("input", "input"))
        transit.switch_over()
        for namespace in lab.client, lab.far:
            transit.connect(namespace, [VIP, VIP6], PORT + 2, 20)
        transit.end(1)
        transit.assert_served(listener)
        transit.new.stop()  # so that it forgets the failure of its hook
        transit.new.start()
        lab.wait_whole()


def test_kept_request_does_not_bypass_the_firewall_when_the_address_returns(lab, waiters):
    with Transit(lab) as transit, listen(transit.old.namespace, PORT + 2):
        firewall(transit.old, "input iif lo accept", "input tcp dport %d drop" % (PORT + 2))
        transit.switch_over()
        transit.connect(lab.client, [VIP, VIP6], PORT + 2)
        transit.end(1)
        wait_for("the address to return", transit.old.has_address, poll=0.1)
        lab.outlast_lease()
        check(not any(map(is_answered, transit.clients)), "a client has got past the firewall")
        transit.new.stop()
        transit.new.start()
        lab.wait_whole()


@pytest.mark.long
@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("event", ["switchover", "crash"])
def test_client_of_a_database_needs_no_second_request(build, event):
    with ScriptLab(build) as pair, Transit(pair.start_pair()) as transit:
        with inside(pair.client):
            socket.create_connection((VIP, DATABASE_PORT), LIMIT).close()
        if event == "crash":
            kill_pids([transit.old.postmaster()])
            transit.wait_begun()
        else:
            transit.switch_over()
        transit.connect(pair.client, [VIP], DATABASE_PORT)
        transit.end()
        transit.assert_connected()
        transit.clients[0].settimeout(LIMIT)
        transit.clients[0].sendall(struct.pack("!II", 8, 80877103))  # SSLRequest
        equal(transit.clients[0].recv(1), b"N", "the answer of PostgreSQL")
