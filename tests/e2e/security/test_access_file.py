"""failoverctl on a machine that has nothing but the file from "auth issue"."""

import os
import subprocess
from pathlib import Path

import pytest

from expect import LIMIT, check, equal, wait_for
from harness.labs import shared_lab
from tlslab import SERVICE, Silent, TlsLab


@shared_lab
def lab(build):
    with TlsLab(build, kind=Silent) as lab:
        lab.start()
        yield lab


def says(lab, command, status, words=""):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=LIMIT, cwd=lab.dir, check=False)
    check(done.returncode == status and words in done.stdout, "%s: %d\n%s" % (command, done.returncode, done.stdout))


def issue(lab, name, *roles):
    first = lab.stores[0]
    return first.inside(lab.build + "/failoverctl", "-c", first.conf, "auth", "issue", name, *roles)


def test_the_file_is_private_and_never_replaced(lab):
    path = Path(lab.dir, "bob.access")
    says(lab, issue(lab, "bob", "nonsense"), 2, "nonsense")
    check(not path.exists(), "a refused command has left a file")
    says(lab, issue(lab, "../bob", "read"), 2, "not a valid name")
    says(lab, issue(lab, "bob", "read"), 0, "wrote bob.access")
    text = path.read_text()
    equal(path.stat().st_mode & 0o777, 0o600)
    check("PRIVATE KEY" not in text, "it has a key")
    says(lab, issue(lab, "bob", "admin"), 1, "File exists")
    equal(path.read_text(), text)

    bob = [lab.build + "/failoverctl", "--access", path]
    says(lab, [*bob, "pause", SERVICE], 4, "needs the role operate")
    path.write_text(text.replace("\n", " \r\n"), encoding="utf-8-sig")
    says(lab, [*bob, "who-is-master"], 0)
    path.write_text(text, encoding="utf-16")
    says(lab, [*bob, "who-is-master"], 2, "not UTF-8")
    path.write_text(text.partition("token")[0])
    says(lab, [*bob, "who-is-master"], 2, "expected the lines")
    path.write_text(text)
    lab.stores[0].ctl("auth", "token", "remove", "bob")
    says(lab, [*bob, "who-is-master"], 4)


@pytest.mark.spoils_lab
def test_commands_go_through_any_member_that_lives(lab):
    first, second, third = lab.stores
    says(lab, issue(lab, "alice", "admin"), 0)
    alice = ["env", "FAILOVERCTL_ACCESS=alice.access", lab.build + "/failoverctl"]
    for words in "drain", "restart", "clone", "maintenance begin", "gossip leave":
        says(lab, [*alice, *words.split()], 2, "acts on one node")
    says(lab, [*alice, "--endpoint", "https://" + second.address, "drain", "--dry-run"], 0)

    def move_to(member):
        wait_for(member.name + " to be ready", poll=0.1, condition=lambda: (
            "not eligible" not in third.ctl("why-not", SERVICE, member.name, check_status=False)))
        says(lab, [*alice, "switchover", "--to", member.name], 0)

    if lab.mastership()[0] != second.name:
        move_to(second)
    first.kill()
    for member in second, third:
        wait_for("a leader", lambda m=member: "done" in m.ctl("set", "/leader", "done", check_status=False), poll=0.1)
    move_to(third)
    for words in ("who-is-master", "history", "wait master", "pause", "resume", "cancel", "lost",
                  "maintenance end " + second.name, "member list", "auth token list", "set /a 1", "lock one true",
                  "backup copy", "gossip members", "gossip event hello"):
        says(lab, [*alice, *words.split()], 0)
    says(lab, [*alice, "tls", "status"], 1, "no connection to " + first.name)
    check(os.path.getsize(lab.dir + "/copy") > 0, "the backup is empty")
    says(lab, [*alice, "--endpoint", "https://%s,https://%s" % (first.address, second.address), "drain"], 3,
         first.address)
