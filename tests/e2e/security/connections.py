"""Connections that a member with TLS must refuse, and what it says about them."""

import contextlib
import ctypes
import http.client
import re
import socket
import ssl
import struct

from expect import LIMIT, Failure, check, equal
from harness.isolation import CLONE_NEWNET
from storelab import RAFT
from tlslab import context_of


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
    with open("/proc/thread-self/ns/net", "rb") as own, open("/run/netns/" + machine.name, "rb") as other:
        equal(libc.setns(other.fileno(), CLONE_NEWNET), 0, "setns")
        try:
            return socket.create_connection((address, port), LIMIT)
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
    session = context_of(lab.ca, identity).wrap_bio(incoming, outgoing, server_hostname=n1.address)
    with connect_from(n3, n1.address, RAFT) as s, contextlib.suppress(ssl.SSLError, ConnectionError):
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                if unsent:
                    unsent = unsent[session.write(unsent):]
                return b"belongs to cluster" in session.read(4096), sent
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
