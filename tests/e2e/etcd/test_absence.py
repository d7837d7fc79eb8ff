"""The master of a pair does without a standby that has long been absent (rule E9)."""

import pytest

from expect import now, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import PATIENT, Observer, whole_again
from pairlab import cut, fit_pair, hold_fault
from synclab import service, wait_for_writes, wait_until_told

pytestmark = [databases("postgres"), pytest.mark.own_lab]

ABSENCE = 90 + 5  # and time to record it


@pytest.mark.long
def test_master_outlasts_etcd_although_its_standby_is_dead(lab):
    primary, standby = fit_pair(lab)
    ttl = service(primary)["ttl_ms"] / 1000
    standby.die()
    hold_fault(ABSENCE)
    observer = Observer(lab, PATIENT)
    since = now()
    lab.etcd.kill()
    wait_for_writes(observer.client, 2 * ttl)
    observer.check_uninterrupted(primary, since)
    lab.etcd.start()
    standby.boot()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    wait_until_told(primary, "would take over", "can-failover", SERVICE)
    primary.die()
    wait_for("the takeover", standby.is_primary, poll=0.1)


@pytest.mark.asynchronous
def test_absent_standby_takes_over_only_when_the_operator_vouches_for_the_master(lab):
    primary, standby = fit_pair(lab)
    standby.die()
    hold_fault(ABSENCE)
    primary.die()
    standby.boot()
    wait_until_told(standby, "--master-is-off", "status")
    hold_fault(2 * service(standby)["ttl_ms"] / 1000, standby.is_primary)
    assert service(standby)["lease"] == "held"
    standby.ctl("resume", SERVICE, "--master-is-off")
    wait_for("the takeover", standby.is_primary, limit=ABSENCE, poll=0.1)


@pytest.mark.asynchronous
def test_standby_that_reaches_only_etcd_is_not_absent(lab):
    primary, standby = fit_pair(lab)
    cut(primary, standby)
    hold_fault(ABSENCE)
    primary.die()
    wait_for("the takeover", standby.is_primary, poll=0.1)
