"""Handovers that cannot go as planned: commits go on under one manager or the other."""

import json
import re

import pytest

from expect import check, equal, now, wait_for
from harness.labs import shared_lab
from lab import Follower
from machines.pair import ADDRESS, MARKS
from machines.patroni import Patronis

pytestmark = [*MARKS, pytest.mark.needs("curl")]

WITNESS = ["--witness", "witness=10.0.0.3"]
LIMIT = 240  # seconds; several waits of the commands, on a busy host


@shared_lab
def lab(build, patroni_image):
    with Patronis(build, patroni_image, "debian") as lab:
        lab.set_up()
        yield lab


def begin(lab, machine, *words):
    command = Follower(machine.inside("sh", "-c", 'echo $$; exec failoverctl "$@"', "sh", *words))
    lab.commands.append(command)
    return command


def has_said(command, words):
    return any(words in line for line in command.lines)


def begin_leaving(lab):
    """Returns the commands by machine."""
    def lines():
        found = dict(re.findall(r"On (\S+), run:\s+failoverctl (.*)", "\n".join(first.lines)))
        return len(found) == 2 and found

    first = begin(lab, lab.db1, "from-patroni", *WITNESS)
    return {lab.db1: first, **{lab.machines[name]: begin(lab, lab.machines[name], *line.split())
                               for name, line in wait_for("the lines", lines, poll=0.1).items()}}


def status_of(command):
    wait_for("the end of the command", lambda: command.process.poll() is not None, LIMIT, 0.2)
    return command.process.returncode


def refusals(machine, *words):
    said = json.loads(machine.run("failoverctl", "-o", "json", *words, check=False))
    return [note["subject"] for note in said["notes"] if note["kind"] in ("refused", "risk")]


def edit(lab, *settings):
    lab.db1.run("patronictl", "-c", lab.file, "edit-config", "--force", "-q", *("--set=" + s for s in settings))


def check_served(lab, writer, machine):
    since = now()
    wait_for("a commit", lambda: writer.last_ack() > since + 1, LIMIT, 0.2)
    acks = writer.acks()
    there = set(map(int, lab.sql(machine, "SELECT n FROM ledger").split()))
    equal([n for n, _ in acks if n not in there], [], "lost commits")
    wait_for("port 8008 to name the master", lambda: lab.rest(machine, "/patroni").get("role") in ("master", "primary"),
             poll=0.5)


def check_patroni_is_in_charge(lab, machine):
    config = lab.rest(machine, "/config")
    check(config.get("synchronous_mode") and not config.get("pause"), config)
    equal(lab.sql(machine, "SELECT name FROM pg_file_settings WHERE sourcefile ~ 'auto.conf'"), "", "the pin")
    equal(machine.run("systemctl", "is-active", "failoverd", check=False).strip(), "inactive", "failoverd")


@pytest.mark.long
def test_handover_needs_a_free_slot_for_each_standby(lab):
    edit(lab, "slots={%s}" % ", ".join("s%d: {type: physical}" % i for i in range(9)))
    lab.wait_for_sql(lab.db1, "SELECT count(*) FROM pg_replication_slots", "10")
    equal(refusals(lab.db1, "from-patroni", *WITNESS), ["max_replication_slots"], "what is refused")
    edit(lab, "slots=null")
    lab.wait_for_sql(lab.db1, "SELECT count(*) FROM pg_replication_slots", "1")


@pytest.mark.long
@pytest.mark.spoils_lab
def test_dead_standby_ends_the_handover_and_a_dropped_role_the_way_back(lab):
    """The second half needs a cluster that has moved, and so shows that a new attempt works."""
    (writer,) = lab.begin_clients([ADDRESS])
    # Its part stops here, so the leader is sure to be waiting, with commits pinned to this standby.
    lab.db2.write("/usr/local/bin/systemctl",
                  '#!/bin/sh\n[ "$1" != disable ] || sleep 1d\nexec /bin/systemctl "$@"\n')
    lab.db2.run("chmod", "+x", "/usr/local/bin/systemctl")
    commands = begin_leaving(lab)
    wait_for("the pin", lambda: has_said(commands[lab.db1], "stand in for"), poll=0.1)
    lab.db2.run("rm", "/usr/local/bin/systemctl")
    lab.db2.cut()
    equal(status_of(commands[lab.db1]), 1, "the exit status")
    check_served(lab, writer, lab.db1)
    check_patroni_is_in_charge(lab, lab.db1)

    lab.db2.boot()
    lab.come_back([lab.db2, lab.witness])
    lab.wait_for_patroni()
    lab.leave(*WITNESS)
    lab.sql(lab.db1, "DROP ROLE replicator")
    for machine in lab.databases():
        equal(refusals(machine, "to-patroni"), ["postgresql.authentication.replication"], "what is refused")
    check_served(lab, writer, lab.db1)


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.parametrize("moment", ["stop and disable the mover", "wait until replication runs"])
def test_standby_takes_over_from_a_primary_that_dies_in_the_handover(lab, moment):
    (writer,) = lab.begin_clients([ADDRESS + " tcp_user_timeout=3000"])
    commands = begin_leaving(lab)
    wait_for("the moment", lambda: has_said(commands[lab.db1], moment), LIMIT, 0.02)
    lab.db1.cut()
    status_of(commands[lab.db2])
    check_served(lab, writer, lab.db2)


@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.parametrize("victim, survivor", [("db1", "db2"), ("db2", "db1")])
def test_way_back_goes_on_without_a_node_that_dies(lab, victim, survivor):
    victim, survivor = lab.machines[victim], lab.machines[survivor]
    lab.leave(*WITNESS)
    (writer,) = lab.begin_clients([ADDRESS + " tcp_user_timeout=3000"])
    commands = {machine: begin(lab, machine, "to-patroni") for machine in lab.machines.values()}
    wait_for("the removal", lambda: has_said(commands[victim], "give Patroni's port up"), LIMIT, 0.02)
    victim.cut()
    equal(status_of(commands[survivor]), 0, "the exit status")
    check_served(lab, writer, survivor)
    check_patroni_is_in_charge(lab, survivor)
    victim.boot()
    lab.come_back([victim])
    lab.wait_for_sql(victim, "SELECT pg_is_in_recovery()", "t")
    equal(lab.holders(), [survivor], "who has the virtual IP")


@pytest.mark.long
@pytest.mark.own_lab
def test_address_of_a_keepalived_that_reads_the_body_stays(lab):
    """The first script cannot work under failoverd, so the handover finds that, and Patroni gets the cluster back."""
    def has_address():
        return "10.0.0.101/" in lab.db1.run("ip", "-o", "address")

    def let_script_need(text):
        lab.db1.write("/etc/keepalived/check", "curl -s -m 20 http://10.0.0.1:8008/patroni | grep -qF '%s'\n" % text)

    let_script_need('"usename": "replicator"')
    lab.db1.write("/etc/keepalived/keepalived.conf", """
        vrrp_script body {
            script "/bin/sh /etc/keepalived/check"
            timeout 25
            user root
        }
        vrrp_instance other {
            interface eth0
            virtual_router_id 7
            virtual_ipaddress { 10.0.0.101 }
            track_script { body }
        }
        """)
    lab.db1.run("systemctl", "start", "keepalived")
    wait_for("the address", has_address, poll=0.5)
    commands = begin_leaving(lab)
    equal([status_of(commands[machine]) for machine in lab.databases()], [1, 1], "the exit statuses")
    check(has_said(commands[lab.db2], "db1 has lost the address 10.0.0.101"), commands[lab.db2].lines)
    check_patroni_is_in_charge(lab, lab.db1)
    wait_for("the address", has_address, poll=0.5)

    let_script_need('"role": "%s"' % lab.rest(lab.db1, "/patroni")["role"])
    lab.come_back([lab.witness])
    lab.wait_for_patroni()
    lab.leave(*WITNESS)
    check(has_address(), "the address is gone")


@pytest.mark.long
@pytest.mark.own_lab
def test_killed_command_is_finished_and_the_way_back_checks_what_an_upgrade_changes(lab):
    commands = begin_leaving(lab)
    wait_for("the pin", lambda: has_said(commands[lab.db1], "keep commits waiting"), LIMIT, 0.02)
    lab.db1.run("kill", "-KILL", commands[lab.db1].lines[0])
    equal(status_of(commands[lab.db2]), 0, "the exit status")
    wait_for("the repetition", lambda: "db1 is a member" in lab.db1.run("cat", "/run/failoverd-attendant.log"), poll=1)

    key = ["curl", "-sf", "http://10.0.0.3:2379/v2/keys/postgresql-common/%s/initialize" % lab.instance]
    right = lab.db1.read(lab.file)
    for setting in ("data_dir", "bin_dir", "config_dir"):
        lab.db1.write(lab.file, re.sub(r"(?m)^(  %s: ).*" % setting, r"\1/var/tmp", right))
        equal(refusals(lab.db1, "to-patroni"), ["postgresql." + setting], "what is refused")
    lab.db1.write(lab.file, right)

    # As if the database had been another one under Patroni.
    facts = "/etc/failoverd/patroni/handover.json"
    lab.db1.run("sed", "-i", "-E", 's/("database_system_identifier": ?")[0-9]+/\\17000000000000000001/', facts)
    lab.db1.run(*key, "-XPUT", "-d", "value=7000000000000000001")
    equal(refusals(lab.db1, "to-patroni", "--dry-run"), ["Patroni"], "what is refused")
