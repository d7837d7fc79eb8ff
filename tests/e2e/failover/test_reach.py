"""The other members test whether new connections reach the databases, and planned changes go by that."""

import os
import re
from pathlib import Path

import pytest

from expect import check, equal, run, wait_for
from harness.selection import databases
from lab import SERVICE, VIP
from observer import unused_numbers
from pairlab import Journal, exit_of, firewall, fit_pair, reported

pytestmark = [pytest.mark.needs("nftables"), pytest.mark.long_lease]


def close_port(node, where="", verdict="drop"):
    """Replication goes on, because it has its connection."""
    port = int(re.search(r"\bport = (\d+)", node.lab.configuration(node)).group(1))
    firewall(node, 'input iifname != "lo" %s tcp dport %d tcp flags & (syn | ack) == syn %s' % (where, port, verdict))


def wait_reach(asked, node, state):
    wait_for("the test of %s to be %s" % (node.name, state),
             lambda: reported(asked, node).get("reach", {}).get("state") == state, poll=0.1)


def reached_pair(lab):
    """The witness has reached the master, so its failures count from now on."""
    master, standby = fit_pair(lab)
    wait_for("both other members to reach the master", poll=0.1,
             condition=lambda: len(reported(master, master).get("reach", {}).get("reached_by", [])) == 2)
    return master, standby


def writes_again(writer):
    before = writer.last_ack()
    wait_for("another write", lambda: writer.last_ack() > before)


@databases("postgres", long=["mariadb", "mysql"])
def test_switchover_does_not_go_to_a_standby_behind_a_firewall(lab):
    """The first command comes before any member has noticed."""
    master, standby = reached_pair(lab)
    journal = Journal(master)
    close_port(standby)
    status, said = exit_of(master, "switchover", SERVICE)
    check(status != 0 and re.search("cannot (reach|connect)", said), said)
    wait_reach(master, standby, "failed")
    for command in (["switchover", SERVICE, "--to", standby.name], ["maintenance", "begin"], ["drain"]):
        status, said = exit_of(master, *command)
        check(status != 0 and "cannot reach" in said, said)
    check("switching" not in journal.text(), journal.text())
    for command in (["can-failover"], ["why-not", SERVICE], ["status"]):
        check("cannot reach" in master.ctl(*command, check=False), command)
    equal(exit_of(master, "can-failover")[0], 1)

    firewall(standby)
    wait_reach(master, standby, "passed")
    master.ctl("switchover", SERVICE)
    equal(lab.master(), standby.name)


@databases("postgres", long=["mariadb", "mysql"])
def test_switchover_goes_back_if_the_virtual_ip_cannot_be_reached(lab):
    master, standby = reached_pair(lab)
    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    local = lab.write_on(standby, unused_numbers())
    writes_again(writer)
    close_port(standby, "ip daddr " + VIP)
    status, said = exit_of(lab.witness, "switchover", SERVICE, timeout=120)
    equal(status, 1, said)
    check("witness cannot reach %s at %s" % (standby.name, VIP) in said, said)
    check("so %s is the master again" % master.name in said, said)
    writes_again(writer)
    check(local.acks(), "nothing was committed on the new master, so nothing could be lost")
    equal(lab.wait_whole()[0], master)
    equal(lab.missing(local.acks() + writer.acks()), [])
    # A way has failed only after 4 s, and nobody was served in that time.
    outage = wait_for("the outage", lambda: master.ctl_json("history", SERVICE)["history"][-1].get("outage_ms"))
    check(outage >= 4000, "an outage of %d ms is reported" % outage)


@pytest.mark.long
@pytest.mark.parametrize("command", ["drain", "maintenance begin"])
@databases("postgres")
def test_service_comes_back_to_a_node_that_was_drained(lab, command):
    master, standby = reached_pair(lab)
    close_port(standby, "ip daddr " + VIP, "reject with tcp reset")
    status, said = exit_of(master, *command.split(), timeout=120)
    check(status == 1 and "has come back, because witness cannot reach" in said, said)
    equal(lab.master(), master.name)
    master.ctl("maintenance", "end", check=False)


@pytest.mark.long
@databases("postgres")
def test_way_back_is_open_in_a_pause(lab):
    master, standby = reached_pair(lab)
    close_port(standby, "ip daddr " + VIP)
    master.ctl("pause", SERVICE)
    status, said = exit_of(master, "switchover", SERVICE, timeout=120)
    master.ctl("resume", SERVICE)
    check(status == 1 and "is the master again" in said, said)


@pytest.mark.long
@databases("postgres")
def test_forced_switchover_stays_and_is_not_called_served(lab):
    master, standby = reached_pair(lab)
    close_port(standby)
    wait_reach(master, standby, "failed")
    status, said = exit_of(master, "switchover", SERVICE, "--force", timeout=120)
    check(status == 0 and "cannot reach" in said, said)
    for node in lab.nodes.values():
        wait_reach(node, standby, "failed")
        said = node.ctl("status", check=False)
        check("is NOT served" in said and "[master_unreachable]" in said, said)
    equal(lab.master(), standby.name)


@pytest.mark.long
@databases("postgres")
def test_witness_behind_a_firewall_changes_nothing(lab):
    master, standby = reached_pair(lab)
    for node in master, standby:
        close_port(node, "ip saddr " + lab.witness.address)
    for old, new in (master, standby), (standby, master):
        fit_pair(lab)
        old.ctl("switchover", SERVICE)
        equal(lab.master(), new.name)
    wait_for("all to be well", lambda: "All is well" in lab.witness.ctl("status", check=False), poll=0.2)


@pytest.mark.long
@databases("postgres")
def test_failover_goes_to_the_only_standby_although_nobody_reaches_it(lab):
    master, standby = reached_pair(lab)
    close_port(standby)
    wait_reach(standby, standby, "failed")
    master.die()
    wait_for("the promotion", standby.is_primary, poll=0.1)


@pytest.mark.long
@pytest.mark.spoils_lab
@pytest.mark.skipif(not os.path.exists("/proc/net/if_inet6"), reason="this kernel has no IPv6")
@databases("postgres")
def test_switchover_goes_back_if_only_ipv6_is_closed(lab):
    master, standby = reached_pair(lab)
    lab.extra += '  vip { address = "fd77::100/64"  interface = "eth0" }\n'
    for number, node in enumerate(lab.nodes.values(), 1):
        run(*node.inside("sysctl", "-qw", "net.ipv6.conf.eth0.disable_ipv6=0"))
        run(*node.inside("ip", "addr", "add", "fd77::%d/64" % number, "dev", "eth0", "nodad"))
        Path(node.conf).write_text(lab.configuration(node), encoding="ascii")
        node.ctl("reload")
    wait_for("both other members to reach the new address", poll=0.1,
             condition=lambda: (r := reported(master, master).get("reach", {})).get("state") == "passed" and
             "fd77::100" in r["text"] and len(r["reached_by"]) == 2)
    close_port(standby, "ip6 daddr fd77::100")
    status, said = exit_of(master, "switchover", SERVICE, timeout=120)
    check(status == 1 and "at [fd77::100]" in said and "is the master again" in said, said)


def wait_for_knocks(node):
    def count():
        return int(re.search(r"packets (\d+)", run(*node.inside("nft", "list", "table", "inet", "adverse"))).group(1))

    close_port(node, "ip saddr " + node.lab.witness.address, "counter")
    wait_for("some knocks of the witness", lambda: count() >= 6, poll=0.5)


@pytest.mark.long
@databases("mariadb", "mysql")
def test_knocks_do_not_count_towards_max_connect_errors(lab):
    master, _ = reached_pair(lab)
    aborted = master.sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'")
    wait_for_knocks(master)
    equal(master.sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'"), aborted)


@pytest.mark.long
@pytest.mark.spoils_lab
@databases("postgres")
def test_knocks_are_not_in_the_log_of_connections(lab):
    def log():
        return Path("/proc/%d/fd/2" % master.postmaster()).read_text(errors="replace")

    master, _ = reached_pair(lab)
    master.sql("ALTER SYSTEM SET log_connections = on")
    master.sql("SELECT pg_reload_conf()")
    wait_for("a login in the log", lambda: master.sql("SELECT 1") and "connection received" in log(), poll=0.2)
    wait_for_knocks(master)
    check(lab.witness.address not in log(), log())
