"""The history reports exactly what a failover has lost. To cause a loss, the standby's replication is cut while all
members hear each other."""

import fcntl
import glob
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path

import pytest

from expect import LIMIT, equal, kill_pids, run, wait_for
from harness.selection import databases
from lab import SERVICE, Node
from observer import unused_numbers
from pairlab import firewall, in_background
from safety import predicts
from synclab import configure, wait_until_told

pytestmark = [pytest.mark.needs("nftables"), pytest.mark.asynchronous]


def is_postgres(node):
    return node.agent == "failoverd-postgres"


def ledger(node):
    return "postgres.public.ledger" if is_postgres(node) else "`test`.`ledger`"


def losses(node):
    return (node.ctl_json("lost") or {}).get("lost", [])


def refusal(node, *words):
    done = subprocess.run(node.inside(os.path.join(node.build, "failoverctl"), "-c", node.conf, *words),
                          capture_output=True, text=True, timeout=LIMIT, check=False)
    equal(done.returncode, 1)
    return done.stderr


def numbers(node):
    return set(node.sql("SELECT n FROM " + ledger(node)).split())


def fit_pair(lab):
    master, standby = lab.wait_whole()
    wait_for("a fit standby", lambda: "best candidate" in master.ctl("why-not", SERVICE, check=False), poll=0.1)
    return master, standby


def catch_up(master, standby):
    mark = -time.time_ns()
    master.sql("INSERT INTO %s (n) VALUES (%d)" % (ledger(master), mark))
    wait_for("the standby to have all", lambda: str(mark) in numbers(standby), poll=0.1)


@contextmanager
def losing(master, standby, fault=Node.die, repair=Node.boot):
    """What is written in the block is lost. Behind it, the dictionary has what the history says of that."""
    loss, before = {}, len(losses(master))
    firewall(standby, "input tcp sport %d drop" % (5432 if is_postgres(master) else 3306))
    yield loss
    fault(master)
    wait_for("a failover", standby.is_primary, poll=0.1)
    firewall(standby)
    repair(master)
    master.lab.wait_whole(180)
    told, = wait_for("the loss in the history", lambda: losses(master)[before:], poll=0.2)
    equal(told["node"], master.name)
    loss.update(told)


@pytest.mark.own_lab
@databases("postgres", long=["mariadb", "mysql"])
def test_switchover_loses_nothing(lab):
    fit_pair(lab)[0].ctl("switchover", SERVICE)
    assert "no lost transactions" in fit_pair(lab)[1].ctl("lost")


@databases("postgres", "mariadb", long=["mysql"])
def test_unique_values_are_counted_exactly(lab):
    """Several clients, so that transactions overlap at the fork."""
    master, standby = fit_pair(lab)
    began = time.time()
    writers = [lab.write_on(master, unused_numbers()) for _ in range(4)]
    wait_for("writes", lambda: all(w.acks() for w in writers))
    with losing(master, standby) as loss:
        enough = len(writers[0].acks()) + 50
        wait_for("more writes", lambda: len(writers[0].acks()) > enough)
        for writer in writers:
            writer.stop()
        sessions = ("pg_stat_activity WHERE usename" if is_postgres(master) else
                    "information_schema.processlist WHERE user")
        wait_for("the last commit", lambda: master.sql("SELECT count(*) FROM %s = 'app'" % sessions) == "0", poll=0.1)
        committed, ended = numbers(master), time.time()
    missing, details = len(committed - numbers(standby)), loss["details"]
    print("    %d values are missing; %s" % (missing, loss["text"]))
    equal((details["transactions"], details["tables"], details.get("incomplete")),
          (missing, {ledger(master): missing}, None))
    equal(len({t["id"] for t in loss["transactions"]}), missing)
    first, last = (datetime.fromisoformat(details[key]).timestamp() for key in ("first", "last"))
    assert int(began) <= first <= last <= ended, (began, details, ended)
    equal(master.ctl("lost", SERVICE).split(details["list"])[1].count(ledger(master) + " (1 row)"), missing)
    wait_for("all to know", lambda: loss["text"] in lab.witness.ctl("history"), poll=0.1)
    assert "as root on " + master.name in lab.witness.ctl("lost")
    reader = shlex.split(details["read_with"]) if is_postgres(master) else ["cat", details["evidence"]]
    evidence = run(*reader, check=False)
    assert all(t["id"] in evidence for t in loss["transactions"])
    script = master.ctl("lost", SERVICE, "--sql")
    equal(len(re.findall("^INSERT INTO .*ledger", script, re.MULTILINE)), missing)
    assert all(re.search(r"[( ]%s[,);]" % n, script) for n in committed - numbers(standby))
    assert "as root on " + master.name in refusal(lab.witness, "lost", SERVICE, "--sql")


@contextmanager
def held_up(path, user):
    """Whoever opens @path for writing waits until the block ends, because we have a lease on it."""
    path.parent.mkdir(exist_ok=True)
    path.touch()
    for made in (path.parent, path):
        shutil.chown(made, user)
    with path.open() as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # which is ignored, whereas SIGIO would end the test
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        yield lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) == fcntl.F_UNLCK


@databases("postgres", long=["mariadb", "mysql"])
def test_rows_that_are_still_being_saved_are_waited_for(lab):
    """A loss is told before its rows are saved."""
    master, standby = fit_pair(lab)
    catch_up(master, standby)
    master.ctl("lost", SERVICE, "--acknowledge")

    def repair(node):
        with held_up(Path(node.dir, "lib", "agents", SERVICE, "lost", ".new-sql"), node.user) as is_opening:
            node.boot()
            wait_for("the agent to begin with the rows", is_opening, 180, poll=0.1)
            command = in_background(node, "lost", SERVICE, "--sql")
            first = command.stdout.readline()
            assert "still being saved" in first, first
        script = command.communicate(timeout=LIMIT)[0]
        assert command.returncode == 0 and re.search(r"^INSERT INTO .*\b77\b", script, re.MULTILINE), script

    with losing(master, standby, repair=repair):
        master.sql("INSERT INTO %s (n) VALUES (77)" % ledger(master))


@databases(long=["postgres", "mariadb", "mysql"])
def test_loss_is_told_once(lab):
    """Though a new agent repeats it."""
    node, standby = fit_pair(lab)
    catch_up(node, standby)
    with losing(node, standby):
        node.sql("INSERT INTO %s (n) VALUES (4)" % ledger(node))
    fit_pair(lab)
    before = losses(node)
    node.die()
    node.boot()
    fit_pair(lab)
    equal(losses(node), before)


@databases("postgres")
def test_nothing_is_removed_before_it_is_acknowledged(lab):
    """The old master has more earlier losses than it keeps of acknowledged ones."""
    def lose(n):
        master, standby = fit_pair(lab)
        if master is not node:
            master.ctl("switchover", SERVICE)
            master, standby = fit_pair(lab)
        catch_up(master, standby)
        with losing(master, standby) as loss:
            master.sql("INSERT INTO ledger (n) VALUES (%d)" % n)
        return Path(loss["details"]["list"]).parent.parent

    node = fit_pair(lab)[0]
    state = lose(61)
    names = "lost/%020d_old.jsonl", "lost/%020d_old.sql", "evidence/%020d-old"
    earlier = [state / (name % n) for n in range(21) for name in names]
    for path in earlier:
        path.touch()
    lose(62)
    assert all(path.exists() for path in earlier)
    assert re.search(r"\(61[,)].*\(62[,)]", node.ctl("lost", SERVICE, "--sql"), re.DOTALL)
    node.ctl("lost", SERVICE, "--acknowledge")
    assert "INSERT" not in node.ctl("lost", SERVICE, "--sql")
    lose(63)
    assert not any(path.exists() for path in earlier[:3])
    equal(re.findall(r"\((6\d)[,)]", node.ctl("lost", SERVICE, "--sql")), ["63"])


@pytest.mark.spoils_lab
@databases("postgres")
def test_crash_of_the_server_loses_what_the_standby_lacks(lab):
    """Only if the end of the log cannot be fetched, as through this firewall, and the recovery is too slow."""
    master, standby = fit_pair(lab)
    configure(lab, ["recovery_timeout = 0s"])
    catch_up(master, standby)
    predicts(master, "server_crash", "takeover", "unreplicated")
    with losing(master, standby, lambda node: kill_pids([node.postmaster()]), lambda node: None):
        master.sql("INSERT INTO ledger (n) VALUES (5)")
    assert 5 not in numbers(standby)
    for command in "lost", "history":
        assert "1 transaction was LOST" in wait_until_told(standby, "1 transaction lost", command, SERVICE)


def tables_of(loss):
    return [{name: n for name, n in t["tables"].items() if "pg_catalog" not in name} for t in loss["transactions"]]


@databases(long=["postgres"])
def test_postgres_names_what_each_has_changed(lab):
    """Of a master that was cut off and has shut down."""
    master, standby = fit_pair(lab)
    master.sql("CREATE TABLE old (n int, t text); CREATE TABLE gone (n int); CREATE TABLE early (n int)")
    waiting = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    client = lab.follow_program(
        master.namespace, "psql", "-h", master.socket_dir, "postgres", "app", "-c",
        "INSERT INTO early VALUES (1), (2); DO 'BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN END'")
    wait_for("an open transaction", lambda: master.sql("SELECT pid " + waiting), poll=0.1)
    master.sql("SELECT pg_switch_wal()")
    catch_up(master, standby)
    master.sql("CHECKPOINT")

    def repair(node):
        standby.sql("CREATE TABLE other (n int)")
        node.heal()

    with losing(master, standby, Node.isolate, repair) as loss:
        master.sql("SELECT pg_cancel_backend(pid) " + waiting)
        client.process.wait(LIMIT)
        for statement in (
                'CREATE TABLE "Größe" AS SELECT 1 AS n',
                "COPY old (n) FROM PROGRAM 'seq 500'",
                "BEGIN; DELETE FROM old; ROLLBACK",
                "ANALYZE",
                "BEGIN; SAVEPOINT a; DELETE FROM old; ROLLBACK TO a; DELETE FROM old WHERE n < 4; COMMIT",
                "UPDATE old SET t = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 999) i) WHERE n = 9",
                "INSERT INTO gone VALUES (1)",
                "DROP TABLE gone"):
            master.sql(statement)
    expected = [("early", 2), ('"Größe"', 1), ("old", 500), ("old", 3), ("old", 1), ("gone", 1), ("gone", 0)]
    equal(tables_of(loss), [{"postgres.public." + name: n} for name, n in expected])
    assert "incomplete" not in loss["details"] and not os.path.exists(master.data_dir + ".old"), loss


@databases("postgres")
def test_postgres_counts_beside_files_in_reserve(lab):
    """New ones are all zeros. So many that the directory very likely begins with one."""
    master, standby = fit_pair(lab)
    catch_up(master, standby)

    def fault(node):
        node.die()
        for number in range(0x80, 0x100):
            path = os.path.join(node.data_dir, "pg_wal", "%016X%08X" % (1 << 32, number))
            with open(path, "wb") as file:
                file.truncate(16 << 20)
            shutil.chown(path, node.user)

    with losing(master, standby, fault) as loss:
        master.sql("INSERT INTO ledger (n) VALUES (3)")
    equal((loss["details"]["transactions"], loss["details"].get("incomplete")), (1, None))


@databases("postgres")
def test_postgres_says_when_wal_is_missing(lab):
    """Not all rows can be kept then, so the old master waits for an operator."""
    master, standby = fit_pair(lab)
    catch_up(master, standby)

    def fault(node):
        node.die()
        os.remove(os.path.join(node.data_dir, "pg_wal", segment))

    def repair(node):
        node.boot()
        wait_for("advice", lambda: 'or run "failoverctl clone' in standby.ctl("status", check=False), poll=0.2)
        assert "not all lost rows" in refusal(node, "lost", SERVICE, "--sql")
        equal({"1", "2"} - numbers(node), set())
        wait_for("a clone", lambda: node.ctl("clone", SERVICE, check=False) and node.streams(), 120, poll=0.2)
        assert glob.glob(node.data_dir + ".old*")

    with losing(master, standby, fault, repair) as loss:
        master.sql("INSERT INTO ledger (n) VALUES (1)")
        segment = master.sql("SELECT pg_walfile_name(pg_switch_wal())")
        master.sql("INSERT INTO ledger (n) VALUES (2)")
        master.sql("CHECKPOINT")
    assert loss["text"].startswith("1 transaction lost (not exact: some of the WAL is gone)"), loss


@databases(long=["mariadb", "mysql"])
def test_mysql_names_what_each_has_changed(lab):
    master, standby = fit_pair(lab)
    catch_up(master, standby)
    with losing(master, standby, Node.isolate, Node.heal) as loss:
        master.sql("USE test; CREATE TABLE new (n INT PRIMARY KEY); INSERT INTO new VALUES (1), (2), (3);"
                   " BEGIN; DELETE FROM new; ROLLBACK;"
                   " BEGIN; DELETE FROM new WHERE n < 3; INSERT INTO ledger (n) VALUES (1); COMMIT")
    equal(tables_of(loss), [{"(statements)": 0}, {"`test`.`new`": 3}, {"`test`.`new`": 2, ledger(master): 1}])
    assert "incomplete" not in loss["details"], loss
