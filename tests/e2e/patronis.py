"""Machines on which Patroni runs PostgreSQL, with the stores of a StoreLab as its etcd."""

import contextlib
import glob
import http.client
import os
import shutil
from pathlib import Path

from expect import run
from storelab import API, Machine, ask

SCOPE = "demo"
AS_POSTGRES = ("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups")
REST = 8008
TTL, LOOP, RETRY = 12, 2, 5

CONFIGURATION = """scope: %(scope)s
name: %(name)s
restapi:
  listen: %(address)s:8008
  connect_address: %(address)s:8008
etcd:
  hosts: [%(hosts)s]
bootstrap:
  dcs:
    ttl: %(ttl)d
    loop_wait: %(loop)d
    retry_timeout: %(retry)d
    maximum_lag_on_failover: 1048576
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters: {shared_buffers: 32MB, max_connections: 40}
  initdb: [encoding: UTF8, data-checksums, auth-local: trust]
  pg_hba:
  - local all all trust
  - host all all 10.79.0.0/24 trust
  - host replication all 10.79.0.0/24 trust
postgresql:
  listen: %(address)s:5432
  connect_address: %(address)s:5432
  data_dir: %(dir)s/pg/data
  bin_dir: %(bin)s
  pgpass: %(dir)s/pg/pgpass
  authentication:
    superuser: {username: postgres, password: secret}
    replication: {username: replicator, password: secret}
    rewind: {username: rewinder, password: secret}
  parameters: {unix_socket_directories: %(dir)s/pg}
watchdog: {mode: "off"}
"""


def start_etcd_on(node):
    """A member of an etcd that has one on each node of the lab."""
    peers = ",".join("%s=http://%s:2380" % (other.name, other.address) for other in node.lab.nodes.values())
    clients, peer = ("http://%s:%d" % (node.address, port) for port in (4001, 2380))
    node.lab.follow_program(node.namespace, "etcd", "--name", node.name, "--data-dir", node.dir + "/etcd",
                            "--enable-v2", "--initial-cluster", peers, "--listen-client-urls", clients,
                            "--advertise-client-urls", clients, "--listen-peer-urls", peer,
                            "--initial-advertise-peer-urls", peer)


def start_on(node, ttl=TTL, loop=LOOP, retry=RETRY, program="patroni", edits=None):
    """On a node of lab.py. Its etcd is whatever has port 4001 there, such as failoverd's store."""
    text = CONFIGURATION % {"scope": SCOPE, "name": node.name, "address": node.address, "dir": node.dir, "ttl": ttl,
                            "loop": loop, "retry": retry, "bin": node.lab.bin, "hosts": '"%s:4001"' % node.address}
    text = text.replace("10.79.", "10.77.").replace("directories: %s/pg" % node.dir, "directories: " + node.socket_dir)
    for old, new in (edits or {}).items():
        assert old in text, old
        text = text.replace(old, new)
    Path(node.dir, "patroni.yml").write_text(text.replace(node.address + ":5432\n  connect", "'*:5432'\n  connect"))
    return node.lab.follow_program(node.namespace, "env", "-C", "/", *AS_POSTGRES, program, node.dir + "/patroni.yml")


class Database(Machine):
    """A machine with Patroni, which starts PostgreSQL."""

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        os.mkdir(os.path.join(self.dir, "pg"))
        shutil.chown(os.path.join(self.dir, "pg"), "postgres", "postgres")
        self.conf = os.path.join(self.dir, "patroni.yml")
        with open(self.conf, "w", encoding="ascii") as file:
            file.write(CONFIGURATION % {
                "scope": SCOPE, "name": name, "address": self.address, "dir": self.dir, "ttl": TTL, "loop": LOOP,
                "retry": RETRY, "bin": max(glob.glob("/usr/lib/postgresql/*/bin")),
                "hosts": ", ".join('"%s:%d"' % (s.address, API) for s in lab.stores)})

    def start(self):
        self.spawn("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups",
                   "patroni", self.conf, cwd="/")

    def rest(self, path):
        """Status of the health check; 0 if Patroni does not answer."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            return ask(self.address, "GET", path, timeout=3, port=REST)[0]
        return 0

    def state(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            body = ask(self.address, "GET", "/patroni", timeout=3, port=REST)[2]
            return body if isinstance(body, dict) else {}
        return {}

    def ctl(self, *words, timeout=120):
        return run("ip", "netns", "exec", self.name, "patronictl", "-c", self.conf, *words, timeout=timeout)

    def sql(self, statement):
        return run("psql", "-XAtq", "-h", self.address, "-U", "postgres", "-d", "postgres", "-c", statement,
                   env=dict(os.environ, PGPASSWORD="secret", PGCONNECT_TIMEOUT="3")).strip()
