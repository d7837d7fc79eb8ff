"""What the executor has in place at the moment when it goes on. Rules: docs/design/leases.md and gate.md."""
import json
import re
import socket

import pytest

from executor.host import add_address, catch_up, heard, hold, let_run_out, ready_agent, run, status
from executor.machine import VIP, has_address, ip
from expect import LIMIT, check, equal, wait_for
from expect import run as run_program

pytestmark = pytest.mark.needs("nftables")

PORT = 54329
LASTING = 20 * 365 * 86400  # seconds of the hold of a kept master


def begin_promotion(host):
    """Returns when the agent has the step."""
    host.configure(database=True)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent, role="standby", writable=False)
    engine.hear("status")
    hold(engine)
    run(engine, "promote")
    agent.hear("run", step="promote")
    return engine, agent


def promote(host):
    engine, agent = begin_promotion(host)
    agent.say(type="done", id=1, epoch=5, ok=True)
    engine.hear("done", id=1)
    return engine, agent


def test_only_a_valid_hold_of_its_own_epoch_permits_a_step(host):
    """L7, L11 and L12."""
    engine = host.start().accept("engine")
    hold(engine, demote_in=-1)
    check(not heard(engine, "ack"), "an expired hold is accepted")
    hold(engine)
    engine.hear("ack")
    run(engine, "address_add", epoch=6)
    check(not engine.hear("done", id=1)["ok"], "the hold of another epoch has permitted it")
    engine.say(type="release", service="orders", epoch=5)
    hold(engine)
    check(not heard(engine, "ack"), "a released epoch is held again")


def test_the_gate_guards_the_server_before_the_agent_hears_of_its_promotion(host):
    """G2. The step waits, because this agent never says hello."""
    host.configure(database=True)
    engine = host.start().accept("engine")
    hold(engine)
    run(engine, "promote")
    catch_up(engine)
    check(str(PORT) in run_program("nft", "list", "ruleset"), "the gate lacks the port")


def test_a_lasting_hold_that_was_replaced_is_not_adopted(host):
    """K3 and K8, if the file cannot be written."""
    engine = host.start().accept("engine")
    hold(engine, demote_in=LASTING, close_in=LASTING + 1)
    engine.hear("ack")
    (host.dir / "run/orders.hold.new").mkdir()
    hold(engine)
    engine.hear("ack")
    host.process.kill()
    host.process.wait()
    equal(host.start().accept("engine").hear("hello")["holds"], [], "the adopted holds")


def test_a_crash_as_the_promotion_begins_leaves_the_server_guarded(host):
    begin_promotion(host)
    host.process.kill()
    host.process.wait()
    check(str(PORT) in run_program("nft", "list", "ruleset"), "the gate lacks the port")
    check(json.loads((host.dir / "run/orders.hold").read_text())["may_write"], "a successor would leave it running")


def test_the_kernel_gets_no_more_time_than_the_hold_has(host):
    """G1. A renewal that was confirmed late has much less than the TTL left."""
    engine = host.start().accept("engine")
    hold(engine, demote_in=200, close_in=300)
    add_address(engine)
    gates = re.findall(r'"expires": (\d+)', run_program("nft", "-j", "list", "ruleset"))
    check(gates and max(map(int, gates)) < 300, f"the gate stays open for {gates} s")
    lifetime = re.search(re.escape(VIP) + r"/.*?valid_lft (\d+)sec", ip("addr"), re.S)[1]
    check(int(lifetime) < 300, f"the address stays for {lifetime} s")


def test_a_report_from_before_the_promotion_verifies_no_release(host):
    """L7. The address does not wait for the database."""
    engine, agent = promote(host)
    add_address(engine)
    status(agent, role="standby", writable=False)
    engine.hear("status")
    let_run_out(engine)
    host.wait_logged("releasing the service")
    equal(heard(engine, "closed"), [], "the releases")
    check(not has_address(), "the address has stayed")
    hold(engine)
    check(not heard(engine, "ack"), "a late renewal has stopped the release")
    status(agent, state="down", role="none", writable=False)
    engine.hear("closed", ok=True)


def test_gate_and_deadline_stay_until_server_and_sockets_are_gone(host):
    """G2 and G3, with an engine that gives the lease back too early."""
    engine, agent = promote(host)
    with socket.create_server(("", PORT)) as server, socket.create_connection(("10.99.0.1", PORT), LIMIT), \
            server.accept()[0] as backend:
        engine.say(type="release", service="orders", epoch=5)
        catch_up(engine)
        check(str(PORT) in run_program("nft", "list", "ruleset"), "the gate has gone before the server")
        status(agent, state="down", role="none", writable=False)
        engine.hear("closed", ok=True)
        with pytest.raises(ConnectionError):
            backend.sendall(b"committed")


@pytest.mark.quick
def test_no_hook_of_a_promotion_begins_after_the_hold(host):
    """L11. The first hook ends during the release, which stays open because the agent says nothing."""
    host.configure(database=True)
    host.add_to_service(f"""
        hook first {{ on = after_promote user = root timeout = 5min
                      command = "cd {host.dir}; touch begun; until test -e go; do sleep 0.05; done" }}
        hook second {{ on = after_promote user = root command = "touch {host.dir}/second" }}""")
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    hold(engine)
    run(engine, "after_promote")
    wait_for("the first hook", (host.dir / "begun").exists)
    let_run_out(engine)
    agent.hear("run", step="demote")
    (host.dir / "go").touch()
    engine.hear("done", id=1)
    check(not (host.dir / "second").exists(), "the second hook has run")
    status(agent, state="down", role="none", writable=False)
    engine.hear("closed", ok=True)


@pytest.mark.quick
def test_a_hook_that_must_succeed_fails_its_step(host):
    host.add_to_service('hook before_promote { user = root must_succeed = true command = "exit 1" }')
    engine = host.start().accept("engine")
    hold(engine)
    run(engine, "before_promote")
    check(not engine.hear("done", id=1)["ok"], "the promotion would go on")


@pytest.mark.quick
def test_after_demote_runs_without_an_order_from_the_engine(host):
    """Without a database, it may be all that stops the service."""
    host.add_to_service('hook after_demote { user = root command = "true" }')
    engine = host.start().accept("engine")
    let_run_out(engine)
    engine.hear("hooked", on="after_demote")
