"""The disks with failoverd's own data and journal hang on both database nodes. The databases are fine."""

import contextlib
import os

import pytest

from expect import now, wait_for
from harness.selection import databases
from loopdisk import LoopDisk

pytestmark = databases("postgres", "mariadb")


@pytest.fixture
def disks():
    return []


@pytest.fixture
def lab(build, sandbox, lab_class, disks):
    with lab_class(build=build, extra="  ttl = 5s\n") as lab, contextlib.ExitStack() as stack:
        for node in lab.databases():
            disk = LoopDisk(os.path.join(node.dir, "image"), os.path.join(node.dir, "lib"), 256, owner="root")
            stack.callback(disk.close)
            stack.callback(node.crash)
            stack.callback(disk.thaw)
            disks.append(disk)
            node.log_path = os.path.join(disk.path, "log")
        yield lab.start_pair()


def hung_disks(node):
    problems = (node.ctl_json("status") or {}).get("problem_details", [])
    return sorted(p["node"] for p in problems if p["code"] == "log_disk")


def test_master_outlasts_disks_that_hang_and_reports_them(lab, disks):
    primary, standby = lab.wait_whole()
    server = primary.postmaster()
    wait_for("direct renewals", lambda: primary.ctl_json("status")["raft"]["renewals"] == "direct", poll=0.1)
    epoch = lab.outlast_lease(terms=0)["epoch"]
    writer = lab.write_by_address(patience_msec=60000)
    wait_for("the client's first write", writer.acks)
    since = now()
    for disk in disks:
        disk.freeze()
    try:
        # The others log the lost connection, and save their lists of gossip members.
        lab.witness.stop()
        lab.outlast_lease(standby)
        lab.witness.start()
        for node in lab.nodes.values():
            wait_for(node.name + " to report both disks", lambda n=node: hung_disks(n) == ["db1", "db2"], poll=0.25)
        n_acks = len(writer.acks())
        wait_for("another write", lambda: len(writer.acks()) > n_acks)
    finally:
        for disk in disks:
            disk.thaw()
    wait_for("the reports to end", lambda: not hung_disks(primary), poll=0.25)
    assert lab.outlast_lease(terms=0)["epoch"] == epoch
    assert primary.postmaster() == server
    assert writer.errors(since) == []
    wait_for("the line that had to wait for the disk", lambda: "lost the connection to witness" in primary.log())
