"""Settings that differ or wait for a restart, a restart of all members, and a switchover at a set time."""
import re
from datetime import datetime, timedelta, timezone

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

    def change(node, zone):
        with open(node.data_dir + "/pg_hba.conf", "a", encoding="ascii") as file:
            file.write("host all shop 10.77.0.0/24 trust\n")
        node.sql("ALTER SYSTEM SET TimeZone = '%s'" % zone)
        node.sql("SELECT pg_reload_conf()")

    primary, standby = lab.wait_whole()
    change(primary, "Asia/Tokyo")
    wait_until_told(standby, "but 'Asia/Tokyo' on " + primary.name, "status")
    assert "pg_hba.conf lacks a line that %s has: host all shop 10.77.0.0" % primary.name in standby.ctl(
        "preflight", SERVICE, check=False)
    standby.sql("ALTER SYSTEM SET default_text_search_config = english")  # the primary has pg_catalog.english
    change(standby, "Etc/GMT-9")
    wait_until_told(standby, "All is well", "status")


def test_one_command_applies_pending_restarts_the_master_last(lab):
    primary, standby = lab.wait_whole()
    for node in (primary, standby):
        node.sql("ALTER SYSTEM SET max_files_per_process = 999")
        node.sql("SELECT pg_reload_conf()")
    wait_until_told(lab.witness, standby.name + " needs a restart to apply max_files_per_process", "status")
    told = lab.witness.ctl("restart", SERVICE, "--all")
    assert [line.split(":")[0] for line in told.splitlines()] == [standby.name, primary.name], told
    assert [node.sql("SHOW max_files_per_process") for node in lab.wait_whole()] == ["999", "999"]
    wait_for("no pending restart", lambda: "needs a restart" not in lab.witness.ctl("status", check=False), poll=0.2)


def test_a_scheduled_switchover_is_shown_and_can_be_cancelled(lab):
    def schedule(seconds, **options):
        at = (datetime.now(timezone(timedelta(hours=2))) + timedelta(seconds=seconds)).isoformat(timespec="seconds")
        return lab.witness.ctl("switchover", SERVICE, "--to", standby.name, "--at", at, **options)

    _, standby = lab.wait_whole()
    assert "--at takes a time" in lab.witness.ctl("switchover", SERVICE, "--at", "2030-02-30 02:00", check=False)
    assert "that time has passed" in schedule(-60, check=False)
    assert re.search(r"will switch over at \d{4}-\d\d-\d\dT[\d:.]+Z;", schedule(3600))
    assert "switchover to %s scheduled for" % standby.name in lab.witness.ctl("status", check=False)
    lab.witness.ctl("cancel", SERVICE)
    assert "scheduled_switchover" not in service(lab.witness)
    wait_for("a time that has not passed", lambda: "will switch over" in schedule(3, check=False))
    wait_for("the switchover", standby.is_primary, poll=0.2)
