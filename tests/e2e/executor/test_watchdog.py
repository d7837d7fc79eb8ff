"""When the executor feeds, starves and disarms a watchdog: rules W1 to W5 of docs/design/fencing.md."""
import socket

import pytest

from agents import clock
from executor.host import agent_of_primary, catch_up, heard, hold, pass_instant, status
from executor.machine import process_start
from expect import LIMIT, Failure, check, equal, kill_pids, wait_for
from watchdog.fake import FakeWatchdog

RESET_WITHIN = 100_100_000  # timeout and lateness


@pytest.fixture
def device(host, build):
    made = FakeWatchdog(build, host.dir)
    host.configure(database=True, vip=False)
    with open(host.conf, "a", encoding="ascii") as file:
        file.write('service "other" { ttl = 600s }\n' + made.block("mode = required timeout = 100s"))
    return made


def start(host, device):
    """Returns the engine, and what it hears about the watchdog first."""
    device.describe(state="active" if device.is_running() else "inactive")
    engine = host.start(device.environment).accept("engine")
    return engine, engine.hear("watchdog")


def start_master(host, device):
    engine, _ = start(host, device)
    agent, pid = agent_of_primary(host, engine)
    hold(engine)
    engine.hear("watchdog", armed=True)
    return engine, agent, pid


def crash(host):
    host.process.kill()
    host.process.wait()


def starve(engine, before=lambda demote_at: None, **fields):
    """Gives a hold that leaves the release just the time that the watchdog needs, and lets it run out."""
    heard(engine, "ack")
    for demote_in in 0.2, 1, 4, 16:  # a slow machine gets a longer hold
        demote_at = clock() + int(demote_in * 1e6)
        before(demote_at)
        engine.say(type="hold", service="orders", epoch=5, incarnation=77, demote_at=demote_at,
                   close_by=demote_at + RESET_WITHIN, **fields)
        if heard(engine, "ack"):
            pass_instant(demote_at)
            catch_up(engine)
            return
    raise Failure("no hold is accepted")


def is_fed_by_a_hold_of_other(engine, device):
    before = device.calls()
    hold(engine, service="other")
    engine.hear("ack", service="other")
    return device.calls() != before


def shut_down(host, agent):
    kill_pids(host.cluster())
    status(agent, state="down", role="none", writable=False)


def test_one_unverified_release_starves_it_and_the_last_release_disarms_it(host, device):
    engine, agent, _ = start_master(host, device)
    equal(device.calls()[:5], ["open", "timeout", "stop", "start", "feed"])
    check(is_fed_by_a_hold_of_other(engine, device), "it is not fed")
    starve(engine)
    check(not is_fed_by_a_hold_of_other(engine, device) and device.is_running(), "it does not starve")
    starved = len(device.calls())
    shut_down(host, agent)
    engine.hear("closed", ok=True)
    equal(set(device.calls()[starved:]), {"feed"})
    engine.say(type="release", service="other", epoch=5)
    engine.hear("watchdog", armed=False)
    check(not device.is_running(), "it runs")


def test_a_crash_loop_does_not_touch_it_until_the_release_is_verified(host, device):
    engine, _, _ = start_master(host, device)
    starve(engine)
    before = device.calls()
    crash(host)
    engine, told = start(host, device)
    check(told["armed"], told)
    equal(device.calls(), before)
    agent = host.accept("agent")
    agent.say(type="hello", protocol=1, agent="test", pid=agent.pid)
    shut_down(host, agent)
    engine.hear("watchdog", armed=False)
    check(not device.is_running(), "it runs")


def test_a_stop_disarms_it_only_if_an_agent_keeps_the_deadline(host, device):
    start_master(host, device)
    host.stop()
    check(not device.is_running(), "a restart can reset the machine")
    _, told = start(host, device)
    check(told["armed"] and device.is_running(), "the adopted hold is not guarded")
    host.stop()
    check(device.is_running(), "nothing stops the database")


def test_a_successor_stops_it_even_if_it_is_no_longer_configured(host, device):
    start_master(host, device)
    crash(host)
    host.configure(database=True, vip=False)
    device.describe(state="active")
    host.start(device.environment).accept("engine")
    check(not device.is_running(), "it runs")


@pytest.mark.needs("nftables")
def test_a_suspension_disarms_it_until_the_master_continues(host, device):
    engine, _ = start(host, device)
    agent = host.accept("agent")
    agent.say(type="hello", protocol=1, agent="test", pid=agent.pid, suspends=True)
    pid = host.spawn_postmaster()

    def freeze(demote_at):
        agent.say(type="suspended", demote_at=demote_at)  # in advance, so that it cannot be late
        status(agent, pid=pid, start=process_start(pid))
        engine.hear("status")

    starve(engine, freeze, suspend_until=clock() + 300 * 10 ** 6)
    engine.hear("watchdog", armed=False)
    check(not device.is_running() and not heard(engine, "closed"), "it is not suspended")
    hold(engine)
    engine.hear("ack")
    check(device.is_running(), "the master is not guarded")
    crash(host)


def test_a_lease_with_a_shorter_ttl_does_not_arm_it(host, device):
    engine, _ = start(host, device)
    hold(engine, demote_in=80, close_in=90)
    equal([(told["unguarded"], told["armed"]) for told in heard(engine, "watchdog")][-1:], [("orders", False)])
    check(not device.is_running(), "it runs")


def test_a_device_that_does_not_stop_is_fed(host, device):
    device.fault("stop").touch()
    _, told = start(host, device)
    check("cannot stop" in told["unusable"], told)
    wait_for("two feeds", lambda: device.calls().count("feed") >= 2)
    device.fault("stop").unlink()
    wait_for("the stop", lambda: not device.is_running())


@pytest.mark.parametrize("fault, words", [("nowayout", "nowayout=1"), ("rounds", "turns timeout = 100s into 101s"),
                                          ("fixed-pretimeout", "keeps a pretimeout"),
                                          ("no-magic", "would stop if failoverd were killed")])
def test_an_unfit_device_is_never_armed(host, device, fault, words):
    device.fault(fault).touch()
    device.describe(nowayout=str(int(fault == "nowayout")))
    engine, told = start(host, device)
    check(words in told["unusable"], told)
    check(not is_fed_by_a_hold_of_other(engine, device) and not device.is_running(), "it runs")
    check(fault != "nowayout" or not device.calls(), "it was opened")


def test_a_pretimeout_is_turned_off(host, device):
    device.fault("pretimeout").touch()
    _, told = start(host, device)
    check(not told["unusable"] and not device.fault("pretimeout").exists(), told)


def test_the_service_manager_kills_a_hung_executor_only_after_the_device_has_fired(host, device):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(host.dir / "notify"))
        manager.settimeout(LIMIT)
        host.start({**device.environment, "NOTIFY_SOCKET": manager.getsockname(), "WATCHDOG_USEC": "10000000"})
        wait_for("a longer limit", lambda: manager.recv(200).decode() == f"WATCHDOG_USEC={2 * RESET_WITHIN}")
