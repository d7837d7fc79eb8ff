"""The other members test whether new connections reach the databases, and changes of master go by that."""

import os
import re
from pathlib import Path

import pytest

import firewalls
from expect import check, equal, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE, VIP
from observer import unused_numbers
from pairlab import Journal, exit_of, firewall, fit_pair, hold_fault, reported

# A member that has just tested several changes of master takes a rest, so each test has a new lab.
pytestmark = [pytest.mark.needs("nftables"), pytest.mark.long_lease, pytest.mark.own_lab]


def port_of(node):
    return int(re.search(r"\bport = (\d+)", node.lab.configuration(node)).group(1))


def close_port(node, where="", verdict="drop"):
    """Replication goes on, because it has its connection."""
    firewall(node, 'input iifname != "lo" %s tcp dport %d tcp flags & (syn | ack) == syn %s'
             % (where, port_of(node), verdict))


def wait_reach(asked, node, state):
    wait_for("the test of %s to be %s" % (node.name, state),
             lambda: reported(asked, node).get("reach", {}).get("state") == state, 90, 0.1)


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


def headline(node):
    return node.ctl("status", check=False).split("\n")[0]


def reconfigure(node, old, new):
    Path(node.conf).write_text(node.lab.configuration(node).replace(old, new), encoding="ascii")
    node.ctl("reload")


@pytest.mark.long
@pytest.mark.needs("iptables")
@databases("postgres", "mariadb")
def test_steady_cluster_stays_below_the_rate_of_ufw_limit(lab):
    master, standby = reached_pair(lab)
    writes_again(lab.write_by_address(unused_numbers(), patience_msec=10000))
    hold_fault(15)  # the logins that follow a clone
    firewalls.limit(lab, exempt=[])
    hold_fault(70, until=lambda: firewalls.n_rejected(master) + firewalls.n_rejected(standby))
    equal((firewalls.n_rejected(master), firewalls.n_rejected(standby)), (0, 0))
    check("is served by" in headline(lab.witness), headline(lab.witness))


@pytest.mark.long
@pytest.mark.needs("iptables")
@databases("postgres", "mariadb")
def test_probes_do_not_keep_a_standby_locked_out(lab):
    master, standby = reached_pair(lab)
    firewalls.limit(lab, exempt=[])

    def is_locked_out():
        run(*standby.inside("bash", "-c", ": </dev/tcp/%s/%d" % (master.address, port_of(master))), check=False)
        return "credentials_fail" in master.ctl("status", check=False)

    wait_for("the warning", is_locked_out, poll=1)
    wait_for("its end", lambda: "credentials_fail" not in master.ctl("status", check=False), 150, 1)


@databases(long=["postgres", "mariadb"])
def test_virtual_ip_that_closes_to_the_members_is_not_known_until_a_client_connects(lab):
    master, standby = reached_pair(lab)
    firewalls.applications(lab)
    master.ctl("switchover", SERVICE)
    wait_reach(lab.witness, standby, "unknown")
    check("not known" in headline(lab.witness), headline(lab.witness))

    # It is gone again before any listing of connections.
    wait_for("a short connection to count", poll=1, condition=lambda: (
        run("ip", "netns", "exec", lab.client, "bash", "-c", ": </dev/tcp/%s/%s" % (VIP, port_of(master))),
        "is served by" in headline(lab.witness))[1], limit=10)
    lab.wait_whole()
    equal(lab.master(), standby.name)


@shared_lab
def walled_lab(build, lab_class, lease):
    with lab_class(build=build, extra=lease) as lab:
        firewalls.applications(lab)
        yield lab.start_pair()


@databases(long=["postgres"])
def test_virtual_ip_that_no_member_has_reached_is_not_known_and_raises_no_alarm(walled_lab):
    lab = walled_lab
    master, standby = fit_pair(lab)
    wait_reach(lab.witness, master, "unproved")
    said = master.ctl("switchover", SERVICE)
    check("not known whether clients reach it" in said.strip().split("\n")[-1], said)
    wait_for("a status without an alarm", poll=0.2, condition=lambda: (
        (status := lab.witness.ctl_json("status"))["headline"]["level"] == "ok" and
        status["headline"]["title"] == "It is not known whether clients reach %s on %s." % (SERVICE, standby.name) and
        [e["state"] for e in status["evidence"] if (e["kind"], e["node"]) == ("reach", standby.name)] == ["unproved"]
        and exit_of(lab.witness, "check", "service")[0] == 0))

    wait_for("a short connection to count", poll=1, condition=lambda: (
        run("ip", "netns", "exec", lab.client, "bash", "-c", ": </dev/tcp/%s/%s" % (VIP, port_of(master))),
        "is served by" in headline(lab.witness))[1])
    equal(lab.master(), standby.name)


@pytest.mark.long
@databases("postgres", "mariadb")
def test_new_master_stays_if_clients_reach_it_and_the_members_do_not(lab):
    master, standby = reached_pair(lab)
    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    writes_again(writer)
    close_port(standby, "ip saddr %s ip daddr %s" % (firewalls.addresses(lab.nodes.values()), VIP))
    master.ctl("switchover", SERVICE)
    lab.outlast_lease()
    equal(lab.master(), standby.name)
    wait_for("all to be well", lambda: "All is well" in lab.witness.ctl("status", check=False), poll=0.2)


@pytest.mark.long
@databases("postgres")
def test_old_master_judges_the_virtual_ip_behind_the_firewall_of_the_manual(lab):
    master, standby = reached_pair(lab)
    firewalls.manual(lab)
    close_port(standby, "ip daddr " + VIP)
    status, said = exit_of(master, "switchover", SERVICE, timeout=120)
    check(status == 1 and "is the master again" in said, said)


@databases(long=["postgres", "mariadb"])
def test_service_comes_back_to_a_red_master_and_stays_there(lab):
    master, standby = reached_pair(lab)
    for node in master, standby:
        Path(node.dir, "well").touch()
        block = '  check "well" { file = "%s/well"  interval = 1s  timeout = 1s }\n' % node.dir
        reconfigure(node, "  vip {", block + "  vip {")
    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    writes_again(writer)
    close_port(standby, "ip daddr " + VIP)
    journal = Journal(standby)
    Path(master.dir, "well").unlink()
    journal.wait("going back to " + master.name)
    writes_again(writer)
    equal(lab.wait_whole()[0], master)
    journal = Journal(master)
    lab.outlast_lease(terms=1.5)  # a red master tries its standby again after 10 s
    check("switching" not in journal.text(), journal.text())
    equal(lab.missing(writer.acks()), [])


@databases("postgres", long=["mariadb"])
def test_mistyped_virtual_ip_gets_no_switchover_and_keeps_no_failover(lab):
    master, standby = reached_pair(lab)
    reconfigure(standby, VIP, "10.77.0.109")
    wait_for("the warning", lambda: "addresses_differ" in master.ctl("status", check=False), poll=0.2)
    status, said = exit_of(master, "switchover", SERVICE)
    check(status != 0 and "virtual IPs in the configuration of %s differ" % standby.name in said, said)

    writer = lab.write_by_address(unused_numbers(), patience_msec=1000)
    writes_again(writer)
    journal = Journal(standby)
    master.die()
    journal.wait("although it cannot be reached")
    check("is NOT served" in headline(standby), headline(standby))
    since = now()
    master.boot()
    wait_for("a write on the old master", lambda: writer.last_ack() > since, 120)
    equal(lab.missing(writer.acks()), [])


def wait_for_syn_probes(node):
    def count():
        return int(re.search(r"packets (\d+)", run(*node.inside("nft", "list", "table", "inet", "adverse"))).group(1))

    close_port(node, "ip saddr " + node.lab.witness.address, "counter")
    node.lab.witness.stop()
    node.lab.witness.start()
    wait_for("the first SYN probes of the witness", lambda: count() >= 2, poll=0.5)
    node.lab.outlast_lease()


@pytest.mark.long
@databases("mariadb", "mysql")
def test_syn_probes_do_not_count_towards_max_connect_errors(lab):
    master, _ = reached_pair(lab)
    aborted = master.sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'")
    wait_for_syn_probes(master)
    equal(master.sql("SHOW GLOBAL STATUS LIKE 'Aborted_connects'"), aborted)


@pytest.mark.long
@databases("postgres")
def test_syn_probes_are_not_in_the_log_of_connections(lab):
    def log():
        return Path("/proc/%d/fd/2" % master.postmaster()).read_text(errors="replace")

    master, _ = reached_pair(lab)
    master.sql("ALTER SYSTEM SET log_connections = on")
    master.sql("SELECT pg_reload_conf()")
    wait_for("a login in the log", lambda: master.sql("SELECT 1") and "connection received" in log(), poll=0.2)
    wait_for_syn_probes(master)
    check(lab.witness.address not in log(), log())
