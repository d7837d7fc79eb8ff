"""Incidents of addresses, checks and hooks, which need no database; see incidents.py."""

import contextlib
import copy
import json
import os
import re

import pytest

from expect import check, equal, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from monitoring.incidents import POLL, added, get, live_through, table, wait_named, wait_quiet
from monitoring.watched import can_failover, configured, paused
from scripts.scriptlab import AddressLab, write

pytestmark = pytest.mark.needs("postgresql-common", "curl")

CHECK = 'check "app" { plugin = ". @HERE@/check"  user = root  interval = 200ms  timeout = %s }'
HOOK = 'hook "%s" { command = ". @HERE@/hook"  user = root  timeout = 1min  must_succeed = %s }'


class TwoLinksLab(AddressLab):
    """The service has a second address, on a link that can fail alone."""

    def __init__(self, build):
        super().__init__(build, extra='  vip { address = "10.78.0.100"  interface = "front" }\n')

    def start(self):
        for node in self.databases():
            add_link(node)
        super().start()


def add_link(node):
    run("ip", "-n", node.namespace, "link", "add", "front", "up", "type", "veth", "peer", "name", "cable")
    run("ip", "-n", node.namespace, "link", "set", "cable", "up")


@shared_lab
def lab(build):
    with TwoLinksLab(build) as lab:
        yield lab.start_pair()


def write_everywhere(lab, name, text):
    for node in lab.databases():
        write(os.path.join(node.dir, name), text)


def service_is_paused(lab, master, standby):
    with paused(lab):
        yield


@contextlib.contextmanager
def unplugged(*nodes):
    for node in nodes:
        run("ip", "-n", node.namespace, "link", "set", "cable", "down")
    yield
    for node in nodes:
        run("ip", "-n", node.namespace, "link", "set", "cable", "up")


def standbys_link_has_no_carrier(lab, master, standby):
    with unplugged(standby):
        yield


def no_link_has_a_carrier(lab, master, standby):
    with unplugged(standby, master):
        yield lab.witness


def standbys_interface_is_deleted(lab, master, standby):
    run("ip", "-n", standby.namespace, "link", "del", "front")
    yield
    add_link(standby)


def address_is_set_by_hand_on_the_standby(lab, master, standby):
    run("ip", "-n", standby.namespace, "addr", "add", VIP + "/32", "dev", "eth0")
    yield
    run("ip", "-n", standby.namespace, "addr", "del", VIP + "/32", "dev", "eth0")


def check_becomes(lab, script, *nodes, timeout="1min"):
    write_everywhere(lab, "check", "exit 0")
    with configured(lab, CHECK % timeout):
        for node in nodes:
            write(node.dir + "/check", script)
        yield
        write_everywhere(lab, "check", "exit 0")
        wait_quiet(lab.witness)


def standbys_check_fails(lab, master, standby):
    yield from check_becomes(lab, "exit 2", standby)


def check_is_broken(lab, master, standby):
    yield from check_becomes(lab, "exit 3", standby)


def check_hangs(lab, master, standby):
    yield from check_becomes(lab, "sleep 600", master, timeout="2s")


def masters_check_fails_like_pidof(lab, master, standby):
    yield from check_becomes(lab, "pidof no-such-program", master)


def checked_port_is_closed_everywhere(lab, master, standby):
    with configured(lab, 'check "port" { tcp = "127.0.0.1:9"  interval = 200ms }'):
        yield


def checked_file_is_deleted(lab, master, standby):
    write_everywhere(lab, "alive", "")
    with configured(lab, 'check "alive" { file = "@HERE@/alive"  max_age = 1h  interval = 200ms }'):
        os.unlink(standby.dir + "/alive")
        yield
        write(standby.dir + "/alive", "")
        wait_quiet(master)


def hook_fails(lab, point, node, must_succeed):
    """On @node, in a switchover. Only a hook that must succeed is retried; a reload clears the others."""
    write_everywhere(lab, "hook", "exit 0")
    with configured(lab, HOOK % (point, str(must_succeed).lower())):
        write(node.dir + "/hook", "exit 1")
        lab.witness.ctl("switchover", SERVICE)
        yield
        counted = r'^failoverd_action_failures_total\{.*action="%s"\} [1-9]' % point
        check(re.search(counted, get(node, "/metrics"), re.M), "the failure is not counted")
        write(node.dir + "/hook", "exit 0")
        if not must_succeed:
            node.ctl("reload")
        wait_quiet(lab.witness)


def after_promote_fails(lab, master, standby):
    yield from hook_fails(lab, "after_promote", standby, must_succeed=False)


def after_promote_fails_and_is_retried(lab, master, standby):
    yield from hook_fails(lab, "after_promote", standby, must_succeed=True)


def after_demote_fails(lab, master, standby):
    yield from hook_fails(lab, "after_demote", master, must_succeed=False)


def standbys_hook_program_is_deleted(lab, master, standby):
    write_everywhere(lab, "prepare", "exit 0")
    with configured(lab, 'hook "before_promote" { command = "@HERE@/prepare"  user = root  must_succeed = true }'):
        os.unlink(standby.dir + "/prepare")
        yield lab.witness
        equal(can_failover(lab.witness), 1)
        write(standby.dir + "/prepare", "exit 0")
        wait_quiet(lab.witness)


def standby_has_another_address(lab, master, standby):
    write(standby.conf, lab.configuration(standby).replace("10.78.0.100", "10.78.0.111"))
    standby.ctl("reload")
    yield lab.witness
    wait_named(master, "addresses_differ")
    write(standby.conf, lab.configuration(standby))
    standby.ctl("reload")


def standby_has_another_ttl(lab, master, standby):
    def restart(text):
        write(standby.conf, text)
        standby.stop()
        standby.start()

    restart(lab.configuration(standby).replace('service "orders" {', 'service "orders" { ttl = 60s'))
    yield lab.witness
    check("on %s differ from the master's: ttl, renew" % standby.name in lab.witness.ctl("status", check=False),
          "the options are not named")
    restart(lab.configuration(standby))


def witness_has_the_address(lab, master, standby):
    command = ("ip", "-n", lab.witness.namespace, "address")
    add_link(lab.witness)
    run(*command, "add", "10.78.0.100/32", "dev", "front")
    yield master
    wait_named(lab.witness, "address_stray")
    run(*command, "delete", "10.78.0.100/32", "dev", "front")


def with_good_files(node):
    """The node, for failoverctl only. That would look for the daemon's copy of broken files in the usual place."""
    twin = copy.copy(node)
    twin.conf = node.run_dir + "/failoverd.conf"
    return twin


def configuration_has_a_typo(lab, master, standby):
    with added(standby.conf, after="servise {\n"):
        yield lab.witness
        wait_named(with_good_files(standby), "config_invalid")


def new_drop_in_has_a_typo(lab, master, standby):
    os.mkdir(standby.dir + "/conf.d")
    write(standby.dir + "/conf.d/typo.conf", "s3cret = 1\n")
    yield with_good_files(standby)
    served = get(standby, "/v1/status")
    check("conf.d/typo.conf:1" in served and "s3cret" not in served, served)
    os.unlink(standby.dir + "/conf.d/typo.conf")


def drop_in_is_repaired_where_nobody_watches(lab, master, standby):
    os.makedirs(standby.dir + "/conf.d", exist_ok=True)
    write(lab.dir + "/linked", "servise {\n")
    os.symlink(lab.dir + "/linked", standby.dir + "/conf.d/linked.conf")
    yield master
    write(lab.dir + "/linked", "")


def files_give_a_member_another_address(lab, master, standby):
    write(standby.conf, lab.configuration(standby).replace(lab.witness.address, "192.0.2.9"))
    yield master
    wait_named(standby, "members_differ")
    write(standby.conf, lab.configuration(standby))


INCIDENTS = [
    (service_is_paused, "paused"),
    (standbys_link_has_no_carrier, "address cannot_fail_over"),
    (no_link_has_a_carrier, "address cannot_fail_over"),
    (standbys_interface_is_deleted, "address cannot_fail_over"),
    (address_is_set_by_hand_on_the_standby, "address cannot_fail_over"),
    (standbys_check_fails, "check_failing cannot_fail_over"),
    (check_is_broken, "check_ignored"),
    (check_hangs, "check_ignored"),
    (masters_check_fails_like_pidof, "check_warning"),
    (checked_port_is_closed_everywhere, "check_failing cannot_fail_over"),
    (checked_file_is_deleted, "check_failing cannot_fail_over"),
    (after_promote_fails, "hook_failed"),
    (after_promote_fails_and_is_retried, "hook_failed"),
    (after_demote_fails, "hook_failed"),
    pytest.param(standbys_hook_program_is_deleted, "hook_unusable cannot_fail_over", marks=pytest.mark.long),
    (configuration_has_a_typo, "config_invalid"),
    pytest.param(new_drop_in_has_a_typo, "config_invalid", marks=pytest.mark.long),
    pytest.param(drop_in_is_repaired_where_nobody_watches, "config_invalid", marks=pytest.mark.long),
    (files_give_a_member_another_address, "members_differ"),
    (standby_has_another_ttl, "options_differ"),
    (witness_has_the_address, "address_stray"),
    pytest.param(standby_has_another_address, "addresses_differ", marks=pytest.mark.long),
]


@table(INCIDENTS)
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)


def test_the_list_is_served_and_scripts_still_get_strings(lab):
    wait_quiet(lab.db1)
    with paused(lab):
        wait_named(lab.db1, "paused")
        served, = (p for p in json.loads(get(lab.db1, "/v1/status"))["problems"] if p["code"] == "paused")
        printed = lab.db1.ctl_json("status")
    equal((served["severity"], served["service"], served["node"]), ("warning", SERVICE, None))
    check(served in printed["problem_details"], printed)
    check("%(text)s; %(advice)s" % served in printed["problems"], printed)


def test_status_reports_an_error_in_the_files_that_the_daemon_has_not_seen(lab):
    """failoverctl then falls back on the daemon's copy, which it expects in the usual place."""
    wait_quiet(lab.db1)
    write(lab.dir + "/typo.conf", "servise {")
    script = 'mount -t tmpfs none /run && install -D "$1" /run/failoverd/failoverd.conf && "$2" -c "$3" status'
    said = run(*lab.db1.inside("unshare", "-m", "sh", "-c", script + '; echo "exit status $?"', "sh", lab.db1.conf,
                               lab.db1.build + "/failoverctl", lab.dir + "/typo.conf"))
    check("[config_invalid]" in said and "All is well" not in said and "exit status 1" in said, said)


def test_a_refused_command_is_recorded_as_refused(lab):
    def events(kind):
        return [e for e in lab.witness.ctl_json("history", SERVICE).get("events", []) if e["kind"] == kind]

    master, standby = lab.wait_whole()
    with unplugged(standby):
        wait_named(master, "address")
        equal(master.ctl_json("switchover", SERVICE, "--to", standby.name)["exit"], 4)
    event, = wait_for("the result in the history", lambda: events("result"), poll=POLL)
    equal(event["details"], {"command": "switchover", "outcome": "refused"})
    check(standby.name in event["text"] and "carrier" in event["text"], event)
    equal(json.loads(get(master, "/v1/services/%s/result" % SERVICE))["result"]["outcome"], "refused")

    master.ctl("clone", SERVICE, check=False)  # the member that is asked refuses this itself
    wait_for("the refusal in the audit log", lambda: any(
        "/clone" in e["details"]["what"] and e["details"]["result"].startswith("refused") for e in events("order")),
        poll=POLL)


@pytest.mark.own_lab
def test_a_move_because_of_a_failing_check_is_a_failover(lab):
    master, standby = lab.wait_whole()
    wait_quiet(master)
    with contextlib.contextmanager(check_becomes)(lab, "exit 2", master):
        wait_for("the plugin to warn", lambda: "WARNING: %s: failed over" % SERVICE in
                 lab.witness.ctl("check", "last-failover", check=False), poll=POLL)
        last = lab.witness.ctl_json("history", SERVICE)["history"][-1]
        equal((last["node"], last["cause"]), (standby.name, "check"))
        check(re.search(r'^failoverd_failovers_total\{.*reason="check"\} 1$', get(lab.witness, "/metrics"), re.M),
              "the move is not counted")
