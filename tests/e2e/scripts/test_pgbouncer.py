"""Clients that never retry, behind PgBouncer as the manual sets it up."""

import os
import pathlib
import re
import shutil
import signal
import statistics
import time

import pytest

import poolers
from addresses.holders import start_node, stop_node, without_service_manager
from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from pairlab import Journal, in_background
from scripts.scriptlab import ScriptLab, verdict

pytestmark = pytest.mark.needs("pgbouncer")

ROUNDS = int(os.environ.get("ROUNDS", 1))
RATE = int(os.environ.get("RATE", 100))  # transactions a second; 0: as many as possible


class BouncerLab(ScriptLab):
    """PostgreSQL's programs are a copy, which a test can upgrade."""

    def __init__(self, build, is_on_nodes):
        super().__init__(build)
        programs = self.dir + self.bin
        shutil.copytree(self.bin, programs)
        for folder in os.path.dirname(self.bin) + "/lib", run(self.bin + "/pg_config", "--sharedir").strip():
            os.makedirs(os.path.dirname(self.dir + folder), exist_ok=True)
            os.symlink(folder, self.dir + folder)
        self.programs = programs
        self.is_on_nodes = is_on_nodes
        self.shop = poolers.dsn(VIP if is_on_nodes else poolers.ELSEWHERE)

    def database(self, node):
        return super().database(node).replace(self.bin, self.programs)

    def make_pair(self):
        super().make_pair()
        if self.is_on_nodes:
            for node in self.databases():
                poolers.start_on(node)
        else:
            poolers.start(self, self.client)
        self.use(self.extra + poolers.hooks(self, self.is_on_nodes))
        self.wait_served()
        run("ip", "netns", "exec", self.client, self.bin + "/pgbench", "--initialize", self.shop, timeout=300)

    def ask(self, statement):
        return run("ip", "netns", "exec", self.client, "psql", "-XAtq", self.shop, "-c", statement, check=False).strip()

    def wait_served(self):
        wait_for("a primary behind PgBouncer", lambda: self.ask("SELECT pg_is_in_recovery()") == "f", poll=0.2)

    def wait_fit(self):
        master, standby = self.wait_whole()
        wait_for("a fit standby", lambda: verdict(master, standby)["reason"] == "the best candidate", poll=0.2)
        return master, standby

    def begin_query(self, master, seconds=1000, count=1):
        clients = [self.follow_program(self.client, "psql", "-X", self.shop, "-c", "SELECT pg_sleep(%d)" % seconds)
                   for _ in range(count)]
        wait_for("the queries", lambda: master.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
                 == str(count), poll=0.1)
        return clients


@pytest.fixture
def is_on_nodes():
    return False


ON_NODES = pytest.mark.parametrize("is_on_nodes", [True], ids=["on the nodes"])


@shared_lab
def lab(build, is_on_nodes):
    with without_service_manager(), BouncerLab(build, is_on_nodes) as lab:
        yield lab.start_pair()


def switchover(lab, master, standby):
    master.ctl("switchover", SERVICE)
    return standby


def restart(lab, master, standby):
    master.ctl("restart", SERVICE)
    return master


def restart_all(lab, master, standby):
    master.ctl("restart", SERVICE, "--all")
    return master


def maintenance(lab, master, standby):
    master.ctl("maintenance", "begin")
    master.ctl("maintenance", "end")
    return standby


def stop(lab, master, standby):
    stop_node(master)
    start_node(master)
    return standby


def upgrade(lab, master, standby):
    shutil.copy(lab.programs + "/postgres", lab.programs + "/new")
    os.replace(lab.programs + "/new", lab.programs + "/postgres")
    wait_for("the switchover", standby.is_primary, poll=0.2)
    return standby


def transactions(lab):
    return int(lab.ask("SELECT count(*) FROM pgbench_history"))


def pauses(log, actions):
    """For each action, the longest time in which no transaction ended."""
    ends = sorted(int(words[4]) + int(words[5]) / 1e6 for words in map(str.split, log.read_text().splitlines()))
    return [max(b - a for a, b in zip(ends, ends[1:]) if b > since and a < until) for since, until in actions]


def assert_only_pauses(lab, action):
    prefix, before = "%s/%s" % (lab.dir, action.__name__), transactions(lab)
    bench = lab.follow_program(lab.client, lab.bin + "/pgbench", "--no-vacuum", "--client=32", "--time=86400", "--log",
                               "--log-prefix=" + prefix, *(["--rate=%d" % RATE] if RATE else []), lab.shop)
    wait_for("pgbench to work", lambda: transactions(lab) > before, poll=0.2)
    actions = []
    for _ in range(ROUNDS):
        master, standby = lab.wait_fit()
        since, postmaster = time.time(), master.postmaster()
        wanted = action(lab, master, standby)
        equal(lab.wait_whole()[0].name, wanted.name, "the master")
        check(master.postmaster() != postmaster, "the server was not shut down")
        known = transactions(lab)
        wait_for("pgbench to go on: %s" % bench.lines, lambda: transactions(lab) > known, poll=0.2)
        actions.append((since, time.time()))
    kill_pids([bench.process.pid], signal.SIGALRM)  # its time is over
    status = bench.process.wait(timeout=LIMIT)
    said = "\n".join(bench.lines)
    check(status == 0 and "error" not in said and not re.search("failed transactions: [^0]", said), said)
    done = int(re.search(r"actually processed: (\d+)", said)[1])
    equal(transactions(lab) - before, done, "transactions in the database")
    found = pauses(pathlib.Path("%s.%d" % (prefix, bench.process.pid)), actions)
    print("    %s, %d times: %d transactions, no error; pause: median %.2f s, longest %.2f s" %
          (action.__name__, len(found), done, statistics.median(found), max(found)))


@pytest.mark.timeout(600 + 60 * ROUNDS)
@pytest.mark.parametrize("action", [switchover, restart, restart_all, maintenance, stop,
                                    pytest.param(upgrade, marks=pytest.mark.long)])
def test_planned_action_is_only_a_pause(lab, action):
    assert_only_pauses(lab, action)


@pytest.mark.parametrize("command, hook", [("switchover", "pause"), ("restart", "pause-for-restart")])
def test_long_transaction_calls_the_action_off(lab, command, hook):
    hooks = lab.extra
    lab.use(hooks.replace("timeout = 10s", "timeout = 2s"))
    master, _ = lab.wait_fit()
    client, = lab.begin_query(master)
    said = master.ctl(command, SERVICE, check=False)
    check("hook %s: it ran longer than 2 s" % hook in said, said)
    lab.wait_served()
    equal((lab.master(), client.process.poll()), (master.name, None), "the master, and the end of the long one")
    master.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    lab.use(hooks)


@pytest.mark.parametrize("command", [("switchover", SERVICE), pytest.param(("drain",), marks=pytest.mark.long),
                                     pytest.param(("restart", SERVICE), marks=pytest.mark.long)], ids=lambda c: c[0])
def test_cancel_during_the_pause_resumes_the_pooler(lab, command):
    hooks = lab.extra
    lab.use(hooks.replace("timeout = 10s", "timeout = 50s"))
    master, standby = lab.wait_fit()
    pooler = lab.permanent_followers[0]
    client, = lab.begin_query(master)
    since = len(pooler.lines)
    order = in_background(master, *command)
    wait_for("the pause", lambda: any("PAUSE" in line for line in pooler.lines[since:]))
    (standby if command[0] == "switchover" else master).ctl("cancel", SERVICE)
    said = order.communicate(timeout=LIMIT)[0]
    check(order.returncode != 0 and "the operator has cancelled it" in said, said)
    lab.wait_served()
    equal((lab.master(), client.process.poll()), (master.name, None), "the master, and the end of the long one")
    master.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    lab.use(hooks)


def test_an_interrupted_switchover_goes_on_and_is_joined(lab):
    hooks = lab.extra
    lab.use(hooks.replace("timeout = 10s", "timeout = 50s"))
    master, standby = lab.wait_fit()
    lab.begin_query(master)
    first = in_background(master, "switchover", SERVICE)
    assert any("switching" in line for line in first.stdout)
    first.send_signal(signal.SIGTERM)  # like Ctrl-C, which a background job may have been told to ignore
    said = first.communicate(timeout=LIMIT)[0]
    check("goes on in the background" in said and "failoverctl cancel " + SERVICE in said, said)
    second = in_background(master, "switchover", SERVICE)
    assert "joining the switchover" in second.stdout.readline()
    master.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'", check=False)
    said = second.communicate(timeout=LIMIT)[0]
    check(second.returncode == 0 and standby.name + " is the master" in said, said)
    assert lab.wait_whole()[0] is standby
    lab.use(hooks)


def test_dead_pgbouncer_keeps_no_other_paused(lab):
    hooks = lab.extra
    before, _, behind = hooks.rpartition(" shop ")
    lab.use("%s shop 'host=%s port=6433' %s" % (before, poolers.ELSEWHERE, behind))
    master, standby = lab.wait_fit()
    master.ctl("switchover", SERVICE)
    lab.wait_served()
    wait_for("the complaint", lambda: "hook resume: exit status 2" in standby.ctl("status", check=False), poll=0.2)
    lab.use(hooks)
    wait_for("the retry", lambda: "hook resume" not in standby.ctl("status", check=False), poll=0.2)


def test_refused_connection_does_not_make_pgbouncer_wait_after_a_crash(lab):
    """By default it waits 15 s after each refusal, so the third attempt would come after 30 s."""
    master, standby = lab.wait_fit()
    journal, pooler = Journal(standby), lab.permanent_followers[0]
    said = len(pooler.lines)
    lab.witness.ctl("pause", SERVICE)
    kill_pids([master.postmaster()])
    wait_for("the crash", lambda: not master.database_pids(), poll=0.1)
    lab.follow_program(lab.client, "psql", "-X", lab.shop, "-c", "SELECT 1")
    wait_for("three attempts", lambda: sum("closing because: connect failed" in line
                                           for line in pooler.lines[said:]) >= 3, limit=28)
    lab.witness.ctl("resume", SERVICE)
    journal.wait("resume succeeded: RECONNECT")
    lab.wait_served()


def test_pool_that_waits_for_a_dead_machine_serves_again(lab):
    master, _ = lab.wait_fit()
    lab.ask("SELECT 1")
    clients = lab.begin_query(master, count=20)  # the whole pool
    master.die()
    for client in clients:
        check(client.process.wait(LIMIT) != 0, client.lines)
    lab.wait_served()


@pytest.mark.parametrize("command", ["switchover", pytest.param("restart", marks=pytest.mark.long)])
def test_next_master_resumes_if_the_master_dies_during_the_pause(lab, command):
    master, _ = lab.wait_fit()
    pooler = lab.permanent_followers[0]
    lab.begin_query(master)
    said = len(pooler.lines)
    order = in_background(master, command, SERVICE)
    wait_for("the pause", lambda: any("PAUSE" in line for line in pooler.lines[said:]))
    queued = lab.follow_program(lab.client, "psql", "-XAt", lab.shop, "-c", "SELECT pg_is_in_recovery()")
    master.die()
    order.communicate()
    equal((queued.process.wait(LIMIT), queued.lines), (0, ["f"]), "what the queued client gets")


@pytest.mark.long
@ON_NODES
def test_restart_is_only_a_pause(lab):
    assert_only_pauses(lab, restart)


@ON_NODES
def test_switchover_lets_a_query_finish_and_leaves_no_pooler_paused(lab):
    master, _ = lab.wait_fit()
    client, = lab.begin_query(master, seconds=3)
    master.ctl("switchover", SERVICE)
    equal(client.process.wait(LIMIT), 0, client.lines)
    lab.wait_served()
    wait_for("the old master's pooler", lambda: run(*master.inside(
        "psql", "-XAt", poolers.dsn("127.0.0.1"), "-c", "SELECT pg_is_in_recovery()"), check=False) == "t\n", poll=0.2)


@ON_NODES
@pytest.mark.spoils_lab
def test_switchover_without_hooks_resets_a_client_that_waits(lab):
    lab.use("")
    master, _ = lab.wait_fit()
    client, = lab.begin_query(master)
    master.ctl("switchover", SERVICE)
    check(client.process.wait(LIMIT) != 0, client.lines)
