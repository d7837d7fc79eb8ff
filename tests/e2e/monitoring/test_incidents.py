"""For each incident, status, the plugin and the metrics name the same problem, and are quiet after the repair."""

import contextlib
import json
import re
import signal

import pytest

from expect import check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE
from monitoring.watched import configured, paused, stopped
from scripts.scriptlab import ScriptLab, write

pytestmark = pytest.mark.needs("postgresql-common", "curl")

POLL = 0.2
MODES = ("cluster", "service", "can-failover")
CHECK = 'check "app" { plugin = ". @HERE@/check"  user = root  interval = 200ms  timeout = 1min }'


class IncidentLab(ScriptLab):
    """The service has a second address, on a link that can fail alone."""

    def __init__(self, build):
        super().__init__(build, extra='  vip { address = "10.78.0.100"  interface = "front" }\n')

    def start(self):
        for node in self.databases():
            run("ip", "-n", node.namespace, "link", "add", "front", "up", "type", "veth", "peer", "name", "cable")
            run("ip", "-n", node.namespace, "link", "set", "cable", "up")
        super().start()


@shared_lab
def lab(build):
    with IncidentLab(build) as lab:
        yield lab.start_pair()


def get(node, path):
    return run(*node.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001" + path))


def codes_in_status(node):
    return set(re.findall(r"^  \[(\w+)\] ", node.ctl("status", check=False), re.M))


def codes_in_plugin(node):
    return set(re.findall(r"\[(\w+)\]", "".join(node.ctl("check", mode, check=False) for mode in MODES)))


def codes_in_metrics(node):
    return set(re.findall(r'^failoverd_problem\{.*\bcode="(\w+)".*\} 1$', get(node, "/metrics"), re.M))


def wait_named(node, code):
    for codes_in in (codes_in_status, codes_in_plugin, codes_in_metrics):
        wait_for("%s in %s" % (code, codes_in.__name__), lambda read=codes_in: code in read(node), poll=POLL)


def wait_quiet(node):
    wait_for("all to be well", lambda: "All is well" in node.ctl("status", check=False), poll=POLL)
    for mode in MODES:
        wait_for(mode + " to be OK", lambda m=mode: node.ctl("check", m, check=False).startswith("FAILOVERD OK"),
                 poll=POLL)
    wait_for("the metrics to be quiet", lambda: not codes_in_metrics(node), poll=POLL)


# An incident is a generator: it causes the fault, yields, and repairs it.


def witness_hangs(lab, primary, standby):
    with stopped(lab.witness.processes("executor") + lab.witness.processes("engine")):
        yield


def witness_is_stopped(lab, primary, standby):
    lab.witness.stop()
    yield
    lab.witness.start()


def standbys_engine_hangs(lab, primary, standby):
    with stopped(standby.processes("executor") + standby.processes("engine")):
        yield


def service_is_paused(lab, primary, standby):
    with paused(lab):
        yield


def standby_is_shut_down(lab, primary, standby):
    with paused(lab):
        kill_pids([standby.postmaster()], signal.SIGINT)
        yield


def strict_standby_is_shut_down(lab, primary, standby):
    with configured(lab, "replication = strict"):
        wait_for("synchronous commits", lambda: "commits wait for" in primary.ctl("status", check=False), poll=POLL)
        with paused(lab):
            kill_pids([standby.postmaster()], signal.SIGINT)
            yield
            check(re.search(r" master .* commits wait$", primary.ctl("status", check=False), re.M), "the table")


def role_commits_asynchronously(lab, primary, standby):
    with configured(lab, "replication = sync"):
        primary.sql("ALTER ROLE app SET synchronous_commit = off")
        yield
        primary.sql("ALTER ROLE app RESET synchronous_commit")


def replay_is_paused(lab, primary, standby):
    standby.sql("SELECT pg_wal_replay_pause()")
    primary.sql("CHECKPOINT")
    yield
    standby.sql("SELECT pg_wal_replay_resume()")


def standbys_link_has_no_carrier(lab, primary, standby):
    run("ip", "-n", standby.namespace, "link", "set", "cable", "down")
    yield
    run("ip", "-n", standby.namespace, "link", "set", "cable", "up")


def check_exits(lab, node, status):
    for each in lab.databases():
        write(each.dir + "/check", "exit 0")
    with configured(lab, CHECK):
        write(node.dir + "/check", "exit %d" % status)
        yield
        write(node.dir + "/check", "exit 0")
        wait_quiet(node)


def standbys_check_fails(lab, primary, standby):
    yield from check_exits(lab, standby, 2)


def check_is_broken(lab, primary, standby):
    yield from check_exits(lab, standby, 3)


def masters_check_fails_like_pidof(lab, primary, standby):
    yield from check_exits(lab, primary, 1)


def after_promote_fails(lab, primary, standby):
    with configured(lab, 'hook "after_promote" { command = "false"  user = root  timeout = 1min }'):
        primary.ctl("switchover", SERVICE)
        yield
        counted = r'^failoverd_action_failures_total\{.*action="after_promote"\} [1-9]'
        check(re.search(counted, get(standby, "/metrics"), re.M), "the failure is not counted")
        standby.ctl("reload")
        wait_quiet(primary)


INCIDENTS = [
    (witness_hangs, "member_silent cannot_fail_over"),
    (witness_is_stopped, "member_unreachable cannot_fail_over"),
    (service_is_paused, "paused"),
    (standby_is_shut_down, "database_down"),
    (strict_standby_is_shut_down, "commits_blocked"),
    (replay_is_paused, "database_warning"),
    (standbys_link_has_no_carrier, "address cannot_fail_over"),
    (standbys_check_fails, "check_failing cannot_fail_over"),
    (check_is_broken, "check_ignored"),
    (masters_check_fails_like_pidof, "check_warning"),
    (after_promote_fails, "hook_failed"),
    pytest.param(standbys_engine_hangs, "node_silent", marks=pytest.mark.long),
    pytest.param(role_commits_asynchronously, "sync_bypassed", marks=pytest.mark.long),
]


@pytest.mark.parametrize("incident, codes", INCIDENTS, ids=lambda value: getattr(value, "__name__", ""))
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes):
    primary, standby = lab.wait_whole()
    wait_quiet(primary)
    with contextlib.contextmanager(incident)(lab, primary, standby):
        for code in codes.split():
            wait_named(primary, code)
        check("All is well" not in primary.ctl("status", check=False), "status says that all is well")
    wait_quiet(primary)


def test_the_list_is_served_and_scripts_still_get_strings(lab):
    wait_quiet(lab.db1)
    with paused(lab):
        wait_named(lab.db1, "paused")
        served, = (p for p in json.loads(get(lab.db1, "/v1/status"))["problems"] if p["code"] == "paused")
        printed = lab.db1.ctl_json("status")
    equal((served["severity"], served["service"], served["node"]), ("warning", SERVICE, None))
    check(served in printed["problem_details"], printed)
    check("%(text)s; %(advice)s" % served in printed["problems"], printed)


@pytest.mark.own_lab
def test_a_move_because_of_a_failing_check_is_a_failover(lab):
    primary, standby = lab.wait_whole()
    wait_quiet(primary)
    with contextlib.contextmanager(check_exits)(lab, primary, 2):
        wait_for("the plugin to warn", lambda: "WARNING: %s: failed over" % SERVICE in
                 lab.witness.ctl("check", "last-failover", check=False), poll=POLL)
        last = lab.witness.ctl_json("history", SERVICE)["history"][-1]
        equal((last["node"], last["cause"]), (standby.name, "check"))
        check(re.search(r'^failoverd_failovers_total\{.*reason="check"\} 1$', get(lab.witness, "/metrics"), re.M),
              "the move is not counted")
