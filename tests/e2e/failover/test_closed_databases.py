"""With a configuration that says nothing about it, a database is no more open than it was before its adoption, and its
replication has a password and verified TLS."""

import re
from pathlib import Path

import pytest

from closedlab import Closed
from expect import now, run, wait_for
from failover.test_passwords import having, reconnect, replicates
from harness.selection import databases
from lab import SERVICE, VIP
from synclab import wait_protected

PUBLIC = "10.78.0.%s"
LOCAL_USER = ("setpriv", "--reuid", "daemon", "--regid", "daemon", "--clear-groups")
ADMIN_PORT, COPY_PORT = 33062, 4444
LIMIT = 90
# Where the password has to be: our files, and what a replica logs in with. MySQL keeps that in an InnoDB table.
KEEPERS = re.compile(r"replication\.password|passfile\.accepted|master\.info|mysql\.ibd|undo_\d+|#ib_.*")


def is_postgres(node):
    return node.user == "postgres"


def start_private_postgres(node, settings):
    server = node.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
    run(*server, node.lab.bin + "/initdb", "-Nk", "-A", "peer", "--auth-host=scram-sha-256", "-D", node.data_dir,
        cwd="/")
    with open(node.data_dir + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("unix_socket_directories = '%s'\nlisten_addresses = 'localhost,%s'\n%s"
                   % (node.socket_dir, node.address, settings))
    run(*server, node.lab.bin + "/pg_ctl", "-D", node.data_dir, "-w", "-l", "/dev/null", "start", cwd="/")


@pytest.fixture
def lab(build, database, lab_class, sandbox):
    """Not started yet. The machines have a second, public network, on which the databases do not listen."""
    class Lab(Closed, lab_class):
        settings = ""  # more of PostgreSQL's

        def bootstrap(self):
            if database != "postgres":
                return super().bootstrap()
            start_private_postgres(self.db1, self.settings)
            wait_for("db1 to see its database", lambda: "running" in self.db1.ctl("status", check=False), poll=0.2)
            return self.db1.ctl("bootstrap", SERVICE, "--adopt", "--restart")

    with Lab(build=build, profile="cloud") as made:
        run("ip", "-n", made.client, "addr", "add", PUBLIC % 50 + "/24", "dev", "eth0")
        for node in made.databases():
            run(*node.inside("ip", "addr", "add", PUBLIC % node.name[-1] + "/24", "dev", "eth0"))
            if database != "postgres":
                node.options = node.options.replace("bind_address = *\n", "") + "bind_address = 127.0.0.1\n"
                node.options += "extra_port = %d\n" % ADMIN_PORT if database == "mariadb" else ""
                Path(node.dir, "my.cnf").write_text(node.option_file())
        yield made


def stranger(lab):
    return ["ip", "netns", "exec", lab.client]


def ports_of(node):
    return [5432] if is_postgres(node) else [3306, ADMIN_PORT, COPY_PORT]


def answers(lab, address):
    command = "exec 3<>/dev/tcp/%s/%d && echo open" % (address, ports_of(lab.db1)[0])
    return "open" in run(*stranger(lab), "timeout", "10", "bash", "-c", command, check=False).split()


def logs_in(lab, who, address, port):
    """As the replication user, without a password."""
    if is_postgres(lab.db1):
        client = [lab.bin + "/psql", "-XAtwc", "SHOW server_encoding", "-U", "failoverd", "-h", address, "-d"]
        commands = [[*client, "postgres"], [*client, "replication=true"]]
    else:
        commands = [["mariadb", "--no-defaults", tls, "-NBe", "SELECT 'UTF8'", "-u", "failoverd", "-h", address,
                     "-P", str(port)] for tls in ("--ssl", "--skip-ssl")]
    return any(re.match("UTF8|SQL_ASCII", run(*who, "timeout", "10", *command, check=False, cwd="/"))
               for command in commands)


def open_doors(lab):
    everybody = {"a stranger": stranger(lab), **{"a user of " + n.name: n.inside(*LOCAL_USER) for n in lab.databases()}}
    return [(name, server.name, port) for name, who in everybody.items() for server in lab.databases()
            for port in ports_of(server) if logs_in(lab, who, server.address, port)]


def check_listeners(lab):
    assert answers(lab, VIP)
    for node in lab.databases():
        assert answers(lab, node.address) and not answers(lab, PUBLIC % node.name[-1]), node.name


def is_verified(standby, how="sslmode=verify-full"):
    if is_postgres(standby):
        conninfo = standby.sql("SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'")
        return how in conninfo.replace("'", "")
    status = run(*[word.replace("-NBe", "-Be") for word in standby.client("SHOW REPLICA STATUS\\G")], cwd="/")
    return all(re.search(name + ": Yes", status) for name in ("SSL_Allowed", "SSL_Verify_Server_Cert", "IO_Running"))


def password_of(node):
    return Path(node.dir, "lib/agents", SERVICE, "replication.password").read_text().strip().split(":")[-1]


def check_secrecy(lab):
    password = password_of(lab.db1)
    assert len(password) == 32 and password == password_of(lab.db2)
    files = having([*Path(lab.dir).rglob("*"), *Path(lab.memory).rglob("*")], password)
    assert [path for path in files if not KEEPERS.fullmatch(path.name) or path.stat().st_mode & 0o007] == []
    assert not having((Path("/proc", str(pid), name) for node in lab.nodes.values() for pid in node.pids()
                       for name in ("cmdline", "environ")), password)


def wait_closed(lab):
    wait_for("every door to be closed", lambda: not open_doors(lab), LIMIT, 0.5)


def says(node, command, text):
    return text in node.ctl(command, check=False)


@databases("postgres", "mariadb", long=["mysql"])
def test_new_cluster_opens_nothing(lab):
    one, two = lab.start_pair().wait_whole()
    check_listeners(lab)
    assert open_doors(lab) == [] and is_verified(two)

    standby = two.postmaster()
    one.ctl("switchover", SERVICE)
    assert lab.wait_whole() == (two, one) and two.postmaster() == standby
    check_listeners(lab)
    assert open_doors(lab) == [] and is_verified(one)
    assert not says(two, "safety", "Replication ")
    two.ctl("wait", "well")
    check_secrecy(lab)


@databases("postgres", "mariadb", long=["mysql"])
def test_running_pair_closes_under_load(lab, database):
    lab.rewrite(is_trusted=True)
    one, two = lab.start_pair().wait_whole()
    wait_protected(one)
    assert logs_in(lab, two.inside(*LOCAL_USER), one.address, ports_of(one)[0])
    servers = one.postmaster(), two.postmaster()
    writer = lab.write_by_address(patience_msec=20000)
    wait_for("the first write", writer.last_ack)
    since = now()

    lab.rewrite(is_trusted=False)
    for node in lab.nodes.values():
        node.ctl("reload")
    wait_closed(lab)
    if database == "mariadb":
        wait_for("the pending restart", lambda: says(two, "status", "db1 is not fully protected: TLS is pending"),
                 poll=0.3)
        assert says(two, "safety", "TLS is pending")
        wait_for("the standby to have the password", lambda: password_of(two) in Path(
            two.data_dir, "master.info").read_text(), LIMIT, 0.3)
    else:
        wait_for("verified TLS", lambda: is_verified(two), LIMIT, 0.3)
    lab.wait_whole()
    reconnect(two)
    replicates(one, two)
    assert writer.errors(since) == [] and lab.missing(writer.acks()) == []
    assert (one.postmaster(), two.postmaster()) == servers and lab.master() == "db1"
    check_secrecy(lab)


@databases(long=["postgres", "mariadb", "mysql"])
def test_closing_survives_a_crash_and_an_absent_standby(lab):
    lab.rewrite(is_trusted=True)
    one, two = lab.start_pair().wait_whole()
    lab.rewrite(is_trusted=False)
    for node in lab.nodes.values():
        node.ctl("reload")
    wait_for("a password", Path(one.dir, "lib/agents", SERVICE, "replication.password").exists, LIMIT)
    two.die()
    for pattern in "replication.*", "passfile.*", "tls.conf":  # as if it had gone a moment earlier
        for path in Path(two.dir, "lib/agents", SERVICE).glob(pattern):
            path.unlink()
    one.die()
    one.boot()
    wait_for("the master", one.is_primary, LIMIT, 0.3)
    wait_for("the master to close", lambda: not logs_in(lab, one.inside(*LOCAL_USER), one.address, ports_of(one)[0]),
             LIMIT, 0.5)

    two.boot()
    lab.write_by_address(patience_msec=20000)
    replicates(one, two)
    wait_closed(lab)
    wait_for("verified TLS", lambda: is_verified(two), LIMIT, 0.3)

    # The line removes no protection.
    lab.rewrite(is_trusted=True)
    for node in lab.nodes.values():
        node.ctl("reload")
    wait_protected(one)
    one.die()
    wait_for("the failover", two.is_primary, LIMIT, 0.3)
    one.boot()
    replicates(two, one)
    wait_for("verified TLS", lambda: is_verified(one), LIMIT, 0.3)
    assert open_doors(lab) == []


@databases(long=["postgres"])
def test_own_certificate_stays_and_is_verified_by_the_password(lab):
    pem = lab.dir + "/own.pem"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=own", "-keyout", pem, "-out", pem)
    run("chown", "postgres", pem)
    Path(pem).chmod(0o600)
    lab.settings = "ssl = on\nssl_cert_file = '%s'\nssl_key_file = '%s'\n" % (pem, pem)
    one, two = lab.start_pair().wait_whole()
    wait_for("channel binding", lambda: is_verified(two, "channel_binding=require"), LIMIT, 0.3)
    assert one.sql("SHOW ssl_cert_file") == pem and not says(one, "safety", "Replication ")


@databases(long=["postgres"])
def test_replication_outlasts_the_removal_of_the_service(lab):
    one, two = lab.start_pair().wait_whole()
    for node in one, two:
        node.ctl("remove", SERVICE, "--yes")
    for node in one, two:
        run("rm", "-r", str(Path(node.dir, "lib/agents", SERVICE)))
        node.sql("SELECT pg_reload_conf()")
    reconnect(two)
    one.sql("INSERT INTO ledger VALUES (1)")
    wait_for("the row", lambda: two.sql("SELECT count(*) FROM ledger") == "1" and is_verified(two), LIMIT, 0.3)


@databases(long=["postgres"])
def test_standby_that_was_started_before_failoverd_gets_the_virtual_ip(lab):
    """As at a boot, when ip_nonlocal_bind is off again."""
    def listens():
        return VIP + ":5432" in run(*standby.inside("ss", "-Hltn"))

    standby = lab.start_pair().db2
    standby.stop()
    run(*standby.inside("sysctl", "-q", "net.ipv4.ip_nonlocal_bind=0"))
    run(*standby.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", lab.bin + "/pg_ctl",
                        "-D", standby.data_dir, "-w", "-l", "/dev/null", "restart"), cwd="/")
    assert not listens()
    standby.start()
    wait_for("the standby to listen on the virtual IP", listens, poll=0.2)
    lab.wait_whole()
