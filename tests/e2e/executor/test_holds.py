"""Which holds the executor accepts, and which it refuses."""
import pathlib

import pytest

from agents import clock
from executor.host import LONG_TTL, heard, hold, run
from expect import LIMIT, check


@pytest.mark.quick
def test_a_hold_is_acknowledged_and_an_older_one_is_not(host):
    engine = host.start().accept("engine")
    hello = engine.hear("hello")
    check(hello["holds"] == [], "there is nothing to adopt")
    check(hello["boot_id"] == pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip(),
          "boot id")
    sent = clock()
    hold(engine, epoch=5)
    ack = engine.hear("ack", epoch=5)
    check(sent <= ack["at"] <= clock(), "the time of the acknowledgement")
    hold(engine, epoch=4)
    check(not heard(engine, "ack"), "it is refused")
    run(engine, "address_add", epoch=4)
    done = engine.hear("done", id=1)
    check(not done["ok"] and "out of date" in done["error"], "a step of an older epoch is refused")
    hold(engine, epoch=6)
    engine.hear("ack", epoch=6)


def test_a_hold_longer_than_the_ttl_is_refused(host):
    engine = host.start().accept("engine")
    hold(engine, close_in=LONG_TTL + LIMIT)
    check(not heard(engine, "ack"), "it is refused")
    hold(engine, demote_in=200, close_in=100)
    check(not heard(engine, "ack"), "it is refused")
    host.wait_logged("longer than the TTL")


def test_nonsense_from_the_engine_is_refused_and_harms_nobody(host):
    engine = host.start().accept("engine")
    engine.hear("hello")
    engine.say(type="hold", service="nobody", epoch=1)
    engine.say(type="hold", service="orders", epoch="x")
    engine.say(type="hold")
    engine.say(type="dance")
    engine.say(type="run", service="orders")
    engine.say(type="run", service="orders", id=-1, epoch=1, step="promote", deadline=1)
    engine.say(type="run", service="orders", id=2**62, epoch=1, step="promote", deadline=1)
    engine.say(type="run", service="orders", id=8, epoch=5, step="rm -rf", deadline=2**60)
    check(not engine.hear("done", id=8)["ok"], "an unknown step is refused")
    engine.say(type="run", service="orders", id=9, epoch=5, step="promote", deadline=2**60)
    check("no database" in engine.hear("done", id=9)["error"], "there is no database")
    run(engine, "address_add", number=10)
    check("lease is missing" in engine.hear("done", id=10)["error"], "no address without a hold")
    engine.say(type="cancel", service="orders", id=4711)
    engine.say(type="release", service="orders", epoch=99)
    hold(engine)
    engine.hear("ack")
    engine.connection.sendall(b"no json at all\n")
    second = host.accept("engine")
    check([h["epoch"] for h in second.hear("hello")["holds"]] == [5], "the hold has stayed")
