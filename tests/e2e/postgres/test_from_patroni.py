"""The commands of "Take over a running Patroni cluster" in docs/migrate/patroni.md, while a client writes."""
import json
import os
import re
from pathlib import Path

import pytest

from expect import now, run, wait_for
from lab import SERVICE
from patronis import start_on
from postgres.settingslab import SettingsLab
from synclab import configure, wait_until_told

pytestmark = [pytest.mark.long, pytest.mark.needs("postgresql-common", "patroni")]


def commands_of_the_page():
    page = (Path(__file__).parents[3] / "docs/migrate/patroni.md").read_text()
    blocks = re.findall(r"```sh\n(.*?)\n *```", page.split("## Take over a running")[1], re.S)
    return [line.strip() for block in blocks for line in block.splitlines()]


def type_in(node, command):
    words = {"patronictl": "patronictl -c %s/patroni.yml" % node.dir,
             "failoverctl": "%s/failoverctl -c %s" % (node.build, node.conf),
             "psql": "psql -U postgres -h " + node.socket_dir}
    program, rest = command.split(" ", 1)
    return run(*node.inside("sh", "-c", words[program] + " " + rest), timeout=120)


def test_failoverd_takes_over_without_a_restart(sandbox, build):
    end_sync, pause, adopt, drop_slots, change_setting = commands_of_the_page()
    with SettingsLab(build=build) as lab:
        lab.start()
        primary, standby = lab.databases()
        patronis = [start_on(primary)]
        wait_for("Patroni's primary", lambda: primary.sql(
            "SELECT 1 FROM pg_roles WHERE rolname = 'rewinder'", check=False) == "1", poll=0.5)
        patronis.append(start_on(standby))

        def roles():
            return sorted(m["Role"] for m in json.loads(type_in(primary, "patronictl list -f json")))

        wait_for("Patroni's standby", lambda: roles() == ["Leader", "Sync Standby"], poll=1)
        primary.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz); CREATE ROLE app LOGIN SUPERUSER")
        servers = [node.postmaster() for node in lab.databases()]
        writer = lab.write_to(primary, 1)

        for node in lab.databases():
            assert "settings that standbys need" not in type_in(node, "failoverctl preflight " + SERVICE)
        type_in(primary, end_sync)
        wait_for("no synchronous standby", lambda: roles() == ["Leader", "Replica"], poll=1)
        type_in(primary, pause)
        for patroni in patronis:
            patroni.process.terminate()
            patroni.process.wait(60)
        type_in(primary, adopt)
        wait_until_told(primary, "All is well", "status")
        wait_for("failoverd's slot to be in use", lambda: primary.sql(
            "SELECT slot_name FROM pg_replication_slots WHERE active") == "failoverd_db2", poll=0.2)
        for node in lab.databases():
            type_in(node, drop_slots)
            assert node.sql("SHOW max_slot_wal_keep_size") != "-1"
        configure(lab, ["replication = sync"])
        wait_for("a synchronous standby", lambda: primary.sql(
            "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'quorum'") == standby.name, poll=0.2)
        type_in(primary, change_setting)
        assert [node.sql("SHOW work_mem") for node in lab.databases()] == ["64MB", "64MB"]

        since = now()
        wait_for("writes", lambda: writer.last_ack() > since, poll=0.1)
        assert [node.postmaster() for node in lab.databases()] == servers
        assert not os.path.exists(standby.data_dir + ".old")
        writer.stop()
        primary.ctl("switchover", SERVICE)
        assert lab.wait_whole()[0] is standby and not lab.missing(writer.acks())
