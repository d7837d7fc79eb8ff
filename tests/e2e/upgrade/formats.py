"""The versions of formats: in files, on the wire, and in the table of docs/design/formats.md."""

import base64
import os
import re
import struct
import sys

from earlier import ROOT
from expect import equal, run

FORMATS = ("log", "snapshot", "store commands", "member list", "member protocol", "join token")


def entries(path):
    """(type, payload) of the entries in one segment, up to what an earlier use of it has left."""
    with open(path, "rb") as file:
        data = file.read()
    at, last = 4096, None
    while at + 40 <= len(data):
        size, kind, entry_type, _, sequence = struct.unpack_from("<IBBHQ", data, at)
        if kind == 0 or last is not None and sequence != last + 1:
            return
        if kind == 1 and size:
            yield entry_type, data[at + 40:at + 40 + size]
        at, last = at + 40 + (size + 7 & ~7), sequence


def version_of_file(path):
    with open(path, "rb") as file:
        return struct.unpack("<8xI", file.read(12))[0]


def formats_of(folder):
    """{format: versions} in the files of a log."""
    found = {name: set() for name in FORMATS[:4]}
    for name in os.listdir(folder):
        path = os.path.join(folder, name)
        if name.startswith("snap-"):
            found["snapshot"].add(version_of_file(path))
        if re.fullmatch(r"wal-\d+", name):
            found["log"].add(version_of_file(path))
            for entry_type, payload in entries(path):
                if entry_type == 1:
                    found["store commands"].add(payload[0])
                elif entry_type == 2:  # behind the two lists that Raft reads, a length before each
                    learners_at = 1 + payload[0]
                    found["member list"].add(payload[learners_at + 1 + payload[learners_at]])
    return found


LISTEN = """
import socket, struct, sys
with socket.create_server((sys.argv[1], 7001)) as server:
    server.settimeout(50)
    with server.accept()[0] as member:
        print(struct.unpack("<16xI", member.recv(20, socket.MSG_WAITALL))[0])
"""


def protocol_of_members(node):
    """What a member says first to @node, in whose place we are."""
    node.crash()
    return int(run(*node.inside(sys.executable, "-c", LISTEN, node.address)))


def version_of_token(token):
    return base64.urlsafe_b64decode(token[:4])[0]


def documented():
    """{who writes it: {format: version}} by the documentation; the last one is "today"."""
    with open(os.path.join(ROOT, "docs/design/formats.md"), encoding="utf-8") as file:
        rows = re.findall(r"^\| `?([0-9a-f]{7,8}|today)`? \|((?: \d+ \|){6})$", file.read(), re.M)
    return {writer: dict(zip(FORMATS, map(int, versions.replace("|", " ").split())))
            for writer, versions in rows}


def check_formats(node, writer):
    wanted = documented()[writer]
    for name, versions in formats_of(os.path.join(node.dir, "lib/raft")).items():
        equal(versions, {wanted[name]}, "versions of the %s in the files of %s" % (name, node.name))
