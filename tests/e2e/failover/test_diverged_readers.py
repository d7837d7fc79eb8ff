"""A server that is known to have diverged serves no reader, whichever way a proxy finds it."""

import socket

import pytest

import marialab
from expect import LIMIT, check, equal, run, wait_for
from harness.selection import databases
from lab import SERVICE
from monitoring.incidents import get
from pairlab import firewall, fit_pair, is_fit
from waiters import inside

SHUNNED = "clients are cut off until the diverged database has rejoined"


def read_from_afar(lab, node, database):
    """The rows that only the old master had, as a proxy gets them; empty if it is refused."""
    if database == "postgres":
        command = (lab.bin + "/psql", "-XAt", "-h", node.address, "-U", "app", "postgres", "-c",
                   "SELECT count(*) FROM ledger WHERE n < 0")
    else:
        command = ("mariadb", "--no-defaults", "-h", node.address, "-u", "app", "-NBe",
                   "SELECT count(*) FROM test.ledger WHERE n < 0 AND @@read_only")
    said = run("ip", "netns", "exec", lab.client, *command, check=False).strip()
    return said if said.isdigit() else ""


def connect(lab, node):
    with inside(lab.client):
        return socket.create_connection((node.address, marialab.PORT), LIMIT)


def wait_shunned(lab, node):
    """MariaDB and MySQL go on running until the clone is ready."""
    wait_for("the gate", lambda: SHUNNED in node.log(), poll=0.1)
    wait_for("the server to answer its administrator",
             lambda: node.sql("SELECT count(*) FROM test.ledger WHERE n < 0", check=False) == "1", poll=0.1)
    equal(read_from_afar(lab, node, "mariadb"), "", "what a reader gets")
    for path in "/replica", "/read-only", "/async":
        check("has diverged" in get(node, path), get(node, path))


def wait_read_again(lab, node, database):
    def is_served():
        found = read_from_afar(lab, node, database)
        check(found != "1", "a reader got the diverged row")
        return found == "0"

    wait_for("readers to be served", is_served, 240, 0.05)
    wait_for("the health check", lambda: '"true"' in get(node, "/replica"), poll=0.1)


@databases(long=["mariadb"])
@pytest.mark.asynchronous
def test_old_master_serves_no_reader_while_it_is_cloned(build, lab_class, database, sandbox):
    with lab_class(build=build, profile="cloud") as lab:
        old, new = fit_pair(lab.start_pair())
        firewall(old, "output tcp sport 3306 drop")
        old.sql("INSERT INTO test.ledger (n) VALUES (-1)")
        old.die()
        wait_for("the failover", new.is_primary, poll=0.1)
        hold = lab.follow_program(new.namespace, *new.client("BACKUP STAGE START; SELECT sleep(600)"))
        wait_for("the lock that holds up a clone", lambda: "SELECT sleep" in new.sql("SHOW PROCESSLIST"), poll=0.1)
        firewall(old)
        old.boot()
        wait_for("the clone to begin", lambda: "making a new copy" in old.log(), poll=0.1)
        wait_shunned(lab, old)
        hold.stop()
        wait_read_again(lab, old, database)


def with_manual_rejoin(lab_class):
    class ManualLab(lab_class):
        def database(self, node):
            return super().database(node).replace("{", "{ rejoin = manual", 1)

    return ManualLab


def is_reset(connection):
    try:
        while connection.recv(4096):
            pass
    except ConnectionResetError:
        return True
    return False


@databases("mariadb", long=["mysql"])
def test_standby_that_was_written_to_loses_its_readers(build, lab_class, database, sandbox):
    with with_manual_rejoin(lab_class)(build=build, profile="cloud") as lab:
        _, standby = fit_pair(lab.start_pair())
        equal(read_from_afar(lab, standby, database), "0", "what a reader gets")
        standby.sql("SET GLOBAL connect_timeout = 600")
        with connect(lab, standby) as reader:
            standby.write_by_force("INSERT INTO test.ledger (n) VALUES (-1)")
            check(is_reset(reader), "the reader was not reset")
        wait_shunned(lab, standby)
        standby.ctl("clone", SERVICE, timeout=240)
        wait_read_again(lab, standby, database)


@databases(long=["postgres"])
@pytest.mark.asynchronous
def test_standby_that_was_ahead_of_the_new_master_serves_no_reader(build, lab_class, database, sandbox):
    class ThreeLab(with_manual_rejoin(lab_class)):
        def database(self, node):
            return ("  may_be_promoted = false\n" if node is self.db2 else "") + super().database(node)

    lab = ThreeLab(build=build, profile="cloud")
    chosen, ahead = lab.witness, lab.db2
    chosen.witness = False
    with lab:
        lab.start_pair()
        chosen.ctl("clone", SERVICE, timeout=240)
        wait_for("the third database", lambda: is_fit(lab.db1, chosen), poll=0.1)
        firewall(chosen, "input tcp sport 5432 drop")
        lab.db1.sql("INSERT INTO ledger (n) VALUES (-1)")
        wait_for("the row", lambda: read_from_afar(lab, ahead, database) == "1", poll=0.1)
        lab.db1.die()
        wait_for("the failover", chosen.is_primary, poll=0.1)
        firewall(chosen)
        wait_for("the gate", lambda: SHUNNED in ahead.log(), poll=0.1)
        equal(read_from_afar(lab, ahead, database), "", "what a reader gets")
        ahead.ctl("clone", SERVICE, "--force", timeout=240)
        wait_read_again(lab, ahead, database)
