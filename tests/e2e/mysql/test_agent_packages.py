"""MySQL beside the Debian packages of MariaDB's client library, and without them."""

import contextlib
import glob
import os
import shutil
from pathlib import Path

import pytest

from agents import ask
from expect import run, wait_for
from mysql.servers import on_mysql
from package.deb import build_package


def with_folder_replaced(node, path, stand_in):
    """For the programs that are started on it from now on."""
    inside = node.inside
    node.inside = lambda *command: ["unshare", "-m", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"',
                                    str(stand_in), path, *inside(*command)]


@on_mysql
@pytest.mark.needs("debhelper")
def test_packaged_client_library_logs_in_with_its_own_plugin(w, build):
    run("dpkg-deb", "-x", build_package(build), w.dir + "/package")
    os.mkdir(w.dir + "/empty")
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two = w.nodes[1]
    with_folder_replaced(two, glob.glob("/usr/lib/*/libmariadb3/plugin")[0], w.dir + "/empty")
    inside = two.inside
    two.inside = lambda *command: inside("env", "LD_LIBRARY_PATH=%s/package/usr/lib/failoverd" % w.dir, *command)
    w.standby(two)
    assert one.sql("SELECT DISTINCT plugin FROM mysql.user WHERE user = 'replicator'") == "caching_sha2_password"


@on_mysql
def test_option_files_that_mariadb_common_has_diverted_are_reported(w):
    def choose(name):
        with contextlib.suppress(FileNotFoundError):
            (etc / "my.cnf").unlink()
        (etc / "my.cnf").symlink_to(name)

    node, etc, remedy = w.nodes[0], Path(w.dir, "etc"), "update-alternatives --set my.cnf"
    etc.mkdir()
    for name in "mysql.cnf", "mariadb.cnf":
        shutil.copy(node.options, etc / name)
    choose("mariadb.cnf")
    node.options = None
    with_folder_replaced(node, "/etc/mysql", etc)
    assert remedy in str(ask(node, "preflight"))
    _, agent, _ = w.primary()
    wait_for("the warning", lambda: remedy in agent.status()["reason"])
    choose("mysql.cnf")
    wait_for("its end", lambda: remedy not in agent.status()["reason"])
