"""The guided set-up where it must take care: databases in use, certificates, obstacles, and interruptions."""

import json
import os
import signal
import subprocess

import pytest

from expect import now, run, wait_for
from machines.guided import OTHERS, begin, check_safe, join, lines_in, status, type_in
from machines.pair import ADDRESS, CONFIGURATION, MARKS, POSTGRESQL
from machines.test_packaged import booted

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("nftables")]

DATA = "/var/lib/postgresql/%s/main" % POSTGRESQL
RECORD = CONFIGURATION + ".procedure"

# A server that needs no restart for failoverd. Its certificate is from a company's CA, and ends in two days.
IN_USE = """
cd /etc/postgresql/*/main
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
$new -subj /CN=company -days 99 -keyout /root/company.key -out /root/company.crt
$new -subj /CN=db1 -days 2 -CA /root/company.crt -CAkey /root/company.key -keyout own.key -out own.crt \
    -addext subjectAltName=IP:10.0.0.1 -addext basicConstraints=CA:FALSE
chown postgres own.key
echo "listen_addresses = '0.0.0.0'
wal_log_hints = on
ssl_cert_file = '$PWD/own.crt'
ssl_key_file = '$PWD/own.key'" >>postgresql.conf
echo 'host all app 10.0.0.0/24 scram-sha-256' >>pg_hba.conf
systemctl restart postgresql
"""


def psql(machine, query):
    return machine.run("runuser", "-u", "postgres", "--", "psql", "-XAtq",
                       "-c", "SET default_transaction_isolation = 'read committed'", "-c", query).strip()


def install(lab, *with_database):
    for machine in lab.machines.values():
        lab.install(machine)
    lab.on_each(with_database, "apt-get", "install", "-y", "-q", "postgresql")


def refusal(machine, *options):
    """What the command says. It must have left nothing behind."""
    before = set(os.listdir(machine.root + "/etc/failoverd"))
    said = machine.run("failoverctl", "setup", *options, check=False, timeout=200)
    assert set(os.listdir(machine.root + "/etc/failoverd")) == before, said
    return said


def test_database_in_use_keeps_its_clients_and_its_certificate(machines):
    lab = machines
    install(lab, *lab.databases())
    lab.db1.run("sh", "-ec", IN_USE)
    lab.add_clients()
    psql(lab.db1, "ALTER SYSTEM SET default_transaction_isolation = serializable")  # which a standby refuses
    psql(lab.db2, "CREATE TABLE own AS SELECT 'of db2' AS name")
    table = psql(lab.db2, "SELECT pg_relation_filepath('own')")
    server = psql(lab.db1, "SELECT pg_postmaster_start_time(), current_setting('ssl_cert_file')")
    client = lab.write(lab.db1.address, "-i", "20", "-t", "60000")
    wait_for("the first write", client.last_ack)
    since = now()

    assert "--database-ca" in refusal(lab.db1, "--yes", *OTHERS)
    lines = begin(lab.db1, *OTHERS, "--vip", ADDRESS, "--database-ca", "/root/company.crt")
    words = lines["db2"].split()[2:]
    assert "another member" in refusal(lab.witness, *words, "--force")
    assert "--replace-data" in refusal(lab.db2, *words)
    assert psql(lab.db2, "SELECT name FROM own") == "of db2"
    assert "run on witness" in join(lab.db2, lines, "--replace-data")
    assert "has been used" in refusal(lab.witness, *words)
    assert "can fail over" in join(lab.witness, lines)

    lab.db2.run("grep", "-q", "of db2", "%s.before-failoverd/%s" % (DATA, table))
    assert psql(lab.db1, "SELECT pg_postmaster_start_time(), current_setting('ssl_cert_file')") == server
    assert "verify-full" in psql(lab.db2, "SELECT conninfo FROM pg_stat_wal_receiver")
    done = now()
    wait_for("a later write", lambda: client.last_ack() > done)
    assert [line for line in client.lines if line.startswith("error") and int(line.split()[1]) / 1e6 >= since] == []

    # Each server is verified by the other one, and the end of either certificate is announced.
    for machine in lab.databases():  # the clone has it too
        psql(machine, "ALTER SYSTEM RESET default_transaction_isolation")
    lab.witness.run("failoverctl", "switchover")
    psql(lab.db2, "SELECT pg_reload_conf()")
    wait_for("db1 to stream", lambda: lab.ask(lab.db1, "SELECT status FROM pg_stat_wal_receiver") == "streaming",
             poll=0.2)
    assert "keeps its certificate" in lab.db1.run("failoverctl", "tls", "database")
    lab.db2.run("sh", "-ec", "cd /etc/ssl/failoverd; openssl req -new -key main.key -subj /CN=db2 | "
                "openssl x509 -req -CA $0/ca.crt -CAkey $0/ca.key -days -1 -out main.crt", "/var/lib/failoverd/tls")
    wait_for("the warning", lambda: "database on db2" in lab.db2.run("failoverctl", "status", check=False), poll=0.2)
    assert "has reloaded it" in lab.db2.run("failoverctl", "tls", "database")
    lab.db2.run("failoverctl", "wait", "well")


def test_obstacles_are_found_before_any_change_and_answers_can_be_taken_back(machines):
    lab = machines
    install(lab, lab.db1)
    options = ["--yes", *OTHERS, "--restart"]
    assert "--restart" in refusal(lab.db1, "--yes", *OTHERS)
    assert "repeat with --yes" in refusal(lab.db1, *options[1:])
    assert "dry run" in refusal(lab.db1, *options, "--dry-run")
    assert "another host" in refusal(lab.db1, *options, "--vip", "10.0.0.50")
    firewall = ["ip", "netns", "exec", lab.namespace("db2"), "nft"]
    run(*firewall, "table inet wall { chain in { type filter hook input priority 0; tcp dport 7001 drop; }; }")
    assert "cannot reach db2:7001;" in refusal(lab.db1, *options)
    run(*firewall, "delete table inet wall")
    lab.db1.run("systemd-run", "--unit=other", "--socket-property=ListenStream=4001", "true")
    assert "port 4001 (clients) is in use" in refusal(lab.db1, *options)
    lab.db1.run("systemctl", "stop", "other.socket")

    lines = begin(lab.db1, *options, "--service", "typo")
    assert begin(lab.db1) == lines
    assert "is not installed here" in refusal(lab.db2, *lines["db2"].split()[2:])
    join(lab.witness, lines)
    assert "--discard" in lab.db1.run("failoverctl", "setup", *options, "--service", "orders", check=False)
    for machine in lab.db1, lab.witness:
        machine.run("failoverctl", "setup", "--discard")
    assert psql(lab.db1, "SHOW listen_addresses") == "localhost"

    # A reboot ends the tokens and the unit. Where there is no database yet, a clone makes one.
    old = begin(lab.db1, *options, "--service", "orders")
    lab.db1.off()
    lab.db1.boot()
    lab.db1.run("rm", "/var/lib/failoverd/tls/invited-witness")  # these machines keep the kernel's time of boot
    assert "has expired" in refusal(lab.witness, *old["witness"].split()[2:])
    lines = begin(lab.db1)
    lab.db2.run("sh", "-ec", "apt-get install -y -q postgresql; pg_dropcluster --stop $0 main", POSTGRESQL, timeout=200)
    join(lab.witness, lines)
    join(lab.db2, lines)
    check_safe(lab)
    assert "too far" in lab.witness.run("failoverctl", "setup", "--discard", check=False)


def step_of(machine):
    try:
        return json.loads(machine.read(RECORD)).get("step")
    except FileNotFoundError:
        return None


def kill_at_each_step(machine, words, meanwhile=lambda: None):
    """Repeats the command, and kills it whenever it has begun a further step. Returns those steps."""
    seen = []
    while True:
        with subprocess.Popen(machine.inside(*words), stdin=subprocess.DEVNULL, start_new_session=True) as process:
            def has_moved():
                meanwhile()
                return process.poll() is not None or step_of(machine) not in [None, *seen]

            wait_for("a further step", has_moved, limit=300, poll=0.001)
            if process.poll() is not None:
                assert process.returncode == 0
                return seen
            seen.append(step_of(machine))
            os.killpg(process.pid, signal.SIGKILL)
        wait_for("its end", lambda: "failoverctl setup --yes" not in machine.run("ps", "-eo", "args"))


def test_three_databases_become_strict_although_each_step_is_killed(machines):
    lab = machines
    install(lab, *lab.machines.values())
    psql(lab.db2, "SELECT pg_switch_wal()")  # as archiving does: unused, but ahead of db1
    said = type_in(lab.db1, "failoverctl setup --dry-run", "db2=10.0.0.2 10.0.0.3", "db2=10.0.0.2 witness=10.0.0.3",
                   ADDRESS, "", "")
    assert "write a machine as" in said and "from sync to strict" in said and 'service "main"' in said
    seen = []

    def kill_background():
        if step_of(lab.db1) not in [None, *seen]:
            seen.append(step_of(lab.db1))
            lab.db1.run("systemctl", "kill", "-s", "KILL", "failoverd-setup", check=False)

    assert kill_at_each_step(lab.db1, ["failoverctl", "setup", "--yes", "--restart", "--vip", ADDRESS,
                                       "--member", "db2=10.0.0.2", "--member", "witness=10.0.0.3"])
    lines = lines_in(lab.db1.run("failoverctl", "setup", "--yes"))
    assert "clone" in kill_at_each_step(lab.db2, lines["db2"].split(), kill_background)
    assert len(seen) > 1
    assert status(lab.db1)["services"][0]["replication"]["mode"] == "sync"
    join(lab.witness, lines)
    check_safe(lab)
    assert all("replication = strict\n" in machine.read(CONFIGURATION) for machine in lab.machines.values())
    assert "is set up" in lab.db1.run("failoverctl", "setup")


def test_mariadb_gets_its_unit_back_if_the_takeover_fails_and_its_replica_is_kept(build, mariadb_image, sandbox):
    with booted(build, mariadb_image) as lab:
        for number, machine in enumerate(lab.databases(), 1):
            machine.write("/etc/mysql/mariadb.conf.d/60-own.cnf",
                          "[mariadb]\nserver_id = %d\nlog_bin = own\nbind_address = *\n" % number)
            machine.run("systemctl", "restart", "mariadb")
        lab.db1.run("mariadb", "-e", "CREATE USER copy IDENTIFIED BY 'copy'; GRANT REPLICATION SLAVE ON *.* TO copy;"
                    "CREATE SCHEMA shop; CREATE TABLE shop.own (n int PRIMARY KEY)")
        lab.db2.run("mariadb", "-e", "CHANGE MASTER TO master_host = '10.0.0.1', master_user = 'copy', "
                    "master_password = 'copy', master_use_gtid = slave_pos; START SLAVE")
        wait_for("the replica's table", lambda: "own" in lab.db2.run("ls", "/var/lib/mysql/shop", check=False))
        install(lab)
        lines = begin(lab.db1, *OTHERS, "--restart")
        join(lab.witness, lines)
        assert "--restart" in refusal(lab.db2, *lines["db2"].split()[2:])

        lab.db1.run("chown", "root", "/etc/failoverd/replication")
        assert "has failed on db1" in join(lab.db2, lines, "--restart", check=False)
        lab.db1.run("systemctl", "is-active", "mariadb")
        assert lab.db1.run("mariadb", "-Ne", "INSERT INTO shop.own VALUES (1); SELECT @@read_only + 0") == "0\n"

        lab.db1.run("chown", "mysql", "/etc/failoverd/replication")
        assert "is repeated now" in lab.db1.run("failoverctl", "setup")
        said = lab.db2.run("failoverctl", "setup", timeout=300)
        assert "can fail over" in said and "copying" not in lab.db2.journal()
        assert lab.db2.run("mariadb", "-Ne", "SELECT n FROM shop.own") == "1\n"
