"""What earlier programs have stored opens, with all that was in it.

For each fixture in tests/fixtures, three members go on with its data, and answer as the programs did that wrote it.
The versions in docs/design/formats.md are compared with those files, and with what is written today."""

import glob
import json
import os

import pytest

from expect import check, equal, run
from harness.labs import shared_lab
from harness.selection import PACKAGES
from tlslab import token_in
from upgrade.formats import check_formats, documented, protocol_of_members, version_of_token
from upgrade.stored import Fixture, agents, answers, ask, clients

pytestmark = pytest.mark.own_lab

FIXTURES = [fixture for commit in documented() if commit != "today"
            for fixture in (Fixture(commit), Fixture(commit, "mariadb"))
            if fixture.database == "postgres" or not fixture.is_basic]
WITH_TLS = [fixture for fixture in FIXTURES if not fixture.is_basic]


def each_of(fixtures, quick=False):
    def parameter(fixture):
        tier = [pytest.mark.quick] if quick and fixture.database == "postgres" else []
        return pytest.param(fixture, id=str(fixture), marks=[pytest.mark.needs(*PACKAGES[fixture.database]), *tier])

    return pytest.mark.parametrize("fixture", [parameter(fixture) for fixture in fixtures])


@shared_lab
def lab(build, fixture):
    """The members have the fixture's data, and do not run yet."""
    with fixture.lab(build) as lab:
        lab.unpack()
        yield lab


@shared_lab
def new_lab(build):
    with Fixture("today").lab(build) as lab:
        lab.start_certified()
        yield lab


def compare(found, recorded):
    equal(set(found), set(recorded), "questions")
    for question, answer in recorded.items():
        equal(found[question], answer, question)


def test_what_is_written_today_is_documented(new_lab):
    db1, today = new_lab.db1, documented()["today"]
    db1.ctl("set", "/key", "value")
    db1.ctl("backup", os.path.join(new_lab.dir, "backup"))
    check_formats(db1, "today")
    token = token_in(db1.ctl("member", "add", "db4", "10.77.0.14", "observer"))
    equal(version_of_token(token), today["join token"], "version of the join token")
    for node in new_lab.nodes.values():  # the greeting is read without TLS
        node.stop()
        with open(node.conf, "w", encoding="ascii") as file:
            file.write(new_lab.configuration(node).replace("tls { }", ""))
    db1.start()
    equal(protocol_of_members(new_lab.db2), today["member protocol"], "version of the member protocol")


@each_of(FIXTURES, quick=True)
def test_what_was_stored_opens(lab, fixture):
    """Twice: the second time with what today's programs have added to it."""
    recorded = fixture.load("answers.json")
    for node in lab.nodes.values():
        check_formats(node, fixture.commit)
    equal(version_of_token(fixture.load("secrets.json")["join token"]), documented()[fixture.commit]["join token"],
          "version of the join token")
    compare(agents(lab), fixture.load("agents.json"))
    lab.start()
    compare(answers(lab), recorded)
    added = json.loads(lab.db2.ctl("-o", "json", "set", "/_new/key", "value"))["node"]
    check(added["modifiedIndex"] > recorded["events"][-1]["node"]["modifiedIndex"], added)
    for node in lab.nodes.values():
        node.ctl("backup", os.path.join(node.dir, "backup"))
    for node in lab.nodes.values():
        node.die()
    for node in lab.nodes.values():
        node.boot()
    compare(answers(lab), recorded)
    equal(ask(lab.db1, "/v2/keys/_new/key?quorum=true")["node"], added, "what was added")


@each_of(WITH_TLS)
def test_the_same_clients_are_let_in(lab, fixture):
    compare(clients(lab), fixture.load("clients.json"))


@pytest.mark.needs("libfaketime")
@each_of(WITH_TLS[:1])
def test_what_was_stored_opens_when_its_certificates_have_expired(lab, fixture, monkeypatch):
    """They are valid for ten years. After that, members accept those that they have stored as known."""
    monkeypatch.setenv("LD_PRELOAD", glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0])
    monkeypatch.setenv("FAKETIME", "+11y")
    monkeypatch.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
    monkeypatch.setenv("FAKETIME_DISABLE_SHM", "1")
    lab.start()
    compare(answers(lab), fixture.load("answers.json"))
    check("expired" in lab.db1.ctl("tls", "status", check=False), "the clocks are not ahead")
    for node in lab.nodes.values():
        node.crash()
        run("rm", "-r", node.dir + "/lib/raft", node.dir + "/lib/tls")
    lab.unpack()
    compare(clients(lab), fixture.load("clients.json"))
