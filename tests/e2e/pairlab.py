"""What tests of failovers ask of the cluster of lab.py, and do to it."""

import os
import random
import re
import subprocess
import time

from expect import LIMIT, now, run, wait_for
from lab import SERVICE


class Journal:
    """What a node's log says from now on."""

    def __init__(self, node):
        self.node = node
        self.offset = os.path.getsize(node.log_path)

    def text(self):
        with open(self.node.log_path, "rb") as file:
            file.seek(self.offset)
            return file.read().decode("utf-8", "replace")

    def wait(self, *texts, limit=LIMIT):
        wait_for("%s to say %s" % (self.node.name, texts), lambda: any(t in self.text() for t in texts),
                 limit, 0.002)


def hold_fault(seconds, until=lambda: False):
    """The length of a fault, which is part of the stimulus: @seconds, or less if its effect shows earlier."""
    end = now() + seconds
    wait_for("the end of the fault", lambda: now() > end or until(), seconds + LIMIT, 0.1)


def pick_moment(seconds):
    """Lets the fault that follows strike at a random point of the next @seconds."""
    time.sleep(random.uniform(0, seconds))


def firewall(node, *rules):
    """Replaces the test's own packet filter on a node, atomically; no rules: all may pass."""
    text = "add table inet adverse\ndelete table inet adverse\n"
    if rules:
        text += "table inet adverse {\n%s}\n" % "".join(
            " chain %s { type filter hook %s priority 0; policy accept; }\n" % (hook, hook)
            for hook in ("input", "output"))
        text += "".join("add rule inet adverse %s\n" % rule for rule in rules)
    run(*node.inside("nft", "-f", "-"), input=text)


def cut(node, *others):
    firewall(node, *["%s ip %s %s drop" % (hook, field, other.address) for other in others
                     for hook, field in (("input", "saddr"), ("output", "daddr"))])


def leader(lab):
    for node in lab.nodes.values():
        status = node.ctl_json("status")
        name = (status or {}).get("raft", {}).get("leader")
        if name in lab.nodes:
            return lab.nodes[name]
    return None


def reported(node, about):
    """What @node knows about the service on another one."""
    for service in (node.ctl_json("status") or {}).get("services", []):
        for entry in service["nodes"]:
            if entry["node"] == about.name:
                return entry
    return {}


def wait_refused(node, pattern):
    """Until the lease is free, and @node has decided not to take it for a reason that matches @pattern."""

    def is_refused():
        services = (node.ctl_json("status") or {}).get("services")
        if not services or services[0]["holder"]:
            return False
        return any(v["node"] == node.name and not v["eligible"] and re.search(pattern, v["reason"])
                   for v in (node.ctl_json("why-not", SERVICE) or {}).get("verdicts", []))

    wait_for("%s to leave the lease alone" % node.name, is_refused, poll=0.1)


def is_fit(primary, standby):
    known = reported(primary, standby)
    return known.get("streaming") and known.get("healthy")


def fit_pair(lab):
    """Whole, and the standby can take over: before that a database is rather started where it was."""
    primary, standby = lab.wait_whole()
    wait_for("the standby to be fit", lambda: is_fit(primary, standby), poll=0.1)
    return primary, standby


def announce_restart(node):
    """Runs the unit's stop command as for a restart, until the node answers in time. Returns its output."""
    def told():
        said = run(*node.inside(node.lab.build + "/e2e/restarting-ctl", "-c", node.conf, "drain", "--for-stop"))
        return "must be back" in said and said

    return wait_for("the time for the restart", told, poll=0.2)


def in_background(node, *words):
    """failoverctl, while the test goes on."""
    return subprocess.Popen(node.inside(os.path.join(node.lab.build, "failoverctl"), "-c", node.conf,
                                        *words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True)


def exit_of(node, *words, timeout=LIMIT):
    result = subprocess.run(node.inside(os.path.join(node.lab.build, "failoverctl"), "-c", node.conf,
                                        *words), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                            text=True, timeout=timeout)
    return result.returncode, result.stdout


def switch_to(lab, node):
    """Makes @node the master as soon as it is fit."""
    primary, _ = lab.wait_whole()
    if primary is not node:
        wait_for("a switchover to %s" % node.name,
                 lambda: exit_of(lab.witness, "switchover", SERVICE, "--to", node.name)[0] == 0, poll=0.2)
    lab.wait_whole()
