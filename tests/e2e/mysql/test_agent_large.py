"""What a large, busy MariaDB or MySQL needs: a cheaper relay log, clones under load, and a safe shutdown."""
import os
import signal
from pathlib import Path

from expect import now, wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both, on_mariadb
from mysql.steps import insert, numbers_in
from mysql.test_agent_copy import sender_of

STRICT = {"id": 1, "number": 1, "standbys": ["db-2"]}
BACK = {"id": 2, "number": 1, "standbys": ["db1"]}


def fill(node, doublings):
    node.sql("CREATE TABLE test.wide (id int AUTO_INCREMENT PRIMARY KEY, s varchar(4000));"
             "INSERT INTO test.wide (s) VALUES (repeat('x', 4000));" +
             "INSERT INTO test.wide (s) SELECT s FROM test.wide;" * doublings)


@on_both
def test_a_promotion_opens_the_server_only_when_commits_wait(w):
    """The window would be too short for a client to hit, so the server's own log of statements is the witness."""
    one, a1, two, a2 = w.pair()
    log = Path(os.path.dirname(two.data), "statements")
    two.sql("SET GLOBAL general_log_file = '%s', GLOBAL general_log = ON" % log, user="root")
    a1.run("demote", 1, mode="fast", target=two.name)
    a1.let_go()
    a2.hold(2)
    a2.run("promote", 2, sync=BACK)
    side = "source" if w.is_mysql else "master"
    before = log.read_text(errors="replace").split("SET GLOBAL read_only = OFF")[0]
    assert before.split("SET GLOBAL rpl_semi_sync_%s_enabled = " % side)[-1].startswith("1")

    a2.wait_reports(3)
    assert all(status.get("awaits_commit") for status in a2.all("status") if status["writable"])
    a1.run("rejoin", 2, primary=two.member(), sync=BACK)
    wait_for("the first commit", lambda: not a2.status().get("awaits_commit"))


@on_both
def test_the_relay_log_is_synced_unless_the_operator_does_without(w):
    one, a1, two, a2 = w.pair()
    for agent in (a1, a2):
        agent.send({"type": "sync", "sync": STRICT})
    wait_for("the setting", lambda: two.sql("SELECT @@sync_relay_log") == "1", poll=POLL)
    assert not a2.status().get("forgetful")
    a2.send(two.hello(sync_relay_log=False))
    wait_for("the server's own setting", lambda: two.sql("SELECT @@sync_relay_log") == "10000", poll=POLL)
    a2.wait_status(forgetful=True)
    insert(one, 1)


@on_mariadb
def test_a_server_that_dies_during_its_shutdown_starts_again(w):
    """It has closed its binary log, and InnoDB has the last commit only as prepared."""
    one, a1, _ = w.primary()
    one.sql("SET GLOBAL innodb_flush_log_at_timeout = 2700", user="root")
    insert(one, 1)
    a1.kill()
    os.kill(one.server(), signal.SIGKILL)
    wait_for("its end", lambda: not one.server())
    with open(sorted(Path(one.data).glob("mysql-bin.0*"))[-1], "r+b") as log:
        log.seek(21)  # the flag that says that it is in use
        log.write(b"\0")
    a1 = one.start_agent()
    a1.hold(2)
    a1.run("promote", 2)
    assert has_told(a1, "died during its last shutdown") and numbers_in(one) == [1]


@on_both
def test_a_clone_keeps_to_its_rate_under_writes(w):
    rate = 8 << 20
    if not w.is_mysql:  # its default; the lab's 8 MB can wrap around while one table is sent
        w.nodes[0].configure("innodb_log_file_size = 96M")
    one, a1, _ = w.primary()
    a1.send(one.hello(clone_max_rate=rate))
    fill(one, 13)
    size = os.path.getsize(one.data + "/test/wide.ibd")
    one.sql("DELIMITER //\nCREATE PROCEDURE test.churn() LOOP"
            " UPDATE test.wide SET s = repeat(left(md5(rand()), 1), 4000) WHERE id < 10;"
            " DO sleep(0.02); END LOOP", user="root")
    one.client("CALL test.churn()")
    two = w.nodes[1]
    a2 = two.start_agent(clone_max_rate=rate)
    a1.run("slots", 1)
    began = now()
    a2.run("clone", 1, seconds=300, primary=one.member())
    assert now() - began > 0.8 * size / rate and has_told(a2, "copied (")
    w.caught_up(one, two)
    assert two.sql("SELECT count(*) FROM test.wide") == "8192"


@databases(long=["mariadb"])
def test_a_clone_that_the_redo_log_overtakes_says_so(w):
    one, a1, _ = w.primary()
    a1.send(one.hello(clone_max_rate=4 << 20))
    fill(one, 13)
    a2 = w.nodes[1].start_agent()
    a1.run("slots", 1)
    clone = a2.begin("clone", 1, seconds=300, primary=one.member())
    log = Path(one.state, "mariadb-backup.log")
    wait_for("the copy", lambda: log.exists() and "Streaming" in log.read_text())
    backup = sender_of(one)
    os.kill(backup, signal.SIGSTOP)
    one.sql("UPDATE test.wide SET s = repeat('!', 4000)")
    os.kill(backup, signal.SIGCONT)
    error = a2.done(clone)["error"]
    assert "innodb_log_file_size" in error, error


@on_both
def test_a_standby_that_is_not_waited_for_catches_up_without_syncs(w):
    one, a1, two, a2 = w.pair()
    a2.send({"type": "sync", "sync": STRICT})
    wait_for("the answer", lambda: a2.status().get("sync", {}).get("id") == 1)
    a2.send({"type": "sync", "sync": {**STRICT, "id": 2, "spare": True}})
    state = "SELECT @@sync_relay_log, @@rpl_semi_sync_%s_enabled" % ("replica" if w.is_mysql else "slave")
    wait_for("its time off", lambda: two.sql(state, ok=False) == "10000\t0", poll=POLL)
    for agent in (a1, a2):
        agent.send({"type": "sync", "sync": {**STRICT, "id": 3}})
    wait_for("the promise", lambda: a1.status().get("sync", {}).get("number") == 1)
    insert(one, 2)
    assert two.sql(state) == "1\t1"


@on_both
def test_dirty_pages_are_written_before_a_shutdown_and_the_settings_come_back(w):
    w.nodes[0].configure("innodb_buffer_pool_size = 256M\nloose_innodb_log_file_size = 512M\ninnodb_io_capacity = 123\n"
                         "loose_innodb_redo_log_capacity = 512M\nloose_innodb_idle_flush_pct = 0")
    one, a1, _ = w.primary()
    a1.send({"type": "sync"})
    settings = ("SELECT @@innodb_io_capacity, @@innodb_io_capacity_max, @@innodb_max_dirty_pages_pct,"
                " @@innodb_max_dirty_pages_pct_lwm")
    before = one.sql(settings)
    fill(one, 14)

    def dirty_mib():
        return int(one.sql("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_bytes_dirty'").split()[1]) >> 20

    assert dirty_mib() > 40
    a1.run("checkpoint", 1)
    assert dirty_mib() <= 32 and has_told(a1, "writing dirty pages")
    wait_for("the administrator's settings", lambda: one.sql(settings) == before, poll=POLL)
