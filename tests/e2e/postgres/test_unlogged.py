"""No standby has the rows of an unlogged table, or an ordinary logical slot. Only a failure or the operator's consent
may cost them, and the history then says so."""

import json
import os
import shutil
import signal

import pytest

from expect import check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from pairlab import exit_of, fit_pair, reported
from synclab import configure, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")

NAME = "postgres.public.carts"
PATIENT = "recovery_timeout = 10m"  # so that a slow machine causes no failover
AS_POSTGRES = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")


class Packaged(Lab):
    """Each node has a program "postgres" of its own, which a test can replace."""

    def database(self, node):
        folder = node.dir + "/usr/bin"
        if not os.path.exists(folder):
            os.makedirs(folder)
            os.symlink(self.bin + "/../lib", node.dir + "/usr/lib")
            for name in os.listdir(self.bin):
                os.symlink(self.bin + "/" + name, folder + "/" + name)
            self.install_postgres(node)
        return super().database(node).replace('"%s"' % self.bin, '"%s"' % folder)

    def install_postgres(self, node):
        os.replace(shutil.copy(self.bin + "/postgres", node.dir + "/usr/bin/new"), node.dir + "/usr/bin/postgres")


@shared_lab
def lab(build):
    with Packaged(build, profile="cloud", extra="  %s\n" % PATIENT) as lab:
        yield lab.start_pair()


def pair_without_table(lab, *options):
    configure(lab, options or [PATIENT])
    master, standby = fit_pair(lab)
    master.sql("DROP TABLE IF EXISTS carts")
    wait_for("no loss in sight", lambda: "carts" not in standby.ctl("switchover", SERVICE, "--dry-run"), poll=0.2)
    return master, standby


def fill(node):
    node.sql("DROP TABLE IF EXISTS carts; CREATE UNLOGGED TABLE carts AS SELECT generate_series(1, 100) AS n")


def pair_with_table(lab, *options):
    configure(lab, options or [PATIENT])
    master, standby = fit_pair(lab)
    fill(master)
    for node in master, standby:
        wait_until_told(node, NAME, "switchover", SERVICE, "--dry-run")
    return master, standby


def check_kept(lab, master):
    equal(lab.wait_whole()[0].name, master.name, "the master")
    equal(master.sql("SELECT count(*) FROM carts"), "100", "the rows of the unlogged table")
    check("EMPTIED" not in last_change(master)["loss"]["text"], last_change(master))


def last_change(node):
    return {"loss": {"text": ""}, **node.ctl_json("history", SERVICE)["history"][-1]}


def check_history_of_loss(old, new):
    wait_until_told(new, "from %s to %s has emptied unlogged tables: %s" % (old.name, new.name, NAME),
                    "history", SERVICE)
    wait_for("the change", lambda: last_change(new)["node"] == new.name, poll=0.1)
    check("Unlogged tables were EMPTIED" in last_change(new)["loss"]["text"], last_change(new))


def pg_ctl(node, *words):
    run(*node.inside(*AS_POSTGRES, node.dir + "/usr/bin/pg_ctl", "-D", node.data_dir, "-l", "/dev/null", *words),
        cwd="/")


def post(node, path):
    answer = run(*node.inside("curl", "-s", "--noproxy", "*", "-w", "%{http_code}", "-X", "POST",
                              "http://127.0.0.1:4001/v1/services/%s/%s" % (SERVICE, path)))
    return int(answer[-3:]), json.loads(answer[:-3])


def power_off(node):
    """As the service manager does at a shutdown."""
    node.ctl("drain", "--for-stop")
    kill_pids(node.processes("executor"), signal.SIGPWR)
    node.stop()
    if not node.witness and node.postmaster():
        pg_ctl(node, "stop")
    node.crash()


def test_a_minor_upgrade_restarts_the_master_in_place(lab):
    master, _ = pair_with_table(lab)
    server = master.postmaster()
    lab.install_postgres(master)
    wait_for("the restart", lambda: master.postmaster() not in (0, server), poll=0.1)
    check_kept(lab, master)
    wait_for("the history", lambda: last_change(master).get("account", {}).get("trigger") == "upgrade", poll=0.1)


@pytest.mark.parametrize("action, mode", [("restart", "automatic"), ("stop", "automatic"), ("restart", "manual")])
def test_a_stop_by_hand_keeps_even_a_table_that_is_new(lab, action, mode):
    master, _ = pair_without_table(lab, PATIENT, "mode = " + mode)
    fill(master)
    pg_ctl(master, action)
    check_kept(lab, master)


def test_a_planned_change_names_the_table_and_needs_consent(lab):
    master, standby = pair_without_table(lab)
    fill(master)
    for node, *command in ((standby, "switchover", SERVICE),  # too soon for the status to have it
                           (standby, "switchover", SERVICE, "--force"), (master, "drain"),
                           (master, "maintenance", "begin")):
        status, said = exit_of(node, *command)
        check(status == 4 and NAME in said and "--yes" in said, (command, status, said))
    status, body = post(standby, "switchover")
    check(status == 409 and NAME in body["error"], body)
    check_kept(lab, master)

    check(NAME in standby.ctl("switchover", SERVICE, "--yes"), "the table is not named")
    check_history_of_loss(master, standby)
    pair_with_table(lab)
    standby.ctl("drain", "--yes")
    check_history_of_loss(standby, master)


def test_the_standby_waits_for_a_reboot_of_the_master(lab):
    master, standby = pair_with_table(lab)
    power_off(master)
    wait_until_told(standby, "waits for %s, the last master, which has unlogged tables" % master.name, "status")
    master.boot()
    check_kept(lab, master)


def test_a_logical_reader_goes_on_after_a_reboot_of_the_master(lab):
    master, standby = pair_without_table(lab)
    for node in standby, master:
        node.sql("ALTER SYSTEM SET wal_level = logical")
        node.ctl("restart", SERVICE)
        fit_pair(lab)
    master.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
    master.sql("INSERT INTO ledger (n) VALUES (4711)")
    wait_until_told(master, "(feed)", "drain", "--dry-run")
    power_off(master)
    wait_until_told(standby, "waits for %s, the last master, which has unlogged tables" % master.name, "status")
    master.boot()
    equal(lab.wait_whole()[0].name, master.name, "the master")
    check("4711" in master.sql("SELECT data FROM pg_logical_slot_get_changes('feed', NULL, NULL)"), "a change is lost")
    master.sql("SELECT pg_drop_replication_slot('feed')")


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_a_stop_and_start_of_the_whole_cluster_keeps_the_table(lab, mode):
    master, standby = pair_with_table(lab, PATIENT, "replication = " + mode)
    for node in standby, master, lab.witness:
        power_off(node)
    master.boot()
    wait_until_told(master, "has not caught up", "status")
    wait_for("its database to be seen", lambda: reported(master, master).get("resumable"), poll=0.1)
    equal(master.postmaster(), 0, "a server without a lease")
    for node in lab.witness, standby:
        node.boot()
    check_kept(lab, master)
    master.sql("INSERT INTO ledger (n) SELECT coalesce(min(n), 0) - 1 FROM ledger")
    rows = master.sql("SELECT count(*) FROM ledger")
    wait_for("the standby", lambda: standby.sql("SELECT count(*) FROM ledger") == rows, poll=0.1)


def test_a_standby_that_is_started_first_waits_for_the_master(lab):
    master, standby = pair_with_table(lab)
    for node in master, standby, lab.witness:
        power_off(node)
    for node in lab.witness, standby:
        node.boot()
    wait_until_told(standby, "waits for %s, the last master, which has unlogged tables" % master.name, "status")
    master.boot()
    check_kept(lab, master)


@pytest.mark.asynchronous
def test_a_standby_that_lacks_commits_waits_although_it_could_fetch_them(lab):
    master, standby = pair_with_table(lab, "recovery_timeout = 0s")
    power_off(standby)
    master.sql("INSERT INTO ledger (n) SELECT coalesce(min(n), 0) - 1 FROM ledger")
    for node in master, lab.witness:
        power_off(node)
    for node in lab.witness, standby:
        node.boot()
    wait_until_told(standby, "waits for %s, the last master, which has more data" % master.name, "status")
    master.boot()
    check_kept(lab, master)


def test_a_master_that_is_not_back_in_time_is_replaced(lab):
    master, standby = pair_with_table(lab, "recovery_timeout = 2s")
    power_off(master)
    check_history_of_loss(master, standby)
    master.boot()
    equal(lab.wait_whole()[0].name, standby.name, "the master")


def test_a_crash_is_not_waited_for_and_the_history_tells_its_cost(lab):
    master, standby = pair_with_table(lab, PATIENT, "replication = sync")
    wait_until_told(master, "All is well", "status")
    kill_pids(master.database_pids())
    check_history_of_loss(master, standby)


def test_an_earlier_copy_of_the_last_master_is_not_started_as_the_primary(lab):
    """The standby has more of the same timeline, so it would be corrupted by following that copy."""
    master, standby = pair_with_table(lab)
    power_off(master)
    run("cp", "-a", master.data_dir, master.dir + "/snapshot")
    master.boot()
    check_kept(lab, master)
    master.sql("CREATE TABLE later AS SELECT 1")
    power_off(master)
    shutil.rmtree(master.data_dir)
    os.rename(master.dir + "/snapshot", master.data_dir)
    master.boot()
    equal(lab.wait_whole()[0].name, standby.name, "the master")
    equal(standby.sql("SELECT count(*) FROM later"), "1")
