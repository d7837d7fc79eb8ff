"""A firewall that closes the gossip port is named, and no member is taken for dead because of it."""

import pytest

from expect import equal, run, wait_for
from storelab import StoreLab, ask

pytestmark = pytest.mark.needs("nftables")

WALL = "add table ip wall; add chain ip wall in { type filter hook input priority 0; }; " + "; ".join(
    "add rule ip wall in %s dport 7946 reject" % protocol for protocol in ("tcp", "udp"))


@pytest.mark.long
def test_a_closed_gossip_port_costs_no_vote(build, sandbox):
    def statuses():
        return [ask(store.address, "GET", "/v1/status")[2] for store in lab.stores if store is not walled]

    def all_see(*wanted):
        return all([(p["code"], p["node"]) for p in status["problems"]] == list(wanted)
                   and status["raft"]["quorum_margin"] == 1 for status in statuses())

    with StoreLab(build) as lab:
        lab.start()
        walled = lab.follower()
        wait_for("the pool", lambda: all(store.ctl("members").count("alive") == 3 for store in lab.stores), poll=0.2)
        run("ip", "netns", "exec", walled.name, "nft", WALL)
        wait_for("the port to be named", lambda: all_see(("gossip_port", walled.name)), poll=0.2)
        equal({"port 7946" in store.ctl("status", check_status=False) for store in lab.stores if store is not walled},
              {True})
