"""The replication slots of backup programs, standby clusters and logical consumers, when the master changes."""

import os
import re
import signal

import pytest

from expect import LIMIT, check, equal, run, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, VIP, Lab
from pairlab import Journal, firewall, fit_pair
from postgres.situations import own_folder

SEGMENT = 16 << 20


class SlotLab(Lab):
    """Only slots keep WAL here."""

    def make_pair(self):
        super().make_pair()
        for node in self.databases():
            path = os.path.join(node.data_dir, "pg_hba.conf")
            with open(path, "a", encoding="ascii") as file:
                file.write("host replication app 10.77.0.0/24 trust\n")
            for setting in "wal_keep_size = 0", "wal_level = logical", "wal_retrieve_retry_interval = '200ms'":
                node.sql("ALTER SYSTEM SET " + setting)
        self.wait_whole()
        self.db1.ctl("restart", SERVICE, "--all")

    def restore(self):
        super().restore()
        for node in self.wait_whole():
            wait_for("the slots to be dropped", lambda: not node.sql(
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name !~ '^failoverd_'",
                check=False) and not slots(node), poll=0.1)


@shared_lab
def lab(build):
    with SlotLab(build=build, profile="cloud") as lab:
        yield lab.start_pair()


def slots(node):
    """Where each one keeps WAL from, or 0."""
    rows = node.sql("SELECT slot_name, coalesce(restart_lsn - '0/0', 0) FROM pg_replication_slots"
                    " WHERE slot_name !~ '^failoverd_'")
    return {name: int(at) for name, at in (row.split("|") for row in rows.split())}


def write_segments(master, count=2):
    """Returns where the WAL ends afterwards."""
    for _ in range(count):
        master.sql("SELECT pg_logical_emit_message(true, '', '')")
        end = int(master.sql("SELECT pg_switch_wal() - '0/0'"))
    return end - end % SEGMENT


def recycle_wal(master, standby):
    """Whatever no slot needs is gone afterwards."""
    end = write_segments(master, 3)
    master.sql("CHECKPOINT")
    for node in master, standby:
        wait_for("the members' slots to move", lambda: node.sql(
            "SELECT bool_and(restart_lsn - '0/0' >= %d) FROM pg_replication_slots WHERE slot_name ~ '^failoverd_'"
            % end) == "t", poll=0.2)
    master.sql("CHECKPOINT")
    written = master.sql("SELECT pg_current_wal_lsn()")
    wait_for("the replay", lambda: standby.sql("SELECT pg_last_wal_replay_lsn() >= '%s'" % written) == "t", poll=0.1)
    standby.sql("CHECKPOINT")


class Backup:
    def __init__(self, lab, name, host=VIP):
        self.lab, self.name, self.folder = lab, name, own_folder(os.path.join(lab.dir, name))
        self.command = (lab.bin + "/pg_receivewal", "-h", host, "-U", "app", "--slot", name)
        run("ip", "netns", "exec", lab.client, *self.command, "--create-slot")

    def start(self):
        self.program = self.lab.follow_program(self.lab.client, *self.command, "-D", self.folder, "-s", "1")

    def stop(self):
        """Before version 16, SIGTERM can leave a half-made file, which the next run refuses."""
        self.program.process.send_signal(signal.SIGINT)
        self.program.process.wait(LIMIT)

    def segments(self):
        return {int(name[8:16], 16) * 256 + int(name[16:], 16) for name in os.listdir(self.folder)
                if re.fullmatch("[0-9A-F]{24}", name)}

    def catch_up(self, master):
        wait_for("the backup to connect", lambda: os.listdir(self.folder), poll=0.1)
        end = write_segments(master)
        try:
            wait_for("the backup to catch up: %s" % self.name, lambda: end // SEGMENT in self.segments(), poll=0.1)
        finally:
            print("pg_receivewal has said:", *self.program.lines, sep="\n")
        found = self.segments()
        equal(found, set(range(min(found), max(found) + 1)), "the segments of the backup")
        return end


def wait_moved(node, name, end):
    wait_for("%s to let go of WAL" % node.name, lambda: slots(node).get(name, 0) >= end, poll=0.2)


@pytest.mark.parametrize("change", ["switchover", pytest.param("failover", marks=pytest.mark.long)])
def test_backup_that_is_behind_has_no_gap_and_the_old_master_keeps_nothing(lab, change):
    old, new = fit_pair(lab)
    backup = Backup(lab, "behind_" + change)
    backup.start()
    backup.catch_up(old)
    wait_for("the copy", lambda: slots(new).get(backup.name), poll=0.1)
    backup.stop()
    recycle_wal(old, new)
    if change == "switchover":
        old.ctl("switchover", SERVICE)
    else:
        old.die()
        wait_for("the failover", new.has_address, poll=0.1)
        old.boot()
    lab.wait_whole()
    new.sql("CHECKPOINT")
    backup.start()
    wait_moved(old, backup.name, backup.catch_up(new))
    backup.stop()
    wait_for("the drop", lambda: not new.sql("SELECT pg_drop_replication_slot('%s')" % backup.name, check=False))
    wait_for("the copy to go", lambda: not slots(old), poll=0.2)


def test_switchover_takes_along_a_slot_of_the_last_moment(lab):
    old, new = fit_pair(lab)
    old.sql("SELECT pg_create_physical_replication_slot('fresh', true)")
    old.ctl("switchover", SERVICE)
    check(slots(new).get("fresh"), slots(new))


@pytest.mark.long
@pytest.mark.asynchronous
def test_rewound_and_cloned_nodes_have_their_copies_at_once(lab):
    """Either removes all slots, and the next failover can come at any moment."""
    old, new = fit_pair(lab)
    old.sql("SELECT pg_create_physical_replication_slot('archive', true)")
    wait_for("the copy", lambda: slots(new).get("archive"), poll=0.1)
    firewall(new, "input tcp sport %d drop" % PORT)
    old.sql("SELECT pg_logical_emit_message(true, '', 'only here')")
    journal = Journal(old)
    old.die()
    wait_for("the failover", new.has_address, poll=0.1)
    firewall(new)
    old.boot()
    journal.wait("rewinding to")
    journal.wait("rejoin done")
    check(slots(old).get("archive"), "after the rewind: %s" % slots(old))
    lab.wait_whole()
    old.ctl("clone", SERVICE, "--force")
    check(slots(old).get("archive"), "after the clone: %s" % slots(old))


@pytest.mark.long
def test_backup_that_stays_with_its_node_leaves_no_wal_on_the_new_master(lab):
    old, new = fit_pair(lab)
    backup = Backup(lab, "pinned", old.address)
    backup.start()
    backup.catch_up(old)
    wait_for("the copy", lambda: "slot pinned now follows" in new.log(), poll=0.1)
    old.ctl("switchover", SERVICE)
    lab.wait_whole()
    wait_moved(new, "pinned", backup.catch_up(new))


@pytest.mark.long
def test_slots_of_the_standby_itself_are_left_alone(lab):
    """One has a name that the master has too, as when a backup program reads every node."""
    master, standby = fit_pair(lab)
    standby.sql("SELECT pg_create_physical_replication_slot('unread', true)")
    backup = Backup(lab, "each", standby.address)
    backup.start()
    backup.catch_up(master)
    backup.stop()
    before = slots(standby)
    end = write_segments(master)
    master.sql("CHECKPOINT")
    for name in "each", "sign":
        master.sql("SELECT pg_create_physical_replication_slot('%s', true)" % name)
    wait_moved(standby, "sign", end)
    for name in "each", "sign":
        wait_for("the drop", lambda: not master.sql("SELECT pg_drop_replication_slot('%s')" % name, check=False))
    wait_for("the copy to go", lambda: "sign" not in slots(standby), poll=0.2)
    equal(slots(standby), before, "the standby's slots")


@pytest.mark.long
def test_standby_that_lacks_the_wal_of_a_slot_says_so(lab):
    master, standby = fit_pair(lab)
    master.sql("SELECT pg_create_physical_replication_slot('old', true)")
    write_segments(master, 3)
    standby.ctl("clone", SERVICE, "--force")
    wait_for("the warning", lambda: "lacks WAL that the reader of slot old" in master.ctl("status", check=False),
             poll=0.5)
    master.sql("SELECT pg_replication_slot_advance('old', pg_current_wal_lsn())")
    wait_for("its end", lambda: "All is well" in master.ctl("status", check=False), poll=0.5)


@pytest.mark.long
def test_upstream_slot_of_a_standby_cluster_follows_and_its_feedback_does_not_stay(lab):
    """The leader of a standby cluster is an ordinary standby with that slot."""
    old, new = fit_pair(lab)
    home = own_folder(lab.dir + "/site_b")
    as_postgres = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", "env", "-C", "/")
    old.sql("SELECT pg_create_physical_replication_slot('site_b', true)")
    run("ip", "netns", "exec", lab.client, *as_postgres, lab.bin + "/pg_basebackup", "-h", VIP, "-U", "app", "-D", home,
        "-R", "-S", "site_b", "-c", "fast", "-N")
    lab.follow_program(lab.client, *as_postgres, lab.bin + "/postgres", "-D", home, "-k", home, "-h", "",
                       "-c", "hot_standby_feedback=on", "-c", "wal_receiver_status_interval=1")
    has_feedback = "SELECT xmin IS NOT NULL FROM pg_replication_slots WHERE slot_name = 'site_b'"
    wait_for("its feedback", lambda: old.sql(has_feedback) == "t", poll=0.2)
    old.ctl("switchover", SERVICE)
    lab.wait_whole()
    wait_moved(old, "site_b", write_segments(new))
    wait_for("the old feedback to go", lambda: old.sql(has_feedback) == "f", poll=0.2)


def test_logical_slot_is_named_before_and_after_and_a_switchover_needs_consent(lab):
    old, new = fit_pair(lab)
    old.sql("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
    warning = "on %s will not survive a change of master: debezium; use failover slots" % old.name
    wait_for("status to name it", lambda: warning in lab.witness.ctl("status", check=False), poll=0.2)
    said = wait_for("a yes", lambda: re.search("yes, .*\n.*", lab.witness.ctl("can-failover", SERVICE, check=False)))
    check(warning in said[0], said[0])
    refusal = lab.witness.ctl("switchover", SERVICE, check=False)
    check("(debezium) will not survive" in refusal and "--yes" in refusal, refusal)
    equal(lab.master(), old.name, "the master")
    lab.witness.ctl("switchover", SERVICE, "--yes")
    equal(lab.master(), new.name, "the master")
    wait_for("the history", lambda: "stayed behind on %s: debezium" % old.name in new.ctl("history", SERVICE), poll=0.2)
    wait_for("the change's cost", lambda: "slots were LEFT BEHIND" in new.ctl("history", SERVICE), poll=0.2)
    warning = "keep WAL on the standby %s, and nobody reads them: debezium" % old.name
    wait_for("status to name it again", lambda: warning in new.ctl("status", check=False), poll=0.2)
    old.sql("SELECT pg_drop_replication_slot('debezium')")
    wait_for("the notice to go", lambda: "debezium" not in new.ctl("status", check=False), poll=0.2)


@pytest.mark.long
def test_history_names_the_logical_slot_of_a_dead_master(lab):
    old, new = fit_pair(lab)
    old.sql("SELECT pg_create_logical_replication_slot('gone', 'pgoutput')")
    wait_for("status to name it", lambda: "gone" in new.ctl("status", check=False), poll=0.2)
    old.die()
    wait_for("the history", lambda: "stayed behind on %s: gone" % old.name in new.ctl("history", SERVICE), poll=0.5)
