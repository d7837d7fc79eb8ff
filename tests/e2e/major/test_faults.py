"""Faults at each moment of an upgrade. MATRIX=all tries every fault at every moment, and not only a sample."""

import os
import signal

import pytest

import faults
from expect import kill_pids, now, wait_for
from harness.selection import long_except
from major.gates import Gates
from major.majorlab import lab_with
from major.moments import ALL, moments_of
from major.shop import Shop
from pairlab import firewall
from procedures.commands import LIMIT

pytestmark = [pytest.mark.needs("postgresql-common"), pytest.mark.timeout(1500)]

OLD, NEW = 15, 18


class Attempt:
    """An upgrade that goes from one moment to the next, and is held at each."""

    def __init__(self, shop, gates):
        self.shop, self.lab = shop, shop.lab
        self.master, self.standby = self.lab.wait_safe()
        self.witness = self.lab.witness
        self.moments = moments_of(self.lab, gates, self.master, self.standby)
        self.former = self.lab.record(self.lab.witness).get("id", 0)
        self.moments[0].arm()
        self.command = self.lab.begin_upgrade(NEW, node=self.master)

    def record(self):
        record = self.lab.record(self.lab.witness)
        return record if record.get("id", 0) > self.former else {}

    def is_over(self):
        has_exited, stage = self.command.process.poll() is not None, self.record().get("stage")
        return stage in ("done", "undone") or (has_exited and not stage)

    def reach(self, number):
        """Returns whether it has got there. The moment after it is armed then."""
        moment = self.moments[number]
        if wait_for("the moment: " + moment.name, limit=LIMIT, poll=0.05,
                    condition=lambda: "reached" if moment.is_reached() else self.is_over()) != "reached":
            return False
        for following in self.moments[number + 1:number + 2]:
            following.arm()
        return True

    def finish(self):
        """Returns whether it has gone forward."""
        for moment in self.moments:
            moment.release()
        wait_for("the end of the upgrade", self.is_over, LIMIT, 0.1)
        status, is_done = self.command.wait(), self.record().get("stage") == "done"
        print(self.command.said, self.record())
        assert status == -signal.SIGKILL or (status == 0) == is_done
        return is_done


def go_through(lab, plan):
    """@plan names a fault for each moment. The attempt goes on after it if it can; otherwise a new one begins."""
    shop, gates, waiting = Shop(lab, has_tablespace=True), Gates(lab), dict(plan)
    for _ in range(len(plan) + 2):
        attempt, is_committed = Attempt(shop, gates), False
        for number, moment in enumerate(attempt.moments):
            if not attempt.reach(number):
                break
            is_committed = is_committed or moment.name == "after the commit"
            if moment.name in waiting:
                print("---- the fault strikes: %s, %s" % (moment.name, waiting[moment.name]))
                for _ in FAULTS[waiting.pop(moment.name)](attempt):
                    moment.release()
            moment.release()
        if attempt.finish():
            assert set(waiting) <= {"after the commit", "resuming"}, "a fault has not struck"
            lab.follow(NEW)
            shop.check_upgraded(OLD, cloned=None)
            return
        assert not is_committed
        shop.check_undone(NEW)
    pytest.fail("the upgrade is undone without a fault, too")


def command_killed(attempt):
    if attempt.command.process.poll() is None:  # it may have ended with its machine
        attempt.command.send(signal.SIGKILL)
    yield
    attempt.lab.record(attempt.master)  # which waits until that member answers
    attempt.command = attempt.lab.begin_upgrade(NEW, node=attempt.master)


def on(place, fault):
    return lambda attempt: fault(attempt.lab, getattr(attempt, place))


def pg_upgrade_killed(attempt):
    kill_pids(attempt.master.pids_of("pg_upgrade"))
    yield


def master_stays_off(attempt):
    attempt.lab.cut_power(attempt.master)
    since = now()
    yield
    firewall(attempt.witness)  # the next moment may hide the standby from it, and the two must form a quorum
    wait_for("the standby to take over", lambda: attempt.shop.clients.have_written(attempt.standby, since), LIMIT, 0.2)
    attempt.lab.restore_power(attempt.master)


def blackout(attempt):
    nodes = attempt.lab.nodes.values()
    for node in nodes:
        kill_pids(node.pids(), signal.SIGSTOP)
    for node in nodes:
        attempt.lab.cut_power(node)
    yield
    for node in nodes:
        attempt.lab.restore_power(node)


FAULTS = {
    "command": command_killed,
    "pg_upgrade": pg_upgrade_killed,
    **{"%s's %s" % (place, process): on(place, getattr(faults, process + "_killed"))
       for place in ("master", "standby") for process in ("engine", "executor", "agent")},
    **{"%s's power" % place: on(place, faults.power_failure) for place in ("master", "standby", "witness")},
    "master stays off": master_stays_off,
    "all power": blackout,
}
# Each has a fault for every moment. Those that the upgrade survives save an attempt.
SAMPLES = {
    "power": ["command", "witness's power", "standby's engine", "master's power", "all power", "standby's power",
              "master stays off", "all power", "standby's power"],
    "processes": ["master's agent", "standby's agent", "master's executor", "pg_upgrade", "master's engine",
                  "standby's executor", "command", "master's engine", "master's agent"],
    "late": [None] * 6 + ["standby's engine", "master stays off", "command"],
}
PLANS = {name: [name] * len(ALL) for name in FAULTS} if os.environ.get("MATRIX") == "all" else SAMPLES


@lab_with(has_disks=True)
@pytest.mark.parametrize("name", long_except(PLANS, "power"))
def test_the_upgrade_ends_by_itself_and_loses_nothing(lab, name):
    go_through(lab, {moment: fault for moment, fault in zip(ALL, PLANS[name]) if fault})
