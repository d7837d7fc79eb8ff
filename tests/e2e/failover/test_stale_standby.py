"""A standby that cannot know its lag does not call it 0."""

import json

import pytest

from expect import check, equal, run, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import PATIENT, unused_numbers
from pairlab import cut, exit_of, firewall, fit_pair
from synclab import get, wait_for_writes

pytestmark = pytest.mark.needs("nftables", "curl")


def lags(node):
    """What each interface of @node says about its own lag."""
    own = next(n for n in node.ctl_json("status")["services"][0]["nodes"] if n["node"] == node.name)
    member = next(m for m in get(node, "/cluster")[1]["members"] if m["name"] == node.name)
    metrics = run(*node.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001/metrics"))
    return [get(node, "/replica")[1]["lag"], own["lag"], own.get("lag_ms"), member["lag"],
            *(line for line in metrics.split("\n")
              if line.startswith("failoverd_replication_lag") and 'node="%s"' % node.name in line)]


@databases("postgres", "mariadb")
def test_standby_that_is_cut_off_gets_no_readers(lab):
    master, standby = fit_pair(lab)
    paths = "/replica", "/replica?lag=1000000", "/read-only", "/async", "/readiness"
    wait_for("a known lag", lambda: None not in lags(standby) and len(lags(standby)) > 4, poll=0.1)
    equal(get(standby, "/replica")[0], 200, "the answer of a sound standby")

    cut(standby, master, lab.witness)
    wait_for_writes(lab.write_by_address(unused_numbers(), PATIENT))
    wait_for("the standby to turn readers away", lambda: get(standby, "/replica")[0] == 503, poll=0.1)
    for path in paths:
        status, body = get(standby, path)
        check(status == 503 and "cut off from the master" in body["reason"], "%s: %s" % (path, json.dumps(body)))
    equal(lags(standby), [None] * 4, "its lag")
    status, said = exit_of(standby, "check", "lag", SERVICE)
    check(status in (2, 3), said)

    firewall(standby)
    wait_for("its readers to return", lambda: get(standby, "/replica?lag=1000000")[0] == 200, poll=0.1)
