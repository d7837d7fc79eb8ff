"""A copy of the master's machine can write to etcd, whatever the members think of it."""

import pytest

from etcdlab import LABS
from expect import now, wait_for
from harness.selection import databases
from observer import PATIENT, Observer
from synclab import service
from duplicatelab import copy_of, duplicates


@databases("postgres")
@pytest.mark.parametrize("reaches", ["only etcd", "the standby too"])
@pytest.mark.alerts("twin")
def test_copy_of_the_master_leaves_the_lease_alone(sandbox, build, database, reaches):
    with LABS[database](build=build, extra="  ttl = 4s\n", etcd_options=["timeout = 3s"]) as lab:
        first, standby = lab.start_pair().wait_whole()
        epoch, address = service(standby)["epoch"], "10.77.0.21"
        # Without the address that its files name, a node connects to no member.
        with copy_of(lab, first, address, first.address if reaches == "only etcd" else address) as duplicate:
            observer, since = Observer(lab, PATIENT), now()
            duplicate.start()
            wait_for("the copy to know", lambda: "this one is the second" in duplicate.log())
            assert "this one is kept out" in duplicates(duplicate)[0]
            if reaches != "only etcd":
                wait_for("the standby to report the copy", lambda: duplicates(standby), poll=0.2)
            assert lab.outlast_lease(standby)["epoch"] == epoch
            observer.check_uninterrupted(first, since)
            assert not duplicate.database_pids() and not duplicate.has_address()
            assert "older copy" not in first.log()
