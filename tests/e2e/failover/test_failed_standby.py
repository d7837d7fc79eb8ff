"""Commits stop waiting for a failed standby long before its TTL is over, but only after the store has barred it."""

import signal

import pytest

from expect import equal, kill_pids, now, wait_for
from harness.selection import databases
from observer import unused_numbers
from synclab import LIMIT, configure, events, service, wait_for_writes, wait_protected

pytestmark = pytest.mark.long_lease


@pytest.fixture
def serving(lab):
    """The master, its synchronous standby, and a client that waits for its commits."""
    configure(lab, ["ttl = 8s", "replication = sync"])
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    writer = lab.write_by_address(unused_numbers(), patience_msec=60000)
    wait_for_writes(writer, 0.5)
    yield master, standby, writer
    writer.stop()


def wait_for_note(master, text, known):
    wait_for("the journal to say: " + text, lambda: text in master.log()[known:], LIMIT, 0.05)


@databases("postgres", "mariadb", long=["mysql"])
def test_standby_that_acknowledges_stays_while_its_failoverd_is_silent(serving):
    master, standby, writer = serving
    before, engines = events(master, "unprotected"), standby.processes("engine")
    kill_pids(engines, signal.SIGSTOP)
    try:
        wait_for_writes(writer, 2.5)  # beyond the time at which a dead one is given up
    finally:
        kill_pids(engines, signal.SIGCONT)
    equal(events(master, "unprotected"), before, "the times without protection")


@databases("postgres", "mariadb", long=["mysql"])
def test_commits_go_on_after_a_crash_of_the_standby(serving):
    master, standby, writer = serving
    known, before = len(master.log()), len(events(master, "unprotected"))
    kill_pids(standby.database_pids())
    wait_for_note(master, "commits are stalled, and the standby %s is down" % standby.name, known)
    wait_for("the record", lambda: len(events(master, "unprotected")) > before, LIMIT, 0.1)
    wait_for_writes(writer)


@databases("postgres", "mariadb", long=["mysql"])
def test_commits_go_on_once_a_dead_standby_is_barred(lab, serving):
    master, standby, writer = serving
    known = len(master.log())
    standby.die()
    died = now()
    wait_for_writes(writer, 0.5)  # what the standby has acknowledged is through by then
    record = service(master)["replication"]
    equal((record["members"], record["copies"]), ([master.name], 0), "the record when commits go on")
    assert "commits are stalled, and the standby %s does not answer" % standby.name in master.log()[known:]
    # The TTL counts from its last progress, which is reported every 0.8 s.
    assert writer.outage(died) < 8 - 1.5, "commits have waited for the TTL"
    standby.boot()
    equal(lab.wait_whole()[0], master, "the master")
    equal(lab.missing(writer.acks()), [], "lost commits")


@databases("postgres", "mariadb", long=["mysql"])
def test_commits_wait_until_the_store_can_bar_a_dead_standby(lab, serving):
    master, standby, writer = serving
    engines = lab.witness.processes("engine")
    kill_pids(engines, signal.SIGSTOP)
    try:
        standby.die()
        died = now()
        wait_for("the time at which it would have been given up", lambda: now() > died + 2.5, LIMIT, 0.1)
        assert writer.last_ack() < died + 0.5, "a commit was acknowledged without the standby and the store"
    finally:
        kill_pids(engines, signal.SIGCONT)
    wait_for_writes(writer)
    equal(service(master)["replication"]["copies"], 0, "the copies in the record when commits go on")
    standby.boot()
