"""What tests of synchronous replication ask of a cluster, and do to it."""

import json
import re

from expect import now, run, wait_for
from lab import SERVICE

LIMIT = 90  # seconds for anything, on a busy machine
POLL = 0.2


def service(node):
    return wait_for("the status", lambda: node.ctl_json("status"), LIMIT, POLL)["services"][0]


def wait_protected(node, standbys=None, copies=1):
    """Until @node says that commits wait, for @standbys if some are named, and the record is true of no others."""
    def settled():
        r = service(node)["replication"]
        return (r["copies"] == copies and not r["waits"] and len(r["members"]) == len(r["standbys"]) + 1 and
                (standbys is None or r["standbys"] == sorted(n.name for n in standbys)) and r)
    return wait_for("commits to be protected", settled, LIMIT, POLL)


def configure(lab, options, sites=None):
    """Other options of the service, and sites by node, on all members while they run."""
    lab.extra = "".join("  %s\n" % option for option in options)
    for node in lab.nodes.values():
        text = lab.configuration(node)
        for member, site in (sites or {}).items():
            text = re.sub('(member "%s" {)' % member.name, r'\1 site = "%s" ' % site, text)
        with open(node.conf, "w", encoding="ascii") as file:
            file.write(text)
        node.ctl("reload")


def get(node, path):
    """Status and JSON of an answer of its API."""
    url = "http://%s:4001%s" % (node.address, path)
    answer = run(*node.inside("curl", "-s", "--noproxy", "*", "-w", "%{http_code}", url))
    return int(answer[-3:]), json.loads(answer[:-3])


def events(node, *kinds):
    return [e for e in get(node, "/v1/services/%s/history" % SERVICE)[1].get("events", []) if e["kind"] in kinds]


def wait_for_writes(writer, seconds=0.0):
    end = now() + seconds
    wait_for("writes", lambda: writer.last_ack() > end, LIMIT, 0.05)


def wait_until_told(node, text, *command):
    """Returns the output that contains @text."""
    def told():
        output = node.ctl(*command, check=False)
        return text in output and output

    return wait_for("%s to say: %s" % (command[0], text), told, LIMIT, POLL)
