"""The keys of an encrypted pool."""

import json
import pathlib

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


def restart(machine, old="", new=""):
    machine.kill()
    conf = pathlib.Path(machine.conf)
    conf.write_text(conf.read_text().replace(old, new))
    machine.start()


def has_only(node, key):
    listed = node.ctl("keys", "list", check_status=False)
    return key in listed and listed.count("[") == 1 and "[5/5]" in listed


@pytest.mark.parametrize("clustered", [True])
def test_a_change_survives_restarts_and_reaches_a_member_that_was_away(lab):
    node, away = lab.stores[0], lab.stores[2]
    keyring = pathlib.Path(away.dir, "lib/keyring")
    restart(away, "  key =", '  keyring_file = "%s"  key =' % keyring)
    lab.wait_pool()
    away.kill()
    agree([node], {**{m.name: "alive" for m in lab.everybody()}, away.name: "failed"})
    for order, key in (("install", KEY_NEW), ("use", KEY_NEW), ("remove", KEY)):
        # A member that stalls counts as failed for a moment.
        said = wait_for(order, lambda: "All 4" in (s := node.ctl("keys", order, key, check_status=False)) and s)
        check("failed members have missed this change" in said, said)
    for machine in lab.stores:
        machine.kill()
    for machine in lab.stores:
        machine.start()
    wait_for("the new key everywhere", lambda: has_only(away, KEY_NEW), poll=0.2)
    wait_for("the keyring file", lambda: json.loads(keyring.read_text()) == [KEY_NEW])
    check("the one in the configuration is not among them" in node.log(), "whose keys are used")

    # A key that is newly configured overrides the saved ones, and gets none of them.
    other, known = node.ctl("keygen").strip(), len(node.log())
    restart(node, KEY, other)
    wait_for("the reason", lambda: "cannot decrypt messages from" in node.log()[known:], poll=0.1)
    listed = node.ctl("keys", "list", check_status=False)
    check(other in listed and KEY_NEW not in listed, listed)


def test_whoever_has_no_key_stays_outside(lab):
    outsider = lab.add(Agent, "s9", 29)
    lab.sealed = False
    outsider.start()
    lab.sealed = True
    wait_for("the outsider to be refused", lambda: "encrypted" in outsider.log().lower(), poll=0.1)
    check("s9" not in pool_of(lab.stores[0]), "it is in the pool")
