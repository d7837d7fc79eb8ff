"""Keeps the settings of the user's shell away from tests and demonstrations."""

import os
import re

# What clients and servers read. PG_BIN, MYSQL, MYSQL_BIN, ETCD and the like are options of the tests, and stay.
FOREIGN = re.compile(r"PG[A-Z]|PSQL|MYSQL_(?!BIN$|VERSIONS$)"
                     r"|(MYSQLX|LIBMYSQL|MARIADB|REDISCLI|PATRONI|ETCD|ETCDCTL|SERF)_"
                     r"|FAILOVER(?!D_LAB_|D_TEST_)|(AWS|AZURE|GOOGLE|GCE|CLOUDSDK|HCLOUD|DIGITALOCEAN|OS)_")


def clean() -> None:
    """Proxies stay, because downloads need them."""
    for name in list(filter(FOREIGN.match, os.environ)):
        del os.environ[name]
    path = os.environ.get("PATH", os.defpath).split(":")
    os.environ["PATH"] = ":".join(path + [folder for folder in ("/usr/sbin", "/sbin") if folder not in path])
    os.umask(0o022)  # servers and agents run as other users


def proxies() -> list[str]:
    """The variables to remove in a lab, from where no proxy can be reached."""
    return [name for name in os.environ if name.lower().endswith("_proxy")]
