"""A client that cancels a commit's wait for the standby is told of success. If it is lost, the answer says so."""

import os
import signal
from pathlib import Path

import pytest

from expect import equal, kill_pids, wait_for
from harness.selection import databases
from lab import SERVICE
from pairlab import Journal, firewall, fit_pair
from synclab import LIMIT, POLL, configure, events, get, service, wait_protected, wait_until_told

pytestmark = [pytest.mark.needs("nftables"), pytest.mark.long_lease, pytest.mark.spoils_lab]


class Commit:
    """It waits on the master of a strict service, whose standby receives nothing."""

    def __init__(self, lab, before=lambda master: None):
        self.master, self.standby = master, standby = fit_pair(lab)
        self.is_postgres = master.agent == "failoverd-postgres"
        self.notes = Path(master.dir, "lib", "agents", SERVICE)
        configure(lab, ["ttl = 8s", "replication = strict"])
        wait_protected(master)
        before(master)
        firewall(standby, "input tcp sport %d drop" % (5432 if self.is_postgres else 3306))
        if self.is_postgres:
            command = ["psql", "-h", master.socket_dir, "-c", "INSERT INTO ledger VALUES (-1)", "postgres", "app"]
            waiting = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'"
        else:
            command = master.client("INSERT INTO test.ledger (n) VALUES (-1)")
            waiting = "SELECT id FROM information_schema.processlist WHERE info LIKE 'INSERT%(-1)'"
        self.client = lab.follow_program(master.namespace, *command)
        self.session = wait_for("the commit to wait", lambda: master.sql(waiting), poll=0.05)

    def cancel(self):
        if self.is_postgres:
            self.client.process.send_signal(signal.SIGINT)
        else:
            self.master.sql("KILL QUERY " + self.session)
        status = self.client.process.wait(LIMIT)
        assert "INSERT 0 1" in self.client.lines if self.is_postgres else status == 0, self.client.lines

    def last_change(self):
        return get(self.standby, "/v1/services/%s/history" % SERVICE)[1]["history"][-1]

    def fail_over(self):
        """Returns the answer about losses while the master is away."""
        self.master.die()
        firewall(self.standby)
        wait_for("the failover", lambda: self.last_change()["node"] == self.standby.name, poll=POLL)
        return self.last_change()["loss"]

    def rejoin(self):
        """Returns the answer after the comparison."""
        self.master.boot()
        wait_for("the comparison", lambda: any(e.get("change") == self.last_change()["epoch"]
                                               for e in events(self.standby, "lost", "compared")), 180, POLL)
        return self.last_change()["loss"]


@databases("postgres", "mariadb")
def test_master_that_was_cut_off_remembers_the_cancel(lab):
    commit = Commit(lab)
    journal = Journal(commit.master)
    commit.master.isolate()
    commit.cancel()
    journal.wait("a client cancelled", "a commit was killed")
    assert commit.fail_over()["provisional"]
    if commit.is_postgres:
        os.truncate(commit.notes / "postmaster.log", 0)  # a power failure takes what was not synced
    commit.master.heal()
    loss = commit.rejoin()
    equal((loss["answer"], loss["transactions"]), ("lost", 1))
    for command in "status", "history", "lost":
        wait_until_told(commit.standby, "1 transaction was LOST", command)
    equal(service(commit.standby)["unacknowledged"]["transactions"], 1)


@databases("postgres", "mariadb")
def test_cancel_that_the_agent_has_missed_is_not_denied(lab):
    """The agent has not even seen the commit wait. PostgreSQL's log has the cancel; MariaDB leaves no trace."""
    commit = Commit(lab, lambda master: kill_pids(master.processes("agent"), signal.SIGSTOP))
    commit.cancel()
    commit.fail_over()
    equal(commit.rejoin()["answer"], "lost" if commit.is_postgres else "unknown")


@databases(long=["postgres"])
def test_cancel_that_was_reported_raises_a_doubt_while_the_master_is_away(lab):
    commit = Commit(lab)
    commit.cancel()
    wait_until_told(commit.standby, "a client cancelled", "status")
    loss = commit.fail_over()
    assert loss["answer"] == "unknown" and "a client cancelled" in loss["text"], loss


@databases("postgres")
def test_log_with_default_settings_stays_watched(lab):
    """The agent checks that again every 5 s, on a session that has settings of its own."""
    master = fit_pair(lab)[0]
    wait_protected(master)
    for _ in range(2):
        lab.outlast_lease(master)
        assert not Path(master.dir, "lib", "agents", SERVICE, "unwatched").exists()


@databases(long=["postgres"])
def test_log_without_warnings_proves_nothing(lab):
    master = fit_pair(lab)[0]
    master.sql("ALTER SYSTEM SET log_min_messages = error")
    master.sql("SELECT pg_reload_conf()")
    commit = Commit(lab)
    wait_for("the agent to notice", (commit.notes / "unwatched").exists, poll=POLL)
    commit.cancel()
    commit.fail_over()
    loss = commit.rejoin()
    assert loss["answer"] == "unknown" and "log_min_messages" in loss["text"], loss
