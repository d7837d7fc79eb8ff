"""A standby takes over the tail of the old master's binary log: all of it, or the step fails."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both
from mysql.steps import add_history, insert, numbers_in, order

SYNC = {"id": 1, "number": 1, "standbys": ["db-2"]}


def crash(one):
    os.kill(one.server(), signal.SIGKILL)
    one.agent.let_go()
    one.agent.wait_status(state="crashed")


def offer(one):
    """Returns the arguments of fetch_tail."""
    wait_for("the end of an earlier offer", lambda: not one.agent.status().get("tail_secret"))
    one.agent.begin("send_tail", 1)
    return {"primary": one.member(), "secret": wait_for("the offer", lambda: one.agent.status().get("tail_secret"))}


def fetch(one, two, ok=True):
    two.agent.run("freeze", 1)
    return two.agent.run("fetch_tail", 1, ok=ok, **offer(one))


def promote(two, ok=True):
    two.agent.hold(2)
    return two.agent.run("promote", 2, ok=ok)


def lag(w, *numbers):
    """The standby receives nothing more, and the master writes @numbers."""
    one, _, two, agent = w.pair()
    agent.run("freeze", 1)
    insert(one, *numbers)
    return one, two


def expect_to_follow(w, old, new):
    old.agent.run("rejoin", 2, primary=new.member(), method="rewind")
    insert(new, 1000)
    w.caught_up(new, old)
    assert numbers_in(old) == numbers_in(new) and old.written() == new.written()
    assert not os.path.exists(os.path.join(old.state, "evidence"))


def last_log(node):
    return Path(node.data, node.sql("SHOW BINARY LOGS").splitlines()[-1].split()[0])


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_every_kind_of_transaction_arrives(w):
    one, two = lag(w, 1)
    one.sql("CREATE TABLE test.large (id int PRIMARY KEY, b longblob);"
            "INSERT INTO test.large VALUES (1, repeat('x', 1e6));"
            "XA START 'a'; INSERT INTO test.t VALUES (2); XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a';"
            "FLUSH LOCAL BINARY LOGS; CREATE TABLE test.copy (PRIMARY KEY (id)) SELECT * FROM test.t;"
            "SET binlog_format = STATEMENT; SET @n = 3; INSERT INTO test.t VALUES (@n)")
    one.sql("XA START 'b'; INSERT INTO test.t VALUES (4); XA END 'b'; XA PREPARE 'b'")
    if w.is_mysql:
        one.sql("/*!80300 SET gtid_next = 'AUTOMATIC:tag' */; SET binlog_transaction_compression = ON;"
                "INSERT INTO test.t VALUES (5)")
    else:
        one.sql("SET GLOBAL log_bin_compress = ON, GLOBAL log_bin_compress_min_len = 10; SET gtid_domain_id = 9;"
                "INSERT INTO test.t VALUES (5); CREATE TABLE test.compressed (id int PRIMARY KEY)")
    written = one.agent.run("position", 1)["lsn"]
    crash(one)
    assert fetch(one, two)["lsn"] == written
    promote(two)
    two.sql("XA COMMIT 'b'")
    assert numbers_in(two) == [1, 2, 3, 4, 5]
    assert two.sql("SELECT length(b), (SELECT count(*) FROM test.copy) FROM test.large").split() == ["1000000", "2"]
    expect_to_follow(w, one, two)


@on_both
def test_tail_comes_behind_a_backlog_and_half_a_transaction(w):
    one, _, two, agent = w.pair()
    one.sql("CREATE TABLE test.large (id int PRIMARY KEY, b longblob)")
    w.caught_up(one, two)
    two.lock("LOCK TABLES test.t READ")
    insert(one, 1)
    agent.wait_status(lsn=one.agent.run("position", 1)["lsn"])
    os.kill(two.server(), signal.SIGSTOP)
    one.sql("INSERT INTO test.large VALUES " + ", ".join("(%d, repeat('x', 1e5))" % n for n in range(200)))
    one.sql("UPDATE test.t SET id = 2")
    wait_for("a full network", lambda: any(int(line.split()[1]) > 1e6 for line in subprocess.check_output(
        ["ss", "-Htn", "state", "established", "sport", str(one.port)]).splitlines()), poll=POLL)
    crash(one)
    os.kill(two.server(), signal.SIGCONT)
    agent.wait_status(streaming=False, state="running")
    fetch(one, two)
    assert agent.wait_logged("fetched 2 transactions") and numbers_in(two) == []
    promote(two)
    assert numbers_in(two) == [2] and two.sql("SELECT count(*) FROM test.large") == "200"


@on_both
def test_torn_transaction_stays_behind_and_damage_is_no_success(w):
    one, two = lag(w, 1)
    log = last_log(one)
    whole = log.stat().st_size
    insert(one, 2)
    crash(one)
    good = log.read_bytes()
    log.write_bytes(good[:whole - 1] + bytes([good[whole - 1] ^ 1]) + good[whole:])
    assert "is damaged" in fetch(one, two, ok=False)["error"]
    # What the standby has applied is not read, for that could be a gigabyte.
    applied = good.rindex(b"masterships")
    log.write_bytes(good[:applied] + bytes(80) + good[applied + 80:-10])
    fetch(one, two)
    promote(two)
    assert numbers_in(two) == [1]


@on_both
def test_purged_transactions_fail_the_transfer(w):
    one, two = lag(w, 1)
    one.sql("FLUSH LOCAL BINARY LOGS")
    insert(one, 2)
    purge = "PURGE BINARY LOGS TO '%s'; SHOW BINARY LOGS" % last_log(one).name
    one.sql("SET GLOBAL slave_connections_needed_for_purge = 0", ok=False)  # from MariaDB 11.4 on
    for sender in one.sql("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'").split():
        one.sql("KILL " + sender, ok=False)
    wait_for("the purge", lambda: len((one.sql(purge, ok=False) or "").splitlines()) == 1, poll=POLL)
    crash(one)
    assert "purged" in fetch(one, two, ok=False)["error"]
    promote(two)
    assert numbers_in(two) == []


def interrupt_promotion(w):
    """The applier has applied the first transaction of the tail, and waits in the second one."""
    one, _, two, agent = w.pair()
    one.sql("CREATE TABLE test.u LIKE test.t")
    w.caught_up(one, two)
    agent.run("freeze", 1)
    insert(one, 1)
    one.sql("BEGIN; INSERT INTO test.t VALUES (2); INSERT INTO test.u VALUES (2); COMMIT")
    crash(one)
    fetch(one, two)
    # A promotion ends the clients that are in its way, but not a prepared transaction.
    two.write_by_hand("XA START 'x'; INSERT INTO test.u VALUES (2); XA END 'x'; XA PREPARE 'x'")
    agent.hold(2)
    agent.begin("promote", 2)
    wait_for("the first transaction", lambda: numbers_in(two) == [1], poll=POLL)
    agent.kill()
    return one, two


def release(two):
    if two.sql("XA RECOVER"):  # MySQL's recovery rolls it back, because it is not in the binary log
        two.write_by_hand("XA ROLLBACK 'x'")


@on_both
def test_promotion_goes_on_after_a_crash_in_the_middle_of_the_tail(w):
    _, two = interrupt_promotion(w)
    os.kill(two.server(), signal.SIGKILL)
    wait_for("the server's end", lambda: not two.server())
    two.start_agent().wait_status(state="crashed")
    number = two.agent.begin("start", 2)
    wait_for("the server", lambda: two.sql("SELECT 1", ok=False), poll=POLL)
    release(two)
    assert two.agent.done(number)["ok"]
    promote(two)
    assert numbers_in(two) == [1, 2] and two.sql("SELECT id FROM test.u") == "2"


@on_both
def test_standby_receives_again_after_an_interrupted_promotion(w):
    one, two = interrupt_promotion(w)
    release(two)
    two.start_agent().wait_status(state="running")
    one.agent.hold(3)
    one.agent.run("promote", 3)
    two.agent.run("unfreeze", 3)
    insert(one, 3)
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 2, 3] and not Path(two.data, "failoverd.tail").exists()


@on_both
def test_tail_is_dropped_for_a_master_that_lacks_it(w):
    one, two, three = w.trio()
    for node in two, three:
        node.agent.run("freeze", 1)
    insert(one, 1)
    crash(one)
    fetch(one, three)
    promote(two)
    three.agent.run("follow", 2, primary=two.member())
    w.caught_up(two, three)
    assert three.agent.run("position", 2)["lsn"] == two.agent.run("position", 2)["lsn"]
    crash(two)
    three.agent.hold(3)
    three.agent.run("promote", 3)
    assert numbers_in(three) == []


@on_both
def test_tail_is_not_applied_behind_a_gap(w):
    one, _, two, agent = w.pair()
    two.sql("STOP REPLICA SQL_THREAD")
    insert(one, 1)
    agent.wait_status(lsn=one.agent.run("position", 1)["lsn"])
    agent.run("freeze", 1)
    insert(one, 2)
    crash(one)
    fetch(one, two)
    two.sql("CHANGE REPLICATION SOURCE TO source_auto_position = 1" if w.is_mysql else
            "CHANGE MASTER TO master_use_gtid = slave_pos; START SLAVE")
    assert "has lost transactions" in promote(two, ok=False)["error"] and numbers_in(two) == []
    two.agent.run("fetch_tail", 2, **offer(one))
    promote(two)
    assert numbers_in(two) == [1, 2]


@databases("mariadb", long=["mysql"])
def test_commit_that_waits_for_a_standby_arrives(w):
    """With this option, MariaDB's recovery removes the commit from its log. It then gets it from the new master."""
    w.nodes[0].configure("loose_rpl_semi_sync_slave_enabled = ON\nloose_init_rpl_role = SLAVE")
    one, a1, two, a2 = w.pair()
    for agent in a2, a1:
        order(agent, SYNC)
    insert(one, 1)
    a2.run("freeze", 1)
    one.client("INSERT INTO test.t VALUES (2)")
    wait_for("its wait", lambda: "semi-sync ACK" in one.sql("SHOW PROCESSLIST"), poll=POLL)
    crash(one)
    fetch(one, two)
    for agent in a2, a1:
        agent.send({"type": "sync", "sync": {"id": 2, "number": 0, "standbys": []}})
    promote(two)
    assert numbers_in(two) == [1, 2]
    expect_to_follow(w, one, two)


@databases(long=["mariadb", "mysql"])
def test_delayed_standby_applies_the_tail_only_for_its_promotion(w):
    one, _, two, agent = w.pair()
    change = "CHANGE REPLICATION SOURCE TO source_delay" if w.is_mysql else "CHANGE MASTER TO master_delay"
    two.sql("STOP REPLICA; %s = 3600; START REPLICA" % change)
    insert(one, 1)
    agent.wait_status(lsn=one.agent.run("position", 1)["lsn"])
    agent.run("freeze", 1)
    insert(one, 2)
    crash(one)
    fetch(one, two)
    assert numbers_in(two) == []
    promote(two)
    assert numbers_in(two) == [1, 2]


@databases(long=["mariadb", "mysql"])
def test_tail_spans_a_restart_and_logs_elsewhere(w):
    two = w.nodes[1]
    folder = Path(w.dir, "relay")
    folder.mkdir()
    folder.chmod(0o777)
    two.configure("relay_log = %s/relay\nrelay_log_purge = OFF\nloose_slave_parallel_threads = 4" % folder)
    w.nodes[0].configure("binlog_checksum = NONE")
    one, two = lag(w, 1)
    insert(one, 2)
    crash(one)
    one.agent.hold(1)
    one.agent.run("restart", 1)
    insert(one, 3)
    crash(one)
    one.agent.kill()
    one.start_agent().wait_status(state="crashed")
    fetch(one, two)
    promote(two)
    assert numbers_in(two) == [1, 2, 3]


@databases(long=["mysql"])
def test_long_history_is_no_obstacle(w):
    one, _, two, agent = w.pair()
    add_history(one)
    one.sql("FLUSH LOCAL BINARY LOGS")
    w.caught_up(one, two)
    agent.run("freeze", 1)
    insert(one, 1)
    crash(one)
    fetch(one, two)
    promote(two)
    assert numbers_in(two) == [1] and has_told(agent, "fetched 1 transaction ")


@databases(long=["mariadb"])
def test_encrypted_log_fails_the_transfer(w):
    keys = Path(w.dir, "keys")
    keys.write_text("1;%s\n" % ("ab" * 32), encoding="ascii")
    w.nodes[0].configure("plugin_load_add = file_key_management\nfile_key_management_filename = %s\n"
                         "encrypt_binlog = ON" % keys)
    one, two = lag(w, 1)
    crash(one)
    assert "the binary log is encrypted" in fetch(one, two, ok=False)["error"]


@databases(long=["mariadb"])
def test_unsynced_log_proves_nothing_after_a_restart_of_the_machine(w):
    w.nodes[0].configure("sync_binlog = 0")
    one, two = lag(w, 1)
    crash(one)
    fetch(one, two)
    one.agent.kill()
    one.start_agent().wait_status(state="crashed")
    assert "without sync_binlog = 1" in fetch(one, two, ok=False)["error"]
