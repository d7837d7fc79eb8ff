"""What configuration management needs: commands that can be repeated, secrets in files, and candidate files."""

import json
import secrets
from pathlib import Path

import pytest

from expect import run
from harness.labs import shared_lab
from singlelab import NODE, running

CONFIGURATION = """node "a" { data_dir = "DIR/lib"  run_dir = "DIR/run"  user = "nobody" }
cluster "t" { trusted_network = true  member "a" { address = "%s" } }
""" % NODE
SERVICE = 'service "%s" { vip { address = "10.88.0.%d"  interface = "lo" } }\n'


@shared_lab
def d(build):
    with running(build, CONFIGURATION) as daemon:
        assert daemon.ctl("wait", "quorum")[0] == 0
        yield daemon


def saved(d, name, text):
    path = Path(d.dir, name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return str(path)


def add_twice(d, *words):
    for changed in True, False:
        status, answer = d.ctl_json(*words, "--if-needed")
        assert (status, answer.get("changed")) == (0, changed), answer
    assert d.ctl(*words)[0] == 4


@pytest.mark.parametrize("kind, prefix", [("user", ""), ("token", "fod.own.")])
def test_an_account_gets_its_secret_from_a_file(d, kind, prefix):
    secret = prefix + secrets.token_hex(32)
    path, other = saved(d, "secret", secret + "\n"), saved(d, "other", prefix + secrets.token_hex(32))
    add_twice(d, kind, "add", "own", "read", "keys", "--secret-file", path)
    assert d.ctl("auth", "enable")[0] == 0
    assert "own" in d.ctl_json("--user", "own:" + secret, "auth", "status")[1]["caller"]
    again = [kind, "add", "own", "keys", "--if-needed", "--secret-file"]
    assert "other roles" in d.ctl(*again, path)[2]
    assert "another secret" in d.ctl(*again, other, "read")[2]
    told = run(d.build + "/failoverctl", "-c", d.conf, "-o", "json", *again, "-", "read", input=secret)
    assert json.loads(told)["changed"] is False and secret not in told + d.log()


def test_wrong_secrets_and_misplaced_options_are_refused(d):
    for secret in "", "fod.t.1234", "fod.other." + secrets.token_hex(32), "fod.t." + "x" * 64:
        assert d.ctl("token", "add", "t", "--secret-file", saved(d, "secret", secret))[0] == 2
    for line in ("token add t --secret-file /nonexistent", "token remove t --if-needed", "member list --if-needed",
                 "keys list --secret-file -", "config dump --as x"):
        assert d.ctl(*line.split())[0] == 2, line


def test_entries_and_members_are_added_once(d):
    add_twice(d, "token", "add", "made", "read")
    add_twice(d, "role", "add", "shop")
    add_twice(d, "client-cert", "add", "app", "shop")
    add_twice(d, "member", "add", "b", "10.88.0.3", "observer")
    assert d.ctl("member", "add", "b", "10.88.0.4", "observer", "--if-needed")[0] == 4
    assert d.ctl("member", "add", "b", "10.88.0.3", "witness", "--if-needed")[0] == 4


@pytest.mark.own_lab
def test_a_candidate_says_what_its_changes_need(d):
    def needs(text):
        status, answer = d.ctl_json("config", "check", saved(d, "tmp/new", text), "--as", d.conf)
        assert status == 0, answer
        return [(change["needs"], change["drops_service"]) for change in answer["changes"]]

    installed = Path(d.conf).read_text()
    assert needs(installed) == []
    assert needs(installed.replace('member "a" {', 'member "a" { site = east ')) == [("reload", False)]
    assert needs(installed.replace('member "a" {', 'member "a" { raft_port = 7002 ')) == [("member update", False)]
    assert needs(installed + SERVICE % ("web", 9)) == [("restart of all", False)]
    assert d.ctl_json("config", "check", d.conf)[1]["changes"] is None


@pytest.mark.spoils_lab
def test_a_candidate_is_judged_with_the_installed_files(d):
    def judge(text, place):
        status, _, said = d.ctl("config", "check", saved(d, "tmp/new", text), "--as", d.dir + place)
        return status, said

    assert judge(SERVICE % ("m", 100), "/conf.d/m.conf")[0] == 0
    installed = saved(d, "conf.d/m.conf", SERVICE % ("m", 100))
    assert judge(SERVICE % ("m", 100), "/tmp/../conf.d/m.conf")[0] == 0
    for place, head in ("/conf.d/a.conf", ""), ("/conf.d/z.conf", ""), ("/failoverd.conf", Path(d.conf).read_text()):
        assert judge(head + SERVICE % ("z", 101), place)[0] == 0
        status, said = judge(head + SERVICE % ("z", 100), place)
        assert status == 1 and installed in said and "tmp/new:" in said, said
    for place in "/conf.d/m.txt", "/m.conf":
        assert "would not be read" in judge("", place)[1]
    added = saved(d, "conf.d/z.conf", SERVICE % ("z", 100))
    status, out, said = d.ctl("reload")
    assert status == 1 and installed in out + said and added in out + said
