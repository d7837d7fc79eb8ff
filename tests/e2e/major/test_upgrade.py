"""Major upgrades of whole clusters under load, as an operator runs them."""

import os
import re
import signal
from pathlib import Path

import pytest

from expect import now, wait_for
from lab import PORT, SERVICE
from major.gates import Gates
from major.majorlab import lab_with
from major.shop import Shop, wait_replayed
from pairlab import cut, exit_of, firewall, wait_refused
from procedures.commands import LIMIT, Command, service_of
from synclab import events

pytestmark = pytest.mark.needs("postgresql-common")


def traces(lab):
    """What an upgrade would change."""
    return [(node.postmaster(), sorted(Path(node.dir, "pg").glob("*/*")), node.marker().exists(),
             [path.read_text() for path in (Path(node.conf), *sorted(Path(node.data_dir).glob("*.conf")))])
            for node in lab.databases()], lab.record(), service_of(lab.db1)["epoch"]


def test_a_pair_is_rehearsed_upgraded_and_rid_of_its_old_files(lab):
    shop, before = Shop(lab), traces(lab)
    print(lab.begin_upgrade(18, "--dry-run").expect(0).said)
    assert traces(lab) == before

    lab.upgrade(18)
    assert shop.check_upgraded(15) is lab.db1
    assert lab.db1.sql("SELECT count(*) FROM scratch") == "100"
    assert [event for event in events(lab.witness, "upgrade") if "18" in event["text"]]
    wait_for("statistics", lambda: lab.db1.sql("SELECT 1 FROM pg_stats WHERE tablename = 'fixed'"), LIMIT, 0.2)
    lab.witness.ctl("wait", "well", "--timeout", "%ds" % LIMIT, timeout=2 * LIMIT)
    assert "already" in lab.upgrade(18)

    old = [node.data_of(15) for node in lab.databases()]
    said = lab.remove_old("--dry-run")
    assert all(path in said and os.path.exists(path) for path in old) and re.search(r"\d ?[kKMG]i?B", said), said
    lab.remove_old()
    assert not any(map(os.path.exists, old))
    shop.check_failover()


@pytest.mark.long
@lab_with(n_databases=3, replication="strict")
def test_a_standby_that_has_missed_one_commit_is_cloned_and_the_other_is_not(lab):
    shop, gate = Shop(lab), Gates(lab).before_restart
    gate.close()
    command = lab.begin_upgrade(17)
    gate.wait(command)
    with shop.resting():
        wait_replayed(lab.db1, [lab.db3])
        firewall(lab.db1, "input ip saddr %s tcp dport %d reject with tcp reset" % (lab.db3.address, PORT))
        lab.db1.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_replication WHERE client_addr = '%s'"
                    % lab.db3.address)
        lab.db1.sql("UPDATE stock SET note = 'missed' WHERE id = 1")
        gate.open()
        wait_for("the stop", lambda: lab.record()["stage"] != "ordered", LIMIT, 0.05)
    firewall(lab.db1)
    print(command.expect(0).said)
    lab.follow(17)
    assert lab.record()["linked"] == ["db2"]
    shop.check_upgraded(15, cloned=[lab.db3])
    assert lab.db3.sql("SELECT note FROM stock WHERE id = 1") == "missed"


@lab_with(replication="async")
def test_a_node_that_was_away_throughout_does_not_replace_a_dead_master(lab):
    shop = Shop(lab)
    lab.db2.die()
    wait_for("its death to be known", lambda: "cannot reach member db2" in lab.db1.ctl("status", check=False), poll=0.2)
    lab.upgrade(18)
    shop.check_commits(lab.db1)
    lab.db1.die()
    since = now()
    lab.db2.boot()
    wait_refused(lab.db2, "")
    assert exit_of(lab.db2, "switchover", SERVICE, "--to", "db2", "--force", "--yes", timeout=LIMIT)[0] != 0
    wait_for("the old data to be set aside", lambda: not Path(lab.db2.data_of(15), "global/pg_control").exists())
    assert shop.clients.local[lab.db2].last_ack() < since and not lab.db2.has_address()
    lab.db1.boot()
    assert shop.check_upgraded(15, cloned=[lab.db2]) is lab.db1


@pytest.mark.long
def test_an_upgrade_can_be_cancelled_until_it_is_committed(lab):
    shop, gates = Shop(lab), Gates(lab)
    for gate in gates.before_restart, gates.pg_upgrade:
        gate.close()
        command = lab.begin_upgrade(18)
        gate.wait(command)
        Command(lab.db2, "cancel " + SERVICE).expect(0)
        gate.open()
        command.expect(1, "cancelled")
        assert shop.check_undone(18) is lab.db1

    gates.after_promote.close()
    command = lab.begin_upgrade(18)
    gates.after_promote.wait(command)
    assert Command(lab.db2, "cancel " + SERVICE).wait() != 0
    gates.after_promote.open()
    command.expect(0)
    lab.follow(18)
    shop.check_upgraded(15)


@pytest.mark.long
def test_a_member_that_has_not_heard_the_master_yet_finishes_an_interrupted_command(lab):
    """As after a reboot. The members have ended the upgrade meanwhile."""
    shop, gates = Shop(lab), Gates(lab)
    gates.pg_upgrade.close()
    command = lab.begin_upgrade(18)
    gates.pg_upgrade.wait(command)
    command.send(signal.SIGKILL)
    gates.pg_upgrade.open()
    wait_for("the end of the command's record", lambda: all(
        record["state"] == "ended" for record in service_of(lab.db2)["procedures"]), LIMIT, 0.2)
    lab.witness.die()
    cut(lab.db1, lab.witness)
    lab.witness.boot()
    assert lab.record(lab.witness)["stage"] == "done"
    command = lab.begin_upgrade(18, node=lab.witness).wait_to_say("has finished meanwhile")
    firewall(lab.db1)
    command.expect(0, "runs PostgreSQL 18")
    lab.follow(18)
    shop.check_upgraded(15)
