"""Plays somebody without credentials, who tries every route and port that a member has."""

import json
import re
import subprocess
from pathlib import Path

from expect import check, equal

ROOT = Path(__file__).resolve().parents[2]
AS_NOBODY_SPECIAL = ["setpriv", "--reuid", "daemon", "--regid", "daemon", "--clear-groups"]
# These have no data: the page's files, the version, and whether credentials are needed.
WITHOUT_DATA = {"/ui", "/version", "/v1/auth", "/v1/auth/", "/v2/auth/enable/"}
SECRETS = r"PRIVATE KEY|fod\.[A-Za-z0-9_-]{20}|\"retired\"|:failoverd:[A-Za-z0-9+/]{20}"

# Runs where the stranger is, with nothing but Python's library. Prints what it was given.
PROGRAM = """
import contextlib, http.client, json, socket, ssl
context = ssl._create_unverified_context()
found = set()
for address in ASKED["addresses"]:
    for client in (http.client.HTTPConnection(address, ASKED["api_port"], timeout=20),
                   http.client.HTTPSConnection(address, ASKED["api_port"], timeout=20, context=context)):
        for path in ASKED["paths"]:
            for method in ASKED["methods"]:
                try:
                    client.request(method, path, "value=x" if method in ("PUT", "POST") else None,
                                   {"Content-Type": "application/x-www-form-urlencoded"})
                    answer = client.getresponse()
                    if answer.status < 400 or (path in ASKED["checks"] and answer.status == 503):
                        found.add(path if method == "GET" else method + " " + path)
                    client.close() if answer.status < 400 else answer.read()
                except (OSError, http.client.HTTPException):
                    client.close()
    with contextlib.suppress(OSError), socket.create_connection((address, ASKED["raft_port"]), 5) as plain:
        with context.wrap_socket(plain) as member:
            member.sendall(bytes(64))
            if member.recv(1):
                found.add("raft_port")
    with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as gossip:
        gossip.settimeout(0.5)
        gossip.sendto(b"\\x00\\x81\\xa5SeqNo\\x01", (address, ASKED["gossip_port"]))  # a ping
        if gossip.recv(1):
            found.add("gossip_port")
print(json.dumps(sorted(found)))
"""


def routes(service):
    """All paths of daemon/api/routes.c, and those of them that are health checks."""
    table = (ROOT / "daemon/api/routes.c").read_text().split("routes[] = {")[1]
    named = "/v1/services/" + service
    paths = [(named if is_of_service else "") + path
             for is_of_service, path in re.findall(r'^ +\{ (SERVICE )?"(/[^"]*)"', table, re.M)]
    paths += [top + name + end for top, name in re.findall(r'ACCOUNTS\("(.*?)", +"(.*?)"', table) for end in ("", "/x")]
    checks = []
    for path, right in re.findall(r'CHECK\("(.*?)", +(\w+)', table):
        paths += [path, named + path]
        checks += [path, named + path] if right == "HEALTH" else []
    check(len(paths) > 100 and len(checks) > 30, "the table of routes has changed its form")
    return [path.replace("?", "1").rstrip("+") for path in paths] + ["/v2/keys/stranger"], checks


def ports():
    """The defaults of a member in conf/options.c."""
    rows = re.findall(r'"member", "(\w+_port)".*?defaults = \{ "(\d+)"', (ROOT / "conf/options.c").read_text())
    equal(sorted(name for name, _ in rows), ["api_port", "gossip_port", "raft_port"], "the ports that are tried")
    return {name: int(port) for name, port in rows}


def gains(place, addresses, service, methods=("GET", "PUT", "POST", "DELETE")):
    """What a program gets from these members, beyond health checks. @place is the command that puts it somewhere."""
    paths, checks = routes(service)
    asked = dict(ports(), addresses=addresses, paths=paths, checks=checks, methods=methods)
    found = json.loads(subprocess.run([*place, "/usr/bin/python3", "-I", "-"], text=True, check=True, cwd="/",
                                      input="ASKED = %r\n%s" % (asked, PROGRAM), stdout=subprocess.PIPE).stdout)
    check("/liveness" in found, "not even a health check was answered")
    return sorted(set(found) - set(checks) - WITHOUT_DATA)


def readable_secrets(place, *files):
    """Those in which a user without privileges finds a key, a token or a password."""
    return subprocess.run([*place, *AS_NOBODY_SPECIAL, "grep", "-lsE", "--devices=skip", SECRETS, *files],
                          text=True, stdout=subprocess.PIPE, check=False, cwd="/").stdout.split()


def check_kept_out(outside, namespaces, service):
    """@namespaces has the network namespace of each member, by its address. @outside is a @place for gains()."""
    equal(gains(outside, list(namespaces), service), [], "what a stranger on the network gets")
    for address, namespace in namespaces.items():
        local_user = ["ip", "netns", "exec", namespace, *AS_NOBODY_SPECIAL]
        equal(gains(local_user, ["127.0.0.1", address], service), [], "what a local user gets on " + address)
