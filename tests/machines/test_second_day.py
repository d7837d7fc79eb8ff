"""All the changes of a cluster's life follow each other under writing clients, and nobody edits a file."""

import pytest

from expect import equal, run, wait_for
from lab import postgres_programs
from machines.growing import (SECOND_ADDRESS, SECOND_PORT, check_acknowledged, check_well, create_second_database,
                              lines_of, psql, set_up, spare, undisturbed, writing)
from machines.guided import LIMIT, join, status
from machines.pair import ADDRESS, MARKS, SERVICE

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("nftables")]


def service(machine, name=SERVICE):
    return next(s for s in status(machine)["services"] if s["name"] == name)


def order(machine, *words):
    return machine.run("failoverctl", *words, "--yes", timeout=LIMIT)


def check_shared(machines, ttl):
    """All have the same options, and their files and the lease have that TTL in seconds."""
    shown = {machine.run("failoverctl", "config", "show") for machine in machines}
    equal(len(shown), 1, "the number of different configurations")
    for machine in machines:
        in_files = [" ".join(line.split()) for line in machine.run("failoverctl", "config", "dump").splitlines()]
        assert "ttl = %ds" % ttl in in_files, in_files
        equal(service(machine)["lease_ttl_ms"], ttl * 1000)


def wait_for_a_write(client):
    wait_for("a write", lambda since=client.last_ack(): client.last_ack() > since)


def test_nodes_services_and_options_change_under_writing_clients(machines):
    lab = machines
    client = set_up(lab)
    db3, successor = spare(lab, "db3", "10.0.0.4"), spare(lab, "successor", "10.0.0.5")

    with undisturbed(client):
        order(lab.witness, "config", "set", "ttl=9s", "dns_names=orders.example.com")
        join(db3, lines_of(lab.db1, "member", "invite", "db3", db3.address))
        check_well(lab.db1, lab.db2, db3, lab.witness)
    check_shared([lab.db1, lab.db2, db3, lab.witness], 9)

    lab.db1.cut()
    wait_for("the failover", lambda: service(lab.db2)["holder"] in ("db2", "db3"), poll=0.2)
    wait_for_a_write(client)
    members = {"db1": successor, "db2": lab.db2, "db3": db3, "witness": lab.witness}
    nodes = list(members.values())

    with undisturbed(client):
        line = lines_of(lab.db2, "member", "replace", "db1", successor.address)["db1"]
        successor.run(*line.split(), timeout=LIMIT)
        check_well(*nodes)

        create_second_database(db3)
        lines = lines_of(db3, "add", "billing", "--restart", "--vip", SECOND_ADDRESS, "--clients", "10.0.0.0/24")
        for name, line in lines.items():
            members[name].run(*line.split(), timeout=LIMIT)
        check_well(*nodes)
    second = writing(lab.write("%s port=%d" % (SECOND_ADDRESS, SECOND_PORT), "-i", "20", "-t", "30000"))

    with undisturbed(client, second):
        order(successor, "config", "set", "orders.ttl=12s")
        check_shared(nodes, 12)
        order(lab.witness, "config", "undo")
        check_shared(nodes, 9)
        order(lab.witness, "settings", SERVICE, "set", "max_connections=150")
    with undisturbed(second):
        order(lab.witness, "restart", SERVICE, "--all")
        wait_for_a_write(client)
    equal([psql(node, "SHOW max_connections") for node in (successor, lab.db2, db3)], 3 * ["150"])
    check_well(*nodes)

    # The newest node has got the name into its certificate.
    if service(db3)["holder"] != "db1":
        order(lab.witness, "switchover", SERVICE, "--to", "db1")
    login = "host=orders.example.com hostaddr=%s user=app password=app dbname=postgres sslmode=verify-full " % ADDRESS
    login += "sslrootcert=%s/etc/ssl/failoverd/orders-ca.crt" % lab.db2.root
    check_acknowledged(client, lambda query: run(*lab.client(postgres_programs() + "/psql", "-XAtqc", query, login)))
    check_acknowledged(second, lambda query: psql(members[service(db3, "billing")["holder"]], query, SECOND_PORT))
