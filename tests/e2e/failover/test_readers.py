"""Standbys with a purpose: one has the address for readers, one is never promoted or never synchronous, and a
synchronous one leaves in good order."""
import contextlib
import subprocess
import time

from addresses.holders import without_service_manager
from expect import equal, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import PORT, SERVICE, timeline
from synclab import LIMIT, service, wait_for_writes, wait_protected, wait_until_told

on_both = databases(long=["postgres", "mariadb"])

READERS = "10.77.0.101"


@shared_lab
def lab(build, lab_class):
    class ReadersLab(lab_class):
        def database(self, node):
            return super().database(node).replace("{", "{ health_timeout = 20s", 1)

        def configuration(self, node):
            return super().configuration(node) + """service "readers" {
  reads_from = "%s"  max_lag = 4s  failback_delay = 1s
  vip { address = "%s"  interface = "eth0" }
}
""" % (SERVICE, READERS)

    with ReadersLab(build=build, profile="cloud", extra="  replication = sync\n") as lab:
        yield lab.start_pair()


def wait_until_read_on(lab, node):
    def holders():
        found = [n for n in lab.databases() if READERS in run("ip", "-n", n.namespace, "-4", "addr", "show")]
        return found == [node]
    wait_for("the address for readers on " + node.name, holders, LIMIT, 0.1)


def commit(master, database, n):
    master.sql("INSERT INTO %s (n) VALUES (%d)" % ("ledger" if database == "postgres" else "test.ledger", n))


def commits_wait(master, database):
    """By the server's own word."""
    if database == "postgres":
        return master.sql("SHOW synchronous_standby_names") != ""
    return master.sql("SELECT @@rpl_semi_sync_master_enabled") == "1"


@contextlib.contextmanager
def applying_nothing(standby, database):
    if database == "postgres":
        standby.sql("SELECT pg_wal_replay_pause()")
        yield
        standby.sql("SELECT pg_wal_replay_resume()")
    else:
        lock = standby.lock_ledger()
        yield
        lock.stop()


@contextlib.contextmanager
def option(node, line):
    """In the service's block of @node alone."""
    def configure(text):
        with open(node.conf, "w", encoding="ascii") as file:
            file.write(text)
        node.ctl("reload")

    plain = node.lab.configuration(node)
    configure(plain.replace("  on_crash", "  %s\n  on_crash" % line, 1))
    try:
        yield
    finally:
        configure(plain)


def time_of(node, words, since):
    """Of the first line in the journal that has @words."""
    return wait_for(words, lambda: next((at for at, _, text in timeline([node], since) if words in text), None))


def server_log(node):
    with open("%s/lib/agents/%s/postmaster.log" % (node.dir, SERVICE), encoding="utf-8") as file:
        return file.readlines()


@on_both
def test_the_address_for_readers_leaves_a_standby_that_lags(lab, database):
    master, standby = lab.wait_whole()
    wait_until_read_on(lab, standby)
    with applying_nothing(standby, database):
        commit(master, database, 1)
        wait_until_read_on(lab, master)
        assert "not within max_lag" in master.ctl("why-not", "readers")
    wait_until_read_on(lab, standby)
    master.ctl("switchover", SERVICE)
    wait_until_read_on(lab, master)


@databases(long=["postgres"])
def test_planned_work_moves_the_address_for_readers_without_a_failover(lab, database):
    def changes():
        return lab.witness.ctl_json("history", "readers")["history"]

    def last_failovers():
        return [s["last_failover"] for s in lab.witness.ctl_json("status")["services"]]

    wait_until_read_on(lab, lab.wait_whole()[1])
    n_before, before = len(changes()), last_failovers()
    for words in (["restart", SERVICE, "--all", "--yes"], ["switchover", SERVICE]):
        lab.witness.ctl("wait", "well", "--timeout", "1min")
        lab.db1.ctl(*words)
        wait_until_read_on(lab, lab.wait_whole()[1])
    standby = lab.wait_whole()[1]
    wait_for("the history", lambda: changes()[-1]["node"] == standby.name)
    assert {change["cause"] for change in changes()[n_before:]} == {"handover"}
    assert last_failovers() == before


@databases(long=["postgres"])
def test_a_reader_gets_an_error_when_the_address_moves(lab, database):
    master, standby = lab.wait_whole()
    wait_until_read_on(lab, standby)
    with subprocess.Popen(["ip", "netns", "exec", lab.client, lab.bin + "/psql", "-Xc", "SELECT pg_sleep(3600)",
                           "host=%s port=%d user=app dbname=postgres" % (READERS, PORT)]) as reader:
        try:
            query = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
            backend = wait_for("the query", lambda: standby.sql(query), poll=0.1)
            with applying_nothing(standby, database):
                commit(master, database, 99)
                wait_until_read_on(lab, master)
                equal(reader.wait(LIMIT), 2, "psql's status for a lost connection")
            standby.sql("SELECT pg_terminate_backend(%s)" % backend)
        finally:
            reader.kill()


@on_both
def test_commits_wait_no_longer_for_a_standby_that_is_about_to_stop(lab, database):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    assert commits_wait(master, database)
    with without_service_manager():
        standby.ctl("drain", "--for-stop")
    assert not commits_wait(master, database), "the drain has ended, so the machine may go down now"
    standby.stop()
    standby.isolate()
    commit(master, database, 2)
    standby.heal()
    standby.start()
    wait_protected(master, [standby])


@on_both
def test_commits_wait_no_longer_for_a_standby_that_is_about_to_restart(lab, database):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    writer = lab.write_by_address(first=1000, patience_msec=5000)
    wait_for_writes(writer)
    seen = {node: len(server_log(node)) for node in (master, standby) if database == "postgres"}
    began, began_wall = now(), time.time()
    lab.witness.ctl("restart", SERVICE, "--all", timeout=200)
    assert time_of(master, "no synchronous standby", began_wall) < time_of(standby, "demote", began_wall)
    if database == "postgres":  # its lines begin with the time, in milliseconds
        relieved, stopped = (next(line for line in server_log(node)[seen[node]:] if words in line) for node, words in
                             ((master, '"synchronous_standby_names"'), (standby, "shutdown request")))
        assert relieved < stopped
        running = "".join(server_log(master)[seen[master]:]).partition("shutdown request")[0]
        assert running.count('"synchronous_standby_names"') >= 2, "the master did not wait for a synchronous standby"
    wait_protected(master, [standby])
    wait_for_writes(writer)
    writer.stop()
    acks = [at for _, at in writer.acks() if at > began]
    print("longest pauses:", ["%.3f s" % gap for gap in sorted(b - a for a, b in zip(acks, acks[1:]))[-2:]])
    equal(lab.missing(writer.acks()), [], "acknowledged commits that are missing")


@on_both
def test_commits_do_not_wait_for_a_standby_that_may_not_be_synchronous(lab, database):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    with option(standby, "may_be_synchronous = false"):
        wait_for("the master to go on alone", lambda: not commits_wait(master, database), LIMIT, 0.1)
        lab.outlast_lease()
        assert standby.streams() and not commits_wait(master, database)
        equal(service(master)["replication"]["standbys"], [], "the synchronous standbys")
    wait_protected(master, [standby])
    assert commits_wait(master, database)


@on_both
def test_only_an_operator_promotes_a_standby_that_may_not_be_promoted(lab, database):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    with option(standby, "may_be_promoted = false"):
        wait_until_told(master, "may_be_promoted = false", "why-not", SERVICE)
        assert "may_be_promoted = false" in master.ctl("switchover", SERVICE, check=False)
        commit(master, database, 3)
        master.die()
        wait_for("the lease to expire", lambda: not service(standby)["holder"], LIMIT, 0.2)
        wait_until_told(standby, "may_be_promoted = false", "why-not", SERVICE)
        assert not standby.is_primary()
        standby.ctl("failover", SERVICE, "--to", standby.name, "--yes")
        wait_for("the promotion", standby.is_primary, LIMIT, 0.1)
        equal(lab.missing([(3, 0)]), [], "acknowledged commits that are missing")


@databases(long=["postgres"])
def test_delayed_standby_fails_no_check_and_gets_no_readers(lab, database):
    master, standby = lab.wait_whole()
    wait_until_read_on(lab, standby)
    standby.sql("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
    standby.sql("SELECT pg_reload_conf()")
    wait_until_told(master, "replays with a delay", "status")
    commit(master, database, -1)
    wait_until_read_on(lab, master)
    wait_until_told(master, "it is a delayed standby", "why-not", "readers")
    assert "check_failing" not in master.ctl("status", check=False)
    standby.sql("ALTER SYSTEM RESET recovery_min_apply_delay")
    standby.sql("SELECT pg_reload_conf()")
    wait_until_read_on(lab, standby)
