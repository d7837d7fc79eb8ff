"""The tutorials, word for word, on bare machines: the installation, and the guided set-up of each service."""

import pytest

from expect import check, run
from machines.guided import follow_tutorial
from machines.pair import ADDRESS, MARKS, TUTORIAL, read_steps
from machines.test_packaged import booted

pytestmark = [*MARKS, pytest.mark.own_lab]

COMMANDS_MAX = 10  # on all machines together, after the packages

# Notes which addresses its machine has when it is told to stop.
PROXY = """[Service]
RemainAfterExit=yes
ExecStop=/bin/sh -c 'ip address >/root/addresses'
"""


def holders(pair):
    return [m for m in pair.machines.values() if ADDRESS in run("ip", "-n", pair.namespace(m.name), "addr")]


@pytest.mark.long
def test_postgresql(machines):
    assert read_steps("postgresql.md")[1] == TUTORIAL[2]
    for said in machines.install_by_the_tutorial():
        check("failoverctl setup" in said, said)
    # No dependency has brought option files for MySQL, or an alternative for them.
    machines.witness.run("test", "!", "-e", "/etc/mysql")
    assert "my.cnf" not in machines.witness.run("update-alternatives", "--get-selections")
    machines.witness.run("/usr/libexec/failoverd/failoverd-mysql", "--version")

    assert follow_tutorial(machines, "postgresql.md") <= COMMANDS_MAX
    psql = ["runuser", "-u", "postgres", "--", "psql", "-XAtc"]
    assert "verify-full" in machines.db1.run(*psql, "SELECT conninfo FROM pg_stat_wal_receiver")
    machines.db2.run(*psql, "CREATE ROLE app LOGIN PASSWORD 'app'")
    machines.db1.run("psql", "host=%s user=app password=app dbname=postgres sslmode=verify-full "
                     "sslrootcert=/etc/ssl/failoverd/orders-ca.crt" % ADDRESS, "-c", "SELECT 1")
    assert machines.db1.run("grep", "-c", "BEGIN CERTIFICATE", "/etc/ssl/failoverd/orders.crt") == "2\n"  # with its CA
    # The database's user may look, but not order.
    machines.db1.run("runuser", "-u", "postgres", "--", "failoverctl", "status")
    assert "role operate" in machines.db1.run("runuser", "-u", "postgres", "--", "failoverctl", "pause", "orders",
                                              check=False)


@pytest.fixture(params=["mariadb", "mysql"])
def server(request):
    """Its name and its image, which must be made before the sandbox takes the network away."""
    return request.param, request.getfixturevalue(request.param + "_image")


@pytest.mark.long
def test_mariadb_and_mysql(server, build, sandbox):
    name, image = server
    with booted(build, image) as lab:
        package, database = read_steps(name + ".md")[1].splitlines()
        lab.on_each(lab.machines.values(), "sh", "-c", package)
        lab.on_each(lab.databases(), "sh", "-c", database)
        lab.db1.run(name, "-e", "CREATE SCHEMA shop; CREATE TABLE shop.own (n int PRIMARY KEY) SELECT 7 AS n")
        lab.db1.run(name, "-e", "CREATE USER app IDENTIFIED BY 'app'; GRANT SELECT ON shop.* TO app")
        assert follow_tutorial(lab, name + ".md") <= COMMANDS_MAX
        # Clients that know nothing of the cluster's CA still get in. Those of Debian 13 verify the server by default.
        lab.db1.run(name, "-h", lab.db2.address, "-uapp", "-papp", "-e", "SELECT n FROM shop.own")
        assert lab.db2.run(name, "-Ne", "SELECT n FROM shop.own") == "7\n"
        assert "SSL_Verify_Server_Cert: Yes" in lab.db1.run(name, "-Ee", "SHOW REPLICA STATUS")

        def expiry():
            return lab.db1.run(name, "-Ne", "SHOW GLOBAL STATUS LIKE 'Ssl_server_not_after'")

        before, position = expiry(), "SELECT @@gtid_binlog_pos" if name == "mariadb" else "SELECT @@gtid_executed"
        written = lab.db1.run(name, "-Ne", position)
        assert "has reloaded it" in lab.db1.run("failoverctl", "tls", "database")
        assert expiry() != before and lab.db1.run(name, "-Ne", position).count(",") == written.count(",")
        lab.db1.off()
        lab.db1.boot()
        lab.db1.run("failoverctl", "wait", "well", timeout=200)


@pytest.mark.long
def test_address_moves_and_leaves_before_its_proxy_stops(machines):
    lab = machines
    for machine in lab.machines.values():
        lab.install(machine)
    assert follow_tutorial(lab, "address.md") <= COMMANDS_MAX
    master, = holders(lab)
    assert master is not lab.witness
    master.write("/etc/systemd/system/nginx.service", PROXY)
    master.run("systemctl", "start", "nginx")
    master.off()
    addresses = master.read("/root/addresses")
    check(master.address in addresses and ADDRESS not in addresses, "the proxy was stopped with\n" + addresses)
