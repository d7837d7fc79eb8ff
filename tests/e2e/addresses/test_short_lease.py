"""A virtual IP with the shortest TTL never has two holders that answer.

The client sends each probe to the MAC address of every machine, so it does not depend on ARP. All answers arrive on one
socket, and the kernel notes their time."""

import contextlib
import signal
import socket
import struct
import sys
import threading

import pytest

from addresses.holders import ADDRESS, HolderLab, has_address
from expect import check, kill_pids, run, wait_for
from harness.labs import shared_lab
from storelab import NETWORK

ROUNDS = 10
CLIENT, PORT = NETWORK + "1", 7777
INTERVAL = 0.002
SO_TIMESTAMPNS, ETH_P_IP = 35, 0x0800

ECHO = """
import contextlib, socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.setsockopt(socket.IPPROTO_IP, 15, 1)  # IP_FREEBIND
server.bind((sys.argv[1], int(sys.argv[2])))
while True:
    with contextlib.suppress(OSError):
        number, client = server.recvfrom(100)
        server.sendto(number + b" " + sys.argv[3].encode(), client)
"""


def packet(port, payload):
    """A UDP datagram from the client's @port to the virtual IP."""
    def header(checksum):
        return struct.pack("!BBHIBBH4s4s", 0x45, 0, 28 + len(payload), 0, 64, socket.IPPROTO_UDP, checksum,
                           socket.inet_aton(CLIENT), socket.inet_aton(ADDRESS))

    checksum = -sum(struct.unpack("!10H", header(0))) % 0xffff
    return header(checksum) + struct.pack("!4H", port, PORT, 8 + len(payload), 0) + payload


class Prober(threading.Thread):
    """Collects answers as (time, number of the probe, machine)."""

    def __init__(self, macs):
        super().__init__()
        self.macs = macs
        self.answers = []
        self.number = 0
        self.is_done = threading.Event()

    def run(self):
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as wire, socket.socket(type=socket.SOCK_DGRAM) as inbox:
            inbox.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            inbox.bind((CLIENT, 0))
            while not self.is_done.wait(INTERVAL):
                self.number += 1
                for mac in self.macs:
                    wire.sendto(packet(inbox.getsockname()[1], b"%d" % self.number), ("br0", ETH_P_IP, 0, 0, mac))
                self.collect(inbox)

    def collect(self, inbox):
        with contextlib.suppress(BlockingIOError):
            while True:
                data, [(_, _, stamp)], _, _ = inbox.recvmsg(100, 100, socket.MSG_DONTWAIT)
                seconds, nanoseconds = struct.unpack("ll", stamp)
                number, name = data.decode().split()
                self.answers.append((seconds + nanoseconds / 1e9, int(number), name))

    def of(self, *machines):
        return [answer for answer in self.answers if any(answer[2] == m.name for m in machines)]

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_done.set()
        self.join()


@contextlib.contextmanager
def cut_from_the_members(lab, holder):
    others = "{ %s }" % ", ".join(m.address for m in lab.stores if m is not holder)
    run("ip", "netns", "exec", holder.name, "nft", "-f", "-", input="""table ip cut {
        chain in { type filter hook input priority 0; ip saddr %s drop; }
        chain out { type filter hook output priority 0; ip daddr %s drop; }
    }\n""" % (others, others))
    yield
    run("ip", "netns", "exec", holder.name, "nft", "delete table ip cut")


@contextlib.contextmanager
def stopped(lab, holder):
    pids = [pid for pid in holder.pids() if pid != lab.echoes[holder].pid]
    kill_pids(pids, signal.SIGSTOP)
    yield
    kill_pids(pids, signal.SIGCONT)


def mac_of(machine):
    text = run("ip", "netns", "exec", machine.name, "cat", "/sys/class/net/eth0/address")
    return bytes.fromhex(text.replace(":", ""))


@shared_lab
def lab(build):
    with HolderLab(build, ttl="250ms", profile="fastest") as lab:
        lab.start()
        lab.echoes = {m: m.spawn(sys.executable, "-ISc", ECHO, ADDRESS, str(PORT), m.name) for m in lab.stores}
        yield lab


@pytest.mark.needs("nftables")
@pytest.mark.parametrize("fault", [cut_from_the_members, stopped])
def test_old_holder_has_stopped_answering_before_the_new_one_begins(lab, fault):
    macs = [mac_of(machine) for machine in lab.stores]
    for number in range(1, ROUNDS + 1):
        old = lab.wait_whole()
        others = [machine for machine in lab.stores if machine is not old]
        with Prober(macs) as prober:
            wait_for("an answer of the holder", lambda: prober.of(old), poll=0.01)
            with fault(lab, old):
                wait_for("an answer of another holder", lambda: prober.of(*others), poll=0.01)
                wait_for("the old holder to lose the address", lambda: not has_address(old, ADDRESS), poll=0.05)
            check(lab.wait_whole() is not old, "the address is back on the old holder")
            sent = prober.number
            wait_for("an answer to a later probe", lambda: prober.answers[-1][1] > sent, poll=0.01)
        last, first = max(prober.of(old)), min(prober.of(*others))
        check(last[0] < first[0], "%s answered probe %d after %s had answered probe %d"
              % (last[2], last[1], first[2], first[1]))
        print("ok      %2d %s: %.0f ms between the holders" % (number, fault.__name__, (first[0] - last[0]) * 1000))
