"""The leader stays the leader while clients list and delete very many keys: its loop never stands still for an
election timeout. "make big-store" measures the pauses."""

import contextlib
import json
import os
import subprocess

import pytest

from expect import LIMIT, check, equal, now, wait_for
from harness.labs import shared_lab
from store.memberslab import MembersLab, put
from storelab import API, ask, key

KEYS = int(os.environ.get("KEYS", 100000))
LISTERS = 10
KEY_TEXT = 90  # bytes of JSON for each, at least

pytestmark = pytest.mark.timing  # the election timeout is 150 ms


@shared_lab
def members(build):
    with MembersLab(build) as lab:
        lab.start()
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


def terms(lab):
    return [ask(store.address, "GET", "/v1/status", timeout=LIMIT)[2]["raft"]["term"] for store in lab.stores]


@contextlib.contextmanager
def no_election(lab):
    everywhere(lab)
    before = terms(lab)
    yield
    everywhere(lab)
    equal(terms(lab), before, "the members' terms")


@pytest.mark.long
def test_many_list_at_once(lab):
    with no_election(lab):
        list_all(lab, LISTERS)


def test_sorted_listing(lab):
    with no_election(lab):
        list_all(lab, LISTERS, "?sorted=true&recursive=true")


def test_directory_runs_out(lab):
    with no_election(lab):
        equal(key(lab.leader().address, "PUT", "/bench", {"dir": "true", "ttl": "1", "prevExist": "true"})[0], 200)
        wait_for("the end", lambda: key(lab.leader().address, "GET", "/bench/00000000", timeout=LIMIT)[0] == 404,
                 poll=0.1)


@pytest.mark.long
def test_recursive_delete(lab):
    with no_election(lab):
        equal(key(lab.leader().address, "DELETE", "/bench", query="?recursive=true", timeout=LIMIT)[0], 200)
