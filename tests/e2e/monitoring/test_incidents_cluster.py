"""Incidents of members, their disks, clocks and certificates; see incidents.py."""

import pytest

from harness.labs import shared_lab
from monitoring.incidents import live_through, table
from monitoring.watched import stopped
from scripts.scriptlab import AddressLab

pytestmark = pytest.mark.needs("postgresql-common", "curl")


@shared_lab
def lab(build):
    with AddressLab(build) as lab:
        yield lab.start_pair()


def hanging(node):
    return stopped(node.processes("executor") + node.processes("engine"))


def witness_hangs(lab, master, standby):
    with hanging(lab.witness):
        yield


def witness_is_stopped(lab, master, standby):
    lab.witness.stop()
    yield
    lab.witness.start()


def standby_hangs(lab, master, standby):
    with hanging(standby):
        yield


INCIDENTS = [
    (witness_hangs, "member_silent cannot_fail_over"),
    (witness_is_stopped, "member_unreachable cannot_fail_over"),
    pytest.param(standby_hangs, "node_silent", marks=pytest.mark.long),
]


@table(INCIDENTS)
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)
