"""Thousands of clients of one member: those who are silent, wait or stand still make room, and checks of health
and failoverctl get through at any time. "make mixed-load" measures how fast."""

import contextlib

import pytest

from expect import check, equal, wait_for
from store.crowd import Crowd, request
from storelab import StoreLab, ask, key

WATCHERS = 10000  # documented
MORE_THAN_ANY = 17000  # connections than one member has
TIMEOUT = 15  # seconds; after 30 the member hangs up on slow senders, which would make room, too
FEW_FILES = 1024
WAIT = request("/v2/keys/news?wait=true")
HALF_A_REQUEST = b"PUT /v2/keys/half HTTP/1.1\r\nHost: store\r\nContent-Length: 100\r\n\r\nvalue="


@pytest.fixture
def lab(build, sandbox):
    with StoreLab(build, profile="cloud") as lab:
        lab.start()
        yield lab


def who_asks_gets_through(store):
    """A load balancer elsewhere, and people on the machine itself."""
    for path in ("/health", "/readiness", "/liveness", "/version"):
        equal(ask(store.address, "GET", path, timeout=TIMEOUT)[0], 200, path)
    store.ctl("set", "/by-hand", "1", timeout=TIMEOUT)
    wait_for("a good status", lambda: "All is well" in store.ctl("status", check_status=False, timeout=TIMEOUT))


def people_wait_there_all_the_same(store):
    """On the machine itself."""
    watcher = store.spawn(store.lab.build + "/failoverctl", "-c", store.conf, "watch", "/by-hand")

    def change():
        store.ctl("set", "/by-hand", "2")
        return watcher.poll() is not None

    wait_for("the end of a watch", change, poll=0.2)
    equal(watcher.returncode, 0, "status of a watch")


@contextlib.contextmanager
def crowd_at(store):
    crowd = Crowd(store.address)
    try:
        yield crowd
    finally:
        crowd.leave()


def test_silent_clients_make_room(lab):
    store = lab.follower()
    with crowd_at(store) as crowd:
        crowd.join(MORE_THAN_ANY)
        who_asks_gets_through(store)


def test_slow_senders_make_room(lab):
    store = lab.follower()
    with crowd_at(store) as crowd:
        crowd.join(MORE_THAN_ANY, HALF_A_REQUEST)
        who_asks_gets_through(store)


def test_ten_thousand_wait(lab):
    """And hear of the change; one more is told why it cannot."""
    store = lab.follower()
    with crowd_at(store) as crowd:
        crowd.join(WATCHERS, WAIT)
        equal(crowd.count(b"200 OK", WATCHERS), WATCHERS, "clients that wait")
        status, _, answer = key(store.address, "GET", "/news", query="?wait=true")
        equal((status, answer["errorCode"], answer["cause"]),
              (400, 400, "%d clients are already waiting for changes" % WATCHERS), "who is one too many")
        who_asks_gets_through(store)
        people_wait_there_all_the_same(store)
        key(lab.leader().address, "PUT", "/news", {"value": "spring"})
        equal(crowd.count(b"spring", WATCHERS), WATCHERS, "clients that heard the news")


def test_few_files_are_enough(lab):
    """A member that may open few files, all of whose clients wait."""
    store = lab.follower()
    store.kill()
    store.spawn("prlimit", "--nofile=%d" % FEW_FILES, "setpriv", "--bounding-set=-sys_resource",
                lab.build + "/failoverd", "-c", store.conf)
    lab.wait_ready()
    with crowd_at(store) as crowd:
        crowd.join(2 * FEW_FILES, WAIT)
        check(crowd.count(b"clients are already waiting for changes", FEW_FILES) >= FEW_FILES, "nobody is told why")
        who_asks_gets_through(store)
