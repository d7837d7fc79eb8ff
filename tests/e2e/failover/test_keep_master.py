"""During pause --keep-master the master needs no quorum, and nobody replaces it without its consent."""

import json
import re
import signal

import pytest

from expect import kill_pids, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE, VIP
from observer import unused_numbers
from pairlab import cut, exit_of, firewall, fit_pair, hold_fault, wait_refused
from safety import predicts
from synclab import configure, get, service, wait_for_writes, wait_protected, wait_until_told

TTL = 4


@shared_lab
def lab(build, lab_class):
    with lab_class(build=build, extra="  ttl = %ds\n" % TTL) as lab:
        yield lab.start_pair()


@databases("postgres", long=["mariadb"])
def test_kept_master_serves_alone_until_it_has_confirmed_the_resume(lab):
    primary, standby = fit_pair(lab)
    writer, server = lab.write_by_address(unused_numbers(), patience_msec=2000), primary.postmaster()
    wait_for("the client's first write", writer.last_ack)
    standby.ctl("pause", SERVICE, "--keep-master")
    predicts(standby, "cut_off", "kept", "kept_serves")
    since = now()
    cut(primary, standby, lab.witness)
    wait_for("a leader among the others",
             lambda: "is resumed, but cannot fail over" in standby.ctl("resume", SERVICE, check=False))
    hold_fault(2 * TTL)
    status = standby.ctl("status", check=False)
    assert "until the master confirms" in status and "still serves" in status and "A failover to" not in status
    wait_for("the journal to agree", lambda: standby.log().rpartition("a failover is ")[2].startswith("not possible"))
    late = now()
    wait_for("a write", lambda: writer.last_ack() > late)
    assert not writer.errors(since)
    firewall(primary)
    wait_for("the master to confirm", lambda: "until the master confirms" not in standby.ctl("status", check=False))
    assert lab.wait_whole()[0] is primary and primary.postmaster() == server


@databases("postgres")
@pytest.mark.asynchronous
def test_kept_master_that_is_off_is_replaced_when_the_operator_says_so(lab):
    primary, standby = fit_pair(lab)
    writer = lab.write_by_address(unused_numbers(), patience_msec=2000)
    standby.ctl("pause", SERVICE, "--keep-master")
    primary.die()
    dead = now()
    resume = ["resume", SERVICE, "--master-is-off"]
    wait_for("a leader among the others", lambda: "is resumed" in standby.ctl(*resume, check=False))
    assert "regardless of max_loss" in standby.ctl(*resume, check=False)
    wait_for("a write on the new master", lambda: (writer.last_ack() or 0) > dead + 1)
    for order in "pause master=keep", "resume master=off":
        wait_until_told(standby, order, "history", SERVICE, "--audit")


def replicate(lab, mode):
    """Returns the master, its standby, and a client that has begun to write."""
    primary, standby = fit_pair(lab)
    configure(lab, ["ttl = %ds" % TTL, "replication = " + mode])
    wait_protected(primary)
    writer = lab.write_by_address(unused_numbers(), patience_msec=30000)
    wait_for_writes(writer)
    return primary, standby, writer


def wait_for_planned(node, code):
    """Until @code is planned work, and nothing is critical."""
    def is_planned():
        problems = (node.ctl_json("status") or {}).get("problem_details", [])
        return (any(p["code"] == code and p.get("planned") for p in problems)
                and all(p["severity"] != "critical" for p in problems))

    wait_for("%s to be planned work on %s" % (code, node.name), is_planned, poll=0.2)


def address_lifetime(node):
    link, = json.loads(run("ip", "-j", "-n", node.namespace, "addr", "show", "dev", "eth0"))
    return next(a["valid_life_time"] for a in link["addr_info"] if a["local"] == VIP)


def resume(node):
    wait_until_told(node, "is resumed", "resume", SERVICE)
    wait_for("the master to confirm", lambda: "master_kept" not in service(node), poll=0.2)


@pytest.mark.spoils_lab
@databases("postgres", long=["mariadb"])
def test_kept_master_serves_without_failoverd_and_without_its_synchronous_standby(lab):
    primary, standby, writer = replicate(lab, "sync")
    since, server = now(), primary.postmaster()
    assert "safe on the master only" in standby.ctl("pause", SERVICE, "--keep-master")
    primary.stop()
    status, said = exit_of(standby, "resume", SERVICE, "--master-is-off", "--timeout", "6s")
    assert status == 4 and "still streams from" in said
    wait_for_planned(standby, "node_silent")
    assert "nothing has changed" in standby.ctl("resume", SERVICE, "--master-is-off", "--force", "--dry-run")
    standby.die()
    lab.witness.die()
    wait_for_writes(writer, 1)

    primary.start()
    wait_for_planned(primary, "no_quorum")
    assert lab.nodes[primary.ctl("who-is-master").split()[0]] is primary
    wait_for("the load balancer's check to pass", lambda: get(primary, "/primary")[0] == 200, poll=0.1)
    for mode in "cluster", "service":
        assert exit_of(primary, "check", mode)[0] == 1
    kill_pids(primary.processes("executor") + primary.processes("engine") + primary.processes("agent"))
    wait_for_writes(writer, TTL)

    standby.boot()
    lab.witness.boot()
    resume(primary)
    assert not writer.errors(since) and primary.postmaster() == server
    wait_protected(primary)
    assert not lab.missing(writer.acks())


@pytest.mark.spoils_lab
@databases("postgres", long=["mariadb"])
@pytest.mark.alerts("unverified", "second_master")
def test_kept_master_has_no_deadline_until_the_resume(lab):
    primary, standby, writer = replicate(lab, "sync")
    standby.ctl("pause", SERVICE, "--keep-master")
    assert address_lifetime(primary) > TTL
    for failure in "processes_hung", "kernel_hung", "machine_paused":
        predicts(standby, failure, "kept")
    kill_pids(primary.pids(), signal.SIGSTOP)
    hold_fault(TTL)
    kill_pids(primary.database_pids(), signal.SIGCONT)
    wait_for_writes(writer, 1)
    kill_pids(primary.pids(), signal.SIGCONT)
    resume(standby)
    assert address_lifetime(primary) <= TTL
    timeouts = re.findall(r'"timeout": (\d+)', run(*primary.inside("nft", "-j", "list", "ruleset")))
    assert timeouts and all(int(seconds) <= TTL for seconds in timeouts)
    wait_protected(primary)
    fit_pair(lab)
    primary.stop()
    wait_for("the standby to take over", standby.is_primary, poll=0.1)
    assert not primary.is_primary() and not lab.missing(writer.acks())


@pytest.mark.spoils_lab
@databases("postgres", long=["mariadb"])
def test_commits_without_a_standby_survive_a_power_failure_of_the_kept_master(lab):
    primary, standby, writer = replicate(lab, "strict")
    assert "add --force" in standby.ctl("pause", SERVICE, "--keep-master")
    assert service(primary)["replication"]["copies"] == 1
    standby.ctl("pause", SERVICE, "--keep-master", "--force")
    standby.die()
    wait_for_writes(writer, 1)
    primary.die()
    standby.boot()
    wait_until_told(standby, "is resumed", "resume", SERVICE, "--master-is-off")
    wait_refused(standby, "not a synchronous standby")
    primary.boot()
    assert lab.wait_whole()[0] is primary
    wait_protected(primary)
    assert not lab.missing(writer.acks())


@pytest.mark.spoils_lab
@databases("postgres")
def test_switchover_during_the_pause_keeps_the_new_master(lab):
    primary, standby, writer = replicate(lab, "sync")
    standby.ctl("pause", SERVICE, "--keep-master")
    standby.ctl("switchover", SERVICE, "--force")
    assert not primary.has_address() and not primary.is_primary()
    wait_for("the new master to be kept", lambda: service(standby).get("master_independent"), poll=0.2)
    standby.stop()
    wait_for_writes(writer, TTL)
    assert not lab.missing(writer.acks())


@pytest.mark.long
@pytest.mark.spoils_lab
@databases("postgres")
def test_plain_pause_and_stop_name_the_option_that_avoids_a_shutdown(lab):
    primary, _ = fit_pair(lab)
    assert "--keep-master avoids that" in primary.ctl("pause", SERVICE)
    wait_until_told(primary, "--keep-master", "drain", "--for-stop")
