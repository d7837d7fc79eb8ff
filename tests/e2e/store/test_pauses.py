"""How long a member's loop stands still while clients list and delete very many keys, as another client sees
it that asks every two milliseconds."""

import json
import os
import subprocess
import time

import pytest

from expect import LIMIT, check, equal, now, wait_for
from harness.labs import shared_lab
from store.memberslab import MembersLab, put
from store.pulse import Pulse
from storelab import API, key

KEYS = int(os.environ.get("KEYS", 100000))
PAUSE_MAX = 50.0  # milliseconds: a tenth of the shortest TTL that a service may have
ROUNDS = 3
AFTERWARDS = 1  # seconds in which the memory of removed keys is released
LISTERS = 10
PRIORITY = -15  # that of the pulse, for the engines, too: it is they who are measured, not the machine
KEY_TEXT = 90  # bytes of JSON for each, at least

pytestmark = pytest.mark.timing


@shared_lab
def members(build):
    with MembersLab(build) as lab:
        lab.start()
        for store in lab.stores:
            os.setpriority(os.PRIO_PROCESS, store.engine(), PRIORITY)
        yield lab


@pytest.fixture
def lab(members):
    """With all keys."""
    if key(members.leader().address, "GET", "/bench/00000000")[0] == 404:
        fill(members)
    return members


def fill(lab):
    """All keys into one directory."""
    result = subprocess.run([os.path.join(lab.build, "bench", "kv-load"), "fill", "256", "0",
                             "%dx20" % KEYS, "%s:%d" % (lab.leader().address, API)],
                            check=True, stdout=subprocess.PIPE, text=True)
    equal(json.loads(result.stdout)["errors"], 0)
    everywhere(lab)


def everywhere(lab):
    """What was written before is applied at all members."""
    put(lab.leader(), "/last", str(now()))
    value = key(lab.leader().address, "GET", "/last")[2]["node"]["value"]
    for store in lab.stores:
        wait_for("%s to have all" % store.name, lambda s=store: s.has("/last", value), poll=0.02)


def list_all(lab, n, query=""):
    """@n clients list the directory at once; each is told of every key."""
    url = "http://%s:%d/v2/keys/bench%s" % (lab.leader().address, API, query)
    curls = [subprocess.Popen(["curl", "-sS", "--max-time", "300", "-o", "/dev/null", "-w", "%{size_download}", url],
                              stdout=subprocess.PIPE, text=True) for _ in range(n)]
    sizes = {int(c.communicate()[0]) for c in curls}
    equal({c.returncode for c in curls}, {0}, "curl")  # it would say if an answer was cut off
    check(len(sizes) == 1 and sizes.pop() > KEY_TEXT * KEYS, "each has all: %s" % sizes)


def longest_wait(lab, what, body):
    """At any member while body() runs, in milliseconds."""
    pulses = [(s, Pulse(lab, s)) for s in lab.stores]
    begun = now()
    try:
        body()
    finally:
        took = now() - begun
        (_, longest, long_ones), name = max(((pulse.stop(), s.name) for s, pulse in pulses), key=lambda f: f[0][1])
    print("%s (%.1f s): longest wait %.1f ms, at %s; %d over 10 ms" % (what, took, longest, name, len(long_ones)),
          flush=True)
    return longest


def no_pause(lab, what, body, before=None):
    """A pause of the loop is there each time; one that this machine makes is not."""
    for i in range(ROUNDS):
        if i > 0 and before:
            before(lab)
        longest = longest_wait(lab, what, body)
        if longest <= PAUSE_MAX:
            return
    check(False, "the loop stands still for %.0f ms" % longest)


def test_many_list_at_once(lab):
    no_pause(lab, "%d list %d keys" % (LISTERS, KEYS), lambda: list_all(lab, LISTERS))


def test_sorted_listing(lab):
    no_pause(lab, "one lists them in order", lambda: list_all(lab, 1, "?sorted=true&recursive=true"))


def test_directory_runs_out(lab):
    def body():
        equal(key(lab.leader().address, "PUT", "/bench", {"dir": "true", "ttl": "1", "prevExist": "true"})[0], 200)
        wait_for("the end", lambda: key(lab.leader().address, "GET", "/bench/00000000", timeout=LIMIT)[0] == 404,
                 poll=0.5)
        everywhere(lab)
        time.sleep(AFTERWARDS)

    no_pause(lab, "they run out", body, fill)


def test_recursive_delete(lab):
    def body():
        equal(key(lab.leader().address, "DELETE", "/bench", query="?recursive=true", timeout=LIMIT)[0], 200)
        everywhere(lab)
        time.sleep(AFTERWARDS)

    no_pause(lab, "they are deleted", body, fill)
