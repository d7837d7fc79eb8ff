"""Some faults of test_matrix.py with the servers of other Debian releases, each in a folder of its own."""

import os
import subprocess

import pytest

from harness import init

UNAVAILABLE = 77

pytestmark = [pytest.mark.long, pytest.mark.needs("debootstrap"),
              pytest.mark.timeout(1800)]  # the first run installs that Debian


@pytest.fixture
def matrix(pytestconfig, build):
    """A function that runs faults on the Debian of a script in tests/lib. Skips the test if there is no such Debian."""
    inside = os.path.relpath(build, pytestconfig.rootpath)
    if not init.is_isolated():
        pytest.skip("needs root")
    if inside.startswith(".."):
        pytest.skip("the other Debian sees only a build inside the repository")
    environment = {name: value for name, value in os.environ.items()
                   if name != init.ISOLATED and not name.startswith("PYTEST_")}
    environment.update(REPLICATION="async", ROUNDS="1", PROFILE="cloud")

    def run(script, database, *faults):
        result = subprocess.run([pytestconfig.rootpath / "tests/lib" / script, "/usr/bin/python3", "-m", "pytest",
                                 "tests/e2e/mysql/test_matrix.py", "tests/e2e/mysql/test_agent_tls.py",
                                 "-p", "no:cacheprovider", "--build=" + inside,
                                 "-v", "-m", database, "-k", " or ".join(faults)],
                                env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                errors="replace", check=False)
        print(result.stdout)
        if result.returncode == UNAVAILABLE:
            pytest.skip(result.stdout.splitlines()[-1])
        assert result.returncode == 0 and "%d passed, 0 failed" % len(faults) in result.stdout.splitlines()

    return run


@pytest.mark.mariadb
def test_mariadb_11_of_debian_13(matrix):
    matrix("mariadb.sh", "mariadb", "replica_lost", "server_killed", "applier_broken", "trusted_certificate")


@pytest.mark.mysql
def test_mysql_of_debian_unstable(matrix):
    matrix("mysql-debian.sh", "mysql", "replica_lost", "server_killed")
