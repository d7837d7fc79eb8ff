"""Hooks around the moves of an address: their order, and what they can and cannot hold up."""

import pathlib
import signal
import time

import pytest

from expect import check, equal, kill_pids, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from scripts.scriptlab import AddressLab, AddressRecord, service_at, verdict, write

pytestmark = pytest.mark.own_lab

POINTS = ("before_demote", "after_demote", "before_promote", "after_promote")

# Does what the test has put into the file of its point, and then writes a line about itself.
HOOK = """#!/bin/sh
cd "$1"
[ ! -e $FAILOVER_EVENT ] || . ./$FAILOVER_EVENT
echo $FAILOVER_SELF $FAILOVER_EVENT $(ip -o addr | grep -c %s/) $FAILOVER_TARGET >>../record
""" % VIP
HANG = "trap '' TERM; echo $$ >pid; exec sleep 1000"


@shared_lab
def lab(build):
    with AddressLab(build) as lab:
        yield lab.start_pair()


def record(lab):
    return pathlib.Path(lab.dir, "record").read_text().splitlines()


def expect(lab, *lines):
    wait_for("the hooks %s" % (lines,), lambda: len(record(lab)) >= len(lines), poll=0.05)
    equal(record(lab), list(lines), "the hooks")


def prepare(lab, options="must_succeed = true  timeout = 5min", more=""):
    write(lab.dir + "/hook", HOOK)
    write(lab.dir + "/record", "")
    lab.use("".join('hook "%s" { command = "%s/hook @HERE@"  user = root  %s }\n' % (point, lab.dir, options)
                    for point in POINTS) + more)
    old, new = lab.wait_whole()
    wait_for("a candidate", lambda: verdict(old, new)["eligible"], poll=0.1)
    return old, new


def change(old, new):
    return ["%s before_demote 1 %s" % (old.name, new.name), "%s after_demote 0 %s" % (old.name, new.name),
            new.name + " before_promote 0", new.name + " after_promote 1"]


def hanging(node):
    return int(wait_for("the hook to hang", pathlib.Path(node.dir, "pid").read_text, poll=0.1))


def event(lab, words):
    def found():
        return [e for e in lab.witness.ctl_json("history", SERVICE).get("events", []) if words in e["text"]]

    return wait_for("%r in the history" % words, found, poll=0.1)[0]


def test_each_point_waits_for_the_one_before(lab):
    old, new = prepare(lab, more='hook "a" { on = after_demote  command = "echo a >>@HERE@/../record"  user = root }')
    write(old.dir + "/before_demote", "sleep 0.3; %s/failoverctl -c %s who-is-master %s; printf 'f\\374r\\033you'" %
          (lab.build, old.conf, SERVICE))
    write(old.dir + "/after_demote", "sleep 0.3")
    write(new.dir + "/before_promote", "sleep 0.3")
    old.ctl("switchover", SERVICE)
    expect(lab, *change(old, new)[:2], "a", *change(old, new)[2:])
    found = event(lab, "before_demote succeeded: f\ufffdr you")
    check(found["took_ms"] >= 300 and old.name in found["details"]["output"], "the history has %s" % found)


def test_failures_are_only_recorded_by_default(lab):
    old, new = prepare(lab, "timeout = 5min")
    lab.use(lab.extra.replace("timeout = 5min", "timeout = 1s", 1))  # of before_demote
    write(old.dir + "/before_demote", "exec yes")
    write(new.dir + "/before_promote", "exit 7")
    write(new.dir + "/after_promote", "exit 8")
    old.ctl("switchover", SERVICE)
    equal(lab.master(), new.name)
    for words in ("before_demote failed, it ran longer than 1 s", "exit status 7", "exit status 8"):
        event(lab, words)


def test_before_demote_calls_a_switchover_off(lab):
    old, new = prepare(lab)
    epoch = service_at(old)["epoch"]
    write(old.dir + "/before_demote", "echo asking; echo a backup runs; exit 1")
    said = old.ctl("switchover", SERVICE, check=False)
    check("undone: before_demote failed" in said and "exit status 1: a backup runs" in said, said)
    expect(lab, old.name + " after_promote 1")
    equal(service_at(old)["epoch"], epoch, "the epoch")


def test_before_promote_gives_the_lease_back(lab):
    old, new = prepare(lab)
    write(new.dir + "/before_promote", "exit 1")
    said = old.ctl("switchover", SERVICE, check=False)
    check("undone: " in said, said)
    equal(verdict(old, new)["reason"], "before_promote failed: hook before_promote: exit status 1")
    check("before_promote failed" in old.ctl("status", check=False), "status does not say it")
    wait_for("the way back", lambda: {old.name + " after_promote 1", new.name + " after_demote 0"} <= {*record(lab)})


def test_after_promote_is_retried(lab):
    old, new = prepare(lab)
    write(new.dir + "/after_promote", "exit 1")
    old.ctl("switchover", SERVICE)
    words = "hook after_promote: exit status 1; it is being retried"
    wait_for("the witness to name it", lambda: words in lab.witness.ctl("status", check=False), poll=0.1)
    said = lab.witness.ctl("check", "service", check=False)
    check("WARNING" in said and words in said, said)
    write(new.dir + "/after_promote", "")
    expect(lab, *change(old, new))
    wait_for("all to be well", lambda: "All is well" in lab.witness.ctl("status", check=False), poll=0.1)


def test_newest_state_wins(lab):
    old, new = prepare(lab)
    write(new.dir + "/after_promote", HANG)
    write(new.dir + "/before_demote", "! grep -q '^State:.S' /proc/$(cat pid)/status || exit 1")
    old.ctl("switchover", SERVICE)
    hanging(new)
    new.ctl("reload")
    new.ctl("switchover", SERVICE)
    expect(lab, *change(old, new)[:3], *change(new, old))
    event(lab, "after_promote failed, it was cancelled")


def test_restart_prepares_no_master_that_serves(lab):
    master, _ = prepare(lab)
    master.stop()
    master.start()
    expect(lab, master.name + " after_promote 1")


def test_hanging_hook_delays_no_release(lab):
    """Cut off and with an engine that stands still, the executor has only its deadline."""
    old, new = prepare(lab)
    addresses = AddressRecord(lab)
    write(old.dir + "/before_demote", HANG)
    write(new.dir + "/before_promote", "! grep -q '^State:.S' /proc/$(cat %s/pid)/status || echo late >>../record" %
          old.dir)
    lab.follow_program(old.namespace, lab.build + "/failoverctl", "-c", old.conf, "switchover", SERVICE)
    hanging(old)
    kill_pids(old.processes("engine"), signal.SIGSTOP)
    old.isolate()
    addresses.arrival(new, time.time())
    wait_for("three hooks", lambda: len(record(lab)) >= 3, poll=0.1)
    equal(set(record(lab)), {old.name + " after_demote 0", *change(old, new)[2:]}, "the hooks")
    addresses.check_never_two()
