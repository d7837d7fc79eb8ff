"""A third member with role = member, which the service does not list (rule E9)."""

import signal

import pytest

from etcdlab import PostgresLab
from expect import now
from lab import SERVICE
from observer import PATIENT, Observer, whole_again
from pairlab import cut, fit_pair, hold_fault
from synclab import service, wait_until_told


class LabOfThree(PostgresLab):
    def configuration(self, node):
        return super().configuration(node).replace("  role = witness", "")


@pytest.fixture
def lab(build, sandbox):
    with LabOfThree(build=build, extra='  members = { "db1", "db2" }\n', keeps_witness=True,
                    etcd_options=["timeout = 3s"]) as lab:
        lab.users_of_etcd = set(lab.nodes.values())
        for node in lab.nodes.values():
            with open(node.conf, "w", encoding="ascii") as file:
                file.write(lab.configuration(node))
        yield lab.start_pair()


@pytest.mark.long
def test_master_needs_only_the_members_of_its_service(lab):
    primary, standby = fit_pair(lab)
    observer = Observer(lab, PATIENT)
    since = now()
    lab.witness.die()
    lab.etcd.freeze()
    hold_fault(2 * service(primary)["ttl_ms"] / 1000)
    observer.wait_for_write()
    lab.etcd.signal(signal.SIGCONT)
    lab.witness.boot()
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)


def test_non_expiring_member_frees_the_lease_only_when_the_operator_vouches_for_the_master(lab):
    primary, standby = fit_pair(lab)
    third = lab.witness
    for node in (primary, standby):
        cut(node, third, lab.etcd)
    third.stop()
    with open(third.conf, "w", encoding="ascii") as file:
        file.write(lab.configuration(third).replace('"db1", "db2" }', '"witness" }'))
    third.start()
    wait_until_told(third, "master unknown", "status")
    assert "may still be serving" in third.ctl("who-is-master", SERVICE, check=False)
    assert "--master-is-off first" in third.ctl("member", "remove", primary.name, check=False)
    hold_fault(2 * service(third)["ttl_ms"] / 1000)
    assert service(third)["lease"] == "held" and primary.is_primary() and primary.has_address()
    standby.die()
    primary.die()
    assert third.ctl("resume", SERVICE, "--master-is-off").endswith("is resumed\n")
    third.ctl("member", "remove", primary.name)
    assert service(third)["lease"] == "free"
