"""The order of the agent's statements and syncs. A client can commit, or the power can fail, between any two."""

import re
from pathlib import Path

from expect import wait_for
from harness.selection import databases
from mysql.steps import evidence_of, fail_over, hold_log_reader, order, record_statements
from sequences import Syncs, check_order

STRICT = {"id": 1, "number": 1, "standbys": ["db1", "db-2"]}
OPEN = "SET GLOBAL read_only = OFF"


@databases("mariadb", "mysql")
def test_each_protection_is_in_force_before_a_commit_relies_on_it(w):
    _, _, two, agent = w.pair()
    statements = record_statements(two)
    order(agent, STRICT)
    check_order(statements(), "SET GLOBAL sync_relay_log = 1*", "SET GLOBAL rpl_semi_sync_*_enabled = 1")

    before = len(statements())
    agent.hold(2)
    agent.run("promote", 2, sync=STRICT)
    promotion = statements()[before:]
    enable = "SET GLOBAL rpl_semi_sync_%s_enabled = 1" % ("source" if w.is_mysql else "master")
    check_order(promotion, "STOP *IO_THREAD*", "RESET * ALL*", "REPLACE INTO *masterships*", enable, OPEN)
    for setting in "_timeout = " + "[0-9]" * 10, "_wait_point = AFTER_SYNC", "_wait_no_* = ON":
        check_order(promotion, "SET GLOBAL rpl_semi_sync_*%s*" % setting, enable)


@databases("mariadb", "mysql")
def test_a_demotion_stops_writes_and_then_ends_whole_sessions(w):
    """A client would come back to a writable server. If only its waiting commit is killed, it is told of success."""
    node, agent, _ = w.primary()
    session = node.lock("DO 0")
    change = ("CHANGE REPLICATION SOURCE TO source_host = '{address}', source_user = 'u', source_port = {port} "
              "FOR CHANNEL 'feed'" if w.is_mysql else
              "CHANGE MASTER 'feed' TO master_host = '{address}', master_user = 'u', master_port = {port}")
    node.sql(change.format(**w.nodes[1].member()) + "; START REPLICA FOR CHANNEL 'feed'")
    statements = record_statements(node)
    agent.run("demote", 1, mode="fast", target="db-2")
    check_order(statements(), "SET GLOBAL read_only = ON", "KILL *CONNECTION " + session)
    assert not [statement for statement in statements() if re.match("KILL.*QUERY", statement)]
    # A channel and a killed session can both still commit, so the last position is known only after their end.
    sent = "*state NOT LIKE*has sent all binlog*"
    check_order(statements(".*"), "SET GLOBAL " + w.read_only, "STOP *", sent, "FLUSH LOCAL ENGINE LOGS*")
    if not statements(".*ROLLING BACK"):  # asked when the wait has timed out, as on an overloaded machine
        check_order(statements(".*"), "STOP *", "SELECT count(*list WHERE command = 'Killed'", sent)


@databases("mariadb")
def test_a_standby_acknowledges_nothing_until_its_clone_is_on_disk(w):
    one, _, two, _ = w.pair()
    syncs = Syncs(two)
    agent = syncs.replace_agent()
    agent.wait_status(role="standby", streaming=True)
    statements = record_statements(two)
    agent.run("clone", 1, primary=one.member(), sync=STRICT)
    check_order(statements(), "STOP *IO_THREAD*")
    check_order(syncs.calls(), "syncfs *", "rename " + two.data)
    records = syncs.records()
    jobs = [pid for pid, call in records if call == "sync %s/master.info" % two.data]
    assert jobs, "master.info is not synced"
    assert [call for pid, call in records if pid == jobs[-1]][-1] == "sync " + two.data


@databases("mariadb")
def test_lost_transactions_are_on_disk_before_a_clone_replaces_them(w):
    one, a1, two, a2 = w.pair()
    fail_over(one, a1, two, a2, 1)
    syncs = Syncs(one)
    syncs.replace_agent().run("rejoin", 2, primary=two.member())
    for folder in one.state + "/evidence", one.state + "/lost":
        syncs.check_is_reachable(folder + "/0*", before="rename " + one.data)
        check_order(syncs.calls(), "sync %s/.new" % folder, "rename %s/0*" % folder)


@databases("mariadb")
def test_half_of_the_evidence_is_not_taken_for_all(w):
    one, a1, two, a2 = w.pair()
    fail_over(one, a1, two, a2, 4711)
    a1.kill()
    gate = hold_log_reader(one, "--verbose")
    one.start_agent().begin("rejoin", 2, primary=two.member())
    wait_for("the reader of the log", gate.exists)
    one.agent.run("demote", 2, mode="fast")
    gate.write_text("open", encoding="ascii")
    one.agent.run("rejoin", 2, primary=two.member())
    assert [loss["transactions"] for loss in one.agent.all("lost")] == [1]
    file, = evidence_of(one)
    assert b"@1=4711" in Path(file).read_bytes()
