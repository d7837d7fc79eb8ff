"""A server undoes the transactions that its master never got, or says why it cannot."""

import os
import random

import pytest

from agents import ask
from expect import wait_for
from mysql.servers import has_told, on_mariadb, on_mysql
from mysql.steps import evidence_of, fail_over, numbers_in

TABLES = """CREATE TABLE test.wide (id int PRIMARY KEY, n decimal(9, 2), words text, at datetime(3));
CREATE TABLE test.keyless (n int);
CREATE TRIGGER test.audit AFTER UPDATE ON test.wide FOR EACH ROW INSERT INTO test.keyless VALUES (old.id % 3);
INSERT INTO test.wide SELECT seq, seq / 7, repeat('a', seq), NULL FROM test.seq_1_to_500"""
SUMS = "CHECKSUM TABLE test.t, test.wide, test.keyless, failoverd.masterships"
CHANGES = ("UPDATE test.wide SET n = n + 1, at = now(3) WHERE id % 20 = {0}",
           "UPDATE test.wide SET id = id + 1 ORDER BY id DESC",
           "DELETE FROM test.wide WHERE id % 50 = {0}",
           "DELETE FROM test.keyless LIMIT {0}",
           "REPLACE INTO test.wide VALUES ({0}, NULL, repeat('b', 9000), now()), ({0}, 1, '', NULL)")


def random_transactions(seed, n):
    draw = random.Random(seed)
    return "".join("BEGIN; %s; COMMIT;" % ";".join(change.format(draw.randrange(1, 20))
                                                   for change in draw.choices(CHANGES, k=3)) for _ in range(n))


@on_mariadb
@pytest.mark.per_version
def test_flashback_spares_the_old_master_a_copy(w):
    """Over several files of the log, with the rights that are printed; and once more for an errant transaction."""
    one, a1, two, a2 = w.pair()
    one.sql(TABLES, user="root")
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql(random_transactions(1, 8) + "FLUSH BINARY LOGS;" + random_transactions(2, 8))
    hello = one.hello(rejoin="flashback")
    one.sql("SET sql_log_bin = OFF; DROP USER mysql@localhost;"
            + "".join(line["statement"] for line in ask(one, "grants", config=hello["config"])), user="root")
    fail_over(one, a1, two, a2, 2, 3)
    a1.send(hello)
    for n in (17, 1):
        a1.run("rejoin", 2, primary=two.member())
        two.sql(random_transactions(n, 2))
        w.caught_up(two, one)
        assert one.sql(SUMS, user="root") == two.sql(SUMS)
        assert has_told(a1, "has undone %d transactions" % n) and evidence_of(one)
        one.sql("INSERT INTO test.t VALUES (4)", user="root")


@on_mariadb
def test_what_cannot_be_undone_is_left_as_it_is(w):
    one, _, two, agent = w.pair()
    one.sql("CREATE TABLE test.child (id int, FOREIGN KEY (id) REFERENCES test.t (id) ON DELETE CASCADE);"
            "CREATE TABLE test.plain (id int PRIMARY KEY, n int); CREATE TABLE test.old (id int) ENGINE = MyISAM;"
            "INSERT INTO test.t VALUES (1); INSERT INTO test.child VALUES (1); INSERT INTO test.plain VALUES (1, 1)")
    w.caught_up(one, two)
    agent.send(two.hello(rejoin="flashback"))
    state = two.sql("SELECT @@gtid_binlog_state")
    for statement, why in (("DELETE FROM test.t", "test.t changes other rows by a foreign key"),
                           ("INSERT INTO test.old VALUES (1)", "test.old is no plain InnoDB table"),
                           ("SET binlog_row_image = MINIMAL; UPDATE test.plain SET n = 2", "was not FULL"),
                           ("SET binlog_format = STATEMENT; UPDATE test.plain SET n = 3", "more than row changes"),
                           ("TRUNCATE test.plain", "for example DDL")):
        two.sql("RESET MASTER; SET GLOBAL gtid_binlog_state = '%s'; %s" % (state, statement))
        done = agent.run("rejoin", 1, ok=False, primary=one.member())
        assert why in done["error"] and done["diverged"], done
        assert done["error"].startswith('it is waiting for "failoverctl clone test"'), done
    assert numbers_in(two) == []


@on_mariadb
def test_half_a_flashback_is_never_opened(w):
    """A row is not where the log has it. Only a copy helps then."""
    one, _, two, agent = w.pair()
    two.sql("INSERT INTO test.t VALUES (1); INSERT INTO test.t VALUES (2)")
    two.write_by_hand("UPDATE test.t SET id = 3 WHERE id = 1")
    agent.send(two.hello(rejoin="flashback"))
    agent.run("rejoin", 1, ok=False, primary=one.member())
    agent.hold(2)
    assert "a flashback on this node did not finish" in agent.run("promote", 2, ok=False)["error"]
    agent.run("demote", 2, mode="fast")
    agent.send(two.hello(rejoin="flashback,clone"))
    agent.run("rejoin", 2, primary=one.member())
    assert numbers_in(two) == []


@on_mysql
def test_mysql_has_no_flashback(w):
    one, _, two, agent = w.pair()
    two.write_by_hand("SET sql_log_bin = ON; INSERT INTO test.t VALUES (1)")
    agent.send(two.hello(rejoin="flashback"))
    assert "MySQL does not support flashback" in agent.run("rejoin", 1, ok=False, primary=one.member())["error"]


@on_mariadb
def test_flashback_outlasts_its_agent(w):
    one, a1, two, a2 = w.pair()
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO test.t SELECT seq FROM test.seq_100_to_30000", user="root")
    fail_over(one, a1, two, a2, 2, 3)
    a1.send(one.hello(rejoin="flashback"))
    a1.begin("rejoin", 2, primary=two.member())
    wait_for("the flashback", lambda: os.path.exists(one.data + "/failoverd.flashback") or has_told(a1, "has undone"),
             poll=0.001)
    a1.kill()
    one.start_agent(rejoin="flashback").run("rejoin", 2, primary=two.member())
    w.caught_up(two, one)
    assert one.sql("CHECKSUM TABLE test.t") == two.sql("CHECKSUM TABLE test.t")
