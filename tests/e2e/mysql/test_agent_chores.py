"""Ordinary work on a pair costs no outage."""

import os
import signal
from pathlib import Path

import pytest

from agents import ask, missing
from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told
from mysql.steps import insert, numbers_in, switch_over, wait_reason, warnings

on_both_long = databases(long=["mariadb", "mysql"])
TEN = "(SELECT 0 n" + "".join(" UNION SELECT %d" % n for n in range(1, 10)) + ")"
LARGE = "INSERT INTO test.large SELECT uuid(), rand(), rand() FROM " + ", ".join(TEN + name for name in "abcde")
CREATE = "CREATE TABLE test.large (id char(36) PRIMARY KEY, a double, b double, KEY (a), KEY (b))"


def delay_clause(w):
    return "CHANGE REPLICATION SOURCE TO source_delay" if w.is_mysql else "CHANGE MASTER TO master_delay"


def wait_delayed(agent):
    wait_for("the delay", lambda: agent.status().get("delay_usec") == 3600 * 10 ** 6 and agent.status()["streaming"])


def set_password(w, password):
    with open(w.passfile, "w", encoding="ascii") as file:
        file.write(password + "\n")


@on_both_long
@pytest.mark.per_version
def test_changed_password_reaches_the_running_standby(w):
    """One that is too long for a replica changes nothing."""
    one, a1, two, a2 = w.pair()
    server = two.server()
    set_password(w, "x" * 100)
    assert "choose a shorter one" in a1.run("slots", 1, ok=False)["error"]
    assert any("choose a shorter one" in text for text in missing(two))

    set_password(w, "another")
    wait_for("the new accounts", lambda: has_told(a1, "changed the password"), 180)
    two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
    wait_for("the refusal", lambda: "Access denied" in a2.status()["reason"])
    a2.run("rejoin", 1, primary=one.member())
    insert(one, 1)
    w.caught_up(one, two)
    assert two.server() == server


@on_both_long
def test_other_work_on_the_accounts_does_not_undo_a_change_of_the_password(w):
    one, a1, _, _ = w.pair()
    one.sql("FLUSH BINARY LOGS")
    log = one.sql("SHOW BINARY LOGS").splitlines()[-1].split()[0]
    one.sql("SET GLOBAL " + ("binlog_group_commit_sync_delay = 30000" if w.is_mysql else
                             "binlog_commit_wait_usec = 30000, GLOBAL binlog_commit_wait_count = 9"))  # a slow disk
    set_password(w, "another")
    wait_for("the change", lambda: a1.done(a1.begin("slots", 1)) and has_told(a1, "changed the password"), 180)
    assert Path(one.data, log).read_bytes().count(b"ACCOUNT UNLOCK") == len(w.nodes)


@on_both_long
def test_preflight_names_the_policy_when_a_password_is_refused(w):
    policy = "validate_password" if w.is_mysql else "simple_password_check"
    one, a1, _, _ = w.pair()
    one.sql("INSTALL PLUGIN {0} SONAME '{0}.so'".format(policy))
    assert policy not in warnings(one)
    set_password(w, "weak")
    wait_reason(a1, "policy", healthy=True)
    one.sql("SET GLOBAL lc_messages = de_DE")
    assert "Zugriff" in warnings(one)
    assert "policy %s may refuse the password" % policy in warnings(one)

    one.sql("SET GLOBAL general_log_file = 'general.log', GLOBAL general_log = ON")
    set_password(w, "Strong-enough-42")
    wait_for("the change", lambda: has_told(a1, "changed the password"), 180)
    assert "Zugriff" not in warnings(one)
    one.sql("\n".join(line["statement"] for line in ask(one, "grants")))
    logs = [Path(one.data, "general.log"), *Path(one.data).glob("*bin*.0*")]
    assert len(logs) > 1 and not [path for path in logs if b"Strong-enough" in path.read_bytes()]


@on_both_long
def test_forced_switchover_does_not_wait_for_a_rollback(w):
    one, a1, two, _ = w.pair()
    if w.is_mysql:
        one.configure("log_error_verbosity = 3")  # or its recovery does not mention the rollback
    one.sql(CREATE)
    one.client("BEGIN; %s; DO sleep(600)" % "; ".join([LARGE] * 4), "mysql")
    wait_for("the rows", lambda: "DO sleep" in one.sql("SHOW PROCESSLIST"), 300, POLL)
    switch_over(one, two, 2, force=True)
    with open(one.state + "/server.log", encoding="utf-8", errors="replace") as log:
        assert "must be rolled back" in log.read(), "the rollback came before the handover"
    insert(two, 1)
    w.caught_up(two, one)
    assert numbers_in(one) == [1] and not has_told(a1, "new copy")


@on_both_long
def test_switchover_refuses_a_target_with_errant_transactions_or_without_a_login(w):
    one, a1, two, _ = w.pair()
    two.write_by_hand("SET sql_log_bin = ON; INSERT INTO test.t VALUES (1)")
    error = a1.run("checkpoint", 1, ok=False, target=two.name)["error"]
    assert error.startswith("refused: db-2 has 1 transaction that the master does not have"), error
    two.write_by_hand("ALTER USER replicator@'127.0.0.1' IDENTIFIED BY 'another'; SET GLOBAL lc_messages = de_DE")
    error = a1.run("checkpoint", 1, ok=False, target=two.name)["error"]
    assert error.startswith("refused: db-2 does not accept the password"), error
    two.agent.run("demote", 1, mode="kill")
    error = a1.run("checkpoint", 1, ok=False, target=two.name)["error"]
    assert error.startswith("refused: cannot connect to db-2"), error


@on_both_long
def test_switchover_refuses_a_target_that_it_loses_before_the_checks(w):
    one, a1, two, _ = w.pair()
    two.lock("LOCK TABLES test.t READ")
    insert(one, 1)
    number = a1.begin("checkpoint", 1, target=two.name)
    wait_for("the reason", lambda: has_told(a1, "is waiting for db-2 to apply"))
    os.kill(two.server(), signal.SIGKILL)
    assert a1.done(number)["error"] == "refused: lost the connection to db-2"


@on_both_long
def test_delayed_standby_that_was_stopped_by_hand_stays_stopped(w):
    def rejoin_is_refused():
        wait_reason(a2, "stopped by hand", healthy=True)
        assert "stopped by hand" in a2.run("rejoin", 1, ok=False, primary=one.member())["error"]

    one, _, two, a2 = w.pair()
    delay = delay_clause(w)
    two.sql("STOP REPLICA; %s = 3600; START REPLICA" % delay)
    wait_delayed(a2)
    insert(one, 1)
    good = one.written()
    one.sql("DROP TABLE test.t")
    two.sql("STOP REPLICA")
    rejoin_is_refused()
    a2.run("freeze", 1, sync={"id": 1, "number": 1, "standbys": []})
    assert "Yes" not in two.sql("SHOW REPLICA STATUS").split("\t")[10:12]

    until = "sql_after_gtids" if w.is_mysql else "master_gtid_pos"
    two.sql("%s = 0; START REPLICA UNTIL %s = '%s'" % (delay, until, good))
    wait_for("the row", lambda: numbers_in(two) == [1], poll=POLL)
    a2.run("position", 1)
    rejoin_is_refused()
    assert a2.status()["delay_usec"] and numbers_in(two) == [1]
    two.sql("STOP REPLICA; START REPLICA")
    w.caught_up(one, two)
    wait_for("the end of the delay", lambda: "delay_usec" not in a2.status())


@on_both_long
def test_clone_keeps_the_delay(w):
    """Also that of a server that has crashed. A delay that is removed afterwards stays removed."""
    one, _, two, a2 = w.pair()
    set_delay = "STOP REPLICA; %s = %%d; START REPLICA" % delay_clause(w)
    two.sql(set_delay % 3600)
    wait_delayed(a2)
    os.kill(two.server(), signal.SIGKILL)
    a2.wait_status(state="crashed")
    a2.run("clone", 1, primary=one.member())
    wait_delayed(a2)
    insert(one, 1)
    wait_for("the applier to wait", lambda: "_DELAY seconds after" in two.sql("SHOW REPLICA STATUS"), poll=POLL)
    assert numbers_in(two) == []

    two.sql(set_delay % 0)
    w.caught_up(one, two)
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    insert(one, 2)
    w.caught_up(one, two)


@on_both_long
def test_clone_outlasts_wait_timeout(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    one.sql("SET GLOBAL wait_timeout = 2")
    lock = one.lock("LOCK INSTANCE FOR BACKUP" if w.is_mysql else "BACKUP STAGE START")
    agent = w.nodes[1].start_agent()
    number = agent.begin("clone", 1, primary=one.member())
    wait_for("an idle connection", lambda: one.sql("SELECT id FROM information_schema.processlist WHERE time > 2"
                                                   " AND user = 'replicator' AND command = 'Sleep'"), poll=POLL)
    one.sql("KILL " + lock)
    assert agent.done(number)["ok"]


@databases(long=["mariadb"])
def test_receiver_that_hears_nothing_gets_more_time(w):
    """A stopped server accepts no login, so the standby is made to wait on a connection that it has."""
    one, _, two, _ = w.pair()
    two.sql("STOP REPLICA IO_THREAD; SET GLOBAL slave_net_timeout = 600; START REPLICA IO_THREAD")
    wait_for("the connection", lambda: "Waiting for master" in two.sql("SHOW REPLICA STATUS"), poll=POLL)
    os.kill(one.server(), signal.SIGSTOP)
    wait_for("the long timeout", lambda: two.sql("SELECT @@slave_net_timeout") == "60", poll=POLL)
    os.kill(one.server(), signal.SIGCONT)
    wait_for("the short timeout", lambda: two.sql("SELECT @@slave_net_timeout") == "4", poll=POLL)


@databases(long=["mariadb"])
def test_parallel_applier_is_back_with_the_next_source(w):
    w.nodes[1].configure("slave_parallel_threads = 4\nslave_parallel_mode = conservative")
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="kill")
    a2.run("start", 1)
    assert two.sql("SELECT @@slave_parallel_mode") == "none"
    a2.run("rejoin", 1, primary=one.member())
    assert two.sql("SELECT @@slave_parallel_mode") == "conservative"


@on_both_long
def test_the_log_of_a_running_server_is_rotated(w):
    one, _, _ = w.primary()
    path = one.state + "/server.log"
    with open(path, "a", encoding="ascii") as log:
        log.write("x" * (17 << 20))
    wait_for("the rotation", lambda: os.path.exists(path + ".old"))
    assert os.path.getsize(path + ".old") == 16 << 20
    os.kill(one.server(), signal.SIGTERM)
    wait_for("the server's last words", lambda: os.path.getsize(path) > 0 and not one.server())
    assert os.path.getsize(path) < 1 << 20


@databases(long=["mariadb"])
@pytest.mark.parametrize("step", ["promote", "restart"])
def test_step_opens_a_server_that_was_closed_since_the_last_look(w, step):
    one, a1, _ = w.primary()
    for epoch in range(2, 7):
        a1.hold(epoch)
        one.sql("SET GLOBAL read_only = ON")
        a1.run(step, epoch, seconds=15)
        assert one.sql("SELECT @@read_only") in ("0", "OFF")


@on_both_long
def test_the_stop_after_a_removal_waits_for_no_silent_standby(w):
    one, a1, two, _ = w.pair()
    one.sql("SET GLOBAL net_write_timeout = 3600; CREATE TABLE test.wide (words longtext)")
    two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
    insert(one, 1)
    w.caught_up(one, two)
    a1.kill()
    os.kill(two.server(), signal.SIGSTOP)
    one.sql("INSERT INTO test.wide VALUES (repeat('x', 1000000));" * 40)  # more than the sockets hold
    ask(one, "stop")
    assert not one.processes()
