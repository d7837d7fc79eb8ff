"""Three stores lose members: writes go on with one lost, are refused with two lost, and nothing that was acknowledged
is lost. "make bench-outage" measures how long that takes."""

import os
import pathlib
import statistics

import pytest

from expect import check, equal
from harness.labs import shared_lab
from store.losses import lose_two, outage_of
from storelab import Store, StoreLab, key

LOSSES = int(os.environ.get("LOSSES", 3))
REPLACEMENTS = 7  # of a leader; a few of them may end in a split vote, which only a timeout resolves
LONG_ELECTION, HEARTBEAT = 5, 0.05  # seconds


class PatientStore(Store):
    def configure(self):
        super().configure()
        conf = pathlib.Path(self.conf)
        conf.write_text(conf.read_text().replace("profile = lan", "election_timeout = %ds" % LONG_ELECTION))


@shared_lab
def lab(build):
    with StoreLab(build, profile="cloud") as lab:
        lab.start()
        yield lab


@shared_lab
def patient_lab(build):
    with StoreLab(build, kind=PatientStore) as lab:
        lab.start()
        yield lab


def writes_go_on(lab, lose, find):
    """One is lost again and again: mostly the leader."""
    for i in range(LOSSES):
        outage_of(lab, lab.leader() if i % 3 < 2 else lab.follower(), lose, find)


@pytest.mark.quick
def test_one_killed_and_writes_go_on(lab):
    writes_go_on(lab, Store.kill, Store.start)


def test_one_cut_off_and_writes_go_on(lab):
    writes_go_on(lab, Store.isolate, Store.heal)


def test_one_frozen_and_writes_go_on(lab):
    writes_go_on(lab, Store.freeze, Store.thaw)


def check_loss(lab, lost, noticed, sent):
    refused = [s for s in sent if s[3] not in (200, 201)]
    late = [s for s in refused if s[1] > noticed]
    check(late, "writes were sent after the loss was noticed")
    slowest = max(s[2] for s in refused)
    print("        noticed after %.2f s; %d writes acknowledged, %d refused, within %.2f s; %d of them late" %
          (noticed - lost, len(sent) - len(refused), len(refused), slowest, len(late)))
    for name, _, _, status, body in refused:
        check(status >= 500 and body.get("errorCode") in (300, 301), "%s: %d %r" % (name, status, body))
    for store in lab.stores:
        there = {n["key"] for folder in sorted({s[0].rpartition("/")[0] for s in sent})
                 for n in key(store.address, "GET", folder, query="?quorum=true")[2]["node"]["nodes"]}
        missing = [s[0] for s in sent if s[3] in (200, 201) and s[0] not in there]
        equal(missing, [], "acknowledged and lost")
        equal([s[0] for s in late if s[0] in there], [], "refused after the loss was noticed, and applied")


def test_two_lost_refuse_writes_and_apply_none_of_them_later(lab):
    for i in range(2 * ((LOSSES + 2) // 3)):
        survivor = lab.leader() if i % 2 else lab.follower()
        check_loss(lab, *lose_two(lab, survivor, "/two/%d" % i))


def test_killed_leader_is_replaced_before_the_election_timeout(patient_lab):
    """Its closed connections say that it is gone."""
    outages = [outage_of(patient_lab, patient_lab.leader(), Store.kill, Store.start) for _ in range(REPLACEMENTS)]
    check(statistics.median(outages) < LONG_ELECTION - HEARTBEAT, "the others waited for the timeout: %s" % outages)
