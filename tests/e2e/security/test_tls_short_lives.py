"""A cluster whose certificates live for minutes, and are renewed as an ACME client does it."""

import os
import shutil
import time

import pytest

from expect import equal, now, wait_for
from storelab import STEADY
from tlslab import Authority, TlsLab, read, replace

SECONDS = 60 * float(os.environ.get("MINUTES", 1))
LIFETIME = float(os.environ.get("LIFETIME", 60))  # seconds


def renew(member, authority):
    """In place, and one file after the other."""
    identity = authority.issue(member.name + ".example.com", None, seconds=LIFETIME, age=0)
    for ending in (".key", ".crt"):
        shutil.copyfile(identity + ending, member.identity + ending)


def complaints(lab):
    statuses = [member.ctl("status", check_status=False) for member in lab.stores]
    return [status for status in statuses if "All is well." not in status]


@pytest.fixture
def lab(build, sandbox):
    with TlsLab(build, profile=STEADY) as lab:
        yield lab


@pytest.mark.long
def test_renewals_cause_no_problem_and_no_change_of_master(lab):
    authority = Authority(lab, "company")
    replace(lab.ca, read(authority.certificate))
    for member in lab.stores:
        member.identity = member.dir + "/own"
        member.tls_block = 'ca_file = "{0}"  cert_file = "{1}.crt"  key_file = "{1}.key"'.format(
            lab.ca, member.identity)
        member.configure()
        renew(member, authority)
        member.start()
    # Each is renewed when two thirds of its life are over; the first time sooner, so that they take turns.
    period, began = LIFETIME * 2 / 3, now()
    due = {member: began + period * (i + 1) / len(lab.stores) for i, member in enumerate(lab.stores)}
    wait_for("all to be well", lambda: not complaints(lab), poll=0.5)
    rounds = 0
    with lab.keeping_the_lease():
        while now() < began + SECONDS:
            for member in lab.stores:
                if now() >= due[member]:
                    renew(member, authority)
                    due[member] = now() + period
            equal(complaints(lab), [], "after %d s" % (now() - began))
            rounds += 1
            time.sleep(2)  # the pace of the monitoring
        lab.wait_certificates()
    equal([line for member in lab.stores for line in member.log().split("\n")
           if "TLS: " in line and "using certificate" not in line], [], "what the journals say of TLS")
    print("    %d certificates in %d s; all members said %d times that all is well" %
          (authority.issued, now() - began, rounds))
