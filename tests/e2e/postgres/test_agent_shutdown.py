"""What a fast shutdown waits for, and what it does not."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time

import pytest

from agents import BIN, VERSION, ask
from expect import run, wait_for
from postgres.situations import follows, programs_with

STARVED_SECONDS = 0.3  # for which an agent gets no processor


@contextlib.contextmanager
def receiver_that_hangs(w, node, name="pg_receivewal"):
    """A backup program that receives WAL, until it is stopped and confirms nothing any more."""
    folder = os.path.join(w.dir, "received")
    os.makedirs(folder, exist_ok=True)
    os.chmod(folder, 0o777)
    program = subprocess.Popen(node.inside(BIN + "/pg_receivewal", "-D", folder, "-h", w.dir,
                                           "-p", str(node.port), "--no-loop", "-d", "application_name=" + name),
                               cwd="/", stderr=subprocess.DEVNULL)
    try:
        wait_for("its first bytes", lambda: node.sql(
            "SELECT count(*) FROM pg_stat_replication WHERE client_addr IS NULL AND state = 'streaming'"
            " AND application_name = '%s'" % name) == "1")
        os.kill(program.pid, signal.SIGSTOP)
        yield
    finally:
        program.kill()
        program.wait()


def was_closed_without_the_receiver(agent):
    """By a fast shutdown alone, which would wait for that receiver for ever."""
    agent.wait_status(state="down", clean=True)
    return agent.wait_logged("does not wait for pg_receivewal") and not agent.logged("an immediate shutdown")


def fill_buffers(node):
    node.sql("SELECT count(pg_logical_emit_message(false, 'x', repeat('x', 1000000))) FROM generate_series(1, 32)")


@pytest.mark.per_version
def test_hand_over_does_not_wait_for_a_stuck_receiver(w):
    one, a1, two, a2 = w.pair()
    with receiver_that_hangs(w, one):
        one.sql("INSERT INTO t VALUES (1)")
        done = a1.run("demote", 1, mode="fast", target="db-2")
    assert was_closed_without_the_receiver(a1)
    wait_for("the shutdown checkpoint on the other", lambda: a2.run("position", 1)["lsn"] > done["lsn"])


def test_receiver_with_full_buffers_does_not_keep_the_server_open(w):
    """The server waits for it before it writes its last checkpoint."""
    node, agent, _ = w.primary()
    with receiver_that_hangs(w, node):
        fill_buffers(node)
        agent.run("demote", 1, mode="fast")
    assert was_closed_without_the_receiver(agent)


def test_slow_agent_waits_no_longer_for_a_receiver(w):
    """Its timeout is a second by the clock, however few turns its event loop makes in that time."""
    node, agent, _ = w.primary()
    with receiver_that_hangs(w, node):
        fill_buffers(node)
        number = agent.begin("demote", 1, mode="fast")
        pid_file = pathlib.Path(node.data, "postmaster.pid")
        wait_for("the shutdown", lambda: not pid_file.exists() or "stopping" in pid_file.read_text())
        for _ in range(10):
            os.kill(agent.process.pid, signal.SIGSTOP)
            time.sleep(STARVED_SECONDS)
            os.kill(agent.process.pid, signal.SIGCONT)
            acks = len(agent.all("ack"))
            agent.hold(1)
            wait_for("a turn of its loop", lambda: agent.all("ack")[acks:])
        assert agent.logged("does not wait for pg_receivewal")  # by now, and its acks are behind that line
        assert agent.done(number)["ok"]


@pytest.mark.timing
def test_busy_server_gets_time_to_name_its_receivers(w):
    """Without its answer, the shutdown would wait for all of them."""
    node, agent, _ = w.primary()
    # Keeps the agent's question waiting for half a second. LOCK would also lock pg_authid, and so all logins.
    delay = """BEGIN; SET allow_system_table_mods = on; ALTER VIEW pg_stat_replication SET (security_barrier);
        DO $$ BEGIN
        WHILE NOT EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE NOT granted
                          AND query LIKE 'SELECT pid, application_name%') LOOP
            PERFORM pg_sleep(0.01), pg_stat_clear_snapshot();
        END LOOP;
        PERFORM pg_sleep(0.5); END $$; ROLLBACK"""
    with receiver_that_hangs(w, node):
        busy = threading.Thread(target=node.sql, args=[delay, False])
        busy.start()
        wait_for("the lock", lambda: node.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "1")
        number = agent.begin("demote", 1, mode="fast")
        busy.join()
        assert not agent.logged("cannot list the WAL receivers")
        assert agent.done(number)["ok"]
    assert was_closed_without_the_receiver(agent)


@pytest.mark.per_version
def test_hand_over_waits_for_its_target(w):
    """Not even for a moment less than it takes: what it does not get now, it never will."""
    one, a1, two, a2 = w.pair()
    receiver = int(two.sql("SELECT pid FROM pg_stat_wal_receiver"))
    with receiver_that_hangs(w, one):
        w.signal([receiver], signal.SIGSTOP)
        number = a1.begin("demote", 1, mode="fast", target="db-2")
        a1.wait_status(state="stopping")
        wait_for("the last checkpoint", lambda: "shut down" in run(BIN + "/pg_controldata", one.data))
        a1.wait_reports(8)  # longer than its timeout for any receiver
        assert not [m for m in a1.all("done") if m["id"] == number], "it did not wait"
        w.signal([receiver], signal.SIGCONT)
        done = a1.done(number)
    assert done["ok"], done
    assert a2.run("position", 1)["lsn"] > done["lsn"]


def test_restart_does_not_wait_for_a_stuck_standby(w):
    one, a1, two, _ = w.pair()
    one.sql("ALTER SYSTEM SET wal_sender_timeout = 0")
    one.sql("SELECT pg_reload_conf()")
    receiver = int(two.sql("SELECT pid FROM pg_stat_wal_receiver"))
    w.signal([receiver], signal.SIGSTOP)
    a1.run("demote", 1, mode="fast", restart=True)
    w.signal([receiver], signal.SIGCONT)
    a1.wait_status(state="down", clean=True)
    assert a1.wait_logged("does not wait for db-2") and not a1.logged("an immediate shutdown")


def test_hand_over_does_not_wait_for_a_stranger_with_the_name_of_its_target(w):
    one, a1, _, a2 = w.pair()
    with receiver_that_hangs(w, one, "db-2"):
        done = a1.run("demote", 1, mode="fast", target="db-2")
    assert a1.wait_logged("does not wait for db-2") and not a1.logged("an immediate shutdown")
    wait_for("the shutdown checkpoint on the other", lambda: a2.run("position", 1)["lsn"] > done["lsn"])


@pytest.mark.long
@pytest.mark.per_version
@pytest.mark.parametrize("program", [("pg_basebackup", "-D", "-", "-Ft", "-Xnone", "-cfast"),
                                     ("pg_recvlogical", "-d", "postgres", "-S", "s", "--start", "-f", "-")],
                         ids=lambda program: program[0])
def test_shutdown_does_not_wait_for_a_reader_whose_output_is_blocked(w, program):
    node, agent, _ = w.primary()
    node.sql("ALTER SYSTEM SET wal_level = logical")
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    node.sql("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    fill_buffers(node)
    with subprocess.Popen(node.inside(BIN + "/" + program[0], *program[1:], "-h", w.dir, "-p", str(node.port)),
                          cwd="/", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as reader:
        reader.stdout.read(1)
        agent.run("demote", 1, mode="fast")
        reader.kill()
    agent.wait_status(state="down", clean=True)
    assert not agent.logged("an immediate shutdown")


@pytest.mark.long
def test_archive_command_that_ignores_the_shutdown_is_killed(w):
    """PostgreSQL itself would do so after five seconds."""
    node, agent, _ = w.primary()
    node.sql("ALTER SYSTEM SET archive_mode = on")
    node.sql("""ALTER SYSTEM SET archive_command = 'trap "" QUIT; sleep 1000'""")
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (1)")
    node.sql("SELECT pg_switch_wal()")
    done = agent.run("demote", 1, mode="fast")
    agent.wait_status(state="down", clean=True)
    assert done["lsn"] > 0 and agent.wait_logged("archive_command does not end"), done


def test_archiver_that_hangs_does_not_end_the_wait_for_the_target(w):
    one, a1, two, _ = w.pair()
    one.sql("ALTER SYSTEM SET archive_mode = on")
    one.sql("ALTER SYSTEM SET archive_command = 'sleep 1000'")
    a1.run("demote", 1, mode="fast")
    a1.run("restart", 1)
    follows(w, one, two, 1)
    receiver = int(two.sql("SELECT pid FROM pg_stat_wal_receiver"))
    one.sql("SELECT pg_switch_wal()")
    w.caught_up(one, two)
    w.signal([receiver], signal.SIGSTOP)
    number = a1.begin("demote", 1, mode="fast", target="db-2")
    wait_for("the last checkpoint", lambda: "shut down" in run(BIN + "/pg_controldata", one.data))
    a1.wait_reports(8)  # longer than its timeout for the archiver
    assert not a1.logged("an immediate shutdown")
    w.signal([receiver], signal.SIGCONT)
    assert a1.done(number)["ok"]


@contextlib.contextmanager
def clients_that_come_again(node):
    """Each is refused while the server stops, by a process that the postmaster starts for it."""
    over = threading.Event()

    def knock():
        while not over.is_set():
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", node.port), 1) as s:
                s.sendall(struct.pack("!II", 8 + 15, 3 << 16) + b"user\0postgres\0\0")
                s.recv(1)
            time.sleep(0.01)

    thread = threading.Thread(target=knock)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def test_fast_demotion_does_not_wait_for_the_archiver(w):
    node, agent, _ = w.primary()
    node.sql("ALTER SYSTEM SET archive_mode = on")
    node.sql("ALTER SYSTEM SET archive_command = 'sleep 1000'")
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    node.sql("INSERT INTO t VALUES (1)")
    node.sql("SELECT pg_switch_wal()")
    with clients_that_come_again(node):
        agent.run("demote", 1, mode="fast")
    agent.wait_status(state="down", clean=True)


def test_stop_command_that_waits_is_not_waited_for(w):
    """As systemctl does when the machine goes down: its job stands behind the stop of failoverd."""
    one, _ = w.nodes
    a = one.start_agent(stop_command=["/bin/sleep", "1000"])
    a.run("bootstrap", 1, method="initdb")
    a.hold(1)
    a.run("promote", 1)
    a.run("demote", 1, mode="fast")
    a.wait_status(state="down", clean=True)


def test_shutdown_that_was_cut_short_names_no_end(w):
    """By its last checkpoint, a standby would have all that the primary had."""
    node, agent, _ = w.primary()
    node.sql("INSERT INTO t VALUES (1)")
    os.kill(int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'")), signal.SIGSTOP)
    done = agent.run("demote", 1, seconds=10, mode="fast")
    agent.wait_status(state="crashed", clean=False)
    assert (done["timeline"], done["lsn"]) == (0, 0), done


@contextlib.contextmanager
def slow_checkpoint(node, agent):
    """It begins a second after the end of the block."""
    agent.run("checkpoint", 1)  # so that the checkpointer holds no lock
    pid = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    os.kill(pid, signal.SIGSTOP)
    yield
    time.sleep(1)
    node.world.signal([pid], signal.SIGCONT)


@pytest.mark.skipif(VERSION < 17, reason="needs transaction_timeout")
@pytest.mark.per_version
def test_transaction_timeout_does_not_end_a_checkpoint(w):
    node, agent, _ = w.primary()
    with slow_checkpoint(node, agent):
        node.sql("ALTER ROLE postgres SET transaction_timeout = 200")
        number = agent.begin("checkpoint", 1)
    assert agent.done(number)["ok"]


@pytest.mark.timing
@pytest.mark.skipif(VERSION < 18, reason="needs io workers")
@pytest.mark.per_version
def test_io_workers_are_not_taken_for_clients(w):
    node, agent, _ = w.primary()
    with slow_checkpoint(node, agent):
        agent.send({"type": "release", "epoch": 1})
        number = agent.begin("demote", 1, mode="fast")
    assert agent.done(number)["ok"] and not agent.logged("an immediate shutdown")


def test_hand_over_does_not_wait_for_shared_memory_to_be_freed_but_the_rejoin_does(w, build):
    shim, held = os.path.join(w.dir, "shim-exit.so"), pathlib.Path(w.dir, "held")
    os.chmod(shutil.copy(os.path.join(build, "e2e/shim-exit.so"), shim), 0o755)
    one, a1, two, a2 = w.pair()
    a1.run("demote", 1, mode="fast")
    a1.end()
    script = '#!/bin/sh\nLD_PRELOAD=%s SHIM_EXIT_HELD=%s exec %s/postgres "$@"\n' % (shim, held, BIN)
    a1 = one.start_agent(bin_dir=programs_with(w, "postgres", script))
    a1.hold(1)
    a1.run("restart", 1)
    follows(w, one, two, 1)
    postmaster = one.postmaster()
    held.touch()
    done = a1.run("demote", 1, mode="fast", target="db-2")
    a1.wait_status(state="down", clean=True, writable=False)
    assert one.postmaster() == postmaster and os.path.exists(one.data + "/standby.signal")
    assert a2.run("position", 1)["lsn"] > done["lsn"] > 0
    a2.hold(2)
    a2.run("promote", 2)
    number = a1.begin("rejoin", 2, primary=two.member())
    a1.wait_reports(4)
    assert one.postmaster() == postmaster and not [m for m in a1.all("done") if m["id"] == number]
    held.unlink()
    assert a1.done(number)["ok"]
    follows(w, two, one, 2)


def test_the_stop_after_a_removal_waits_for_no_silent_standby(w):
    one, agent, _ = w.primary()
    one.sql("ALTER SYSTEM SET wal_sender_timeout = 0")
    one.sql("SELECT pg_reload_conf()")
    agent.kill()
    with receiver_that_hangs(w, one):
        ask(one, "stop")
    assert not pathlib.Path(one.data, "postmaster.pid").exists()
