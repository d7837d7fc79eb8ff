"""A primary that runs, but that its agent finds unhealthy, gives way to a healthy standby unless the operator has
decided otherwise."""

import signal
import subprocess

import pytest

from expect import LIMIT, check, equal, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from lab import PORT, Lab

pytestmark = pytest.mark.needs("postgresql-common")

MISSING = "\nsession_preload_libraries = 'is_not_there'\n"


@shared_lab
def lab(build):
    with Lab(build, profile="cloud") as lab:
        yield lab.start_pair()


class Session:
    """One that was there before nobody got in any more."""

    def __init__(self, node):
        self.process = subprocess.Popen(
            node.inside("psql", "-XAtq", "-h", node.socket_dir, "-p", str(PORT), "-U", "app", "-d", "postgres"),
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True, cwd="/")
        self.do("SET application_name = 'here'")
        wait_for("a session",
                 lambda: node.sql("SELECT 1 FROM pg_stat_activity WHERE application_name = 'here'"), poll=0.1)

    def do(self, statement):
        self.process.stdin.write(statement + ";\n")
        self.process.stdin.flush()

    def end(self):
        self.process.stdin.close()
        self.process.wait(timeout=LIMIT)


def keep_all_out(primary):
    """A library is missing that each new session wants: the server runs, and only who is there is served."""
    session = Session(primary)
    with open(primary.data_dir + "/postgresql.conf", "a", encoding="utf-8") as file:
        file.write(MISSING)
    session.do("SELECT pg_reload_conf()")
    wait_for("new sessions to be refused", lambda: primary.sql("SELECT 1", check=False) != "1", poll=0.1)
    session.do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'postgres'")
    return session


def let_all_in(node):
    path = node.data_dir + "/postgresql.conf"
    with open(path, "r+", encoding="utf-8") as file:
        text = file.read().replace(MISSING, "")
        file.seek(0)
        file.truncate()
        file.write(text)
    if node.postmaster():  # else the next one reads the file
        kill_pids([node.postmaster()], signal.SIGHUP)


def set_policy(lab, policy):
    for node in lab.databases():
        with open(node.conf, "r+", encoding="ascii") as file:
            text = file.read().replace("  on_unhealthy = manual\n", "")
            if policy == "manual":
                text = text.replace("  on_crash =", "  on_unhealthy = manual\n  on_crash =")
            file.seek(0)
            file.truncate()
            file.write(text)
        known = len(node.log())
        run("kill", "-HUP", str(node.processes("executor")[0]))
        wait_for("%s to have the file" % node.name, lambda n=node, k=known: "on_unhealthy" in n.log()[k:], poll=0.1)


def health_of(node, name):
    """What @node hears of the database on @name."""
    nodes = (node.ctl_json("status") or {"services": [{"nodes": []}]})["services"][0]["nodes"]
    return next((n["healthy"] for n in nodes if n["node"] == name), None)


@pytest.mark.long
@pytest.mark.own_lab
def test_primary_that_stays_unhealthy_gives_way_if_it_may(lab):
    primary, standby = lab.wait_whole()
    client = lab.write_by_address()
    wait_for("the client's first write", lambda: client.last_ack() > 0)

    set_policy(lab, "manual")
    session = keep_all_out(primary)
    wait_for("it to be found unhealthy", lambda: health_of(primary, primary.name) is False, poll=0.1)
    lab.outlast_lease(terms=1.1)  # 11 s: an unhealthy master waits for 10 s before it hands over
    equal(lab.master(), primary.name, "the master, which an operator is to move")
    equal(primary.log().count("the service is unhealthy: "), 1, "the lines that say why")

    since = now()
    set_policy(lab, "automatic")
    wait_for("the standby to be the master", lambda: lab.master() == standby.name, poll=0.1)
    moved = now()
    wait_for("the client's next write", lambda: client.last_ack() > moved)
    let_all_in(primary)
    session.end()
    equal(lab.wait_whole()[0].name, standby.name, "the primary")
    check("the service is unhealthy here" in primary.log(), "the journal does not say why it moved")
    equal(standby.ctl_json("history")["history"][-1]["cause"], "unhealthy")
    check("WARNING" in standby.ctl("check", "last-failover", check=False), "the move does not count as a failover")
    client.stop()
    equal(lab.missing(client.acks()), [], "writes that are gone")
    print("    missed for %.3f s" % client.outage(since))
