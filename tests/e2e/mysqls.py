"""MySQL's programs and server options. MYSQL=8.4 selects a version for tests/lib/mysql.sh; the default is 9."""

import functools
import os
import shutil
import subprocess

FETCH = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/mysql.sh")
LIBRARY = "failoverd-group-commit.so"
OPTIONS = """[mysqld]
gtid_mode = ON
enforce_gtid_consistency = ON
super_read_only = ON
skip_replica_start = ON
mysqlx = OFF
innodb_buffer_pool_size = 64M
loose_innodb_redo_log_capacity = 64M
"""


class Unavailable(Exception):
    pass


@functools.cache
def programs():
    """Returns their folder. Downloads them if this machine does not have them yet."""
    version = os.environ.get("MYSQL") or "9"
    found = subprocess.run([FETCH, version], capture_output=True, text=True, check=False)
    if found.returncode != 0:
        raise Unavailable("needs MySQL %s: %s" % (version, found.stderr.strip()))
    return found.stdout.strip()


def install_library(build, folder):
    """Beside a copy of the agent. Earlier versions have none."""
    if os.path.exists(os.path.join(build, LIBRARY)):
        shutil.copy(os.path.join(build, LIBRARY), folder + "/new")
        os.replace(folder + "/new", os.path.join(folder, LIBRARY))
