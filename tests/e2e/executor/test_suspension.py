"""When the executor refuses to begin or to continue a suspension: rules S1 to S5 of docs/design/gate.md."""
import socket

import pytest

from agents import clock
from executor.host import LONG_DEMOTE_HARD, LONG_TTL, catch_up, heard, ready_agent, status
from executor.machine import process_start
from expect import LIMIT, Failure, check, equal, kill_pids, run, wait_for

pytestmark = pytest.mark.needs("nftables")

EPOCH = 5
HOLD_ENDS_IN = LONG_TTL // 2 * 10 ** 6


def say_hold(engine, epoch, demote_at, suspend_for=HOLD_ENDS_IN, **fields):
    """Leaves the agent the shortest time to freeze the database. Returns whether the hold is accepted."""
    close_by = demote_at + LONG_DEMOTE_HARD * 10 ** 6
    engine.say(type="hold", service="orders", epoch=epoch, incarnation=77, demote_at=demote_at, close_by=close_by,
               valid_until=close_by, suspend_until=demote_at + suspend_for, **fields)
    return bool(heard(engine, "ack"))


def run_out(host, freezes):
    """Returns the engine and the agent of a primary whose hold has run out."""
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = host.accept("agent")
    agent.hear("hello")
    agent.say(type="hello", protocol=1, agent="test", pid=agent.pid, suspends=True)
    pid = host.spawn_postmaster()
    for demote_in in 0.1, 1, 4, 16:  # a slow machine gets a longer hold
        demote_at = clock() + int(demote_in * 1e6)
        # Said in advance, so that it cannot be late. The answer for another hold proves nothing.
        agent.say(type="suspended", demote_at=demote_at if freezes else demote_at - 1)
        status(agent, pid=pid, start=process_start(pid))
        engine.hear("status")
        if say_hold(engine, EPOCH, demote_at):
            host.wait_logged("suspending the service")
            return engine, agent
    raise Failure("no hold is accepted")


def is_suspended(host):
    return "gate_stops_members" in (host.dir / "run/orders.hold").read_text()


def suspend(host):
    engine, agent = run_out(host, freezes=True)
    wait_for("the suspension", lambda: is_suspended(host))
    return engine, agent


def finish_release(host, engine, agent):
    kill_pids(host.cluster())
    status(agent, state="down", role="none", writable=False)
    engine.hear("closed", epoch=EPOCH, ok=True)


def test_a_database_that_is_not_frozen_in_time_is_released(host):
    engine, agent = run_out(host, freezes=False)
    wait_for("the decision", lambda: host.logged("the suspension ends") or is_suspended(host))
    check(host.logged("the suspension ends"), "it counts as suspended")
    host.wait_logged("the suspension ends: the agent has not frozen the database in time")
    check(not say_hold(engine, EPOCH, clock() + HOLD_ENDS_IN), "a renewal has stopped the release")
    finish_release(host, engine, agent)


@pytest.mark.parametrize("fields", [{}, {"resumes": EPOCH + 2}], ids=["new", "resuming_another"])
def test_a_hold_that_does_not_follow_the_suspended_one_ends_the_suspension(host, fields):
    engine, agent = suspend(host)
    check(not say_hold(engine, EPOCH + 4, clock() + HOLD_ENDS_IN, **fields), "the hold is accepted")
    host.wait_logged("the suspension ends: another node may have had the lease")
    finish_release(host, engine, agent)
    check(not say_hold(engine, EPOCH + 4, clock() + HOLD_ENDS_IN, resumes=EPOCH), "an ended suspension continues")
    host.wait_logged("the suspension that it continues has ended")


def test_an_older_hold_is_refused_and_the_next_one_continues(host):
    engine, agent = suspend(host)
    check(not say_hold(engine, EPOCH - 1, clock() + HOLD_ENDS_IN), "an older hold is accepted")
    check(say_hold(engine, EPOCH + 4, clock() + HOLD_ENDS_IN, resumes=EPOCH), "the next hold is refused")
    agent.hear("hold", epoch=EPOCH + 4)
    equal(agent.take("run"), [], "the steps of the agent")


def test_the_gate_stays_closed_to_everybody_until_a_valid_hold_comes(host):
    engine, _ = suspend(host)
    catch_up(engine)
    rules = run("nft", "list", "ruleset")
    check("54329" in rules and "expires" not in rules and "127.0.0.2" not in rules, rules)
    say_hold(engine, EPOCH, clock())
    check(say_hold(engine, EPOCH, clock() + HOLD_ENDS_IN), "an expired hold has ended the suspension")
    check("expires" in run("nft", "list", "ruleset"), "the gate stays closed")


def test_a_suspension_ends_with_its_engine(host):
    engine, agent = suspend(host)
    kill_pids([engine.pid])
    engine = host.accept("engine")
    check(not say_hold(engine, EPOCH, clock() + HOLD_ENDS_IN), "the next engine has continued it")
    finish_release(host, engine, agent)


@pytest.mark.quick
def test_a_suspension_ends_with_its_agent(host):
    engine, agent = suspend(host)
    kill_pids([agent.pid])
    host.wait_logged("the suspension ends: the gate, the agent or the server has failed")
    finish_release(host, engine, ready_agent(host))


@pytest.mark.quick
def test_the_next_executor_lets_no_answer_of_a_suspended_server_reach_a_member(host):
    with socket.create_server(("127.0.0.1", 54329)) as server, \
            socket.create_connection(server.getsockname(), LIMIT, ("127.0.0.2", 0)) as member, \
            server.accept()[0] as backend:
        engine, _ = suspend(host)
        catch_up(engine)
        backend.sendall(b"committed")
        host.process.kill()
        host.process.wait()
        engine = host.start().accept("engine")
        with pytest.raises(ConnectionResetError):
            member.recv(100)
    finish_release(host, engine, ready_agent(host))


def run_out_without_database(host, **fields):
    engine = host.start().accept("engine")
    check(any(say_hold(engine, EPOCH, clock() + int(seconds * 1e6), **fields) for seconds in (0.1, 1, 4, 16)),
          "no hold is accepted")
    host.wait_logged("the lease was not renewed in time")
    return engine


@pytest.mark.quick
def test_a_suspension_ends_at_its_timeout(host):
    run_out_without_database(host, suspend_for=500_000).hear("closed", ok=True)


@pytest.mark.quick
@pytest.mark.parametrize("option", ["gate = off", 'hook after_demote { user = root command = "true" }'],
                         ids=["no_gate", "hook"])
def test_a_service_that_the_gate_cannot_stop_is_not_suspended(host, option):
    host.add_to_service(option)
    engine = run_out_without_database(host)
    check(not host.logged("suspending the service"), "it is suspended")
    engine.hear("closed", ok=True)
