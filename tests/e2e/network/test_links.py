"""Links that are long, lossy, narrow or broken. A connected majority is enough, and the status names what is wrong."""

import pytest

from expect import now, wait_for
from lab import SERVICE
from observer import Watch
from pairlab import Journal, exit_of, fit_pair, hold_fault, leader
from synclab import configure, get, service, wait_protected

pytestmark = pytest.mark.needs("postgresql-common", "nftables", "curl")


def link(node, a, b):
    """What the status on @node says about the link between two members."""
    links = (node.ctl_json("status") or {}).get("links", [])
    return next((entry for entry in links if set(entry["between"]) == {a.name, b.name}), {})


def wait_link(node, a, b, state):
    wait_for("the link between %s and %s to be %s" % (a.name, b.name, state),
             lambda: link(node, a, b).get("state") == state, poll=0.2)


def wait_can_fail_over(node):
    wait_for("can-failover to say yes", lambda: exit_of(node, "can-failover")[0] == 0, poll=0.2)


def wait_link_is_blamed(node, a, b):
    def is_blamed():
        code, answer = exit_of(node, "can-failover")
        problems = get(node, "/v1/status")[1]["problems"]
        return code == 1 and a.name in answer and b.name in answer and any(
            p["code"] == "link" and a.name in p["text"] and b.name in p["text"] for p in problems)

    wait_for("status and can-failover to name the link between %s and %s" % (a.name, b.name), is_blamed, poll=0.2)


def fail_over(lab, primary, standby):
    """The master dies, and the standby takes over while the network is still bad."""
    watch = Watch(lab)
    since = now()
    primary.die()
    wait_for("a write on the standby", lambda: watch.writes(standby) > since, poll=0.1)
    watch.stop()
    watch.check_one_writer(1)


@pytest.mark.long
def test_failover_with_a_far_witness(lab):
    primary, standby = fit_pair(lab)
    lab.cable("witness").set(round_trip_ms=150)
    wait_can_fail_over(standby)
    fail_over(lab, primary, standby)


@pytest.mark.long
def test_failover_while_the_link_to_the_witness_flaps(lab):
    """The link is never up for a whole TTL."""
    primary, standby = fit_pair(lab)
    with lab.flapping(standby, lab.witness, down_seconds=1, up_seconds=2.5):
        fail_over(lab, primary, standby)


@pytest.mark.long
def test_failover_while_the_link_to_the_witness_loses_packets(lab):
    primary, standby = fit_pair(lab)
    watch = Watch(lab)
    primary.die()
    lab.cable("witness").set(loss_percent=30)
    wait_for("a write on the standby", lambda: watch.writes(standby), poll=0.1)
    watch.check_one_writer(1)


@pytest.mark.long
def test_witness_behind_a_tunnel_catches_up_and_votes(lab):
    """What it has missed does not fit into one packet."""
    primary, standby = fit_pair(lab)
    lab.cable("witness").set(size_max=1400)
    lab.witness.die()
    wait_for("a large key to be written", lambda: exit_of(primary, "set", "/large", "x" * 8000)[0] == 0, poll=0.2)
    journal = Journal(lab.witness)
    lab.witness.boot()
    journal.wait("has caught up with the cluster")
    primary, standby = fit_pair(lab)
    wait_can_fail_over(standby)
    fail_over(lab, primary, standby)


@pytest.mark.long
@pytest.mark.long_lease
def test_packet_loss_is_named_while_it_lasts(lab):
    def is_named():
        return "[packet_loss]" in lab.witness.ctl("status", check=False)

    lab.cable("witness").set(loss_percent=15)
    wait_for("the loss to be named", is_named, 120, 0.5)
    lab.cable("witness").set()
    wait_for("its end", lambda: not is_named(), poll=0.5)


@pytest.mark.long_lease
def test_path_that_drops_large_packets_is_named(lab):
    primary, standby = fit_pair(lab)
    wait_can_fail_over(primary)
    lab.cable("witness").set(size_max=1000)
    wait_link(primary, standby, lab.witness, "drops_large_packets")
    wait_link_is_blamed(primary, standby, lab.witness)
    lab.cable("witness").set()
    wait_can_fail_over(primary)


@pytest.mark.long_lease
def test_master_names_a_broken_link_between_the_others(lab):
    primary, standby = fit_pair(lab)
    wait_can_fail_over(primary)
    lab.cut(standby, lab.witness)
    wait_link(primary, standby, lab.witness, "down")
    wait_link_is_blamed(primary, standby, lab.witness)
    for other in standby, lab.witness:
        wait_link(primary, primary, other, "up")
    lab.mend(standby, lab.witness)
    wait_can_fail_over(primary)


@pytest.mark.long_lease
def test_far_witness_is_shown_and_does_not_stay_the_leader(lab):
    primary, standby = fit_pair(lab)
    lab.cut(primary, standby)
    wait_for("the only member that reaches everybody to lead", lambda: leader(lab) is lab.witness, poll=0.2)
    lab.cable("witness").set(round_trip_ms=150)
    lab.mend(primary, standby)

    def shows_the_distance():
        near, far = (link(primary, standby, other).get("round_trip_ms") for other in (primary, lab.witness))
        return near is not None and far is not None and near < 100 < far

    wait_for("the status to show the round trips", shows_the_distance, poll=0.2)
    assert "Round trips:" in primary.ctl("status", check=False)
    wait_for("a database node to lead", lambda: leader(lab) in (primary, standby), poll=0.2)


def reboot_witness_in_favor_of(lab, primary, standby):
    """The master's lease runs out, and it has no part in the election. Returns whether the standby has won it."""
    journal, ttl = Journal(primary), service(primary)["ttl_ms"] / 1000
    lab.witness.die()
    hold_fault(ttl)
    journal.wait("master -> suspended")
    lab.cut(primary, lab.witness)
    journals = {node: Journal(node) for node in (standby, lab.witness)}
    lab.witness.boot()
    winners = wait_for("an election", lambda: [n for n in journals if "leader in term" in journals[n].text()])
    lab.mend(primary, lab.witness)
    journal.wait("suspended -> ")
    assert "suspended -> master" in journal.text()
    return winners == [standby]


@pytest.mark.long_lease
@pytest.mark.parametrize("replication", ["async", "sync"])
def test_master_of_a_split_pair_resumes_after_a_reboot_of_the_witness(lab, lease, replication):
    configure(lab, [lease.strip(), "replication = " + replication])
    primary, standby = fit_pair(lab)
    if replication == "sync":
        wait_protected(primary, [standby])
    server, watch, since = primary.postmaster(), Watch(lab), now()
    lab.cut(primary, standby)
    if replication == "sync":
        wait_for("the master to commit alone", lambda: service(primary)["replication"]["copies"] == 0, poll=0.2)
    wait_for("the standby to win an election", lambda: reboot_witness_in_favor_of(lab, primary, standby))
    assert lab.outlast_lease()["holder"] == primary.name, SERVICE + " has moved"
    watch.wait_for_write()
    lab.mend(primary, standby)
    assert watch.settle(0, since)[0] is primary
    assert primary.postmaster() == server
    watch.nothing_missing()
