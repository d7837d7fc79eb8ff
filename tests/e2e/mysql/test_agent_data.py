"""A standby has its master's data, or is known not to."""

import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from agents import ask, missing
from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both, on_mariadb, on_mysql
from mysql.steps import (add_history, evidence_of, fail_over, insert, kill, numbers_in, switch_over, wait_reason,
                         warnings)

on_mariadb_long = databases(long=["mariadb"])


def give_keyrings(w):
    """Each server gets its own. MySQL finds the component by a file beside its program, so that is copied."""
    base = Path(w.bin).parent
    for node in w.nodes:
        home = Path(w.dir, node.name + "-mysql")
        (home / "bin").mkdir(parents=True)
        (home / "lib").symlink_to(base / "lib")
        shutil.copy(base / "bin/mysqld", home / "bin")
        subprocess.run(["cp", "-rs", base / "lib/plugin", home], check=True)
        (home / "bin/mysqld.my").write_text(json.dumps({"components": "file://component_keyring_file"}))
        (home / "plugin/component_keyring_file.cnf").write_text(
            json.dumps({"path": str(home / "keyring"), "read_only": False}))
        shutil.chown(home, node.user)
        node.bin = str(home / "bin")
        node.configure("basedir = %s\nplugin_dir = %s/plugin" % (base, home))


@databases("mysql")
def test_clone_that_would_leave_tables_empty_is_refused(w):
    one, a1, two, a2 = w.pair()
    a2.run("freeze", 1)  # so only the master can tell
    one.sql("CREATE TABLE test.old (n int) ENGINE = MyISAM; CREATE TABLE test.text (n int NOT NULL) ENGINE = CSV")
    error = a2.run("clone", 1, ok=False, primary=one.member())["error"]
    assert "test.old (MyISAM)" in error and "test.text (CSV)" in error, error
    assert ["test.old (MyISAM)" in text for text in missing(one)] == [True]
    wait_reason(a1, "no standby can be cloned", healthy=True)

    a2.run("rejoin", 1, primary=one.member())
    one.sql("REVOKE REFERENCES ON *.* FROM replicator@'127.0.0.1'")  # as earlier versions made the account
    w.caught_up(one, two)
    assert "test.old (MyISAM)" in a2.run("clone", 1, ok=False, primary=one.member())["error"]


@on_mariadb
def test_crash_with_a_table_without_transactions_takes_a_clone(w):
    """A clean end does not."""
    one, a1, two, a2 = w.pair()
    one.sql("CREATE TABLE test.old (n int) ENGINE = MyISAM; CREATE TABLE test.heap (n int) ENGINE = MEMORY")
    found = warnings(one)
    assert "MEMORY tables, and a standby is then cloned: test.heap;" in found, found
    one.sql("DROP TABLE test.heap")
    assert "test.old (MyISAM)" in found, found
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    assert not has_told(a2, "new copy")

    one.client("INSERT INTO test.old SELECT seq + sleep(600 * (seq = 3)) FROM test.seq_1_to_3")
    wait_for("half of the statement", lambda: "User sleep" in one.sql("SHOW PROCESSLIST"), poll=POLL)
    fail_over(one, a1, two, a2)
    a1.run("rejoin", 2, primary=two.member())
    assert has_told(a1, "a crash may have corrupted test.old (MyISAM): making a new copy")
    assert one.sql("SELECT count(*) FROM test.old") == "0"
    wait_reason(a2, "test.old (MyISAM)", healthy=True)


@on_mariadb
def test_write_into_a_new_clone_is_not_forgotten(w):
    """init_file writes before anybody else can, as a client with all privileges might."""
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two, script = w.nodes[1], os.path.join(w.dir, "init.sql")
    with open(script, "w", encoding="ascii") as file:
        file.write("INSERT INTO test.t VALUES (7);\n")
    two.configure("init_file = " + script)
    done = two.start_agent().run("clone", 1, ok=False, primary=one.member())
    assert done["diverged"] and "1 transactions here are not on db1" in done["error"], done


@on_mysql
def test_clone_keeps_settings_and_keys(w):
    one, _, two, a2 = w.pair()
    two.sql("SET PERSIST max_connections = 77; SET PERSIST_ONLY relay_log_recovery = ON")
    question = "SELECT @@max_connections, @@relay_log_recovery; SHOW STATUS LIKE 'Caching_sha2%public_key'"
    os.remove(two.data + "/private_key.pem")  # the seed's, which the master has too
    os.remove(two.data + "/public_key.pem")
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member())
    before = two.sql(question)
    a2.run("clone", 1, primary=one.member())
    assert before.startswith("77\t0\n") and two.sql(question) == before


@on_mysql
def test_encrypted_tables_are_cloned_between_servers_with_their_own_keyrings(w):
    give_keyrings(w)
    for node in w.nodes:
        node.configure("default_table_encryption = ON\nbinlog_encryption = ON\ninnodb_redo_log_encrypt = ON")
    one, a1, two, a2 = w.pair(copied=True)
    insert(one, 1)
    switch_over(one, two, 2)
    assert not has_told(a1, "new copy")
    fail_over(two, a2, one, a1, 2, epoch=3)
    assert "the binary log is encrypted" in a2.run("rejoin", 3, ok=False, primary=one.member())["error"]
    a2.run("clone", 3, primary=one.member())
    w.caught_up(one, two)
    assert numbers_in(two) == [1, 100]
    assert "ENCRYPTION='Y'" in two.sql("SHOW CREATE TABLE test.t")


@on_mysql
def test_preflight_warns_of_an_encrypted_log_with_own_commands(w):
    def warns(node, **config):
        return "binlog_encryption is on" in str(ask(node, "preflight", config=node.hello(**config)["config"]))

    give_keyrings(w)
    one, _, two, _ = w.pair()
    one.sql("SET GLOBAL binlog_encryption = ON")
    assert warns(one, start_command=["/bin/true"]) and warns(one, stop_command=["/bin/true"])
    assert not warns(one) and not warns(two, stop_command=["/bin/true"])


@on_mariadb_long
def test_preflight_warns_of_a_log_that_is_seldom_synced(w):
    one = w.nodes[0]
    assert "sync_binlog" not in str(ask(one, "preflight"))
    one.configure("sync_binlog = 1000")
    assert "sync_binlog = 1 is not in the option files" in str(ask(one, "preflight"))


@on_mariadb
def test_encrypted_log_reports_a_loss_only_if_there_may_be_one(w):
    keys = Path(w.dir, "keys")
    keys.write_text("1;%s\n" % ("5a" * 32))
    keys.chmod(0o644)
    for node in w.nodes:
        node.configure("plugin_load_add = file_key_management\nfile_key_management_filename = %s\n"
                       "encrypt_binlog = ON" % keys)
    one, a1, two, a2 = w.pair()
    insert(one, 1)
    w.caught_up(one, two)
    a2.run("clone", 1, primary=one.member())
    assert not a2.all("lost")
    fail_over(one, a1, two, a2, 2)
    a1.send(one.hello(rejoin="manual"))
    a1.run("rejoin", 2, ok=False, primary=two.member())
    a1.send(one.hello())
    assert 'or run "failoverctl clone test"' in a1.run("rejoin", 2, ok=False, primary=two.member())["error"]
    a1.run("clone", 2, primary=two.member())
    assert [(m["transactions"], m["incomplete"]) for m in a1.all("lost")] == [(0, "the binary log is encrypted")]


@on_both
def test_keys_in_the_data_directory_are_refused(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    two.sow()
    if w.is_mysql:
        Path(two.data, "mysqld.my").touch()
    else:
        two.configure("plugin_load_add = file_key_management\nfile_key_management_filename = %s/keys" % two.data)
    assert ["would lose the encryption keys" in text for text in missing(two)] == [True], missing(two)
    one.agent.run("slots", 1)
    assert "would lose the encryption keys" in two.start_agent().run(
        "clone", 1, ok=False, primary=one.member())["error"]


@databases("mysql")
def test_hundreds_of_uuids_hide_neither_errant_nor_missing_transactions(w):
    one, two, three = w.trio()
    add_history(one)
    w.caught_up(one, three)
    whole = one.agent.run("position", 1)["lsn"]
    three.write_by_hand("SET sql_log_bin = ON; INSERT INTO test.t VALUES (9)")
    wait_reason(three.agent, "has 1 transaction that the master does not have", healthy=True)
    three.agent.wait_status(streaming=False, lsn=whole)
    three.agent.run("rejoin", 1, primary=one.member())
    three.agent.wait_status(streaming=True, lsn=whole)

    w.caught_up(one, two)
    two.agent.run("freeze", 1)
    insert(one, 1)
    w.caught_up(one, three)
    kill(one)
    three.agent.run("freeze", 2)
    two.agent.hold(2)
    two.agent.run("promote", 2)
    assert has_told(two.agent, "fetching 1 transactions from db3") and numbers_in(two) == [1]


@on_mysql
def test_hundreds_of_uuids_are_counted_and_compared(w):
    one, a1, two, a2 = w.pair()
    before = a1.run("position", 1)["lsn"]
    add_history(one)
    assert a1.run("position", 1)["lsn"] == before + 300
    a2.wait_status(lsn=before + 300, replayed=before + 300)
    switch_over(one, two, 2)
    switch_over(two, one, 3)
    assert not has_told(a1, "new copy") and not has_told(a2, "new copy")

    a2.run("freeze", 3)
    insert(one, 1)
    os.kill(one.server(), signal.SIGKILL)
    a1.let_go()
    a1.wait_status(state="crashed")
    a2.hold(4)
    a2.run("promote", 4)
    a1.run("rejoin", 4, primary=two.member())
    assert has_told(a1, "1 transactions, 1 rows of `test`.`t`") and evidence_of(one) and numbers_in(one) == []


@on_mariadb_long
def test_master_that_crashed_with_such_a_table_may_go_on(w):
    one, a1, _ = w.primary()
    one.sql("CREATE TABLE test.old (n int) ENGINE = Aria")
    os.kill(one.server(), signal.SIGKILL)
    a1.wait_status(state="crashed")
    a1.run("restart", 1)
    assert has_told(a1, "a crash may have corrupted test.old (Aria); run: failoverctl verify test")
