"""Incidents of databases; see incidents.py."""

import os
import re
import signal

import pytest

from expect import check, kill_pids, wait_for
from harness.labs import shared_lab
from monitoring.incidents import POLL, live_through, table
from monitoring.watched import configured, paused
from scripts.scriptlab import ScriptLab, write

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
    with configured(lab, "replication = sync"):
        primary.sql("ALTER ROLE app SET synchronous_commit = off")
        yield
        primary.sql("ALTER ROLE app RESET synchronous_commit")


def replay_is_paused(lab, primary, standby):
    standby.sql("SELECT pg_wal_replay_pause()")
    primary.sql("CHECKPOINT")
    yield
    standby.sql("SELECT pg_wal_replay_resume()")


def standby_has_another_replication_mode(lab, primary, standby):
    write(standby.conf, lab.configuration(standby).replace("  max_loss", "  replication = sync\n  max_loss"))
    standby.ctl("reload")
    yield standby
    write(standby.conf, lab.configuration(standby))
    standby.ctl("reload")


def standbys_agent_is_missing(lab, primary, standby):
    os.unlink(os.path.join(standby.libexec, standby.agent))
    kill_pids(standby.processes("agent"))
    yield
    standby.install(lab.build)


INCIDENTS = [
    (standby_has_another_replication_mode, "replication_differs"),
    (standbys_agent_is_missing, "database_unhealthy cannot_fail_over"),
    (standby_is_shut_down, "database_down"),
    (strict_standby_is_shut_down, "commits_blocked"),
    (replay_is_paused, "database_warning"),
    pytest.param(role_commits_asynchronously, "sync_bypassed", marks=pytest.mark.long),
]


@table(INCIDENTS)
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)
