"""For each incident, status, the plugin and the metrics name the same problem, and are quiet after the repair.

The table has one file for each kind of lab, test_incidents*.py, so that workers can share it. An incident is a
generator: it causes the fault, yields, and repairs it. It yields the member to ask, unless that is the master."""

import collections
import contextlib
import json
import os
import re
import threading
from pathlib import Path

import pytest

from expect import check, equal, now, run, wait_for
from lab import SERVICE

POLL = 0.2
MODES = ("cluster", "service", "can-failover", "lag", "disk", "clock")  # together they cover all problems
# Seconds. This is speed and not safety, so only "make incidents" sets a limit.
NAMED_WITHIN = float(os.environ.get("NAMED_WITHIN", "inf"))
# A setting is seen within seconds, and its probe follows. A firewall shows only at the next routine login.
OF_SETTINGS = {"settings_invalid", "credentials_fail", "cannot_promote", "standby_closed", "connections_full"}


def get(node, path):
    return run(*node.inside("curl", "-s", "--noproxy", "*", "http://127.0.0.1:4001" + path), check=False)


Sighting = collections.namedtuple("Sighting", "asked answered member problem")


class Watcher(threading.Thread):
    """Polls one member's list of problems. A member that does not answer counts as a problem."""

    def __init__(self, member, poll):
        super().__init__(daemon=True)
        self.member, self.poll, self.over = member, poll, threading.Event()
        self.polls, self.sightings = 0, []
        self.start()

    def run(self):
        while not self.over.wait(self.poll):
            asked = now()
            try:
                problems = json.loads(get(self.member, "/v1/status"))["problems"]
            except Exception as error:  # a thread that dies would see nothing
                problems = [{"code": "no answer", "node": None, "text": repr(error)}]
            self.polls += 1
            self.sightings += [Sighting(asked, now(), self.member.name, problem) for problem in problems]

    def end(self):
        self.over.set()
        self.join()


def codes_in_status(node):
    return set(re.findall(r"^  \[(\w+)\] ", node.ctl("status", check=False), re.M))


def codes_in_plugin(node):
    return set(re.findall(r"\[(\w+)\]", "".join(node.ctl("check", mode, check=False) for mode in MODES)))


def codes_in_metrics(node):
    return set(re.findall(r'^failoverd_problem\{.*\bcode="(\w+)".*\} 1$', get(node, "/metrics"), re.M))


def wait_named(node, *codes):
    for codes_in in (codes_in_status, codes_in_plugin, codes_in_metrics):
        wait_for("%s in %s" % (codes, codes_in.__name__), lambda read=codes_in: read(node) >= set(codes), poll=POLL)


def wait_quiet(node):
    def metrics_are_quiet():
        return re.findall(r"^failoverd_problems\{.*\} (\d+)$", get(node, "/metrics"), re.M) == ["0", "0", "0"]

    def is_well():
        said = node.ctl("status", check=False)
        if "failoverctl lost" in said:  # some incidents cost transactions
            node.ctl("lost", SERVICE, "--acknowledge", check=False)
        return "All is well" in said

    wait_for("all to be well", is_well, poll=POLL)
    for mode in MODES:
        wait_for(mode + " to be OK", lambda m=mode: node.ctl("check", m, check=False).startswith("FAILOVERD OK"),
                 poll=POLL)
    wait_for("the metrics to be quiet", metrics_are_quiet, poll=POLL)


@contextlib.contextmanager
def added(path, before="", after=""):
    """With more lines in a file."""
    original = Path(path).read_text()
    Path(path).write_text(before + original + after)
    yield
    Path(path).write_text(original)


def wait_commits_wait(master, cause):
    """The master is not writable for clients, but still counts as a server that may write."""
    def entry():
        nodes = json.loads(get(master, "/v1/status"))["services"][0]["nodes"]
        return next(node for node in nodes if node["node"] == master.name)

    found = wait_for("the cause", lambda: (e := entry()).get("commits_wait_for") == cause and e, poll=POLL)
    equal((found["writable"], found["may_write"]), (False, True))
    metrics = get(master, "/metrics")
    check(re.search(r'^failoverd_commits_waiting\{.*cause="%s"\} 1$' % cause, metrics, re.M), metrics)
    check(re.search(r"^failoverd_database_writable\{.*\} 0$", metrics, re.M), metrics)
    check(re.search(r" master .* commits wait$", master.ctl("status", check=False), re.M), "the table")
    run(*master.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001/primary"))


def table(incidents):
    """Decorates a test that runs for each pair of an incident and the codes that it must raise."""
    return pytest.mark.parametrize("incident, codes", incidents, ids=lambda value: getattr(value, "__name__", ""))


def live_through(lab, incident, codes, record_property):
    master, standby = lab.wait_whole()
    wait_quiet(master)
    with contextlib.contextmanager(incident)(lab, master, standby) as asked:
        asked, began = asked or master, now()
        wait_named(asked, *codes.split())
        seconds = now() - began
        check("All is well" not in asked.ctl("status", check=False), "status says that all is well")
    wait_quiet(asked)
    record_property("named_after_seconds", round(seconds, 1))
    print("\n    %-45s%5.1f s  %s" % (incident.__name__, seconds, codes), end=" ")
    check(seconds <= NAMED_WITHIN * (4 if codes in OF_SETTINGS else 1), "named after %.1f s" % seconds)
