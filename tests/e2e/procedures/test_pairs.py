"""Each procedure is held open while every other one, itself and a switchover are ordered on each node."""

import itertools
import signal
from pathlib import Path

import pytest

from expect import wait_for
from harness.selection import databases
from lab import SERVICE
from procedures.commands import Command, acts_of, acts_since, all_commands, hold, post, record_of, service_of
from procedures.situations import LONG_LEASE, Pair
from synclab import configure

REFUSED = 4
SWITCHOVER = "switchover " + SERVICE
# Whatever else runs, these would be refused, and say so first.
OWN_REASONS = ("already done", "has no master", "its database is open")


def seconds(lab):
    return itertools.product([*all_commands(lab.build), SWITCHOVER], lab.databases())


def expect_refusal(node, command, *names):
    said = Command(node, command).expect(REFUSED).said
    assert all(name in said for name in names) or any(reason in said for reason in OWN_REASONS), (command, said)


def state_of(lab):
    service = service_of(lab.db1)
    return (acts_of(lab), [node.postmaster() for node in lab.databases()], service["epoch"], service["paused"],
            [(record["node"], record["revision"]) for record in service["procedures"]])


def is_harmless(first, second):
    """On different nodes. Each of two restarts waits for its own server only."""
    return first == second == "restart " + SERVICE


@pytest.mark.long
def test_the_second_is_refused_or_joins_and_the_first_is_undisturbed(situation, command):
    here, lab = situation.begin(command), situation.lab
    first = hold(here, command)
    record = record_of(here)
    for node in lab.nodes.values():
        wait_for("the record to spread", lambda: record_of(here, node) == record, poll=0.05)
    before, followers = state_of(lab), []
    for second, node in seconds(lab):
        if second == command and (node is here or record["anywhere"]):
            followers.append(Command(node, second).wait_to_say("joining"))
        elif node is not here and is_harmless(command, second):
            acts = acts_of(lab)
            Command(node, second).expect(0)
            assert acts_since(lab, acts)[lab.databases().index(here)] == 0 and record_of(here) == record
            wait_for("its end to spread", lambda: record_of(node, lab.db1)["state"] == "ended", poll=0.05)
            before = state_of(lab)
        else:
            expect_refusal(node, second, '"%s"' % command, "ordered by " + record["ordered_by"])
        assert state_of(lab) == before, (second, node.name)
    acts = acts_of(lab)
    for each in first.send(signal.SIGCONT), *followers:
        each.expect(0)
    assert followers and max(acts_since(lab, acts)) <= 1
    situation.end()


@pytest.mark.long
@pytest.mark.spoils_lab
@pytest.mark.parametrize("situation_class", [Pair])
@databases("postgres")
def test_no_procedure_begins_during_a_switchover(situation):
    lab = situation.lab
    begun, go = Path(lab.db1.socket_dir, "begun"), Path(lab.db1.socket_dir, "go")
    configure(lab, [LONG_LEASE, "replication = sync",
                    'hook "before_demote" { command = "touch %s; until [ -e %s ]; do sleep 0.1; done"'
                    '  user = postgres  timeout = 300s }' % (begun, go)])
    situation.begin(SWITCHOVER)
    first = Command(lab.witness, SWITCHOVER + " --timeout 300s")
    wait_for("the hook", begun.exists)
    for node in lab.databases():
        wait_for("its author", lambda: (service_of(node)["order"] or {}).get("ordered_by"), poll=0.05)
    before = state_of(lab)
    for second, node in seconds(lab):
        if second != SWITCHOVER:
            expect_refusal(node, second, "a switchover, ordered by local user root")
    status, body = post(lab.db1, "switchover")
    assert status == 409 and "a switchover, ordered by" in body["error"], body
    assert state_of(lab) == before
    go.touch()
    first.expect(0)
    situation.master = situation.standby
    situation.end()
