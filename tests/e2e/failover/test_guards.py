"""The member refuses or warns in the same way for every client, and failoverctl asks an operator at a terminal."""

import json
import os
import subprocess

import pytest

from expect import LIMIT, run, wait_for
from harness.selection import databases
from lab import SERVICE
from pairlab import exit_of, fit_pair
from synclab import configure, get, service, wait_protected

pytestmark = pytest.mark.long_lease
on_postgres = databases("postgres")


def send(node, method, path):
    url = "http://%s:4001%s" % (node.address, path)
    answer = run(*node.inside("curl", "-s", "--noproxy", "*", "-X", method, "-w", "%{http_code}", url))
    return int(answer[-3:]), json.loads(answer[:-3])


def kinds(answer):
    return [hazard["kind"] for hazard in answer["hazards"]]


def at_terminal(node, typed, *words, sees_question=True):
    """The exit status and output of failoverctl. The question comes before the answer is read, and the terminal keeps
    both until then."""
    ours, theirs = os.openpty()
    os.write(ours, typed.encode())
    done = subprocess.run(node.inside(node.lab.build + "/failoverctl", "-c", node.conf, *words), stdin=theirs,
                          stdout=subprocess.PIPE, stderr=theirs if sees_question else subprocess.STDOUT,
                          timeout=2 * LIMIT, check=False)
    os.write(theirs, b"THE END")
    shown = b""
    while not shown.endswith(b"THE END"):
        shown += os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
    return done.returncode, (shown + done.stdout).decode()


def in_maintenance(node):
    return any(m.get("maintenance") for m in get(node, "/v1/status")[1]["members"])


@pytest.fixture
def pair(lab):
    primary, standby = fit_pair(lab)
    for node in lab.nodes.values():
        node.ctl("wait", "well", "--timeout", "2min", timeout=150)
    return primary, standby


@on_postgres
def test_a_terminal_is_asked_before_a_healthy_standby_goes(lab, pair):
    _, standby = pair
    server = standby.postmaster()
    for words in (["clone"], ["maintenance", "begin"], ["member", "remove", "witness"]):
        status, text = at_terminal(standby, "no\n", *words)
        assert status == 4 and "Go on?" in text, text
    assert standby.postmaster() == server and not in_maintenance(standby)
    assert len(get(standby, "/v1/members")[1]["members"]) == 3
    # Nobody answers, as under Ansible; --yes is given; the operator agrees.
    for typed, flags, sees_question in (("", [], False), ("", ["--yes"], True), ("yes\n", [], True)):
        wait_for("the standby to be needed",
                 lambda: kinds(get(standby, "/v1/hazards?order=maintenance")[1]) == ["weaker"])
        status, text = at_terminal(standby, typed, "maintenance", "begin", *flags, sees_question=sees_question)
        assert status == 0 and "cannot fail over" in text and ("Go on?" in text) == bool(typed), text
        standby.ctl("maintenance", "end")


@on_postgres
def test_a_question_without_an_answer_changes_nothing(lab, pair):
    primary, standby = pair
    status, text = at_terminal(primary, "", "member", "remove", standby.name, "--timeout", "3s")
    assert status == 4 and "no answer" in text, text
    assert len(get(primary, "/v1/members")[1]["members"]) == 3


@on_postgres
def test_a_stop_is_announced_for_each_service(lab, pair):
    primary, standby = pair
    for node, text in ((primary, "switches %s over to %s" % (SERVICE, standby.name)),
                       (standby, "cannot fail over without"), (lab.witness, "if one more member fails")):
        wait_for(text, lambda: text in node.ctl("drain", "--for-stop", "--dry-run"), poll=0.2)
    assert service(primary)["holder"] == primary.name


@on_postgres
@pytest.mark.spoils_lab
def test_http_needs_force_to_take_the_only_strict_standby(lab, pair):
    primary, standby = pair
    configure(lab, ["ttl = 8s", "replication = strict"])
    wait_protected(primary)
    clone = "/v1/services/%s/clone" % SERVICE
    wait_for("the dry run to be refused", lambda: get(standby, clone + "?dry_run=true")[0] == 409, poll=0.2)
    server = standby.postmaster()
    status, answer = send(standby, "POST", clone)
    assert status == 409 and answer["refused"] and kinds(answer)[0] == "refused", answer
    status, text = exit_of(standby, "clone", "--timeout", "2s")
    assert status == 4 and answer["hazards"][0]["text"] in text, text
    member = next(m["id"] for m in get(standby, "/v1/members")[1]["members"] if m["name"] == standby.name)
    status, answer = send(standby, "DELETE", "/v2/members/" + member)
    assert status == 409 and "strict" in answer["message"], answer
    assert standby.postmaster() == server

    # Maintenance stops nothing by itself, so a client that could begin it still can.
    status, answer = send(standby, "POST", "/v1/maintenance/begin")
    assert status == 200 and kinds(answer)[0] == "outage", answer
    standby.ctl("maintenance", "end")
    standby.ctl("clone", "--force", timeout=200)
    assert standby.postmaster() != server
