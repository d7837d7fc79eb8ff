"""What status says of synchronous replication where the promise is not what the options suggest."""

import pytest

from expect import check, equal, wait_for
from harness.labs import shared_lab
from lab import SERVICE
from synclab import POLL, configure, service, wait_protected, wait_until_told
from threelab import ReplicationLab

pytestmark = pytest.mark.needs("postgresql-common")


@shared_lab
def lab(build):
    with ReplicationLab(build) as lab:
        yield lab.start_pair()


def configure_one(lab, node, options):
    lab.extra = "".join("  %s\n" % option for option in options)
    with open(node.conf, "w", encoding="ascii") as file:
        file.write(lab.configuration(node))
    node.ctl("reload")


@pytest.mark.long
def test_a_member_tells_that_its_mode_is_not_the_masters(lab):
    primary, standby, _ = lab.wait_whole()
    configure_one(lab, standby, ["replication = strict"])
    wait_until_told(standby, "replication = strict on this member, but its master is asynchronous", "status")
    configure(lab, ["replication = strict"])
    wait_protected(standby)
    check("on this member" not in standby.ctl("status", check=False), "equal options are said to differ")
    configure_one(lab, standby, [])
    wait_until_told(standby, "replication = async on this member, but its master is synchronous", "why-not", SERVICE)
    wait_until_told(standby, "Replication is synchronous: commits wait for", "status")


def test_too_few_standbys_are_told_with_the_number_that_is_needed(lab):
    primary = lab.wait_whole()[0]
    configure(lab, ["replication = strict", "sync_standbys = 2"])
    wait_protected(primary, copies=2)
    configure(lab, ["replication = strict", "sync_standbys = 3"])
    wait_until_told(primary, "commits wait for 3 standbys, more than ", "status")


def test_nothing_is_promised_of_a_standby_that_may_not_take_over(lab):
    """Its lag can be 0 by reports that are older than the last commit."""
    primary, near, far = lab.wait_whole()
    configure(lab, ["replication = strict", "sync_site = other"], {primary: "east", near: "east", far: "west"})
    wait_protected(primary, [far])
    wait_until_told(primary, "A failover to %s would lose no acknowledged commit" % far.name, "status")
    far.die()
    said = wait_until_told(primary, "%s cannot take over now." % near.name, "status")
    check("would lose" not in said and "can lose the" not in said, "a failover is promised")
    far.boot()


def test_a_standby_that_is_cut_off_promises_nothing(lab):
    """The master drops it from the record, and goes on without it."""
    primary, standby, other = lab.wait_whole()
    configure(lab, ["replication = sync"])
    wait_protected(standby)
    standby.isolate()
    wait_protected(primary, [other])
    said = wait_until_told(standby, "cannot tell what a failover would lose", "status")
    check("would lose no" not in said and "commits_blocked" not in said, said)
    equal(service(standby)["possible_loss"], None)
    standby.heal()


@pytest.mark.long
def test_the_lack_of_another_site_is_told(lab):
    primary, near, far = lab.wait_whole()
    configure(lab, ["replication = sync", "sync_site = other"], {primary: "east", near: "east", far: "west"})
    wait_protected(primary, [far])
    check(not service(primary)["replication"]["one_site"], "a standby at another site does not count")
    far.die()
    wait_protected(primary, [near])
    wait_until_told(near, "are safe at the master's site only", "status")
    far.boot()
    wait_protected(primary, [far])
    check(not service(primary)["replication"]["one_site"], "the other site is missed after its return")


@pytest.mark.own_lab
def test_the_escapes_of_a_lost_master_are_still_told(lab):
    primary, standby, _ = lab.wait_whole()
    configure(lab, ["replication = sync"])
    wait_protected(primary)
    primary.ctl("pause", SERVICE)
    primary.sql("ALTER ROLE app SET synchronous_commit = local")
    wait_until_told(standby, "local for role app", "status")
    primary.die()
    wait_until_told(standby, primary.name + " has not reported", "status")
    told = wait_for("the possible loss", lambda: (s := service(standby))["possible_loss"] and s, poll=POLL)
    equal([escape["node"] for escape in told["replication"]["escapes"]], [primary.name], "nodes with escapes")
    check(not told["possible_loss"]["promised"], "no loss is promised in spite of an escape")
