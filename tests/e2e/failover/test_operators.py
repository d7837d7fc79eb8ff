"""What operators and ill-behaved clients do to a running pair."""

import os
import shutil
import subprocess
import sys

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from lab import PORT, SERVICE
from observer import Watch
from pairlab import Journal, exit_of, leader, reported

pytestmark = databases("postgres")

API_PORT = 4001
RAFT_PORT = 7001


RUDE = r"""
import os, socket, sys, time
address, ports = sys.argv[1], [int(p) for p in sys.argv[2:]]
kept = []
for port in ports:
    for n in range(100):
        s = socket.create_connection((address, port), 2)
        kept.append(s)
        if n % 4 == 1:
            try:
                s.send(os.urandom(5000))
            except OSError:
                pass
        elif n % 4 == 2:
            s.send(b"GET / HTTP/1.1\r\nX: " )
print("there", flush=True)
time.sleep(600)
"""


@pytest.mark.long_lease
@pytest.mark.long
def test_rude_clients(lab):
    """A hundred silent connections and garbage on each port of each member."""
    primary, _ = lab.wait_whole()
    watch = Watch(lab)
    since = now()
    crowd = []
    try:
        for node in lab.nodes.values():
            crowd.append(subprocess.Popen(
                ["ip", "netns", "exec", lab.client, sys.executable, "-c", RUDE, node.address,
                 str(API_PORT), str(RAFT_PORT)], stdout=subprocess.PIPE, text=True))
        for process in crowd:
            assert process.stdout.readline() == "there\n", "the clients could not connect"
        lab.outlast_lease()
        assert lab.master() == primary.name
        status, text = exit_of(primary, "status")
        assert status == 0, text
        for node in lab.nodes.values():  # members find one another again beside the crowd
            journal = Journal(node)
            kill_pids(node.processes("engine"))
            journal.wait("has caught up with the cluster")
            lab.outlast_lease(node, terms=0.3)
            wait_for("a leader", lambda: leader(lab), poll=0.1)
        assert all(n.processes("engine") for n in lab.nodes.values())
    finally:
        for process in crowd:
            process.kill()
            process.stdout.close()
            process.wait()
    after, _ = watch.settle(0, since)
    assert after is primary


@pytest.mark.long
def test_pause_keeps_everything_as_it_is(lab):
    primary, standby = lab.wait_whole()
    since = now()
    watch = Watch(lab)
    lab.witness.ctl("pause", SERVICE)
    try:
        kill_pids([primary.postmaster()])
        wait_for("the crash to be known", lambda: reported(standby, primary).get("database") == "crashed", poll=0.1)
        assert lab.outlast_lease(standby)["holder"] == primary.name, "the master gave up its lease"
        assert not standby.is_primary(), "a pause did not keep the standby"
        status, text = exit_of(standby, "status")
        assert "paused" in text, text
    finally:
        lab.witness.ctl("resume", SERVICE)
    watch.settle(1, since)


@pytest.mark.long_lease
def test_exit_codes(lab):
    """As the operator's manual promises them, from each node."""
    primary, standby = lab.wait_whole()
    wrong = []

    def expect(node, codes, *words):
        status, text = exit_of(node, *words)
        if status not in codes or "Traceback" in text:
            wrong.append("%s on %s: %d: %s" % (" ".join(words), node.name, status, text.strip()))

    for node in lab.nodes.values():
        wait_for("%s to find all well" % node.name, lambda n=node: exit_of(n, "status")[0] == 0, poll=0.2)
        expect(node, (0,), "who-is-master", SERVICE)
        expect(node, (0,), "history", SERVICE)
        expect(node, (0, 1), "why-not", SERVICE)
        expect(node, (2,), "who-is-master", "nonsense")
        expect(node, (2,), "nonsense")
        expect(node, (2,), "switchover", SERVICE, "another")
        expect(node, (2,), "switchover", SERVICE, "--to", "nobody")
        expect(node, (4,), "switchover", SERVICE, "--to", primary.name)
        expect(node, (4,), "failover", SERVICE, "--to", standby.name)
        expect(node, (0,), "config", "check")
    expect(primary, (4,), "bootstrap", SERVICE, "--initdb")
    expect(primary, (4, 2, 1), "clone", SERVICE)
    expect(standby, (4,), "bootstrap", SERVICE, "--initdb")
    lab.witness.isolate()
    try:
        wait_for("no quorum on the witness",
                 lambda: exit_of(lab.witness, "who-is-master", SERVICE)[0] != 0, poll=0.1)
        expect(lab.witness, (3,), "who-is-master", SERVICE)
        expect(lab.witness, (3,), "set", "/x", "y")
        expect(lab.witness, (3,), "switchover", SERVICE)
        expect(primary, (0,), "who-is-master", SERVICE)
    finally:
        lab.witness.heal()
    wait_for("the witness to know again",
             lambda: exit_of(lab.witness, "who-is-master", SERVICE)[0] == 0, poll=0.1)
    after, _ = lab.wait_whole()
    assert after is primary, "questions moved the master"
    assert not wrong, "\n" + "\n".join(wrong)


@pytest.mark.long
def test_orders_of_another_user(lab):
    """Whoever has an account may ask; what he may not do is said plainly."""
    primary, _ = lab.wait_whole()
    words = primary.inside("setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups",
                           os.path.join(primary.libexec, "failoverctl"), "-c", primary.conf)
    shutil.copy(os.path.join(lab.build, "failoverctl"), primary.libexec)
    for ask in (["status"], ["who-is-master", SERVICE], ["history", SERVICE]):
        text = run(*words, *ask)
        assert text, ask


@pytest.mark.long
def test_adopts_a_running_database(lab_class, sandbox, build):
    """A server that is there and serves is taken over without a restart, and a copy made of it."""
    with lab_class(build=build) as lab:
        node = lab.db1
        server = node.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
        run(*server, os.path.join(lab.bin, "initdb"), "-D", node.data_dir, "-A", "trust")
        with open(os.path.join(node.data_dir, "postgresql.conf"), "a", encoding="ascii") as file:
            file.write("unix_socket_directories = '%s'\nlisten_addresses = '*'\nwal_log_hints = on\n"
                       "hot_standby = on\nport = %d\n" % (node.socket_dir, PORT))
        run(*server, os.path.join(lab.bin, "pg_ctl"), "-D", node.data_dir, "-w", "-l",
            os.path.join(node.dir, "pg", "log"), "start")
        node.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")
        node.sql("INSERT INTO ledger VALUES (1)")
        node.sql("CREATE ROLE app LOGIN SUPERUSER")
        before = node.postmaster()
        lab.start()
        wait_for("the others to hear of it", lambda: reported(lab.db2, node).get("database") == "running", poll=0.1)
        assert node.postmaster() == before, "the database was touched before anybody asked for it"
        status, text = exit_of(node, "bootstrap", SERVICE, "--adopt")
        if status != 0:
            print("    " + text.strip())
            assert "restart" in text, text
            run(*server, os.path.join(lab.bin, "pg_ctl"), "-D", node.data_dir, "-w", "-l",
                os.path.join(node.dir, "pg", "log"), "-m", "fast", "restart")
            before = node.postmaster()
            node.ctl("bootstrap", SERVICE, "--adopt")
        wait_for("a primary", node.is_primary, poll=0.1)
        assert node.postmaster() == before, "the adopted server was restarted"
        lab.db2.ctl("clone", SERVICE)
        lab.allow_clients()
        lab.wait_whole()
        watch = Watch(lab)
        since = now()
        kill_pids([node.postmaster()])
        wait_for("the copy to be master", lambda: watch.writes(lab.db2) > since)
        watch.settle(1, since)
        assert lab.db2.sql("SELECT count(*) FROM ledger WHERE n = 1") == "1"
