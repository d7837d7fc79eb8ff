"""A logical subscriber of three databases goes on through switchover and failover, and misses or repeats no row.
Needs PostgreSQL 17 or later: $PG_BIN, this machine's, or one that micromamba gets from conda-forge."""

import glob
import os
import re
import shutil

import pytest

import postgreses
from expect import equal, run, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, VIP
from observer import unused_numbers
from pairlab import firewall
from threelab import Three

# Only then does why-not judge both standbys by their slots.
pytestmark = [pytest.mark.long, pytest.mark.asynchronous, pytest.mark.needs("postgresql-common", "nftables")]

AS_POSTGRES = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
READY = "1 failover slot is ready"


def version_of(programs):
    return int(re.search(r"\d+", run(programs + "/postgres", "-V")).group())


@pytest.fixture(scope="module")
def programs():
    for folder in filter(None, [os.environ.get("PG_BIN"), *glob.glob("/usr/lib/postgresql/*/bin")]):
        if version_of(folder) >= 17:
            return folder
    return postgreses.programs(17)


class Publisher(Three):
    def __init__(self, build, programs):
        super().__init__(build)
        self.bin = programs
        self.version = version_of(self.bin)
        self.subscriber = os.path.join(self.dir, "subscriber")

    def subscribe(self):
        self.db1.sql("CREATE PUBLICATION everything FOR ALL TABLES")
        os.mkdir(self.subscriber)
        shutil.chown(self.subscriber, "postgres")
        run(*AS_POSTGRES, self.bin + "/initdb", "-N", "-D", self.subscriber, cwd="/")
        self.follow_program(self.client, "env", "-C", "/", *AS_POSTGRES, self.bin + "/postgres", "-D", self.subscriber,
                            "-k", self.subscriber, "--wal_receiver_timeout=10s", "--wal_retrieve_retry_interval=1s")
        wait_for("the subscriber", lambda: self.ask_subscriber("SELECT 1", check=False) == "1", poll=0.2)
        self.permanent_followers = list(self.followers)
        self.ask_subscriber("CREATE TABLE ledger (n bigint, at timestamptz)")
        self.ask_subscriber("CREATE SUBSCRIPTION report CONNECTION 'host=%s user=app dbname=postgres'"
                            " PUBLICATION everything WITH (failover = true)" % VIP)

    def ask_subscriber(self, statement, check=True):
        return run(*AS_POSTGRES, "psql", "-XAtq", "-h", self.subscriber, "-c", statement, check=check, cwd="/").strip()


def wait_verdict(node, words):
    """As another member has it."""
    other = next(n for n in node.lab.databases() if n is not node)
    wait_for("'%s' of %s" % (words, node.name),
             lambda: words in other.ctl("why-not", SERVICE, node.name, check=False), 180, 0.5)


def all_ready(lab):
    master, *standbys = lab.wait_whole()
    for node in standbys:
        wait_verdict(node, READY)
    return master, *standbys


def check_subscriber(lab, master):
    """Its table has no key, so a row that came twice would be seen."""
    rows = "SELECT count(*), md5(string_agg(n::text, ',' ORDER BY n)) FROM ledger"
    master.sql("INSERT INTO ledger (n) SELECT coalesce(min(n), 0) - 1 FROM ledger")
    wait_for("equal tables", lambda: lab.ask_subscriber(rows) == master.sql(rows), 120, 0.5)
    print("    %s rows on both" % master.sql(rows).split("|")[0])


def wait_writes(writer):
    enough = len(writer.acks()) + 50
    wait_for("writes", lambda: len(writer.acks()) > enough, poll=0.1)


def allow_logical(node):
    node.sql("ALTER SYSTEM SET wal_level = logical")
    node.ctl("restart", SERVICE)
    node.lab.wait_whole()


@shared_lab
def lab(build, programs):
    with Publisher(build, programs) as lab:
        lab.start_pair()
        for node in reversed(lab.databases()):
            allow_logical(node)
        lab.subscribe()
        yield lab


@shared_lab
def lab_without_subscriber(build, programs):
    with Publisher(build, programs) as lab:
        yield lab.start_pair()


@pytest.mark.own_lab
def test_slot_gets_ready_and_breaks_a_tie(lab_without_subscriber):
    lab = lab_without_subscriber
    allow_logical(lab.db3)
    allow_logical(lab.db1)
    wait_verdict(lab.db2, "the best candidate")
    equal(lab.db3.sql("SHOW hot_standby_feedback"), "off")
    lab.subscribe()
    wait_verdict(lab.db3, "the best candidate; " + READY)
    wait_verdict(lab.db2, "failover slot report is not ready: wal_level")
    allow_logical(lab.db2)
    lab.db2.sql("ALTER SYSTEM SET sync_replication_slots = off")
    lab.db2.sql("SELECT pg_reload_conf()")
    wait_verdict(lab.db2, "fewer failover slots than the best, but failover slot report is not ready: sync_repl")
    assert "db2 has 0 of 1 failover slots ready" in lab.db1.ctl("switchover", SERVICE, "--to", "db2", check=False)
    check_subscriber(lab, lab.db1)


def test_subscriber_survives_switchovers(lab):
    """There and back: the former primary needs a copy in the place of its own slot."""
    first, second, _ = all_ready(lab)
    for target in (second, first):
        master = all_ready(lab)[0]
        writer = lab.write_by_address(unused_numbers(), 5000)
        wait_writes(writer)
        master.ctl("switchover", SERVICE, "--to", target.name)
        wait_writes(writer)
        writer.stop()
        check_subscriber(lab, target)
    holding = "SELECT count(*) FROM pg_replication_slots WHERE xmin IS NOT NULL"
    wait_for("no old feedback on the former primary", lambda: second.sql(holding, check=False) == "0", poll=0.5)


@pytest.mark.asynchronous
def test_subscriber_gets_nothing_that_a_failover_loses(lab):
    master, *standbys = all_ready(lab)
    writer = lab.write_by_address(unused_numbers(), 2000)
    wait_writes(writer)
    for node in standbys:
        firewall(node, "input ip saddr %s tcp sport %d drop" % (master.address, PORT))
    wait_writes(writer)
    master.die()
    successor = wait_for("a failover", lambda: next((n for n in standbys if n.is_primary()), None), poll=0.2)
    wait_writes(writer)
    writer.stop()
    print("    outage %.1f s" % writer.outage(0))
    assert lab.missing(writer.acks()), "nothing was lost"
    check_subscriber(lab, successor)
    for node in standbys:
        firewall(node)
    master.boot()


def test_subscriber_does_not_wait_for_a_dead_standby(lab):
    master, standby, _ = all_ready(lab)
    standby.die()
    check_subscriber(lab, master)
    standby.boot()


@pytest.mark.own_lab
def test_nothing_stays_without_a_subscriber(lab):
    all_ready(lab)
    lab.ask_subscriber("DROP SUBSCRIPTION report")
    left = ("SELECT count(*), current_setting('hot_standby_feedback'), current_setting('synchronized_standby_slots')"
            " FROM pg_replication_slots WHERE failover")
    wait_for("the defaults", lambda: all(n.sql(left) == "0|off|" for n in lab.databases()), 120, 1)
