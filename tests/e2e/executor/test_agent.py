"""The executor passes steps to an agent, and replaces one that fails."""
import ctypes
import os
import pathlib
import pwd
import signal
import subprocess
import time

import pytest

from agents import clock
from executor.host import catch_up, hold, pass_instant, paused, ready_agent, run, status
from executor.machine import process_start, process_state, status_field
from expect import check, now, wait_for

HELLO_LIMIT_USEC = 3000000
PATROLS_USEC = 1000000  # the executor has looked at its agents twice by then
PTRACE_CONT, PTRACE_DETACH, PTRACE_SEIZE, PTRACE_O_TRACEEXIT, PTRACE_EVENT_EXIT = 7, 17, 0x4206, 0x40, 6


@pytest.fixture
def host(host):
    host.configure(database=True, vip=False)
    return host


def test_steps_are_passed_on_and_answered_once(host):
    engine = host.start().accept("engine")
    run(engine, "position", number=1)  # before there is an agent
    agent = ready_agent(host)
    step = agent.hear("run", id=1)
    check(step["step"] == "position" and step["epoch"] == 5, step)
    agent.say(type="done", id=1, epoch=5, ok=True, error="", took_usec=7, timeline=3, lsn=2**40)
    done = engine.hear("done", id=1)
    check((done["service"], done["timeline"], done["lsn"]) == ("orders", 3, 2**40), done)
    agent.say(type="done", id=1, epoch=5, ok=True, error="")
    status(agent)
    engine.hear("status")
    check(not engine.take("done"), "it is answered twice")
    run(engine, "follow", number=2, primary={"name": "db2", "address": "127.0.0.2", "port": 1})
    check(agent.hear("run", id=2)["args"]["primary"]["name"] == "db2", "arguments are passed on")
    os.kill(agent.pid, signal.SIGKILL)
    check("agent ended" in engine.hear("done", id=2)["error"], "the agent ended")


def test_only_an_agent_that_has_a_request_is_told_of_its_withdrawal(host):
    """Each new engine withdraws what its predecessor may have asked. An agent of 1.1 warns of that message."""
    def told(agent, number):
        run(engine, "position", number=number)
        agent.hear("run", id=number)
        return [message.get("request") for message in agent.take("upgrade")]

    engine = host.start().accept("engine")
    agent = ready_agent(host)
    engine.say(type="upgrade", service="orders")
    assert told(agent, 1) == []
    engine.say(type="upgrade", service="orders", request={"id": 7})
    os.kill(agent.pid, signal.SIGKILL)
    engine.hear("done", id=1)
    agent = ready_agent(host)
    engine.say(type="upgrade", service="orders")
    assert told(agent, 2) == [{"id": 7}, None]
    os.kill(agent.pid, signal.SIGKILL)
    engine.hear("done", id=2)
    assert told(ready_agent(host), 3) == []


def test_a_step_without_an_agent_ends_at_its_deadline(host):
    host.agent.write_text("#!/bin/sh\nexec sleep 1000\n")
    engine = host.start().accept("engine")
    run(engine, "position", number=1, within=4)
    done = engine.hear("done", id=1)
    check(done["error"] == "the agent is not running", done)


def test_a_step_for_an_agent_that_talks_nonsense_is_for_the_next_one(host):
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    with paused(host, engine):
        agent.connection.sendall(b"nonsense\n")
        agent.wait_forwarded()  # so that the nonsense is read first
        run(engine, "position", number=1)
    ready_agent(host).hear("run", id=1)


def test_a_stopped_agent_is_replaced_and_told_the_hold(host):
    host.configure(database=True, vip=False, ttl=9)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")  # so its hello has arrived
    _, close_by = hold(engine)
    agent.hear("hold")
    agent.say(type="ack", epoch=5, close_by=close_by, ok=True)
    os.kill(agent.pid, signal.SIGSTOP)
    wait_for("its end", lambda: hold(engine) and not process_state(agent.pid), poll=0.3)
    host.wait_logged("it did not acknowledge a hold")
    second = host.accept("agent")
    second.hear("hello")
    check(second.hear("hold")["epoch"] == 5, "it is told the hold before it is ready")


def test_an_agent_whose_end_is_reported_late_is_not_blamed_for_its_start(host):
    """Its socket closes a moment before it has ended. A tracer widens that gap."""
    host.agent.write_text(host.agent.read_text().replace("exec ", "") + "exec sleep 1000 <&- >&-\n")
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    pass_instant(clock() + HELLO_LIMIT_USEC)
    ptrace, shell = ctypes.CDLL(None).ptrace, int(status_field(agent.pid, "PPid"))
    check(ptrace(PTRACE_SEIZE, shell, None, ctypes.c_long(PTRACE_O_TRACEEXIT)) == 0, "it cannot be traced")
    os.kill(agent.pid, signal.SIGKILL)
    while os.waitpid(shell, 0)[1] >> 16 != PTRACE_EVENT_EXIT:
        ptrace(PTRACE_CONT, shell, None, None)
    pass_instant(clock() + PATROLS_USEC)
    ptrace(PTRACE_DETACH, shell, None, None)
    check(not host.logged("it did not become ready"), "it had been ready")
    host.wait_logged("the agent of orders has ended")


def test_a_starting_agent_has_all_of_its_time_under_a_short_lease(host):
    """Its replacement would start no faster, so the service would never have an agent again."""
    host.configure(database=True, vip=False, ttl=3)
    host.agent.write_text("#!/bin/sh\nexec sleep 1000\n")
    engine = host.start().accept("engine")
    wait_for("its replacement", lambda: hold(engine) and host.logged("replacing the agent"), poll=0.3)
    check(host.logged("it did not become ready"), "it was killed before the time for its start was up")


def test_an_agent_that_cannot_live_makes_its_database_unhealthy(host):
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent, pid=os.getpid(), start=process_start(os.getpid()))
    check(engine.hear("status")["healthy"], "it works")
    working = host.agent.read_text()
    host.agent.write_text("#!/bin/sh\nexit 3\n")
    os.kill(agent.pid, signal.SIGKILL)
    told = engine.hear("status")
    check(not told["healthy"] and "5 times in a row" in told["reason"] and "exit status 3" in told["reason"], told)
    check(told["state"] == "running" and told["writable"], "the rest is as it was when somebody looked last")
    os.kill(engine.pid, signal.SIGKILL)
    engine = host.accept("engine")
    check(not engine.hear("status")["healthy"], "a new engine knows it")
    host.agent.write_text(working)
    status(ready_agent(host))
    engine.hear("status", healthy=True)


def test_a_promotion_does_not_wait_for_an_agent_that_cannot_live(host):
    """Another node can take over."""
    host.agent.write_text("#!/bin/sh\nexit 3\n")
    engine = host.start().accept("engine")
    hold(engine)
    engine.hear("ack")
    run(engine, "promote")
    done = engine.hear("done", id=1)
    check(not done["ok"] and "times in a row" in done["error"] and "exit status 3" in done["error"], done)


EXITING = """#!/usr/bin/python3 -IS
import json, os, signal, socket
link = socket.socket(fileno=0)
link.shutdown(socket.SHUT_RD)
print(json.dumps({"type": "hello", "protocol": 1}), flush=True)
print(json.dumps({"type": "status", "state": "down", "pid": os.getpid()}), flush=True)
signal.pause()
"""


def test_a_message_to_an_exiting_agent_does_not_hide_how_it_ended(host):
    """This one prolongs the moment in which a send fails, but its end has not been seen yet."""
    host.agent.write_text(EXITING)
    engine = host.start().accept("engine")
    pid = engine.hear("status")["pid"]
    hold(engine)
    engine.hear("ack")
    check(not host.logged("replacing the agent"), "it is blamed for not reading")
    os.kill(pid, signal.SIGTERM)
    host.wait_logged("has ended (killed by signal 15")


def test_an_agent_that_says_nothing_is_told_apart_from_one_that_crashes(host):
    host.agent.write_text("#!/bin/sh\necho Hello, world\nsleep 9\n")
    engine = host.start().accept("engine")
    told = engine.hear("status")
    check("killed by failoverd because it sent an invalid message" in told["reason"], told)


def test_a_crash_is_seen_without_an_agent(host):
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    with subprocess.Popen(["sleep", "60"]) as server:
        status(agent, pid=server.pid, start=process_start(server.pid))
        engine.hear("status")
        host.agent.write_text("#!/bin/sh\nexit 3\n")
        os.kill(agent.pid, signal.SIGKILL)
        check(engine.hear("status")["state"] == "running", "the server is alive")
        server.kill()
    told = engine.hear("status", state="crashed")
    check(not told["writable"], told)


def test_an_agent_that_cannot_live_is_started_less_and_less_often(host):
    starts = host.dir / "starts"
    starts.touch()
    starts.chmod(0o666)
    host.agent.write_text(f"#!/bin/sh\ncat /proc/uptime >>{starts}\n")

    def times():
        return [float(line.split()[0]) for line in starts.read_text().splitlines()]
    host.start().accept("engine")
    wait_for("ten starts", lambda: len(times()) >= 10, poll=0.1)
    end = times()[9] + 3
    wait_for("three of its earlier pauses to pass", lambda: time.clock_gettime(time.CLOCK_BOOTTIME) > end, poll=0.1)
    check(sum(start < end for start in times()) == 10, f"it is not patient: {times()}")


def test_an_agent_that_ends_for_ever_is_told_less_and_less_often(host):
    """Also one that works for two seconds each time."""
    engine = host.start().accept("engine")
    for _ in range(4):
        agent = ready_agent(host)
        pass_instant(clock() + 2_100_000)
        status(agent)
        engine.hear("status")
        os.kill(agent.pid, signal.SIGKILL)
    host.wait_logged("4 failures in a row")
    host.accept("agent")
    told = [line for line in host.log.read_text().split("\n") if "the agent of orders has ended" in line]
    check(len(told) == 3 and "4 failures in a row" in told[-1], told)


def test_a_silent_agent_is_replaced(host):
    host.configure(database=True, vip=False, health_interval="500ms")
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    engine.hear("hello")
    second = host.accept("agent")
    check(second.pid != agent.pid, "another one")
    host.wait_logged("it has not sent a status in time")


def test_a_paused_executor_does_not_blame_its_agent(host):
    host.configure(database=True, vip=False, health_interval="500ms")
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    with paused(host):
        end = now() + 3.5
        wait_for("more than five intervals to pass", lambda: status(agent) or now() > end, poll=0.2)
    catch_up(engine)
    check(process_state(agent.pid), "the agent lives")
    check(not host.logged("replacing the agent"), "nobody thought otherwise")


def test_an_agent_gets_its_configuration_and_user(host):
    host.start().accept("engine")
    agent = host.accept("agent")
    hello = agent.hear("hello")
    check(hello["config"]["data_dir"] == str(host.data), hello)
    check([m["name"] for m in hello["members"]] == ["db1", "db2"], hello)
    check(hello["state_dir"] == f"{host.dir}/data/agents/orders", hello)
    postgres = pwd.getpwnam("postgres")
    state = os.stat(hello["state_dir"])
    check((state.st_uid, state.st_mode & 0o777) == (postgres.pw_uid, 0o700), "state directory")
    check(status_field(agent.pid, "Uid") == str(postgres.pw_uid), "user")
    check(int(status_field(agent.pid, "CapEff"), 16) == 0, "no privileges")
    environment = pathlib.Path(f"/proc/{agent.pid}/environ").read_bytes()
    check(f"HOME={postgres.pw_dir}".encode() in environment.split(b"\0"), "home")
