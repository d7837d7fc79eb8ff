"""A second fault strikes the standby while it is promoted; and many failovers in a row."""

import os

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from observer import Watch
from pairlab import Journal, fit_pair, hold_fault, pick_moment

pytestmark = databases("postgres")


def interrupt_promotion(lab, fault, moves_max=4, recover=None):
    primary, standby = fit_pair(lab)
    watch = Watch(lab)
    journal = Journal(standby)
    since = now()
    kill_pids([primary.postmaster()])
    journal.wait("campaigning -> promoting")
    pick_moment(0.08)
    fault(standby)
    if recover:
        recover(primary, standby)
    return watch.settle(moves_max, since)


def test_postmaster_dies_while_it_is_promoted(lab):
    interrupt_promotion(lab, lambda n: kill_pids([n.postmaster()]))


@pytest.mark.long
def test_engine_dies_while_its_node_is_promoted(lab):
    interrupt_promotion(lab, lambda n: kill_pids(n.processes("engine")))


def test_executor_dies_while_its_node_is_promoted(lab):
    interrupt_promotion(lab, lambda n: kill_pids(n.processes("executor")))


def test_agent_dies_while_its_node_is_promoted(lab):
    interrupt_promotion(lab, lambda n: kill_pids(n.processes("agent")))


@pytest.mark.long
def test_all_processes_die_while_their_node_is_promoted(lab):
    interrupt_promotion(lab, lambda n: kill_pids(
        n.processes("executor") + n.processes("engine") + n.processes("agent")))


@pytest.mark.long
def test_machine_dies_while_it_is_promoted(lab):
    """The old one, with its dead postmaster, is all that is left; it may have lost nothing."""

    def recover(primary, standby):
        hold_fault(8, until=primary.is_primary)
        standby.boot()

    interrupt_promotion(lab, lambda n: n.die(), recover=recover)


def test_machine_is_cut_off_while_it_is_promoted(lab):

    def recover(primary, standby):
        hold_fault(8, until=primary.is_primary)
        standby.heal()

    interrupt_promotion(lab, lambda n: n.isolate(), recover=recover)


def resident(node):
    total = 0
    for role in ("executor", "engine", "agent"):
        for pid in node.processes(role):
            with open("/proc/%d/status" % pid, encoding="ascii") as file:
                total += sum(int(line.split()[1]) for line in file if line.startswith("VmRSS"))
    return total


def files_of(node):
    total = 0
    for folder, _, names in os.walk(os.path.join(node.dir, "lib")):
        total += sum(os.path.getsize(os.path.join(folder, n)) for n in names)
    return total


@pytest.mark.long
def test_twenty_failovers(lab):
    lab.wait_whole()
    before = {n: resident(n) for n in lab.nodes.values()}
    worst = 0
    for _ in range(20):
        primary, standby = fit_pair(lab)
        watch = Watch(lab)
        since = now()
        kill_pids([primary.postmaster()])
        wait_for("the other to write", lambda: watch.writes(standby) > since)
        after, _ = watch.settle(1, since)
        assert after is standby, "nothing moved"
        worst = max(worst, watch.client.outage(since))
    for node in lab.databases():
        slots = node.sql("SELECT count(*) FROM pg_replication_slots")
        wal = run("du", "-sm", os.path.join(node.data_dir, "pg_wal")).split()[0]
        print("    %s: %s slots, %s MB of WAL, %d descriptors in the engine, worst outage %.0f ms" % (
            node.name, slots, wal, len(os.listdir("/proc/%d/fd" % node.processes("engine")[0])),
            worst * 1000))
        assert int(slots) <= 2, "slots pile up"
        assert int(wal) < 1500, "WAL piles up"
    for node, kilobytes in before.items():
        grown = resident(node) - kilobytes
        print("    %s: %d kB resident, grown by %d kB, %d kB of files" % (
            node.name, kilobytes + grown, grown, files_of(node) // 1024))
        assert grown < 10000, "%s has grown by %d kB" % (node.name, grown)
