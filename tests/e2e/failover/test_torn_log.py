"""Synchronous replication gets past a tear in the master's binary log without anybody's help."""

from pathlib import Path

import pytest

from expect import equal, wait_for
from harness.selection import databases
from observer import unused_numbers
from pairlab import fit_pair
from synclab import configure, wait_for_writes, wait_protected

pytestmark = pytest.mark.spoils_lab


@databases("mariadb", long=["mysql"])
@pytest.mark.parametrize("replication", ["strict", pytest.param("sync", marks=pytest.mark.long)])
def test_clients_are_served_after_a_power_failure_has_torn_the_log(lab, replication):
    """The master has one commit more than the standby, and too little of the next one to tell what it was."""
    master, standby = fit_pair(lab)
    configure(lab, ["replication = " + replication])
    wait_protected(master)
    first = lab.write_on(master, unused_numbers())
    wait_for_writes(first)
    # The standby could die with a commit that it has not acknowledged yet. It would lack nothing, and may take over.
    first.stop()
    wait_for("the last commit to end", lambda: "\tapp\t" not in master.sql("SHOW PROCESSLIST"), poll=0.1)
    name = master.sql("SHOW BINARY LOGS").split("\n")[-1].split()[0]
    begin = next(int(row.split("\t")[1]) for row in master.sql("SHOW BINLOG EVENTS IN '%s'" % name).split("\n")
                 if "\tGtid\t" in row)
    standby.die()
    last = lab.write_on(master, unused_numbers())
    wait_for("a commit that the standby lacks", lambda: master.waits_for_standby() or last.acks(), poll=0.1)
    master.die()
    log = Path(master.data_dir, name)
    with log.open("ab") as file:
        file.write(log.read_bytes()[begin:begin + 20])
    master.boot()
    standby.boot()
    writers = [lab.write_on(master, unused_numbers()) for _ in range(3)]  # more than one commit group
    fit_pair(lab)
    for writer in writers:
        wait_for_writes(writer)
    wait_protected(master)
    equal(lab.missing([ack for writer in [first, last, *writers] for ack in writer.acks()]), [])
