"""A process of the primary's machine is stopped for a while. Two databases never accept writes at the same time, and
the cluster recovers without help."""

import signal

import pytest

from expect import kill_pids, now
from harness.selection import databases
from observer import Observer, whole_again
from pairlab import hold_fault

pytestmark = pytest.mark.alerts("unverified", "second_master")

STOPPED_SECONDS = 20


def stop_process(lab, pids_of):
    primary, standby = lab.wait_whole()
    observer = Observer(lab)
    since = now()
    pids = pids_of(primary)
    assert pids, "nothing to stop"
    kill_pids(pids, signal.SIGSTOP)
    try:
        hold_fault(STOPPED_SECONDS, until=observer.local[standby].last_ack)
        if observer.local[standby].last_ack():
            lab.outlast_lease()  # a former primary that still accepted writes would show it meanwhile
    finally:
        kill_pids(pids, signal.SIGCONT)
    whole_again(lab, observer, since)


@databases("postgres", long=["mariadb", "mysql"])
def test_stopped_engine(lab):
    stop_process(lab, lambda n: n.processes("engine"))


@databases("postgres", long=["mariadb", "mysql"])
def test_stopped_executor(lab):
    stop_process(lab, lambda n: n.processes("executor"))


@databases("postgres", "mariadb", long=["mysql"])
def test_stopped_agent(lab):
    stop_process(lab, lambda n: n.processes("agent"))


@databases("postgres", "redis", long=["mariadb", "mysql"])
def test_stopped_postgres(lab):
    stop_process(lab, lambda n: n.database_pids())


@databases("postgres", long=["mariadb", "mysql"])
def test_stopped_postmaster(lab):
    stop_process(lab, lambda n: [n.postmaster()])
