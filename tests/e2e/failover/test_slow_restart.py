"""A master that has announced a restart of failoverd serves for longer than its TTL, but not for ever."""

import json
import os

from expect import now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import VIP
from observer import unused_numbers
from pairlab import announce_restart, fit_pair, hold_fault
from synclab import service, wait_for_writes, wait_protected, wait_until_told

TTL = 4


@shared_lab
def lab(build, lab_class):
    with lab_class(build=build, extra="  ttl = %ds\n  replication = sync\n" % TTL) as lab:
        yield lab.start_pair()


def stop_for_a_restart(lab):
    """Returns the master, its standby, and a client that writes."""
    primary, standby = fit_pair(lab)
    wait_protected(primary)
    writer = lab.write_by_address(unused_numbers(), patience_msec=3000)
    wait_for_writes(writer)
    assert "the lease is extended" in announce_restart(primary)
    primary.stop()
    return primary, standby, writer


@databases("postgres", long=["mariadb"])
def test_clients_do_not_notice_a_restart_that_takes_two_ttls(lab):
    primary, standby, writer = stop_for_a_restart(lab)
    since, epoch = now(), service(standby)["epoch"]
    hold_fault(2 * TTL)
    wait_until_told(standby, "is restarting failoverd", "status")
    primary.start()
    wait_for("the usual TTL", lambda: not service(standby).get("respite"), poll=0.2)
    link, = json.loads(run("ip", "-j", "-n", primary.namespace, "addr", "show", "dev", "eth0"))
    assert next(a["valid_life_time"] for a in link["addr_info"] if a["local"] == VIP) < TTL
    wait_for_writes(writer)
    assert not writer.errors(since) and service(standby)["epoch"] == epoch


@databases("postgres")
def test_master_whose_failoverd_stays_away_is_closed_and_then_replaced(lab):
    primary, standby, writer = stop_for_a_restart(lab)
    wait_for("the failover", standby.is_primary, poll=0.1)
    assert not primary.is_primary() and not primary.has_address()
    wait_for_writes(writer)
    assert not lab.missing(writer.acks())
    primary.start()


def restart_without_the_witness(lab, forgets):
    primary, standby, _ = stop_for_a_restart(lab)
    lab.witness.stop()
    if forgets:
        os.remove(primary.dir + "/lib/raft/memo")
    primary.start()
    wait_for("the usual TTL", lambda: not service(standby).get("respite"), poll=0.2)
    return primary


@databases(long=["postgres"])
def test_master_gets_a_respite_though_a_member_has_been_down_since_it_started(lab):
    primary = restart_without_the_witness(lab, forgets=False)
    assert "the lease is extended" in announce_restart(primary)
    lab.witness.start()
    primary.stop()
    primary.start()


@databases(long=["postgres"])
def test_master_that_gets_no_respite_says_how_little_time_it_has(lab):
    primary = restart_without_the_witness(lab, forgets=True)  # that all members would spare the lease
    assert "could not be extended, so failoverd must be back within 2." in announce_restart(primary)
    lab.witness.start()
