"""Each procedure is killed before and after each of its steps, and is repeated. A new one gets this test unasked."""

import itertools
import os
import signal

import pytest

from expect import wait_for
from harness.selection import databases
from harness.trees import ROOT
from lab import SERVICE, Lab
from pairlab import exit_of
from postgres.settingslab import SettingsLab
from procedures.commands import (LIMIT, Command, acts_of, acts_since, all_commands, hold, problems_of, record_of,
                                 service_in, status_of)
from procedures.situations import LOCAL_TESTS, SITUATIONS, Pair, Upgrade

REFUSED = 4
DONE_AGAIN = ["restart orders"]  # if it has ended before the repetition, because a setting may have changed since


def after_the_kill(node, command, former):
    """Returns whether there is something to repeat, once the member has noticed the death of the command."""
    def noticed():
        status = status_of(node)
        record = next((r for r in service_in(status)["procedures"] if r["node"] == node.name), {})
        return not record.get("attended") and (status, record)

    status, record = wait_for("the command's lock to be free", noticed, poll=0.05)
    if record.get("began_ms") == former.get("began_ms"):
        return True  # it has changed nothing
    if record["state"] == "ended":
        assert record["end"]["exit"] == 0, record
        return "unseen_ms" in record  # otherwise it had nothing left to do but exit
    told = [p for p in status["problem_details"] if p["code"] == "procedure_" + record["state"]]
    assert len(told) == 1 and '"%s"' % command in told[0]["text"], status["problem_details"]
    assert record["state"] == "running" or '"failoverctl %s"' % command in told[0]["advice"], told
    return True


@pytest.mark.long
@pytest.mark.parametrize("side", ["before", "after"])
def test_it_comes_to_the_same_end(situation, command, side):
    acts = {}
    for number in situation.changes:
        node = situation.begin(command)
        before, former = acts_of(situation.lab), record_of(node)
        first = Command(node, command, side, number)
        is_killed = first.wait() == -signal.SIGKILL
        print("---- %s change %d\n%s" % (side, number, first.said))
        said = ""
        if not is_killed:
            first.expect(0)
        elif after_the_kill(node, command, former):
            said = Command(node, command).expect(0).said
            print(said)
        acts[number] = acts_since(situation.lab, before)
        if command in DONE_AGAIN and said and "joining" not in said and "continuing" not in said:
            acts[number] = [min(n, 1) for n in acts[number]]
        situation.end()
        if not is_killed:
            break
    assert len(acts) > 2, "the shim has missed the changes"
    assert situation.may_act_again or all(some == acts[number] for some in acts.values()), acts


def moments():
    return ((side, number) for number in itertools.count(1) for side in ("before", "after"))


def kill_and_repeat(node, command, moment):
    """Returns whether the command has come to that moment."""
    first = Command(node, command, *moment)
    is_killed = first.wait() == -signal.SIGKILL
    print("---- %s, %s change %d\n%s" % (command, *moment, first.said))
    (Command(node, command) if is_killed else first).expect(0)
    return is_killed


@pytest.mark.long
@pytest.mark.spoils_lab
@pytest.mark.parametrize("leave, situation_class", [("drain", Pair), ("maintenance begin", Pair)])
@databases("postgres")
def test_a_node_is_emptied_and_given_back(situation, leave):
    for moment in moments():
        node = situation.begin(leave)
        is_killed = kill_and_repeat(node, leave, moment)
        assert situation.standby.is_primary() and not node.has_address()
        if leave != "drain":
            assert problems_of(node, "maintenance")
            is_killed |= kill_and_repeat(node, "maintenance end", moment)
        situation.master = situation.standby
        situation.end()
        if not is_killed:
            break
    assert moment[1] > 1, "the shim has missed the changes"


@pytest.mark.long
@pytest.mark.spoils_lab
@pytest.mark.parametrize("situation_class", [Pair])
@databases("postgres")
def test_a_running_procedure_refuses_no_drain(situation):
    node = situation.begin("restart %s --all" % SERVICE)
    held = hold(node, "restart %s --all" % SERVICE)
    Command(node, "drain --for-stop").expect(0, "has moved to " + situation.standby.name)
    held.send(signal.SIGKILL).wait()


@pytest.mark.long
@pytest.mark.needs("postgresql-common")
def test_settings_reach_all_nodes(sandbox, build):
    with SettingsLab(build=build) as lab:
        lab.start_pair()
        for size, moment in enumerate(moments(), 11):
            is_killed = kill_and_repeat(lab.witness, "settings %s set work_mem=%dMB" % (SERVICE, size), moment)
            assert [node.sql("SHOW work_mem") for node in lab.databases()] == ["%dMB" % size] * 2
            if not is_killed:
                break
        assert moment[1] > 2, "the shim has missed the changes"


@pytest.mark.long
@pytest.mark.parametrize("situation_class", [Upgrade])
@databases("postgres")
def test_old_files_are_removed(situation):
    command = "upgrade %s --remove-old" % SERVICE
    node = situation.begin(command)
    situation.lab.upgrade(18)
    old = [each.data_of(15) for each in situation.lab.databases()]
    Command(node, command, "after", 1).expect(-signal.SIGKILL)
    assert all(map(os.path.exists, old)), "the first question only measures"
    assert kill_and_repeat(node, command, ("after", 2))
    assert not any(map(os.path.exists, old))
    situation.end()


@pytest.mark.long
@pytest.mark.needs("postgresql-common")
def test_a_secession_is_continued_only_once_it_has_happened(sandbox, build):
    """The service is paused, so it stays without a master unless the command finishes."""
    command = "secede " + SERVICE
    with Lab(build=build) as lab:
        old, new = lab.start_pair().wait_whole()
        old.ctl("pause", SERVICE)
        wait_for("the pause", lambda: service_in(status_of(new))["paused"], poll=0.1)
        old.die()
        lab.witness.die()
        wait_for("the quorum to be missed", lambda: not status_of(new)["raft"]["leader"], LIMIT, 0.2)
        Command(new, command, "before", 2).expect(-signal.SIGKILL, "/v1/secede")
        status, said = exit_of(new, *command.split())
        assert status == REFUSED and "--yes" in said and len(status_of(new)["members"]) == 3, said

        Command(new, command, "after", 2).expect(-signal.SIGKILL, "/v1/secede")
        assert '"failoverctl %s"' % command in problems_of(new, "procedure_unfinished")[0]["advice"]
        for moment in ("before", 1), ("after", 1), ("after", 2), ("before", 3):
            Command(new, command, *moment).expect(-signal.SIGKILL, "continuing")
        Command(new, command).expect(0, "continuing", "Keep the former members off")
        assert new.is_primary() and not problems_of(new, "procedure_")


@pytest.mark.quick
def test_each_procedure_is_covered(build):
    assert set(SITUATIONS) <= set(all_commands(build))
    for command in all_commands(build, "local") + all_commands(build, "none"):
        assert command in LOCAL_TESTS, "name the test that kills it at each step"
        path, _, name = LOCAL_TESTS[command].partition("::")
        assert "def %s(" % name in (ROOT / path).read_text(), command
