"""A stop of failoverd that is known beforehand moves services; a restart moves nothing.
tests/bench/bench-stop.py measures what clients miss."""

import json

import pytest

from addresses.holders import (ADDRESS, HolderLab, holder_of, reaches, start_node, stop_node,
                               without_service_manager)
from expect import check, equal, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Follower, Lab
from pairlab import fit_pair

pytestmark = pytest.mark.own_lab


@pytest.fixture
def ttl():
    return "30s"


@shared_lab
def lab(build, ttl):
    with without_service_manager(), HolderLab(build, ttl, "cloud") as lab:
        lab.start()
        yield lab


@shared_lab
def pair(build):
    with without_service_manager(), Lab(build=build, profile="cloud") as lab:
        yield lab.start_pair()


def check_handed_over(service, old, new):
    """By the history: no lease has expired."""
    def last():
        entry = json.loads(new.ctl("-o", "json", "history", service))["history"][-1]
        return entry["node"] == new.name and entry["text"]

    equal(wait_for("the new master in the history", last, poll=0.1), "handed over by " + old.name)


def test_address_is_handed_over(lab):
    for _ in range(3):
        master = lab.wait_whole()
        master.stop()
        check_handed_over("web", master, holder_of(lab))
        check(reaches(ADDRESS), "clients do not reach the new holder")
        master.start()
        lab.wait_ready()


def test_address_stays_at_a_restart(lab):
    def epoch():
        return json.loads(master.ctl("-o", "json", "who-is-master", "web"))["epoch"]

    def has_shown(address):
        run("ip", "-n", master.name, "addr", "replace", address, "dev", "lo")
        return any(address in line for line in monitor.lines)

    master = lab.wait_whole()
    before = epoch()
    monitor = Follower(["ip", "-n", master.name, "-o", "monitor", "address"])
    wait_for("the monitor to listen", lambda: has_shown("192.0.2.1/32"), poll=0.05)
    master.end()
    master.start()
    lab.wait_ready()
    equal((lab.wait_whole(), epoch()), (master, before), "master and epoch")
    wait_for("the monitor to catch up", lambda: has_shown("192.0.2.2/32"), poll=0.05)
    monitor.stop()
    equal([line for line in monitor.lines if "Deleted" in line and ADDRESS in line], [], "removals of the address")
    check(reaches(ADDRESS), "clients do not reach the address")


@pytest.mark.parametrize("ttl", ["5min"])
def test_address_is_given_back_without_a_majority(lab):
    """Nobody can take it, nor the lease. A stop that waited for either would outlast the limit of ctl()."""
    master = holder_of(lab)
    for other in lab.stores:
        if other is not master:
            other.kill()
    master.stop("--timeout", "5min")
    lab.restore()
    holder_of(lab)


def test_database_is_handed_over(pair):
    for number in 1, 2:  # there and back
        primary, standby = fit_pair(pair)
        client = pair.write_by_address(number * 10 ** 7, patience_msec=5000)
        wait_for("the client's first writes", client.acks)
        said = stop_node(primary)
        check("%s has moved to %s" % (SERVICE, standby.name) in said, said)
        check_handed_over(SERVICE, primary, standby)
        known = len(client.acks())
        wait_for("the client to write again", lambda: len(client.acks()) > known + 10, poll=0.05)
        client.stop()
        start_node(primary)
        equal(pair.wait_whole(), (standby, primary), "primary and standby")
        equal(pair.missing(client.acks()), [], "acknowledged writes are missing")


def test_database_is_closed_if_nobody_can_take_over(pair):
    primary, standby = pair.wait_whole()
    standby.crash()
    said = stop_node(primary)
    check("%s is shut down: %s " % (SERVICE, standby.name) in said, said)
    state = run(pair.bin + "/pg_controldata", primary.data_dir)
    check("shut down" in state, state)
    primary.start()
    wait_for("the primary to be one again", primary.is_primary, poll=0.1)
    standby.boot()
    pair.wait_whole()
