"""What a planned change waits for while clients are served, and how --force ends those waits."""
import signal

import pytest

from expect import LIMIT, check, equal, kill_pids, wait_for
from failover.test_readers import server_log
from harness.labs import shared_lab
from lab import SERVICE, Lab
from pairlab import Journal, fit_pair, in_background, reported
from synclab import POLL

pytestmark = pytest.mark.needs("postgresql-common")

# It has written, and goes on until the test inserts the row that it looks for.
BATCH = """DO $$ BEGIN INSERT INTO ledger VALUES (-%d);
    WHILE NOT EXISTS (SELECT FROM ledger WHERE n = %d) LOOP PERFORM pg_sleep(0.05); END LOOP; END $$"""


@shared_lab
def lab(build):
    with Lab(build=build, profile="cloud") as made:
        yield made.start_pair()


def begin(lab, node, statement):
    """Returns a client whose @statement has come to its sleep, and the pid of its backend."""
    client = lab.follow_program(lab.client, lab.bin + "/psql", "-XAt",
                                "host=%s user=app dbname=postgres" % node.address, "-c", statement)
    return client, wait_for("the statement", lambda: node.sql(
        "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND usename = 'app'"), poll=POLL)


def wait_for_progress(primary, command, words):
    wait_for("the progress", lambda: command.poll() is not None or
             words in reported(primary, primary).get("progress", ""), poll=POLL)
    assert command.poll() is None, command.communicate()[0]


def assert_succeeds(command):
    said = command.communicate(timeout=LIMIT)[0]
    check(command.returncode == 0, said)


@pytest.mark.parametrize("verb, number", [("switchover", 1), pytest.param("restart", 2, marks=pytest.mark.long)])
def test_a_transaction_that_writes_is_followed_to_its_end(lab, verb, number):
    primary, _ = fit_pair(lab)
    client, pid = begin(lab, primary, BATCH % (number, number))
    command = in_background(primary, verb, SERVICE)
    wait_for_progress(primary, command, "process %s of app has been writing" % pid)
    primary.sql("INSERT INTO ledger VALUES (%d)" % number)
    assert_succeeds(command)
    equal(client.process.wait(LIMIT), 0, client.lines)
    equal(lab.wait_whole()[0].sql("SELECT count(*) FROM ledger WHERE n = -%d" % number), "1")


@pytest.mark.long
@pytest.mark.parametrize("words", [("switchover", SERVICE), ("restart", SERVICE), ("drain",)], ids=lambda w: w[0])
def test_force_does_not_wait_for_a_transaction(lab, words):
    primary, _ = fit_pair(lab)
    client, _ = begin(lab, primary, BATCH % (3, 3))
    primary.ctl(*words, "--force")
    check(client.process.wait(LIMIT) != 0, client.lines)


def test_a_short_backlog_is_waited_for_unless_a_promotion_would_end_the_standstill(lab):
    """A stopped process stands in for one record that takes long to replay."""
    primary, standby = fit_pair(lab)
    journal = Journal(primary)
    replay = int(standby.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
    kill_pids([replay], signal.SIGSTOP)
    command = in_background(primary, "drain")
    wait_for_progress(primary, command, "left to replay, after 2 s")
    assert "-> switching" not in journal.text()
    kill_pids([replay], signal.SIGCONT)
    assert_succeeds(command)


def hold_replay(lab, primary, standby, mib):
    """Returns the pid of a query that keeps @standby from replaying @mib."""
    standby.sql("ALTER SYSTEM SET max_standby_streaming_delay = -1")
    standby.sql("SELECT pg_reload_conf()")
    primary.sql("CREATE TABLE sales AS SELECT generate_series(1, 1000) n; GRANT SELECT ON sales TO app")
    wait_for("the table", lambda: standby.sql("SELECT count(*) FROM sales", check=False) == "1000", poll=POLL)
    _, pid = begin(lab, standby, "SELECT count(*) FROM sales; SELECT pg_sleep(1000)")
    primary.sql("DROP TABLE sales")
    primary.sql("SELECT count(pg_logical_emit_message(true, 'x', repeat('x', 1 << 20)))"
                " FROM generate_series(1, %d)" % mib)
    end = primary.sql("SELECT pg_current_wal_flush_lsn()")
    wait_for("the receiver", lambda: primary.sql(
        "SELECT '%s' >= '%s'::pg_lsn" % (reported(primary, standby)["lsn"], end)) == "t", poll=POLL)
    return pid


def test_the_query_that_holds_up_the_target_is_named_and_force_ends_it(lab):
    primary, standby = fit_pair(lab)
    pid = hold_replay(lab, primary, standby, 20)
    command = in_background(primary, "drain")
    wait_for_progress(primary, command, "a query holds it up (process %s of app)" % pid)
    primary.ctl("cancel", SERVICE)
    check("cancelled" in command.communicate(timeout=LIMIT)[0] and command.returncode == 1, "the drain went on")
    primary.sql("INSERT INTO ledger VALUES (4)")
    primary.ctl("switchover", SERVICE, "--force")
    equal(standby.sql("SELECT count(*) FROM ledger WHERE n = 4"), "1", "the last commit")


@pytest.mark.long
def test_a_short_backlog_behind_a_query_is_not_waited_for(lab):
    primary, standby = fit_pair(lab)
    hold_replay(lab, primary, standby, 1)
    seen = len(server_log(primary))
    primary.ctl("drain")
    assert standby.is_primary()
    checkpoints = [line for line in server_log(primary)[seen:] if "checkpoint starting: immediate" in line]
    assert len(checkpoints) < 16, "the standstill was taken for a reason to write again"
