"""The command verify finds each difference between a standby and its master, and invents none."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL
from mysql.steps import keep_writing, switch_over, verify, wait_reason

READERS = "SELECT count(*) FROM mysql.user WHERE user = 'failoverd_verify'"
DIGITS = "(SELECT 0 n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4)"
# 15,625 rows, so that the first chunk ends among rows with the same first column.
FILL = ("INSERT INTO test.`a ``b` SELECT concat('it''s ', a.n), unhex(concat('FF', b.n, c.n, d.n, 0)),"
        " 9007199254740993 + 5 * e.n + f.n, NULL FROM " + ", ".join(DIGITS + name for name in "abcdef"))


@databases(long=["mariadb", "mysql"])
@pytest.mark.per_version
def test_differences_are_found_while_clients_write(w):
    one, _, two, _ = w.pair()
    one.sql("CREATE TABLE test.`a ``b` (s varchar(9), b binary(3), n bigint, v text, PRIMARY KEY (s, b, n));" + FILL +
            "; CREATE TABLE test.twice (n int) ENGINE = MyISAM; CREATE TABLE test.narrow (n int);"
            "CREATE TABLE test.gone (n int)")
    writer = keep_writing(one)
    found = verify(one)
    one.sql("KILL " + writer)
    # On a slow machine, the busy table may not get compared.
    assert found[-1].endswith("of 9 tables are the same on db-2 as on db1") and "differs" not in str(found), found
    assert verify(one) == ["ok 9 of 9 tables are the same on db-2 as on db1"]

    two.write_by_hand("UPDATE test.`a ``b` SET v = '' ORDER BY s DESC, b DESC, n DESC LIMIT 1;"
                      "INSERT INTO test.twice VALUES (1), (1); INSERT INTO test.t VALUES (-1);"
                      "ALTER TABLE test.narrow ADD m int; SET NAMES utf8mb4; RENAME TABLE test.gone TO test.caf\u00e9")
    assert verify(one) == [
        "differs `test`.`a ``b` has different rows on db-2 than on db1",
        "differs `test`.`gone` is missing on db-2 but exists on db1",
        "differs `test`.`narrow` has different columns on db-2 than on db1",
        "differs `test`.`t` has different rows on db-2 than on db1",
        "differs `test`.`twice` has different rows on db-2 than on db1",
        "differs `test`.`caf\u00e9` exists on db-2 but not on db1",
        "warn 4 of 10 tables are the same on db-2 as on db1"]
    assert one.sql(READERS) == "0"

    assert verify(two, master=one) == ["run this on the master, db1"]
    two.sql("STOP REPLICA SQL_THREAD")
    assert verify(one) == ["warn db-2 was not compared: it is not replicating"]


@databases(long=["mariadb", "mysql"])
def test_status_warns_of_a_difference_until_verify_finds_none(w):
    """A switchover is refused meanwhile. The difference is in a digit that a FLOAT does not print."""
    one, a1, two, _ = w.pair()
    one.sql("CREATE TABLE test.f (x float); INSERT INTO test.f VALUES (1234567)")
    w.caught_up(one, two)
    two.write_by_hand("UPDATE test.f SET x = 1234568")
    assert verify(one)[0] == "differs `test`.`f` has different rows on db-2 than on db1"
    wait_reason(a1, "verify found different data on db-2 and db1", healthy=True)
    error = a1.run("checkpoint", 1, ok=False, target=two.name)["error"]
    assert error.startswith("refused: verify found different data on db-2"), error
    two.write_by_hand("UPDATE test.f SET x = 1234567")
    assert verify(one) == ["ok 7 of 7 tables are the same on db-2 as on db1"]
    wait_for("the end of the warning", lambda: "verify" not in a1.status()["reason"])
    a1.run("checkpoint", 1, target=two.name)


@databases(long=["mariadb"])
def test_no_warning_hides_a_difference(w):
    """Nor do tables hide accounts. The daemon shows 159 bytes of a reason."""
    one, a1, two, _ = w.pair()
    unstoppable = ("REVOKE GRANT OPTION ON *.* FROM mysql@localhost;"
                   "CREATE OR REPLACE USER app; GRANT ALL ON *.* TO app;")
    one.sql(unstoppable + "CREATE TABLE test.old (n int) ENGINE = MyISAM", user="root")
    wait_reason(a1, "test.old (MyISAM); run ALTER TABLE ... ENGINE = InnoDB on the master; privileged accounts",
                healthy=True)
    one.sql("GRANT GRANT OPTION ON *.* TO mysql@localhost", user="root")
    two.write_by_hand("INSERT INTO test.t VALUES (1)")
    assert verify(one)[0].startswith("differs")
    one.sql(unstoppable, user="root")
    with open(w.passfile, "w", encoding="ascii") as file:
        file.write("x" * 100 + "\n")  # too long, so the job that looks for hazards fails
    wait_reason(a1, "; verify found a difference; non-InnoDB tables; privileged accounts (see preflight)", healthy=True)
    reason = a1.status()["reason"]
    assert "password" in reason and len(reason) <= 159, reason
    codes = {finding["code"] for finding in a1.status()["findings"]}
    assert {"upkeep", "data_differs", "table_engines", "privileged_accounts"} <= codes


@databases(long=["mariadb"])
def test_difference_outlasts_a_change_of_master(w):
    one, two, three = w.trio()
    two.write_by_hand("INSERT INTO test.t VALUES (1)")
    assert verify(one)[0] == "differs `test`.`t` has different rows on db-2 than on db1"
    switch_over(one, three, 2)
    error = three.agent.run("checkpoint", 2, ok=False, target=two.name)["error"]
    assert error.startswith("refused: verify found different data on db-2"), error
    three.agent.run("checkpoint", 2, target=one.name)

    two.agent.run("rejoin", 2, primary=three.member())
    two.write_by_hand("DELETE FROM test.t")
    assert [line.split()[0] for line in verify(three)] == ["ok", "ok"]
    three.agent.run("checkpoint", 2, target=two.name)


@databases(long=["mariadb"])
def test_history_of_a_versioned_table_is_compared(w):
    one, _, two, _ = w.pair()
    one.sql("CREATE TABLE test.v (id int PRIMARY KEY, n int) WITH SYSTEM VERSIONING;"
            "INSERT INTO test.v VALUES (1, 1); UPDATE test.v SET n = 2")
    assert verify(one) == ["ok 6 of 6 tables are the same on db-2 as on db1"]
    two.write_by_hand("DELETE HISTORY FROM test.v")
    assert verify(one)[0] == "differs `test`.`v` has different rows on db-2 than on db1"


@databases(long=["mariadb"])
def test_run_that_loses_its_master_writes_nothing_and_leaves_no_account(w):
    """A switchover begins like this: it spares the agent's account, which MariaDB's read_only does not stop."""
    one, a1, two, _ = w.pair()
    lock = two.lock("LOCK TABLES test.t WRITE")
    with ThreadPoolExecutor() as pool:
        run = pool.submit(verify, one)
        wait_for("the reader", lambda: two.sql("SELECT id FROM information_schema.processlist"
                                               " WHERE user = 'failoverd_verify' AND state LIKE '%lock'"), poll=POLL)
        one.sql("SET GLOBAL read_only = ON")
        two.sql("KILL " + lock)
        assert "is left for the master's agent" in run.result()[-1]
    assert verify(one) == ["the server on db1 is read-only"]
    assert one.sql(READERS) != "0"

    a1.hold(2)
    a1.run("promote", 2)
    wait_for("the end of the account", lambda: two.sql(READERS) == "0", poll=POLL)
