"""When the executor runs a fence agent, and believes it: rules F2, F4 and F7 of docs/design/fencing.md."""
import shutil

import pytest

from executor.host import heard, hold, run
from executor.machine import process_state
from expect import check, equal, wait_for

AGENT = """#!/bin/sh
case $(cat) in
*action=metadata) echo '<resource-agent><action name="off"/><action name="status"/></resource-agent>' ;;
*action=off) %s ;;
esac
"""


def start(host, off, name="fence_mock"):
    """Returns the engine of a holder whose device for db2 is a script. @off is its command for powering off."""
    shutil.copy(host.build / "failoverd-fence", host.agent.parent)
    agent = host.dir / name
    agent.write_text(AGENT % off)
    agent.chmod(0o755)
    host.conf.write_text(host.conf.read_text() + f'fence "db2" {{ agent = "{agent}" user = nobody timeout = 300s }}\n')
    engine = host.start().accept("engine")
    hold(engine)
    return engine


@pytest.mark.parametrize("name, off, is_off", [
    pytest.param("fence_mock", "exit 2", False, id="failed"),
    pytest.param("fence_mock", "kill -KILL $$", False, id="killed"),
    pytest.param("fence_virsh", "echo Success: Already OFF", False, id="perhaps_suspended"),
    pytest.param("fence_virsh", "echo Success: Powered OFF", True, id="switched")])
def test_only_a_confirmation_counts_as_off(host, name, off, is_off):
    engine = start(host, off, name)
    run(engine, "power_off", target="db2")
    done = engine.hear("done", id=1)
    equal(done["ok"], is_off, done)


def test_an_attempt_ends_with_its_hold(host):
    """Otherwise it could power off the next master."""
    note = host.dir / "pid"
    note.touch()
    note.chmod(0o666)
    engine = start(host, f"echo $$ >{note}; exec sleep 600")
    run(engine, "power_off", target="db2")
    pid = int(wait_for("the attempt", note.read_text))
    engine.say(type="release", service="orders", epoch=5)
    equal([done["ok"] for done in heard(engine, "done")], [False], "the results")
    wait_for("the agent's end", lambda: not process_state(pid))
    run(engine, "power_off", number=2, target="db2")
    check("lease" in engine.hear("done", id=2)["error"], "an attempt without a hold")
