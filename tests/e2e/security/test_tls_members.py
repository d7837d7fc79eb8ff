"""The cluster's own CA, where members have come and gone and the others' files do not say so."""

import os
import re
import shutil
import signal

import pytest

from expect import check, equal, wait_for
from procedures.commands import Command
from tlslab import SERVICE, Member, read, serial_of, token_in

EX_USAGE = 64


def invited(said):
    return sorted(re.findall(r"^on (\S+), run:", said, re.M))


def add_observer(lab):
    """It is in no file but its own."""
    n4 = lab.add(Member, "n4", 14)
    lab.stores.append(n4)
    n4.configure()
    n4.failoverd("--join", token_in(lab.stores[0].ctl("member", "add", "n4", n4.address, "observer")))
    n4.start()
    lab.wait_certificates()
    return n4


def wait_noted(member, name, is_listed):
    wait_for("the member list of " + member.name,
             lambda: ('"%s"' % name in read(member.dir + "/run/members")) == is_listed, poll=0.1)


@pytest.mark.own_lab
def test_certificates_go_by_the_list_of_the_cluster(lab):
    n1 = lab.stores[0]
    client = n1.issue("n4")
    n4 = add_observer(lab)
    wait_noted(n1, "n4", True)
    n1.failoverd("--issue", "n4", status=EX_USAGE)
    order = n1, "POST", "/v1/services/%s/resume" % SERVICE
    equal(lab.ask(*order, identity=client)[0], 403, "an order of a client that had the name first")
    check(lab.ask(*order, identity=n4.identity)[0] not in (401, 403), "a member may give no order")
    shutil.copy(n1.tls_dir + "/ca.key", n4.tls_dir)  # as if the old CA had been made there
    with lab.keeping_the_lease():
        lab.certify("--replace-ca")
        lab.wait_certificates()
    check(not os.path.exists(n4.tls_dir + "/ca.key"), "an observer keeps the key of the old CA")

    stays, goes = ("n3", "n2") if lab.mastership()[0] == "n3" else ("n2", "n3")
    n1.ctl("member", "remove", goes)
    wait_noted(n1, goes, False)
    equal(invited(n1.failoverd("--init-ca")), [stays, "n4"])


@pytest.mark.own_lab
def test_removal_revokes_the_certificate_even_of_a_member_that_is_long_gone(lab):
    n1 = lab.stores[0]
    n4 = add_observer(lab)
    n4.wait_said("has caught up with the cluster")
    wait_for("n4's disk in its own member list", lambda: "[unstarted]" not in n4.ctl("member", "list"), poll=0.1)
    n4.kill()
    n1.restart()
    serial = serial_of(n4.identity).removeprefix("serial=").lstrip("0")
    check("revoked" not in n1.ctl("member", "remove", "n4", "--dry-run"), "a dry run revokes")
    said = n1.ctl("member", "remove", "n4")
    check("revoked its certificate " + serial in said, said)
    for member in lab.stores[:3]:
        member.wait_said(serial + " is revoked")
    n4.start()
    wait_for("a refusal", lambda: any('certificate revoked ("n4"' in m.log() for m in lab.stores[:3]), poll=0.1)
    n4.wait_said("has gone on without this member")
    said = n1.ctl("member", "remove", "n2" if lab.mastership()[0] == "n3" else "n3", "--keep-certificate")
    check("revoked" not in said, said)


@pytest.mark.long
@pytest.mark.own_lab
def test_a_killed_removal_revokes_when_it_is_repeated(lab):
    n1, command = lab.stores[0], "member remove n4"
    n4 = add_observer(lab)
    n4.wait_said("has caught up with the cluster")
    serial = serial_of(n4.identity).removeprefix("serial=").lstrip("0")
    Command(n1, command, "after", 1).expect(-signal.SIGKILL)
    check("name=n4" in n1.ctl("member", "list"), "it is removed before that is recorded")
    Command(n1, "cancel " + SERVICE).expect(0, "cancelled")
    Command(n1, command, "before", 2).expect(-signal.SIGKILL)
    wait_noted(n1, "n4", False)
    check('"%s"' % command in n1.ctl("status", check_status=False), "the status does not tell of it")
    for moment in ("after", 1), ("after", 2), ("after", 3):
        Command(n1, command, *moment).expect(-signal.SIGKILL, "continuing")
    Command(n1, command).expect(0, "revoked its certificate " + serial)
    for member in lab.stores[:3]:
        member.wait_said(serial + " is revoked")
    Command(n1, command).expect(1, "unknown member")
