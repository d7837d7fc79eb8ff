"""A far witness behind a bad link does not disturb a busy master."""

import os

import pytest

from expect import now, run, wait_for
from lab import PORT, VIP
from pairlab import Journal, fit_pair, hold_fault
from synclab import service

pytestmark = [pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("postgresql-common")]

SECONDS = 60 * float(os.environ.get("MINUTES", 1))
RATE = int(os.environ.get("RATE", 50))  # transactions a second
DATABASE = "host=%s port=%d user=app dbname=postgres connect_timeout=2" % (VIP, PORT)


def test_master_is_neither_moved_nor_suspended(lab):
    run("ip", "netns", "exec", lab.client, lab.bin + "/pgbench", "--initialize", DATABASE, timeout=300)
    primary, _ = fit_pair(lab)
    epoch, journals = service(primary)["epoch"], {node: Journal(node) for node in lab.nodes.values()}
    lab.cable("witness").set(round_trip_ms=150, jitter_ms=50, loss_percent=5)
    bench = lab.follow_program(lab.client, lab.bin + "/pgbench", "--no-vacuum", "--client=4", "--rate=%d" % RATE,
                               "--time=86400", DATABASE)
    began, answers = now(), []
    while now() < began + SECONDS:
        hold_fault(5)
        assert "master -> " not in journals[primary].text(), "the master stopped after %.0f s" % (now() - began)
        assert bench.process.poll() is None, "pgbench has lost a connection: %s" % bench.lines[-5:]
        answers.append(service(primary)["can_failover"]["possible"])
    print("\n    %.0f s, %s transactions, %d changes of Raft's leader; can-failover said yes %d times of %d" %
          (now() - began, primary.sql("SELECT count(*) FROM pgbench_history"),
           sum(journal.text().count("leader in term") for journal in journals.values()),
           answers.count(True), len(answers)))
    assert wait_for("a quorum to name the master", lab.master) == primary.name
    assert service(primary)["epoch"] == epoch
