"""The disk of the database stands still, or is full, under a whole cluster with clients that write. Each database has
a disk of its own, see loopdisk.py."""

import contextlib
import os

import pytest

from expect import check, now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from loopdisk import LoopDisk
from observer import Observer, whole_again
from pairlab import hold_fault

pytestmark = pytest.mark.needs("postgresql-common")

MEGABYTES = 480
# Seconds. A standby allows half of it, but its test write may begin a second later, and be judged half a second late.
DISK_TIMEOUT = 6


class DiskLab(Lab):
    def __enter__(self):
        super().__enter__()
        self.disks = {}
        try:
            for node in self.databases():
                self.disks[node] = LoopDisk(os.path.join(node.dir, "disk"), os.path.dirname(node.data_dir), MEGABYTES)
        except BaseException:
            self.close()
            raise
        return self

    def configuration(self, node):
        text = super().configuration(node)
        return text.replace("  postgres {", "  postgres {\n    disk_timeout = %ds" % DISK_TIMEOUT)

    def close(self):
        disks = getattr(self, "disks", {}).values()
        for disk in disks:
            disk.thaw()
        keep, self.keep = self.keep, True
        super().close()
        for disk in disks:
            disk.close()
        self.keep = keep
        if not keep:
            run("rm", "-rf", self.dir)


@shared_lab
def lab(build):
    with DiskLab(build) as lab:
        yield lab.start_pair()


@contextlib.contextmanager
def frozen(*disks):
    for disk in disks:
        disk.freeze()
    try:
        yield
    finally:
        for disk in disks:
            disk.thaw()


def is_fit(lab):
    """Whole, and the standby can take over."""
    primary, standby = lab.wait_whole()
    wait_for("the standby to be fit",
             lambda: "best candidate" in lab.witness.ctl("why-not", SERVICE, check=False), poll=0.1)
    return primary, standby


def primary_answers(node):
    """The status and the words of the health check."""
    answer = run(*node.inside("curl", "-s", "-w", "%{http_code}", "http://127.0.0.1:4001/primary"))
    return answer[-3:], answer[:-3]


def check_nothing_is_missing(lab, observer):
    """What the old primary has acknowledged to those who cannot see that it is the old one counts, too."""
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
    missing = lab.missing(acks)
    check(not missing, "%d of %d acknowledged writes are missing" % (len(missing), len(acks)))


def test_a_primary_whose_disk_stands_still_gives_way(lab):
    primary, standby = is_fit(lab)
    observer = Observer(lab)
    with frozen(lab.disks[primary]):
        since = now()
        wait_for("the health check to notice", lambda: primary_answers(primary)[0] == "503", poll=0.1)
        wait_for("a primary on the other node", standby.is_primary, poll=0.1)
        observer.wait_for_write()
        wait_for("status to name the disk", lambda: "the disk of the data directory hangs" in lab.witness.ctl(
            "status", check=False), poll=0.1)
    after, _ = whole_again(lab, observer, since)
    check(after is standby, "it came back")
    late = [t for _, t in observer.local[primary].acks() if t > since]
    check(len(late) <= 1, "the old primary acknowledged %d commits, not only the one under way" % len(late))
    check(observer.local[primary].last_ack() < observer.local[standby].acks()[0][1], "both accepted writes")
    check_nothing_is_missing(lab, observer)


def test_without_another_one_the_primary_waits_for_its_disk(lab):
    primary, standby = is_fit(lab)
    postmaster = primary.postmaster()
    with frozen(lab.disks[standby], lab.disks[primary]):
        wait_for("the health check to notice", lambda: primary_answers(primary)[0] == "503", poll=0.1)
        check("hangs" in primary_answers(primary)[1], "the health check says: %s" % primary_answers(primary)[1])

        def both_are_named():
            return lab.witness.ctl("status", check=False).count("the disk of the data directory hangs") >= 2
        wait_for("status to name both disks", both_are_named, poll=0.1)
        why_not = lab.witness.ctl("why-not", SERVICE, check=False)
        check("the disk of the data directory hangs" in why_not, "why-not says nothing of it:\n" + why_not)
    wait_for("the health check", lambda: primary_answers(primary)[0] == "200", poll=0.1)
    after, _ = lab.wait_whole()
    check(after is primary and primary.postmaster() == postmaster, "the database was closed though that helps nobody")


def starts_of(node):
    return node.log().count("found the server, process")


def test_a_primary_whose_disk_is_full_gives_way_and_returns(lab):
    primary, standby = is_fit(lab)
    observer = Observer(lab)
    since = now()
    lab.disks[primary].fill()
    try:
        wait_for("a primary on the other node", standby.is_primary, poll=0.1)
        observer.wait_for_write()
        wait_for("status to name the disk", lambda: "the disk of the data directory" in lab.witness.ctl(
            "status", check=False), poll=0.1)
        before = starts_of(primary)
        lab.outlast_lease(terms=3)
        observer.wait_for_write()
        check(starts_of(primary) <= before + 1, "it is started again and again")
    finally:
        lab.disks[primary].empty()
    after, _ = whole_again(lab, observer, since)
    check(after is standby, "it came back")
    check_nothing_is_missing(lab, observer)


def test_when_all_disks_are_full_the_service_recovers_by_itself(lab):
    primary, _ = is_fit(lab)
    for disk in lab.disks.values():
        disk.fill()
    try:
        wait_for("the health check to notice", lambda: primary_answers(primary)[0] == "503", poll=0.1)
        before = starts_of(primary)
        primary.sql("SELECT pg_switch_wal() FROM generate_series(1, 40), pg_logical_emit_message(true, '', 'x')",
                    check=False)
        wait_for("the server to crash", lambda: not primary.is_primary(), poll=0.1)
        hold_fault(10)  # the limit below is a rate
        check(starts_of(primary) <= before + 2, "it is started again and again")
    finally:
        for disk in lab.disks.values():
            disk.empty()
    # The pair can be whole before the next disk test, which may still move the service.
    wait_for("a primary that passes the health check", lambda: primary_answers(lab.wait_whole()[0])[0] == "200",
             poll=0.1)
