"""An open cluster closes itself: what holds that back, and crashes in the middle."""

import contextlib
import json
import os

import pytest

import stranger
from expect import check, equal, run, wait_for
from harness.selection import long_except
from storelab import Machine, ask
from tlslab import SERVICE, Silent, TlsLab, read

UNTRUSTED = "  closing_delay = 1s\n"


class Trusting(Silent):
    trust = "  trusted_network = true\n"

    def distrust(self):
        self.trust = UNTRUSTED
        self.reload(None)

    def status(self):
        said = run(*self.inside("curl", "-s", "--noproxy", "*", "127.0.0.1:4001/v1/status"), check=False)
        return json.loads(said) if '"closing"' in said else {"closing": {}, "problems": []}

    def stage(self):
        with contextlib.suppress(FileNotFoundError):
            return read(self.dir + "/lib/stage")

    def wait_stop(self, client):
        return wait_for("the closing to stop for " + client, poll=0.2, condition=lambda: [
            p for p in self.status()["problems"] if p["code"] == "not_closed" and client in p["text"]])[0]


@pytest.fixture
def lab(build, sandbox):
    with TlsLab(build, kind=Trusting) as lab:
        for member in lab.stores:
            member.start()
        lab.mastership()
        yield lab


def check_closed(lab):
    for member in lab.stores:
        wait_for(member.name + " to be closed", lambda m=member: m.stage() == "closed", poll=0.1)
    lab.wait_connections("tls")
    first = lab.stores[0]
    wait_for("one gossip key", lambda: "3/3" in first.ctl("gossip", "keys", "list", check_status=False), poll=0.3)
    equal(stranger.gains([], [m.address for m in lab.stores], SERVICE), [], "what a stranger gets")
    equal(len({(m.tls()["ca_fingerprint"], read(m.tls_dir + "/ca.key")) for m in lab.stores}), 1, "different CAs")


@pytest.mark.needs("serf")
def test_it_stops_for_each_kind_of_client_and_for_one_line(lab):
    n1, n2, n3 = lab.stores
    found = stranger.gains([], [n1.address], SERVICE, ["GET"])
    check({"/metrics", "/v2/keys", "/v2/members/", "gossip_port"} <= set(found), "the stranger is blind: %s" % found)
    n1.ctl("set", "/monthly/job", "1")
    n1.ctl("set", "/yearly", "1")
    n1.ctl("mkdir", "/empty/inside")
    agent = lab.add(Machine, "agent", 30)
    agent.spawn("serf", "agent", "-node=agent", "-bind=" + agent.address, "-join=" + n1.address)
    wait_for("the agent", lambda: "agent" in n2.ctl("gossip", "members"), poll=0.1)
    with lab.keeping_the_lease():
        n1.distrust()
        n2.distrust()
        wait_for("n1 to hear of the line", lambda: n1.status()["closing"]["trusted_by"] == ["n3"], poll=0.2)
        equal([p for p in n1.status()["problems"] if p["code"] == "not_closed"], [])
        n3.distrust()
        equal(n3.wait_stop("whoever uses the keys in /monthly")["severity"], "warning")
        n3.wait_stop("whoever uses the keys in /yearly")
        n3.wait_stop(agent.address + " (gossip)")
        run(*n2.inside(*stranger.AS_NOBODY_SPECIAL, "curl", "-s", "--noproxy", "*", "127.0.0.1:4001/v1/status"))
        ask(n1.address, "GET", "/metrics")
        n3.wait_stop("local user daemon on n2 (/v1/status)")
        n1.ctl("auth", "token", "add", "monthly", "keys:/monthly/job", "keys:/yearly")
        run("ip", "netns", "exec", agent.name, "serf", "leave")
        wait_for("only two clients to be left", lambda: sorted(n3.status()["closing"]["anonymous"]) == [
            "10.79.0.1 (/metrics)", "local user daemon on n2 (/v1/status)"], poll=0.2)
        check(not any(os.path.exists(m.tls_dir + "/ca.crt") for m in lab.stores), "something has changed already")
        n1.ctl("auth", "enable")
        check_closed(lab)
    equal([m.name for m in lab.stores if " has failed" in m.log()], [], "who has missed a member in the gossip")


MOMENTS = {
    "stage": lambda member: member.stage() == "certifying",
    "certificate": lambda member: os.path.exists(member.identity + ".crt"),
    "key": lambda member: os.path.exists(member.tls_dir + "/ca.key"),
}


@pytest.mark.parametrize("moment", long_except(["n1-key", "n1-stage", "n2-stage", "n3-certificate"], "n1-key"))
def test_a_member_crashes_in_the_middle(lab, moment):
    name, what = moment.split("-")
    victim, = (m for m in lab.stores if m.name == name)
    other = lab.stores[1 if victim is lab.stores[0] else 0]
    for member in lab.stores:
        member.distrust()
    wait_for("the moment", lambda: MOMENTS[what](victim), poll=0.005)
    victim.kill()
    other.wait_stop("are up and run 2.0: " + name)
    other.ctl("--timeout", "30s", "set", "/_alive", "1")
    victim.start()
    check_closed(lab)


def test_a_member_that_is_away_once_it_has_consented_catches_up(lab):
    n1, n2, n3 = lab.stores
    for member in lab.stores:
        member.distrust()
        ask(member.address, "GET", "/v1/auth")  # which needs no credentials, and so holds nothing back
    wait_for("a stage that needs every certificate", lambda: n1.stage() in ("authenticating", "closed"), poll=0.005)
    n3.kill()
    with open(n3.dir + "/lib/stage", "w", encoding="ascii") as file:
        file.write("certifying")  # it may have been quick enough to move on
    with contextlib.suppress(FileNotFoundError):
        os.remove(n3.dir + "/lib/gossip-keys")
    wait_for("n2 to move on", lambda: n2.stage() in ("authenticating", "closed"), poll=0.1)
    wait_for("the gossip key", lambda: not any(m.status()["closing"]["gossip_open"] for m in (n1, n2)), poll=0.2)
    equal(stranger.gains([], [n1.address, n2.address], SERVICE), [], "what a stranger gets meanwhile")
    n3.start()
    check_closed(lab)
