"""A cluster that is founded with TLS encrypts its gossip. One that gets TLS later is told how to."""

import os
import re

import pytest

from expect import check, equal, wait_for
from security.test_tls_members import add_observer
from tlslab import TlsLab, read

UNENCRYPTED = "gossip is not encrypted"


def wait_pool(lab):
    for member in lab.stores:
        wait_for("the pool of " + member.name,
                 lambda: member.ctl("members", check_status=False).count("alive") == len(lab.stores), poll=0.2)


def wait_key(lab):
    """The only one, which all members have."""
    def common():
        keys = re.findall(r"(\S{43}=) +\[(\d)/", lab.stores[0].ctl("keys", "list", check_status=False))
        return len(keys) == 1 and int(keys[0][1]) == len(lab.stores) and keys[0][0]

    wait_pool(lab)
    return wait_for("one key everywhere", common, poll=0.2)


@pytest.mark.own_lab
def test_a_new_cluster_makes_a_key_and_passes_it_on(lab):
    key = wait_key(lab)
    n4 = add_observer(lab)
    equal(wait_key(lab), key)
    for member in lab.stores:
        wait_for("the key on the disk", lambda: '"undecided": false' in read(member.dir + "/lib/gossip-keys"))
        member.kill()
    os.unlink(n4.dir + "/lib/gossip-keys")
    for member in lab.stores:
        member.start()
    equal(wait_key(lab), key)
    n1 = lab.stores[0]
    check(UNENCRYPTED not in n1.log() + n1.ctl("config", "check") and key not in n1.log(), n1.log())
    equal(os.stat(n1.dir + "/lib/gossip-keys").st_mode & 0o777, 0o600)


def test_an_existing_cluster_stays_as_it_is_and_is_told(build, sandbox):
    with TlsLab(build) as lab:
        for member in lab.stores:
            member.tls_block = None
            member.configure()
            member.start()
        for member in lab.stores:
            member.wait_said("has caught up with the cluster")
        for member in lab.stores:
            member.kill()
            member.tls_block = ""
            member.configure()
        lab.start()
        add_observer(lab)
        wait_pool(lab)
        for member in lab.stores:
            member.wait_said(UNENCRYPTED)
        check(UNENCRYPTED in lab.stores[0].ctl("config", "check"), "config check is silent")
