"""TLS with a CA that an administrator has made: rotation, bad files, bad certificates, and expiry."""

import contextlib
import json
import os
import shutil
import ssl
import subprocess
import time

import pytest

from expect import LIMIT, check, equal, run, wait_for
from security.connections import fails, greet, metric
from tlslab import DAY, SERVICE, Authority, read, replace, request, serial_of

pytestmark = pytest.mark.own_lab

HOUR = 3600
SHORT_LIFE = 20  # seconds for which a certificate is valid that expires during a test


def own_authority(lab):
    """The cluster goes over to a CA that an administrator has made."""
    own = Authority(lab, "company")
    both = read(lab.ca) + read(own.certificate)
    for member in lab.stores:
        member.identity = member.dir + "/own"
        member.install(own.issue(member.name, member.address))
        replace(member.dir + "/cas", "\ufeff" + both.replace("\n", "\r\n").rstrip())
        replace(member.dir + "/crl", own.revocation_list())
        member.reload('ca_file = "{0}/cas"  cert_file = "{0}/own.crt"  key_file = "{0}/own.key"  crl_file = "{0}/crl"'
                      .format(member.dir))
    replace(lab.ca, read(own.certificate))
    lab.wait_certificates()
    return own


def tls_status_at(member):
    """As the first member says it that failoverctl reaches from there."""
    said = member.ctl("-o", "json", "tls", "status", check_status=False)
    return json.loads(said[said.index("{"):said.rindex("}") + 1]) if '"handshakes"' in said else {}


def findings(member, status):
    """What "config check" finds wrong with TLS. It must exit with @status."""
    done = subprocess.run(["ip", "netns", "exec", member.name, member.lab.build + "/failoverctl", "-c", member.conf,
                           "-o", "json", "config", "check"], capture_output=True, text=True, timeout=LIMIT)
    said = json.loads(done.stdout)
    equal((done.returncode, said["ok"], said["error"] is None), (status, not status, not status), done.stdout)
    return "\n".join(f["text"] for f in said["machine"] if f["text"].startswith("TLS") and f["verdict"] != "good")


def test_certificates_change_without_a_restart(lab):
    engines = [m.engine() for m in lab.stores]
    with lab.keeping_the_lease():
        own = own_authority(lab)
        for member in lab.stores:
            member.install(own.issue(member.name, member.address, curve="P-521"))
        lab.wait_certificates()
        with contextlib.closing(lab.connect(lab.stores[0], lab.stores[1].identity, ssl.TLSVersion.TLSv1_2)) as old:
            equal(request(old, "GET", "/version")[0], 200, "TLS 1.2 with P-521")
    equal([m.engine() for m in lab.stores], engines, "the engines")


def test_a_member_is_known_by_its_full_host_name_or_its_address(lab):
    own, (n1, n2, n3) = own_authority(lab), lab.stores
    with lab.keeping_the_lease():
        for member in lab.stores:
            member.reload(member.tls_block + '  domains = { "example.com", "example.org" }')
        n1.install(own.issue("n1.example.com", n1.address))
        n2.install(own.issue("N2.Example.org", None))
        n3.install(own.issue("host-17.example.net", n3.address))
        lab.wait_certificates()
        for member in n2, n3:
            status, _ = lab.ask(n1, "POST", "/v1/services/%s/resume" % SERVICE, identity=member.identity)
            check(status not in (401, 403), member.name + " may give no order")

        n2.install(own.issue("n2.example.com", None))
        lab.wait_certificates()
        n1.reload(n1.tls_block.split("  domains")[0])  # its own certificate names the domain
        wait_for("a greeting with the full name", lambda: greet(lab, own.issue("n3.example.com", None))[0], poll=0.2)
        for name, address in ("n3.test.example.com", None), ("n2.example.net", n3.address), ("host", n2.address):
            with n1.refusing("wrong", 'not that of member n3 ("%s"' % name):
                check(not greet(lab, own.issue(name, address))[0], "a greeting is read from " + name)
        n1.wait_said('test.example.com is not in "domains" here')
        check("only members" not in findings(n2, 0), "config check doubts a domain that is listed")
        n1.install(own.issue("n1.example.com", None))
        check("only members" not in findings(n1, 0), "config check doubts the domain that the others have")
        lab.wait_certificates()

    # Where its own member is away, failoverctl asks the others.
    for dead, alive in (n1, n2), (n2, n3):
        dead.kill()
        wait_for("an answer from " + alive.name, lambda a=alive: any(
            m["name"] == a.name and m["connection"] == "self" for m in tls_status_at(n1).get("members", [])), poll=0.2)

    # The others would refuse the first; n1 itself would refuse n2 with the second.
    for name, address in ("n1.corp.example.com", None), ("n1", n1.address):
        n1.install(own.issue(name, address))
        check('member n2 ("n2.example.com") are in different domains' in findings(n1, 1), "config check passes " + name)
    run("sh", "-c", "rm %s/shown-*" % n1.tls_dir)
    n1.install(own.issue("n1.example.com", None))
    check("only members with a certificate in example.com" in findings(n1, 0), "config check trusts an unknown domain")

    refused = own.issue("n1.a-subdomain-with-a-long-name.example.com", None)
    n1.install(refused)
    n1.start()
    serial = "serial %s)" % serial_of(refused).removeprefix("serial=").lstrip("0")
    wait_for("status to name the refused certificate",
             lambda: serial in n3.ctl("--endpoint", "127.0.0.1", "status", check_status=False), poll=0.2)


def test_config_check_passes_what_a_start_mends(lab):
    n1 = lab.stores[0]
    key = n1.dir + "/lib/tls/member.key"
    shutil.chown(key, "root")
    check("cannot read " + key in findings(n1, 0), "config check does not name the key")
    shutil.chown(key, "nobody")
    os.rename(n1.dir + "/lib/tls/member.crt", n1.dir + "/aside")
    check("--init-ca" in findings(n1, 0), "config check does not say how to get a certificate")
    os.rename(n1.dir + "/aside", n1.dir + "/lib/tls/member.crt")


def test_bad_files_replace_nothing(lab):
    own, n1 = own_authority(lab), lab.stores[0]
    with lab.keeping_the_lease():
        for identity, words in ((own.issue("n2"), 'must have "n1"'), (own.issue("n1", seconds=-DAY), "has expired"),
                                (own.issue("n1", usage="serverAuth"), "both serverAuth and clientAuth")):
            n1.install(identity)
            n1.wait_problem(words)
            check(words in findings(n1, 1), "config check does not say: " + words)
        replace(n1.identity + ".crt", read(own.certificate) + read(n1.identity + ".crt"))
        n1.wait_problem("must begin with this member's certificate")
        replace(n1.identity + ".key", read(own.issue("n1") + ".key"))
        n1.wait_problem("is not the key of")
        replace(n1.identity + ".crt", read(n1.identity + ".crt")[:-200])
        n1.wait_problem("complete certificates")
        equal(lab.ask(n1, "GET", "/version")[0], 200)
        n1.install(own.issue(n1.name, n1.address))
        lab.wait_certificates()

        # certbot's layout
        archive, key = n1.dir + "/archive", n1.identity + ".key"
        os.mkdir(archive, 0o700)
        os.rename(key, archive + "/key")
        os.symlink("archive/key", key)
        shutil.chown(key, "nobody")
        os.chmod(key, 0o600)
        equal(findings(n1, 1), "TLS: user nobody cannot read %s; check the owner and mode of %s" % (key, archive))
        os.chmod(archive, 0o711)
        equal(findings(n1, 0), "")


def test_bad_certificates_are_refused(lab):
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
        wait_for("the greeting of n3 itself to be read", lambda: greet(lab, n3.identity)[0], poll=0.2)
        for identity, reason, words in everywhere + as_member:
            with n1.refusing(reason, words):
                check(not greet(lab, identity)[0], "a greeting is read: " + words)
        for identity, reason, words in everywhere:
            with n1.refusing(reason, words):
                fails(lambda i=identity: lab.ask(n1, "GET", "/version", identity=i), "alert")


def test_expiry_is_told_in_the_last_fifth_and_at_most_30_days_before(lab):
    own, (n1, n2, _) = own_authority(lab), lab.stores
    n2.more = 'gossip { handler "certificate-expiring" { command = "cat >%s/told"  user = "root" } }\n' % n2.dir
    n2.reload(n2.tls_block)
    for left, age in (31 * DAY, 334 * DAY), (5 * HOUR, 19 * HOUR):
        n2.install(own.issue(n2.name, n2.address, left, age=age))
        lab.wait_certificates()
        equal(n2.tls()["problems"], [], "%d s before" % left)
    n1.install(own.issue(n1.name, n1.address, 4 * HOUR, age=20 * HOUR))
    n1.wait_problem("the certificate of n1, or its CA, expires on")
    n2.install(own.issue(n2.name, n2.address, 29 * DAY, age=336 * DAY))
    lab.wait_certificates()
    for member in (n1, n2):
        check("the certificate of n2, or its CA, expires on" in member.ctl("status", check_status=False),
              "the status of %s does not warn" % member.name)
    expires = json.loads(wait_for("the handler", lambda: read(n2.dir + "/told"), poll=0.1))["expires"]
    check(28 * DAY < expires - time.time() <= 29 * DAY, "the handler is told %s" % expires)
    equal(metric(lab, n2, "tls_certificate_expiry_timestamp_seconds"), expires, "the metric")


def test_no_mastership_is_lost_to_a_date(lab):
    own = own_authority(lab)
    with lab.keeping_the_lease():
        for member in lab.stores:
            member.install(own.issue(member.name, member.address, SHORT_LIFE))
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
