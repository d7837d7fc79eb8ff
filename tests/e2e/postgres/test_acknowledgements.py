"""Only a member's running standby counts as a synchronous copy: no base backup, and no unknown client with its name."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, clock, free_port
from expect import check, equal, kill_pids, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP, Lab
from postgres.situations import back_up, own_folder
from synclab import LIMIT, POLL, events, service, wait_protected, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")


class SlowLab(Lab):
    """While the file `slow` exists, a base backup takes as long as that of a large database."""

    def __init__(self, build):
        super().__init__(build, extra="  replication = strict\n")
        real, self.bin = self.bin, own_folder(self.dir + "/bin", 0o755)
        for name in set(os.listdir(real)) - {"pg_basebackup"}:
            os.symlink(real + "/" + name, self.bin + "/" + name)
        self.slow = Path(self.dir, "slow")
        wrapper = Path(self.bin, "pg_basebackup")
        wrapper.write_text('#!/bin/sh\ntest -e %s && set -- "$@" -r 32k\nexec %s/pg_basebackup "$@"\n'
                           % (self.slow, real))
        wrapper.chmod(0o755)


@shared_lab
def lab(build):
    with SlowLab(build) as lab:
        yield lab.start_pair()


@pytest.mark.own_lab
def test_a_clone_of_the_only_standby_acknowledges_nothing(lab):
    primary, standby = lab.wait_whole()
    wait_protected(primary, [standby])
    lab.slow.touch()
    lab.follow_program(standby.namespace, standby.build + "/failoverctl", "-c", standby.conf, "clone", SERVICE,
                       "--force")
    streamer = ("SELECT sync_state FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid"
                " WHERE flush_lsn IS NOT NULL AND application_name <> '%s'" % standby.name)
    equal(wait_for("the WAL stream of the base backup", lambda: primary.sql(streamer), LIMIT, POLL), "async")
    lab.follow_program(lab.client, "psql", "-h", VIP, "-U", "app", "postgres", "-c", "INSERT INTO ledger VALUES (1)")
    waiting = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND wait_event = 'SyncRep'"
    wait_for("a commit that waits", lambda: primary.sql(waiting) == "1", LIMIT, POLL)
    end = primary.sql("SELECT pg_switch_wal()")
    wait_for("the base backup to have the commit", lambda: primary.sql(
        "SELECT count(*) FROM pg_stat_replication WHERE flush_lsn >= '%s'" % end) == "1", LIMIT, POLL)
    equal(primary.sql(waiting), "1", "commits that still wait")
    equal(service(primary)["replication"]["escapes"], [])


@pytest.mark.own_lab
def test_no_standby_takes_over_after_an_unknown_client_has_acknowledged(lab):
    primary, standby = lab.wait_whole()
    wait_protected(primary, [standby])
    folder = os.path.join(lab.memory, "stranger")
    os.mkdir(folder)
    lab.follow_program(standby.namespace, lab.bin + "/pg_receivewal", "--synchronous", "-D", folder,
                       "-h", primary.address, "-d", "user=failoverd application_name=" + standby.name)
    wait_until_told(primary, "at %s acknowledges commits as %s" % (standby.address, standby.name), "status")
    wait_for("the end of the promise", lambda: service(standby)["replication"]["copies"] == 0, LIMIT, POLL)
    equal(events(primary, "protected", "unprotected")[-1]["kind"], "unprotected")

    receiver = int(standby.sql("SELECT pid FROM pg_stat_wal_receiver"))
    kill_pids([receiver], signal.SIGSTOP)
    primary.sql("INSERT INTO ledger VALUES (1)")
    primary.die()
    kill_pids([receiver], signal.SIGKILL)
    wait_for("a refused failover", lambda: "a failover is not possible" in standby.log(), LIMIT, POLL)
    wait_until_told(standby, "%s  not eligible" % standby.name, "why-not", SERVICE)
    check(not standby.is_primary(), "the standby has taken over by itself")
    standby.ctl("failover", SERVICE, "--to", standby.name, "--yes")
    wait_for("the forced failover", standby.is_primary, LIMIT, POLL)


def answer(agent):
    return agent.status().get("sync", {})


def ordered(w):
    """A pair whose primary waits for the standby."""
    one, a1, two, a2 = w.pair()
    a1.send({"type": "sync", "sync": {"id": 7, "number": 1, "standbys": [two.name]}})
    wait_for("the answer", lambda: (answer(a1).get("id"), answer(a1).get("number")) == (7, 1))
    return one, a1, two, a2


def test_the_promise_returns_with_a_position_behind_the_unknown_client(w):
    one, a1, two, _ = ordered(w)
    command = one.inside(BIN + "/pg_receivewal", "--synchronous", "-n", "-D", own_folder(w.dir + "/stranger"),
                         "-h", w.dir, "-p", str(one.port), "-d", "application_name=" + two.name.upper())
    with subprocess.Popen(command, cwd="/") as unknown_client:
        try:
            wait_for("no promise", lambda: answer(a1)["number"] == 0)
            assert "at this machine acknowledges commits as DB-2" in answer(a1)["escape"]
            one.sql("INSERT INTO t VALUES (1)")
            end = int(one.sql("SELECT pg_current_wal_flush_lsn() - '0/0'"))
        finally:
            unknown_client.kill()
    left = clock()
    wait_for("the promise", lambda: answer(a1)["number"] == 1)
    first = next(m for m in a1.all("status") if m["received"] > left and m["sync"]["number"] == 1)
    assert first["sync"]["lsn"] >= end and first["sync"]["escape"] == "", first
    assert first["received"] - left > 5e6, "a stranger that reconnects would make it flap"


def test_a_members_standby_is_no_unknown_client(w):
    """Not without a slot, not beside a sender that it has left behind, and not when it reconnects."""
    one, a1, two, _ = ordered(w)

    def senders():
        return one.sql("SELECT pid FROM pg_stat_replication WHERE sync_priority > 0").split()

    def change_slot(statement, count):
        before = senders()
        two.sql(statement)
        two.sql("SELECT pg_reload_conf()")
        found = wait_for("a new sender", lambda: len(now := senders()) == count and set(now) - set(before))
        one.sql("INSERT INTO t SELECT count(*) FROM t")
        a1.wait_reports(3)
        return int(found.pop())

    stale = change_slot("ALTER SYSTEM SET primary_slot_name = ''", 1)
    w.signal([stale], signal.SIGSTOP)
    change_slot("ALTER SYSTEM RESET primary_slot_name", 2)
    w.signal([stale], signal.SIGCONT)
    assert not a1.logged("acknowledges commits")
    assert answer(a1)["number"] == 1


def test_a_second_standby_with_the_same_name_is_an_unknown_client(w):
    """As one that was restored from a backup for a test, on the member's own machine."""
    one, a1, two, _ = ordered(w)
    copy = back_up(w, one)
    with open(copy + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        file.write("port = %d\nprimary_slot_name = ''\nprimary_conninfo = '%s'\n" % (
            free_port(), two.sql("SHOW primary_conninfo").replace("'", "''")))
    Path(copy, "standby.signal").touch()
    subprocess.run(one.inside(BIN + "/pg_ctl", "-D", copy, "-l", w.dir + "/copy.log", "start"), check=True, cwd="/")
    wait_for("no promise", lambda: answer(a1)["number"] == 0)
    assert "at 127.0.0.1 acknowledges commits as db-2" in answer(a1)["escape"]


@pytest.mark.long
def test_a_removed_member_counts_only_with_the_connection_that_it_had(w):
    """The agent can learn of the removal before it gets the order without that member."""
    one, a1, two, _ = ordered(w)
    a1.wait_reports(3)
    hello = one.hello()
    a1.send({**hello, "members": [m for m in hello["members"] if m["name"] != two.name], "returning": [two.name]})
    a1.wait_reports(5)
    assert not a1.logged("acknowledges commits") and answer(a1)["number"] == 1
    two.sql("ALTER SYSTEM SET primary_slot_name = ''")
    two.sql("SELECT pg_reload_conf()")
    wait_for("no promise", lambda: answer(a1)["number"] == 0)
    assert "acknowledges commits as db-2" in answer(a1)["escape"]
