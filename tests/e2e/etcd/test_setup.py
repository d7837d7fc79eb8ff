"""One member against an etcd with TLS, passwords or wrong settings; what preflight and status say about it."""

import http.client
import http.server
import json
import pathlib
import shutil
import socket
import threading
import types

import pytest

import singlelab
from etcdlab import Etcd
from expect import run, wait_for
from singlelab import Daemon, wait_for_master
from tlslab import Authority

MEMBER = singlelab.MEMBER.replace("ttl = 10s", "ttl = 3s")
PREFIX = "/failoverd/t/"


@pytest.fixture
def etcd(sandbox):
    etcd = Etcd(sandbox + "/etcd", size=1)
    yield etcd
    etcd.kill()


def preflight(build, etcd, *options):
    out = Daemon(build, MEMBER + etcd.block(*options)).ctl("preflight", "x")[1]
    return "\n".join(line for line in out.split("\n") if "etcd" in line)


def wait_status(daemon, text):
    return wait_for("status to say: " + text, lambda: text in (out := daemon.ctl("status")[1]) and out, poll=0.1)


def add_user(etcd):
    """Returns failoverd's options. The user has no rights yet."""
    for command in ("user add root:secret", "user grant-role root root", "user add fo:first", "role add fo",
                    "user grant-role fo fo", "auth enable"):
        etcd.ctl(*command.split())
    etcd.client_options += ["--user", "root:secret"]
    pathlib.Path(etcd.dir, "password").write_text("first\r\n")
    return ['user = "fo"', 'passfile = "%s/password"' % etcd.dir]


def grant(etcd, right):
    etcd.ctl("role", "grant-permission", "fo", "--prefix", right, PREFIX)


def use_tls(etcd, usage="serverAuth,clientAuth"):
    """Returns the authority."""
    ca = Authority(types.SimpleNamespace(dir=etcd.dir), "ca")
    server, admin = ca.issue("etcd", usage=usage), ca.issue("root")
    etcd.scheme = "https"
    etcd.options = ["--cert-file", server + ".crt", "--key-file", server + ".key", "--client-cert-auth",
                    "--trusted-ca-file", ca.certificate]
    etcd.client_options = ["--cacert", ca.certificate, "--cert", admin + ".crt", "--key", admin + ".key"]
    etcd.start()
    return ca


def tls_options(ca, identity):
    shutil.chown(identity + ".key", "nobody")
    return ['ca_file = "%s"' % ca.certificate, 'cert_file = "%s.crt"' % identity, 'key_file = "%s.key"' % identity]


@pytest.mark.per_version
def test_client_certificates(build, etcd):
    ca = use_tls(etcd)
    options = tls_options(ca, ca.issue("db1"))
    # Without ca_file, each handshake parses the system's CAs: about 0.1 s on an idle machine, more on a busy one.
    assert "set ca_file" in preflight(build, etcd, "timeout = 10s")
    assert "set cert_file and key_file" in preflight(build, etcd, options[0])
    assert "allows reads and writes" in preflight(build, etcd, *options)
    with singlelab.running(build, MEMBER + etcd.block(*options)) as daemon:
        wait_for_master()
        assert PREFIX + "head" in etcd.keys()
        add_user(etcd)
        assert "without a common name" in preflight(build, etcd, *options)
        wait_status(daemon, "without a common name")


def test_refused_client_certificate_is_replaced_without_a_restart(build, etcd):
    ca = use_tls(etcd)
    identity = ca.issue("db1")
    options = tls_options(ca, identity) + add_user(etcd)
    grant(etcd, "readwrite")
    with singlelab.running(build, MEMBER + etcd.block(*options)) as daemon:
        wait_status(daemon, "without a common name")
        ca.openssl("req", "-x509", "-key", identity + ".key", "-subj", "/O=lab", "-CA", "ca.crt", "-CAkey", "ca.key",
                   "-out", identity + ".crt")
        wait_for_master()


@pytest.mark.long
def test_unusable_spare_endpoint_is_reported_until_it_works(build, sandbox):
    etcd = Etcd(sandbox + "/etcd", size=2)
    try:
        etcd.launch(0)
        etcd.options = ["--enable-grpc-gateway=false"]
        etcd.start()
        options = add_user(etcd)
        grant(etcd, "readwrite")
        with singlelab.running(build, MEMBER + etcd.block(*options)) as daemon:
            status = wait_status(daemon, "one of etcd's endpoints: " + etcd.endpoint(1))
            assert "enable-grpc-gateway: true" in status
            etcd.kill(1)
            etcd.options = []
            etcd.start()
            wait_for("both to work", lambda: daemon.ctl_json("status")[1]["etcd"].get("unusable") == [], poll=0.1)
    finally:
        etcd.kill()


@pytest.mark.parametrize("seconds, words", [(3600, "expires on"), (-3600, "expired on")], ids=["soon", "past"])
def test_client_certificate_that_expires(build, etcd, seconds, words):
    ca = use_tls(etcd)
    options = tls_options(ca, ca.issue("db1", seconds=seconds))
    assert words in preflight(build, etcd, *options)
    with singlelab.running(build, MEMBER + etcd.block(*options)) as daemon:
        assert "renew cert_file" in wait_status(daemon, words)


@pytest.mark.per_version
def test_server_certificate_that_the_gateway_refuses(build, etcd):
    ca = use_tls(etcd, "serverAuth")
    assert "the usage clientAuth" in preflight(build, etcd, *tls_options(ca, ca.issue("db1")))


@pytest.mark.per_version
def test_passwords_rights_and_tokens(build, etcd):
    etcd.start()
    options = add_user(etcd)
    assert "set user and passfile" in preflight(build, etcd)
    assert "grant-permission ROLE --prefix readwrite " + PREFIX in preflight(build, etcd, *options)
    grant(etcd, "read")
    assert "grant-permission" in preflight(build, etcd, *options)
    with singlelab.running(build, MEMBER + etcd.block(*options)) as daemon:
        wait_status(daemon, "grant-permission")
        grant(etcd, "readwrite")
        wait_for_master()
        etcd.ctl("user", "passwd", "fo", "--interactive=false", input="second\n")  # ends its tokens
        wait_status(daemon, "check user and passfile")
        pathlib.Path(etcd.dir, "password").write_text("second")
        wait_for("a new login", lambda: daemon.ctl_json("status")[1]["etcd"]["writable"], poll=0.1)
        assert singlelab.ask("GET", "/primary")[0] == 200
        assert "second" not in daemon.log() + daemon.ctl("status")[1]


@pytest.mark.long
@pytest.mark.per_version
def test_token_from_after_the_snapshot(build, etcd):
    """A restored etcd does not answer at all to such a token."""
    etcd.start()
    options = add_user(etcd)
    grant(etcd, "readwrite")
    snapshot = etcd.save()
    for _ in range(30):
        etcd.ctl("put", "ballast", "x")
    with singlelab.running(build, MEMBER + etcd.block(*options)):
        wait_for_master()
        etcd.restore(snapshot)
        wait_for("the keys to be back", lambda: singlelab.ask("GET", "/v1/who-is-master?service=x")[0] == 200
                 and PREFIX + "head" in etcd.keys(), poll=0.1)


@pytest.mark.per_version
def test_gateway_switched_off_or_nobody_there(build, etcd):
    assert "check that etcd runs" in preflight(build, etcd)
    etcd.options = ["--enable-grpc-gateway=false"]
    etcd.start()
    assert "enable-grpc-gateway: true" in preflight(build, etcd)


@pytest.mark.long
def test_a_member_reconnects_without_dns(build, etcd):
    """Only the engine's own mount namespace knows the name, until the test takes it away."""
    etcd.start()
    daemon = Daemon(build, singlelab.MEMBER + 'etcd { endpoints = "http://etcd.invalid:2379" }\n')
    hosts = pathlib.Path(daemon.dir, "hosts")
    hosts.write_text("127.0.0.1 etcd.invalid\n")
    pathlib.Path(daemon.dir, "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
    run("ip", "addr", "add", singlelab.NODE, "dev", "lo")
    daemon.start("unshare", "-m", "sh", "-c",
                 'for f in hosts nsswitch.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"', daemon.dir)
    wait_for_master()
    wait_for("the saved address", lambda: list(pathlib.Path(daemon.dir).glob("**/etcd-addresses")))
    hosts.write_text("")
    etcd.kill()
    wait_status(daemon, "no answer from")
    etcd.start()
    wait_for("a write", lambda: daemon.ctl("pause", "x", "--keep-master")[0] == 0, poll=0.1)
    daemon.stop()


@pytest.mark.per_version
def test_a_learner_is_no_spare_endpoint(build, etcd):
    etcd.start()
    etcd.ctl("member", "add", "e1", "--learner", "--peer-urls", "http://127.0.0.1:2390")
    etcd.members, etcd.options = range(2), ["--initial-cluster-state", "existing"]
    etcd.launch(1)
    wait_for("the learner", lambda: "isLearner" in run(
        "curl", "-s", "-m", "5", "-d", "{}", etcd.endpoint(1) + "/v3/maintenance/status", check=False), poll=0.1)
    with singlelab.running(build, MEMBER + etcd.block()) as daemon:
        wait_status(daemon, "is a learner")


def test_name_lookup_that_hangs(build, sandbox):
    for name, text in ("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30\n"), ("nsswitch.conf", "hosts: dns\n"):
        pathlib.Path(sandbox, name).write_text(text)
    daemon = Daemon(build, MEMBER + 'etcd { endpoints = "http://etcd.invalid:2379" }\n')
    script = 'for f in resolv.conf nsswitch.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"'
    with socket.socket(type=socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        out = run("unshare", "-m", "sh", "-c", script, sandbox, daemon.build + "/failoverctl", "-c", daemon.conf,
                  "preflight", "x", check=False, timeout=25)
    assert "check this machine's DNS" in out


@pytest.mark.per_version
def test_space_and_compaction(build, etcd):
    etcd.options = ["--quota-backend-bytes", str(2 ** 20)]
    etcd.start()
    assert "--auto-compaction-retention" in preflight(build, etcd)
    assert not etcd.keys(), "preflight has written to etcd"
    while etcd.status(0)["dbSize"] < 0.81 * 2 ** 20:
        etcd.ctl("put", "ballast", "x" * 20000)
    with singlelab.running(build, MEMBER + etcd.block()) as daemon:
        assert "never been compacted" in wait_status(daemon, "of its quota")
    etcd.ctl("compact", "--physical", str(etcd.revision()))
    etcd.ctl("defrag")
    assert "etcd uses" in preflight(build, etcd)


def test_what_belongs_to_the_built_in_store_is_refused(build, etcd):
    etcd.start()
    with singlelab.running(build, MEMBER + etcd.block()) as daemon:
        wait_for_master()
        for words in (["set", "/a", "b"], ["get", "/a"], ["lock", "a", "--", "true"]):
            status, _, errors = daemon.ctl(*words)
            assert status != 0 and "uses an external etcd" in errors
        assert "needs no secession" in "".join(daemon.ctl("secede", "x")[1:])
        assert "uses an external etcd" in singlelab.ask("POST", "/v3/kv/range")[2]["error"]
        assert b"failoverd_etcd_writable 1" in singlelab.ask("GET", "/metrics")[2]


def test_prefix_of_another_cluster_is_left_alone(build, etcd):
    etcd.start()
    with singlelab.running(build, MEMBER + etcd.block()) as daemon:
        wait_for_master()
        assert "own prefix" not in daemon.ctl("preflight", "x")[1]
    before = etcd.keys()
    renamed = Daemon(build, MEMBER.replace('cluster "t"', 'cluster "u"') + etcd.block('prefix = "%s"' % PREFIX))
    assert "belong to another cluster" in renamed.ctl("preflight", "x")[1]
    assert "a cluster of this name already" in preflight(build, etcd)
    other = Daemon(build, MEMBER + etcd.block())
    other.start()
    try:
        assert "give each cluster its own prefix" in wait_status(other, "belong to another cluster")
        assert etcd.keys() == before
    finally:
        other.stop()


class Relay(http.server.BaseHTTPRequestHandler):
    """Closes each connection without warning, when its second write arrives."""
    protocol_version = "HTTP/1.1"

    def setup(self):
        super().setup()
        self.writes = []
        self.server.connections.append(self.writes)

    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"]))
        self.writes.append(bool(json.loads(request)["success"]))
        if sum(self.writes) == 2:
            self.close_connection = True
            return
        upstream = http.client.HTTPConnection("127.0.0.1", 2379)
        upstream.request("POST", self.path, request)
        answer = upstream.getresponse().read()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(answer), answer))


def test_no_connection_begins_with_a_write(build, etcd):
    """Rule E2. By itself, libcurl would send the write again on a new connection."""
    etcd.start()
    relay = http.server.ThreadingHTTPServer(("127.0.0.1", 3379), Relay)
    relay.connections = []
    threading.Thread(target=relay.serve_forever, daemon=True).start()
    with singlelab.running(build, MEMBER + 'etcd { endpoints = "http://127.0.0.1:3379" }\n'):
        wait_for("three broken connections", lambda: sum(sum(w) == 2 for w in relay.connections) >= 3)
    relay.shutdown()
    relay.server_close()
    assert not any(writes[0] for writes in relay.connections if writes)
