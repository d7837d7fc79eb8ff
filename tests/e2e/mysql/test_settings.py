"""The whole life of a pair under each combination of settings.py. SEED chooses other combinations."""

import os
import shutil
import signal

import pytest

from agents import ask, missing
from expect import wait_for
from mysql import settings
from mysql.servers import POLL, has_told
from mysql.steps import evidence_of, hardened, switch_over, verify
from pairwise import combinations

SEED = int(os.environ.get("SEED") or 1)
CLONE_SECONDS = 900  # a clone of MySQL initializes and starts a second server


def cases(database, own, *needs):
    for n, lines in enumerate(combinations([*settings.BOTH, *own, (settings.HARDENED,)], SEED)):
        tier = [] if (database, n) == ("mariadb", 0) else [pytest.mark.long]
        yield pytest.param(database, lines, id="%s-%d" % (database, n),
                           marks=[getattr(pytest.mark, database), pytest.mark.needs(*needs), *tier])


def configure(node, lines):
    folder = os.path.join(node.world.dir, node.name + "-files")
    os.mkdir(folder)
    shutil.chown(folder, node.user, node.user)
    with open(folder + "/keys", "w", encoding="ascii") as file:
        file.write("1;%s\n" % ("5a" * 32))
    os.chmod(folder + "/keys", 0o644)
    node.configure("\n".join(lines).format(dir=folder))


def administer(node, statements):
    return node.sql("SET autocommit = 1, completion_type = 0; " + statements, user="root")


def let_failoverd_in(node, is_hardened):
    if is_hardened:
        administer(node, "\n".join(line["statement"] for line in ask(node, "grants")) +
                   "GRANT SELECT, LOCK TABLES ON *.* TO replicator@'127.0.0.1'")  # for verify
    else:
        plugin = "auth_socket" if node.world.is_mysql else "unix_socket"
        if node.world.is_mysql:
            administer(node, "INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'")
        administer(node, "CREATE USER mysql@localhost IDENTIFIED WITH %s;"
                         "GRANT ALL ON *.* TO mysql@localhost WITH GRANT OPTION" % plugin)


def write(master, number):
    administer(master, "INSERT INTO test.t VALUES (%d, 'a'); UPDATE test.t SET s = concat(s, 'b')" % number)


@pytest.mark.parametrize("database, lines", [*cases("mariadb", settings.MARIADB, "mariadb-server", "mariadb-backup"),
                                             *cases("mysql", settings.MYSQL)])
def test_life_of_a_pair(w, lines):
    print("\n".join(lines))
    one, two = w.nodes
    for node in w.nodes:
        configure(node, lines)
    with open(w.passfile, "w", encoding="ascii") as file:
        file.write("It's 1 \\ \"secret\"\n")
    w.clients.append(hardened(one))
    administer(one, "CREATE DATABASE test; CREATE TABLE test.t (id int PRIMARY KEY, s text) ENGINE = InnoDB;"
                    "CREATE EVENT test.e ON SCHEDULE EVERY 1 DAY DO DELETE FROM test.t WHERE id < 0")
    let_failoverd_in(one, settings.HARDENED in lines)
    assert not missing(one)

    a1, a2 = one.start_agent(), two.start_agent()
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    a1.run("slots", 1)
    write(one, 1)
    a2.run("clone", 1, seconds=CLONE_SECONDS, primary=one.member())
    write(one, 2)

    switch_over(one, two, 2)
    write(two, 3)
    wait_for("the event", lambda: administer(two, "SELECT status FROM information_schema.events") == "ENABLED",
             poll=POLL)
    w.caught_up(two, one)
    assert not has_told(a1, "new copy")

    # The master crashes with a transaction that its standby has not received, and that may never be acknowledged.
    a1.run("freeze", 2)
    written = two.written()
    two.client("INSERT INTO test.t VALUES (4, 'lost'); COMMIT")
    wait_for("the transaction", lambda: two.written() != written or "semi-sync ACK" in two.sql("SHOW PROCESSLIST"),
             poll=POLL)
    os.kill(two.server(), signal.SIGKILL)
    a2.let_go()
    a2.wait_status(state="crashed")
    a1.hold(3)
    a1.run("promote", 3)
    write(one, 5)
    done = a2.done(a2.begin("rejoin", 3, seconds=CLONE_SECONDS, primary=one.member()), CLONE_SECONDS)
    if not done["ok"]:  # its rows cannot be saved, so it waits for an operator
        assert "the binary log is encrypted" in done["error"], done
        a2.run("clone", 3, seconds=CLONE_SECONDS, primary=one.member())
    write(one, 6)
    if has_told(a2, "new copy"):
        assert evidence_of(two)

    assert verify(one) == ["ok 5 of 5 tables are the same on db-2 as on db1"]
    assert administer(two, "SELECT id FROM test.t ORDER BY id").split() == ["1", "2", "3", "5", "6"]
