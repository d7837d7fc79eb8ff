"""Replication, clones and logins over TLS."""

import contextlib
import re
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from agents import ask
from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_mariadb
from mysql.steps import insert, switch_over, verify, warnings

ETH_P_IP = 0x0800
ROW = "a row that nobody else may read"


def certify(w):
    """Gives all servers a certificate. Returns the options that verify it."""
    for name in ("server", "other"):
        subprocess.run(w.nodes[0].inside(
            "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=" + name, "-addext",
            "subjectAltName=IP:127.0.0.1,IP:127.0.0.2", "-keyout", name + ".key", "-out", name + ".crt"),
            cwd=w.dir, check=True, capture_output=True)
    cert, key = w.dir + "/server.crt", w.dir + "/server.key"
    for node in w.nodes:
        node.configure("ssl_cert = {0}\nssl_ca = {0}\nssl_key = {1}".format(cert, key))
    return dict(sslmode="verify-full", sslrootcert=cert, sslcert=cert, sslkey=key)


@contextlib.contextmanager
def overheard():
    """Yields a list that gets the packets with ROW on the sandbox's loopback."""
    found, ending = [], threading.Event()

    def listen():
        while not ending.is_set():
            with contextlib.suppress(TimeoutError):
                found.extend(packet for packet in [tap.recv(1 << 17)] if ROW.encode() in packet)

    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as tap:
        tap.bind(("lo", ETH_P_IP))
        tap.setsockopt(socket.SOL_SOCKET, 33, 1 << 28)  # SO_RCVBUFFORCE: room for a whole clone
        tap.settimeout(0.1)
        listener = threading.Thread(target=listen)
        listener.start()
        try:
            yield found
        finally:
            ending.set()
            listener.join()


@databases(long=["mariadb", "mysql"])
@pytest.mark.per_version
def test_running_pair_moves_to_verified_tls(w):
    tls = certify(w)
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    one.sql("CREATE TABLE test.words (t text); INSERT INTO test.words VALUES ('%s')" % ROW)
    two, server = w.nodes[1], one.server()
    a2 = two.start_agent(sslmode="disable")
    with overheard() as packets:
        a2.run("clone", 1, primary=one.member())
        wait_for("the row in a plain clone", lambda: packets)
    assert "still replicates without TLS" in str(ask(two, "preflight", config=two.hello(**tls)["config"]))

    a2.send(two.hello(**dict(tls, sslrootcert=w.dir + "/other.crt")))
    assert "certificate" in a2.run("clone", 1, primary=one.member(), ok=False)["error"]

    for node in w.nodes:
        node.agent.send(node.hello(**tls))
        node.configure("require_secure_transport = ON")
    one.sql("SET GLOBAL require_secure_transport = ON")
    two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
    wait_for("the refusal", lambda: re.search("denied|insecure", a2.status()["reason"]))
    a2.run("rejoin", 1, primary=one.member())
    assert verify(one)[0].startswith("ok")

    one.sql("ALTER USER replicator@'127.0.0.1' REQUIRE X509")
    with overheard() as packets:
        a2.run("clone", 1, primary=one.member())
        one.sql("INSERT INTO test.words VALUES ('%s')" % ROW)
        w.caught_up(one, two)
    assert not packets and one.server() == server
    switch_over(one, two, 2)
    insert(two, 1)
    w.caught_up(two, one)


@on_mariadb
def test_trusted_certificate_for_a_host_name_does_not_stop_replication(w, monkeypatch):
    """It takes MariaDB 11.4 to show that; see test_debians.py."""
    subprocess.run(w.nodes[0].inside("sh", "-ec", """
        mkdir trusted
        new='openssl req -x509 -newkey rsa:2048 -nodes'
        $new -subj /CN=company -keyout ca.key -out trusted/ca.pem
        $new -subj /CN=db.example.org -CA trusted/ca.pem -CAkey ca.key -keyout db.key -out db.crt
        openssl rehash trusted"""), cwd=w.dir, check=True, capture_output=True)
    monkeypatch.setenv("SSL_CERT_DIR", w.dir + "/trusted")
    for node in w.nodes:
        node.configure("ssl_cert = {0}/db.crt\nssl_key = {0}/db.key".format(w.dir))
    one, _, two, _ = w.pair()
    assert b"SSL_CERT_DIR" in Path("/proc/%d/environ" % two.server()).read_bytes()
    insert(one, 1)
    w.caught_up(one, two)


@on_mariadb
def test_require_never_falls_back(w):
    w.nodes[0].configure("skip_ssl")
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    assert "replication from db1 is not encrypted" in warnings(one)
    two = w.nodes[1]
    a2 = two.start_agent(sslmode="require")
    assert "db1 offers no TLS" in a2.run("clone", 1, primary=one.member(), ok=False)["error"]
    a1.send(one.hello(sslmode="require"))
    a1.run("position", 1)
    a2.send(two.hello(sslmode="disable"))
    assert "receiver does not offer it" in a2.run("clone", 1, primary=one.member(), ok=False)["error"]


@databases(long=["mariadb"])
def test_full_server_that_insists_on_tls_is_checked_on_its_admin_port(w):
    certify(w)
    one = w.nodes[0]
    one.configure("require_secure_transport = ON\nextra_port = %d\nextra_max_connections = 3" % one.copy_port)
    _, agent, _ = w.primary()
    agent.run("slots", 1)
    agent.kill()
    one.sql("SET GLOBAL max_connections = 10")

    def is_full():
        one.client("SELECT sleep(600)")
        return sum(client.poll() is not None for client in w.clients) > 5

    wait_for("a full server", is_full, poll=POLL)
    agent = one.start_agent()
    agent.hold(1)
    wait_for("the admin port", lambda: has_told(agent, "on the admin port"))
    agent.wait_status(role="primary", healthy=True)

    agent.run("demote", 1, mode="immediate")
    agent.run("start", 1)
    variables = Path("/proc/%d/environ" % one.server()).read_bytes()
    assert b"SSL_CERT_FILE=/dev/null" not in variables and b"RES_OPTIONS=" in variables
