"""A master that cannot renew its lease serves nobody, and continues if no other node has had the lease."""

import contextlib
import os
import subprocess
import sys

import pytest

import marialab
from expect import LIMIT, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import PORT, SERVICE, VIP, Writer
from observer import PATIENT, unused_numbers
from pairlab import Journal, cut, firewall, fit_pair, hold_fault, reported
from synclab import configure, events, service

pytestmark = pytest.mark.needs("nftables")

TTL = 6
TIMES = ["ttl = %ds" % TTL, "demote_soft = 2s"]  # an agent that loses the CPU for a second still freezes in time

CONNECT = """
import socket, sys
where, port = sys.argv[1], int(sys.argv[2])
with socket.socket(socket.AF_UNIX if where.startswith("/") else socket.AF_INET) as client:
    client.settimeout(20)
    try:
        client.connect(where if where.startswith("/") else (where, port))
    except OSError as error:
        print(type(error).__name__)
"""

WAIT = """
import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2]))) as client:
    print("connected", flush=True)
    try:
        while client.recv(1000):
            pass
    except ConnectionResetError:
        print("reset")
"""


@shared_lab
def lab(build, lab_class):
    with lab_class(build=build, extra="".join("  %s\n" % option for option in TIMES)) as lab:
        yield lab.start_pair()


def is_postgres(node):
    return node.user == "postgres"


def session(lab, namespace, node, where):
    """A client that writes over one connection, and waits for each answer."""
    if is_postgres(node):
        host = node.socket_dir if where == node.socket else where
        words = ["host=%s port=%d user=app dbname=postgres connect_timeout=1" % (host, PORT)]
    else:
        words = [where] if where == node.socket else [where, str(marialab.PORT)]
    writer = lab._follow(Writer, namespace, "writer" if is_postgres(node) else "writer-mysql", "-i", "50", "-t",
                         str(PATIENT), "-f", str(unused_numbers()), *words)
    wait_for("a write through " + where, writer.last_ack)
    return writer


def direct_paths(lab, primary, standby):
    """A client elsewhere, one on the Unix socket, and an application on the other member."""
    return [(lab.client, primary.address), (primary.namespace, primary.socket), (standby.namespace, primary.address)]


def sessions(lab, primary, paths):
    return [session(lab, namespace, primary, where) for namespace, where in paths]


def port_of(node):
    return str(PORT if is_postgres(node) else marialab.PORT)


def connect(namespace, node, where):
    return run("ip", "netns", "exec", namespace, sys.executable, "-ISc", CONNECT, where, port_of(node)).strip()


@contextlib.contextmanager
def waiting_client(lab, node):
    """A client of the virtual IP that sends nothing, so only the old master can tell it. It must be reset."""
    with subprocess.Popen(["ip", "netns", "exec", lab.client, sys.executable, "-ISc", WAIT, VIP, port_of(node)],
                          stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "connected\n"
            yield
            assert client.communicate(timeout=LIMIT)[0] == "reset\n"
        finally:
            client.kill()


def sockets_to(node, peer):
    """Those of @node's server that can still send, even after the server has been killed."""
    return run(*node.inside("ss", "-Htn", "exclude", "time-wait", "exclude", "fin-wait-2", "exclude", "listening",
                            "exclude", "closed", "sport", "=", ":" + port_of(node), "dst", peer.address))


@contextlib.contextmanager
def cut_off(lab, node):
    """From the other members, but not from the clients. Yields when its server is frozen."""
    lab.outlast_lease(node, terms=0)  # so that the cut meets a fresh lease
    journal = Journal(node)
    cut(node, *(other for other in lab.nodes.values() if other is not node))
    try:
        journal.wait("the server is frozen")
        yield
    finally:
        firewall(node)


def last_suspension(lab, known):
    return wait_for("the history to tell of it",
                    lambda: [e for e in events(lab.witness, "suspended") if e not in known], poll=0.1)[-1]


def assert_continued(lab, primary, server, writers, since):
    healed = now()
    wait_for("all clients to write again", lambda: all(w.last_ack() > healed or w.errors(since) for w in writers))
    assert [w.errors(since) for w in writers] == [[]] * len(writers), "connections were lost"
    assert lab.wait_whole()[0] is primary and primary.postmaster() == server
    assert not lab.missing([ack for w in writers for ack in w.acks()])


@databases("postgres", "mariadb", long=["mysql"])
def test_blip_of_the_whole_network_moves_nothing(lab):
    primary, standby = fit_pair(lab)
    writers = sessions(lab, primary, [(lab.client, VIP), *direct_paths(lab, primary, standby)])
    lab.outlast_lease(primary, terms=0)
    server, known, since, journal = primary.postmaster(), events(lab.witness, "suspended"), now(), Journal(primary)
    for node in lab.nodes.values():
        node.isolate()
    journal.wait("the server is frozen")
    frozen = now()
    hold_fault(since + TTL + 1 - now())
    assert reported(primary, primary)["state"] == "suspended"
    length = now() - frozen
    for node in lab.nodes.values():
        node.heal()
    assert_continued(lab, primary, server, writers, since)
    event = last_suspension(lab, known)
    assert event["details"] == {"continued": True} and event["took_ms"] > (length - 1) * 1000


@databases("postgres", "mariadb", long=["mysql"])
@pytest.mark.asynchronous
def test_master_that_is_replaced_acknowledges_nothing_on_any_path(lab):
    primary, standby = fit_pair(lab)
    paths = direct_paths(lab, primary, standby)
    writers, by_vip = sessions(lab, primary, paths), session(lab, lab.client, primary, VIP)
    new, known, since = lab.write_to(standby, unused_numbers()), events(lab.witness, "suspended"), now()
    journal = Journal(primary)
    with waiting_client(lab, primary), cut_off(lab, primary):
        assert connect(lab.client, primary, primary.address) == "ConnectionRefusedError"
        wait_for("a write on the new master", new.last_ack)
        assert connect(primary.namespace, primary, primary.socket) == "FileNotFoundError"
        assert not writers[0].errors(since) and not writers[1].errors(since), "a client did not wait"
    wait_for("all clients to be told", lambda: all(w.errors(since) for w in [*writers, by_vip]))
    assert lab.wait_whole()[0] is standby
    assert max(w.last_ack() for w in writers) < new.acks()[0][1], "an answer came after the takeover"
    assert last_suspension(lab, known)["details"] == {"continued": False}
    assert "another step is running" not in journal.text(), "the first rejoin was refused"
    assert not os.path.exists(primary.socket + ".suspended")


@pytest.mark.long
@databases("postgres", long=["mariadb", "mysql"])
def test_switchover_resets_a_client_that_waits(lab):
    primary, standby = fit_pair(lab)
    with waiting_client(lab, primary):
        primary.ctl("switchover", SERVICE)
    assert lab.wait_whole()[0] is standby


@databases("postgres", long=["mariadb", "mysql"])
@pytest.mark.asynchronous
def test_successor_of_a_killed_executor_lets_no_late_answer_reach_a_member(lab):
    primary, standby = fit_pair(lab)
    writer = session(lab, standby.namespace, primary, primary.address)
    new, since, journal = lab.write_to(standby, unused_numbers()), now(), Journal(primary)
    with cut_off(lab, primary):
        wait_for("a write on the new master", new.last_ack)
        assert sockets_to(primary, standby)
        kill_pids(primary.processes("executor"))
        journal.wait("released: verified")
        assert not sockets_to(primary, standby), "what these have queued would arrive when the network is back"
    wait_for("the client to be told", lambda: writer.errors(since))
    assert lab.wait_whole()[0] is standby
    assert writer.last_ack() < new.acks()[0][1], "an answer came after the takeover"
    assert not os.path.exists(primary.socket + ".suspended")


@databases("postgres", long=["mariadb", "mysql"])
def test_expired_lease_that_nobody_has_taken_is_taken_again(lab):
    primary, standby = fit_pair(lab)
    writers = sessions(lab, primary, [(lab.client, VIP), *direct_paths(lab, primary, standby)])
    server, before, since = primary.postmaster(), service(primary), now()
    primary.ctl("pause", SERVICE)
    with cut_off(lab, primary):
        wait_for("the lease to expire", lambda: service(lab.witness)["lease"] == "free", poll=0.1)
        assert connect(lab.client, primary, VIP) == "ConnectionRefusedError"
    assert_continued(lab, primary, server, writers, since)
    primary.ctl("resume", SERVICE)
    assert service(primary)["epoch"] > before["epoch"]
    assert reported(primary, primary)["timeline"] == next(
        node["timeline"] for node in before["nodes"] if node["node"] == primary.name)


@pytest.mark.parametrize("end", ["timeout", "restart", *(pytest.param(role, marks=pytest.mark.long)
                                                         for role in ("engine", "agent", "executor"))])
@databases("postgres", long=["mariadb", "mysql"])
def test_suspension_that_cannot_go_on_ends_in_a_shutdown(lab, end):
    primary, _ = fit_pair(lab)
    configure(lab, [*TIMES, "suspend_timeout = %s" % ("3s" if end == "timeout" else "5min")])
    lab.outlast_lease(primary, terms=0.2)
    server, known = primary.postmaster(), events(lab.witness, "suspended")
    with cut_off(lab, primary):
        if end == "restart":
            primary.stop()
            primary.start()
        elif end != "timeout":
            kill_pids(primary.processes(end))
        wait_for("the server to end", lambda: server not in primary.database_pids(), poll=0.1)
        wait_for("the virtual IP to go", lambda: not primary.has_address(), poll=0.1)
    lab.wait_whole()
    assert last_suspension(lab, known)["details"] == {"continued": False}
    assert not os.path.exists(primary.socket + ".suspended")
    configure(lab, TIMES)


@pytest.mark.parametrize("option", ["suspend_timeout = 1s", pytest.param("gate = off", marks=pytest.mark.long)],
                         ids=["suspended", "no_gate"])
@databases("postgres", "mariadb", long=["mysql"])
@pytest.mark.asynchronous
def test_outage_that_shuts_the_master_down_loses_no_commit(lab, option):
    """The master commits unheard until its lease ends. The standby must let it start again."""
    primary, standby = fit_pair(lab)
    configure(lab, [*TIMES, option])
    lab.outlast_lease(primary, terms=0.2)  # the option takes effect with the next renewal
    writer, server = session(lab, lab.client, primary, VIP), primary.postmaster()
    if is_postgres(primary):
        primary.sql("CHECKPOINT")  # the standby's wait for crash recovery is limited
    cut(standby, primary, lab.witness)
    cut(lab.witness, primary)
    wait_for("the server to end", lambda: server not in primary.database_pids(), poll=0.1)
    firewall(standby)
    firewall(lab.witness)
    assert lab.wait_whole()[0] is primary
    assert not lab.missing(writer.acks())
    configure(lab, TIMES)
