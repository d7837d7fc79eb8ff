"""The manual's loop for a rolling reboot, with a client that writes and a monitor on each machine that stays up."""

import contextlib
import json
import os
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from expect import now, wait_for
from lab import Writer
from machines.pair import CONFIGURATION, MARKS, Pair, read_steps
from package.deb import ROOT

pytestmark = [*MARKS, pytest.mark.long]

# The test carries out each remote command, and answers with its exit status.
SSH = 'ssh() { echo "$*"; read -r status; return "$status"; }\n'


def read_loop():
    with open(os.path.join(ROOT, "docs/operate/daily.md"), encoding="utf-8") as file:
        loop = re.search(r"^for node in .*?^done$", file.read(), re.M | re.S)[0]
    assert len(loop.splitlines()) <= 10
    return loop


@contextlib.contextmanager
def no_alarm_on(machines):
    is_over = threading.Event()

    def watch(machine):
        alarms = set()
        while True:
            status = json.loads(machine.run("failoverctl", "-o", "json", "status", check=False))
            if any(p["severity"] == "critical" for p in status["problem_details"]):
                alarms.add("; ".join(p["text"] for p in status["problem_details"]))  # the others may explain it
            if is_over.wait(0.1):
                return alarms

    with ThreadPoolExecutor() as threads:
        watchers = [threads.submit(watch, machine) for machine in machines]
        try:
            yield
        finally:
            is_over.set()
        assert not set().union(*(watcher.result() for watcher in watchers))


def reboot_all(lab, service, client):
    for machine in lab.machines.values():
        machine.run("failoverctl", "wait", "well")
    since, n_before, rebooted = now(), len(lab.changes(service)), []
    with subprocess.Popen(["sh", "-c", SSH + read_loop()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as shell:
        for line in shell.stdout:
            name, command = line.strip().split(" ", 1)
            machine, reboots = lab.machines[name], command.endswith("reboot")
            with no_alarm_on(other for other in lab.machines.values() if other is not machine):
                machine.run("sh", "-c", command, check=not reboots)
                if reboots:
                    machine.finish_reboot()
                    machine.wait_up()
                    rebooted.append(name)
            print(0, file=shell.stdin, flush=True)
    assert sorted(rebooted) == sorted(lab.machines)
    with no_alarm_on(lab.machines.values()):
        lab.witness.run("failoverctl", "wait", "well")
    ended = now()
    wait_for("another write", lambda: client.last_ack() > ended)
    assert len(lab.changes(service)) == n_before + 1
    lab.check_handed_over(lab.db1, service)
    acks = [at for _, at in client.acks() if at > since]
    print("the longest pauses, in ms:", sorted(round((b - a) * 1000) for a, b in zip(acks, acks[1:]))[-3:])


@pytest.mark.own_lab
def test_rolling_reboot_of_synchronous_postgresql(pair):
    for machine, text in pair.configurations.items():
        machine.write(CONFIGURATION, text.replace("postgres {", "replication = sync\npostgres {"))
        machine.run("systemctl", "reload", "failoverd")
    reboot_all(pair, "orders", pair.by_service)
    pair.check_nothing_lost()


def test_restart_of_failoverd_raises_no_alarm(pair):
    for machine in pair.machines.values():
        pair.on_each(pair.machines.values(), "failoverctl", "wait", "well")
        with no_alarm_on(other for other in pair.machines.values() if other is not machine):
            machine.run("systemctl", "restart", "failoverd")
            machine.run("failoverctl", "wait", "well")


@contextlib.contextmanager
def mariadb_pair(build, mariadb_image, ttl):
    """Yields the machines, set up by the manual, and a client that writes."""
    steps = read_steps("by-hand.md", "MariaDB")
    with Pair(build, mariadb_image, ttl) as lab:
        lab.boot()
        for machine in lab.machines.values():
            lab.install(machine)
        lab.witness.run("systemctl", "disable", "--now", "mariadb")
        lab.on_each(lab.databases(), "bash", "-euc", re.sub("apt install.*", "", steps[1]))
        # A clone cannot rename a folder of the image.
        lab.db2.run("sh", "-ec", "rm -r /var/lib/mysql; install -d -o mysql -g mysql /var/lib/mysql")
        configure = steps[2].replace("mysql {", "ttl = %ds\nmysql {" % ttl).split("failoverctl preflight")[0]
        lab.on_each(lab.machines.values(), "bash", "-euc", configure)
        lab.certify(steps[3])
        lab.db1.run("failoverctl", "bootstrap", "shop", "--adopt")
        lab.db1.run("mariadb", "-e", "CREATE DATABASE IF NOT EXISTS test; CREATE USER app; GRANT ALL ON test.* TO app;"
                    "CREATE TABLE test.ledger (n bigint PRIMARY KEY)")
        lab.db2.run("failoverctl", "clone", "shop")
        client = Writer(lab.client(os.path.join(lab.build, "e2e", "writer-mysql"), "-t", "5000", "10.0.0.102", "3306"))
        lab.clients.append(client)
        wait_for("the first write", client.last_ack)
        yield lab, client


def test_rolling_reboot_of_mariadb(build, mariadb_image, ttl):
    with mariadb_pair(build, mariadb_image, ttl) as (lab, client):
        reboot_all(lab, "shop", client)
        acknowledged = {n for n, _ in client.acks()}
        assert not acknowledged - set(map(int, lab.db2.run("mariadb", "-Ne", "SELECT n FROM test.ledger").split()))
