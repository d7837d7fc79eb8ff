"""Real faults of a PostgreSQL pair, as check_failoverd, Nagios, Prometheus and handlers see them."""

import glob
import json
import os
import signal
import time
from pathlib import Path
from unittest import mock

import pytest

from expect import check, equal, kill_pids, run, wait_for
from lab import SERVICE
from monitoring.watched import can_failover, configured, paused, stopped

pytestmark = pytest.mark.needs("curl", "prometheus", "nagios4-core")

STALL = 1.5  # seconds for which an engine is stopped


def wait_for_event(node, name):
    def last():
        events = [json.loads(line) for line in Path(node.dir, "events").read_text().splitlines()]
        return events and events[-1]["event"] == name and events[-1]

    return wait_for(name, last, poll=0.1)


@pytest.mark.long
def test_a_stall_is_measured(lab):
    with stopped(lab.witness.processes("engine")):
        time.sleep(STALL)
    lab.prometheus.shows('ALERTS{alertname="FailoverdStalls", instance="witness"}')


def test_a_witness_that_stands_still_forbids_a_failover(lab):
    primary, standby = lab.wait_whole()
    equal(wait_for_event(primary, "failover-possible")["node"], standby.name)
    with stopped(lab.witness.processes("executor") + lab.witness.processes("engine")):
        for node in lab.databases():
            lab.turns(node, "can-failover", "CRITICAL", "no quorum without")
        lab.turns(primary, "cluster", "WARNING", "witness does not respond")
        equal(can_failover(standby, SERVICE), 1)
        late = ("cluster", "-H", lab.witness.address, "-t", "200ms")
        equal(lab.plugin(primary, *late)[0], "UNKNOWN")
        equal(lab.plugin(primary, *late, "--timeout-result", "critical")[0], "CRITICAL")
        for suffix, state in ((":CRITICAL", "CRITICAL"), (":1", "WARNING")):
            equal(lab.plugin(primary, *late, "-t", "200ms" + suffix)[0], state)
        lab.prometheus.alerts("CannotFailOver", "PeerDown", "Down")
        check("no quorum without" in wait_for_event(primary, "failover-impossible")["reason"], "the event's reason")
    lab.turns(standby, "can-failover", "OK")


@pytest.mark.long
@pytest.mark.asynchronous
def test_a_standby_that_receives_nothing_lags(lab):
    primary, standby = lab.wait_whole()
    with stopped([standby.sql("SELECT pid FROM pg_stat_wal_receiver")]):
        primary.sql("TRUNCATE ledger; INSERT INTO ledger SELECT generate_series(1, 1000)")
        lab.turns(lab.witness, "lag", "CRITICAL", standby.name)
        lab.prometheus.shows("failoverd_replication_lag_bytes > 50000 and failoverd_replication_lag_seconds > 2")
        lab.prometheus.shows("failoverd_loss_bound_bytes > 50000 and failoverd_loss_bound_seconds > 0")
    lab.turns(lab.witness, "lag", "OK")
    wait_for_event(primary, "failover-possible")


@pytest.mark.long
def test_disks_fill(lab):
    for disk, whose in zip(lab.disks, ("failoverd's", "database's")):
        disk.fill(left=20 << 20)
        lab.turns(lab.db2, "disk", "CRITICAL", whose)
        lab.prometheus.shows('ALERTS{alertname="FailoverdDiskFills", instance="db2"}')
    lab.prometheus.alerts("DiskFails", "DatabaseUnhealthy")
    lab.turns(lab.witness, "can-failover", "CRITICAL", "is full")
    for disk in lab.disks:
        disk.empty()
    lab.turns(lab.db2, "disk", "OK")


def test_a_link_without_carrier_loses_the_address(lab):
    primary, standby = lab.wait_whole()
    for node, state in ((standby, "WARNING"), (primary, "CRITICAL")):
        run("ip", "-n", node.namespace, "link", "set", "cable", "down")
        lab.turns(lab.witness, "address", state, node.name)
    lab.prometheus.alerts("AddressMissing")
    for node in (primary, standby):
        run("ip", "-n", node.namespace, "link", "set", "cable", "up")
    lab.turns(lab.witness, "address", "OK")


@pytest.mark.needs("libfaketime")
def test_a_clock_is_a_minute_ahead(lab):
    lab.witness.stop()
    lab.turns(lab.witness, "cluster", "CRITICAL", "no answer")
    with mock.patch.dict(os.environ, LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], FAKETIME="+60",
                         FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_DISABLE_SHM="1"):
        lab.witness.start()
    lab.turns(lab.witness, "clock", "CRITICAL", "behind witness")
    lab.prometheus.shows("abs(failoverd_clock_offset_seconds + 60) < 1")
    lab.prometheus.alerts("ClocksDiffer")
    lab.witness.stop()
    lab.witness.start()
    lab.turns(lab.witness, "clock", "OK")


@pytest.mark.alerts("second_master")
def test_a_standby_is_promoted_by_hand(lab):
    _, standby = lab.wait_whole()
    with paused(lab):
        lab.turns(standby, "can-failover", "CRITICAL", "paused")
        with stopped(standby.processes("agent")):
            standby.sql("SELECT pg_promote()")
            standby.sql("CHECKPOINT")
        lab.turns(standby, "two-masters", "CRITICAL")
        lab.turns(lab.witness, "divergence", "CRITICAL", standby.name)
        lab.prometheus.alerts("TwoMasters", "Diverged", "Paused")
    lab.wait_whole()
    lab.turns(lab.witness, "divergence", "OK")


def test_synchronous_replication_is_undermined(lab):
    primary, standby = lab.wait_whole()
    with configured(lab, "replication = strict"):
        primary.sql("ALTER ROLE app SET synchronous_commit = off")
        lab.prometheus.shows("failoverd_sync_guarantee == 1 and failoverd_sync_wanted == 1")
        lab.turns(lab.witness, "service", "WARNING", "synchronous_commit")
        lab.prometheus.alerts("CommitsEscape")
        with paused(lab):
            kill_pids([standby.postmaster()], signal.SIGINT)
            lab.turns(lab.witness, "service", "CRITICAL", "[commits_blocked]")
            lab.prometheus.alerts("CommitsBlocked")
    lab.wait_whole()[0].sql("ALTER ROLE app RESET synchronous_commit")
    lab.turns(lab.witness, "service", "OK")


@pytest.mark.own_lab
def test_the_master_dies_and_then_the_majority(lab):
    primary, standby = lab.wait_whole()
    with paused(lab):
        primary.die()
        lab.turns(lab.witness, "service", "CRITICAL", "service orders has no master")
        lab.prometheus.alerts("NoMaster")
    lab.turns(lab.witness, "last-failover", "CRITICAL", "to " + standby.name)
    lab.prometheus.shows('sum(failoverd_failovers_total{reason="expired"}) == 2')
    lab.prometheus.alerts("FailedOver")
    standby.die()
    lab.turns(lab.witness, "cluster", "CRITICAL", "cannot reach a working majority")
    lab.turns(lab.witness, "lag", "UNKNOWN", "no quorum")
    equal(can_failover(lab.witness), 3)
    lab.prometheus.alerts("NoQuorum")
