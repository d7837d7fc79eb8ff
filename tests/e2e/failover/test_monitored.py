"""A loss and a crash reach the plugin, the metrics, the headline and the history of every member."""

import re
import signal

import pytest

from expect import equal, kill_pids, run, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import unused_numbers
from pairlab import exit_of, firewall, fit_pair
from synclab import configure, events, get, wait_for_writes, wait_protected, wait_until_told

pytestmark = pytest.mark.needs("nftables", "curl")
WARNING = 1


def metrics(node):
    """The values of the service's metrics, without "failoverd_" in their names."""
    text = run(*node.inside("curl", "-sf", "--noproxy", "*", "http://%s:4001/metrics" % node.address))
    found = re.findall(r'^failoverd_(\w+)\{cluster="\w+",\s*service="%s"\} (\S+)$' % SERVICE, text, re.M)
    return {name: float(value) for name, value in found}


def wait_for_metrics(node, **wanted):
    wait_for("%s on %s" % (wanted, node.name), lambda: wanted.items() <= metrics(node).items(), poll=0.1)


def wait_for_warning(node, mode, reason):
    """Until the plugin's line begins with @reason, which is a pattern."""
    def warns():
        status, said = exit_of(node, "check", mode, SERVICE)
        return status == WARNING and re.match("FAILOVERD WARNING: %s: %s" % (SERVICE, reason), said)

    wait_for("%s to warn: %s" % (mode, reason), warns, poll=0.1)


def wait_for_status_0(node):
    node.ctl("wait", "well")
    wait_for("status to exit with 0", lambda: exit_of(node, "status")[0] == 0, poll=0.1)


@databases("postgres", long=["mariadb"])
@pytest.mark.asynchronous
def test_lost_commits_reach_plugin_and_metrics_until_they_are_acknowledged(lab):
    old, new = fit_pair(lab)
    writer = lab.write_on(old, unused_numbers())
    firewall(new, "input tcp sport { 5432, 3306 } drop")
    wait_for_writes(writer, 0.5)
    old.die()
    firewall(new)
    wait_for("the failover", new.is_primary, poll=0.1)
    writer.stop()
    wait_for_metrics(lab.witness, unacknowledged_possible_losses=1, unacknowledged_losses=0)
    wait_for_warning(lab.witness, "service", "It is NOT KNOWN")

    old.boot()
    n = wait_for("the count", lambda: events(new, "lost"), 180, 0.2)[0]["details"]["transactions"]
    assert n >= len(lab.missing(writer.acks())) > 0
    wait_for_status_0(new)
    for node in lab.nodes.values():
        wait_for_metrics(node, unacknowledged_losses=1, unacknowledged_lost_transactions=n,
                         unacknowledged_possible_losses=0, crashes_total=0)
    for mode in "service", "cluster", "can-failover":
        wait_for_warning(lab.witness, mode, "%d transactions? w[a-z]+ LOST" % n)

    new.ctl("lost", "--acknowledge")
    for node in lab.nodes.values():
        wait_for_metrics(node, unacknowledged_losses=0, unacknowledged_lost_transactions=0)
    wait_until_told(lab.witness, "FAILOVERD OK: %s is served by %s." % (SERVICE, new.name), "check", "service")


def changes(lab):
    return get(lab.witness, "/v1/services/%s/history" % SERVICE)[1]["history"]


def cause_change(lab, action):
    """Returns the entry in the history that follows @action, once the pair is fit again."""
    n = len(changes(lab))
    action()
    change = wait_for("a change in the history", lambda: changes(lab)[n:], 180, 0.1)[0]
    fit_pair(lab)
    return change


def crash_gently(node):
    """PostgreSQL survives the death of a backend. The other databases have only one process."""
    if node.agent == "failoverd-postgres":
        kill_pids([node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")])
    else:
        kill_pids([node.postmaster()])


def restart_by_hand(lab, node):
    lab.witness.ctl("pause", SERVICE)
    wait_until_told(node, "[paused]", "status")
    server = node.postmaster()
    if node.agent == "failoverd-postgres":
        run(*node.inside("setpriv", "--reuid", node.user, "--regid", node.user, "--clear-groups", lab.bin + "/pg_ctl",
                         "-D", node.data_dir, "-l", "/dev/null", "-m", "fast", "restart"), cwd="/")
    else:
        kill_pids([server], signal.SIGTERM)
        wait_until_told(node, "the database on %s is down" % node.name, "status")
    lab.witness.ctl("resume", SERVICE)


@pytest.mark.own_lab
@pytest.mark.spoils_lab
@pytest.mark.long_lease
@databases(long=["postgres", "mariadb", "mysql"])
def test_crashes_reach_metrics_headline_and_history(lab):
    """In manual mode, the database comes back in place however slow the machine is."""
    master, standby = fit_pair(lab)
    configure(lab, ["ttl = 8s", "replication = sync", "mode = manual"])
    change = cause_change(lab, lambda: restart_by_hand(lab, master))
    equal((change["cause"], change["account"]["crashed"]), ("restart", False))
    assert "crash" not in master.ctl("history") + master.ctl("status", check=False)
    equal(exit_of(lab.witness, "check", "last-crash")[0], 0)

    change = cause_change(lab, lambda: crash_gently(master))
    assert change["account"]["crashed"] and "crash" in change["summary"], change
    for node in lab.nodes.values():
        wait_for_metrics(node, crashes_total=1)
    assert metrics(standby)["last_crash_timestamp_seconds"] > 0
    said = wait_until_told(lab.witness, ", and recovered in place", "status")
    assert "The database on %s crashed" % master.name in said and "repeated_crashes" not in said, said
    assert re.search(r"^\S+ +crash +%s " % master.name, lab.witness.ctl("history"), re.M)
    wait_for_warning(lab.witness, "last-crash", "the database on %s crashed" % master.name)

    change = cause_change(lab, lambda: kill_pids([master.postmaster()]))
    equal((change["cause"], change["account"]["crashed"]), ("restart", True))
    wait_for_metrics(lab.witness, crashes_total=2)

    configure(lab, ["ttl = 8s", "replication = sync"])
    wait_protected(master)
    wait_for_status_0(master)
    change = cause_change(lab, lambda: kill_pids([master.postmaster()]))
    equal((change["node"], change["account"]["crashed"]), (standby.name, True))
    wait_until_told(standby, "after a crash on " + master.name, "status")
    wait_for_status_0(standby)
    wait_for_warning(standby, "service", r"the master's database has crashed 3 times .*\[repeated_crashes\]")
    equal([event["node"] for event in events(standby, "crash")], [master.name] * 3)
