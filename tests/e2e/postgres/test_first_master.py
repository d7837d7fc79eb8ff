"""The first master is made on the machine that has the data; on the other one, bootstrap refuses. Before and after,
preflight says what is missing."""

import os
import subprocess

import pytest

from expect import check, equal, run, wait_for
from lab import PORT, SERVICE, Lab
from pairlab import hold_fault, in_background, reported
from scripts.scriptlab import write

pytestmark = pytest.mark.needs("postgresql-common")


def as_postgres(node, *words):
    command = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", *words]
    return run(*node.inside(*command), cwd="/", timeout=60)


def make_database(lab, node):
    """As it is before anybody has heard of failoverd."""
    as_postgres(node, lab.bin + "/initdb", "-D", node.data_dir, "-A", "trust")
    as_postgres(node, lab.bin + "/pg_ctl", "-w", "-D", node.data_dir, "-l", node.data_dir + "/by-hand.log", "-o",
                "-p %d -k %s -c wal_log_hints=on" % (PORT, node.socket_dir), "start")


def make_used_database(lab, node):
    make_database(lab, node)
    node.sql("CREATE TABLE years AS SELECT generate_series(1, 500000) AS n")


def ctl(node, command, *words):
    """(how it ended, what it said)"""
    done = subprocess.run(node.inside(node.build + "/failoverctl", "-c", node.conf, command, SERVICE, *words),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=90, check=False)
    return done.returncode, done.stdout


def look_before(lab):
    for node, words in ((lab.db1, "has the required privileges here"), (lab.db2, "has no database yet"),
                        (lab.witness, "nothing to check")):
        status, said = ctl(node, "preflight")
        equal(status, 0, "the status of preflight on %s:\n%s" % (node.name, said))
        check(words in said, said)


def look_behind(lab):
    """Now it is known who the master is, and that the others need him."""
    status, said = ctl(lab.db2, "preflight")
    equal(status, 0, "the status of preflight on db2:\n" + said)
    check("can log in to db1 from here" in said, said)
    lab.db1.sql("ALTER ROLE failoverd NOLOGIN")
    status, said = ctl(lab.db2, "preflight")
    equal(status, 1, "the status without a login:\n" + said)
    check("missing  cannot connect to db1" in said and "failoverctl grants" in said, said)


@pytest.mark.long
def test_bootstrap_waits_for_the_position_of_a_database_that_was_just_found(sandbox, build):
    """Taken for 0, it would be far behind even an empty database."""
    with Lab(build, profile="cloud") as lab:
        for node in lab.databases():
            make_database(lab, node)
        os.rename(lab.db1.libexec + "/failoverd-postgres", lab.db1.libexec + "/real")
        write(lab.db1.libexec + "/failoverd-postgres",
              '#!/bin/sh\ncd "${0%/*}"\nuntil [ -e go ]; do sleep 0.05; done\nexec ./real\n')
        lab.start()
        wait_for("db1 to hear of db2", lambda: reported(lab.db1, lab.db2).get("lsn"), poll=0.1)
        order = in_background(lab.db1, "bootstrap", SERVICE, "--adopt", "--restart")
        hold_fault(1, until=order.poll)
        write(lab.db1.libexec + "/go", "")
        said, _ = order.communicate(timeout=90)
        equal(order.returncode, 0, said)


def test_first_master_is_made_where_the_data_is(sandbox, build):
    with Lab(build, profile="cloud") as lab:
        lab.start()
        make_used_database(lab, lab.db1)
        wait_for("db2 to hear of it", lambda: "running" in lab.db2.ctl("status", check=False), poll=0.1)
        look_before(lab)
        status, said = ctl(lab.db2, "bootstrap", "--initdb")
        equal(status, 4, "the status of the wrong bootstrap:\n" + said)
        check("the database on db1 has seen more writes" in said, said)
        equal(lab.db1.sql("SELECT count(*) FROM years"), "500000", "rows on db1")
        make_database(lab, lab.db2)
        wait_for("both to run", lambda: lab.db2.ctl("status", check=False).count("running") > 1, poll=0.2)
        status, said = ctl(lab.db1, "bootstrap", "--adopt", "--dry-run")
        check(status == 1 and "repeat with --restart" in said, said)
        equal(ctl(lab.db1, "bootstrap", "--adopt", "--restart", "--dry-run")[0], 0, "the dry run with --restart")
        status, said = ctl(lab.db1, "bootstrap", "--adopt", "--restart")
        equal(status, 0, "the status of the right one:\n" + said)
        equal(lab.db1.sql("SELECT count(*) FROM years"), "500000", "rows on db1")
        wait_for("the empty one to be closed", lambda: "stopped its unrelated" in lab.db2.log(), poll=0.1)
        equal(lab.db2.ctl_json("status")["services"][0]["two_masters"]["count"], 0, "second masters")
        look_behind(lab)
