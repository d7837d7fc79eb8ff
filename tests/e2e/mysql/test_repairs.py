"""A standby whose repair does not last."""

from databases import lab_class  # noqa: F401
from expect import equal, wait_for
from harness.selection import databases
from mysql.pairs import POLL


@databases(long=["mariadb"])
def test_status_reports_a_repair_that_does_not_last(build, lab_class, sandbox):  # noqa: F811
    def count(words):
        return lab.db2.log().count(words)

    def break_standby(number):
        lab.db2.write_by_force("SET sql_log_bin = OFF; INSERT INTO test.ledger (n) VALUES (%d)" % number)
        lab.db1.sql("INSERT INTO test.ledger (n) VALUES (%d)" % number)

    with lab_class(build=build, profile="cloud") as lab:
        lab.start_pair()
        for number in (1, 2):
            before = count("until you delete it")
            break_standby(number)
            wait_for("the clone", lambda: count("until you delete it") > before, 90, POLL)
            lab.wait_whole()
        break_standby(3)
        wait_for("the problem", lambda: "rejoin_fails" in lab.db1.ctl("-o", "json", "status", check=False)
                 and "keeps failing" in lab.db1.ctl("status", check=False), poll=POLL)
        equal(count("making a new copy"), 2, "the clones")
