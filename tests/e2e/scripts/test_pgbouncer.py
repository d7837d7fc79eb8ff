"""pgbench through PgBouncer, with the hooks of docs/examples: a switchover is a pause and no error."""

import os
import pathlib
import re
import signal
import statistics
import time

import pytest

from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from scripts.scriptlab import ScriptLab, verdict, write

pytestmark = [pytest.mark.needs("pgbouncer"), pytest.mark.own_lab]

SWITCHOVERS = int(os.environ.get("SWITCHOVERS", 2))
EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "docs/examples"
BOUNCER = "10.77.0.50"
SHOP = "host=%s port=6432 user=app dbname=shop" % BOUNCER
INI = """[databases]
shop = host=%s dbname=postgres
[pgbouncer]
listen_addr = %s
unix_socket_dir =
auth_type = trust
auth_file = %s/users
admin_users = failoverd
pool_mode = transaction
"""


class BouncerLab(ScriptLab):
    def make_pair(self):
        super().make_pair()
        write(self.dir + "/users", '"app" ""\n"failoverd" ""\n')
        write(self.dir + "/pgbouncer.ini", INI % (VIP, BOUNCER, self.dir))
        write(self.dir + "/pgbouncer-hook", (EXAMPLES / "pgbouncer-hook").read_text())
        self.follow_program(self.client, "pgbouncer", "-u", "nobody", self.dir + "/pgbouncer.ini")
        hooks = "\n".join(re.findall(r'hook "\w+" {.*?}', (EXAMPLES / "pgbouncer.conf").read_text(), re.DOTALL))
        self.use(hooks.replace("/etc/failoverd", self.dir).replace("10.0.0.50", BOUNCER))
        self.wait_served()

    def ask(self, statement):
        return run("ip", "netns", "exec", self.client, "psql", "-XAtq", SHOP, "-c", statement, check=False).strip()

    def wait_served(self):
        wait_for("a primary behind PgBouncer", lambda: self.ask("SELECT pg_is_in_recovery()") == "f", poll=0.2)

    def wait_fit(self):
        master, standby = self.wait_whole()
        wait_for("a fit standby", lambda: verdict(master, standby)["reason"] == "the best candidate", poll=0.2)
        return master, standby


@shared_lab
def lab(build):
    with BouncerLab(build) as lab:
        yield lab.start_pair()


def transactions(lab):
    return int(lab.ask("SELECT count(*) FROM pgbench_history"))


def pauses(lab, switchovers):
    """For each switchover, the longest time in which no transaction ended."""
    lines = next(pathlib.Path(lab.dir).glob("bench.*")).read_text().splitlines()
    ends = sorted(int(words[4]) + int(words[5]) / 1e6 for words in map(str.split, lines))
    return [max(b - a for a, b in zip(ends, ends[1:]) if b > since and a < until) for since, until in switchovers]


@pytest.mark.timeout(600 + 30 * SWITCHOVERS)
def test_switchovers_are_pauses(lab):
    run("ip", "netns", "exec", lab.client, lab.bin + "/pgbench", "--initialize", SHOP, timeout=300)
    bench = lab.follow_program(lab.client, lab.bin + "/pgbench", "--no-vacuum", "--client=4", "--rate=100",
                               "--time=86400", "--log", "--log-prefix=%s/bench" % lab.dir, SHOP)
    wait_for("pgbench to work", lambda: transactions(lab) > 0, poll=0.2)
    switchovers = []
    for _ in range(SWITCHOVERS):
        master, standby = lab.wait_fit()
        since = time.time()
        master.ctl("switchover", SERVICE)
        equal(lab.master(), standby.name, "the master")
        known = transactions(lab)
        wait_for("pgbench to go on: %s" % bench.lines, lambda: transactions(lab) > known, poll=0.2)
        switchovers.append((since, time.time()))
    kill_pids([bench.process.pid], signal.SIGALRM)  # its time is over
    status = bench.process.wait(timeout=LIMIT)
    said = "\n".join(bench.lines)
    check(status == 0 and "error" not in said and not re.search("failed transactions: [^0]", said), said)
    done = int(re.search(r"actually processed: (\d+)", said)[1])
    equal(transactions(lab), done, "transactions in the database")
    found = pauses(lab, switchovers)
    print("    %d switchovers, %d transactions, no error; pause: median %.3f s, longest %.3f s" %
          (len(found), done, statistics.median(found), max(found)))


def test_long_transaction_calls_the_switchover_off(lab):
    lab.use(lab.extra.replace("timeout = 10s", "timeout = 2s"))
    master, _ = lab.wait_fit()
    client = lab.follow_program(lab.client, "psql", "-X", SHOP, "-c", "SELECT pg_sleep(1000)")
    wait_for("the long one", lambda: master.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"),
             poll=0.2)
    said = master.ctl("switchover", SERVICE, check=False)
    check("hook pause: it ran longer than 2 s" in said, said)
    lab.wait_served()
    equal((lab.master(), client.process.poll()), (master.name, None), "the master, and the end of the long one")
    client.stop()


def test_dead_pgbouncer_keeps_no_other_paused(lab):
    hooks = lab.extra
    before, _, behind = hooks.rpartition(" shop ")
    lab.use("%s shop 'host=%s port=6433' %s" % (before, BOUNCER, behind))
    master, standby = lab.wait_fit()
    master.ctl("switchover", SERVICE)
    lab.wait_served()
    wait_for("the complaint", lambda: "hook resume: exit status 2" in standby.ctl("status", check=False), poll=0.2)
    lab.use(hooks)
    wait_for("the retry", lambda: "hook resume" not in standby.ctl("status", check=False), poll=0.2)


def test_failover_needs_no_pause(lab):
    master, standby = lab.wait_fit()
    known = len(standby.log())
    kill_pids([master.postmaster()])
    wait_for("the hook", lambda: "resume succeeded: RECONNECT" in standby.log()[known:], poll=0.2)
    lab.wait_served()
