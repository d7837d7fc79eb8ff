"""What the agent makes of a server whose sessions go on while new ones fail, and of rare health checks."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, as_user, clock
from expect import run, wait_for
from lab import Lab

PATIENT = {"health_timeout_usec": 20 * 10**6}


def wait_reason(agent, words, healthy):
    wait_for(words, lambda: words in (status := agent.status())["reason"] and status["healthy"] == healthy)


def remove_shared_memory(node):
    """As logind does with RemoveIPC."""
    maps = node.sql("SELECT pg_read_file('/proc/self/maps')").split()
    for path in {word for word in maps if word.startswith("/dev/shm/PostgreSQL.")}:
        os.unlink(path)


def test_a_library_that_no_session_can_load_makes_the_master_unhealthy(w):
    node, agent, _ = w.primary()
    conf = Path(node.data, "postgresql.auto.conf")
    original = conf.read_text()
    conf.write_text(original + "session_preload_libraries = 'not_installed'\n")
    os.kill(node.postmaster(), signal.SIGHUP)
    wait_reason(agent, "it accepts no new client", healthy=False)
    conf.write_text(original)
    os.kill(node.postmaster(), signal.SIGHUP)
    agent.wait_status(state="running", healthy=True)


def test_a_fault_of_our_own_role_leaves_the_master_healthy(w):
    node, agent, _ = w.primary(**PATIENT)
    node.sql("ALTER ROLE CURRENT_USER SET session_preload_libraries = 'not_installed'")
    wait_reason(agent, "not_installed", healthy=True)
    began = clock()
    wait_for("the time for a verdict", lambda: agent.status()["received"] > began + 7 * 10**6)
    wait_reason(agent, "not_installed", healthy=True)


def test_a_postmaster_that_hangs_is_found(w):
    node, agent, _ = w.primary()
    os.unlink(node.data + "/pg_ident.conf")
    os.mkfifo(node.data + "/pg_ident.conf", 0o644)  # only the postmaster reads it
    os.kill(node.postmaster(), signal.SIGHUP)
    agent.wait_status(state="hung", reason="new connections get no answer")


@pytest.mark.parametrize("fault", ["no process", pytest.param("slow login", marks=pytest.mark.long)])
def test_an_overloaded_master_is_excused_while_it_commits(w, fault):
    node, agent, _ = w.primary(health_timeout_usec=3 * 10**6)
    loop = "DO 'BEGIN FOR i IN 1..9999 LOOP INSERT INTO t VALUES (i); COMMIT; PERFORM pg_sleep(0.05); END LOOP; END'"
    client = subprocess.Popen([*as_user(USER), BIN + "/psql", "-Xh", w.dir, "-p", str(node.port), "-c", loop,
                               "postgres"], cwd="/")
    writer = wait_for("the writer", lambda: node.sql("SELECT pid FROM pg_stat_activity WHERE query ^@ 'DO ''BEGIN F'"))
    if fault == "no process":
        run(*as_user(USER), "prlimit", "--pid", str(node.postmaster()), "--nproc=1:")
    else:
        node.sql("ALTER SYSTEM SET pre_auth_delay = 60")
    os.kill(node.postmaster(), signal.SIGHUP)  # a reload makes the agent log in at once
    wait_reason(agent, "open sessions still commit", healthy=True)
    agent.wait_reports(6)
    wait_reason(agent, "open sessions still commit", healthy=True)
    os.kill(int(writer), signal.SIGTERM)
    client.wait()
    agent.wait_status(state="hung", reason="new connections get no answer")


def test_rare_health_checks_delay_neither_positions_nor_probes(w):
    node, agent, _ = w.primary(health_interval_usec=3600 * 10**6, fall=1, **PATIENT)
    wait_for("a test commit", lambda: agent.status()["proofs"]["commit"]["state"] == "passed")
    os.kill(node.postmaster(), signal.SIGSTOP)
    try:
        before = agent.status()["lsn"]
        agent.wait_reports(4)
        assert agent.status()["healthy"], "no health check was due"
    finally:
        os.kill(node.postmaster(), signal.SIGCONT)
    node.sql("INSERT INTO t VALUES (1)")
    wait_for("the new position", lambda: agent.status()["lsn"] > before)


@pytest.mark.long
@pytest.mark.parametrize("everywhere", [False, True])
def test_a_master_that_accepts_no_client_hands_over_only_to_a_better_one(sandbox, build, everywhere):
    with Lab(build=build, profile="cloud") as lab:
        if int(lab.version) < 15:
            pytest.skip("sessions need those files from PostgreSQL 15 on")
        primary, standby = lab.start_pair().wait_whole()
        server = primary.postmaster()
        for node in [standby, primary] if everywhere else [primary]:
            remove_shared_memory(node)
        wait_for("the verdict", lambda: "unhealthy: it accepts no new client" in primary.log(), poll=0.2)
        if everywhere:
            lab.outlast_lease(terms=2)
            assert (lab.master(), primary.postmaster()) == (primary.name, server)
        else:
            wait_for("the switchover", standby.is_primary, poll=0.5)
