"""One sync of the relay log serves many events, and no acknowledgement leaves before it."""

import os
from pathlib import Path

import pytest

import mysqls
from agents import ask
from expect import kill_pids, wait_for
from harness.selection import databases
from mysql.relay_logs import STRICT, newest_relay_log, synchronous_pair
from mysql.servers import POLL
from mysql.test_agent_data import give_keyrings
from mysql.test_agent_tls import certify

STATEMENTS = 200  # each has two events or more


def status(node, name):
    return node.sql("SHOW GLOBAL STATUS WHERE variable_name RLIKE '^Rpl_semi_sync_(master|source)_%s$'"
                    % name).split()[1]


def count_syncs(master, disk, first):
    """Of one transaction with many events."""
    before = disk.syncs.stat().st_size
    master.sql("BEGIN; %s COMMIT" % "".join("INSERT INTO test.t VALUES (%d);" % (first + n) for n in range(STATEMENTS)))
    return disk.syncs.stat().st_size - before


@pytest.mark.per_version
@databases("mariadb", "mysql")
def test_syncs_are_shared_over_tls_and_without_the_agent_and_a_failed_one_acknowledges_nothing(w):
    tls = certify(w)
    one, two, disk = synchronous_pair(w, **tls)
    assert tls["sslrootcert"] in two.sql("SHOW REPLICA STATUS")
    assert mysqls.LIBRARY not in str(ask(two, "preflight", config=two.hello()["config"]))
    assert 0 < count_syncs(one, disk, 1000) < STATEMENTS / 2

    server = two.server()
    two.agent.kill()
    assert 0 < count_syncs(one, disk, 2000) < STATEMENTS / 2
    assert two.server() == server and status(one, "no_tx") == "0"

    disk.fails.touch()
    client = one.client("INSERT INTO test.t VALUES (1)")
    wait_for("the standby's end", lambda: not two.server() or client.poll() is not None, poll=POLL)
    assert client.poll() is None and status(one, "wait_sessions") != "0"
    assert "cannot sync the relay log" in Path(two.state, "server.log").read_text(errors="replace")


@databases("mariadb", long=["mysql"])
def test_without_the_library_each_event_is_synced(w):
    os.remove(os.path.join(w.dir, mysqls.LIBRARY))
    one, two, disk = synchronous_pair(w)
    assert count_syncs(one, disk, 1000) > 2 * STATEMENTS
    assert "runs without " + mysqls.LIBRARY in str(ask(two, "preflight", config=two.hello()["config"]))


@databases(long=["mariadb", "mysql"])
def test_an_encrypted_relay_log_shares_syncs_too(w):
    if w.is_mysql:
        give_keyrings(w)
    keys = Path(w.dir, "keys")
    keys.write_text("1;%s\n" % ("ab" * 32), encoding="ascii")
    w.nodes[1].configure("binlog_encryption = ON" if w.is_mysql else
                         "plugin_load_add = file_key_management\nfile_key_management_filename = %s\n"
                         "encrypt_binlog = ON" % keys)
    one, _, disk = synchronous_pair(w)
    assert 0 < count_syncs(one, disk, 1000) < STATEMENTS / 2


@pytest.mark.per_version
@pytest.mark.parametrize("is_applied", [True, False], ids=["applied", "unapplied"])
@databases("mariadb", long=["mysql"])
def test_a_standby_whose_relay_log_has_lost_its_end_is_promoted(w, is_applied):
    """The applier does not wait for the sync, so after a power failure it may be beyond the end of its file."""
    one, two, _ = synchronous_pair(w)
    w.caught_up(one, two)
    if not is_applied:
        two.lock("LOCK TABLES test.t READ")
    one.sql("INSERT INTO test.t VALUES (1)")
    path = newest_relay_log(two)
    synced = os.path.getsize(path)
    one.sql("INSERT INTO test.t VALUES (2); INSERT INTO test.t VALUES (3)")
    if is_applied:
        w.caught_up(one, two)
    for node in one, two:
        node.agent.kill()
        kill_pids(node.processes())
        wait_for("the server's end", lambda: not node.processes())
    os.truncate(path, synced + 100)

    agent = two.start_agent()
    agent.run("start", 1, sync=STRICT)
    agent.run("freeze", 1, sync=STRICT)
    agent.hold(2)
    agent.run("promote", 2, sync={"id": 2, "number": 0, "standbys": []})
    assert two.sql("SELECT id FROM test.t").split() == (["0", "1", "2", "3"] if is_applied else ["0", "1"])
