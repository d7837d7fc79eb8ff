""""No acknowledged commit was lost" is said only with proof. Otherwise the answer names the doubt."""

import pytest

from expect import equal, kill_pids, wait_for
from harness.selection import databases
from lab import SERVICE
from pairlab import fit_pair, reported
from synclab import POLL, configure, events, get, wait_protected, wait_until_told

pytestmark = pytest.mark.spoils_lab


def changes(lab):
    return get(lab.witness, "/v1/services/%s/history" % SERVICE)[1]["history"]


def loss_after(lab, action):
    before = len(changes(lab))
    action()
    return wait_for("the change", lambda: changes(lab)[before:], poll=POLL)[0]["loss"]


def skip_the_disk(primary, standby):
    """Returns the setting, once the cluster knows of it."""
    if primary.agent == "failoverd-postgres":
        setting = "synchronous_commit = off"
        primary.sql("ALTER ROLE app SET " + setting)
    else:
        setting = "innodb_flush_log_at_trx_commit = 0"
        primary.sql("SET GLOBAL " + setting)
    wait_for("the finding", lambda: setting in reported(standby, primary).get("unflushed", ""), poll=POLL)
    return setting


def check_doubt(loss, cause):
    assert loss["answer"] == "unknown" and cause in loss["text"], loss


@databases("postgres", "mariadb", long=["mysql"])
def test_unflushed_commits_survive_only_a_clean_restart(lab):
    primary, standby = fit_pair(lab)
    lab.on_crash = "restart"
    configure(lab, [])
    skip_the_disk(primary, standby)
    equal(loss_after(lab, lambda: primary.ctl("restart", SERVICE))["answer"], "none")
    setting = skip_the_disk(*fit_pair(lab))
    check_doubt(loss_after(lab, lambda: kill_pids([primary.postmaster()])), setting)
    wait_until_told(standby, setting, "lost")


@databases("postgres", long=["mariadb", "mysql"])
def test_a_comparison_cannot_find_unflushed_commits(lab):
    primary, standby = fit_pair(lab)
    setting, before = skip_the_disk(primary, standby), len(events(standby, "lost"))
    check_doubt(loss_after(lab, primary.die), setting)
    primary.boot()
    wait_for("the comparison", lambda: events(standby, "lost")[before:], poll=POLL)
    check_doubt(changes(lab)[-1]["loss"], setting)


@databases("postgres", long=["mariadb", "mysql"])
def test_a_standby_that_restarts_as_the_master_dies_proves_nothing(lab):
    """It could be a snapshot. Only the old master's data can tell."""
    primary, standby = fit_pair(lab)
    configure(lab, ["replication = sync"])
    wait_protected(primary)

    def lose_both():
        primary.die()
        standby.die()
        standby.boot()

    check_doubt(loss_after(lab, lose_both), "had not caught up")
    primary.boot()
    wait_for("the comparison", lambda: changes(lab)[-1]["loss"].get("basis") == "comparison", poll=POLL)
