"""Networks that are neither up nor down, and faults that strike all members at once."""

import sys

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from lab import VIP
from observer import PATIENT, Watch
from pairlab import cut, firewall, hold_fault, leader

pytestmark = databases("postgres")


def half_cut(lab, hook):
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    firewall(primary, '%s %s "eth0" drop' % (hook, "iifname" if hook == "input" else "oifname"))
    try:
        wait_for("a write on the other node", lambda: watch.writes(standby) > since)
        lab.outlast_lease()
    finally:
        firewall(primary)
    after, _ = watch.settle(1, since)
    assert after is standby


@pytest.mark.long
@pytest.mark.asynchronous
def test_primary_that_cannot_receive(lab):
    half_cut(lab, "input")


@pytest.mark.asynchronous
def test_primary_that_cannot_send(lab):
    half_cut(lab, "output")


@pytest.mark.long
def test_primary_cut_from_the_witness_moves_nothing(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    cut(primary, lab.witness)
    try:
        lab.outlast_lease(standby, terms=2)
        watch.wait_for_write()
    finally:
        firewall(primary)
    watch.settle(2, since)


@pytest.mark.long
def test_primary_cut_from_the_standby(lab):
    """Both reach the witness: somebody serves, nobody changes again and again."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    cut(primary, standby)
    try:
        lab.outlast_lease(terms=4)
        watch.wait_for_write()
    finally:
        firewall(primary)
    watch.settle(2, since)


@pytest.mark.long_lease
@pytest.mark.long
def test_leader_that_is_not_master_is_cut_off(lab):
    primary, standby = lab.wait_whole()
    for _ in range(20):
        first = leader(lab)
        if first is not None and first is not primary:
            break
        kill_pids(primary.processes("engine"))
        wait_for("a leader", lambda: leader(lab), poll=0.1)
    assert first is not primary, "the master stays the leader"
    watch = Watch(lab, PATIENT)
    since = now()
    first.isolate()
    try:
        lab.outlast_lease(primary)
        watch.wait_for_write()
    finally:
        first.heal()
    after, _ = watch.settle(0, since)
    assert after is primary
    watch.check_uninterrupted(primary, since)


@pytest.mark.long_lease
def test_all_engines_die_at_once(lab):
    """The lease lives in the log: nothing moves."""
    primary, _ = lab.wait_whole()
    watch = Watch(lab, PATIENT)
    since = now()
    kill_pids([p for n in lab.nodes.values() for p in n.processes("engine")])
    lab.outlast_lease()
    after, _ = watch.settle(0, since)
    assert after is primary
    watch.check_uninterrupted(primary, since)


@pytest.mark.long_lease
@pytest.mark.long
def test_all_executors_die_at_once(lab):
    primary, _ = lab.wait_whole()
    watch = Watch(lab, PATIENT)
    since = now()
    kill_pids([p for n in lab.nodes.values() for p in n.processes("executor")])
    lab.outlast_lease()
    after, _ = watch.settle(0, since)
    assert after is primary
    watch.check_uninterrupted(primary, since)


@pytest.mark.long
@pytest.mark.timing
def test_link_flaps_for_less_than_the_lease(lab):
    primary, _ = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    for _ in range(3):
        run("ip", "-n", primary.namespace, "link", "set", "eth0", "down")
        hold_fault(0.7)
        run("ip", "-n", primary.namespace, "link", "set", "eth0", "up")
        lab.outlast_lease()
    after, _ = watch.settle(0, since)
    assert after is primary, "mastership moved though the lease did not demand it"


@pytest.mark.long
@pytest.mark.asynchronous
def test_loss_of_packets(lab):
    """A third of the holder's packets is lost for 30 s: what moves may move, but never two write."""
    watch = Watch(lab)
    primary, _ = lab.wait_whole()
    since = now()
    firewall(primary, "output numgen random mod 100 < 30 drop", "input numgen random mod 100 < 30 drop")
    try:
        hold_fault(30)
    finally:
        firewall(primary)
    watch.settle(8, since, 120)


ARP_THIEF = r"""
import socket, struct, sys
interface, address = sys.argv[1:]
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
s.bind((interface, 0x0806))
mac, ip = s.getsockname()[4], socket.inet_aton(address)
for operation in (1, 2):
    s.send(b"\xff" * 6 + mac + struct.pack("!HHHBBH", 0x0806, 1, 0x0800, 6, 4, operation) +
           mac + ip + b"\x00" * 6 + ip)
"""


@pytest.mark.long
def test_foreign_machine_takes_the_address_and_gives_it_back(lab):
    primary, _ = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    thief = lab.witness
    run("ip", "-n", thief.namespace, "addr", "add", VIP + "/32", "dev", "eth0")
    try:
        run(*thief.inside(sys.executable, "-c", ARP_THIEF, "eth0", VIP))
        hold_fault(2)
    finally:
        run("ip", "-n", thief.namespace, "addr", "del", VIP + "/32", "dev", "eth0")
    given_back = now()
    wait_for("the client to find the address again", lambda: watch.client.last_ack() > given_back)
    print("    found again after %.1f s" % (watch.client.outage(since)))
    after, _ = watch.settle(0, since)
    assert after is primary
