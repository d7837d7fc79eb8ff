"""Where memory ends: the engine and failoverctl in a bounded address space say what they are short of."""

import os
import resource
import subprocess

import pytest

from expect import LIMIT, check, equal, wait_for
from storelab import API, StoreLab, key, takes_writes

ENGINE = 180 << 20  # bytes of address space: enough to start, and for some of VALUES
CTL = 60 << 20
VALUES, SIZE = 2000, 50000


@pytest.fixture
def lab(build, sandbox):
    with StoreLab(build, profile="cloud") as lab:
        lab.start()
        yield lab


def bounded(size):
    return lambda: resource.setrlimit(resource.RLIMIT_AS, (size, size))


def test_engine_says_that_memory_ends(lab):
    store = lab.follower()
    store.kill()
    begun = len(store.log())
    store.spawn(os.path.join(lab.build, "failoverd"), "-c", store.conf, preexec_fn=bounded(ENGINE))
    wait_for("writes", lambda: takes_writes(store.address), poll=0.05)
    for i in range(VALUES):
        try:
            status = key(store.address, "PUT", "/large/%d" % i, {"value": "x" * SIZE})[0]
        except OSError:
            break
        equal(status, 201, "the answer to value %d" % i)
    wait_for("the executor to say why", lambda: "the engine has ended (it was out of memory)" in store.log())
    check("engine: out of memory" in store.log()[begun:], "the engine said nothing")
    store.kill()
    store.start()
    wait_for("writes with all memory", lambda: takes_writes(store.address), poll=0.05)


def test_failoverctl_says_that_memory_ends(lab):
    store = lab.follower()
    for i in range(400):
        key(store.address, "PUT", "/listed/%d" % i, {"value": "x" * SIZE})
    for options in ((), ("-o", "json")):
        command = [os.path.join(lab.build, "failoverctl"), "--endpoint", "%s:%d" % (store.address, API),
                   *options, "ls", "-r", "/listed"]
        full = subprocess.run(command, capture_output=True, timeout=LIMIT, check=True)
        check(len(full.stdout) > 400 * len("/listed/1"), "all memory: a short answer")
        short = subprocess.run(command, capture_output=True, timeout=LIMIT, check=False, preexec_fn=bounded(CTL))
        equal(short.returncode, 3, "exit status without memory")
        equal(short.stdout, b"", "output without memory")
        check(b"out of memory" in short.stderr, "it said %r" % short.stderr)
