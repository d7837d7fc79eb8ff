"""The executor with the real agent and a real PostgreSQL."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import threading

import pytest

from agents import BIN, clock
from executor.host import LONG_TTL, add_address, catch_up, hold, pass_instant, run
from executor.machine import has_address, process_state
from expect import LIMIT, check, equal, kill_pids, wait_for

RENEWAL_SECONDS = 0.3
MEMORY_EXIT_STATUS = 86
BALLAST = [{}] * 15000  # fits into one message, and takes megabytes to parse


class Renewer:
    """An engine that renews the hold while the test does something else, or until the host is closed."""

    def __init__(self, engine):
        self.engine = engine
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()

    def work(self):
        with contextlib.suppress(OSError):
            hold(self.engine)
            while not self.over.wait(RENEWAL_SECONDS):
                hold(self.engine)

    def stop(self):
        self.over.set()
        self.thread.join()


def make_primary(host, ttl=LONG_TTL):
    """A new database that accepts writes under epoch 5."""
    host.configure(database=True, ttl=ttl, health_interval="500ms")
    shutil.copy(host.build / "failoverd-postgres", host.agent)
    host.data.rmdir()
    engine = host.start().accept("engine")
    engine.hear("status", state="absent")
    run(engine, "bootstrap", number=1, method="initdb")
    done = engine.hear("done", id=1)
    check(done["ok"], done)
    renewer = Renewer(engine)
    engine.hear("ack")
    run(engine, "promote", number=2)
    done = engine.hear("done", id=2)
    check(done["ok"], done)
    add_address(engine)
    engine.hear("status", writable=True)
    return engine, renewer


def ask(psql, text):
    psql.stdin.write(text + "\n")
    return psql.stdout.readline().strip()


def insert(psql):
    return ask(psql, "insert into t values (1) returning 'written';")


def client(host):
    psql = host.psql()
    check(ask(psql, "create table t (x int); select 'made';") == "made", "a table")
    check(insert(psql) == "written", "a row")
    return psql


def refuses_writes(host):
    return not any(process_state(pid) for pid in host.cluster())


@pytest.mark.timing
def test_without_a_renewal_a_real_database_is_closed_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    psql = client(host)
    renewer.stop()
    _, close_by = hold(engine, demote_in=0.5, close_in=1.2)
    closed = engine.hear("closed", epoch=5)
    check(closed["ok"], closed)
    check(refuses_writes(host) and clock() < close_by, "in time")
    check(not has_address(), "and the address")
    check(insert(psql) != "written", "the client is told")
    check("shut down" in control_data(host), "in good order")


def control_data(host):
    return subprocess.run([BIN + "/pg_controldata", host.data], check=True,
                          capture_output=True, text=True).stdout


def test_a_stopped_real_agent_is_replaced_and_nobody_notices(host):
    _, renewer = make_primary(host)
    psql, postmaster, agent = client(host), host.postmaster(), host.agent_pid()
    os.kill(agent, signal.SIGSTOP)
    wait_for("another agent", lambda: host.agent_pid() not in (0, agent))
    check(insert(psql) == "written" and host.postmaster() == postmaster, "the database goes on")
    check(has_address(), "and the address")
    renewer.stop()


def oom_score(pid):
    return int(pathlib.Path(f"/proc/{pid}/oom_score_adj").read_text())


def test_who_is_needed_is_spared_when_memory_runs_out(host):
    own = pathlib.Path("/proc/self/oom_score_adj")
    before, wanted = own.read_text(), -900
    try:
        own.write_text("-900")  # as the service manager does it, with a right that the executor gives up
    except PermissionError:
        wanted = int(before)  # in a container that lacks it
    try:
        make_primary(host)
    finally:
        own.write_text(before)
    postmaster = host.postmaster()
    for pid in (host.process.pid, host.agent_pid(), postmaster):
        check(oom_score(pid) == wanted, f"{oom_score(pid)}, not {wanted}: /proc/{pid}")
    check(b"PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj" in
          pathlib.Path(f"/proc/{postmaster}/environ").read_bytes().split(b"\0"), "its processes are told")

    def others_are_not_spared():
        """A new process has the postmaster's score for a moment."""
        others = [pid for pid in host.cluster() if pid != postmaster]
        return len(others) > 3 and all(oom_score(pid) == 0 for pid in others)
    wait_for("its processes", others_are_not_spared)


def test_a_restart_within_the_ttl_moves_nothing(host):
    engine, renewer = make_primary(host, ttl=12)
    psql, postmaster, agent = client(host), host.postmaster(), host.agent_pid()
    renewer.stop()
    _, close_by = hold(engine)
    check(insert(psql) == "written", "before")
    host.stop()
    check(insert(psql) == "written", "meanwhile")
    engine = host.start().accept("engine")
    check([h["epoch"] for h in engine.hear("hello")["holds"]] == [5], "adopted")
    renewer = Renewer(engine)
    engine.hear("status", writable=True)
    wait_for("a new agent", lambda: host.agent_pid() not in (0, agent))
    check(insert(psql) == "written" and host.postmaster() == postmaster, "after")
    check(has_address(), "the address")
    check(len(host.log.read_text().split(": restored")) == 1, "which never went away")
    pass_instant(close_by)
    check(insert(psql) == "written" and host.postmaster() == postmaster, "and it stays so")
    renewer.stop()


def test_all_killed_at_once_is_adopted_by_the_next_start(host):
    engine, renewer = make_primary(host)
    psql, postmaster, agent = client(host), host.postmaster(), host.agent_pid()
    renewer.stop()
    hold(engine)
    kill_pids([host.process.pid, engine.pid, agent])
    host.process.wait()
    engine = host.start().accept("engine")
    check([h["epoch"] for h in engine.hear("hello")["holds"]] == [5], "adopted")
    renewer = Renewer(engine)
    engine.hear("status", writable=True)
    check(insert(psql) == "written" and host.postmaster() == postmaster, "the database goes on")
    check(has_address(), "and the address")
    renewer.stop()


@pytest.mark.timing
def test_with_a_stopped_executor_agent_and_kernel_let_go_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    client(host)
    renewer.stop()
    _, close_by = hold(engine)
    catch_up(engine)
    os.kill(host.process.pid, signal.SIGSTOP)
    wait_for("all is closed", lambda: refuses_writes(host) and not has_address())
    check(clock() < close_by, "in time")
    os.kill(host.process.pid, signal.SIGCONT)
    check(engine.hear("closed")["ok"], "the executor learns it")


def deny_memory(host, pid, user):
    """Acts as the user of the process, because root may lack CAP_SYS_RESOURCE in a container."""
    if b"__asan_init" in host.program.read_bytes():
        pytest.skip("AddressSanitizer cannot run under a memory limit")
    subprocess.run(["prlimit", f"--pid={pid}", "--data=1"], user=user, group=user, check=True)


@pytest.mark.timing
def test_an_executor_without_memory_exits_and_the_hold_ends_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    renewer.stop()
    _, close_by = hold(engine)
    catch_up(engine)
    deny_memory(host, host.process.pid, "root")
    run(engine, "position", ballast=BALLAST)
    equal(host.process.wait(LIMIT), MEMORY_EXIT_STATUS, "the exit status")
    wait_for("all is closed", lambda: refuses_writes(host) and not has_address())
    check(clock() < close_by, "in time")


@pytest.mark.timing
def test_an_agent_without_memory_exits_and_the_hold_ends_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    psql = client(host)
    renewer.stop()
    _, close_by = hold(engine)
    deny_memory(host, host.agent_pid(), "postgres")
    run(engine, "position", ballast=BALLAST)
    host.wait_logged("it was out of memory")
    equal(insert(psql), "written", "a write during the hold")
    wait_for("all is closed", lambda: refuses_writes(host) and not has_address())
    check(clock() < close_by, "in time")


@pytest.mark.timing
def test_a_stopped_database_is_killed_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    client(host)
    renewer.stop()
    _, close_by = hold(engine, demote_in=0.5, close_in=1.2)
    engine.hear("ack")
    kill_pids(host.cluster(), signal.SIGSTOP)
    closed = engine.hear("closed")
    check(closed["ok"] and clock() < close_by and refuses_writes(host), closed)


@pytest.mark.timing
def test_with_agent_and_database_stopped_it_is_killed_in_time(host):
    engine, renewer = make_primary(host, ttl=3)
    client(host)
    renewer.stop()
    _, close_by = hold(engine, demote_in=0.5, close_in=1.2)
    engine.hear("ack")
    kill_pids([*host.cluster(), host.agent_pid()], signal.SIGSTOP)
    closed = engine.hear("closed")
    check(closed["ok"] and clock() < close_by and refuses_writes(host), closed)
