"""Incidents of databases; see incidents.py."""

import contextlib
import json
import os
import re
import signal
from pathlib import Path

import pytest

from expect import check, equal, kill_pids, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE
from monitoring.incidents import POLL, Watcher, added, get, live_through, table, wait_commits_wait, wait_quiet
from monitoring.watched import configured, paused, stopped
from pairlab import firewall
from scripts.scriptlab import ScriptLab, set_max_loss, write

pytestmark = pytest.mark.needs("postgresql-common", "curl")


@shared_lab
def lab(build):
    with ScriptLab(build) as lab:
        yield lab.start_pair()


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
    primary.sql("ALTER ROLE app SET synchronous_commit = off")
    yield
    primary.sql("ALTER ROLE app RESET synchronous_commit")


def replay_is_paused(lab, primary, standby):
    standby.sql("SELECT pg_wal_replay_pause()")
    primary.sql("CHECKPOINT")
    yield
    standby.sql("SELECT pg_wal_replay_resume()")


def standby_has_another_replication_mode(lab, primary, standby):
    write(standby.conf, lab.configuration(standby).replace("  max_loss", "  replication = async\n  max_loss"))
    standby.ctl("reload")
    yield standby
    write(standby.conf, lab.configuration(standby))
    standby.ctl("reload")


def standbys_agent_is_missing(lab, primary, standby):
    os.unlink(os.path.join(standby.libexec, standby.agent))
    kill_pids(standby.processes("agent"))
    yield
    standby.install(lab.build)


@contextlib.contextmanager
def set_by_hand(node, name, value):
    node.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
    node.sql("SELECT pg_reload_conf()")
    yield
    node.sql("ALTER SYSTEM RESET " + name)
    node.sql("SELECT pg_reload_conf()")


@contextlib.contextmanager
def hba_begins_with(node, line):
    with added(node.sql("SHOW hba_file"), before=line + "\n"):
        node.sql("SELECT pg_reload_conf()")
        yield
    node.sql("SELECT pg_reload_conf()")


def standbys_settings_have_a_typo(lab, primary, standby):
    with added(standby.sql("SHOW config_file"), after="work_men = 8MB\n"):
        wait_for("the plugin to warn", lambda: re.match(r"FAILOVERD WARNING.*would take over, but.*settings_invalid",
                                                        standby.ctl("check", "can-failover", check=False)), poll=POLL)
        yield


def masters_library_is_missing(lab, primary, standby):
    with added(primary.sql("SHOW config_file"), after="shared_preload_libraries = 'plpgsql, not_installed'\n"):
        yield


def standbys_wal_level_is_minimal(lab, primary, standby):
    with added(standby.data_dir + "/postgresql.auto.conf", after="wal_level = minimal\n"):
        yield
        said = standby.ctl("restart", SERVICE, check=False)
        check("nothing was shut down" in said and "wal_level = minimal" in said, said)


def standbys_tls_key_is_public(lab, primary, standby):
    key = Path(standby.data_dir, "public.key")
    key.touch()
    key.chmod(0o666)
    settings = "ssl = on\nssl_cert_file = 'public.key'\nssl_key_file = 'public.key'\n"
    with added(standby.sql("SHOW config_file"), after=settings):
        yield
        said = standby.ctl("restart", SERVICE, check=False)
        check("nothing was shut down" in said and "group or world access" in said, said)
    key.unlink()


def standbys_hba_is_broken(lab, primary, standby):
    with added(standby.sql("SHOW hba_file"), after="host all all 10.0.0.0/8 scram\n"):
        yield


def master_rejects_replication(lab, primary, standby):
    with hba_begins_with(primary, "host replication all all reject"):
        yield


def standby_would_reject_replication(lab, primary, standby):
    with hba_begins_with(standby, "host replication all 10.0.0.0/8 reject"):
        yield


def replication_role_may_not_log_in(lab, primary, standby):
    primary.sql("ALTER ROLE failoverd NOLOGIN")
    yield
    primary.sql("ALTER ROLE failoverd LOGIN")


def synchronous_standby_does_not_exist(lab, primary, standby):
    with set_by_hand(primary, "synchronous_standby_names", "nobody"):
        yield
        wait_commits_wait(primary, "standby")
        equal(primary.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"), "1")


def master_is_made_read_only(lab, primary, standby):
    with set_by_hand(primary, "default_transaction_read_only", "on"):
        yield


def standby_would_be_read_only(lab, primary, standby):
    with set_by_hand(standby, "default_transaction_read_only", "on"):
        yield


def master_has_no_connection_left(lab, primary, standby):
    primary.sql("ALTER ROLE failoverd CONNECTION LIMIT 0")
    yield
    status = primary.ctl("status", check=False)
    primary.sql("ALTER ROLE failoverd CONNECTION LIMIT -1")
    check("no free connection" in status and "password" not in status, status)


def receiver_hangs(lab, primary, standby):
    with stopped([int(standby.sql("SELECT pid FROM pg_stat_wal_receiver"))]):
        yield


def replay_hangs(lab, primary, standby):
    with stopped([int(standby.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))]):
        yield


def receiver_hangs_without_test_commits(lab, primary, standby):
    set_max_loss(lab, "0")
    wait_for("the probe to be left out", lambda: commit_evidence(primary)["state"] == "unproved", poll=POLL)
    with stopped([int(standby.sql("SELECT pid FROM pg_stat_wal_receiver"))]):
        yield
        wait_for("the receiver's own evidence", lambda: "keepalives" in primary.ctl("status", check=False), poll=POLL)
    set_max_loss(lab, lab.max_loss)


def replay_is_delayed(lab, primary, standby):
    with set_by_hand(standby, "recovery_min_apply_delay", "1h"):
        yield
        check(re.search(r" standby .* replay delayed$", primary.ctl("status", check=False), re.M), "the table")


def standby_is_behind_a_firewall(lab, primary, standby):
    firewall(standby, "input ip saddr %s tcp dport %d drop" % (primary.address, PORT))
    yield
    for command in (["status"], ["preflight", SERVICE]):
        said = primary.ctl(*command, check=False)
        check("cannot connect to %s: no answer in time" % standby.name in said, said)
    firewall(standby)


def master_has_no_password_for_the_standby(lab, primary, standby):
    with hba_begins_with(standby, "host replication all %s/32 scram-sha-256" % primary.address):
        yield


def standby_lacks_a_needed_hook(lab, primary, standby):
    with configured(lab, 'hook "before_promote" { command = "/usr/local/bin/gone"  must_succeed = true }'):
        yield
        said = wait_for("the possible loss", lambda: re.search(
            r"(would|can) lose|cannot take over now", primary.ctl("status", check=False)), poll=POLL)
        equal(said[0], "cannot take over now")


def long(incident, codes, *marks):
    return pytest.param(incident, codes, marks=[pytest.mark.long, *marks])


INCIDENTS = [
    (standby_has_another_replication_mode, "replication_differs"),
    (standbys_agent_is_missing, "database_unhealthy cannot_fail_over"),
    (standby_is_shut_down, "database_down"),
    (strict_standby_is_shut_down, "commits_blocked"),
    (replay_is_paused, "replay_stalled"),
    (standbys_settings_have_a_typo, "settings_invalid"),
    (master_rejects_replication, "credentials_fail"),
    pytest.param(synchronous_standby_does_not_exist, "commits_blocked", marks=pytest.mark.asynchronous),
    long(masters_library_is_missing, "settings_invalid"),
    long(standbys_wal_level_is_minimal, "settings_invalid"),
    long(standbys_tls_key_is_public, "settings_invalid"),
    long(standbys_hba_is_broken, "settings_invalid"),
    long(standby_would_reject_replication, "cannot_promote"),
    long(replication_role_may_not_log_in, "credentials_fail"),
    long(master_is_made_read_only, "commit_fails"),
    long(standby_would_be_read_only, "cannot_promote"),
    long(master_has_no_connection_left, "connections_full"),
    long(standby_is_behind_a_firewall, "standby_closed"),
    long(master_has_no_password_for_the_standby, "standby_closed"),
    long(replay_is_delayed, "cannot_fail_over"),
    long(receiver_hangs_without_test_commits, "standby_stalled", pytest.mark.asynchronous),
    long(standby_lacks_a_needed_hook, "hook_unusable cannot_fail_over"),
    long(receiver_hangs, "standby_stalled"),
    long(replay_hangs, "replay_stalled"),
    long(role_commits_asynchronously, "sync_bypassed"),
]


@table(INCIDENTS)
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)


@pytest.mark.long
@pytest.mark.asynchronous
def test_a_cancelled_test_commit_neither_passes_nor_counts_as_a_clients(lab):
    primary = lab.wait_whole()[0]
    wait_quiet(primary)
    with set_by_hand(primary, "synchronous_standby_names", "nobody"):
        wait_commits_wait(primary, "standby")
        passes = primary.log().count("the commit probe passes again")
        for _ in range(3):  # the agent has left the first one, and still waits for the others
            wait_for("a test commit to cancel", lambda: primary.sql(
                "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"), poll=POLL)
        equal(primary.log().count("the commit probe passes again"), passes)
        log = Path("/proc/%d/fd/2" % primary.postmaster()).read_text()
        check("ready to accept" in log and "canceling wait" not in log, log)
    wait_quiet(primary)


@pytest.mark.long
@pytest.mark.own_lab
def test_the_master_gets_its_include_lines_back(lab):
    primary = lab.wait_whole()[0]
    with configured(lab, "replication = sync"):
        wait_for("synchronous commits", lambda: "commits wait for" in primary.ctl("status", check=False), poll=POLL)
        conf = Path(primary.sql("SHOW config_file"))
        conf.write_text(re.sub(r"(?m)^include_if_exists.*failoverd.*\n", "", conf.read_text()))
        primary.sql("SELECT pg_reload_conf()")
        said = re.compile(r"removed failoverd's includes from postgresql.conf; repaired at .* 10 minutes\)")
        wait_for("the event", lambda: said.search(primary.ctl("status", check=False)), poll=POLL)
        check(primary.sql("SHOW synchronous_standby_names"), "commits wait for no standby")


@pytest.mark.long
def test_a_synchronous_switchover_blocks_no_commits(lab):
    with configured(lab, "replication = sync"):
        for _ in range(3):
            standby = lab.wait_whole()[1]
            wait_for("synchronous commits", lambda: "commits wait for" in lab.witness.ctl("status", check=False),
                     poll=POLL)
            wait_quiet(lab.witness)
            watcher = Watcher(lab.witness, poll=0)
            lab.witness.ctl("switchover", SERVICE, "--to", standby.name)
            wait_quiet(lab.witness)
            watcher.end()
            equal([s.problem["text"] for s in watcher.sightings if s.problem["code"] == "commits_blocked"], [])


@pytest.mark.own_lab
@pytest.mark.alerts("unverified", "second_master")
def test_a_master_that_outlived_failoverd_counts_as_a_second_one(lab):
    primary, standby = lab.wait_whole()
    ours = set(primary.pids()) - set(primary.database_pids())
    kill_pids(ours, signal.SIGSTOP)  # so that none reacts to the end of another
    kill_pids(ours)
    wait_for("a second master", standby.is_primary, poll=POLL)
    check(primary.is_primary(), "the old master was shut down")
    primary.start()
    lab.wait_whole()
    said = primary.ctl("check", "two-masters", check=False)
    check(said.startswith("FAILOVERD CRITICAL") and "incidents=1c" in said, said)


def commit_evidence(primary):
    return next(e for e in json.loads(get(primary, "/v1/status"))["evidence"] if e["kind"] == "commit")


def last_test_commit(primary):
    return primary.sql("SELECT max(xmax::text::int8) FROM pg_am")


def wait_for_next_probe(primary):
    wait_for("the result to age", lambda: commit_evidence(primary)["age_ms"] > 2000, poll=POLL)
    wait_for("the next result", lambda: commit_evidence(primary)["age_ms"] < 2000, poll=POLL)


@pytest.mark.long
@pytest.mark.own_lab
def test_probes_create_nothing_and_keep_an_idle_database_nearly_idle(lab):
    primary = lab.wait_whole()[0]
    wait_quiet(primary)
    lsn, xid = primary.sql("SELECT pg_current_wal_lsn()"), int(last_test_commit(primary))
    for _ in range(4):  # the first may have committed already, with its result still on the way
        wait_for_next_probe(primary)
    written = int(primary.sql("SELECT pg_current_wal_lsn() - '%s'" % lsn))
    commits = int(last_test_commit(primary)) - xid
    print("%d test commits, %d bytes of WAL" % (commits, written))
    check(commits >= 3 and written < 16384 * commits, "%d bytes for %d test commits" % (written, commits))
    equal(primary.sql("SELECT relname FROM pg_class WHERE oid >= 16384 AND relname NOT LIKE 'ledger%'"), "")


@pytest.mark.long
@pytest.mark.asynchronous
def test_no_test_commit_is_written_if_nothing_may_be_lost(lab):
    primary = lab.wait_whole()[0]
    set_max_loss(lab, "0")
    wait_for("the probe to be left out", lambda: "max_loss" in commit_evidence(primary)["text"], poll=POLL)
    before = last_test_commit(primary)
    wait_for_next_probe(primary)
    equal((commit_evidence(primary)["state"], last_test_commit(primary)), ("unproved", before))
    wait_for("no other problem", lambda: "No fault is known" in primary.ctl("status", check=False), poll=POLL)
    said = primary.ctl("status")
    check("not proved that the database on %s completes commits" % primary.name in said, said)
    check("All is well" not in said, said)
    check("[evidence_unproved]" in primary.ctl("check", "service"), "the plugin does not name it")
    set_max_loss(lab, lab.max_loss)
    wait_for("a test commit", lambda: commit_evidence(primary)["state"] == "passed", poll=POLL)


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.asynchronous  # under sync it can no longer be promoted anyway, and the new order needs its test commit
def test_a_standby_that_leaves_causes_no_test_commit_with_archive_timeout(lab):
    primary, standby = lab.wait_whole()
    for node in (standby, primary):
        for setting in ("archive_mode = on", "archive_command = 'true'", "archive_timeout = 60", "autovacuum = off"):
            node.sql("ALTER SYSTEM SET " + setting)
        node.ctl("restart", SERVICE)
    wait_quiet(primary)
    wait_for("an idle database", lambda: "idle" in commit_evidence(primary)["text"], poll=POLL)
    before = last_test_commit(primary)
    with paused(lab):
        kill_pids([standby.postmaster()], signal.SIGINT)
        wait_for("the standby to leave", lambda: not primary.sql("SELECT pid FROM pg_stat_replication"), poll=POLL)
        wait_for_next_probe(primary)
        equal(last_test_commit(primary), before)


def test_each_piece_of_evidence_is_shown_with_its_age(lab):
    primary, standby = lab.wait_whole()
    wait_quiet(lab.witness)
    text = lab.witness.ctl("status", "--verbose")
    served = {(e["node"], e["kind"]): e["state"] for e in json.loads(get(lab.witness, "/v1/status"))["evidence"]}
    for node, kinds in ((lab.witness, "member"), (primary, "commit settings addresses"),
                        (standby, "settings credentials receiver replay promotion position")):
        for kind in kinds.split():
            check(re.search(r" %s +%s +passed +[\d.]+ s " % (node.name, kind), text), text)
            equal(served[node.name, kind], "passed")


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.needs("libfaketime")
def test_idle_master_gets_test_commits_although_the_standbys_clock_is_behind(lab):
    primary, _ = lab.wait_whole()
    Path(primary.dir, "lib/agents", SERVICE, "environment").write_text(
        "LD_PRELOAD=%s\nFAKETIME=+60\nFAKETIME_DONT_FAKE_MONOTONIC=1\nFAKETIME_DISABLE_SHM=1\n"
        % next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")))
    primary.ctl("restart", SERVICE)
    wait_for("a late reply", lambda: primary.sql(
        "SELECT reply_time < now() - interval '50 s' FROM pg_stat_replication") == "t", poll=POLL)
    for _ in range(4):
        before = last_test_commit(primary)
        wait_for("another test commit", lambda: last_test_commit(primary) != before, poll=POLL)
