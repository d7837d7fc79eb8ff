"""A copy of the master's machine is booted beside it, with the same name and address."""

import pytest

from expect import run, wait_for
from harness.selection import databases
from observer import Observer
from synclab import service
from duplicatelab import copy_of, duplicates


def refresh_arp_cache(node):
    """As the kernel does by itself within a minute."""
    run("ip", "-n", node.namespace, "neigh", "flush", "all")


@databases("postgres", long=["mariadb"])
@pytest.mark.alerts("twin", "old_copy")
def test_copy_of_the_master_is_kept_out_until_the_first_is_gone(sandbox, build, lab_class):
    with lab_class(build=build, extra="  ttl = 6s\n") as lab:
        first, standby = lab.start_pair().wait_whole()
        epoch, server = service(standby)["epoch"], first.postmaster()
        with copy_of(lab, first, first.address, first.address) as duplicate:
            observer, address = Observer(lab), lab.watch_address(duplicate)
            duplicate.start()
            for node in standby, lab.witness, first:
                wait_for("%s to report the copy" % node.name,
                         lambda: duplicates(node) == ["two machines run as " + first.name], poll=0.2)
            refresh_arp_cache(duplicate)
            wait_for("the copy to know", lambda: "this one is the second" in duplicate.log())
            assert "this one is kept out" in duplicates(duplicate)[0]
            assert lab.outlast_lease()["epoch"] == epoch
            observer.wait_for_write()
            observer.stop()
            assert first.is_primary() and first.postmaster() == server
            assert not duplicate.database_pids() and "has caught up" not in duplicate.log()
            assert not [line for line in address.lines if line.startswith("present")]

            first.die()
            wait_for("the copy to be the node",
                     lambda: refresh_arp_cache(duplicate) or "has caught up" in duplicate.log(), poll=0.5)
            wait_for("the end of the report", lambda: not duplicates(duplicate) + duplicates(lab.witness), poll=0.2)
            assert standby.is_primary() and not duplicate.is_primary()
