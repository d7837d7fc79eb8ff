"""After a major upgrade, every program knows where the database is, whatever the configuration names."""

import os
import signal
from pathlib import Path

import pytest

from expect import kill_pids, wait_for

pytestmark = pytest.mark.needs("postgresql-common")


@pytest.mark.long
def test_the_configuration_can_catch_up_at_any_time(lab):
    lab.upgrade(18)
    master, standby = lab.wait_safe()
    postmasters = [node.postmaster() for node in (master, standby)]
    for node in master, standby:
        said = node.ctl("config", "check")
        assert node.data_of(18) in said and node.data_of(15) not in said and lab.bin_of(15) not in said, said
        conf = Path(node.conf)
        conf.write_text(conf.read_text().replace("/pg/15/", "/pg/18/").replace("version = 15", "version = 18"))
        assert node.ctl_json("config", "check")["changes"] == []
    assert "restart" not in standby.ctl("reload")
    agents = master.agents()
    kill_pids(master.processes("executor"))
    wait_for("the next executor's agent", lambda: set(master.agents()) - set(agents))
    assert lab.wait_safe()[0] is master and "is no longer" not in master.log()
    assert [node.postmaster() for node in (master, standby)] == postmasters


def test_the_executor_kills_the_new_version_without_its_agent(lab):
    """The children of a stopped postmaster are found only by their directory."""
    lab.upgrade(18)
    master, _ = lab.wait_safe()
    pids = master.database_pids()
    kill_pids(pids + master.agents(), signal.SIGSTOP)
    os.chmod(os.path.join(master.libexec, master.agent), 0)
    master.isolate()
    wait_for("the end of all its processes", lambda: not master.database_pids(), 120)
