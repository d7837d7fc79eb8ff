"""A member older than 1.2 is refused, and the operator is told what to do."""

from pathlib import Path

import pytest

from earlier import build_of
from expect import Failure, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from pairlab import fit_pair

ADVICE = "upgrade all members to 1.2 first"


@shared_lab
def lab(build):
    with Lab(build=build, profile="cloud") as lab:
        yield lab.start_pair()


def run_with(lab, node, build):
    node.stop()
    node.install(build)
    Path(node.conf).write_text(lab.configuration(node))
    node.start()


def test_a_version_before_1_1_is_refused_by_its_greeting(lab):
    old = build_of("0448447")
    master, standby = fit_pair(lab)
    run_with(lab, lab.witness, old)
    for node in master, standby, lab.witness:
        wait_for("the advice on " + node.name, lambda n=node: ADVICE in n.log(), poll=0.1)
    assert not all(member["up"] for member in master.ctl_json("status")["members"])
    run_with(lab, lab.witness, lab.build)
    wait_for("all members", lambda: all(member["up"] for member in master.ctl_json("status")["members"]), poll=0.1)
    assert lab.wait_whole()[0] is master


def test_version_1_1_is_refused_by_its_reports(lab):
    old = build_of("6ace4868")
    master, standby = fit_pair(lab)
    run_with(lab, standby, old)
    for node in master, lab.witness:
        wait_for("the advice on " + node.name, lambda n=node: "is refused; " + ADVICE in n.log(), poll=0.1)
    assert ADVICE in master.ctl("status", check=False)
    with pytest.raises(Failure, match="older than 1.2"):
        master.ctl("switchover", SERVICE)
    standby.build = lab.build  # today's failoverctl asks the old daemon
    assert "the member runs failoverd 1.1" in standby.ctl("status", check=False)
    run_with(lab, standby, lab.build)
    assert fit_pair(lab)[0] is master
