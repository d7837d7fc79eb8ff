"""What goes on in a cluster without being a fault. Each is a context that begins once the burden is felt, and gives
the client whose work a planned change must spare, if there is one."""

import contextlib
import os
import shutil
import signal
import tempfile

import lab as postgres
import marialab
from expect import kill_pids, run, wait_for
from mysql.unknown_clients import Reader

POLL = 0.1
CLOSED = """table inet closed {
chain incoming { type filter hook input priority 0; iifname != "lo" tcp dport %d tcp flags & (syn | ack) == syn drop; }
}"""


@contextlib.contextmanager
def working(lab, master, statements):
    """It is felt when it sleeps. PostgreSQL's shutdown ends such work, which leaves its standby nothing to repeat."""
    question = ("SELECT count(*) FROM information_schema.processlist WHERE user = 'app' AND state = 'User sleep'"
                if lab.is_mysql_family() else "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    before = int(master.sql(question))
    client = lab.follow_program(lab.client, *lab.client_command(statements))
    wait_for("the work", lambda: int(master.sql(question)) > before or client.process.poll() is not None, poll=POLL)
    try:
        yield client if lab.is_mysql_family() else None
    finally:
        client.stop()


def long_statement(lab, master, standby, seconds):
    """Like an ALTER TABLE, it is logged as a statement, and takes the standby as long again."""
    if not lab.is_mysql_family():
        return working(lab, master, "UPDATE bulk SET n = n + 1 FROM pg_sleep(%f) WHERE id = 0" % seconds)
    return working(lab, master, "SET binlog_format = STATEMENT; UPDATE test.bulk SET n = n + 1 + 0 * sleep(%f)"
                   " WHERE id = 0" % seconds)


def large_transaction(lab, master, standby, seconds):
    return working(lab, master, "BEGIN; UPDATE %s SET n = n + 1 WHERE id > 0; SELECT %s(%f); COMMIT" % (
        lab.table("bulk"), "sleep" if lab.is_mysql_family() else "pg_sleep", seconds))


@contextlib.contextmanager
def stopped_receiver(lab, master):
    with tempfile.TemporaryDirectory(dir=lab.dir) as folder:
        shutil.chown(folder, master.user)
        receiver = lab.follow_program(
            lab.client, "setpriv", "--reuid", master.user, lab.bin + "/pg_receivewal", "--no-loop", "-D", folder,
            "-h", master.socket_dir, "-p", str(postgres.PORT))
        wait_for("the reader", lambda: os.listdir(folder), poll=POLL)
        kill_pids([receiver.process.pid], signal.SIGSTOP)
        try:
            yield
        finally:
            kill_pids([receiver.process.pid])
            receiver.stop()


@contextlib.contextmanager
def lagging_reader(lab, master, standby, seconds):
    """It is no member, and takes nothing from its socket."""
    with Reader(master, acknowledges=False, reads=False) if lab.is_mysql_family() else stopped_receiver(lab, master):
        for _ in range(4):
            lab.update_ballast()
        yield


@contextlib.contextmanager
def closed_port(lab, master, standby, seconds):
    """The standby goes on replicating, because it has opened that connection itself."""
    run(*standby.inside("nft", "-f", "-"), input=CLOSED % (marialab.PORT if lab.is_mysql_family() else postgres.PORT))
    try:
        yield
    finally:
        run(*standby.inside("nft", "delete", "table", "inet", "closed"))


ALL = [long_statement, large_transaction, lagging_reader, closed_port]
