"""After an incident, all displays tell the truth about its cause and its loss, and nobody is paged in vain."""

import os
import shutil
import signal
from pathlib import Path

import pytest

from expect import equal, kill_pids, run, wait_for
from harness.selection import databases
from lab import SERVICE
from observer import unused_numbers
from pairlab import Journal, exit_of, firewall, fit_pair, in_background, switch_to
from synclab import configure, events, get, service, wait_for_writes, wait_protected, wait_until_told

pytestmark = [pytest.mark.needs("nftables"), pytest.mark.asynchronous]
everywhere = databases("postgres", long=["mariadb", "mysql"])


def is_postgres(node):
    return node.agent == "failoverd-postgres"


def change_to(node):
    """The last change of master, once it is the one to @node."""
    def last():
        change = get(node.lab.witness, "/v1/services/%s/history" % SERVICE)[1]["history"][-1]
        return change["node"] == node.name and change

    return wait_for("the change to " + node.name, last, poll=0.2)


def told_everywhere(node, words):
    for command in ["status"], ["history"], ["lost"], ["check", "service"]:
        wait_until_told(node, words, *command)


def cut_replication(standby):
    firewall(standby, "input tcp sport %d drop" % (5432 if is_postgres(standby) else 3306))


def start_as_a_package_does(node):
    """Replaces the data by an empty database that runs and is writable."""
    shutil.rmtree(node.data_dir)
    as_user = ["setpriv", "--reuid", node.user, "--regid", node.user, "--clear-groups"]
    if is_postgres(node):
        run(*as_user, node.lab.bin + "/initdb", "-N", node.data_dir, cwd="/")
        run(*node.inside(*as_user, node.lab.bin + "/pg_ctl", "-D", node.data_dir, "-l", "/dev/null", "-o",
                         "-k " + node.socket_dir, "start"), cwd="/")
    else:
        run("mariadb-install-db", "--defaults-file=%s/my.cnf" % node.dir, "--datadir=" + node.data_dir,
            "--user=mysql", "--skip-test-db", cwd="/", timeout=180)
        node.start_server("--read-only=OFF")
    wait_for("the empty database", node.is_primary, poll=0.1)


@pytest.mark.spoils_lab
@databases("postgres", long=["mariadb"])
def test_loss_stays_unknown_when_the_old_master_is_replaced(lab):
    """The empty database of the new machine is no second master either."""
    old, new = fit_pair(lab)
    writer = lab.write_on(old, unused_numbers())
    cut_replication(new)
    wait_for_writes(writer, 0.5)
    old.die()
    firewall(new)
    equal(change_to(new)["account"]["trigger"], "silence")
    assert lab.missing(writer.acks())
    start_as_a_package_does(old)
    journal = Journal(old)
    old.boot()
    journal.wait("never had the service's data")
    assert "??" not in old.ctl("clone", SERVICE, timeout=240)
    fit_pair(lab)
    wait_until_told(new, "No other fault is known", "status")
    told_everywhere(new, "It is NOT KNOWN whether commits of %s were lost" % old.name)
    assert "committed for about" in new.ctl("lost")
    for node in old, new:
        switch_to(lab, node)
    assert "An earlier failover" in wait_until_told(new, "That change lost nothing", "status")

    wait_for("the removal", lambda: exit_of(new, "member", "remove", old.name)[0] == 0, poll=0.2)
    wait_until_told(new, "%s was removed from the cluster; ordered by local user root" % old.name, "history")
    told_everywhere(new, "It is NOT KNOWN")
    equal(service(new)["headline"]["level"], "warning")
    new.ctl("lost", "--acknowledge")
    assert "NOT KNOWN" not in new.ctl("status", check=False) and "NOT KNOWN" in new.ctl("history")


@pytest.mark.long_lease
@pytest.mark.spoils_lab
@databases("postgres")
def test_loss_is_told_although_the_engine_dies_after_the_promotion(lab):
    """The next engine finds a primary, as after any restart on a master."""
    old, new = fit_pair(lab)
    writer, (engine,) = lab.write_on(old, unused_numbers()), new.processes("engine")
    gate = Path(new.sql("SHOW data_directory"), "gate")  # holds the promotion for as long as it exists
    new.sql("ALTER SYSTEM SET recovery_end_command = 'touch gate; while test -e gate; do sleep 0.01; done'")
    new.sql("SELECT pg_reload_conf()")
    cut_replication(new)
    wait_for_writes(writer, 0.5)
    old.die()
    firewall(new)
    wait_for("the end of recovery", gate.exists)
    os.kill(engine, signal.SIGSTOP)
    gate.unlink()
    wait_for("the promotion", new.is_primary)
    kill_pids([engine])
    assert lab.missing(writer.acks())
    equal((change_to(new)["cause"], change_to(new)["loss"]["answer"]), ("unknown", "unknown"))
    told_everywhere(new, "It is NOT KNOWN whether commits of %s were lost" % old.name)
    old.boot()
    wait_for("the count of the loss", lambda: change_to(new)["loss"]["answer"] == "lost", poll=0.2)


@everywhere
def test_comparison_turns_unknown_into_none(lab):
    old, new = fit_pair(lab)
    wait_until_told(old, "All is well", "status")
    old.die()
    equal(change_to(new)["loss"]["answer"], "unknown")
    old.boot()
    told_everywhere(new, "No acknowledged commit was lost: the data of %s were compared" % old.name)
    wait_until_told(new, "the old master %s is now a standby of %s" % (old.name, new.name), "history")
    wait_until_told(new, "All is well", "status")


@everywhere
def test_standby_that_its_agent_cannot_reach_is_no_successor(lab):
    master, standby = fit_pair(lab)
    wait_for("a yes", lambda: exit_of(master, "can-failover")[0] == 0, poll=0.2)
    os.rename(standby.socket, standby.socket + ".away")
    for node in lab.nodes.values():
        wait_for("a no", lambda: exit_of(node, "can-failover")[0] == 1, poll=0.2)
    if not os.path.exists(standby.socket):
        os.rename(standby.socket + ".away", standby.socket)


@everywhere
def test_master_that_is_cut_off_in_its_shutdown_raises_no_alarm(lab):
    """A stopped server never completes a shutdown, so it has to be killed when the lease ends."""
    old, new = fit_pair(lab)
    journal, server = Journal(old), old.postmaster()
    command = in_background(old, "switchover", SERVICE)
    journal.wait("role=switching")
    kill_pids([server], signal.SIGSTOP)
    old.isolate()
    journal.wait("role=releasing")
    wait_for("a failover", new.is_primary, poll=0.1)
    command.kill()
    command.communicate()
    assert "role=fenced" not in journal.text()


@pytest.mark.spoils_lab
@everywhere
def test_synchronous_failover_loses_nothing_that_was_acknowledged(lab):
    configure(lab, ["replication = strict"])
    old, new = fit_pair(lab)
    wait_protected(old)
    writer = lab.write_on(old, unused_numbers())
    wait_for_writes(writer)
    cut_replication(new)
    wait_for("a commit that waits", poll=0.1, condition=(
        lambda: old.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'"))
        if is_postgres(old) else old.waits_for_standby)
    # MariaDB can vouch for stuck commits only if its agent sees the server end.
    fail, repair = (old.die, old.boot) if is_postgres(old) else (old.isolate, old.heal)
    fail()
    firewall(new)
    equal(change_to(new)["loss"]["basis"], "sync")
    repair()
    wait_for("the comparison", lambda: any(e.get("change") == change_to(new)["epoch"]
                                           for e in events(new, "lost", "compared")), 180, 0.5)
    fit_pair(lab)
    told_everywhere(new, "No acknowledged commit was lost: the commits of %s had waited" % old.name)
    new.ctl("wait", "well")
    equal(service(new)["headline"]["level"], "ok")
    equal(lab.missing(writer.acks()), [])
    assert "provisional" not in change_to(new)["loss"]
    if is_postgres(old):  # the others may roll it back in their crash recovery
        assert "unacknowledged transaction" in new.ctl("lost")
        told_everywhere(new, "only if a client skipped or cancelled that wait")


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.long_lease
@everywhere
def test_history_names_each_cause_and_who_ordered_it(lab):
    def move(*command):
        old, new = fit_pair(lab)
        wait_protected(old)
        old.ctl("wait", "well")
        old.ctl(*command)
        return old, change_to(new)

    configure(lab, ["ttl = 8s", "replication = sync"])
    old, change = move("switchover")
    equal((change["cause"], change["text"]), ("handover", "handed over by " + old.name))
    equal((change["ordered_by"], change["loss"]["basis"]), ("local user root via " + old.name, "handover"))
    old, change = move("maintenance", "begin")
    assert change["summary"].startswith(old.name + " went into maintenance; ordered by"), change
    old.ctl("maintenance", "end")
    for command in "pause", "resume", "resume":
        lab.witness.ctl(command, SERVICE)
    old, change = move("drain", "--for-stop")
    assert change["summary"].startswith("failoverd was stopped on " + old.name), change

    history = lab.witness.ctl("history")
    assert "replication was changed from async to sync; reloaded by root on db1" in history, history
    labels = [line.split()[1] for line in history.splitlines()[1:] if line[0] != " "]
    equal(labels[labels.index("switchover"):],
          ["switchover", "maintenance", "switchover", "maintenance", "pause", "resume", "switchover"], history)
