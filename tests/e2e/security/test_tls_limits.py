"""Replayed, oversized, slow and many TLS handshakes."""

import contextlib
import socket
import ssl
import subprocess

import pytest

from expect import equal, now, wait_for
from harness.labs import shared_lab
from security.connections import connect_from, greet, greeting, until_closed
from storelab import API, RAFT
from tlslab import TlsLab, context_of

pytestmark = pytest.mark.own_lab

FLOOD = 4  # seconds; a lease of the profile "lan" lasts 3


@shared_lab
def lab_with_short_lease(build):
    with TlsLab(build, profile="lan") as lab:
        lab.start()
        yield lab


def client_hello(lab):
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context_of(lab.ca).wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="n1").do_handshake()
    return outgoing.read()


def test_a_replayed_greeting_is_refused(lab):
    n1, _, n3 = lab.stores

    def record():
        was_read, sent = greet(lab, n3.identity)
        return was_read and sent

    recorded = wait_for("the greeting itself to be read", record, poll=0.2)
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
        wait_for("its end", lambda: client.poll() is not None or not client.stdin.write(b"k\n"), poll=0.05)


def test_handshakes_have_limits(lab):
    n2, start = lab.stores[1], client_hello(lab)[:20]
    with n2.refusing("limit", "is too large"):
        until_closed(begin_handshake(n2, API, b""), 3 * (b"\x16\x03\x01\x40\x00" + b"\x01\x01\x00\x00" * 4096))
    with n2.refusing("limit", "changes its keys too often"):
        update_keys_until_closed(n2)
    with n2.refusing("limit", "handshake timed out"):
        until_closed(begin_handshake(n2, API, start), b"")
    with contextlib.ExitStack() as stack, n2.refusing("limit", "too many handshakes are under way"):
        for _ in range(600):
            stack.enter_context(begin_handshake(n2, API, start))
        equal(lab.ask(n2, "GET", "/version")[0], 200, "a client among them")


@pytest.mark.long
@pytest.mark.timing
def test_many_handshakes_cost_no_lease(lab_with_short_lease):
    """At the master, as many as it answers, for longer than a lease lasts."""
    lab = lab_with_short_lease
    name = lab.mastership()[0]
    master = next(m for m in lab.stores if m.name == name)
    hello, waiting, begun = client_hello(lab), [], 0
    with lab.keeping_the_lease():
        end = now() + FLOOD
        while now() < end or waiting:
            if now() < end and len(waiting) < 300:
                waiting.append(begin_handshake(master, API if begun % 5 else RAFT, hello))
                begun += 1
                continue
            with waiting.pop(0) as oldest, contextlib.suppress(ConnectionError):
                oldest.recv(1)
    print("    %d handshakes were begun" % begun)
