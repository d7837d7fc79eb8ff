"""Nodes and services are added, replaced and removed by their commands, with no file edited."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from expect import run, wait_for
from machines.growing import (SECOND_ADDRESS, SECOND_DATA, SECOND_PORT, check_acknowledged, check_well,
                              create_second_database, interrupt_at_each_step, lines_of, members_in_files, psql,
                              set_up, spare, undisturbed, write_to_mysql, writing)
from machines.guided import OTHERS, join, lines_in, status
from machines.pair import ADDRESS, CONFIGURATION, MARKS, POSTGRESQL, SERVICE
from machines.test_packaged import booted

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("nftables")]

EMPTY_DISK = "systemctl stop failoverd; rm -r /var/lib/failoverd /etc/failoverd/*"
CLIENTS = ("CREATE SCHEMA test; CREATE TABLE test.ledger (n bigint PRIMARY KEY);"
           "CREATE USER app; GRANT INSERT, SELECT ON test.* TO app")


def refusal(machine, *words):
    """What the command says. It must have left nothing behind."""
    before = set(os.listdir(machine.root + "/etc/failoverd"))
    said = machine.run(*words, check=False, timeout=200)
    assert set(os.listdir(machine.root + "/etc/failoverd")) == before, said
    return said


def join_again(machine, lines):
    """A former member does as its line's refusal says."""
    said = refusal(machine, *lines[machine.name].split())
    assert "files of an earlier member" in said, said
    machine.run("sh", "-ec", said.splitlines()[-1])
    machine.run("sh", "-ec", "ls /etc/failoverd/old-*/failoverd.conf /var/lib/failoverd.old-*/raft")
    return join(machine, lines)


def holder(machine, service=SERVICE):
    return next(s["holder"] for s in status(machine)["services"] if s["name"] == service)


def test_a_node_is_added_although_each_step_is_interrupted(machines):
    lab = machines
    client = set_up(lab)
    db3 = spare(lab, "db3", "10.0.0.4")
    psql(db3, "CREATE TABLE own AS SELECT 'of db3' AS name")
    table = psql(db3, "SELECT pg_relation_filepath('own')")
    invite = ["failoverctl", "member", "invite", "db3", db3.address, "--yes"]

    with undisturbed(client):
        assert "run this on a database node" in refusal(lab.witness, *invite)
        assert "is the address of db2" in refusal(lab.db2, *invite[:4], lab.db2.address)
        assert "virtual IP" in refusal(lab.db2, *invite[:4], ADDRESS)
        assert "has joined already" in refusal(lab.db2, *invite[:3], "db1", db3.address)
        assert "dry run" in refusal(lab.db2, *invite, "--dry-run")
        withdrawn = []
        for inviter, address in (lab.db1, db3.address), (lab.db2, "10.0.0.44"):
            withdrawn.append(lines_of(inviter, *invite[1:4], address)["db3"])
            lab.db2.run("failoverctl", "member", "remove", "db3", "--yes")
        steps, said = interrupt_at_each_step(lab.db2, invite)
        lines = lines_in(said)
        for line in withdrawn:
            assert line != lines["db3"] and "has been used" in refusal(db3, *line.split())
        lab.db2.run("systemctl", "restart", "failoverd")
        wait_for("its return", lambda: status(lab.db2)["raft"]["current"], poll=0.2)
        assert steps and lines == lines_of(lab.db2, *invite[1:-1])
        words = lines["db3"].split()

        firewall = ["ip", "netns", "exec", lab.namespace("db2"), "nft"]
        for port, complaint in (4001, "TCP port 4001"), (7001, "cannot reach db2:7001;"):
            run(*firewall, "table inet wall { chain in { type filter hook input priority 0; "
                "ip saddr %s tcp dport %d drop; }; }" % (db3.address, port))
            assert complaint in refusal(db3, *words)
            run(*firewall, "delete table inet wall")
        assert "does not vouch" in refusal(db3, *words[:-1], words[-1][:-32] + 32 * "0")
        assert "--replace-data" in refusal(db3, *words)
        assert psql(db3, "SELECT name FROM own") == "of db3"

        # What has failed before the database was touched can be taken back. That needs a new line.
        db3.write("/etc/ssl/failoverd", "in the way")
        assert "cannot write /etc/ssl/failoverd/" in db3.run(*words, "--replace-data", check=False)
        db3.run("sh", "-ec", "failoverctl setup --discard; rm /etc/ssl/failoverd; test ! -e " + CONFIGURATION)
        assert "has been used" in refusal(db3, *words)
        lines = lines_of(lab.db2, *invite[1:-1])
        words = lines["db3"].split()

        unused = lines_of(lab.db1, *invite[1:-1])["db3"].split()
        assert "still the member db2" in refusal(lab.db2, *words)
        steps, said = interrupt_at_each_step(db3, [*words, "--replace-data"])
        assert "clone" in steps and "db3 has joined" in said
        assert "db3 has joined" in join(db3, lines)
        check_well(*lab.machines.values())

        # The machine is removed, and returns.
        db3.run("systemctl", "stop", "failoverd")
        assert "still the member db3" in refusal(db3, *unused)
        lab.db2.run("failoverctl", "member", "remove", "db3", "--yes")
        assert "needs a new line" in refusal(db3, *words)
        lines = lines_of(lab.db2, *invite[1:-1])
        assert "does not vouch" in refusal(db3, *words[:-1], lines["db3"].split()[-1][:-32] + 32 * "0")
        assert "db3 has joined" in join_again(db3, lines)
        check_well(*lab.machines.values())

    db3.run("grep", "-q", "of db3", "/var/lib/postgresql/%s/main.before-failoverd/%s" % (POSTGRESQL, table))
    assert "verify-full" in psql(db3, "SELECT conninfo FROM pg_stat_wal_receiver")
    lab.witness.run("failoverctl", "switchover", "--to", "db3")
    check_well(*lab.machines.values())
    check_acknowledged(client, lambda query: psql(db3, query))

    # The witness is no longer needed, and a node that is away meanwhile learns of that.
    lab.db1.run("systemctl", "stop", "failoverd")
    assert "witness" in members_in_files(lab.db1)
    lab.db2.run("failoverctl", "member", "remove", "witness", "--yes")
    lab.witness.run("systemctl", "stop", "failoverd")
    lab.db1.run("systemctl", "start", "failoverd")
    check_well(lab.db1, lab.db2, db3)
    join_again(lab.witness, lines_of(db3, "member", "invite", "witness", lab.witness.address, "observer"))
    lab.db1.run("failoverctl", "wait", "well", "--timeout", "120s", timeout=200)
    assert "role=observer votes=false state=up" in lab.db1.run("failoverctl", "member", "list")


def test_a_dead_master_and_a_dead_witness_are_replaced(machines):
    lab = machines
    client = set_up(lab)
    successor = spare(lab, "successor", "10.0.0.4")
    replace = ["failoverctl", "member", "replace", "db1", successor.address, "--yes"]
    assert "db1 is alive" in refusal(lab.db2, *replace)
    lab.db1.cut()
    wait_for("the failover", lambda: holder(lab.db2) == "db2", poll=0.2)
    wait_for("a write", lambda since=client.last_ack(): client.last_ack() > since)

    with undisturbed(client):
        assert "--yes" in refusal(lab.db2, *replace[:-1])
        mistaken = [*replace[:4], "10.0.0.44", "--yes"]
        steps, said = interrupt_at_each_step(lab.db2, mistaken, signal.SIGKILL)
        assert steps and lines_in(said) == lines_of(lab.db2, *mistaken[1:-1])
        lines = lines_of(lab.db2, *replace[1:-1])
        assert lines != lines_in(said) and "has been used" in refusal(successor, *lines_in(said)["db1"].split())
        assert "db1 has joined" in successor.run(*lines["db1"].split(), timeout=300)
        check_well(lab.db2, successor, lab.witness)
        assert "db1 is alive" in refusal(lab.db2, *replace)

        # The same machine, with an empty disk.
        lab.witness.run("sh", "-ec", EMPTY_DISK)
        wait_for("its absence", lambda: not all(member["up"] for member in status(lab.db2)["members"]), poll=0.2)
        join(lab.witness, lines_of(lab.db2, "member", "replace", "witness"))
        check_well(lab.db2, successor, lab.witness)

    lab.witness.run("failoverctl", "switchover")
    check_acknowledged(client, lambda query: psql(successor, query))


def test_a_cluster_made_by_hand_gets_a_second_database_and_a_node(machines):
    lab = machines
    lab.install_by_the_tutorial()
    lab.do_as_said(3, *lab.machines.values())
    lab.certify()
    lab.do_as_said(5, lab.db1)
    lab.add_clients()
    lab.do_as_said(6, lab.db2)
    client = writing(lab.write(ADDRESS, "-i", "20", "-t", "30000"))
    create_second_database(lab.db1)
    add = ["failoverctl", "add", "billing", "--yes", "--restart", "--vip", SECOND_ADDRESS, "--clients", "10.0.0.0/24"]

    with undisturbed(client):
        assert "has a service orders already" in refusal(lab.db1, "failoverctl", "add", SERVICE)
        assert "not guarded yet" in refusal(lab.db1, *add, "--database", SECOND_DATA.replace("second", "main"))
        assert "dry run" in refusal(lab.db1, *add, "--dry-run")
        lab.db1.run("failoverctl", "add", "typo", *add[3:])
        lab.db1.run("sh", "-ec", "failoverctl add typo --discard; systemctl restart failoverd")
        lab.db1.run("failoverctl", "wait", "well", "--timeout", "120s", timeout=200)
        steps, said = interrupt_at_each_step(lab.db1, add)
        lines = lines_in(said)
        assert "reopen" in steps and lines == lines_of(lab.db1, "add", "billing")
        words = lines["db2"].split()
        assert "no plan that this line vouches for" in refusal(lab.db2, *words[:-1], 32 * "0")
        assert "clone" in interrupt_at_each_step(lab.db2, words)[0]
        join(lab.witness, lines)
        check_well(*lab.machines.values())
        second = writing(lab.write("%s port=%d" % (SECOND_ADDRESS, SECOND_PORT), "-i", "20", "-t", "30000"))

    # The copy of this node's files must not have what describes this node.
    lab.db1.write(CONFIGURATION, lab.db1.read(CONFIGURATION).replace('"db1" { }', 'db1 { address = "10.0.0.1" }'))
    db3 = spare(lab, "db3", "10.0.0.4")
    with undisturbed(client, second):
        join(db3, lines_of(lab.db1, "member", "invite", "db3", db3.address))
        check_well(*lab.machines.values())
    for service, writer, port in (SERVICE, client, 5432), ("billing", second, SECOND_PORT):
        lab.witness.run("failoverctl", "switchover", service, "--to", "db3")
        check_acknowledged(writer, lambda query, port=port: psql(db3, query, port))
    check_well(*lab.machines.values())


def test_an_address_is_added_but_not_without_a_spare_vote_or_after_its_removal(machines):
    lab = machines
    for machine in lab.machines.values():
        lab.install(machine)
    add = ["add", "web", "--database", "none", "--vip", SECOND_ADDRESS]
    for words in ["setup", *OTHERS, "--database", "none", "--vip", ADDRESS], add:
        lines = lines_of(lab.db1, *words)
        join(lab.witness, lines)
        assert "can fail over" in join(lab.db2, lines)
        wait_for("the end of its unit", lambda: "failoverd-setup" not in lab.db1.run("systemctl"), poll=0.2)
    lab.machines[holder(lab.db1, "web")].run("failoverctl", "remove", "web", "--yes")
    lab.db1.run("sh", "-ec", "rm /etc/failoverd/conf.d/web.conf; systemctl restart failoverd")
    wait_for("its return", lambda: status(lab.db1)["raft"]["current"], poll=0.2)

    assert "remembers a removed service" in refusal(lab.db1, "failoverctl", *add, "--yes")
    lab.witness.run("systemctl", "stop", "failoverd")
    wait_for("its absence", lambda: not all(member["up"] for member in status(lab.db1)["members"]), poll=0.2)
    assert "would have no quorum" in refusal(lab.db1, "failoverctl", "add", "other", *add[2:], "--yes")


def test_an_added_service_is_not_changed_until_each_node_has_it(machines):
    lab = machines
    for machine in lab.machines.values():
        lab.install(machine)
    lines = lines_of(lab.db1, "setup", *OTHERS, "--database", "none", "--vip", ADDRESS)
    join(lab.witness, lines)
    join(lab.db2, lines)
    wait_for("the end of its unit", lambda: "failoverd-setup" not in lab.db1.run("systemctl"), poll=0.2)
    db3 = spare(lab, "db3", "10.0.0.4", postgresql=False)
    invitation = lines_of(lab.db1, "member", "invite", "db3", db3.address)
    lines = lines_of(lab.db1, "add", "web", "--database", "none", "--vip", SECOND_ADDRESS)
    change = ["failoverctl", "config", "set", "web.ttl=8s"]

    assert "yet to be run on db2, witness, db3," in lab.db1.run(*change, check=False)
    said = lab.db1.run(*change, "--force", "--dry-run")
    assert "has passed the check" in said, said
    assert "yet to be run on witness, db3." in join(lab.db2, lines)
    said = join(lab.witness, lines)
    assert "yet to be run on db3." in said and "no failover" not in said, said
    assert '"failoverctl add web" on db1 prints it' in join(db3, invitation)
    assert "yet to be run on db3," in refusal(lab.db2, *change)
    assert "can fail over" in join(db3, lines)
    assert lab.db2.run(*change, timeout=200).count(": applied") == 4
    check_well(*lab.machines.values())


@pytest.fixture(params=["mariadb", "mysql"])
def server(request):
    return request.param, request.getfixturevalue(request.param + "_image")


FURTHER_SERVER = r"""
install -d -o mysql -g mysql /var/lib/mysql-second
echo '[mysqld]
user = mysql
datadir = /var/lib/mysql-second
port = 3307
socket = /run/mysqld/second.sock
pid_file = /run/mysqld/second.pid
loose_mysqlx = OFF' >/etc/mysql/second.cnf
"""
FURTHER_DATABASE = r"""
if [ $0 = mariadb ]; then
    mariadb-install-db --defaults-file=/etc/mysql/second.cnf --skip-test-db
else
    mysqld --defaults-file=/etc/mysql/second.cnf --initialize-insecure
fi
echo "[Service]
ExecStart=/usr/sbin/$0d --defaults-file=/etc/mysql/second.cnf
[Install]
WantedBy=multi-user.target" >/etc/systemd/system/second.service
systemctl enable --now second
"""


def test_two_servers_of_mariadb_or_mysql_are_added_and_their_nodes_are_replaced(server, build, sandbox):
    name, image = server
    second = [name, "-N", "--socket", "/run/mysqld/second.sock", "-e"]
    with booted(build, image) as lab:
        for machine in lab.machines.values():
            lab.install(machine)
        lab.db1.run(name, "-e", CLIENTS)
        for words in (["setup", *OTHERS, "--database", "none", "--vip", SECOND_ADDRESS],
                      ["add", "shop", "--restart", "--vip", ADDRESS]):
            lines = lines_of(lab.db1, *words)
            join(lab.witness, lines)
            assert "can fail over" in join(lab.db2, lines)
            wait_for("the end of its unit", lambda: "failoverd-setup" not in lab.db1.run("systemctl"), poll=0.2)
        client = write_to_mysql(lab, ADDRESS)
        lab.db1.run("sh", "-ec", FURTHER_SERVER + FURTHER_DATABASE, name, timeout=200)
        wait_for("the second server", lambda: lab.db1.run(*second, "SELECT 7", check=False) == "7\n", poll=0.2)
        lab.db1.run(*second, "CREATE SCHEMA own; CREATE TABLE own.own (n int PRIMARY KEY) SELECT 7 AS n")

        with undisturbed(client):
            lines = lines_in(interrupt_at_each_step(lab.db1, ["failoverctl", "add", "second", "--yes", "--restart"])[1])
            assert "create /etc/mysql/second.cnf" in refusal(lab.db2, *lines["db2"].split())
            lab.db2.run("sh", "-ec", FURTHER_SERVER)
            with ThreadPoolExecutor() as threads:  # each restarts failoverd
                list(threads.map(lambda machine: join(machine, lines), [lab.db2, lab.witness]))
            check_well(*lab.machines.values())
            assert lab.db1.run("systemctl", "is-enabled", "second", check=False).strip() == "disabled"

            db3 = spare(lab, "db3", "10.0.0.4", postgresql=False)
            db3.run("sh", "-ec", FURTHER_SERVER)
            if name == "mysql":  # whose agent may not create accounts
                assert "run this on db1" in refusal(lab.db2, "failoverctl", "member", "invite", "db3", db3.address)
            lines = lines_of(lab.db1, "member", "invite", "db3", db3.address)
            assert "clone" in interrupt_at_each_step(db3, lines["db3"].split())[0]
            check_well(*lab.machines.values())

        lab.db2.cut()
        # The master lists the successor by its name.
        lab.db1.run("sh", "-ec", "echo 10.0.0.5 successor.example >>/etc/hosts")
        successor = spare(lab, "successor", "10.0.0.5", postgresql=False)
        successor.run("sh", "-ec", FURTHER_SERVER)
        with undisturbed(client):
            successor.run(*lines_of(lab.db1, "member", "replace", "db2", successor.address)["db2"].split(), timeout=400)
            check_well(lab.db1, successor, db3, lab.witness)
        for service in "shop", "second":
            lab.witness.run("failoverctl", "switchover", service, "--to", "db2")
        check_well(lab.db1, successor, db3, lab.witness)
        check_acknowledged(client, lambda query: successor.run(name, "-N", "test", "-e", query))
        assert successor.run(*second, "SELECT n, @@read_only + 0 FROM own.own").split() == ["7", "0"]
