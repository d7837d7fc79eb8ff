"""Under an order of synchronous replication no commit is acknowledged that no standby has, and none waits in vain."""

import itertools
import os
import signal
from pathlib import Path

import pytest

from agents import FOR_EVER, closed_at
from expect import LIMIT, kill_pids, wait_for
from harness.selection import databases
from mysql.servers import POLL, has_told, on_both, on_mariadb, on_mysql
from mysql.steps import insert, kill, numbers_in, order, wait_reason
from mysql.unknown_clients import Reader

STRICT = {"id": 1, "number": 1, "standbys": ["db-2"]}
UNKNOWN = 2**53 - 1  # the id that an agent reports until it knows the order


def block_commits(node, numbers, user="root"):
    """Clients whose commits wait."""
    clients = [node.client("INSERT INTO test.t VALUES (%d)" % n, user) for n in numbers]
    wait_reason(node.agent, "commits wait for a standby", healthy=True)
    return clients


def acknowledged(clients):
    return [n for n, client in enumerate(clients) if client.wait(LIMIT) == 0]


def jobs_of(node):
    """The processes of its agent's jobs."""
    children = Path("/proc/{0}/task/{0}/children".format(node.agent.process.pid)).read_text().split()
    return set(children) - {str(pid) for pid in node.processes()}


def is_semi_sync_on(node):
    return node.sql("SELECT @@rpl_semi_sync_%s_enabled" % ("source" if node.world.is_mysql else "master")) == "1"


def replace_agent(node):
    """The new agent gets neither a step nor an order, as when the engine is down."""
    node.agent.kill()
    return node.start_agent()


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_commits_wait_as_the_order_says(w):
    """At first the standby receives and does not acknowledge, as when an acknowledgement is lost."""
    one, a1, two, a2 = w.pair()
    order(a1, STRICT)
    clients = block_commits(one, range(5))
    assert all(client.poll() is None for client in clients)
    order(a2, STRICT)
    assert len(acknowledged(clients)) == 5
    one.sql("SET GLOBAL rpl_semi_sync_%s_enabled = OFF" % ("source" if w.is_mysql else "master"))
    wait_for("the escape", lambda: "was off" in a1.status()["sync"]["escape"])
    assert a1.status()["sync"]["number"] == 0
    a2.run("freeze", 1, sync=STRICT)
    clients = block_commits(one, [5])
    order(a1, {"id": 2, "number": 0})
    assert acknowledged(clients)


@on_both
def test_standby_that_begins_to_acknowledge_covers_what_it_has_already(w):
    """The master got the order first. The standby's agent is killed, so that no later run of its job can help."""
    one, a1, two, a2 = w.pair()
    order(a1, STRICT)
    clients = block_commits(one, [1])
    wait_for("the commit on the standby", lambda: numbers_in(two) == [1], poll=POLL)
    order(a2, STRICT)
    a2.kill()
    assert acknowledged(clients)


@databases(long=["mariadb"])
def test_repeated_acknowledgement_leaves_no_dump_thread_on_an_idle_master(w):
    """About every second one waits for the next acknowledgement, or for its client, whose timeout is 10 s."""
    dumps = "SELECT count(*) FROM information_schema.processlist WHERE command = 'Binlog Dump'"
    one, a1, two, a2 = w.pair()
    for n in range(1, 11):
        order(a2, {**STRICT, "id": 2 * n, "standbys": []})
        order(a1, {**STRICT, "id": 2 * n})
        client = one.client("INSERT INTO test.t VALUES (%d)" % n, "root")
        wait_for("the commit on the standby", lambda n=n: n in numbers_in(two), poll=POLL)
        a2.send({"type": "sync", "sync": {**STRICT, "id": 2 * n + 1}})
        assert acknowledged([client])
        wait_for("only the standby's dump thread", lambda: one.sql(dumps) == "1", 7, POLL)


@on_mysql
def test_commit_that_waits_is_no_errant_transaction_of_a_standby_that_has_it(w):
    """MySQL's master counts it as executed only when it is acknowledged."""
    one, a1, two, a2 = w.pair()
    before = a1.run("position", 1)["lsn"]
    order(a1, STRICT)
    block_commits(one, [1])
    a2.wait_status(replayed=before + 1)
    a2.run("rejoin", 1, primary=one.member())
    assert not has_told(a2, "new copy")
    a1.wait_status(lsn=before + 1, gtid=a2.status()["gtid"])


@on_mysql
@pytest.mark.per_version
def test_older_plugins_keep_the_order_through_a_failover(w):
    if not Path(w.bin, "../lib/plugin/semisync_master.so").exists():
        pytest.skip("MySQL 9 no longer has them")
    for node in w.nodes:
        node.configure("plugin_load_add = semisync_master.so;semisync_slave.so")
    one, a1, two, a2 = w.pair()
    assert one.sql("SELECT @@rpl_semi_sync_master_enabled") == "0"
    order(a1, STRICT)
    clients = block_commits(one, [1])
    order(a2, STRICT)
    assert acknowledged(clients)

    os.kill(one.server(), signal.SIGKILL)
    a1.let_go()
    a1.wait_status(state="crashed")
    back = {"id": 2, "number": 1, "standbys": ["db1"]}
    a2.hold(2)
    a2.run("promote", 2, sync=back)
    clients = block_commits(two, [2])
    a1.run("rejoin", 2, primary=two.member(), sync=back)
    assert acknowledged(clients)
    w.caught_up(two, one)
    assert numbers_in(one) == [1, 2]


@databases("mysql")
def test_repeated_acknowledgements_count_once_for_each_standby(w):
    def repeats():
        return int(one.sql("SELECT count(*) FROM mysql.general_log WHERE command_type = 'Binlog Dump'"))

    one, two, three = w.trio()
    both = {"id": 1, "number": 2, "standbys": [two.name, three.name]}
    one.sql("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = ON")
    order(two.agent, both)
    order(one.agent, both)
    clients = block_commits(one, [1])
    wait_for("two repeats by the first standby", lambda: repeats() >= 2, poll=POLL)
    assert clients[0].poll() is None
    order(three.agent, both)
    assert acknowledged(clients)


@databases(long=["mariadb", "mysql"])
def test_a_clients_commit_proves_acknowledgements_until_the_standby_reconnects(w):
    def proof():
        return a1.status()["proofs"]["commit"]

    def is_proved_while_idle():
        """A commit that comes before the first sample of a new link does not count."""
        if proof()["state"] == "unproved":
            one.sql("REPLACE INTO test.t VALUES (%d)" % next(numbers))
        return "have acknowledged" in proof()["text"]

    numbers = itertools.count(1)
    one, a1, two, a2 = w.pair()
    order(a2, STRICT)
    order(a1, STRICT)
    wait_for("no proof", lambda: proof()["state"] == "unproved")
    wait_for("a proof", is_proved_while_idle, poll=POLL)
    since = proof()["at"]
    wait_for("two more samples", lambda: proof()["at"] > since + 9000000, poll=POLL)
    assert proof()["state"] == "passed"
    two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
    wait_for("the end of the proof", lambda: proof()["state"] == "unproved")


@on_both
def test_job_from_before_the_order_does_not_undo_it(w):
    """Without an order, the master's periodic job turns semi-synchronous replication off if no standby uses it."""
    node, agent, _ = w.primary()
    server = node.server()
    os.kill(server, signal.SIGSTOP)  # so that the job cannot finish
    agent.send(node.hello())  # makes it due
    agent.wait_reports(3)
    early = jobs_of(node)
    kill_pids(early, signal.SIGSTOP)
    os.kill(server, signal.SIGCONT)
    order(agent, STRICT)
    kill_pids(early, signal.SIGCONT)
    wait_for("the end of those jobs", lambda: not early & jobs_of(node))
    assert is_semi_sync_on(node)


@on_both
def test_new_agent_lets_commits_wait_until_it_hears_that_there_is_no_order(w):
    node, agent, _ = w.primary()
    order(agent, STRICT)
    clients = block_commits(node, [1])
    agent = replace_agent(node)
    agent.hold(1)
    agent.wait_status(role="primary", writable=True)
    agent.wait_reports(3)  # each job that is due has started
    started = jobs_of(node)
    wait_for("the end of those jobs", lambda: not started & jobs_of(node))
    assert is_semi_sync_on(node) and clients[0].poll() is None
    assert agent.status()["sync"]["id"] == UNKNOWN

    agent.send({"type": "sync"})
    assert acknowledged(clients)
    wait_for("the answer", lambda: "sync" not in agent.status())


@on_both
def test_new_agent_kills_a_master_whose_hold_ends(w):
    """A commit may have begun to wait since the last health check, and a clean shutdown could acknowledge it."""
    node, agent, _ = w.primary()
    order(agent, STRICT)
    agent = replace_agent(node)
    agent.hold(1)
    agent.wait_status(role="primary", writable=True)
    agent.hold_once(1, 0, FOR_EVER * 1000)
    wait_for("the server's end", lambda: agent.status()["state"] in ("down", "crashed"))
    assert agent.status()["state"] == "crashed"


@on_mariadb
def test_new_agent_notices_a_discarded_relay_log(w):
    one, a1, two, a2 = w.pair()
    order(a1, STRICT)
    order(a2, STRICT)
    two.sql("STOP SLAVE SQL_THREAD")
    one.sql("INSERT INTO test.t VALUES (100)")
    a2 = replace_agent(two)
    wait_reason(a2, "its SQL thread is stopped", healthy=True)
    kill(one)
    two.sql("STOP SLAVE; START SLAVE")
    wait_reason(a2, "discarded", healthy=False)


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_acknowledged_commits_outlive_both_servers(w):
    """The new master waits from its first moment on, and its end acknowledges nothing."""
    one, a1, two, a2 = w.pair()
    order(a1, STRICT)
    order(a2, STRICT)
    two.lock("LOCK TABLES test.t READ")
    one.sql("INSERT INTO test.t VALUES (100)")
    kill(one)
    os.kill(two.server(), signal.SIGKILL)
    a2.wait_status(state="crashed")
    a2.run("rejoin", 1, ok=False, primary=one.member(), sync=STRICT)
    assert w.is_mysql or a2.status()["has_more"]
    a2.run("freeze", 2, sync=STRICT)
    wait_for("its whole position", lambda: "has_more" not in a2.status())
    a2.hold(2)
    a2.run("promote", 2, sync={"id": 2, "number": 1, "standbys": ["db1"]})
    clients = block_commits(two, range(8))
    assert two.sql("SELECT id FROM test.t") == "100"
    a2.let_go()
    closed_at(two)
    assert not acknowledged(clients)


@on_mariadb
def test_standby_that_discards_its_relay_log_is_not_opened(w):
    """MariaDB does so when both threads start."""
    one, a1, two, a2 = w.pair()
    order(a1, STRICT)
    order(a2, STRICT)
    two.sql("STOP SLAVE SQL_THREAD")
    one.sql("INSERT INTO test.t VALUES (100)")
    wait_reason(a2, "its SQL thread is stopped", healthy=True)
    position = a2.status()["lsn"]
    kill(one)
    two.sql("STOP SLAVE; START SLAVE")
    a2.hold(2)
    a2.run("promote", 2, ok=False, sync=STRICT)
    wait_reason(a2, "discarded", healthy=False)
    assert a2.status()["lsn"] == position, "it would vouch for one that lacks the commit"
    two.sql("STOP SLAVE; RESET SLAVE ALL")
    a2.wait_status(healthy=True)
    a2.run("promote", 2, sync=STRICT)


@on_mysql
def test_full_server_is_not_taken_for_a_wrong_password(w):
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    one.sql("FLUSH BINARY LOGS")
    log = one.sql("SHOW BINARY LOGS").splitlines()[-1].split()[0]
    for limit in range(8, 0, -1):  # at one of these, the job gets the last connection
        one.client("SET GLOBAL max_connections = %d" % limit).wait(LIMIT)
        a1.done(a1.begin("slots", 1))
    assert Path(one.data, log).read_bytes().count(b"ACCOUNT UNLOCK") == 0


@on_mysql
def test_accounts_are_not_changed_while_commits_would_wait(w):
    """The change would block all logins, including that of the standby for which it waits."""
    one, a1, two, a2 = w.pair()
    a2.run("freeze", 1)
    wait_for("no standby", lambda: one.sql("SHOW STATUS LIKE 'Rpl_semi_sync_%_clients'").split()[1:] in ([], ["0"]))
    order(a1, STRICT)
    one.sql("SET sql_log_bin = 0; ALTER USER replicator@'%s' ACCOUNT LOCK" % two.member()["address"])
    assert "until a synchronous standby" in a1.run("slots", 1, ok=False, sync=STRICT)["error"]
    a2.run("follow", 1, primary=one.member(), sync=STRICT)
    one.sql("INSERT INTO test.t VALUES (100)")
    a1.run("slots", 1, sync=STRICT)
    assert not one.sql("SELECT host FROM mysql.user WHERE user = 'replicator' AND account_locked = 'Y'")


@on_both
def test_new_address_gets_its_account_while_commits_wait(w):
    one, a1, two, a2 = w.pair()
    a2.run("freeze", 1)
    wait_for("no standby", lambda: one.sql("SHOW STATUS LIKE 'Rpl_semi_sync_%_clients'").split()[1:] in ([], ["0"]))
    order(a1, STRICT)
    client = one.client("INSERT INTO test.t VALUES (100)")
    wait_for("a commit that waits", lambda: "semi-sync ACK" in one.sql("SHOW PROCESSLIST"))
    account = "replicator@'%s'" % two.member()["address"]
    one.sql("SET sql_log_bin = 0; DROP USER " + account)
    a1.run("slots", 1, sync=STRICT)
    assert "REPLICATION" in one.sql("SHOW GRANTS FOR " + account) and client.poll() is None
    a2.run("follow", 1, primary=one.member(), sync=STRICT)
    assert client.wait(LIMIT) == 0
    a1.run("slots", 1, sync=STRICT)
    assert not list(Path(one.state).glob("unlogged-*"))


@on_both
def test_copy_is_made_while_commits_take_all_connections(w):
    w.nodes[0].configure("max_connections = 12")
    one, a1, two, a2 = w.pair()
    one.sql("CREATE USER games@localhost; GRANT INSERT ON test.* TO games@localhost")
    a2.run("freeze", 1)
    order(a1, STRICT)
    clients = block_commits(one, range(14), user="games")
    inode = os.stat(two.data).st_ino
    number = a2.begin("clone", 1, primary=one.member(), sync=STRICT)

    def is_copied():
        nonlocal number
        last = a2.all("done")[-1]
        if last["id"] == number and not last["ok"]:
            assert "Too many connections" in last["error"], last
            number = a2.begin("clone", 1, primary=one.member(), sync=STRICT)
        any_acknowledged = any(client.poll() == 0 for client in clients)
        assert not any_acknowledged or os.stat(two.data).st_ino != inode, "acknowledged without a standby"
        return last["id"] == number

    wait_for("the copy", is_copied, 240)
    a1.wait_logged("block its clone")
    assert not has_told(a1, "was killed"), "no client has heard of those commits"
    one.sql("INSERT INTO test.t VALUES (100)")
    w.caught_up(one, two)
    assert one.sql("CHECKSUM TABLE test.t") == two.sql("CHECKSUM TABLE test.t")
    wait_for("the usual limit", lambda: one.sql("SELECT @@max_connections") == "12", poll=POLL)


@databases(long=["mariadb"])
def test_clone_that_waits_for_its_own_request_is_not_killed_again_and_again(w):
    """Each further KILL QUERY could end a later statement of the clone."""
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    order(a1, STRICT)
    w.nodes[1].start_agent().run("clone", 1, primary=one.member(), sync=STRICT)
    a1.wait_logged("block its clone")
    assert int(one.sql("SHOW GLOBAL STATUS LIKE 'Com_kill'").split()[1]) < 20


@on_mariadb
def test_escapes_of_a_standby_and_of_the_past_are_reported(w):
    one, a1, two, a2 = w.pair()
    order(a2, STRICT)
    order(a1, STRICT)
    one.sql("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
    two.sql("SET GLOBAL sync_binlog = 0")
    wait_for("the standby's escape", lambda: "sync_binlog" in a2.status()["sync"]["escape"])
    wait_for("the master's escape", lambda: "was off" in a1.status()["sync"]["escape"])
    order(a1, {**STRICT, "id": STRICT["id"] + 1})  # makes it look again
    assert "was off" in a1.status()["sync"]["escape"]


def answer_after_a_look(agent, sync):
    """A new version of the order makes it look."""
    sync["id"] += 1
    order(agent, sync)
    return agent.status()["sync"]


@databases("mariadb", "mysql")
@pytest.mark.per_version
def test_only_an_unknown_client_that_acknowledges_ends_the_promise(w):
    """db3 does not acknowledge, so there are as many semi-synchronous replicas as members."""
    def is_acknowledging():
        return "ON" in two.sql("SHOW STATUS WHERE variable_name RLIKE 'semi_sync_(slave|replica)_status'")

    one, two, _ = w.trio()
    a1, sync = one.agent, dict(STRICT)
    one.sql(Reader.ACCOUNT)
    order(two.agent, STRICT)
    order(a1, STRICT)
    wait_for("the standby to acknowledge", is_acknowledging, poll=POLL)
    insert(one, 1)
    with Reader(one, acknowledges=False):
        assert answer_after_a_look(a1, sync)["number"] == 1
        os.kill(two.server(), signal.SIGSTOP)  # it cannot be asked, and its connection stays
        assert answer_after_a_look(a1, sync)["number"] == 1
        os.kill(two.server(), signal.SIGCONT)
        two.sql("STOP REPLICA IO_THREAD; START REPLICA IO_THREAD")
        insert(one, 2)
        before = answer_after_a_look(a1, sync)
        assert before["number"] == 1 and not has_told(a1, "not a member"), before

        with Reader(one, acknowledges=True):
            wait_for("the end of the promise", lambda: a1.status()["sync"]["number"] == 0)
            assert "reports@localhost is not a member" in a1.status()["sync"]["escape"]
            insert(one, 3)
        assert a1.status()["sync"]["number"] == 0
        wait_for("the promise", lambda: a1.status()["sync"]["number"] == 1)
        assert a1.status()["sync"] == {**before, "lsn": before["lsn"] + 1}


@on_mariadb
def test_commit_that_is_killed_while_it_waits_ends_the_promise(w):
    """MariaDB tells its client that it has committed."""
    node, agent, _ = w.primary()
    agent.run("slots", 1)
    order(agent, STRICT)
    clients = block_commits(node, [1])
    assert agent.status()["sync"]["number"] == 1
    node.sql("KILL QUERY " + node.sql(
        "SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%'"))
    assert acknowledged(clients)
    wait_for("the end of the promise", lambda: agent.status()["sync"]["number"] == 0)
    assert "was killed" in agent.status()["sync"]["escape"]
