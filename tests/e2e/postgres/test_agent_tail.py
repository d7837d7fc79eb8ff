"""Two agents move the end of a crashed primary's WAL, and refuse what they cannot prove."""
import contextlib
import os
import signal
import socket
import threading
from pathlib import Path

import pytest

from expect import wait_for


def frozen_pair(w):
    """The standby lacks one row."""
    one, a1, two, a2 = w.pair()
    one.sql("CREATE TABLE earlier ()")  # the clone has ended at the beginning of a segment
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1)")
    return one, a1, two, a2


def crash(node, agent):
    os.kill(node.postmaster(), signal.SIGKILL)
    agent.wait_status(state="crashed")
    agent.run("demote", 1, mode="kill")


def offer(agent):
    """Returns the secret of a new offer."""
    since = len(agent.all("status"))
    known = {status.get("tail_secret") for status in agent.all("status")} | {None}
    agent.begin("send_tail", 1)
    return wait_for("an offer", lambda: {s.get("tail_secret") for s in agent.all("status")[since:]} - known).pop()


def current_segment(node):
    return node.sql("SELECT pg_walfile_name(pg_current_wal_insert_lsn())")


def test_offer_waits_for_a_port_that_the_killed_server_still_has(w):
    one, a1, _, a2 = frozen_pair(w)
    crash(one, a1)
    holder = socket.create_server(("127.0.0.1", one.port))
    assert "cannot listen" in a1.run("send_tail", 1, ok=False)["error"]  # the wait has a limit
    threading.Timer(0.3, holder.close).start()
    a2.run("fetch_tail", 1, primary=one.member(), secret=offer(a1))


def test_only_who_knows_secret_and_password_gets_the_wal(w):
    one, a1, two, a2 = frozen_pair(w)
    assert "running" in a1.run("send_tail", 1, ok=False)["error"]
    crash(one, a1)
    secret = offer(a1)
    assert "secret" in a2.run("fetch_tail", 1, ok=False, primary=one.member(), secret=secret[::-1])["error"]

    secret = offer(a1)
    with socket.create_connection(("127.0.0.1", one.port)) as client, contextlib.suppress(ConnectionResetError):
        client.sendall(secret.encode())
        assert client.recv(1) == b"", "it answers without TLS"
    passfile = Path(w.passfile)
    right = passfile.read_text()
    passfile.write_text("*:*:*:*:wrong\n")
    assert "password" in a2.run("fetch_tail", 1, ok=False, primary=one.member(), secret=secret)["error"]
    assert two.sql("SELECT count(*) FROM t") == "0"

    passfile.write_text(right)
    secret = offer(a1)
    with socket.create_connection(("127.0.0.1", one.port)):  # a client that says nothing holds nobody up
        a2.run("fetch_tail", 1, primary=one.member(), secret=secret)
    wait_for("the row", lambda: two.sql("SELECT count(*) FROM t") == "1")


@pytest.mark.per_version
def test_a_segment_that_a_switch_has_ended_arrives_as_it_is(w):
    """An archive refuses a second file of the same name that differs, and the standby's is a recycled one."""
    one, a1, two, a2 = frozen_pair(w)
    name = current_segment(one)
    one.sql("SELECT pg_switch_wal(); INSERT INTO t VALUES (2)")
    with Path(two.data, "pg_wal", name).open("r+b") as file:
        file.seek(-4096, os.SEEK_END)
        file.write(b"of an earlier use")
    crash(one, a1)
    a2.run("fetch_tail", 1, primary=one.member(), secret=offer(a1))
    assert Path(two.data, "pg_wal", name).read_bytes() == Path(one.data, "pg_wal", name).read_bytes()
    a2.hold(2)
    a2.run("promote", 2)
    assert two.sql("SELECT count(*) FROM t") == "2"


def test_a_primary_that_has_lost_its_wal_does_not_say_that_nothing_is_missing(w):
    one, a1, two, a2 = w.pair()
    one.sql("CREATE TABLE earlier (); SELECT pg_switch_wal()")
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1)")
    crash(one, a1)
    for segment in Path(one.data, "pg_wal").glob("?" * 24):
        segment.unlink()
    assert "is gone" in a2.run("fetch_tail", 1, ok=False, primary=one.member(), secret=offer(a1))["error"]


def test_wal_that_does_not_continue_the_standbys_is_refused(w):
    one, a1, two, a2 = frozen_pair(w)
    path = Path(one.data, "pg_wal", current_segment(one))
    received = int(two.sql("SELECT (pg_last_wal_receive_lsn() - '0/0') % (16 << 20)"))
    one.sql("SELECT pg_switch_wal(); INSERT INTO t VALUES (2); CHECKPOINT")
    crash(one, a1)
    whole = path.read_bytes()

    path.write_bytes(whole[:received - 1] + bytes([whole[received - 1] ^ 1]) + whole[received:])
    if received % 8192:  # at the beginning of a page, nothing overlaps
        assert "differs" in a2.run("fetch_tail", 1, ok=False, primary=one.member(), secret=offer(a1))["error"]
    path.unlink()
    assert "is gone" in a2.run("fetch_tail", 1, ok=False, primary=one.member(), secret=offer(a1))["error"]
    assert two.sql("SELECT count(*) FROM t") == "0"
