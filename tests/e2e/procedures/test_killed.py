"""Each procedure is killed before and after each of its steps, and is repeated. A new one gets this test unasked."""

import signal

import pytest

from expect import wait_for
from harness.trees import ROOT
from procedures.commands import Command, acts_of, acts_since, all_commands, record_of, service_in, status_of
from procedures.situations import LOCAL_TESTS, SITUATIONS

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


@pytest.mark.quick
def test_each_procedure_is_covered(build):
    assert set(SITUATIONS) <= set(all_commands(build))
    for command in all_commands(build, "local"):
        assert command in LOCAL_TESTS, "name the test that kills it at each step"
        path, _, name = LOCAL_TESTS[command].partition("::")
        assert "def %s(" % name in (ROOT / path).read_text(), command
