"""Random blips of the whole network or of failoverd's disks on all members, mixed with real failures of the master.

A blip moves nothing and costs no connection. After a real failure another node takes over. Two databases never accept
writes at the same time. ROUNDS is the number of each, and SEED chooses them."""

import contextlib
import os
import random
import signal

import pytest

from expect import kill_pids, now, wait_for
from failover.test_commits import LABS
from harness.labs import shared_lab
from harness.selection import databases
from matrixlab import MEGABYTES, PowerDisk
from observer import PATIENT, Watch, unused_numbers
from pairlab import cut, firewall, fit_pair, hold_fault

ROUNDS = int(os.environ.get("ROUNDS", 2))
SEED = int(os.environ.get("SEED", 1))
REPLICATION = os.environ.get("REPLICATION", "async")


def network(lab, _):
    for node in lab.nodes.values():
        node.isolate()
    yield
    for node in lab.nodes.values():
        node.heal()


def disks(lab, _):
    with contextlib.ExitStack() as stack:
        for *_, own in lab.disks.values():  # a node's last disk is failoverd's
            own.freeze()
            stack.callback(own.thaw)
        yield


def power_failure(lab, node):
    lab.cut_power(node)
    yield
    node.boot()


def isolated(_, node):
    node.isolate()
    yield
    node.heal()


def cut_from_the_members(lab, node):
    cut(node, *(other for other in lab.nodes.values() if other is not node))
    yield
    firewall(node)


def engine_stopped(_, node):
    pids = node.processes("engine")
    kill_pids(pids, signal.SIGSTOP)
    yield
    kill_pids(pids, signal.SIGCONT)


def blip(lab, dice):
    primary, _ = fit_pair(lab)
    client = lab.write_by_address(unused_numbers(), PATIENT)
    wait_for("a write", client.last_ack)
    fault, length = dice.choice([network, disks]), 0.1 * 200 ** dice.random()
    server, since = primary.postmaster(), now()
    for _ in fault(lab, primary):
        hold_fault(length)
    healed = now()
    wait_for("the client to write again", lambda: client.last_ack() > healed)
    lab.outlast_lease(primary)
    client.stop()
    assert not client.errors(since), "the connection was lost"
    assert lab.wait_whole()[0] is primary and primary.postmaster() == server
    assert not lab.missing(client.acks())
    return "blip of the %s for %.1f s" % (fault.__name__, length)


def failure(lab, dice):
    primary, standby = fit_pair(lab)
    watch, since = Watch(lab), now()
    fault = dice.choice([power_failure, isolated, cut_from_the_members, engine_stopped])
    for _ in fault(lab, primary):
        wait_for("a write on the other node", lambda: watch.writes(standby) > since)
        hold_fault(dice.uniform(0, 2))
    assert watch.settle(1, since)[0] is standby
    if REPLICATION != "async":
        watch.nothing_missing()
    return fault.__name__


@shared_lab
def lab(build, database, lab_class):
    """Names lab_class, because that fetches the database's programs."""
    with LABS[database](build, REPLICATION, os.environ.get("PROFILE", "lan")) as lab:
        image = os.path.join(lab.memory, "witness.disk")
        lab.disks[lab.witness].append(PowerDisk(image, lab.witness.dir + "/lib", MEGABYTES, "root"))
        yield lab.start_pair()


@pytest.mark.own_lab
@pytest.mark.needs("nftables")
@pytest.mark.timeout(600 + 240 * ROUNDS)
@databases(long=["postgres", "mariadb", "mysql"])
def test_blips_among_failures(lab):
    dice = random.Random(SEED)
    rounds = [blip, failure] * ROUNDS
    dice.shuffle(rounds)
    for number, one in enumerate(rounds, 1):
        print("ok      %3d %s" % (number, one(lab, dice)), flush=True)
