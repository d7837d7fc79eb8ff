"""The log that earlier programs have left in an external etcd opens, with all that was in it."""

import pytest

from earlier import ROOT
from expect import equal, wait_for
from harness.labs import shared_lab
from upgrade.stored_etcd import EtcdFixture, answers_of, services
from upgrade.test_stored import compare

pytestmark = [pytest.mark.own_lab, pytest.mark.needs("etcd-server", "etcd-client")]

COMMITS = sorted(path.parent.name for path in ROOT.glob("tests/fixtures/etcd/*/recorded.json"))


@shared_lab
def lab(build, commit):
    with EtcdFixture(commit).lab(build) as lab:
        lab.unpack()
        yield lab


@pytest.mark.parametrize("commit", COMMITS)
def test_the_log_in_etcd_opens(lab, commit):
    """The member that lacks most starts first, so that only etcd can supply what each one lacks."""
    recorded, stored = lab.fixture.load("recorded.json"), lab.head()
    for node in lab.witness, lab.db2, lab.db1:
        node.start()
        compare(answers_of(node), recorded)
        equal("installed a snapshot" in node.log(), node is lab.witness, "whether %s read the checkpoint" % node.name)

    lab.db1.ctl("resume", "web")
    for node in lab.nodes.values():
        wait_for("a later epoch on " + node.name,
                 lambda: services(node)["web"]["epoch"] > recorded["leases"]["web"]["epoch"], poll=0.1)
    equal(lab.head()["repair"], stored["repair"], "the mark that changes when a member overwrites the log")
