"""One failoverd node and one serf agent. Between two members, gossip cannot miss anybody."""

import collections

import pytest

from expect import equal, run, wait_for
from gossip.pool import PoolLab, pool_of, query, serf
from harness.labs import shared_lab

pytestmark = [pytest.mark.needs("serf"), pytest.mark.own_lab]

TOLD = """#!/bin/sh
# All variables, a line each, then the input as it came, then an end.
{ env | grep '^SERF_' | sort; echo; cat; printf '\\0'; } >>"$0.log"
[ "$SERF_EVENT" = query ] && printf 'load\\t%s' 0.5
exit 0
"""


class PairLab(PoolLab):
    script = TOLD


@shared_lab
def lab(build):
    with PairLab(build, names=("m1",), n_agents=1) as lab:
        lab.start()
        yield lab


def told(machine, event):
    """What the script was told of @event: (variables, input) each time."""
    with open(machine.script + ".log", encoding="utf-8") as file:
        runs = [run.split("\n\n", 1) for run in file.read().split("\0")[:-1]]
    found = [(dict(line.split("=", 1) for line in variables.split("\n")), text) for variables, text in runs]
    return [(variables, text) for variables, text in found if variables["SERF_EVENT"] == event]


def without_self(runs):
    """Without what differs by the machine, in any order."""
    return sorted((sorted((k, v) for k, v in variables.items() if not k.startswith(("SERF_SELF", "SERF_TAG"))),
                   text) for variables, text in runs)


def members_of(runs):
    """Each member's line, however they were put together; tags have no order."""
    lines = [line.split("\t") for _, text in runs for line in text.split("\n") if line]
    return collections.Counter((name, address, role, tuple(sorted(tags.split(","))))
                               for name, address, role, tags in lines)


def ask_for_load(asker, client, *payload):
    equal(query(asker, client, ["m1", "s1"], "load", *payload), {"m1": "load\t0.5", "s1": "load\t0.5"})


def wait_told_of_both(lab, event):
    for machine in lab.everybody():
        wait_for("%s of both on %s" % (event, machine.name),
                 lambda m=machine: {line[0] for line in members_of(told(m, event))} == {"m1", "s1"}, poll=0.1)


@pytest.mark.quick
def test_members_events_and_queries_pass_both_ways(lab):
    ours, theirs = lab.everybody()
    for machine in ours, theirs:
        equal(pool_of(machine), {"m1": (ours.address + ":7946", "alive", {"role": "db", "rack": "m1"}),
                                 "s1": (theirs.address + ":7946", "alive", {"role": "web", "rack": "s1"})})
        # The periodic exchange of states would deliver an event that was never gossiped.
        run("ip", "netns", "exec", machine.name, "nft", "add table ip wall; add chain ip wall in "
            "{ type filter hook input priority 0; }; add rule ip wall in tcp dport 7946 reject")
    ours.ctl("event", "--no-coalesce", "deploy", "ours")
    serf(theirs, "event", "-coalesce=false", "deploy", "theirs")
    for machine in ours, theirs:
        wait_for("both events on " + machine.name,
                 lambda m=machine: sorted(text for _, text in told(m, "user")) == ["ours\n", "theirs\n"])
    ask_for_load(ours, "failoverctl")
    ask_for_load(theirs, "serf")


def test_a_script_is_told_the_same_by_serf(lab):
    ours, theirs = lab.stores[0], lab.agents[0]
    wait_told_of_both(lab, "member-join")  # an update in the same batch would replace the join
    for machine in (ours, theirs):
        serf(machine, "tags", "-set", "role=app", "-set", "data-center.1=a b", "-delete", "rack")
    serf(theirs, "event", "-coalesce=false", "deploy", "v1 \\ \t \"x\" $HOME")
    serf(ours, "event", "many", "first")
    serf(ours, "event", "-coalesce=false", "empty")
    wait_for("serf's clock to pass that of the first event",
             lambda: any(variables["SERF_USER_EVENT"] == "empty" for variables, _ in told(theirs, "user")))
    serf(theirs, "event", "many", "second")
    for asker in (ours, theirs):
        ask_for_load(asker, "serf", "now")

    def lasting(machine, event):
        """The second event of a name replaces the first only if it arrives within a second."""
        return [(variables, text) for variables, text in told(machine, event) if text != "first\n"]

    for event, count in ("user", 3), ("query", 2):
        wait_for("each " + event, lambda e=event, n=count: all(len(lasting(m, e)) == n for m in (ours, theirs)))
        equal(without_self(lasting(ours, event)), without_self(lasting(theirs, event)), event)
    wait_told_of_both(lab, "member-update")
    for event in ("member-join", "member-update"):
        equal(set(members_of(told(ours, event))), set(members_of(told(theirs, event))), event)
    variables = [{k: v for k, v in told(m, "query")[-1][0].items() if k != "SERF_QUERY_LTIME"}
                 for m in (ours, theirs)]
    equal({**variables[0], "SERF_SELF_NAME": theirs.name}, variables[1], "what they are told of themselves")
