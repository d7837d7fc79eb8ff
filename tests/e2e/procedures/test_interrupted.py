"""What operators do to a command of several steps: Ctrl-C, a closed terminal, a repetition, and "cancel"."""

import json
import signal
import subprocess
from pathlib import Path

import pytest

from expect import kill_pids, wait_for
from failover.test_cancelled_clone import partial_copies, set_option
from harness.selection import databases
from lab import PORT, SERVICE
from pairlab import Journal, reported
from procedures.commands import LIMIT, Command, acts_of, acts_since, hold, post, record_of, service_of, status_of
from procedures.situations import Pair, Recovered, Running
from synclab import get, wait_until_told

ADOPT = "bootstrap orders --adopt --restart"
CLONE, RESTART, RESTART_ALL, CANCEL = "clone orders", "restart orders", "restart orders --all", "cancel orders"
REFUSED = 4

pytestmark = pytest.mark.needs("curl", "postgresql-common")


def begins_with(situation_class):
    return lambda test: pytest.mark.parametrize("situation_class", [situation_class])(databases("postgres")(test))


def wait_for_state(node, state):
    wait_for("the procedure to be " + state, lambda: record_of(node).get("state") == state, poll=0.1)


def hold_the_shutdown(node):
    """Begins the adoption. Returns the command, and a process that keeps the server from ending until SIGCONT."""
    checkpointer = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    kill_pids([checkpointer], signal.SIGSTOP)
    command = Command(node, ADOPT)
    wait_for("the shutdown", lambda: "stopping" in Path(node.data_dir, "postmaster.pid").read_text())
    return command, checkpointer


@begins_with(Running)
def test_ctrl_c_while_the_adopted_database_shuts_down_and_the_same_command_at_once(situation):
    node = situation.begin(ADOPT)
    first, stopped = hold_the_shutdown(node)
    first.send(signal.SIGINT).expect(-signal.SIGINT, "goes on in the background", "run: failoverctl " + ADOPT,
                                     "It cannot be cancelled")
    again = Command(node, ADOPT).wait_to_say("joining")
    Command(situation.lab.db2, CANCEL).expect(REFUSED, ADOPT, "cannot be cancelled")
    assert post(node, "bootstrap?method=initdb")[0] == 409
    kill_pids([stopped], signal.SIGCONT)
    again.expect(0, "db1 is the master")
    Command(node, ADOPT).expect(REFUSED, "already done")
    assert acts_of(situation.lab) == [1, 0]
    situation.end()


@pytest.mark.long
@pytest.mark.parametrize("victim", ["nobody", "engine", "executor", "agent"])
@begins_with(Running)
def test_failoverd_ends_while_the_adopted_database_shuts_down(situation, victim):
    node = situation.begin(ADOPT)
    started = status_of(node)["started_ms"]
    first, stopped = hold_the_shutdown(node)
    first.send(signal.SIGINT).wait()
    n_orders = node.log().count("bootstrap begins")
    if victim == "nobody":
        node.stop()
        node.start()
    else:
        kill_pids(node.processes(victim))
    if victim != "agent":
        wait_for("the new member", lambda: status_of(node)["started_ms"] != started, poll=0.1)
    again = Command(node, ADOPT)
    wait_for("the second order", lambda: node.log().count("bootstrap begins") > n_orders or again.process.poll())
    kill_pids([stopped], signal.SIGCONT)
    again.expect(0, "db1 is the master")
    situation.end()


@begins_with(Running)
def test_no_database_is_adopted_while_patroni_manages_it(situation):
    node = situation.begin(ADOPT)
    session = subprocess.Popen(node.inside("runuser", "-u", "postgres", "--", "psql", "-Xq", "-h", node.socket_dir,
                                           "-p", str(PORT), "application_name='Patroni heartbeat'"),
                               stdin=subprocess.PIPE, cwd="/")
    wait_for("the session", lambda: node.sql("SELECT 1 FROM pg_stat_activity WHERE application_name ~ 'Patroni'"))
    server = node.postmaster()
    Command(node, ADOPT).expect(1, "Patroni still manages this server")
    assert node.postmaster() == server and not Path(node.data_dir, "failoverd.replication.conf").exists()
    session.communicate(timeout=LIMIT)
    Command(node, ADOPT).expect(0)
    situation.end()


@begins_with(Running)
def test_a_reboot_before_the_adoption_leaves_the_database_a_primary(situation):
    node = situation.begin(ADOPT)
    wait_for("the server to be seen", lambda: reported(node, node).get("database") == "running", poll=0.1)
    journal = Journal(node)
    kill_pids(node.processes("executor"), signal.SIGPWR)
    journal.wait("the database is shut down")
    journal.wait("the engine is ready")  # of the next failoverd
    situation.start(node)
    assert node.is_primary()
    Command(node, ADOPT).expect(0)
    situation.end()


@pytest.mark.long
@begins_with(Recovered)
def test_the_terminal_of_restore_open_is_closed(situation):
    command = "restore orders --open"
    node = situation.begin(command)
    Command(node, command, "before", 3, signal.SIGHUP).expect(-signal.SIGHUP)
    wait_for("the master", lambda: node.is_primary() and node.has_address(), poll=0.1)
    wait_until_told(situation.lab.witness, 'run "failoverctl %s" on %s' % (command, node.name), "status")
    Command(node, CANCEL).expect(REFUSED, "cannot be undone")
    Command(node, command).expect(0, "continuing", "resumed")
    situation.end()


@begins_with(Recovered)
def test_no_resume_undoes_a_restore_that_is_being_opened(situation):
    command = "restore orders --open"
    node = situation.begin(command)
    for other in situation.lab.nodes.values():
        wait_for("the restore to be seen", lambda: "restoring" in reported(other, node).get("conditions", []), poll=0.1)
    opening = Command(node, command)

    def has_ended():
        for other in situation.lab.nodes.values():
            post(other, "resume")
        return opening.process.poll() is not None

    wait_for("the restored master", has_ended, LIMIT, poll=0.01)
    opening.expect(0)
    situation.end()


@pytest.fixture
def slow_copy(situation):
    """The standby of a pair where a copy would take minutes."""
    standby = situation.begin(CLONE)
    set_option(situation.lab, "clone_max_rate = 32KiB")
    yield standby
    set_option(situation.lab, "")


def clones_in_history(node):
    return json.dumps(get(node, "/v1/services/%s/history" % SERVICE)[1]["events"]).count('"label": "clone"')


@begins_with(Pair)
def test_a_repeated_clone_joins_and_is_cancelled_from_another_node(situation, slow_copy):
    node, master = slow_copy, situation.master
    before = clones_in_history(node)
    first = Command(node, CLONE)
    wait_for("a part of the copy", lambda: partial_copies(node))
    first.send(signal.SIGINT).expect(-signal.SIGINT, "goes on in the background",
                                     "follow it, run: failoverctl " + CLONE, "run: failoverctl " + CANCEL)
    again = Command(node, CLONE).wait_to_say("joining")
    assert post(node, "clone")[1]["changed"] is False
    Command(master, RESTART).expect(REFUSED, '"%s" on %s, ordered by local user root' % (CLONE, node.name))
    Command(master, CANCEL).expect(0, "is cancelled")
    again.expect(1, "cancelled")
    assert partial_copies(node) == []
    situation.end()
    assert clones_in_history(node) == before + 1


@pytest.mark.long
@begins_with(Pair)
def test_an_order_by_plain_http_locks_shows_and_can_be_cancelled(situation, slow_copy):
    node, master = slow_copy, situation.master
    assert post(node, "clone")[0] == 202
    wait_until_told(master, '"%s" on %s' % (CLONE, node.name), "status")
    for asked, verb in (node, "restart"), (master, "restart?to=" + node.name), (master, "switchover"):
        status, body = post(asked, verb)
        assert status == 409 and CLONE in str(body), (verb, body)
    assert post(situation.lab.witness, "cancel")[0] in (200, 202)
    wait_for_state(node, "ended")
    assert record_of(node)["end"]["exit"] != 0 and partial_copies(node) == []
    situation.end()


@begins_with(Pair)
def test_restart_all_is_cancelled_before_the_master(situation):
    master = situation.begin(RESTART_ALL)
    server = master.postmaster()
    first = hold(situation.lab.witness, RESTART_ALL, "after", 2)
    wait_until_told(master, RESTART_ALL, "status")
    Command(master, CANCEL).expect(0, "is cancelled")
    first.send(signal.SIGCONT).expect(1, "cancelled by local user root")
    wait_for("the standby's restart", lambda: service_of(master)["restart"]["stage"] == "ok", poll=0.1)
    situation.end()
    assert master.postmaster() == server


@begins_with(Pair)
def test_of_two_commands_that_have_both_found_the_lock_free_one_is_refused(situation):
    node = situation.begin(CLONE)
    before = acts_of(situation.lab)
    late = hold(node, CLONE, "before")
    early = hold(node, RESTART)
    late.send(signal.SIGCONT).expect(REFUSED, '"%s" on %s' % (RESTART, node.name))
    early.send(signal.SIGCONT).expect(0)
    assert sum(acts_since(situation.lab, before)) == 1
    situation.end()


@begins_with(Pair)
def test_a_restart_that_has_ended_unseen_does_not_stand_in_for_the_next(situation):
    node = situation.begin(RESTART)
    before = acts_of(situation.lab)
    Command(node, RESTART, "after", 2, signal.SIGINT).expect(-signal.SIGINT, "follow it, run: failoverctl " + RESTART)
    wait_for_state(node, "ended")
    Command(node, RESTART).expect(0)
    assert sum(acts_since(situation.lab, before)) == 2
    situation.end()


@pytest.mark.long
@begins_with(Pair)
def test_a_kept_master_is_restarted_without_a_quorum(situation):
    master, lab = situation.begin(RESTART), situation.lab
    server = master.postmaster()
    master.ctl("pause", SERVICE, "--keep-master", "--force")
    others = situation.standby, lab.witness
    for node in others:
        node.stop()
    wait_for("the loss of the quorum", lambda: not status_of(master)["raft"]["leader"], poll=0.2)
    Command(master, RESTART).expect(0, "has restarted")
    assert master.postmaster() != server and master.is_primary()
    for node in others:
        node.start()
    master.ctl("wait", "quorum")
    master.ctl("resume", SERVICE)
    situation.end()
