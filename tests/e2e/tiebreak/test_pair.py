"""Two members and a real etcd, under clients that write unique values on both databases."""

import pytest

from etcdlab import with_etcd
from expect import now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from observer import Observer, whole_again
from pairlab import exit_of, fit_pair
from synclab import service

pytestmark = pytest.mark.needs("etcd-server", "etcd-client", "nftables")


@pytest.fixture
def shape(request):
    """Where the master must stay, its lease outlasts an election in etcd on a busy machine."""
    is_long = request.node.get_closest_marker("long")
    return (3, "cloud", "  replication = sync\n") if is_long else (1, "lan", "")


@shared_lab
def lab(build, shape):
    size, profile, extra = shape
    with with_etcd(Lab, size)(build=build, profile=profile, extra=extra) as lab:
        yield lab.start_pair()


def reports(node, text):
    return any(text in problem for problem in (node.ctl_json("status") or {}).get("problems", []))


def separate(primary, standby):
    """Both still reach etcd and the clients."""
    run(*primary.inside("nft", "-f", "-"), input="""table inet adverse {
        chain in { type filter hook input priority 0; ip saddr %s drop; }
        chain out { type filter hook output priority 0; ip daddr %s drop; }
    }""" % (standby.address, standby.address))


def rejoin(primary):
    run(*primary.inside("nft", "delete", "table", "inet", "adverse"))


def wait_taken_by(lab, node):
    owner = "state=taken owner=%d " % (1 if node is lab.db1 else 2)
    wait_for(node.name + " to have etcd's vote", lambda: owner in lab.etcd.record(), poll=0.2)


def kill_with_free_vote(lab, primary):
    """On a busy machine, the master takes the record for a moment whenever the standby stalls."""
    def is_cut_off():
        primary.isolate()
        if "state=taken" not in lab.etcd.record():
            return True
        primary.heal()
        return False

    wait_for("a moment at which the record is not taken", is_cut_off, poll=0.5)
    primary.die()
    primary.heal()


def stays_master(lab, primary, observer):
    lab.outlast_lease(primary)
    observer.wait_for_write()
    assert service(primary)["holder"] == primary.name


def nothing_lost(lab, observer):
    missing = lab.missing([ack for w in [*observer.local.values(), observer.client] for ack in w.acks()])
    assert not missing, "%d acknowledged writes are missing" % len(missing)


def test_standby_takes_over_from_a_dead_machine_after_the_key_was_deleted(lab):
    primary, standby = fit_pair(lab)
    assert lab.etcd.ctl("del", "--prefix", "/failoverd/").strip() == "1"
    wait_for("both to sign the record again", lambda: "state=free owner=0 signers=6" in lab.etcd.record(), poll=0.2)
    lab.wait_whole()
    wait_for("can-failover to say yes", lambda: exit_of(primary, "can-failover", SERVICE)[0] == 0, poll=0.2)
    observer = Observer(lab)
    since = now()
    kill_with_free_vote(lab, primary)
    wait_for("a write on the other node", lambda: observer.local[standby].last_ack() > since)
    primary.boot()
    assert whole_again(lab, observer, since)[0] is standby


def test_outage_of_etcd_is_reported_and_a_switchover_works(lab):
    primary, standby = fit_pair(lab)
    lab.etcd.kill()
    wait_for("the status to name etcd", lambda: reports(primary, "etcd: cannot reach"), poll=0.2)
    wait_for("can-failover to say no", lambda: exit_of(primary, "can-failover", SERVICE)[0] == 1, poll=0.2)
    primary.ctl("switchover", SERVICE, "--to", standby.name)
    assert standby.is_primary()


@pytest.mark.long
def test_master_continues_while_etcd_has_no_quorum(lab):
    primary, _ = fit_pair(lab)
    observer = Observer(lab)
    since = now()
    lab.etcd.kill("e0", "e1")
    stays_master(lab, primary, observer)
    wait_for("the status to name etcd", lambda: reports(primary, "etcd: "), poll=0.2)
    assert "suspended" not in primary.log()
    lab.etcd.start()
    whole_again(lab, observer, since, moves_max=0)


@pytest.mark.long
def test_master_continues_when_the_standby_dies(lab):
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since = now()
    standby.die()
    stays_master(lab, primary, observer)
    epoch = service(primary)["epoch"]
    primary.stop()
    primary.start()
    stays_master(lab, primary, observer)
    assert service(primary)["epoch"] == epoch, "a restart of failoverd has cost the lease"
    standby.boot()
    whole_again(lab, observer, since, moves_max=0)


@pytest.mark.long
def test_master_and_leader_of_etcd_die_together(lab):
    primary, standby = fit_pair(lab)
    wait_for("commits to be protected", lambda: service(primary)["replication"]["copies"] == 1, poll=0.1)
    observer = Observer(lab)
    leader = lab.etcd.leader()
    since = now()
    kill_with_free_vote(lab, primary)
    lab.etcd.kill(leader)
    wait_for("a write on the other node", lambda: observer.local[standby].last_ack() > since)
    primary.boot()
    assert whole_again(lab, observer, since)[0] is standby
    nothing_lost(lab, observer)


def delete(etcd, snapshot):
    etcd.ctl("del", "--prefix", "/failoverd/")


def revoke(etcd, snapshot):
    """The key has no lease unless somebody gives it one."""
    lease = etcd.ctl("lease", "grant", "60").split()[1]
    key = etcd.ctl("get", "--prefix", "/failoverd/", "--keys-only").split()[0]
    etcd.ctl("put", "--ignore-value", "--lease", lease, key)
    etcd.ctl("lease", "revoke", lease)


def compact(etcd, snapshot):
    fields = etcd.ctl("get", "probe", "-w", "fields")
    etcd.ctl("compact", next(line.split()[-1] for line in fields.split("\n") if line.startswith('"Revision"')))


def restore(etcd, snapshot):
    etcd.restore(snapshot)


@pytest.mark.long
@pytest.mark.parametrize("act", [delete, revoke, compact, restore])
def test_operator_of_etcd_makes_no_second_master_in_a_partition(lab, act):
    primary, standby = fit_pair(lab)
    snapshot = lab.etcd.save()
    observer = Observer(lab)
    since = now()
    separate(primary, standby)
    wait_taken_by(lab, primary)
    wait_for("the standby to know", lambda: standby.ctl_json("status")["etcd"]["state"] == "taken", poll=0.2)
    act(lab.etcd, snapshot)
    stays_master(lab, primary, observer)
    rejoin(primary)
    whole_again(lab, observer, since, moves_max=0)
    nothing_lost(lab, observer)


@pytest.mark.long
def test_standby_that_missed_entries_does_not_take_over(lab):
    primary, standby = fit_pair(lab)
    standby.die()
    wait_taken_by(lab, primary)
    primary.die()
    standby.boot()
    wait_for("the reason", lambda: reports(standby, "because %s has it" % primary.name), poll=0.2)
    assert "has etcd's vote" not in standby.log().rsplit("has caught up with the cluster", 1)[1]
    primary.boot()
    lab.wait_whole(120)
