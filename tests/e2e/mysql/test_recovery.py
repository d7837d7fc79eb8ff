"""What becomes of the data when servers of MariaDB or MySQL fail, lag or diverge."""

import re
import signal

import pytest

from expect import check, equal, kill_pids, now, run, wait_for
from lab import SERVICE
from mysql.pairs import POLL, acknowledged, whole_and_equal
from mysql.servers import on_both, on_mariadb
from observer import Observer, whole_again

WRITES = 20


def reconfigure(node, text):
    with open(node.conf, "w", encoding="ascii") as file:
        file.write(text)
    node.ctl("reload")


def wait_received(primary, standby):
    """Waits until the standby has received all that the primary has logged so far."""
    file, size = primary.sql("SHOW BINARY LOGS").splitlines()[-1].split()[:2]

    def received():
        status = run(*standby.client("SHOW REPLICA STATUS\\G"), "--column-names", cwd="/")
        found = re.search(r" (?:Master|Source)_Log_File: (.*)\n *Read_\w+_Log_Pos: (\d+)", status)
        return found[1], int(found[2])

    wait_for("the standby to receive the log", lambda: received() >= (file, int(size)), poll=POLL)


def wait_for_writes(observer):
    wait_for("writes through the address", lambda: len(observer.client.acks()) >= WRITES, poll=POLL)


@on_mariadb
def test_standby_that_somebody_has_written_to_does_not_take_over(lab):
    """An account with all privileges writes on it; with "rejoin = manual" it waits for the order to copy.
    On MySQL, super_read_only lets nobody write."""
    primary, standby = lab.wait_whole()
    reconfigure(standby, lab.configuration(standby).replace("mysql {", "mysql { rejoin = manual"))
    standby.sql("INSERT INTO test.ledger (n) VALUES (-1)")
    # As a rule the agent refuses. If the daemon is first, the reason may be "rejoining".
    said = primary.ctl("switchover", SERVICE, check=False)
    check(re.search("transaction|cannot take over|not streaming|unhealthy", said) and primary.is_primary(), said)
    primary.sql("INSERT INTO test.ledger (n) VALUES (-2)")

    def verdict():
        lines = primary.ctl("why-not", SERVICE, check=False).split("\n")
        return next((line for line in lines if line.startswith(standby.name) and "not eligible" in line), "")

    # Until its first attempt to rejoin has failed, the reason is "rejoining".
    wait_for("the reason", lambda: re.search("GTID|transaction", verdict()), poll=POLL)
    check("refused" in primary.ctl("switchover", SERVICE, check=False), "it was to take over all the same")
    standby.ctl("clone", SERVICE)
    reconfigure(standby, lab.configuration(standby))
    whole_and_equal(lab)
    equal(primary.sql("SELECT n FROM test.ledger WHERE n < 0"), "-2", "rows written by hand")
    primary.sql("DELETE FROM test.ledger WHERE n < 0")


@on_both
def test_what_is_received_is_applied_before_it_is_opened(lab):
    """The master's machine fails while the standby is behind with applying."""
    primary, standby = lab.wait_whole()
    lock = standby.lock_ledger()
    observer = Observer(lab)
    since = now()
    wait_for_writes(observer)
    acks = acknowledged(observer)
    wait_received(primary, standby)
    primary.die()
    wait_for("the end of the lease", lambda: lab.master() != primary.name, poll=POLL)
    lock.stop()
    wait_for("the other one to accept writes", standby.is_primary, poll=POLL)
    equal(lab.missing(acks), [], "writes that had been received")
    primary.boot()
    whole_again(lab, observer, since)
    whole_and_equal(lab)


@on_both
@pytest.mark.per_version
def test_old_master_with_transactions_of_its_own_comes_back(lab):
    """It was cut off before it could send them."""
    primary, standby = whole_and_equal(lab)
    primary.isolate()
    primary.sql("INSERT INTO test.ledger (n) VALUES (-3)", check=False)
    wait_for("the other one to be master", lambda: lab.master() == standby.name, poll=POLL)
    primary.heal()
    after, _ = whole_and_equal(lab)
    check(after is standby, "the master has moved again")
    equal(after.sql("SELECT count(*) FROM test.ledger WHERE n = -3"), "0", "the transaction that nobody else had")


@on_both
def test_everything_is_killed_and_starts_again(lab):
    """In this order and the other."""
    for order in (lab.databases(), lab.databases()[::-1]):
        primary, standby = lab.wait_whole()
        observer = Observer(lab)
        wait_for_writes(observer)
        acks = acknowledged(observer)
        observer.stop()
        wait_received(primary, standby)
        for node in order:
            kill_pids(node.database_pids(), signal.SIGKILL)
        whole_and_equal(lab)
        equal(lab.missing(acks), [], "acknowledged writes that are missing")
