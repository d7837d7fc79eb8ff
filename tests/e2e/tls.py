#!/usr/bin/env python3
"""TLS on three real members: founding, clients, who is refused, limits, rotation, expiry, a CA of one's own. Root.

tls.py --build FOLDER [NAME]...
"""

import contextlib
import ctypes
import http.client
import json
import os
import re
import socket
import ssl
import struct
import subprocess
import sys
import time

from expect import Failure, check, equal, now, run, wait_for
from storelab import API, RAFT, Machine, ask, main_of_lab, options_of
from tlslab import DAY, SERVICE, Authority, Member, TlsLab, context_of, read, replace, request, serial_of, token_in

CLONE_NEWNET = 0x40000000
EX_USAGE, EX_CONFIG = 64, 78


def fails(action, words=""):
    try:
        result = action()
    except (OSError, http.client.HTTPException) as error:
        check(words in str(error), "%r does not say %r" % (error, words))
    else:
        raise Failure("it has worked: %r" % (result,))


def connect_from(machine, address, port):
    """A connection that begins at a machine of the lab."""
    libc = ctypes.CDLL(None)
    with open("/proc/self/ns/net", "rb") as own, open("/run/netns/" + machine.name, "rb") as other:
        equal(libc.setns(other.fileno(), CLONE_NEWNET), 0, "setns")
        try:
            return socket.create_connection((address, port), 20)
        finally:
            equal(libc.setns(own.fileno(), CLONE_NEWNET), 0, "setns")


def greeting():
    """From member 3 to member 1, of another cluster: who reads it answers that."""
    payload = b"FAOVPEER" + struct.pack("<IQQBBBBBI", 2, 1, 1, 3, 1, 0, 0, 0, 0)
    crc = 0xFFFFFFFF
    for byte in payload:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return struct.pack("<II", len(payload), crc ^ 0xFFFFFFFF) + payload


def greet(lab, identity):
    """Greets n1 from the machine of n3. Returns whether that was read, and all bytes that were sent."""
    n1, _, n3 = lab.stores
    incoming, outgoing, sent, unsent = ssl.MemoryBIO(), ssl.MemoryBIO(), b"", greeting()
    session = context_of(lab.ca, identity).wrap_bio(incoming, outgoing, server_hostname=n1.name)
    with connect_from(n3, n1.address, RAFT) as s, contextlib.suppress(ssl.SSLError, ConnectionError):
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                if unsent:
                    unsent = unsent[session.write(unsent):]
                return b"is of cluster" in session.read(4096), sent
            s.sendall(flight := outgoing.read())
            sent += flight
            if not incoming.write(s.recv(65536)):
                break
    return False, sent


def until_closed(connection, sent):
    """All that is answered."""
    answer = b""
    with connection, contextlib.suppress(ConnectionError):
        connection.sendall(sent)
        while more := connection.recv(65536):
            answer += more
    return answer


def metric(lab, member, name):
    return float(re.search(r"^failoverd_%s\S* (\S+)" % name, lab.ask(member, "GET", "/metrics")[1], re.M).group(1))


def client_hello(lab):
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context_of(lab.ca).wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="n1").do_handshake()
    return outgoing.read()


# With the cluster's own CA.

def clients_need_tls_but_for_health(lab):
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


def refusals_are_in_the_history(lab):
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
    wait_for("the last refusal in the history", lambda: last in recorded(), 30, 0.2)
    own = [record[1:] for record in recorded() if record[0] == stranger.address]
    equal(own[:2], [("certificate eve", "connection to the API",
                     'unable to get local issuer certificate ("eve", serial %s)'
                     % serial_of(foreign).removeprefix("serial=").lstrip("0")),
                    ("anonymous", "PUT /v2/keys/a", "this member requires TLS; use https")])
    check(20 <= len(own) <= 40, "%d records of one address, in two minutes at most" % len(own))
    equal([record[2] for record in recorded("refused")], ["POST /v1/drain"], "other refusals of that address")


def failoverctl_uses_tls(lab):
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


def a_token_works_once(lab):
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


def a_token_works_in_a_container(lab):
    """There the administrator's shell has another boot id than the unit."""
    n1, n2, _ = lab.stores
    replace(n1.dir + "/boot_id", "00000000-0000-4000-8000-000000000000\n")
    said = run("unshare", "-m", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"',
               n1.dir + "/boot_id", lab.build + "/failoverd", "-c", n1.conf, "--init-ca")
    lab.wait_certificates()
    n2.failoverd("--join", token_in(said))
    lab.wait_certificates()


def a_token_of_an_earlier_boot_is_refused(lab):
    n1, n2, _ = lab.stores
    token = token_in(n1.ctl("tls", "token", "n2"))
    before_boot = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) - 10
    with open(n1.tls_dir + "/invited-n2", "r+b") as record:
        record.write(struct.pack("Q", int(before_boot * 1e6)))
    check("has expired" in n2.failoverd("--join", token, status=1), "it is not said why")


def a_new_member_gets_its_certificate(lab):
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
        check("whose key is not here" in n4.failoverd("--init-ca", status=1), "a second CA is made")
        with lab.keeping_the_lease(), n2.refusing("revoked", 'certificate revoked ("n4"'):
            n2.ctl("tls", "revoke", serial_of(n4.identity))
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


def a_revoked_client_is_cut_off(lab):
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


def the_ca_is_replaced(lab):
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
            "https://%s:%d/version" % (n1.address, API), check=False), 20, 0.3)


# With a CA of one's own.

def own_authority(lab):
    """The cluster goes over to it, if it has not yet."""
    if hasattr(lab, "own"):
        return lab.own
    lab.own = Authority(lab, "company")
    both = read(lab.ca) + read(lab.own.certificate)
    for member in lab.stores:
        member.identity = member.dir + "/own"
        member.install(lab.own.issue(member.name, member.address))
        replace(member.dir + "/cas", "\ufeff" + both.replace("\n", "\r\n").rstrip())
        replace(member.dir + "/crl", lab.own.revocation_list())
        member.reload('ca_file = "{0}/cas"  cert_file = "{0}/own.crt"  key_file = "{0}/own.key"  crl_file = "{0}/crl"'
                      .format(member.dir))
    replace(lab.ca, read(lab.own.certificate))
    lab.wait_certificates()
    return lab.own


def certificates_change_without_a_restart(lab):
    engines = [m.engine() for m in lab.stores]
    with lab.keeping_the_lease():
        own = own_authority(lab)
        for member in lab.stores:
            member.install(own.issue(member.name, member.address))
        lab.wait_certificates()
    equal([m.engine() for m in lab.stores], engines, "the engines")


def bad_files_replace_nothing(lab):
    own, n1 = own_authority(lab), lab.stores[0]
    with lab.keeping_the_lease():
        for identity, words in ((own.issue("n2"), 'must have "n1"'), (own.issue("n1", seconds=-DAY), "has expired"),
                                (own.issue("n1", usage="serverAuth"), "both serverAuth and clientAuth")):
            n1.install(identity)
            n1.wait_problem(words)
        replace(n1.identity + ".crt", read(own.certificate) + read(n1.identity + ".crt"))
        n1.wait_problem("must begin with this member's certificate")
        replace(n1.identity + ".key", read(own.issue("n1") + ".key"))
        n1.wait_problem("is not the key of")
        replace(n1.identity + ".crt", read(n1.identity + ".crt")[:-200])
        n1.wait_problem("whole certificates")
        equal(lab.ask(n1, "GET", "/version")[0], 200)
        n1.install(own.issue(n1.name, n1.address))
        lab.wait_certificates()


def bad_certificates_are_refused(lab):
    own, (n1, n2, n3) = own_authority(lab), lab.stores
    revoked, known = own.issue("n3"), len(n1.log())
    replace(n1.dir + "/crl", own.revocation_list(revoked))
    n1.wait_said("using certificate", known)
    everywhere = [(Authority(lab, "foreign").issue("n3"), "foreign", 'local issuer certificate ("n3"'),
                  (own.issue("n3", seconds=-DAY), "expired", 'has expired ("n3"'),
                  (revoked, "revoked", 'revoked ("n3"'),
                  (own.issue("n3", usage="serverAuth"), "wrong", "certificate purpose")]
    as_member = [(None, "missing", "it has no certificate"),
                 (n2.identity, "wrong", 'not that of member n3 ("n2"'),
                 (own.issue("n3", usage="clientAuth"), "wrong", "certificate purpose")]
    with lab.keeping_the_lease():
        wait_for("the greeting of n3 itself to be read", lambda: greet(lab, n3.identity)[0], 20, 0.2)
        for identity, reason, words in everywhere + as_member:
            with n1.refusing(reason, words):
                check(not greet(lab, identity)[0], "a greeting is read: " + words)
        for identity, reason, words in everywhere:
            with n1.refusing(reason, words):
                fails(lambda i=identity: lab.ask(n1, "GET", "/version", identity=i), "alert")


def a_replayed_greeting_is_refused(lab):
    n1, _, n3 = lab.stores
    was_read, recorded = greet(lab, n3.identity)
    check(was_read, "the greeting itself is not read")
    with lab.keeping_the_lease():
        with n1.refusing("protocol", n3.address + " was refused: decryption failed"):
            until_closed(connect_from(n3, n1.address, RAFT), recorded)
        with n1.refusing("clear", "it does not use TLS"):
            equal(until_closed(connect_from(n3, n1.address, RAFT), greeting()), b"", "the answer in the clear")


def begin_handshake(member, port, hello):
    connection = socket.create_connection((member.address, port), 60)
    with contextlib.suppress(ConnectionError):
        connection.sendall(hello)
    return connection


def update_keys_until_closed(member):
    with subprocess.Popen(["openssl", "s_client", "-connect", "%s:%d" % (member.address, API)], bufsize=0,
                          stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
        wait_for("its end", lambda: client.poll() is not None or not client.stdin.write(b"k\n"), 30, 0.02)


def handshakes_have_limits(lab):
    n2, start = lab.stores[1], client_hello(lab)[:20]
    with n2.refusing("limit", "is too large"):
        until_closed(begin_handshake(n2, API, b""), 3 * (b"\x16\x03\x01\x40\x00" + b"\x01\x01\x00\x00" * 4096))
    with n2.refusing("limit", "changes its keys too often"):
        update_keys_until_closed(n2)
    with n2.refusing("limit", "takes too long"):
        until_closed(begin_handshake(n2, API, start), b"")
    with contextlib.ExitStack() as stack, n2.refusing("limit", "too many handshakes are under way"):
        for _ in range(600):
            stack.enter_context(begin_handshake(n2, API, start))
        equal(lab.ask(n2, "GET", "/version")[0], 200, "a client among them")


def many_handshakes_cost_no_lease(lab):
    """At the master, as many as it answers, for longer than a lease lasts."""
    name = lab.mastership()[0]
    master = next(m for m in lab.stores if m.name == name)
    hello, waiting, begun = client_hello(lab), [], 0
    with lab.keeping_the_lease():
        end = now() + 4
        while now() < end or waiting:
            if now() < end and len(waiting) < 300:
                waiting.append(begin_handshake(master, API if begun % 5 else RAFT, hello))
                begun += 1
                continue
            with waiting.pop(0) as oldest, contextlib.suppress(ConnectionError):
                oldest.recv(1)
    print("    %d handshakes were begun" % begun)


def expiry_is_told_30_days_before(lab):
    own, (n1, n2, _) = own_authority(lab), lab.stores
    n2.more = 'gossip { handler "certificate-expiring" { command = "cat >%s/told"  user = "root" } }\n' % n2.dir
    n2.reload(n2.tls_block)
    n2.install(own.issue(n2.name, n2.address, 31 * DAY))
    lab.wait_certificates()
    equal(n2.tls()["problems"], [], "31 days before")
    n2.install(own.issue(n2.name, n2.address, 29 * DAY))
    lab.wait_certificates()
    for member in (n1, n2):
        check("the certificate of n2, or its CA, expires on" in member.ctl("status", check_status=False),
              "the status of %s does not warn" % member.name)
    expires = json.loads(wait_for("the handler", lambda: read(n2.dir + "/told"), 20, 0.1))["expires"]
    check(28 * DAY < expires - time.time() <= 29 * DAY, "the handler is told %s" % expires)
    equal(metric(lab, n2, "tls_certificate_expiry_timestamp_seconds"), expires, "the metric")


def no_mastership_is_lost_to_a_date(lab):
    own = own_authority(lab)
    with lab.keeping_the_lease():
        for member in lab.stores:
            member.install(own.issue(member.name, member.address, 10))
        lab.wait_certificates()
        for member in lab.stores:
            member.wait_problem("%s, or its CA, expired" % member.name)
        for member in lab.stores:
            if member.name != lab.mastership()[0]:
                member.restart()
                lab.wait_certificates()
        for member in lab.stores:
            member.install(own.issue(member.name, member.address))
        lab.wait_certificates()


TESTS = [clients_need_tls_but_for_health, refusals_are_in_the_history, failoverctl_uses_tls, a_token_works_once,
         a_token_works_in_a_container, a_token_of_an_earlier_boot_is_refused, a_new_member_gets_its_certificate,
         a_revoked_client_is_cut_off, the_ca_is_replaced, certificates_change_without_a_restart,
         bad_files_replace_nothing, bad_certificates_are_refused, a_replayed_greeting_is_refused,
         handshakes_have_limits, many_handshakes_cost_no_lease, expiry_is_told_30_days_before,
         no_mastership_is_lost_to_a_date]

if __name__ == "__main__":
    sys.exit(main_of_lab(options_of(__doc__), TESTS, make=TlsLab))
