"""The record of an upgrade bars the old version, but not against an operator who replaces the database."""

import os
import shutil
from pathlib import Path

import pytest

from expect import kill_pids, wait_for
from lab import SERVICE
from procedures.commands import service_of

pytestmark = [pytest.mark.needs("postgresql-common"), pytest.mark.long]


def stop_postgres(node):
    node.as_postgres(node.lab.bin + "/pg_ctl", "stop", "-D", node.data_dir, "-t", "300")


def test_a_backup_of_the_old_version_is_adopted_in_a_pause_and_fails_over(lab):
    db1, db2 = lab.db1, lab.db2
    backup = db1.dir + "/pg/backup"
    db1.sql("INSERT INTO ledger VALUES (1)")
    db1.as_postgres(lab.bin + "/pg_basebackup", "-h", db1.socket_dir, "-D", backup, "--checkpoint=fast")
    lab.upgrade(18)
    lab.wait_safe()
    db1.sql("INSERT INTO ledger VALUES (2)")

    db1.ctl("pause", SERVICE)
    for node in db1, db2:
        stop_postgres(node)
        node.stop()
        os.rename(node.data_dir, node.data_dir + ".given-up")
        shutil.rmtree(node.data_of(15))
        if node is db1:
            os.rename(backup, db1.data_of(15))
        else:
            Path(node.dir, "lib/agents", SERVICE, "installations").unlink()
        node.start()
    lab.follow(15)
    wait_for("a free lease", lambda: service_of(db1).get("lease") == "free", poll=0.2)
    db1.ctl("bootstrap", SERVICE, "--adopt", "--yes", timeout=300)
    db2.ctl("clone", SERVICE, timeout=300)
    db1.ctl("resume", SERVICE)
    lab.wait_safe()
    assert (db1.major(), db2.major(), lab.record()["version"]) == (15, 15, 15)

    db1.sql("INSERT INTO ledger VALUES (3)")
    kill_pids(db1.database_pids())
    wait_for("a failover", db2.is_primary, poll=0.2)
    assert db2.sql("SELECT n FROM ledger ORDER BY n").split() == ["1", "3"]
