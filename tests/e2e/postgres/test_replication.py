"""Synchronous replication of three PostgreSQL servers: the options, who may take over, and what is reported."""

import signal
from unittest import mock

import pytest

from expect import check, equal, kill_pids, now, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, VIP, Writer
from observer import unused_numbers
from pairlab import firewall
from synclab import LIMIT, POLL, configure, events, get, service, wait_for_writes, wait_protected, wait_until_told
from threelab import ReplicationLab

pytestmark = pytest.mark.needs("postgresql-common", "nftables")

NO_WAL = "input tcp sport %d drop" % PORT


@shared_lab
def lab(build):
    with ReplicationLab(build) as lab:
        yield lab.start_pair()


def write(lab):
    writer = lab._follow(Writer, lab.client, "writer", "-i", "20", "-t", "2000", "-f", str(unused_numbers()),
                         "host=%s user=app dbname=postgres connect_timeout=1" % VIP)
    wait_for_writes(writer)
    return writer


def nothing_is_missing(lab, writer):
    wait_for_writes(writer)
    writer.stop()
    equal(lab.missing(writer.acks()), [], "acknowledged values that are missing")


def wait_for_endpoints(node, *wanted):
    names = ("sync", "async", "quorum", "read-only-sync", "read-only-quorum")
    wait_for("200 of %s at %s only" % (node.name, wanted),
             lambda: {name for name in names if get(node, "/" + name)[0] == 200} == set(wanted), poll=POLL)


@pytest.mark.long
def test_the_possible_loss_is_told_in_bytes_and_seconds(lab):
    primary, *standbys = lab.wait_whole()
    began = now()
    writer = write(lab)
    lab.outlast_lease()  # the standbys have reported positions that are newer than "began"
    for node in standbys:
        firewall(node, NO_WAL)
    wait_for("two seconds of loss", lambda: (service(primary)["possible_loss"]["ms"] or 0) > 2000, poll=POLL)
    loss = service(primary)["possible_loss"]
    check(loss["amount"] > 0 and loss["ms"] < (now() - began) * 1000, "the bound is %s" % loss)
    wait_until_told(primary, "s of writes", "why-not", SERVICE)
    for node in standbys:
        firewall(node)
    writer.stop()


def test_a_reload_chooses_one_standby_and_a_stalled_one_is_replaced(lab):
    primary, *standbys = lab.wait_whole()
    configure(lab, ["replication = sync"])
    chosen, = [lab.nodes[name] for name in wait_protected(primary)["standbys"]]
    other, = set(standbys) - {chosen}
    equal(primary.sql("SHOW synchronous_standby_names"), 'ANY 1 ("%s")' % chosen.name)
    wait_for_endpoints(primary, "read-only-sync", "read-only-quorum")
    wait_for_endpoints(chosen, "sync", "read-only-sync")
    wait_for_endpoints(other, "async")
    wait_until_told(primary, "not a synchronous standby", "why-not", SERVICE, other.name)
    wait_until_told(primary, "would lose no acknowledged commit", "status")
    writer, spans = write(lab), events(primary, "unprotected")
    firewall(chosen, NO_WAL)
    wait_protected(primary, [other])
    firewall(chosen)
    equal(events(primary, "unprotected"), spans, "spans without the promise")
    lab.wait_whole()
    primary.ctl("switchover", SERVICE, "--to", chosen.name)  # which is no synchronous standby now
    nothing_is_missing(lab, writer)


def silence_standbys(lab):
    """They reply only when they get WAL, and autovacuum writes none."""
    for node in lab.databases():
        for name in ("wal_sender_timeout", "wal_receiver_timeout", "wal_receiver_status_interval"):
            node.sql("ALTER SYSTEM SET %s = '10min'" % name)
        node.sql("ALTER SYSTEM SET autovacuum = off")
        node.sql("SELECT pg_reload_conf()")


def test_a_master_that_went_on_alone_has_no_successor(lab):
    primary, *standbys = lab.wait_whole()
    configure(lab, ["replication = sync"])
    wait_protected(primary)
    writer, spans = write(lab), len(events(primary, "unprotected"))
    for node in standbys:
        firewall(node, NO_WAL)
    wait_until_told(primary, "has had no synchronous standby since", "status")
    wait_for_writes(writer, 0.2)
    equal(len(events(primary, "unprotected")), spans + 1, "spans without the promise")
    primary.die()
    wait_for("frozen standbys", lambda: sum(n.get("frozen", 0) for n in service(standbys[0])["nodes"]) == 2, poll=POLL)
    equal(standbys[0].ctl("why-not", SERVICE, check=False).count("it may lack commits that " + primary.name), 2)
    for node in standbys:
        firewall(node)
    primary.boot()
    equal(lab.wait_whole()[0].name, primary.name, "the next master")
    wait_protected(primary)
    wait_for("the end of the span", lambda: events(primary, "protected", "unprotected")[-1]["took_ms"], poll=POLL)
    nothing_is_missing(lab, writer)


def test_the_standby_that_is_ahead_takes_over_without_a_rewind(lab):
    primary, *standbys = lab.wait_whole()
    configure(lab, ["replication = strict"])
    chosen, = [lab.nodes[name] for name in wait_protected(primary)["standbys"]]
    ahead, = set(standbys) - {chosen}
    writer, n_rewinds = write(lab), chosen.log().count("rewinding")
    firewall(chosen, NO_WAL)
    primary.sql("SET synchronous_commit = local; INSERT INTO ledger VALUES (-1)")
    wait_for("the other standby", lambda: ahead.sql("SELECT n FROM ledger WHERE n = -1"), poll=0.01)
    primary.die()
    firewall(chosen)
    nothing_is_missing(lab, writer)
    check(ahead.is_primary() and chosen.log().count("rewinding") == n_rewinds, "the synchronous standby was preferred")
    primary.boot()


def test_a_quorum_waits_for_the_standby_that_may_have_more(lab):
    primary, ahead, behind = lab.wait_whole()
    configure(lab, ["replication = strict", "sync_standbys = ANY 1"])
    wait_protected(primary, [ahead, behind])
    wait_for_endpoints(ahead, "quorum", "read-only-quorum")
    writer = write(lab)
    firewall(behind, NO_WAL)
    wait_for_writes(writer, 0.3)
    stopped = ahead.database_pids()
    kill_pids(stopped, signal.SIGSTOP)
    primary.die()
    wait_for("a frozen standby", lambda: any(n.get("frozen") for n in service(behind)["nodes"]), poll=POLL)
    wait_until_told(behind, "acknowledged", "why-not", SERVICE, behind.name)
    firewall(behind)
    kill_pids(stopped, signal.SIGCONT)
    nothing_is_missing(lab, writer)
    primary.boot()


@pytest.mark.long
def test_commits_that_wait_for_replay_are_told(lab):
    primary, *standbys = lab.wait_whole()
    for node in standbys:  # one that replays would be chosen instead
        node.sql("SELECT pg_wal_replay_pause()")
    configure(lab, ["replication = sync"])
    wait_protected(primary)
    client = lab.follow_program(lab.client, "psql", "-h", VIP, "-U", "app", "postgres", "-c",
                                "SET synchronous_commit = remote_apply; INSERT INTO ledger VALUES (%d)" %
                                unused_numbers())
    wait_until_told(primary, "wait for replay on db", "status")
    for node in standbys:
        node.sql("SELECT pg_wal_replay_resume()")
    equal(client.process.wait(LIMIT), 0, "the client's exit status")
    wait_for("the end of the warning", lambda: "wait for replay" not in primary.ctl("status", check=False), poll=POLL)


def test_async_leaves_nothing_behind(lab):
    primary = lab.wait_whole()[0]
    configure(lab, ["replication = strict", "sync_standbys = 2"])
    wait_protected(primary, copies=2)
    configure(lab, [])
    wait_for("the record to be gone", lambda: not service(primary)["replication"]["members"], poll=POLL)
    for node in lab.databases():
        wait_for("no setting on " + node.name, lambda: node.sql("SHOW synchronous_standby_names") == "", poll=POLL)


@pytest.mark.own_lab
def test_a_waiting_commit_goes_on_with_the_next_standby(lab):
    """That one has the commit already, and by itself does not say so again."""
    primary, *standbys = lab.wait_whole()
    silence_standbys(lab)
    with mock.patch.object(lab, "max_loss", "0"):  # so that no test commit writes WAL
        configure(lab, ["replication = sync"])
    chosen, = [lab.nodes[name] for name in wait_protected(primary)["standbys"]]
    wait_for("test commits to end", lambda: any(e["kind"] == "commit" and "max_loss" in e["text"]
                                                for e in get(primary, "/v1/status")[1]["evidence"]), poll=POLL)
    bgwriter = [int(primary.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"))]
    kill_pids(bgwriter, signal.SIGSTOP)  # it writes WAL every 15 s
    firewall(chosen, NO_WAL)
    client = lab.follow_program(lab.client, "psql", "-h", VIP, "-U", "app", "postgres", "-c",
                                "INSERT INTO ledger VALUES (-1)")
    try:
        wait_protected(primary, set(standbys) - {chosen})
        wait_for("the commit", lambda: primary.sql("SELECT count(*) FROM ledger WHERE n = -1") == "1", poll=POLL)
    finally:
        kill_pids(bgwriter, signal.SIGCONT)
        client.stop()
        firewall(chosen)


@pytest.mark.own_lab
def test_escapes_are_told(lab):
    primary = lab.wait_whole()[0]
    configure(lab, ["replication = sync"])
    name, = wait_protected(primary)["standbys"]
    primary.sql("ALTER ROLE app SET synchronous_commit = local")
    primary.sql("ALTER DATABASE template1 SET synchronous_commit = remote_write")
    primary.sql("ALTER SYSTEM SET synchronous_commit = off")
    for text in ("local for role app", "remote_write for database template1", "off for the server"):
        wait_until_told(lab.nodes[name], text, "why-not", SERVICE)
    for what in ("ROLE app", "DATABASE template1", "SYSTEM"):
        primary.sql("ALTER %s RESET synchronous_commit" % what)
    programs = [lab.follow_program(lab.nodes[name].namespace, lab.bin + "/pg_receivewal", "--synchronous", "-D",
                                   lab.memory, "-h", primary.address, "-d", "user=failoverd application_name=" + name),
                lab.follow_program(lab.client, "psql", "-h", VIP, "-U", "app", "postgres", "-c",
                                   "SET synchronous_commit TO off; SELECT pg_sleep(600)")]
    wait_until_told(primary, "acknowledges commits as " + name, "status")
    wait_until_told(primary, "a session of app in postgres lowered", "status")
    for program in programs:
        program.stop()
    primary.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = ''")
    primary.sql("SELECT pg_reload_conf()")
    wait_for("the setting to be back", lambda: "synchronous_standby_names" not in primary.sql(
        "SELECT pg_read_file('postgresql.auto.conf')") and primary.sql("SHOW synchronous_standby_names"), poll=POLL)


@pytest.mark.own_lab
def test_strict_waits_for_the_other_site(lab):
    primary, near, far = lab.wait_whole()
    configure(lab, ["replication = strict", "sync_site = other"], {primary: "east", near: "east", far: "west"})
    wait_protected(primary, [far])
    writer = write(lab)
    far.die()
    wait_for("a commit that waits",
             lambda: "SyncRep" in primary.sql("SELECT wait_event FROM pg_stat_activity WHERE usename = 'app'"),
             poll=0.1)
    since = now()
    wait_until_told(primary, "commits of service orders are blocked", "status")
    check(writer.last_ack() < since, "a commit was acknowledged without the other site")
    primary.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    far.boot()
    wait_until_told(primary, "a client cancelled a commit's wait", "status")
    nothing_is_missing(lab, writer)
