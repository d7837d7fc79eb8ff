"""Servers whose administrator gives away no more rights than "failoverctl grants" prints, and what preflight says."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from agents import ask, missing
from expect import LIMIT, wait_for
from mysql.servers import POLL, on_both, on_mariadb, on_mysql
from mysql.steps import hardened


@on_both
@pytest.mark.per_version
def test_printed_rights_are_enough(w):
    """For all that an agent does: adopting, promoting, copies, following, freezing, switching over and back."""
    one, two = w.nodes
    with open(w.options, "a", encoding="ascii") as file:
        file.write("event_scheduler = ON\n")
    server = hardened(one)
    one.sql("CREATE DATABASE test; CREATE TABLE test.t (id int PRIMARY KEY);"
            "CREATE EVENT test.e ON SCHEDULE EVERY 1 DAY DO DELETE FROM test.t WHERE id < 0", user="root")
    assert any(re.search("mysql|account is missing", text) for text in missing(one)), missing(one)
    a1, a2 = one.start_agent(), two.start_agent()
    done = a1.run("bootstrap", 1, method="adopt", seconds=10, ok=False)
    assert re.search("Access denied|Plugin .* is not loaded", done["error"]), done
    assert "failoverctl grants test" in done["error"], done
    one.sql("\n".join(line["statement"] for line in ask(one, "grants")), user="root")
    assert not missing(one), missing(one)
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    a1.wait_status(state="running", role="primary", writable=True, healthy=True)
    one.sql("INSERT INTO test.t VALUES (1)", user="root")
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)
    wait_for("a heartbeat", lambda: a2.status()["proofs"]["receiver"]["state"] == "passed")
    # A standby gets it disabled.
    one.sql("CREATE EVENT test.later ON SCHEDULE EVERY 1 DAY DO DELETE FROM test.t WHERE id < 0", user="root")
    for epoch, (old, a, new, b) in ((2, (one, a1, two, a2)), (3, (two, a2, one, a1))):
        client = old.client("FLUSH TABLES WITH READ LOCK; SELECT sleep(600)")
        wait_for("the lock", lambda n=old: "sleep(600)" in n.sql("SHOW PROCESSLIST", user="root"), poll=POLL)
        a.run("checkpoint", epoch - 1)
        a.run("demote", epoch - 1, mode="fast", target=new.name)
        client.wait()
        a.let_go()
        b.run("freeze", epoch)
        b.hold(epoch)
        b.run("promote", epoch)
        new.sql("INSERT INTO test.t VALUES (%d)" % epoch, user="root")
        a.run("rejoin", epoch, primary=new.member())
        a.wait_status(state="running", role="standby", streaming=True)
        wait_for("the rows", lambda n=old, e=epoch: n.sql("SELECT count(*) FROM test.t", user="root") == str(e),
                 poll=POLL)
        for node, status in ((new, "ENABLED"), (old, "SLAVESIDE_DISABLED"))[:1 if w.is_mysql else 2]:
            wait_for("both events to be " + status, lambda n=node, s=status: s == n.sql(
                "SELECT group_concat(DISTINCT status) FROM information_schema.events WHERE event_schema = 'test'",
                user="root"), poll=POLL)
        wait_for("the scheduler", lambda n=new: n.sql("SELECT @@event_scheduler", user="root") == "ON", poll=POLL)
    server.wait()
    warnings = [m["text"] for agent in (a1, a2) for m in agent.all("log") if m["level"] in ("warning", "error")]
    # On a slow machine, the commit probe has time to report the lock that is taken above.
    assert not [text for text in warnings if "holds a global read lock" not in text], warnings


@on_both
def test_preflight_finds_what_a_pair_lacks(w):
    """And changes nothing, on the master as well as on the standby."""
    assert not missing(w.nodes[0]), missing(w.nodes[0])
    one, a1, two, _ = w.pair()
    a1.kill()  # it would mend the accounts
    position = "SELECT @@" + ("gtid_executed" if w.is_mysql else "gtid_binlog_state")
    written = one.sql(position)
    for node in w.nodes:
        found = ask(node, "preflight", primary=one.member())
        assert not [line for line in found if line["verdict"] == "missing"], found
        for member in w.nodes:
            assert any("log in to %s from here" % member.name in line["text"] for line in found), found
    assert one.sql(position) == written
    # On loopback, all come from the same address.
    one.sql("REVOKE REPLICATION SLAVE ON *.* FROM 'replicator'@'%s'" % one.address)
    w.caught_up(one, two)
    found = missing(two, primary=one.member())
    assert found == ["replicator lacks privileges on %s: REPLICATION SLAVE" % node.name for node in w.nodes], found
    with open(w.passfile, "w", encoding="ascii") as file:
        file.write("another\n")
    found = missing(two, primary=one.member())
    assert len(found) == 1 and "cannot connect to db1: Access denied" in found[0], found  # the other is no master
    found = ask(two, "preflight", primary=one.member())
    assert sum("failoverctl grants test" in str(line) for line in found) == 1, found


@on_both
@pytest.mark.per_version
def test_preflight_finds_filters(w):
    """A standby counts what they leave out among what it has. Those of channels with a name are not ours."""
    one, _, two, _ = w.pair()
    one.configure("replicate_do_db = other:shop" if w.is_mysql else "other.replicate_do_db = shop")
    assert not missing(one), missing(one)
    one.configure("binlog-ignore-db = shop")
    assert [text.split()[0] for text in missing(one)] == ["binlog_ignore_db"], missing(one)
    two.sql("STOP REPLICA SQL_THREAD; " + ("CHANGE REPLICATION FILTER replicate_ignore_db = (test)" if w.is_mysql else
                                           "STOP REPLICA; SET GLOBAL replicate_ignore_db = 'test'"))
    assert ["filter Replicate_Ignore_DB" in text for text in missing(two)] == [True], missing(two)


@on_mariadb
def test_preflight_names_an_untested_version_and_options_that_cannot_work(w):
    """The program is the real one, but for the version that it prints."""
    def untested():
        return [line["text"] for line in ask(node, "preflight") if "untested" in line["text"]]

    node = w.nodes[0]
    assert not untested()
    for option in ("slave_skip_errors = all", "innodb_log_group_home_dir = /srv/redo"):
        node.configure(option)
        assert option.split()[0].replace("_", "-") in " ".join(missing(node)), missing(node)
    node.bin = w.dir
    program = Path(w.dir, "mariadbd")
    program.write_text('#!/bin/sh\n/usr/sbin/mariadbd "$@" | sed "s/ Ver [0-9.]*/ Ver 99.1.2/"\n')
    program.chmod(0o755)
    assert untested() == ["MariaDB 99.1 is untested: failoverd is tested up to 11.8"]


@on_mysql
@pytest.mark.per_version
def test_preflight_refuses_a_character_set_with_which_mysql_cannot_start_again(w):
    node = w.nodes[0]
    node.configure("character_set_server = binary")
    has_tags = " Ver 8.0." not in subprocess.check_output([w.server_program, "--version"], text=True)
    assert [text.split()[0] for text in missing(node)] == ["character-set-server"] * has_tags


@on_both
def test_failoverctl_prints_findings_and_statements(w, build):
    """Without a daemon. On a witness there is nothing to check."""
    one, two = w.nodes
    conf = os.path.join(w.dir, "failoverd.conf")

    def ctl(name, *words):
        with open(conf, "w", encoding="ascii") as file:
            file.write("""node "%s" { data_dir = "%s"  run_dir = "%s"  libexec_dir = "%s" }
cluster "test" {
  member "db1" { address = "%s" }
  member "db-2" { address = "%s" }
  member "witness" { address = "127.0.0.3"  role = witness }
}
service "shop" {
  mysql { data_dir = "%s"  config_file = "%s"  socket = "%s"  port = %d  passfile = "%s"  copy_port = %d  %s
          rejoin = rewind }
}
""" % (name, w.dir, w.dir, w.dir, one.address, two.address, one.data, one.options, one.socket, one.port, w.passfile,
                one.copy_port, 'bin_dir = "%s"' % w.bin if w.is_mysql else ""))
        return subprocess.run([build + "/failoverctl", "-c", conf, *words], capture_output=True, text=True,
                              timeout=LIMIT)

    r = ctl("db1", "preflight", "shop")
    assert r.returncode == 0 and "ok " in r.stdout and "missing" not in r.stdout, r
    r = ctl("db1", "config", "check")
    assert "no rewind, so this means manual" in r.stdout + r.stderr, r
    os.remove(w.passfile)
    r = ctl("db1", "preflight", "shop", "-o", "json")
    found = json.loads(r.stdout)
    assert r.returncode == 1 and not found["ok"] and found["service"] == "shop", r
    assert [w.passfile in f["text"] for f in found["findings"] if f["verdict"] == "missing"] == [True], found
    r = ctl("db1", "grants", "shop")
    assert r.returncode == 1 and w.passfile in r.stderr and not r.stdout, r
    r = ctl("witness", "preflight", "shop")
    assert r.returncode == 0 and "nothing to check" in r.stdout, r
    assert ctl("witness", "grants", "shop").returncode == 4
    assert ctl("db1", "preflight", "other").returncode == 2
