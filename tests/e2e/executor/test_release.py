"""The executor releases a service whose hold is not renewed."""
import os
import signal

import pytest

from agents import clock
from executor.host import (add_address, agent_of_primary, catch_up, heard, hold, let_run_out, pass_instant, paused,
                           ready_agent, run, status)
from executor.machine import VIP, addresses, has_address, ip, process_start
from expect import LIMIT, check, equal, wait_for


@pytest.mark.timing
def test_without_a_renewal_the_address_goes_before_the_lease_ends(host):
    host.configure(ttl=3)
    engine = host.start().accept("engine")
    demote_at, close_by = hold(engine, demote_in=0.4, close_in=1.2)
    engine.hear("ack")
    add_address(engine)
    os.kill(engine.pid, signal.SIGSTOP)  # the engine need not live for it
    wait_for("the address is gone", lambda: not has_address())
    gone = clock()
    check(demote_at <= gone < close_by, f"gone {(gone - demote_at) / 1000} ms after demote_at")
    os.kill(engine.pid, signal.SIGCONT)
    closed = engine.hear("closed", epoch=5)
    check(closed["ok"], closed)
    hold(engine)
    check(not heard(engine, "ack"), "it is refused")
    hold(engine, epoch=6)
    engine.hear("ack", epoch=6)


@pytest.mark.quick
def test_the_agent_closes_the_database_in_good_order(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    check(engine.hear("status")["state"] == "running", "the status is relayed")
    demote_at = let_run_out(engine)
    agent.hear("hold", demote_at=demote_at)
    agent.say(type="ack", epoch=5, close_by=2**60, ok=True)
    demote = agent.hear("run", step="demote")
    check(demote_at <= clock(), "not before demote_at")
    check(demote["args"]["mode"] == "fast", "in good order")
    agent.say(type="done", id=demote["id"], epoch=5, ok=True, error="", took_usec=1)
    check(engine.hear("closed")["ok"], "closed")
    agent.hear("release", epoch=5)


@pytest.mark.quick
def test_a_demotion_that_the_release_overtakes_has_not_failed(host):
    """The engine would raise the alarm that writes may not have stopped."""
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    hold(engine)
    engine.hear("ack")
    run(engine, "demote", mode="fast")
    agent.hear("run", id=1)
    let_run_out(engine)
    second = agent.hear("run", step="demote")
    agent.say(type="done", id=1, epoch=5, ok=False, error="cancelled", took_usec=1)
    agent.say(type="done", id=second["id"], epoch=5, ok=True, error="", took_usec=1)
    check(engine.hear("done", id=1)["ok"], "the database is down, as the engine has asked")


def test_a_standby_is_left_alone_when_a_hold_ends(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent, role="standby", writable=False)
    engine.hear("status")
    let_run_out(engine)
    check(engine.hear("closed")["ok"], "there is nothing to close")
    agent.hear("release")
    check(not agent.take("run"), "it is told to close")


@pytest.mark.timing
def test_a_deaf_agent_does_not_save_the_database(host):
    host.configure(database=True, vip=False, ttl=3)
    engine = host.start().accept("engine")
    agent, _ = agent_of_primary(host, engine)
    _, close_by = hold(engine, demote_in=0.5, close_in=1.2)
    engine.hear("ack")
    # It hears all and does nothing, and so does each of its successors.
    check(agent.hear("run", step="demote")["args"]["mode"] == "fast", "first in good order")
    check(clock() < close_by - 200_000, "before demote_hard begins")
    check(agent.hear("run", step="demote")["args"]["mode"] == "kill", "then not")
    closed = engine.hear("closed")
    check(closed["ok"], closed)
    check(clock() < close_by, "in time")
    check(host.cluster() == [], "all of its processes are gone")


def test_an_agent_that_names_only_a_number_means_the_process_that_has_it(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    agent.say(type="status", state="running", role="primary", writable=True, healthy=True,
              postmaster=host.spawn_postmaster())
    engine.hear("status")
    let_run_out(engine, by_force=True)
    check(engine.hear("closed")["ok"], "it is proved that it has ended")
    check(host.cluster() == [], "all of its processes are gone")


@pytest.mark.timing
def test_a_dead_agent_does_not_save_the_database(host):
    host.configure(database=True, vip=False, ttl=3)
    engine = host.start().accept("engine")
    agent, _ = agent_of_primary(host, engine, n_children=20)
    host.agent.write_text("#!/bin/sh\nexit 1\n")
    _, close_by = hold(engine, demote_in=0.5, close_in=1.2)
    engine.hear("ack")
    os.kill(agent.pid, signal.SIGKILL)
    closed = engine.hear("closed")
    check(closed["ok"] and clock() < close_by, "closed in time")
    check(host.cluster() == [], "all of its processes are gone")


def test_a_new_agent_that_has_not_seen_the_server_yet_proves_nothing(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent, postmaster = agent_of_primary(host, engine)
    hold(engine)
    engine.hear("ack")
    os.kill(agent.pid, signal.SIGKILL)
    status(ready_agent(host), state="starting", role="none", writable=False, pid=postmaster,
           start=process_start(postmaster))
    engine.hear("status", state="starting")
    let_run_out(engine, by_force=True)
    closed = engine.hear("closed")
    check(closed["ok"] and host.cluster() == [], "released while the database was there")


@pytest.mark.alerts("unverified")
def test_what_cannot_be_closed_is_told_loudly_until_it_is(host):
    engine = host.start().accept("engine")
    # What was there before is somebody else's, and not taken away by us.
    ip("addr", "add", f"{VIP}/32", "dev", "v1")
    try:
        hold(engine)
        run(engine, "address_add")
        check(not engine.hear("done", id=1)["ok"], "it is refused")
        let_run_out(engine, by_force=True)
        closed = engine.hear("closed")
        check(not closed["ok"], closed)
        host.wait_logged("ALARM")
    finally:
        ip("addr", "del", f"{VIP}/32", "dev", "v1")
    check(engine.hear("closed")["ok"], "and once it is proved, that is told, too")


def test_a_promotion_under_way_counts_as_writable(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent, role="standby", writable=False)
    engine.hear("status")
    hold(engine)
    engine.hear("ack")
    run(engine, "promote", number=3)
    agent.hear("run", step="promote")
    status(agent, role="standby", writable=False)
    engine.hear("status")
    let_run_out(engine)
    demote = agent.hear("run", step="demote")
    agent.say(type="done", id=3, epoch=5, ok=False, error="cancelled", took_usec=1)
    check(not engine.hear("done", id=3)["ok"], "the promotion has failed")
    agent.say(type="done", id=demote["id"], epoch=5, ok=True, error="", took_usec=1)
    check(engine.hear("closed")["ok"], "closed")


def test_a_release_disarms_only_what_is_closed(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    hold(engine)
    engine.hear("ack")
    status(agent, state="down", role="none", writable=False)
    engine.hear("status", state="down")
    with paused(host, engine):
        _, close_by = hold(engine, demote_in=1.0, close_in=1.1)
        engine.say(type="release", service="orders", epoch=5)
    agent.hear("release", epoch=5)
    pass_instant(close_by)
    check(not heard(engine, "closed"), "the timer was still armed")
    status(agent)
    engine.hear("status", state="running")
    hold(engine, epoch=6)
    engine.hear("ack", epoch=6)
    engine.say(type="release", service="orders", epoch=6)
    demote = agent.hear("run", step="demote")
    check(demote["epoch"] == 6, "what still serves is closed at once")
    agent.say(type="done", id=demote["id"], epoch=6, ok=True, error="", took_usec=1)
    check(engine.hear("closed", epoch=6)["ok"], "closed")


def test_a_database_whose_processes_nobody_names_is_closed_when_the_machine_goes_down(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    agent.say(type="status", state="running", role="standby", writable=False, healthy=True)
    engine.hear("status")
    host.process.send_signal(signal.SIGPWR)
    demote = agent.hear("run", step="demote")
    check(host.process.poll() is None, "it is waited for")
    agent.say(type="done", id=demote["id"], epoch=demote["epoch"], ok=True, error="", took_usec=1)
    host.process.wait(LIMIT)


@pytest.mark.quick
def test_one_service_is_let_go_and_the_other_stays(host):
    second = 'service "other" { ttl = 600s vip { address = "10.99.0.110" interface = "v0" } }'
    host.conf.write_text(host.conf.read_text() + second)
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    hold(engine, epoch=6, service="other")
    engine.hear("ack", service="other")
    engine.say(type="run", service="other", id=7, epoch=6, step="address_add", deadline=2**60, args={})
    check(engine.hear("done", id=7)["ok"], "the other address")
    let_run_out(engine)
    check(engine.hear("closed", service="orders")["ok"], "let go")
    check(not has_address() and "10.99.0.110" in addresses(), addresses())
    let_run_out(engine, epoch=6, service="other")
    check(engine.hear("closed", service="other")["epoch"] == 6, "the other one later")


@pytest.mark.quick
@pytest.mark.parametrize("seconds, modes, is_killed",
                         [(300, ["fast"], False), (180, ["fast", "kill"], False), (90, ["fast", "kill"], True)],
                         ids=["soft", "hard", "kill"])
def test_each_step_of_a_release_comes_when_its_time_is_left(host, seconds, modes, is_killed):
    """The release begins with so little time that these steps are due at once, and the next one is far off."""
    host.configure(database=True, vip=False, demote_hard=180)
    engine = host.start().accept("engine")
    agent, _ = agent_of_primary(host, engine)
    let_run_out(engine, seconds=seconds)
    host.wait_logged("releasing the service")
    for _ in modes:  # each step has a timer of its own
        catch_up(engine)
    (postmaster,) = host.children
    postmaster.send_signal(signal.SIGUSR1)  # the first fatal signal decides how it ends
    equal(postmaster.wait(LIMIT) == -signal.SIGKILL, is_killed, "whether the executor has killed the server")
    status(agent, state="down", role="none", writable=False)
    agent.hear("release")
    equal([step["args"]["mode"] for step in agent.take("run")], modes, "the demotions")


@pytest.mark.quick
@pytest.mark.parametrize("end", ["switchover", "lost_lease"])
def test_an_elastic_ip_is_released_only_when_its_agent_cannot_move_it(host, end):
    """This agent never confirms a release, so only its death proves one."""
    program = host.agent.with_name("failoverd-cloud")
    program.write_text("#!/bin/sh\nexec sleep 1000\n")
    program.chmod(0o755)
    host.add_to_service('elastic_ip { provider = command command = "/bin/true" address = "203.0.113.9" user = nobody }')
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    if end == "switchover":
        run(engine, "address_remove")
        engine.hear("done", id=1, ok=True)
    else:
        let_run_out(engine)
        engine.hear("closed", ok=True)
    check(any("is not running" in report["reason"] for report in engine.take("elastic")), "the agent still runs")
