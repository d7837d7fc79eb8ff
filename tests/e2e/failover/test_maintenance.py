"""A node in maintenance takes no service, and its absence raises no alarm."""

import pytest

from expect import now, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import Watch
from pairlab import cut, exit_of, firewall, fit_pair, reported
from synclab import configure, get

pytestmark = [databases("postgres", long=["mariadb"]), pytest.mark.long_lease]

REFUSED, TIMED_OUT = 4, 5


def severities(node):
    return {p["code"]: p["severity"] for p in (node.ctl_json("status") or {}).get("problem_details", [])}


def is_kept_out(node, judge):
    return "in maintenance" in judge.ctl("why-not", SERVICE, node.name, check=False)


def test_maintenance_outlasts_a_power_failure(lab):
    primary, standby = fit_pair(lab)
    watch = Watch(lab)
    since = now()
    assert "switch %s over" % SERVICE in primary.ctl("maintenance", "begin", "--dry-run")
    assert "maintenance" not in severities(primary)
    assert "has moved to " + standby.name in primary.ctl("maintenance", "begin")
    status, said = exit_of(lab.witness, "maintenance", "begin", "--timeout", "8s")
    assert status == REFUSED and "quorum" in said, said

    primary.die()
    planned = {"maintenance": "warning", "node_silent": "notice", "cannot_fail_over": "notice"}
    wait_for("planned work in the status", lambda: planned.items() <= severities(standby).items(), poll=0.2)
    assert exit_of(standby, "check", "divergence")[0] == 0
    assert exit_of(standby, "maintenance", "end", primary.name, "--timeout", "1s")[0] == TIMED_OUT
    primary.boot()
    wait_for("the node to stream", primary.streams, poll=0.2)
    wait_for("the node to know of its maintenance", lambda: is_kept_out(primary, primary), poll=0.2)
    assert get(primary, "/replica")[0] == 503
    status, said = exit_of(standby, "switchover", SERVICE, "--to", primary.name)
    assert status == REFUSED and "in maintenance" in said, said

    primary.ctl("maintenance", "end")
    assert fit_pair(lab) == (standby, primary)
    watch.settle(1, since)
    watch.nothing_missing()


def test_node_that_is_partly_back_raises_no_alarm(lab):
    """After its reboot, a node reaches one member before the other."""
    primary, standby = fit_pair(lab)
    standby.ctl("maintenance", "begin")
    cut(standby, lab.witness)
    found = wait_for("the link in the status", lambda: "link" in (found := severities(primary)) and found, poll=0.2)
    firewall(standby)
    standby.ctl("maintenance", "end")
    assert found["cannot_fail_over"] == "notice"


@pytest.mark.long
def test_standby_takes_over_only_after_its_maintenance(lab):
    primary, standby = fit_pair(lab)
    standby.ctl("maintenance", "begin")
    primary.die()
    wait_for("the alarm", lambda: severities(standby).get("no_master") == "critical", poll=0.2)
    assert is_kept_out(standby, standby)
    standby.ctl("maintenance", "end")
    wait_for("the standby to take over", standby.is_primary, poll=0.2)


@pytest.mark.long
@pytest.mark.spoils_lab
def test_failback_waits_for_the_end_of_the_maintenance(lab):
    primary, standby = fit_pair(lab)
    configure(lab, ["ttl = 8s", "failback = true", "failback_delay = 1s"])
    lab.extra += "  priority = 200\n"
    primary.configure()
    primary.ctl("reload")
    primary.ctl("maintenance", "begin")
    epoch = lab.outlast_lease(terms=0)["epoch"]
    primary.stop()
    primary.start()
    service = lab.outlast_lease()
    assert (service["holder"], service["epoch"]) == (standby.name, epoch)
    primary.ctl("maintenance", "end")
    wait_for("the failback", primary.is_primary, poll=0.2)
    wait_for("the history to name it", lambda: " failback " in primary.ctl("history", check=False), poll=0.2)


@pytest.mark.spoils_lab
def test_last_standby_of_strict_replication_is_refused(lab):
    _, standby = fit_pair(lab)
    configure(lab, ["ttl = 8s", "replication = strict"])
    status, said = exit_of(standby, "maintenance", "begin", "--timeout", "8s")
    assert status == REFUSED and "commits would wait" in said, said
    assert "maintenance" not in severities(standby)
    standby.ctl("maintenance", "begin", "--force")
    assert "maintenance" in severities(standby)


@pytest.mark.long
def test_maintenance_is_refused_while_no_standby_streams(lab):
    primary, standby = fit_pair(lab)
    firewall(standby, "output tcp dport { 5432, 3306 } drop")
    wait_for("the end of the stream", lambda: not reported(primary, standby)["streaming"], poll=0.2)
    assert "leave %s here" % SERVICE in primary.ctl("drain", "--dry-run")
    for option in ["--dry-run"], []:
        status, said = exit_of(primary, "maintenance", "begin", "--timeout", "6s", *option)
        assert status == REFUSED and "cannot move" in said, said
    assert "maintenance" not in severities(primary)
