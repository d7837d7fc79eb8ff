"""A cluster of 1.2 without a line about replication becomes synchronous when its last member is upgraded."""

import pytest

from databases import lab_class  # noqa: F401
from earlier import build_of
from expect import check, equal, now, wait_for
from harness.selection import databases
from observer import Observer, PATIENT
from pairlab import Journal
from synclab import service, wait_protected, wait_until_told


@pytest.fixture(scope="module")
def release_1_2():
    return build_of("2b5c77a4")


def restart(lab, node):
    journal = Journal(node)
    node.stop()
    node.start()
    journal.wait("has caught up with the cluster")
    lab.wait_whole()


def upgrade(lab, node):
    node.install(lab.build)
    restart(lab, node)


def check_asynchronous(lab, awaited):
    lab.outlast_lease(lab.db1, terms=0.2)  # the master has had time to act
    wait_until_told(lab.db1, "becomes sync after the upgrade of %s." % awaited, "status")
    replication = service(lab.db1)["replication"]
    equal((replication["mode"], replication["members"], replication["differs"]), ("async", [], False), "replication")


@databases("postgres", long=["mariadb", "mysql"])
def test_last_upgrade_makes_it_synchronous_unnoticed(release_1_2, build, lab_class, database, sandbox):  # noqa: F811
    with lab_class(build=release_1_2, profile="cloud") as lab:
        lab.build = build
        lab.start_pair()
        observer, since = Observer(lab, PATIENT), now()
        servers = [min(node.database_pids()) for node in lab.databases()]

        upgrade(lab, lab.db1)
        check_asynchronous(lab, "db2, witness")
        upgrade(lab, lab.db2)
        lab.witness.stop()
        restart(lab, lab.db1)  # its new process never hears the member that is away
        check_asynchronous(lab, "witness")

        lab.witness.install(build)
        lab.witness.start()
        wait_protected(lab.db1, [lab.db2])
        observer.wait_for_write()
        observer.check_uninterrupted(lab.db1, since)
        check(all(pid in node.database_pids() for pid, node in zip(servers, lab.databases())), "a server was restarted")

        wait_until_told(lab.db2, "would lose no acknowledged commit", "status")
        lab.db1.die()
        wait_for("the failover", lab.db2.is_primary, poll=0.1)
        observer.stop()
        equal(lab.missing(observer.client.acks()), [], "acknowledged writes that are missing")
