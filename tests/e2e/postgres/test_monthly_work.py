"""Settings that differ or wait for a restart, a restart of all members, and a switchover at a set time."""
import pytest

from expect import wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from synclab import service, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")


@shared_lab
def lab(build):
    with Lab(build=build) as lab:
        yield lab.start_pair()


def test_a_difference_from_the_primary_is_named(lab):
    primary, standby = lab.wait_whole()
    primary.sql("DROP FUNCTION failoverd.settings()")  # as after an upgrade of failoverd
    primary.stop()
    primary.start()

    def change(node):
        with open(node.data_dir + "/pg_hba.conf", "a", encoding="ascii") as file:
            file.write("host all shop 10.77.0.0/24 trust\n")
        node.sql("ALTER SYSTEM SET TimeZone = 'Asia/Tokyo'")
        node.sql("SELECT pg_reload_conf()")

    primary, standby = lab.wait_whole()
    change(primary)
    wait_until_told(standby, "but 'Asia/Tokyo' on " + primary.name, "status")
    assert "pg_hba.conf lacks a line that %s has: host all shop 10.77.0.0" % primary.name in standby.ctl(
        "preflight", SERVICE, check=False)
    change(standby)
    wait_until_told(standby, "All is well", "status")
