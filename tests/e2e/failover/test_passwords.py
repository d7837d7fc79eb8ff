"""The replication password: it can be changed at leisure, and no log or command line ever has it."""

import contextlib
import re
import shutil
import threading
from pathlib import Path

import pytest

from expect import now, run, wait_for
from harness.selection import databases
from lab import SERVICE

OLD, NEW = "Old-pass-4711", "New-pass-0815"
LIMIT = 180
LOGS = "general_log = ON\ngeneral_log_file = {0}/general.log\nslow_query_log = ON\nlong_query_time = 0\n" \
       "slow_query_log_file = {0}/slow.log\nlog_slow_admin_statements = ON\n"
LOGGING = {
    "postgres": "log_statement = all\nlog_min_duration_statement = 0\nlog_connections = on\n"
                "log_replication_commands = on\nlog_min_messages = debug1\n",
    "mariadb": LOGS + "log_warnings = 9\nplugin_load_add = server_audit\nplugin_load_add = sql_errlog\n"
                      "loose_server_audit_logging = ON\nloose_server_audit_file_path = {0}/audit.log\n"
                      "loose_server_audit_file_rotations = 0\n",
    "mysql": LOGS + "log_raw = ON\nlog_error_verbosity = 3\nbinlog_rows_query_log_events = ON\n",
}
# Where it has to be: our files, and what a replica logs in with. MySQL keeps that in an InnoDB table.
KEEPERS = re.compile(r"passfile.*|master\.info|mysql\.ibd|undo_\d+|#ib_.*")


def set_password(node, password):
    path = Path(node.dir, "passfile.new")
    path.write_text(("*:*:*:failoverd:" if node.user == "postgres" else "") + password + "\n")
    path.chmod(0o600)
    shutil.chown(path, node.user)
    path.rename(path.with_suffix(""))


@pytest.fixture
def lab(build, database, lab_class, sandbox):
    """Not started yet."""
    class Lab(lab_class):
        def database(self, node):
            set_password(node, OLD)
            return super().database(node).replace("{\n", '{\n    passfile = "%s/passfile"\n' % node.dir, 1)

        def sow(self):
            is_sown = super().sow()
            if database == "postgres":
                with open(self.db1.data_dir + "/postgresql.conf", "a", encoding="ascii") as file:
                    file.write(LOGGING[database])
            return is_sown

    with Lab(build=build, profile="cloud") as made:
        for node in made.databases() if database != "postgres" else []:
            with open(node.dir + "/my.cnf", "a", encoding="ascii") as file:
                file.write(LOGGING[database].format(node.socket_dir))
        yield made


def having(paths, *words):
    found = set()
    for path in paths:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError):
            content = path.read_bytes() if path.is_file() else b""
            found |= {path for word in words if word.encode() in content}
    return found


@contextlib.contextmanager
def no_process_shows_a_password(lab):
    found, ending = set(), threading.Event()

    def watch():
        while not ending.wait(0.2):
            found.update(having((Path("/proc", str(pid), name) for node in lab.databases() for pid in node.pids()
                                 for name in ("cmdline", "environ")), OLD, NEW))

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield
    finally:
        ending.set()
        watcher.join()
    assert not found


def logs_in(node, server, password):
    if node.user == "postgres":
        command = [node.lab.bin + "/psql", "-XAtwc", "SELECT 42", "-U", "failoverd", "-d", "postgres"]
    else:
        command = ["mariadb", "--no-defaults", "--skip-ssl", "-NBe", "SELECT 42", "-u", "failoverd"]
    return run(*node.inside("env", "PGPASSWORD=" + password, "MYSQL_PWD=" + password, *command, "-h", server.address),
               check=False).strip() == "42"


def replicates(master, standby):
    question = "SELECT count(*) FROM " + ("ledger" if master.user == "postgres" else "test.ledger")
    n = int(master.sql(question))
    wait_for("a new row on the standby",
             lambda: (seen := standby.sql(question, check=False)).isdigit() and int(seen) > n, LIMIT, 0.5)


def reconnect(standby):
    standby.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_wal_receiver" if standby.user == "postgres"
                else "STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")


@databases(long=["postgres", "mariadb", "mysql"])
def test_change_waits_for_a_standby_that_is_away(lab):
    one, two = lab.start_pair().wait_whole()
    writer = lab.write_by_address(patience_msec=5000)
    two.die()
    set_password(one, NEW)
    wait_for("the warning", lambda: "waits until db2" in one.ctl("status", check=False), LIMIT, 0.5)
    two.boot()
    replicates(one, two)

    # The master has the old password now, and the standby the new one, also after a power failure.
    lab.wait_whole()
    one.ctl("switchover", SERVICE, timeout=LIMIT)
    replicates(two, one)
    one.die()
    one.boot()
    replicates(two, one)
    assert logs_in(one, two, OLD) and not logs_in(one, two, NEW)

    set_password(two, NEW)
    wait_for("the change", lambda: "changed the password" in two.log(), LIMIT, 0.5)
    reconnect(one)
    replicates(two, one)
    wait_for("the old password to be forgotten",
             lambda: not having(Path(lab.dir).glob("db*/lib/agents/*/passfile*"), OLD), LIMIT, 0.5)
    assert logs_in(one, two, NEW) and not logs_in(one, two, OLD)

    set_password(one, "a slip of the pen")
    reconnect(one)
    replicates(two, one)
    ended = now()
    wait_for("a write", lambda: writer.last_ack() > ended)
    assert not lab.missing(writer.acks())


@databases(long=["postgres", "mariadb", "mysql"])
def test_no_log_of_a_life_cycle_has_a_password(lab, database):
    with no_process_shows_a_password(lab):
        one, two = lab.start_pair().wait_whole()
        said = one.ctl("preflight", SERVICE, check=False)
        if database != "postgres":
            said += one.ctl("verify", SERVICE, timeout=LIMIT)
        for node in (one, two):
            set_password(node, NEW)
        wait_for("the change", lambda: "changed the password" in one.log(), LIMIT, 0.5)
        one.ctl("switchover", SERVICE, timeout=LIMIT)
        lab.wait_whole(LIMIT)
        two.die()
        wait_for("the failover", one.is_primary, LIMIT, 0.5)
        two.boot()
        lab.wait_whole(LIMIT)
    one.sql(one.ctl("grants", SERVICE))
    said += one.ctl("status", check=False) + one.ctl("history", SERVICE, "--audit")

    files = [path for path in Path(lab.dir).rglob("*") if not KEEPERS.fullmatch(path.name)]
    logs = {path.name for path in having((p for p in files if ".log" in p.name), "ALTER ROLE", "ALTER USER")}
    assert len(logs) >= {"postgres": 1, "mariadb": 3, "mysql": 2}[database], logs
    assert not having(files, OLD, NEW)
    assert OLD not in said and NEW not in said


@databases(long=["postgres"])
def test_removal_is_refused_during_a_change(lab):
    one, two = lab.start_pair().wait_whole()
    remove = "remove", SERVICE, "--yes"
    wait_for("the copy", Path(two.dir, "lib/agents", SERVICE, "passfile.accepted").exists, LIMIT, 0.5)
    set_password(two, NEW)
    wait_for("the warning", lambda: "has a new password" in one.ctl("status", check=False), LIMIT, 0.5)
    one.ctl(*remove)
    wait_for("the removal", lambda: "is removed" in two.ctl("status", check=False), LIMIT, 0.5)
    assert "refuses the new password" in two.ctl(*remove, check=False)
    set_password(two, OLD)
    two.ctl(*remove)
    reconnect(two)
    lab.write_by_address(patience_msec=5000)
    replicates(one, two)
