"""Keeps the settings of the user's shell away from tests and demonstrations."""

import os
import re
import stat
import tempfile
from pathlib import Path

# What clients and servers read. PG_BIN, MYSQL, MYSQL_BIN, ETCD and the like are options of the tests, and stay.
FOREIGN = re.compile(r"PG[A-Z]|PSQL|MYSQL_(?!BIN$|VERSIONS$)"
                     r"|(MYSQLX|LIBMYSQL|MARIADB|REDISCLI|PATRONI|ETCD|ETCDCTL|SERF)_"
                     r"|FAILOVER(?!D_LAB_|D_TEST_)|(AWS|AZURE|GOOGLE|GCE|CLOUDSDK|HCLOUD|DIGITALOCEAN|OS)_")


def suits_servers(folder: str) -> bool:
    """They run as other users, and the path of a Unix socket is limited to 107 bytes."""
    path = Path(folder)
    return bool(re.fullmatch(r"/[\w./-]{1,24}", folder, re.ASCII)) and path.is_dir() and \
        all(part.stat().st_mode & stat.S_IXOTH for part in (path, *path.parents))


def clean() -> None:
    """Proxies stay, because downloads need them."""
    for name in list(filter(FOREIGN.match, os.environ)):
        del os.environ[name]
    if not suits_servers(os.environ.get("TMPDIR", "/tmp")):
        os.environ.pop("TMPDIR", None)
        tempfile.tempdir = None
    path = os.environ.get("PATH", os.defpath).split(":")
    os.environ["PATH"] = ":".join(path + [folder for folder in ("/usr/sbin", "/sbin") if folder not in path])
    os.umask(0o022)  # servers and agents run as other users


def proxies() -> list[str]:
    """The variables to remove in a lab, from where no proxy can be reached."""
    return [name for name in os.environ if name.lower().endswith("_proxy")]
