"""A major upgrade in a cluster whose replication has the automatic password and certificates."""

import pytest

from closedlab import Closed
from expect import wait_for
from major.majorlab import MajorLab

pytestmark = pytest.mark.needs("postgresql-common")


class Lab(Closed, MajorLab):
    pass


@pytest.mark.long
def test_standby_is_upgraded_without_a_clone_and_stays_verified(postgreses, sandbox, build):
    with Lab(build, postgreses) as lab:
        lab.start_pair().upgrade(18)
        assert lab.record()["linked"] == ["db2"]
        wait_for("verified TLS", lambda: "verify-full" in lab.db2.sql("SELECT conninfo FROM pg_stat_wal_receiver"),
                 poll=0.3)
        lab.witness.ctl("wait", "well", "--timeout", "60s")
