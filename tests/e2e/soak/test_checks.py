"""Each check of "make soak" fails when somebody does behind failoverd's back what the check is there to find."""

import random

import pytest

from expect import Failure, now, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from matrixlab import Clients
from pairlab import firewall
from soak import burdens, checks
from soak.rounds import Command, Round
from soak.setups import Setup

pytestmark = [pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("nftables")]


@shared_lab
def lab(build):
    with Setup().lab(build) as lab:
        yield lab.start_pair()


def test_unreported_loss_and_false_claims_are_found(lab):
    clients = Clients(lab)
    one = Round(lab, clients, random.Random(1))
    assert not one.judge(set())
    claims = [command.has_happened for command in one.commands() if command.has_happened]
    assert len(claims) > 5
    for has_happened in claims:
        with pytest.raises(Failure, match="has claimed"):
            checks.command_was_truthful(0, "done", has_happened, limit=0.1)

    one.master.sql("DELETE FROM ledger WHERE n = %d" % clients.acks()[0][0])
    missing = lab.missing(clients.acks())
    with pytest.raises(Failure, match="are missing"):
        checks.loss_is_permitted("sync", missing)
    with pytest.raises(Failure, match="to admit 1 lost"):
        checks.loss_is_reported(one.master, one.epoch, "async", missing, limit=1)


def test_second_writer_is_found_with_its_consequences(lab):
    clients = Clients(lab)
    master, standby = checks.heals(lab, clients)
    master.ctl("pause", SERVICE)
    standby.stop()
    wait_for("the agent to end", lambda: not standby.processes("agent"), poll=0.1)
    standby.sql("SELECT pg_promote()")
    for node in standby, master:
        clients.wait_for_writes(node, 1)
    with pytest.raises(Failure, match="both servers"):
        clients.check_one_writable()
    with pytest.raises(Failure, match="equal data"):
        checks.data_are_equal(lab, clients, limit=1)
    with pytest.raises(Failure, match="a master that could fail"):
        checks.heals(lab, clients, limit=1)


def test_a_long_wait_and_an_outage_that_nobody_reports_are_found(lab):
    """A firewall shuts the client out, which no member can see."""
    clients = Clients(lab)
    one = Round(lab, clients, random.Random(1))
    since = now()
    firewall(one.master, "input iifname != lo tcp dport 5432 ip daddr %s ip saddr != { %s } drop" % (
        VIP, ", ".join(node.address for node in lab.nodes.values())))
    with pytest.raises(Failure, match="made a client wait"):
        checks.clients_wait_briefly(clients.remote, since, limit=checks.UNNOTICED + 1)
    firewall(one.master)
    waited = checks.clients_wait_briefly(clients.remote, since, limit=checks.LIMIT)
    for output in "", "the database was unavailable to clients for 0.361 s":
        with pytest.raises(Failure, match="report of an outage"):
            checks.outage_is_reported(one.master, one.epoch, output, waited, limit=0.1)
    checks.outage_is_reported(one.master, one.epoch, "unavailable to clients for %.3f s" % waited, waited)


def test_work_that_a_forced_switchover_ends_is_found(build, sandbox):
    with Setup("mariadb").lab(build) as lab:
        one = Round(lab, Clients(lab.start_pair()), random.Random(1))
        with burdens.long_statement(lab, one.master, one.standby, 600) as worker:
            status, output = one.give(Command(one.master, ["switchover", SERVICE, "--force"]), 0)
            assert status == 0 and one.has_moved(), output
            with pytest.raises(Failure, match="ended a client's work"):
                checks.work_is_spared(worker)
