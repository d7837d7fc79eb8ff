"""The power fails everywhere at once, in the middle of writes. What was acknowledged must be there again, and the
members must go on by themselves."""

import contextlib
import http.client
import random
import threading
import time

import pytest

from expect import LIMIT, check, wait_for
from powerlab import PowerLab
from storelab import FORM, read_by_quorum

VALUE = "x" * 8000
KEYS = 50  # for each client


@pytest.fixture
def lab(build, sandbox):
    with PowerLab(build) as lab:
        lab.start()
        yield lab


class Client(threading.Thread):
    """Counts up in a few keys, and knows for each what was acknowledged and what was asked for last."""

    def __init__(self, store, name):
        super().__init__(daemon=True)
        self.connection = http.client.HTTPConnection(store.address, 4001, timeout=LIMIT)
        self.name = name
        self.n = 0
        self.acknowledged = {}
        self.asked = {}

    def run(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            while True:
                self.n += 1
                path = "/%s/%d" % (self.name, self.n % KEYS)
                self.asked[path] = self.n
                self.connection.request("PUT", "/v2/keys" + path, body="value=%d%s" % (self.n, VALUE), headers=FORM)
                answer = self.connection.getresponse()
                answer.read()
                if answer.status in (200, 201):
                    self.acknowledged[path] = self.n

    def check(self, store):
        for path, number in self.acknowledged.items():
            _, answer = read_by_quorum(store.address, path)
            found = int(answer["node"]["value"].rstrip("x")) if "node" in answer else 0
            check(number <= found <= self.asked[path],
                  "%s: %d was acknowledged, %d is there" % (path, number, found))


def test_nothing_acknowledged_is_lost_when_the_power_fails(lab):
    clients = []
    for turn in range(4):
        fresh = [Client(store, "%s-%d" % (store.name, turn)) for store in lab.stores]
        for client in fresh:
            client.start()
        wait_for("writes", lambda: all(len(c.acknowledged) > 3 for c in fresh))
        time.sleep(random.uniform(0, 0.7))  # any moment will do
        lab.lose_power()
        lab.start()
        for client in fresh:
            client.connection.close()
            client.join()
        clients += fresh
        for client in clients:
            client.check(lab.stores[turn % 3])
