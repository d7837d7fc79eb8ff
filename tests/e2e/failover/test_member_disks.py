"""The disk with a member's own data is full, or its log is damaged or lost."""

import os
import shutil
import subprocess
import sys

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from observer import PATIENT, Watch
from pairlab import Journal, fit_pair, hold_fault, leader, switch_to

pytestmark = databases("postgres")

API_PORT = 4001


class SmallDisk:
    """A standby's data directory on a file system that can be filled."""

    def __init__(self, node):
        self.node = node
        self.lib = os.path.join(node.dir, "lib")

    def _rest(self):
        """An agent that still kept its deadline would know its successor by a lock in there."""
        self.node.stop()
        wait_for("the agent to end", lambda: not self.node.processes("agent"), poll=0.1)

    def __enter__(self):
        self._rest()
        os.rename(self.lib, self.lib + ".real")
        os.makedirs(self.lib)
        used = int(run("du", "-sm", self.lib + ".real").split()[0])
        run("mount", "-t", "tmpfs", "-o", "size=%dm,mode=755" % (used + 24), "none", self.lib)
        run("cp", "-a", self.lib + ".real/.", self.lib)
        self.node.start()
        return self

    def fill(self):
        with open(os.path.join(self.lib, "ballast"), "wb", buffering=0) as file:
            try:
                while True:
                    file.write(b"x" * 4096)
            except OSError:
                pass  # full

    def empty(self):
        os.unlink(os.path.join(self.lib, "ballast"))

    def __exit__(self, *what):
        self._rest()
        shutil.rmtree(self.lib + ".real")
        run("cp", "-a", self.lib, self.lib + ".real")
        run("umount", self.lib)
        os.rmdir(self.lib)
        os.rename(self.lib + ".real", self.lib)
        ballast = os.path.join(self.lib, "ballast")
        if os.path.exists(ballast):
            os.unlink(ballast)
        self.node.start()


KEYS = r"""
import sys, urllib.error, urllib.parse, urllib.request
data = urllib.parse.urlencode({"value": "x" * 200000}).encode()
for n in range(100):
    url = "http://%s/v2/keys/ballast" % sys.argv[1]
    try:
        urllib.request.urlopen(urllib.request.Request(url, data, method="PUT"), timeout=5).read()
    except (OSError, urllib.error.URLError) as error:
        print(error)
"""


def use_up_log(lab, node, journal):
    """Writes keys until @node has no room for the next segment of its log."""
    other = next(n for n in lab.nodes.values() if n is not node)
    writer = subprocess.Popen(["ip", "netns", "exec", lab.client, sys.executable, "-c", KEYS,
                               "%s:%d" % (other.address, API_PORT)])
    try:
        journal.wait("no space for the next segment of the log")
    finally:
        writer.kill()
        writer.wait()


def full_disk(lab, node, holder, moves_max):
    with SmallDisk(node) as disk:
        lab.wait_whole()
        if holder:
            switch_to(lab, node)
        watch = Watch(lab)
        journal = Journal(node)
        since = now()
        disk.fill()
        try:
            use_up_log(lab, node, journal)
            lab.outlast_lease(terms=2)
            said = [line for line in journal.text().split("\n") if "No space" in line]
            print("    %d complaints, the first: %s" % (len(said), said[0][:200]))
            assert len(said) < 200
            watch.wait_for_write()
        finally:
            disk.empty()
        watch.settle(moves_max, since)
    lab.wait_whole()


@pytest.mark.long
def test_full_disk_of_a_follower(lab):
    _, standby = lab.wait_whole()
    full_disk(lab, standby, False, 0)


@pytest.mark.long
def test_full_disk_of_the_holder(lab):
    _, standby = lab.wait_whole()
    full_disk(lab, standby, True, 2)


@pytest.mark.long
def test_full_disk_of_who_must_take_over(lab):
    """It cannot keep the new epoch, so it does nothing under it, and tries again."""
    _, standby = lab.wait_whole()
    with SmallDisk(standby) as disk:
        primary, _ = lab.wait_whole()
        lab.outlast_lease(standby)  # the master may still go by a report from before the standby's restart
        fit_pair(lab)
        watch = Watch(lab)
        journal = Journal(standby)
        since = now()
        disk.fill()
        try:
            kill_pids([primary.postmaster()])
            journal.wait("cannot save the epoch")
            hold_fault(5)
        finally:
            disk.empty()
        watch.settle(9, since)
    lab.wait_whole()


@pytest.mark.long
def test_full_disk_of_who_must_rejoin(lab):
    _, standby = lab.wait_whole()
    with SmallDisk(standby) as disk:
        switch_to(lab, standby)
        watch = Watch(lab)
        journal = Journal(standby)
        since = now()
        disk.fill()
        try:
            kill_pids([standby.postmaster()])
            journal.wait("cannot save the epoch")
            hold_fault(5)
        finally:
            disk.empty()
        watch.settle(2, since)
    lab.wait_whole()


def segments(node):
    folder = os.path.join(node.dir, "lib", "raft")
    return [os.path.join(folder, name) for name in sorted(os.listdir(folder)) if name.startswith("wal")]


@pytest.mark.long_lease
def test_damaged_log_is_refused_with_its_place(lab):
    """And the rest of the cluster goes on; with the byte as it was the member takes part again."""
    primary, standby = lab.wait_whole()
    watch = Watch(lab, PATIENT)
    since = now()
    for value in ("x" * 8192, "y"):  # the damage is to lie before the last record
        standby.ctl("set", "/ballast", value)
    lab.outlast_lease(standby, terms=0)
    standby.stop()
    path = segments(standby)[0]
    offset = 4096 + 100
    with open(path, "r+b") as file:
        file.seek(offset)
        before = file.read(1)
        file.seek(offset)
        file.write(bytes([before[0] ^ 0x40]))
    journal = Journal(standby)
    standby.start()
    try:
        journal.wait("the log is damaged")
        lab.outlast_lease()
        assert os.path.basename(path) in journal.text(), "the complaint does not name the file"
        assert lab.master() == primary.name
        watch.wait_for_write()
    finally:
        with open(path, "r+b") as file:
            file.seek(offset)
            file.write(before)
    said = [line for line in journal.text().split("\n") if "damaged" in line]
    print("    " + said[0][:300])
    assert len(said) < 100, "%d complaints in a few seconds" % len(said)
    after, _ = watch.settle(0, since)
    assert after is primary
    watch.check_uninterrupted(primary, since)


@pytest.mark.long_lease
@pytest.mark.long
def test_lost_log_is_replaced_as_the_manual_says(lab):
    primary, standby = lab.wait_whole()
    watch = Watch(lab, PATIENT)
    since = now()
    standby.stop()
    shutil.move(os.path.join(standby.dir, "lib", "raft"), os.path.join(standby.dir, "raft.lost"))
    journal = Journal(primary)
    standby.start()
    journal.wait("has a different data directory than before")
    for node in (lab.witness, primary):
        node.stop()
        node.start()
        wait_for("a leader", lambda: leader(lab), poll=0.1)
        lab.outlast_lease(node, terms=0.5)
    shutil.rmtree(os.path.join(standby.dir, "raft.lost"))
    after, _ = watch.settle(0, since)
    assert after is primary


@pytest.mark.long_lease
@pytest.mark.long
def test_data_directory_of_another_cluster_is_refused(lab):
    primary, standby = lab.wait_whole()
    standby.stop()
    with open(standby.conf, encoding="ascii") as file:
        before = file.read()
    with open(standby.conf, "w", encoding="ascii") as file:
        file.write(before.replace('cluster "lab"', 'cluster "strange"'))
    journal = Journal(standby)
    standby.start()
    try:
        journal.wait("belongs to cluster")
        assert lab.master() == primary.name
    finally:
        standby.stop()
        with open(standby.conf, "w", encoding="ascii") as file:
            file.write(before)
        standby.start()
    after, _ = lab.wait_whole()
    assert after is primary
