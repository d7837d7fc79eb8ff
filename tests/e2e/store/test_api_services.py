"""Health checks and orders over HTTP: at a master, without a majority, and at a witness."""

import http.client
import json
import os
import signal
import time

import pytest

from expect import LIMIT, check, equal, run, wait_for
from harness.labs import shared_lab
from singlelab import HOST, MASTER_VIP, MEMBER, NODE, PORT, STRANGER, ask, key, running, wait_for_master

SHORT_TTL = 2

CUT_OFF = """node "a" { data_dir = "DIR/lib"  run_dir = "DIR/run"  user = "nobody" }
cluster "t" {
  trusted_network = true
  member "a" { address = "%s" }
  member "b" { address = "10.88.0.3" }
  member "w" { address = "10.88.0.4"  role = witness }
}
service "x" { ttl = 2s  vip { address = "%s"  interface = "lo" } }
""" % (NODE, MASTER_VIP)

WITNESS = """node "w" { data_dir = "DIR/lib"  run_dir = "DIR/run"  user = "nobody" }
cluster "t" { trusted_network = true  member "w" { address = "%s" } }
""" % NODE


@shared_lab
def d(build):
    with running(build, MEMBER) as daemon:
        wait_for_master()
        yield daemon


@shared_lab
def short_lease(build):
    """A suspended master could continue under its old epoch, at any moment after the stall."""
    with running(build, MEMBER.replace("ttl = 10s", "ttl = %ds suspend_timeout = 0s" % SHORT_TTL)) as daemon:
        yield daemon


@pytest.fixture
def cut_off(build, sandbox):
    with running(build, CUT_OFF) as daemon:
        yield daemon


@shared_lab
def witness(build):
    with running(build, WITNESS) as daemon:
        yield daemon


def epoch_of_master():
    status, headers, _ = ask("GET", "/primary")
    return status == 200 and headers["X-Failoverd-Epoch"]


def test_the_master_is_primary_and_says_its_epoch(d):
    for path in ("/", "/primary", "/master", "/leader", "/read-write", "/read-only", "/health",
                 "/v1/services/x/primary", "/readiness", "/liveness"):
        for method in ("GET", "HEAD", "OPTIONS"):
            status, headers, _ = ask(method, path)
            equal((method, path, status), (method, path, 200))
            check(int(headers["X-Failoverd-Epoch"]) > 0, path)
    status, _, body = ask("GET", "/replica")
    equal((status, body["health"]), (503, "false"))
    check(body["reason"], "a reason")
    for service in "", "/v1/services/x":
        equal(ask("GET", service + "/replica?lag=many")[0], 400)
        equal(ask("GET", service + "/replica?lag=1MB&replication_state=streaming")[0], 503)
    equal(ask("GET", "/v1/services/none/primary")[0], 404)
    body = ask("GET", "/cluster")[2]
    equal([(m["name"], m["role"]) for m in body["members"]], [("a", "leader")])
    equal(wait_for("the history", lambda: ask("GET", "/history")[2]["history"])[-1]["node"], "a")


def test_orders_come_only_from_this_machine(d):
    status, _, body = ask("POST", "/v1/services/x/pause", host=NODE, source=STRANGER)
    equal(status, 403)
    check("failoverctl" in body["error"], "says what to do")
    equal(ask("POST", "/v1/services/x/pause", headers={"Origin": "http://evil.example"})[0], 403)
    equal(ask("GET", "/v1/services/x/pause")[0], 405)
    equal(ask("GET", "/v1/status")[2]["services"][0]["paused"], False)
    equal(ask("POST", "/v1/services/x/pause", host=NODE)[0], 202)
    equal(ask("GET", "/v1/status")[2]["services"][0]["paused"], True)
    equal(ask("POST", "/v1/services/x/resume")[0], 202)
    equal(ask("GET", "/v1/status", host=NODE, source=STRANGER)[0], 200)


def test_wrong_orders_are_refused_with_reasons(d):
    equal(ask("POST", "/v1/services/x/failover")[0], 400)
    equal(ask("POST", "/v1/services/x/switchover?to=nobody")[0], 400)
    equal(ask("POST", "/v1/services/x/bootstrap?method=magic")[0], 400)
    status, _, body = ask("POST", "/v1/services/x/bootstrap?method=initdb")
    equal((status, body["refused"]), (409, True))
    equal(ask("POST", "/v1/services/x/dance")[0], 404)


def test_a_lease_that_ran_out_is_no_longer_claimed(short_lease):
    """The engine is stopped for longer than the lease; what it says first afterwards is true."""
    epoch = int(wait_for("a master", epoch_of_master))
    engine = short_lease.engine()
    os.kill(engine, signal.SIGSTOP)
    try:
        connection = http.client.HTTPConnection(HOST, PORT, timeout=LIMIT)
        connection.request("GET", "/primary")
        wait_for("the end of the address", lambda: MASTER_VIP not in run("ip", "addr"), poll=0.1)
        time.sleep(SHORT_TTL)  # the length of the fault
    finally:
        os.kill(engine, signal.SIGCONT)
    answer = connection.getresponse()
    body = json.loads(answer.read())
    connection.close()
    check(answer.status == 503 or body["epoch"] > epoch, "not master by the old lease: %s" % body)
    wait_for_master()


def test_without_a_majority_nothing_is_claimed(cut_off):
    status, headers, body = key("PUT", "/a", {"value": "1"})
    equal((status, body["errorCode"], body["message"]), (500, 300, "Raft Internal Error"))
    check("no leader" in body["cause"] and body["index"] == 0, body)
    equal(key("GET", "/a", query="?quorum=true")[0], 500)
    equal(key("GET", "/a")[0], 404, "a plain read works")
    equal(key("PUT", "/a", {"ttl": "x"})[2]["errorCode"], 202, "parameters first")
    status, _, body = ask("GET", "/v1/who-is-master?service=x")
    equal((status, body), (503, {"error": "unknown: no quorum", "no_quorum": True}))
    equal(ask("GET", "/primary")[0], 503)
    equal(ask("GET", "/health")[2]["health"], "false")
    equal(ask("GET", "/liveness")[0], 200)
    status, out, err = cut_off.ctl("who-is-master", "x")
    equal((status, out), (3, ""))
    check("no quorum" in err, err)
    status, out, _ = cut_off.ctl("status")
    equal(status, 3, out)
    check("no quorum" in out and "leader" not in out, out)
    equal(cut_off.ctl("pause", "x")[0], 3)


def test_a_silent_cluster_is_unknown(cut_off):
    cut_off.stop()
    status, out, err = cut_off.ctl("who-is-master", "x")
    equal((status, out), (3, ""))
    check("no member answers" in err, err)
    equal(cut_off.ctl("status")[0], 3)
    equal(cut_off.ctl("switchover", "x")[0], 3)
    equal([cut_off.ctl("history")[0], cut_off.ctl("history", "x")[0], cut_off.ctl("why-not", "x")[0]], [3, 3, 3])
    status, answer = cut_off.ctl_json("status")
    check(status == 3 and answer["error"], "JSON as well")


def test_a_witness_is_healthy_and_never_primary(witness):
    wait_for("a leader", lambda: ask("GET", "/health")[0] == 200)
    equal(ask("GET", "/health")[2], {"health": "true"})
    equal(ask("GET", "/liveness")[0], 200)
    for path in ("/primary", "/replica", "/read-only"):
        equal(ask("GET", path)[0], 503)
    equal(ask("GET", "/v1/who-is-master")[0], 400)
    wait_for("nothing to be wrong", lambda: witness.ctl("status")[0] == 0)  # it catches up first
    equal(witness.ctl("who-is-master", "x")[0], 2)
