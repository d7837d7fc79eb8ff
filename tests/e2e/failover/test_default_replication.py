"""What a service promises when its configuration has no word about replication."""

import shutil
import signal

import pytest

from expect import check, equal, kill_pids, now, run, wait_for
from harness.selection import databases
from observer import unused_numbers
from scripts.scriptlab import write
from synclab import wait_for_writes, wait_protected

BROKEN_FENCE_AGENT = """#!/bin/sh
case $(cat) in
*action=metadata*)
        echo '<resource-agent><parameters/>'
        echo '<actions><action name="off"/><action name="status"/></actions></resource-agent>' ;;
*action=off*) echo "ERROR: the controller does not answer" >&2; exit 1 ;;
esac
"""


def protected_pair(lab):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    wait_for("a failover to be possible", lambda: "would lose no acknowledged commit" in standby.ctl(
        "status", check=False), poll=0.1)
    return master, standby


@databases("postgres", "mariadb", long=["mysql"])
def test_master_that_is_cut_off_and_dies_loses_no_commit(lab):
    """Its local client goes on for as long as it is served."""
    master, standby = protected_pair(lab)
    client = lab.write_past(master, unused_numbers())
    wait_for_writes(client)
    since = now()
    master.isolate()
    wait_for("a commit that gets no answer", lambda: client.errors(since), poll=0.05)
    master.die()
    run(*master.inside("ss", "--kill", "--tcp", "state", "connected"), check=False)  # a dead kernel resends nothing
    wait_for("the failover", standby.is_primary, poll=0.1)
    client.stop()
    equal(lab.missing(client.acks()), [], "acknowledged writes that are missing")


@pytest.mark.alerts("unverified", "second_master")
@databases("postgres")
def test_hung_failoverd_that_cannot_be_fenced_leaves_one_writer(build, lab_class, database, sandbox):
    class FencedLab(lab_class):
        def configuration(self, node):
            fence = 'fence "db1" { agent = "%s/fence_broken"  user = "nobody" }\n' % self.dir
            return super().configuration(node) + fence

    with FencedLab(build=build) as lab:
        write(lab.dir + "/fence_broken", BROKEN_FENCE_AGENT)
        for node in lab.nodes.values():
            shutil.copy(build + "/failoverd-fence", node.libexec)
        old, new = protected_pair(lab.start_pair())
        kill_pids([pid for role in ("executor", "engine", "agent") for pid in old.processes(role)], signal.SIGSTOP)
        wait_for_writes(lab.write_on(new, unused_numbers()))
        check("could not power off db1" in new.log(), "the fence device has not failed")

        after = lab.write_past(old, unused_numbers())
        waiting = "SELECT count(*) > 2 FROM pg_stat_activity WHERE usename = 'app' AND wait_event = 'SyncRep'"
        wait_for("commits on the old master", lambda: after.acks() or old.sql(waiting) == "t", poll=0.1)
        equal(after.acks(), [], "what the old master has acknowledged beside the new one")
