"""TLS with the cluster's own CA: clients, refusals, tokens, revocation, and a new CA."""

import contextlib
import json
import os
import struct
import time

import pytest

from expect import LIMIT, Failure, check, equal, run, wait_for
from security.connections import connect_from, fails, greeting, metric, until_closed
from storelab import API, RAFT, Machine, ask
from tlslab import SERVICE, Authority, Member, read, replace, request, serial_of, token_in

# Members count refusals and limit the rate of their records, so no test can share a lab.
pytestmark = pytest.mark.own_lab

EX_USAGE, EX_CONFIG = 64, 78


@pytest.mark.quick
def test_members_and_clients_use_tls(lab):
    n1, n2, _ = lab.stores
    lab.wait_connections("tls")
    alice = n1.issue("alice")
    wait_for("a write over TLS", lambda: lab.ask(n1, "PUT", "/v2/keys/a", {"value": "1"}, alice)[0] in (200, 201),
             poll=0.1)
    wait_for("the value at another member", lambda: '"value":"1"' in lab.ask(n2, "GET", "/v2/keys/a")[1], poll=0.1)
    equal(ask(n2.address, "GET", "/v2/keys/a", timeout=LIMIT)[0], 403, "a request without TLS")
    fails(lambda: lab.ask(n2, "GET", "/version", identity=Authority(lab, "elsewhere").issue("eve")))
    n2.wait_tls("to refuse the foreign certificate", lambda tls: tls["refused"]["foreign"] == 1)


def test_clients_need_tls_but_for_health(lab):
    n1, n2, _ = lab.stores
    value = "x" * 900000
    equal(lab.ask(n1, "PUT", "/v2/keys/large", {"value": value})[0], 201)
    check(value in lab.ask(n2, "GET", "/v2/keys/large?quorum=true")[1], "a large value has not come back")
    check("http:" not in lab.ask(n1, "GET", "/v2/machines")[1], "members are named without TLS")
    with n1.refusing("clear", "requires TLS"):
        for path in ("/v2/keys/large", "/v2/keys/health", "/v1/status", "/history", "/v1/services/web/cluster"):
            equal(ask(n1.address, "GET", path)[0], 403, path)
    equal(metric(lab, n1, 'tls_refused_total.*reason="clear"'), 5, "the metric")
    equal(ask(n1.address, "GET", "/v1/services/%s/liveness" % SERVICE)[0], 200)
    for path in ("/v1/tls/token?member=n2", "/v1/tls/revoke?serial=1"):
        check(lab.ask(n1, "POST", path)[0] in (401, 403), "a stranger may ask for " + path)


def test_refusals_are_in_the_history(lab):
    """At n3, from addresses that have not used up their records."""
    n1, n2, n3 = lab.stores
    stranger, foreign = lab.add(Machine, "stranger", 50), Authority(lab, "elsewhere").issue("eve")

    def recorded(kind="refused-tls"):
        events = json.loads(n1.ctl("-o", "json", "history", SERVICE)).get("events", [])
        return [tuple(e["details"][key] for key in ("from", "who", "what", "result"))
                for e in events if (e["kind"], e["node"]) == (kind, n3.name) and "details" in e]

    def curl(url, *words):
        run("ip", "netns", "exec", stranger.name, "curl", "-s", "--noproxy", "*", "--cacert", lab.ca, *words,
            url % (n3.address, API), check=False)

    curl("https://%s:%d/version", "--cert", foreign + ".crt", "--key", foreign + ".key")
    curl("http://%s:%d/v2/keys/a?value=secret", "-X", "PUT")
    curl("http://%s:%d/v2/keys/[1-60]")
    curl("https://%s:%d/v1/drain", "-X", "POST")
    until_closed(connect_from(n2, n3.address, RAFT), greeting())
    last = (n2.address, "anonymous", "connection to the members' port",
            "it does not use TLS, which is required of members")
    wait_for("the last refusal in the history", lambda: last in recorded(), poll=0.2)
    own = [record[1:] for record in recorded() if record[0] == stranger.address]
    equal(own[:2], [("certificate eve", "connection to the API",
                     'unable to get local issuer certificate ("eve", serial %s)'
                     % serial_of(foreign).removeprefix("serial=").lstrip("0")),
                    ("anonymous", "PUT /v2/keys/a", "this member requires TLS; use https")])
    check(20 <= len(own) <= 40, "%d records of one address, in two minutes at most" % len(own))
    equal([record[2] for record in recorded("refused")], ["POST /v1/drain"], "other refusals of that address")


def test_failoverctl_uses_tls(lab):
    n1 = lab.stores[0]
    ctl = (lab.build + "/failoverctl", "--endpoint", "https://" + n1.address)
    alice = n1.issue("alice")
    run(*ctl, "--cacert", lab.ca, "--cert", alice + ".crt", "--key", alice + ".key", "set", "/a", "1")
    equal(run(*ctl, "get", "/a", env={"FAILOVERCTL_CACERT": lab.ca}), "1\n")
    check("certificate" in run(*ctl, "get", "/a", check=False), "an unknown CA is trusted")
    # Where its own member does not answer, it finds the others by the configuration.
    equal(run(ctl[0], "-c", n1.conf, "get", "/a"), "1\n")
    equal(os.stat(alice + ".key").st_mode & 0o777, 0o600, "the mode of a key")
    for words in (("n2",), ("../x",), ("bob", "--days", "1y")):
        n1.failoverd("--issue", *words, status=EX_USAGE)


def test_a_token_works_once(lab):
    n1, n2, n3 = lab.stores
    with lab.keeping_the_lease():
        older, token = (token_in(n2.ctl("tls", "token", "n3")) for _ in range(2))
        check('is for member "n3"' in n1.failoverd("--join", token, status=EX_CONFIG), "another's token works")
        check("the whole token" in n3.failoverd("--join", token[:-1], status=EX_USAGE), "it is not said why")
        n3.failoverd("--join", older, status=1)
        n3.failoverd("--join", token)
        with n2.refusing("token", n3.address + " was refused: the token has been used"):
            check("has been used" in n3.failoverd("--join", token, status=1), "it is not said why")
        lab.wait_certificates()


def test_only_the_same_machine_can_repeat_an_unfinished_join(lab):
    _, n2, n3 = lab.stores
    token = token_in(n2.ctl("tls", "token", "n3"))
    obstacle, claim = n3.tls_dir + "/ca.crt.failoverd-new", n3.tls_dir + "/claim"
    os.mkdir(obstacle)
    check("cannot write" in n3.failoverd("--join", token, status=1), "it has not failed after the answer")
    os.rmdir(obstacle)
    os.rename(claim, claim + ".own")
    check("has been used" in n3.failoverd("--join", token, status=1), "it is not said why")
    os.rename(claim + ".own", claim)
    n3.failoverd("--join", token)
    lab.wait_certificates()


def test_a_token_works_in_a_container(lab):
    """There the administrator's shell has another boot id than the unit."""
    n1, n2, _ = lab.stores
    replace(n1.dir + "/boot_id", "00000000-0000-4000-8000-000000000000\n")
    said = run("unshare", "-m", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"',
               n1.dir + "/boot_id", lab.build + "/failoverd", "-c", n1.conf, "--init-ca")
    lab.wait_certificates()
    n2.failoverd("--join", token_in(said))
    lab.wait_certificates()


def test_a_token_of_an_earlier_boot_is_refused(lab):
    n1, n2, _ = lab.stores
    token = token_in(n1.ctl("tls", "token", "n2"))
    before_boot = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) - 10
    with open(n1.tls_dir + "/invited-n2", "r+b") as record:
        record.write(struct.pack("Q", int(before_boot * 1e6)))
    check("has expired" in n2.failoverd("--join", token, status=1), "it is not said why")


def test_a_new_member_gets_its_certificate(lab):
    n2 = lab.stores[1]
    n4 = lab.add(Member, "n4", 14)
    lab.stores.append(n4)
    try:
        n4.configure()
        n4.failoverd("--join", token_in(n2.ctl("member", "add", "n4", n4.address, "observer")))
        n4.start()
        n4.wait_said("has caught up with the cluster")
        lab.wait_certificates()
        check(not os.path.exists(n4.tls_dir + "/ca.key"), "an observer has the CA's key")
        check("CA is not on this node" in n4.failoverd("--init-ca", status=1), "a second CA is made")
        for member in lab.stores[0], n4:
            run("openssl", "verify", "-CAfile", lab.ca, "-verify_hostname", member.name + ".example.com",
                member.identity + ".crt")
        for member in n2, n4:
            said = run("ip", "netns", "exec", n2.name, lab.build + "/failoverctl", "-c", n2.conf, "tls", "revoke",
                       serial_of(member.identity), check=False, input="")
            check("member %s uses this certificate" % member.name in said and "revoked" not in said, said)
        with lab.keeping_the_lease(), n2.refusing("revoked", 'certificate revoked ("n4"'):
            n2.ctl("tls", "revoke", serial_of(n4.identity), "--yes")
        n2.wait_tls("to part with n4", lambda tls: tls["members"][3]["connection"] == "none")
        said = n2.ctl("tls", "status", check_status=False)
        check("! no connection to n4: " in said, said)
        with contextlib.suppress(Failure):
            n2.ctl("tls", "status")
            raise AssertionError("tls status finds no problem")
    finally:
        lab.stores.remove(n4)
        n4.kill()
    n2.ctl("member", "remove", "n4")


def test_a_revoked_client_is_cut_off(lab):
    n1, _, n3 = lab.stores
    bob, carol = n1.issue("bob"), n1.issue("carol")
    with contextlib.closing(lab.connect(n3, bob)) as kept:
        equal(request(kept, "GET", "/version")[0], 200)
        n3.wait_said(n1.ctl("tls", "revoke", serial_of(bob)).split()[-1] + " is revoked")
        fails(lambda: request(kept, "GET", "/version"))
    n3.isolate()  # it knows that without the others
    n3.kill()
    n3.start()
    n3.wait_tls("to answer", bool)
    with n3.refusing("revoked", 'certificate revoked ("bob"'):
        n3.ctl("--endpoint", "127.0.0.1", "--cacert", lab.ca, "--cert", bob + ".crt", "--key", bob + ".key", "status",
               check_status=False)
    n3.heal()
    lab.wait_ready()
    equal(lab.ask(n3, "GET", "/version", identity=carol)[0], 200)


def test_the_ca_is_replaced(lab):
    n1, n2, _ = lab.stores
    old, dave, stale = read(lab.ca), n1.issue("dave"), token_in(n1.ctl("tls", "token", "n2"))
    with lab.keeping_the_lease():
        said = n1.failoverd("--replace-ca")
        n1.wait_problem("keeps an old connection to n2")
        check("does not have the certificate that the token names" in n2.failoverd("--join", stale, status=1),
              "the fingerprint is not looked at")
        for member in lab.stores[1:]:
            member.failoverd("--join", token_in(said.split("on %s," % member.name)[1]))
        lab.wait_certificates()
        replace(lab.ca, read(n1.tls_dir + "/ca.crt").replace(old, ""))
        equal(lab.ask(n1, "GET", "/version", identity=dave)[0], 200)
        for member in lab.stores:
            replace(member.tls_dir + "/ca.crt", read(lab.ca))
            member.ctl("reload")
        n1.wait_tls("no problems", lambda tls: not tls["problems"])
        wait_for("the old CA to be forgotten", lambda: "unknown ca" in run(
            "curl", "-sS", "--noproxy", "*", "--cacert", lab.ca, "--cert", dave + ".crt", "--key", dave + ".key",
            "https://%s:%d/version" % (n1.address, API), check=False), poll=0.3)
