"""failoverd-cloud alone, one property at a time."""

import datetime
import fcntl
import json
import os
import pathlib
import signal
import socket
import ssl
import termios
import time

import pytest

from cloud.rig import KINDS, TIMEOUT, QUICK, hello
from expect import check, equal, run, wait_for
from storelab import ask


def providers(*names):
    """Runs a test with each of these, or with all."""
    return pytest.mark.parametrize("provider", [pytest.param(name, marks=[] if name in QUICK else [pytest.mark.long])
                                                for name in names or KINDS])


def has(text, *parts):
    check(all(part in text for part in parts), "%r lacks one of %s" % (text, parts))


@providers()
def test_it_follows_the_lease_and_is_released_only_by_its_owner(b, cloud):
    first, second = b.agent(0, release=True, interval=3600), b.agent(1, release=True)
    second.expect("not held")
    equal(cloud.writes(), [], "changes without a lease")
    first.take(1)
    check(cloud.is_at(0), "it is not at the first")
    first.process.send_signal(signal.SIGSTOP)
    second.take(2)
    first.tell(type="release", id=1, by=2 ** 60)
    before = len(cloud.writes())
    first.process.send_signal(signal.SIGCONT)
    check(first.released.wait(TIMEOUT) and cloud.is_at(1), "the first has taken it from the second")
    equal(len(cloud.writes()), before, "changes")
    second.release()
    check(cloud.is_at(None), "it is not released")


@providers()
def test_preflight_proves_the_rights_and_moves_nothing(b, cloud):
    has(b.preflight(), "ok: ")
    equal(cloud.moves, [])
    owner = b.agent(1)
    owner.take(1)
    owner.release()
    cloud.moves.clear()
    has(b.preflight(release=True), "ok: ")
    cloud.forbid_writes()
    has(b.preflight(), "missing: ", "refused")
    check(not cloud.moves and cloud.is_at(1), "it has moved")


@providers()
def test_throttling_refusal_and_silence_are_told_apart(b, cloud):
    agent = b.agent(interval=0.1)
    b.fail("throttle", cloud.is_move)
    agent.hold(1, 600)
    agent.expect("not held", "throttled")
    b.fail("refusal", cloud.is_move)
    agent.expect("not held", "refused")
    b.fail("")
    agent.expect("held")
    b.fail("lost answer")
    agent.expect("unknown", stuck=False)
    check(cloud.secret not in str(agent.statuses), "a secret in %s" % agent.statuses)


@providers()
def test_a_standby_notices_that_a_right_goes_and_comes_back(b, cloud):
    agent = b.agent(interval=0.1)
    agent.expect("not held", proved=True)
    b.fail("refusal", lambda request: cloud.is_write(request) or "ermissions" in request.path)
    agent.expect_obstacle("refused")
    b.fail("")
    agent.expect("not held", proved=True, obstacle="")
    equal(cloud.moves, [])


@providers("hetzner", "command")
def test_the_rights_are_tested_every_four_intervals_at_most(b, cloud):
    b.agent(interval=0.1)
    wait_for("three tests", lambda: sum(map(cloud.is_write, cloud.requests)) >= 3, TIMEOUT)
    tests = [request.arrived for request in cloud.requests if cloud.is_write(request)]
    check(tests[2] - tests[1] > 0.35, "tests at %s" % tests)


@providers("command")
@pytest.mark.parametrize("otherwise", ["exit 77", "exit 0", 'exec "$0" "$1" claim'])
def test_an_executable_that_announces_no_test_is_unproved_and_works(b, cloud, otherwise):
    script = 'case $2 in status | claim) "$0" "$@" | sed "s/, .preflight.: true//" ;; *) %s ;; esac' % otherwise
    agent = b.agent(interval=0.1, command=["/bin/sh", "-c", script, cloud.EXAMPLE, cloud.urls[0]])
    agent.expect("not held")
    b.let_look(agent)
    equal(cloud.writes(), [], "changes without a lease")
    agent.take(1)
    equal({(status["proved"], status["obstacle"]) for status in agent.statuses[1:]}, {(False, "")})


@providers()
def test_a_refused_move_leaves_the_address_where_it_was(b, cloud):
    first, second = b.agent(0, interval=3600), b.agent(1, interval=3600, budget=3600)
    first.take(1)
    first.release()
    b.fail("refusal", cloud.attaches)
    second.hold(2, 600)
    second.expect("not held", "refused", stuck=True)
    wait_for("it to be with the first", lambda: cloud.is_at(0), TIMEOUT)
    check(cloud.detaches_first or all(request.node == 0 for request, *_ in cloud.moves), "it was detached")


@providers("gcp-alias", "azure-ip", "digitalocean")
def test_a_move_that_the_cloud_fails_is_undone_and_given_up_before_the_budget_ends(b, cloud):
    first, second = b.agent(0, interval=3600), b.agent(1, interval=3600, budget=3600)
    first.take(1)
    first.release()
    b.fail("outage", cloud.attaches)
    second.hold(2, 600)
    second.expect("not held" if cloud.detaches_first else "unknown", "HTTP 500", stuck=True)
    check(cloud.is_at(0), "it is not with the first")
    second.release()
    second.expect("not held", "; now it is", stuck=True)
    has(second.statuses[-1]["reason"], "HTTP 500")


@providers("aws-private-ip", "aws-route", "gcp-alias", "azure-ip", "hetzner", "digitalocean")
def test_a_node_that_the_address_cannot_reach_is_found(b, cloud, provider):
    cloud.banish(1)
    words = {"aws-route": "another VPC", "hetzner": "network zone", "digitalocean": "region ams3"}
    has(b.preflight(1), "missing: ", words.get(provider, "outside this node's subnet, 10.0.2.0/24"))


@providers("aws", "digitalocean", "openstack")
def test_a_node_with_a_public_address_of_its_own_is_found(b, cloud):
    cloud.occupy(1)
    has(b.preflight(1), "missing: ", "cannot have both")
    has(b.preflight(0), "ok: ")


@providers("aws")
def test_an_elastic_ip_on_another_private_address_is_no_obstacle(b, cloud):
    cloud.occupy(1)
    has(b.preflight(1, private_address="198.18.250.99"), "ok: ")


@providers("aws-private-ip")
def test_the_subnet_is_asked_for_where_there_are_no_metadata(b, cloud):
    cloud.banish(1)
    known = {"region": "eu-west-1", "instance": cloud.interfaces[1].id}
    *_, warning, last = b.findings(1, environment=cloud.make_key(), **known)
    has(warning + last, "warn: ", "cannot test the subnet: DescribeSubnets: refused", "ok: ")
    has(b.preflight(1, environment=cloud.make_key(["ec2:*"]), **known), "missing: ", "outside this node's subnet")
    check(all(map(cloud.is_api, cloud.requests)), "the metadata were asked")


@providers("aws-private-ip")
def test_a_private_address_is_held_when_the_metadata_list_it(b, cloud):
    cloud.is_remapping = True
    agent = b.agent()
    agent.hold(1, 600)
    agent.expect("unknown", "the metadata do not list it yet")
    check(all(status["state"] != "held" for status in agent.statuses), "it was held too early")
    cloud.is_remapping = False
    agent.take(1)
    equal(len(cloud.writes()), 1, "moves")


@providers("gcp-alias")
def test_an_alias_is_not_detached_for_a_node_in_another_subnet(b, cloud):
    cloud.owner = 0
    cloud.banish(1)
    agent = b.agent(1)
    agent.hold(1, 600)
    agent.expect("not held", "outside this node's subnet", stuck=True)
    equal(cloud.writes(), [])


@providers("gcp-route")
def test_another_route_to_the_address_is_found(b, cloud):
    agent = b.agent(interval=0.1)
    agent.take(1)
    cloud.add("spare", 2, 2000)
    has(b.preflight(), "ok: ")
    cloud.add("pacemaker", 1, 1000)
    agent.expect_obstacle("the route pacemaker takes its traffic")


@providers("azure-ip")
def test_a_failed_operation_is_explained(b, cloud):
    b.fail("half", cloud.is_move)
    agent = b.agent()
    agent.hold(1, 600)
    agent.expect("unknown", "the operation has failed: the host is busy")
    b.fail("refusal", lambda request: "/operations/" in request.path)
    agent.take(1)


@providers("digitalocean")
def test_a_throttled_read_leaves_the_address_held(b, cloud):
    agent = b.agent(interval=3600)
    agent.take(1)
    first = len(agent.statuses)
    b.fail("throttle")
    wait_for("two throttled reads",
             lambda: sum(bool(r.fault) and r.path.endswith(cloud.address) for r in cloud.requests) >= 2, TIMEOUT)
    equal({status["state"] for status in agent.statuses[first - 1:]}, {"held"})


@providers("digitalocean")
def test_an_address_is_not_in_place_while_it_is_moved_back(b, cloud):
    agent = b.agent(interval=3600)
    agent.take(1)
    b.fail("throttle")
    wait_for("a throttled read", lambda: any(r.fault and r.path.endswith(cloud.address) for r in cloud.requests),
             TIMEOUT)
    b.keep_waiting("late effect", cloud.is_move)
    cloud.owner = None
    wait_for("the move", lambda: any(r.fault == "late effect" for r in cloud.requests), TIMEOUT)
    b.let_look(agent)
    equal((agent.statuses[-1]["state"], agent.statuses[-1]["in_place"]), ("not held", False))


@providers()
def test_a_late_call_of_the_loser_fails_or_is_put_right(b, cloud, provider):
    loser, winner = b.agent(0), b.agent(1)
    go_on = b.keep_waiting("late effect", lambda request: cloud.is_move(request) and request.node == 0)
    loser.hold(1, 600)
    late = b.victim()
    loser.release(0)
    winner.take(2)
    go_on.set()
    cloud.settle()
    must_fail = cloud.is_conditional or provider == "aws"  # the loser has seen the address unassigned
    check(not must_fail or all(request is not late for request, *_ in cloud.moves), "it has moved")
    wait_for("it to be with the winner", lambda: cloud.is_at(1), TIMEOUT)


@providers("aws", "gcp-alias", "azure-ip", "openstack")
def test_a_key_in_a_file_is_used_instead_of_the_role(b, cloud):
    cloud.use_key()
    b.agent().take(1)
    equal([r.path for r in cloud.requests if "/meta/" in r.path and ("credentials" in r.path or "/token" in r.path)
           and r.method == "GET"], [])


@providers("aws")
def test_keys_of_the_environment_are_signed_with_and_assume_roles(b, cloud):
    key, known = cloud.make_key(), {"region": "eu-west-1", "instance": cloud.interfaces[0].id}
    has(b.preflight(environment=key, **known), "ok: ")
    has(b.preflight(environment={**key, "AWS_SECRET_ACCESS_KEY": "wrong"}, **known), "missing: ", "AuthFailure")
    key = cloud.make_key(["sts:AssumeRole"])
    has(b.preflight(environment=key, **known), "missing: ", "refused")
    has(b.preflight(environment={**key, "AWS_ROLE_ARN": cloud.role.arn, "AWS_ENDPOINT_URL_STS": cloud.urls[0]},
                    **known), "ok: ")
    check(all(map(cloud.is_api, cloud.requests)), "the metadata were asked")


@providers("aws")
def test_a_wrong_clock_does_not_prevent_a_takeover(b, cloud):
    cloud.clock_offset = 7200
    cloud.session.expiration += datetime.timedelta(hours=2)
    b.agent().take(1)


@providers("aws-route")
def test_half_of_the_tables_is_not_held(b, cloud):
    b.fail("refusal", lambda request: request.form.get("RouteTableId") == cloud.tables[0].id)
    agent = b.agent()
    agent.hold(1, 600)
    agent.expect("not held", "refused")
    equal(cloud.owners(), {0, None})
    cloud.interfaces[0].source_dest_check = True
    has(b.preflight(), "missing: ", "source/destination check")


@providers("openstack")
def test_neutron_is_found_in_the_catalog(b, cloud):
    b.agent(endpoint="", region="one").take(1)
    check(cloud.is_at(0), "it has not moved")
    before = cloud.row()
    has(b.preflight(endpoint="", environment={"OS_INTERFACE": "publicURL"}), "ok: ")
    equal(cloud.row(), before, "port and revision after the test of the rights")
    has(b.preflight(endpoint="", region="two"), "missing: ", "no network service")


@providers("gcp-route")
def test_tokens_are_renewed_in_time_and_when_revoked(b, cloud):
    agent = b.agent()
    agent.expect("not held")
    cloud.secret, cloud.lifetime = "another", 1
    agent.take(1)
    wait_for("tokens", lambda: sum(r.path.endswith("/token") for r in cloud.requests) >= 3, TIMEOUT)


@providers("hetzner")
def test_the_file_is_read_anew_and_never_quoted(b, cloud):
    agent = b.agent(interval=0.1)
    cloud.write_credentials("# ours\nthe token is " + cloud.secret)
    agent.expect("unknown", cloud.file + ":2: expected NAME=VALUE")
    os.unlink(cloud.file)
    agent.expect("unknown", "cannot read " + cloud.file)
    cloud.write_credentials('export HCLOUD_TOKEN="%s"\r\n' % cloud.secret)
    agent.take(1)
    check(cloud.secret not in str(agent.statuses), "a secret in %s" % agent.statuses)


@providers("hetzner")
def test_the_listing_is_searched_only_when_it_has_changed(b, cloud):
    agent = b.agent()
    agent.expect("not held")  # a lease would cancel the first search
    agent.take(1)
    equal(sum(request.query.get("page") == "1" for request in cloud.requests), 1, "requests for the first page")
    cloud.page, cloud.owner = 1, None
    wait_for("it to be back", lambda: cloud.is_at(0), TIMEOUT)


@providers("hetzner")
def test_an_ipv6_address_moves_its_network(b, cloud):
    cloud.address = "2001:db8:0:7::/64"
    b.agent(address="2001:db8:0:7::1").take(1)


def serve_tls(b, cloud):
    """Returns the certificate, and the options for an agent."""
    pem = b.folder + "/api.pem"
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=api", "-addext",
        "subjectAltName=IP:127.0.0.1", "-keyout", pem + ".key", "-out", pem)
    cloud.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    cloud.tls.load_cert_chain(pem, pem + ".key")
    return pem, {"endpoint": cloud.urls[0].replace("http", "https") + "/v1", "instance": "4200000000"}


@providers("hetzner")
def test_certificates_are_verified(b, cloud):
    pem, options = serve_tls(b, cloud)
    has(b.preflight(**options), "missing: ", "certificate")
    has(b.preflight(ca_file=pem + ".absent", **options), "missing: ", "cannot load the CAs; check ca_file")
    equal(cloud.requests, [])
    b.agent(ca_file=pem, **options).take(1)


@providers("digitalocean")
def test_retry_after_is_obeyed(b, cloud):
    cloud.error = lambda status: (429, {}, {"Retry-After": "1"})
    b.fail("throttle", cloud.is_move)
    b.agent(interval=0.1).hold(1, 600)
    wait_for("two attempts", lambda: len(cloud.writes()) > 1, TIMEOUT)
    check(cloud.writes()[1].arrived - cloud.writes()[0].arrived >= 1, "too early")


@providers("digitalocean")
def test_success_is_not_believed(b, cloud):
    dispatch = cloud.dispatch
    cloud.dispatch = lambda r: (201, cloud.action(1, "completed")) if cloud.is_move(r) else dispatch(r)
    agent = b.agent(interval=0.1)
    agent.hold(1, 600)

    def is_verdict(status):
        is_doubt = status["state"] == "not held" and "the move was accepted, but" in status["reason"]
        return is_doubt or status["state"] == "held"

    wait_for("a verdict", lambda: any(map(is_verdict, agent.statuses)), TIMEOUT)
    check(all(status["state"] != "held" for status in agent.statuses), "it was believed")


@providers("digitalocean", "command")
def test_nothing_is_sent_near_the_end_of_a_lease_or_under_an_old_one(b, cloud):
    agent = b.agent(ttl=600, interval=0.1)
    agent.hold(5, 290)
    agent.hold(4, 600)
    wait_for("some rounds", lambda: len(cloud.requests) > 6, TIMEOUT)
    equal(cloud.writes(), [])
    agent.take(5)


@providers("hetzner")
def test_a_move_is_checked_against_the_lease_just_before_it_leaves(b, cloud):
    """The lease is long enough whenever a call begins, and too short from the middle of its handshake on."""
    pem, options = serve_tls(b, cloud)
    agent = b.agent(ttl=600, interval=0.1, ca_file=pem, **options)

    def renew(left):
        agent.hold(1, left)
        wait_for("the agent to read", lambda: not any(fcntl.ioctl(agent.process.stdin, termios.FIONREAD, bytes(4))),
                 TIMEOUT)

    cloud.tls.sni_callback = lambda *hello: renew(290)
    seen = len(cloud.requests)
    wait_for("a lease", lambda: agent.lease, TIMEOUT)
    b.fail("", lambda request: renew(600))
    wait_for("some rounds", lambda: len(cloud.requests) > seen + 8, TIMEOUT)
    equal(cloud.writes(), [])
    cloud.tls.sni_callback = lambda *hello: None
    wait_for("the move", agent.has_address, TIMEOUT)
    b.fail("")
    cloud.settle()


@providers("hetzner")
def test_a_name_lookup_that_hangs_ends_with_the_timeout(b, cloud):
    pathlib.Path(b.folder, "resolv.conf").write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
    pathlib.Path(b.folder, "nsswitch.conf").write_text("hosts: dns\n")
    script = 'for f in resolv.conf nsswitch.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"'
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        said = run("unshare", "-m", "sh", "-c", script, b.folder, b.build + "/failoverd-cloud", "preflight",
                   input=json.dumps(hello(cloud, 0, timeout=0.3, endpoint="https://api.invalid", instance="1")))
    has(said, "Resolving timed out")


@pytest.mark.timing
@providers("digitalocean", "command")
def test_a_call_ends_with_the_lease_and_with_the_agent(b, cloud):
    b.fail("timeout", cloud.is_move)
    agent = b.agent(timeout=3600, budget=3600)
    agent.hold(1, 600)
    call = b.victim()
    check(cloud.secret not in run("ps", "-eww", "-o", "args"), "a secret in the process list")
    agent.hold(1, 2)
    check(call.given_up.wait(2), "the call outlives the lease")
    cloud.requests.clear()
    agent.hold(2, 600)
    call = b.victim()
    agent.kill()
    check(call.given_up.wait(TIMEOUT), "the call outlives the agent")


@providers("digitalocean")
def test_who_wakes_up_after_the_lease_does_not_go_on(b, cloud):
    agent = b.agent(ttl=0.2, interval=0.1)
    go_on = b.keep_waiting("late answer", cloud.is_api)
    agent.hold(1, 600)
    b.victim()
    agent.process.send_signal(signal.SIGSTOP)
    agent.hold(1, 0.2)
    go_on.set()
    wait_for("the end of the lease", lambda: time.time() > agent.lease.end)
    agent.process.send_signal(signal.SIGCONT)
    b.let_look(agent)
    equal(cloud.writes(), [])


@providers("digitalocean")
def test_a_request_that_is_caught_in_a_partition_is_not_delivered_later(b, cloud):
    port = cloud.urls[0].rsplit(":", 1)[1]
    run("nft", "add table ip cut; add chain ip cut in { type filter hook input priority 0; };"
        "add rule ip cut in tcp dport %s @ih,0,32 0x%s counter drop" % (port, b"POST".hex()))
    b.callback(run, "nft", "delete table ip cut")
    agent = b.agent()
    agent.hold(1, 600)
    wait_for("a lost packet", lambda: "packets 0 " not in run("nft", "list table ip cut"), TIMEOUT, 0.05)
    agent.release(0)
    agent.kill()
    unsent = [line for line in run("ss", "-Htn", "state", "fin-wait-1", "dport", "=", port).splitlines()
              if int(line.split()[1]) > 1]
    equal(unsent, [], "what the kernel still tries to send")


@providers("command")
def test_wrong_executables_are_explained(b, cloud):
    for script, words in [("echo held", "no JSON line"), ("kill -9 $$", "status 137"), ("sleep 60", "timeout"),
                          ("yes", "timeout"), ("echo $TOKEN is wrong; exit 77", "refused: **** is wrong"),
                          ("""echo '{"state": "unknown", "reason": "fog"}'""", "fog")]:
        has(b.preflight(command=["/bin/sh", "-c", script], timeout=0.2 if words == "timeout" else 30), "missing", words)
    has(b.preflight(command=["/no/such/program"]), "missing: ", "cannot run /no/such/program")


@pytest.mark.timing
@providers("azure-ip")
def test_the_probe_is_answered_only_under_the_lease(b, cloud):
    def is_open():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", 61000)) == 0

    options = {"provider": "azure-probe", "probe_port": 61000}
    agent = b.agent(**options)
    with socket.create_server(("", 61000)):
        has(b.preflight(**options), "missing: ", "in use")
    has(b.preflight(**options), "ok: ")
    check(not is_open(), "open without a lease")
    agent.take(1)
    equal(ask("127.0.0.1", "GET", "/", port=61000)[0], 200)
    agent.release()
    check(not is_open(), "open after the release")
    agent.take(2)
    agent.hold(2)
    wait_for("the port to close with the lease", lambda: not is_open(), agent.ttl, 0.05)
