"""Standbys with a purpose: one has the address for readers, and a synchronous one leaves in good order."""
import pytest

from addresses.holders import without_service_manager
from expect import run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from synclab import LIMIT, service, wait_protected

pytestmark = [pytest.mark.needs("postgresql-common"), pytest.mark.long]

READERS = "10.77.0.101"


class ReadersLab(Lab):
    def database(self, node):
        return super().database(node).replace("postgres {", "postgres { health_timeout = 20s")

    def configuration(self, node):
        return super().configuration(node) + """service "readers" {
  reads_from = "%s"  max_lag = 4s  failback_delay = 1s
  vip { address = "%s"  interface = "eth0" }
}
""" % (SERVICE, READERS)


@shared_lab
def lab(build):
    with ReadersLab(build=build, profile="cloud", extra="  replication = sync\n") as lab:
        yield lab.start_pair()


def wait_until_read_on(lab, node):
    def holders():
        found = [n for n in lab.databases() if READERS in run("ip", "-n", n.namespace, "-4", "addr", "show")]
        return found == [node]
    wait_for("the address for readers on " + node.name, holders, LIMIT, 0.1)


def test_the_address_for_readers_leaves_a_standby_that_lags(lab):
    master, standby = lab.wait_whole()
    wait_until_read_on(lab, standby)
    standby.sql("SELECT pg_wal_replay_pause()")
    master.sql("INSERT INTO ledger VALUES (1)")
    wait_until_read_on(lab, master)
    assert "not within max_lag" in master.ctl("why-not", "readers")
    standby.sql("SELECT pg_wal_replay_resume()")
    wait_until_read_on(lab, standby)
    master.ctl("switchover", SERVICE)
    wait_until_read_on(lab, master)


def test_commits_wait_no_longer_for_a_standby_that_is_about_to_stop(lab):
    master, standby = lab.wait_whole()
    wait_protected(master, [standby])
    with without_service_manager():
        standby.ctl("drain", "--for-stop")
    print("right after the drain:", repr(master.sql("SHOW synchronous_standby_names")))
    wait_for("the master to go on alone", lambda: not service(master)["replication"]["awaited"], LIMIT, 0.1)
    assert standby.streams()
    standby.stop()
    standby.start()
    wait_protected(master, [standby])
