"""Commands check first: dry runs, refusals that --force overrides, and wait. A client writes meanwhile."""

import json
import signal
from pathlib import Path

import pytest

from expect import kill_pids, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import unused_numbers
from pairlab import Journal, exit_of, in_background
from synclab import configure, get, service, wait_for_writes, wait_protected, wait_until_told

pytestmark = pytest.mark.long_lease
on_postgres = databases("postgres")
on_both = databases("postgres", "mariadb")


def told(node, status, *words):
    found, text = exit_of(node, *words, timeout=200)
    assert found == status, text
    return text


@pytest.fixture
def client(lab):
    for node in lab.nodes.values():
        told(node, 0, "wait", "well", "--timeout", "2min")
    writer = lab.write_by_address(unused_numbers(), patience_msec=5000)
    wait_for_writes(writer)
    yield writer
    wait_for_writes(writer)
    writer.stop()
    assert lab.missing(writer.acks()) == []


def roles(lab):
    found = service(lab.witness)
    return [found[key] for key in ("holder", "epoch", "order", "paused")] + [n.postmaster() for n in lab.databases()]


@on_postgres
def test_a_dry_run_prints_steps_and_changes_nothing(lab, client):
    primary, standby = lab.wait_whole()
    before = roles(lab)
    for node, step, *words in [
        (lab.witness, "promote the database on " + standby.name, "switchover", SERVICE),
        (primary, "promote the database on " + standby.name, "failover", SERVICE, "--to", standby.name),
        (lab.witness, standby.name + ", and restart it", "restart", SERVICE, "--all"),
        (primary, "over to the best standby", "drain"),
        (primary, "remove member witness", "member", "remove", "witness"),
        (standby, "stop waiting for the master", "resume", SERVICE, "--master-is-off"),
        (primary, "clients pause", "restart", SERVICE),
        (standby, "replace the database on " + standby.name, "clone", SERVICE),
    ]:
        assert step in told(node, 0, *words, "--dry-run")
        answer = json.loads(told(node, 0, *words, "--dry-run", "-o", "json").splitlines()[-1])
        assert answer["changed"] is False and any(step in line for line in answer["steps"])
    assert get(primary, "/v1/services/%s/pause?dry_run=true" % SERVICE)[0] == 202
    lab.outlast_lease(terms=0)
    assert roles(lab) == before


@on_postgres
def test_objections_come_before_the_confirmation(lab, client):
    primary, standby = lab.wait_whole()
    for status, reason, *words in [
        (2, "unknown service", "failover", "typo", "--to", standby.name),
        (2, "not a member of service", "failover", SERVICE, "--to", "typo"),
        (2, "unknown service", "promote", "typo"),
        (4, "standby cluster", "promote", SERVICE),
        (4, "connected to a quorum", "secede", SERVICE),
        (4, "already had a master", "bootstrap", SERVICE, "--initdb", "--dry-run"),
        (4, "pause it first", "restore", SERVICE, "--open", "--dry-run"),
        (4, "already the master", "switchover", SERVICE, "--to", primary.name, "--dry-run"),
        (2, "quorum, master or well", "wait", "typo"),
        (2, "unknown service", "wait", "master", "typo"),
    ]:
        text = told(standby, status, *words)
        assert reason in text and "--yes" not in text


@on_postgres
@pytest.mark.long
def test_restart_all_with_a_dead_standby_needs_force(lab, client):
    primary, standby = lab.wait_whole()
    server = primary.postmaster()
    standby.die()
    wait_until_told(primary, "--force", "restart", SERVICE, "--all", "--dry-run", "--timeout", "2s")
    assert "does not answer on " + standby.name in told(primary, 4, "restart", SERVICE, "--all")
    assert primary.postmaster() == server
    told(primary, 0, "wait", "master")
    told(primary, 5, "wait", "well", "--timeout", "1s")
    told(primary, 0, "restart", SERVICE, "--all", "--force")
    assert primary.postmaster() != server
    waiting = in_background(standby, "wait", "well", "--timeout", "2min")
    standby.boot()
    assert waiting.wait() == 0 and standby.streams(), waiting.communicate()[0]


@on_postgres
@pytest.mark.long
def test_restart_all_spares_the_master_if_the_standby_loses_power(lab, client):
    primary, standby = lab.wait_whole()
    server = primary.postmaster()
    kill_pids([int(standby.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))],
              signal.SIGSTOP)
    command = in_background(lab.witness, "restart", SERVICE, "--all")
    wait_for("the restart", lambda: service(lab.witness).get("restart", {}).get("stage") == "running", poll=0.1)
    standby.die()
    text = command.communicate(timeout=120)[0]
    assert command.returncode == 1 and "no further node was restarted" in text, text
    assert primary.postmaster() == server
    standby.boot()


@on_both
@pytest.mark.long
def test_no_database_is_restarted_while_the_masters_files_are_invalid(lab, client, database):
    primary, _ = lab.wait_whole()
    before = roles(lab)
    path = Path(primary.data_dir, "postgresql.conf") if database == "postgres" else Path(primary.dir, "my.cnf")
    valid = path.read_text()
    path.write_text(valid + "no_such_setting = 1\n")
    assert "nothing was shut down" in told(primary, 1, "restart", SERVICE)
    wait_until_told(primary, "settings_invalid", "status")
    assert "unusable settings" in told(primary, 4, "restart", SERVICE, "--all")
    assert roles(lab) == before
    path.write_text(valid)


@on_postgres
@pytest.mark.long
def test_no_switchover_to_a_standby_that_receives_nothing(lab):
    primary, standby = lab.wait_whole()
    journal, receiver = Journal(primary), int(standby.sql("SELECT pid FROM pg_stat_wal_receiver"))
    kill_pids([receiver], signal.SIGSTOP)
    primary.sql("INSERT INTO ledger VALUES (%d)" % unused_numbers())
    wait_until_told(primary, "standby_stalled", "status")
    status, answer = get(primary, "/v1/services/%s/switchover?to=%s&dry_run=true" % (SERVICE, standby.name))
    assert status == 202 and standby.name in answer["hazard"], answer
    told(primary, 4, "switchover", SERVICE)
    assert "master -> switching" not in journal.text()
    kill_pids([receiver], signal.SIGCONT)


@on_postgres
@pytest.mark.long
@pytest.mark.spoils_lab
def test_the_only_standby_under_strict_is_cloned_only_by_force(lab, client):
    _, standby = lab.wait_whole()
    configure(lab, ["ttl = 8s", "replication = strict"])
    wait_protected(standby, [standby])
    assert "all commits would wait" in told(standby, 4, "clone", SERVICE)
    told(standby, 0, "clone", SERVICE, "--force")
