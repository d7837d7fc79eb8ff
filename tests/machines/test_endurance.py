"""The same trouble many times in a row on booted machines, while clients write. ROUNDS sets how many times."""

import contextlib
import os
import statistics
import subprocess

import pytest

from expect import now
from machines.pair import DEFAULT_TTL, MARKS

pytestmark = [*MARKS, pytest.mark.long]

LOAD = 10


@pytest.fixture
def ttl():
    return DEFAULT_TTL


def describe(what, seconds):
    print("%s: min %.0f ms, median %.0f ms, max %.0f ms of %d" % (
        what, min(seconds) * 1000, statistics.median(seconds) * 1000, max(seconds) * 1000, len(seconds)))


def rounds(default):
    return range(int(os.environ.get("ROUNDS", default)))


def test_power_failures(pair):
    """The master's machine loses its power and comes back."""
    outages, returns = [], []
    for _ in rounds(3):
        since = now()
        returns.append(pair.power_failure_of_the_master())
        outages.append(pair.by_service.outage(since))
    describe("until clients could write again", outages)
    describe("from the return of the power until all was whole", returns)
    print("%d acknowledged values" % pair.check_nothing_lost())


@contextlib.contextmanager
def busy(machine):
    spin = machine.inside("setpriv", "--pdeathsig", "KILL", "sh", "-c", "while :; do :; done")
    spinning = [subprocess.Popen(spin) for _ in range(LOAD)]
    try:
        yield
    finally:
        for process in spinning:
            process.kill()
            process.wait()


@pytest.mark.timing
def test_restarts(pair):
    """failoverd is restarted on the master while ten processes there want a processor each."""
    primary, _ = pair.wait_whole()
    outages = []
    with busy(primary):
        for _ in rounds(5):
            since = now()
            pair.moves_nothing(lambda: primary.run("systemctl", "restart", "failoverd"))
            outages.append(pair.by_service.outage(since))
    describe("the longest time between two writes of a client", outages)
    print("%d acknowledged values" % pair.check_nothing_lost())
