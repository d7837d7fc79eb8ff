"""A member of 1.2 would ignore the settings of a MariaDB service, so none are stored while one runs a database."""

import pytest

from databases import lab_class  # noqa: F401
from earlier import OLDEST_MEMBER, build_of
from harness.selection import databases
from lab import SERVICE
from pairlab import Journal


@pytest.fixture(scope="module")
def release_1_2():
    return build_of(OLDEST_MEMBER)


def upgrade(lab, node):
    journal = Journal(node)
    node.install(lab.build)
    node.stop()
    node.start()
    journal.wait("has caught up with the cluster")
    lab.wait_whole()


@databases(long=["mariadb"])
def test_settings_wait_for_the_last_database_node(release_1_2, build, lab_class, sandbox):  # noqa: F811
    with lab_class(build=release_1_2, profile="cloud") as lab:
        lab.build = build
        lab.start_pair()
        upgrade(lab, lab.db1)
        command = "settings", SERVICE, "set", "max_connections=222"
        assert "db2 has not answered" in lab.db1.ctl(*command, check=False, timeout=200)
        assert lab.db1.sql("SELECT @@max_connections") != "222"
        upgrade(lab, lab.db2)
        lab.db1.ctl(*command, timeout=200)
        assert [node.sql("SELECT @@max_connections") for node in lab.databases()] == ["222", "222"]
