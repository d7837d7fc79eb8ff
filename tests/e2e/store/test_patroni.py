"""A real Patroni pair in synchronous mode, whose etcd: section points at three stores: it bootstraps, switches over,
fails over after kill -9, is left alone when a store dies, and loses nothing that was acknowledged. With ETCD=1 the
stores are real etcd."""

import contextlib
import http.client
import os
import time

import pytest

from expect import check, equal, now, wait_for
from harness.labs import shared_lab
from lab import Writer
from patronis import LOOP, RETRY, SCOPE, TTL, Database
from storelab import Etcd, Store, StoreLab, key

pytestmark = [pytest.mark.long, pytest.mark.needs("patroni", "python3-etcd", "postgresql-common")]


def stored(lab, name):
    """What Patroni has in the store, by quorum."""
    for store in lab.stores:
        with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
            return key(store.address, "GET", "/service/%s/%s" % (SCOPE, name), query="?quorum=true",
                       timeout=3)[2]["node"]["value"]
    return None


def primaries(lab):
    return [d for d in lab.databases if d.rest("/primary") == 200]


def pair(lab):
    """(primary, standby) if the standby is synchronous and recorded as such."""
    found = primaries(lab)
    if len(found) != 1:
        return None
    primary = found[0]
    standby = [d for d in lab.databases if d is not primary][0]
    if standby.rest("/synchronous") != 200 or stored(lab, "leader") != primary.name:
        return None
    if standby.name not in (stored(lab, "sync") or ""):
        return None
    # What Patroni says of itself may be older than what it has just decided.
    try:
        streams = primary.sql("SELECT sync_state FROM pg_stat_replication WHERE NOT pg_is_in_recovery()")
    except AssertionError:
        return None
    return (primary, standby) if streams == "sync" else None


def whole(lab):
    return wait_for("a primary and a synchronous standby", lambda: pair(lab), poll=0.2)


def outage(lab, since):
    """The longest time without an acknowledged write since then, which has ended."""
    wait_for("acknowledged writes", lambda: lab.writer.last_ack() > since + 0.5)
    return lab.writer.outage(since)


def nothing_is_lost(lab):
    primary, standby = whole(lab)
    acknowledged = [n for n, _ in lab.writer.acks()]
    there = {int(n) for n in primary.sql("SELECT n FROM ledger").split()}
    equal([n for n in acknowledged if n not in there][:10], [], "acknowledged and lost")
    equal(len(primaries(lab)), 1, "primaries")
    wait_for("the standby to have it all",
             lambda: int(standby.sql("SELECT count(*) FROM ledger")) >= len(there))
    return len(acknowledged)


def start_pair(lab):
    lab.databases = [lab.add(Database, "pg1", 21), lab.add(Database, "pg2", 22)]
    for database in lab.databases:
        database.start()
    primary, _ = whole(lab)
    primary.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")
    primary.sql("CREATE ROLE app LOGIN SUPERUSER")
    lab.writer = Writer([os.path.join(lab.build, "e2e", "writer"), "-t", "1000",
                         "host=%s user=app dbname=postgres target_session_attrs=read-write connect_timeout=1" %
                         ",".join(d.address for d in lab.databases)])
    wait_for("writes", lambda: len(lab.writer.acks()) > 50)


@shared_lab
def lab(build):
    with StoreLab(build, kind=Etcd if os.environ.get("ETCD") else Store) as lab:
        lab.start()
        start_pair(lab)
        yield lab
        lab.writer.stop()


def test_a_pair_bootstraps(lab):
    output = whole(lab)[0].ctl("list")
    check("Sync Standby" in output and "Leader" in output, output)


def test_it_switches_over(lab):
    for _ in range(2):
        primary, standby = whole(lab)
        begun = now()
        primary.ctl("switchover", "--leader", primary.name, "--candidate", standby.name, "--force", SCOPE)
        new_primary, _ = whole(lab)
        check(new_primary is standby, "the candidate is primary")
        print("        %.2f s without writes" % outage(lab, begun))
    nothing_is_lost(lab)


def test_a_dead_primary_is_replaced(lab):
    """The machine dies: Patroni and PostgreSQL at once, by kill -9."""
    for _ in range(2):
        primary, standby = whole(lab)
        primary.kill()
        died = now()
        wait_for("the standby to be primary", lambda: standby.rest("/primary") == 200, poll=0.1)
        print("        %.2f s without writes" % outage(lab, died))
        primary.start()
        check(whole(lab)[0] is standby, "the new primary stays")
        nothing_is_lost(lab)


def identity(database):
    """What changes when the database is restarted or promoted."""
    return database.sql("SELECT pg_postmaster_start_time(), timeline_id FROM pg_control_checkpoint()")


def left_alone(lab, disturb, restore, seconds):
    """A fault of a store must not move Patroni, nor stop a write."""
    primary, _ = whole(lab)
    before = identity(primary)
    begun = now()
    disturb()
    while now() - begun < seconds:
        equal(primary.rest("/primary"), 200, "the primary is the primary")
        time.sleep(0.2)
    restore()
    lab.wait_ready()
    equal(whole(lab)[0].name, primary.name)
    equal(identity(primary), before, "started at, timeline")
    print("        %.2f s without writes" % outage(lab, begun))


def test_a_killed_leader_of_the_stores_is_not_noticed(lab):
    for _ in range(3):
        leader = lab.leader()
        left_alone(lab, leader.kill, leader.start, 3 * LOOP)


def test_a_frozen_leader_of_the_stores_is_not_noticed(lab):
    leader = lab.leader()
    left_alone(lab, leader.freeze, leader.thaw, TTL + LOOP)


def test_a_cut_off_leader_of_the_stores_is_not_noticed(lab):
    leader = lab.leader()
    left_alone(lab, leader.isolate, leader.heal, TTL + LOOP)


@pytest.mark.timing
def test_without_a_majority_it_demotes_and_comes_back(lab):
    primary, _ = whole(lab)
    victims = [lab.leader(), lab.follower()]
    for victim in victims:
        victim.kill()
    wait_for("the primary to demote", lambda: primary.rest("/primary") != 200, TTL + 3 * LOOP + RETRY, 0.2)
    equal(primaries(lab), [])
    for victim in victims:
        victim.start()
    lab.wait_ready()
    print("        all back: %d acknowledged writes are there" % nothing_is_lost(lab))


def test_a_dead_primary_and_a_dead_leader_of_the_stores_at_once(lab):
    primary, standby = whole(lab)
    leader = lab.leader()
    leader.kill()
    primary.kill()
    died = now()
    wait_for("the standby to be primary", lambda: standby.rest("/primary") == 200, poll=0.1)
    print("        %.2f s without writes" % outage(lab, died))
    leader.start()
    primary.start()
    print("        %d acknowledged writes are there" % nothing_is_lost(lab))
