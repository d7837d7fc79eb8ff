"""What only a large, busy database shows. A small one stands in for it: the process that would take long is slowed."""
import contextlib
import signal
import subprocess
from pathlib import Path

import pytest

from expect import LIMIT, check, equal, kill_pids, now, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from observer import unused_numbers
from pairlab import Journal, fit_pair, hold_fault, in_background, reported
from synclab import POLL, configure, get, service, wait_for_writes, wait_protected

pytestmark = [pytest.mark.needs("postgresql-common", "strace"), pytest.mark.own_lab]


@shared_lab
def lab(build):
    with Lab(build=build, profile="cloud") as made:
        yield made.start_pair()


def process(node, title):
    def find():
        for pid in node.database_pids():
            with contextlib.suppress(OSError):
                if Path("/proc/%d/cmdline" % pid).read_bytes().startswith(b"postgres: " + title.encode()):
                    return pid
        return None
    return wait_for("the process " + title, find, poll=0.002)


@contextlib.contextmanager
def slowed(pid, kib_per_second):
    """Delays each read of a page of 8 KiB. A signal could stop the process with a spinlock that the WAL receiver
    needs, and so hold up synchronous commits."""
    tracer = subprocess.Popen(["strace", "-qq", "-o/dev/null", "-etrace=pread64", "-p", str(pid),
                               "-einject=pread64:delay_enter=%d" % (8e6 / kib_per_second)], start_new_session=True)
    try:
        wait_for("strace", lambda: "TracerPid:\t%d\n" % tracer.pid in Path("/proc/%d/status" % pid).read_text())
        yield
    finally:
        tracer.kill()
        tracer.wait()


def send_wal(primary, standby, mib):
    """Many small records, which take their time to replay. A vacuum would later write as much again."""
    primary.sql("CREATE TABLE bulk (n int, s char(100)) WITH (autovacuum_enabled = off);"
                "INSERT INTO bulk SELECT n, '' FROM generate_series(1, %d) n" % (mib * 6400))
    end = primary.sql("SELECT pg_current_wal_flush_lsn()")
    wait_for("the receiver", lambda: primary.sql(
        "SELECT '%s' >= '%s'::pg_lsn" % (reported(primary, standby)["lsn"], end)) == "t", poll=POLL)


def write(lab):
    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    wait_for_writes(writer)
    return writer


def changes(node):
    return get(node, "/v1/services/%s/history" % SERVICE)[1]["history"]


def kill_backend(node):
    kill_pids([int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))])


def test_a_switchover_serves_clients_while_its_target_replays(lab):
    primary, standby = fit_pair(lab)
    writer = write(lab)
    with slowed(process(standby, "startup"), 160):
        send_wal(primary, standby, 80)
        command = in_background(primary, "switchover", SERVICE)
        wait_for("the progress", lambda: command.poll() is not None or
                 "left to replay" in reported(standby, primary).get("progress", ""), poll=POLL)
        assert command.poll() is None, command.communicate()[0]
        wait_for_writes(writer, 2)
        equal(get(primary, "/primary")[0], 200, "the health check")
        standby.ctl("cancel", SERVICE)
        said = command.communicate(timeout=LIMIT)[0]
        check(command.returncode == 1 and "cancelled" in said and "failoverctl cancel" in said, said)
        wait_for("the end of the work", lambda: "progress" not in reported(primary, primary), poll=POLL)
        command = in_background(primary, "switchover", SERVICE)
        wait_for("the progress", lambda: "progress" in reported(standby, primary), poll=POLL)
        equal(writer.errors(0), [], "errors of the client")
    said = command.communicate(timeout=LIMIT)[0]
    check(command.returncode == 0 and "unavailable to clients for" in said, said)
    wait_for_writes(writer)
    equal(lab.missing(writer.acks()), [], "acknowledged values that are missing")


@pytest.mark.long
def test_cancel_says_when_it_comes_too_late(lab):
    primary, standby = fit_pair(lab)
    laggard = process(primary, "walwriter")  # the shutdown waits for it
    kill_pids([laggard], signal.SIGSTOP)
    in_background(primary, "switchover", SERVICE)
    wait_for("the shutdown", lambda: "role=switching" in primary.log())
    cancel = in_background(standby, "cancel", SERVICE)
    said = cancel.communicate(timeout=LIMIT)[0]
    kill_pids([laggard], signal.SIGCONT)
    check(cancel.returncode == 1 and "too late" in said, said)
    wait_for("the new master", standby.is_primary, poll=POLL)


@pytest.mark.long
def test_a_switchover_outlasts_its_order_and_ends_if_the_target_stops_gaining(lab):
    primary, standby = fit_pair(lab)
    replay = process(standby, "startup")
    with slowed(replay, 80):
        send_wal(primary, standby, 400)
        command = in_background(primary, "switchover", SERVICE)
        hold_fault(100, lambda: command.poll() is not None)
        check(command.poll() is None and service(primary)["order"], "the switchover has ended")
    kill_pids([replay], signal.SIGSTOP)
    said = command.communicate(timeout=2 * LIMIT)[0]
    kill_pids([replay], signal.SIGCONT)
    check(command.returncode == 1 and "does not catch up" in said, said)
    check(primary.is_primary() and "demote begins" not in primary.log(), "the master was shut down")


@pytest.mark.long
def test_a_slow_reinitialization_is_no_hang(lab):
    """The postmaster answers nobody while it sets up a large shared memory anew."""
    primary, _ = fit_pair(lab)
    lab.on_crash = "restart"
    configure(lab, [])
    n_changes, postmaster, journal = len(changes(primary)), primary.postmaster(), Journal(primary)
    straggler = process(primary, "logical")  # the postmaster waits five seconds for it
    kill_pids([straggler], signal.SIGSTOP)
    kill_backend(primary)
    journal.wait("the server is recovering")
    kill_pids([postmaster], signal.SIGSTOP)
    hold_fault(6)
    kill_pids([postmaster, straggler], signal.SIGCONT)
    wait_for("the restart", lambda: changes(primary)[n_changes:], poll=POLL)
    equal([change["cause"] for change in changes(primary)[n_changes:]], ["restart"])
    check("it hangs" not in journal.text(), journal.text())


def test_a_short_recovery_goes_before_a_long_replay(lab):
    primary, standby = fit_pair(lab)
    n_changes = len(changes(primary))
    with slowed(process(standby, "startup"), 160):
        send_wal(primary, standby, 120)
        primary.sql("CHECKPOINT")
        wait_for("the estimate", lambda: reported(primary, standby).get("replay_left_ms", 0) > 20000, poll=POLL)
        check(" s to replay" in primary.ctl("status", check=False), "status does not show the backlog")
        kill_pids([primary.postmaster()])
        wait_for("the next change", lambda: changes(primary)[n_changes:], poll=POLL)
        equal([change["cause"] for change in changes(primary)[n_changes:]], ["restart"])
        wait_for_writes(write(lab))


@pytest.mark.long
def test_the_history_counts_the_time_to_notice_a_hang(lab):
    primary, standby = fit_pair(lab)
    configure(lab, ["replication = sync"])
    wait_protected(primary)
    writer, since = write(lab), now()
    stopped = primary.database_pids()
    kill_pids(stopped, signal.SIGSTOP)
    wait_for("the failover", standby.is_primary, poll=POLL)
    wait_for_writes(writer)
    recorded = wait_for("the outage", lambda: changes(standby)[-1].get("outage_ms"), poll=POLL) / 1000
    seen = writer.outage(since)
    # The client needs up to two seconds to give up its connections.
    check(seen - 2.5 < recorded < seen + 1.5, "the history has %.2f s, the client saw %.2f s" % (recorded, seen))


def test_a_master_whose_commits_wait_is_not_shown_as_serving(lab):
    primary, standby = fit_pair(lab)
    configure(lab, ["replication = strict"])
    wait_protected(primary)
    primary.die()
    wait_for("the promotion", lambda: reported(standby, standby).get("state") == "master", poll=0.02)
    status = standby.ctl_json("status")
    equal(status["headline"]["state"], "not_served")
    check(not reported(standby, standby)["writable"] and "outage_ms" not in changes(standby)[-1], "it is said to serve")
    began = now()
    primary.boot()
    recorded = wait_for("the outage", lambda: changes(standby)[-1].get("outage_ms"), poll=POLL) / 1000
    check(recorded > now() - began - 2, "the history has only %.2f s" % recorded)
