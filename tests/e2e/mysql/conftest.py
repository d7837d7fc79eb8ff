"""Fixtures for the tests of MariaDB and MySQL."""

import contextlib

import pytest

from databases import lab_class, need_mysql  # noqa: F401
from harness.labs import shared_lab
from mysql.pairs import whole_and_equal
from mysql.servers import World
from seeds import SEEDS


@pytest.fixture
def mysql_bin(database, bench):
    """The folder of MySQL's programs; empty for MariaDB."""
    return need_mysql(bench) if database == "mysql" else ""


@pytest.fixture
def w(build, mysql_bin, sandbox):
    """Two nodes whose agents have not been started yet."""
    seed = SEEDS.path(World, build + "/failoverd-mysql", mysql_bin)
    with contextlib.closing(World(build + "/failoverd-mysql", mysql_bin)) as world:
        world.seed = seed
        yield world


@shared_lab
def lab(build, lab_class):  # noqa: F811
    """A whole pair. It has the ledger of the writers, and ten accounts with 1000 each."""
    with lab_class(build=build, profile="cloud") as made:
        primary, _ = made.start_pair().wait_whole()
        primary.sql("CREATE TABLE test.money (account INT PRIMARY KEY, amount BIGINT);"
                    "INSERT INTO test.money VALUES " + ", ".join("(%d, 1000)" % n for n in range(1, 11)))
        whole_and_equal(made)
        yield made
