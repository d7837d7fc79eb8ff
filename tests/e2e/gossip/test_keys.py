"""The keys of an encrypted pool."""

import os

import pytest

from expect import check, equal, wait_for
from gossip.pool import KEY, KEY_NEW, Agent, agree, pool_of, serf, statuses

pytestmark = [pytest.mark.needs("serf"), pytest.mark.own_lab]


@pytest.fixture
def pool():
    return "sealed"


def test_keys_are_changed_while_all_goes_on(lab):
    node, agent = lab.stores[0], lab.agents[0]
    check("[5/5]" in node.ctl("keys", "list"), "one key everywhere")
    node.ctl("keys", "install", KEY_NEW)
    check("[5/5]" in serf(agent, "keys", "-list"), "two keys everywhere")
    serf(agent, "keys", "-use", KEY_NEW)
    node.ctl("keys", "remove", KEY)
    listed = serf(agent, "keys", "-list")
    check(KEY_NEW in listed and KEY not in listed.replace(KEY_NEW, ""), listed)
    equal(statuses(node), {m.name: "alive" for m in lab.everybody()})


def test_whoever_missed_a_change_of_keys_is_told_why(lab):
    """And is back with the new key in its configuration, once its old keyring is gone."""
    node, away = lab.stores[0], lab.stores[2]
    keyring = os.path.join(away.dir, "lib/keyring")
    with open(away.conf, encoding="ascii") as file:
        before = file.read()

    def restart(key):
        away.kill()
        with open(away.conf, "w", encoding="ascii") as file:
            file.write(before.replace(KEY, key).replace("  key =", '  keyring_file = "%s"  key =' % keyring))
        away.start()

    restart(KEY)
    lab.wait_pool()
    away.kill()
    agree([node], {**{m.name: "alive" for m in lab.everybody()}, away.name: "failed"})
    for order, key in (("install", KEY_NEW), ("use", KEY_NEW), ("remove", KEY)):
        check("1 failed members have missed this change" in node.ctl("keys", order, key), order)
    restart(KEY_NEW)
    for machine in node, away:
        wait_for("%s to say why" % machine.name, lambda m=machine: "cannot decrypt messages from" in m.log(), poll=0.1)
    check("the one in the configuration is not among them" in away.log(), "whose keys are used")
    os.unlink(keyring)
    restart(KEY_NEW)
    lab.wait_pool()


def test_whoever_has_no_key_stays_outside(lab):
    outsider = lab.add(Agent, "s9", 29)
    lab.sealed = False
    outsider.start()
    lab.sealed = True
    wait_for("the outsider to be refused", lambda: "encrypted" in outsider.log().lower(), poll=0.1)
    check("s9" not in pool_of(lab.stores[0]), "it is in the pool")
