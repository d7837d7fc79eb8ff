"""The executor runs handlers for the engine."""
import os
import signal

import pytest

from agents import clock
from executor.host import add_address, hold
from executor.machine import has_address, process_state
from expect import LIMIT, check, wait_for


def handle(engine, number, handler, given="", **environment):
    engine.say(type="handler", id=number, handler=handler, environment=environment, input=given,
               command="touch /tmp/never", user="root")


def test_a_handler_runs_what_the_configuration_says_as_its_user(host):
    host.configure(handlers=['echo "$(id -un) $SERF_EVENT$LD_PRELOAD $(cat)"'])
    engine = host.start().accept("engine")
    handle(engine, 5, 0, "some words\n", SERF_EVENT="user", LD_PRELOAD="evil.so")
    handled = engine.hear("handled", id=5)
    check(handled["status"] == 0 and handled["reason"] == "", handled)
    check(handled["output"] == "nobody user some words\n", handled)
    handle(engine, 6, 1)
    check(engine.hear("handled", id=6)["reason"] == "unknown handler", "there is one")
    engine.say(type="handler", id=7, handler=-1)
    engine.say(type="handler", handler=0)
    handle(engine, 8, 0)
    check(engine.hear("handled", id=8)["status"] == 0, "it goes on")


def test_a_handler_that_does_not_want_to_end_does_not_outlive_failoverd(host):
    host.configure(handlers=['trap "" TERM; sleep 1000 & echo $$ $! >$SERF_FILE; sleep 1000; true'])
    for number in signal.SIGTERM, signal.SIGKILL:
        path = host.dir / f"pids-{number}"
        path.touch()
        path.chmod(0o666)
        engine = host.start().accept("engine")
        handle(engine, 1, 0, SERF_FILE=str(path))
        wait_for("the handler to run", lambda p=path: len(p.read_text().split()) == 2)
        host.process.send_signal(number)
        host.process.wait(LIMIT)
        for pid in path.read_text().split():
            wait_for("its end", lambda p=int(pid): not process_state(p))


@pytest.mark.timing
def test_a_storm_of_handlers_delays_neither_holds_nor_their_end(host):
    host.configure(ttl=3, handler_timeout="2s", handlers=[
        "yes", "while :; do :; done", "true", "head -c 100000 /dev/zero", "sleep 1000 & sleep 1000",
        'trap "" TERM; yes & yes'])
    engine = host.start().accept("engine")
    os.setpriority(os.PRIO_PROCESS, host.process.pid, -10)  # as its unit says
    hold(engine)
    engine.hear("ack")
    add_address(engine)
    for number in range(200):
        handle(engine, number, number % 6, "x" * 20000)
        if number % 10 == 0:
            hold(engine)
            engine.hear("ack")
    demote_at, close_by = hold(engine, demote_in=0.5, close_in=1.4)
    engine.hear("ack")
    wait_for("the address is gone", lambda: not has_address())
    gone = clock()
    check(demote_at <= gone < close_by, f"gone {(gone - demote_at) / 1000} ms after demote_at")
    check(host.process.poll() is None and process_state(engine.pid), "all are alive")
    ended = [engine.hear("handled", id=number) for number in (0, 1, 2)]
    check([e["status"] for e in ended] == [-1, -1, 0], [e["reason"] for e in ended])
