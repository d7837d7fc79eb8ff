"""Random faults, one or two at once, on two databases and a witness under a client of unique values.

After each the cluster is whole again without help. With sync and strict no acknowledged value is missing; with async
the history tells of all that are.

REPLICATION is the mode, FAULTS their number, and SEED chooses the first one."""

import contextlib
import os
import random

import pytest

import marialab
from expect import check, equal, now, wait_for
from faults import deaf, disk_full, frozen, isolated, killed, mute, power_failure
from harness.labs import shared_lab
from harness.selection import databases
from lab import VIP, Writer
from matrixlab import LABS
from synclab import events, service

pytestmark = pytest.mark.alerts("unverified", "second_master")

LIMIT = 240  # seconds for anything, on a busy machine
POLL = 0.5
REPLICATION = os.environ.get("REPLICATION", "strict")
N_FAULTS = int(os.environ.get("FAULTS", 2))
SEED = int(os.environ.get("SEED", 6))  # 6 and 7 include a power failure
FAULTS = [killed, power_failure, isolated, deaf, mute, frozen, disk_full]


def wait_whole(lab):
    def is_well():
        s = service(lab.witness)
        return (all(n.get("healthy") and n["reporting"] for n in s["nodes"]) and s["can_failover"]["possible"] and
                (lab.replication == "async" or s["replication"]["protected"]))
    wait_for("a master that could fail", is_well, LIMIT, POLL)
    return lab.wait_whole(LIMIT)


def strike(lab, dice, primary, standby):
    """Faults last until another mastership has begun, or for a random time. Returns their names."""
    victims = dice.choice([[primary]] * 3 + [[standby], [primary, standby], [standby, primary]])
    faults = [(dice.choice(FAULTS), node, dice.uniform(0, 1) if node is not victims[-1] else dice.uniform(2, 8))
              for node in victims]
    epoch = service(lab.witness)["epoch"]
    with contextlib.ExitStack() as stack:
        for fault, node, length in faults:
            stack.enter_context(contextlib.contextmanager(fault)(lab, node))
            end = now() + length
            wait_for("the end of the fault", lambda: now() > end or service(lab.witness)["epoch"] != epoch, LIMIT, POLL)
    return ", ".join("%s %s" % ("master" if node is primary else "standby", fault.__name__)
                     for fault, node, _ in faults)


def judge(lab, writer):
    """Returns how many acknowledged values are missing so far."""
    acks = writer.acks()
    missing = lab.missing(acks)
    if lab.replication != "async":
        equal(missing, [], "acknowledged values that are missing")
    elif missing:
        def told():
            return sum(event["details"]["transactions"] for event in events(lab.witness, "lost"))
        wait_for("the history to tell of %d lost values" % len(missing), lambda: told() >= len(missing), LIMIT, POLL)
        unanswered = sum(b - a - 1 for (a, _), (b, _) in zip(acks, acks[1:]))
        check(told() <= len(missing) + unanswered, "%d are lost, and %d told" % (len(missing), told()))
    if lab.replication == "strict":
        equal(len(events(lab.witness, "unprotected")[1:]), 0, "spans without the promise, after the first copy")
    return len(missing)


@shared_lab
def lab(build, database, lab_class):
    """Names lab_class, because that fetches the database's programs."""
    with LABS[database](build, REPLICATION) as lab:
        yield lab.start_pair()


@pytest.mark.own_lab
@pytest.mark.needs("nftables")
@pytest.mark.timeout(600 + 120 * N_FAULTS)
@databases("postgres", long=["mariadb", "mysql"])
def test_random_faults(lab, database):
    program, *where = (["writer", "host=%s user=app dbname=postgres connect_timeout=1" % VIP]
                       if database == "postgres" else ["writer-mysql", VIP, str(marialab.PORT)])
    writer = lab._follow(Writer, lab.client, program, "-i", "30", "-t", "2000", *where)
    pair = wait_whole(lab)
    for seed in range(SEED, SEED + N_FAULTS):
        began = now()
        what = strike(lab, random.Random(seed), *pair)
        wait_whole(lab)
        healed = now()
        wait_for("writes", lambda: writer.last_ack() > healed, LIMIT, 0.1)
        pair = wait_whole(lab)
        print("ok      %3d %-45s %5.1f s, %d acknowledged, %d missing" %
              (seed, what, now() - began, len(writer.acks()), judge(lab, writer)), flush=True)
