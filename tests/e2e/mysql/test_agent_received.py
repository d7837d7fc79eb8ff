"""What a standby has received and not applied yet is not lost, whatever ends there."""

import os
import signal
import subprocess

import pytest

from expect import LIMIT, now, wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both
from mysql.steps import insert, kill, numbers_in, wait_reason

ROWS = 5
LAG_BEARABLE = 5  # seconds, as in work-catch-up.c
HAS_FILTERED = "it has replicated through a filter"


def is_marked(node):
    return os.path.exists(os.path.join(node.state, "filtered"))


def wait_received(one, two):
    written = one.agent.run("position", 1)["lsn"]
    wait_for("the standby to receive all", lambda: two.agent.status()["lsn"] >= written)


def promote(node):
    """Returns how many rows it has then."""
    node.agent.hold(2)
    node.agent.run("promote", 2)
    return int(node.sql("SELECT count(*) FROM test.t"))


def break_applier(w, one, two):
    """A row that somebody has written into the standby stops its SQL thread; the master goes on, and is killed."""
    w.caught_up(one, two)
    two.write_by_hand("INSERT INTO test.t VALUES (1)")
    for number in range(1, ROWS + 1):
        one.sql("INSERT INTO test.t VALUES (%d)" % number)
    wait_received(one, two)
    wait_for("the end of its applier", lambda: w.duplicate_error in two.sql("SHOW REPLICA STATUS"), poll=POLL)
    kill(one)


@on_both
def test_repaired_applier_has_it_all(w):
    """The administrator does as the manual says, after the standby was told to receive no more."""
    one, _, two, agent = w.pair()
    break_applier(w, one, two)
    agent.hold(2)
    done = agent.run("promote", 2, ok=False)
    assert w.duplicate_error in done["error"], done
    agent.wait_status(healthy=False)
    two.write_by_hand("DELETE FROM test.t WHERE id = 1; START REPLICA SQL_THREAD")
    agent.run("promote", 2)
    assert two.sql("SELECT count(*) FROM test.t") == str(ROWS)


@on_both
def test_stopped_applier_is_started_for_a_promotion(w):
    """Scripts for backups and upgrades stop it, and may forget it."""
    one, _, two, agent = w.pair()
    two.sql("STOP REPLICA SQL_THREAD")
    one.sql("INSERT INTO test.t VALUES (1)")
    agent.wait_status(healthy=True, reason="its SQL thread is stopped, so received transactions are not applied")
    w.agents[0].kill()
    os.kill(one.server(), signal.SIGKILL)
    agent.run("freeze", 2)
    agent.hold(2)
    agent.run("promote", 2)
    assert two.sql("SELECT count(*) FROM test.t") == "1"


@on_both
def test_reader_with_a_lock_does_not_hold_up_a_promotion(w):
    one, _, two, agent = w.pair()
    two.lock("LOCK TABLES test.t READ")
    reader = w.clients[-1]
    one.sql("INSERT INTO test.t VALUES (1)")
    agent.wait_status(healthy=True,
                      reason="its SQL thread makes no progress: a client may be holding a lock")
    agent.hold(2)
    agent.run("promote", 2)
    reader.wait(LIMIT)
    assert two.sql("SELECT count(*) FROM test.t") == "1"


@on_both
def test_backup_does_not_hold_up_a_promotion(w):
    """Its locks are in the way even if nothing is left to apply, and it may use the agent's account."""
    one, _, two, agent = w.pair()
    two.lock("LOCK INSTANCE FOR BACKUP" if w.is_mysql else "BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT", "mysql")
    kill(one)
    assert promote(two) == 0
    agent.wait_status(role="primary", writable=True)


@on_both
def test_dump_does_not_hold_up_a_promotion(w):
    one, _, two, _ = w.pair()
    two.lock("FLUSH TABLES WITH READ LOCK")
    kill(one)
    assert promote(two) == 0


@on_both
def test_lock_of_the_agents_account_does_not_hold_up_the_applier(w):
    one, _, two, _ = w.pair()
    two.lock("LOCK TABLES test.t READ", "mysql")
    one.sql("INSERT INTO test.t VALUES (1)")
    wait_received(one, two)
    kill(one)
    assert promote(two) == 1


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_standby_with_a_filter_cannot_take_over(w):
    _, _, two, agent = w.pair()
    change = ("CHANGE REPLICATION FILTER replicate_ignore_db = (%s)" if w.is_mysql else
              "SET GLOBAL replicate_ignore_db = '%s'")
    two.sql("STOP REPLICA; %s; START REPLICA" % (change % "test"))
    agent.wait_status(healthy=False, streaming=True,
                      reason="Replicate_Ignore_DB filters out some of the master's data: "
                             "remove it, then run failoverctl clone")
    wait_for("the mark", lambda: is_marked(two))
    two.sql("STOP REPLICA; %s; START REPLICA" % (change % ""))
    wait_reason(agent, HAS_FILTERED, healthy=False)


@on_both
def test_standby_that_has_filtered_is_unhealthy_until_it_is_cloned(w):
    one, _, two, agent = w.pair()
    change = ("CHANGE REPLICATION FILTER replicate_ignore_db = (%s)" if w.is_mysql else
              "SET GLOBAL replicate_ignore_db = '%s'")
    two.sql("STOP REPLICA; %s; START REPLICA" % (change % "test"))
    wait_for("the mark", lambda: is_marked(two))
    insert(one, 1)
    w.caught_up(one, two)
    kill(two)
    agent = two.start_agent()
    agent.wait_status(state="crashed")
    agent.run("rejoin", 1, primary=one.member())
    wait_reason(agent, HAS_FILTERED, healthy=False)
    agent.run("clone", 1, primary=one.member())
    wait_for("its health", lambda: agent.status()["healthy"])
    assert numbers_in(two) == [1] and not is_marked(two)


@databases(long=["mariadb"])
def test_filtered_transaction_is_not_blamed_on_a_lock(w):
    one, _, two, agent = w.pair()
    two.sql("STOP REPLICA; SET GLOBAL replicate_wild_ignore_table = 'test.%'; START REPLICA")
    wait_for("the mark", lambda: is_marked(two))
    insert(one, 1)
    wait_for("the cause", lambda: "filter may have dropped" in agent.status()["proofs"]["replay"]["text"])


@databases(long=["mariadb"])
def test_frozen_standby_does_not_complain_of_the_old_master(w):
    one, _, two, agent = w.pair()
    kill(one)
    two.sql("STOP REPLICA; START REPLICA")
    wait_reason(agent, "Can't connect to", healthy=True)
    agent.run("freeze", 1)
    assert "Can't connect to" not in agent.status().get("reason", "")


@databases("mariadb")
def test_standby_that_ignores_its_masters_id_cannot_take_over(w):
    one, _, two, agent = w.pair()
    change = "STOP SLAVE; CHANGE MASTER TO ignore_server_ids = (%s); START SLAVE"
    two.sql(change % ("5, " + one.sql("SELECT @@server_id")))
    wait_reason(agent, "Replicate_Ignore_Server_Ids filters out", healthy=False)
    wait_for("the mark", lambda: is_marked(two))
    two.sql(change % "5")
    wait_reason(agent, HAS_FILTERED, healthy=False)


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_killed_standby_has_it_all(w):
    w.nodes[1].configure("relay_log_recovery = ON")  # as many guides advise
    one, _, two, agent = w.pair()
    break_applier(w, one, two)
    os.kill(two.server(), signal.SIGKILL)
    agent.wait_status(state="crashed")
    agent.run("start", 2)
    two.write_by_hand("DELETE FROM test.t WHERE id = 1")
    agent.hold(2)
    agent.run("promote", 2)
    assert two.sql("SELECT count(*) FROM test.t") == str(ROWS)


def crash_both_and_promote(w, applied, only_received):
    """MariaDB's own note of its applier's place is older than all of these rows."""
    one, _, two, agent = w.pair()
    one.sql("; ".join("INSERT INTO test.t VALUES (%d)" % number for number in range(applied)))
    w.caught_up(one, two)
    two.lock("LOCK TABLES test.t READ")
    for number in range(only_received):
        one.sql("INSERT INTO test.t VALUES (%d)" % (applied + number))
    wait_received(one, two)
    kill(one)
    os.kill(two.server(), signal.SIGKILL)
    agent.wait_status(state="crashed")
    agent.run("start", 2)
    assert promote(two) == applied + only_received


@on_both
def test_killed_standby_repeats_nothing(w):
    crash_both_and_promote(w, ROWS, 0)


@on_both
def test_killed_standby_goes_on_behind_what_it_has_applied(w):
    crash_both_and_promote(w, 300, ROWS)  # more events than are listed at a time


@databases("mariadb")
def test_killed_standby_with_a_parallel_applier_has_it_all(w):
    two = w.nodes[1]
    two.configure("slave_parallel_threads = 4\nslave_parallel_mode = conservative")
    crash_both_and_promote(w, ROWS, ROWS)
    assert two.sql("SELECT @@slave_parallel_threads") == "4"


@on_both
def test_delayed_standby_applies_all_for_its_promotion(w):
    one, _, two, _ = w.pair()
    change = "CHANGE REPLICATION SOURCE TO source_delay" if w.is_mysql else "CHANGE MASTER TO master_delay"
    two.sql("STOP REPLICA; %s = 3600; START REPLICA" % change)
    wait_for("the report of its delay", lambda: two.agent.status().get("delay_usec") == 3600 * 10 ** 6)
    one.sql("INSERT INTO test.t VALUES (1); INSERT INTO test.t VALUES (2)")
    wait_received(one, two)
    kill(one)
    assert promote(two) == 2


@on_both
def test_half_a_transaction_does_not_hold_up_a_promotion(w):
    """The master fails while it sends more than the network holds."""
    one, _, two, _ = w.pair()
    one.sql("CREATE TABLE test.large (id int PRIMARY KEY, b longblob); INSERT INTO test.t VALUES (1)")
    w.caught_up(one, two)
    os.kill(two.server(), signal.SIGSTOP)
    one.sql("INSERT INTO test.large VALUES " + ", ".join("(%d, repeat('x', 1e5))" % n for n in range(200)))
    wait_for("a full network", lambda: any(int(line.split()[1]) > 1e6 for line in subprocess.check_output(
        ["ss", "-Htn", "state", "established", "sport", str(one.port)]).splitlines()), poll=POLL)
    kill(one)
    os.kill(two.server(), signal.SIGCONT)
    two.agent.wait_status(streaming=False, state="running")
    assert promote(two) == 1 and two.sql("SELECT count(*) FROM test.large") == "0"


def leave_behind(w):
    """db3 has two rows that db-2 lacks, and the master is gone."""
    one, two, three = w.trio()
    two.agent.run("freeze", 1)
    one.sql("INSERT INTO test.t VALUES (1); INSERT INTO test.t VALUES (2)")
    w.caught_up(one, three)
    kill(one)
    three.agent.run("freeze", 2)
    return two, three


@on_both
def test_promotion_fetches_what_another_standby_has_more(w):
    two, three = leave_behind(w)
    assert promote(two) == 2 and has_told(two.agent, "fetching 2 transactions from db3")
    three.agent.run("follow", 2, primary=two.member())
    w.caught_up(two, three)


@on_both
def test_errant_transactions_are_not_fetched(w):
    two, three = leave_behind(w)
    three.write_by_hand("SET sql_log_bin = ON; INSERT INTO test.t VALUES (3)")
    assert promote(two) == 0


@on_both
def test_standby_that_hangs_does_not_hold_up_a_promotion(w):
    two, three = leave_behind(w)
    os.kill(three.server(), signal.SIGSTOP)
    assert promote(two) == 0


@on_both
def test_switchover_waits_for_the_applier_while_clients_are_served(w):
    one, a1, two, _ = w.pair()
    lock = two.lock("LOCK TABLES test.t READ")
    one.sql("INSERT INTO test.t VALUES (1)")
    number = a1.begin("checkpoint", 1, target=two.name)
    wait_for("the reason", lambda: has_told(a1, "is waiting for db-2 to apply"))
    one.sql("INSERT INTO test.t VALUES (2)")
    assert a1.all("done")[-1]["id"] < number
    two.sql("KILL " + lock)
    assert a1.done(number)["ok"]
    assert two.written() == one.written()


@databases("mariadb", long=["mysql"])
def test_switchover_keeps_waiting_for_a_target_that_falls_further_behind(w):
    """Clients would wait for all of its backlog. One lock holds up each round of the wait."""
    def wait_round(n):
        wait_for("round %d" % n, lambda: has_ended() or len(a1.logged("is waiting for db-2 to apply")) == n)
        assert not has_ended()

    def has_ended():
        return a1.all("done")[-1]["id"] == number

    one, a1, two, _ = w.pair()
    one.sql("CREATE TABLE test.u LIKE test.t; CREATE TABLE test.v LIKE test.t")
    w.caught_up(one, two)
    locks = [two.lock("LOCK TABLES test.%s READ" % table) for table in "tuv"]
    one.sql("INSERT INTO test.t VALUES (1)")
    began = now()
    number = a1.begin("checkpoint", 1, target=two.name)
    wait_round(1)
    one.sql("INSERT INTO test.u VALUES (1)")
    two.sql("KILL " + locks[0])
    wait_round(2)
    one.sql("INSERT INTO test.v VALUES (1)")
    longer = now() + max(now() - began, LAG_BEARABLE)
    wait_for("the lag to have grown", lambda: now() > longer)
    two.sql("KILL " + locks[1])
    wait_round(3)
    two.sql("KILL " + locks[2])
    assert a1.done(number)["ok"]
