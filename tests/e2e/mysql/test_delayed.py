"""A delayed standby beside a synchronous pair."""

import pytest

from databases import lab_class  # noqa: F401
from expect import equal, wait_for
from harness.selection import databases
from lab import SERVICE
from mysql.pairs import POLL


@pytest.mark.parametrize("is_rolled_forward", [False, True])
@databases(long=["mariadb"])
def test_standby_that_was_stopped_by_hand_does_not_block_a_failover(build, lab_class, sandbox,  # noqa: F811
                                                                    is_rolled_forward):
    """It also stays stopped. Rolling it forward makes MariaDB discard its relay log."""
    def wait_until_status_says(words):
        wait_for(words, lambda: words in lab.db2.ctl("status", check=False), poll=POLL)

    lab = lab_class(build=build, profile="cloud", extra="  replication = sync\n")
    delayed = lab.witness
    delayed.witness = False
    with lab:
        lab.start_pair()
        delayed.ctl("clone", SERVICE, timeout=240)
        delayed.sql("STOP SLAVE; CHANGE MASTER TO master_delay = 3600; START SLAVE")
        wait_until_status_says("delayed")
        wait_until_status_says("commits wait for db2")
        lab.db1.sql("INSERT INTO test.ledger (n) VALUES (1)")
        good = lab.db1.sql("SELECT @@gtid_binlog_pos")
        lab.db1.sql("DELETE FROM test.ledger; INSERT INTO test.ledger (n) VALUES (2)")
        delayed.sql("STOP SLAVE")
        wait_until_status_says("stopped by hand")
        if is_rolled_forward:
            delayed.sql("CHANGE MASTER TO master_delay = 0; START SLAVE UNTIL master_gtid_pos = '%s'" % good)
            wait_for("the row", lambda: delayed.sql("SELECT n FROM test.ledger") == "1", poll=POLL)

        lab.db1.die()
        wait_for("the failover", lab.db2.is_primary, poll=POLL)
        equal(lab.db2.sql("SELECT n FROM test.ledger"), "2", "the rows of the new master")
        lab.outlast_lease(delayed)
        equal(delayed.sql("SELECT n FROM test.ledger"), "1" if is_rolled_forward else "", "the rescued rows")
