"""The labs of lab.py and etcdlab.py with host names. As a program, this is their name server."""

import ipaddress
import json
import pathlib
import shutil
import socket
import struct
import sys

import etcdlab
import lab
from expect import run, wait_for
from tlslab import Authority, replace

SERVER = "10.77.0.50"
STRANGER = "10.77.0.66"
MOUNT = 'for f in hosts resolv.conf nsswitch.conf; do mount --bind "$0/$f" /etc/$f || exit; done; exec "$@"'


def answer(query, zone):
    labels, at = [], 12
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode())
        at += 1 + query[at]
    name, kind = ".".join(labels), query[at + 2]
    packed = [ipaddress.ip_address(a).packed for a in zone.get(name, [])]
    records = [struct.pack("!HHHIH", 0xc00c, kind, 1, 0, len(p)) + p
               for p in packed if len(p) == {1: 4, 28: 16}.get(kind)]
    head = struct.pack("!5H", 0x8580 if name in zone else 0x8583, 1, len(records), 0, 0)
    return query[:2] + head + query[12:at + 5] + b"".join(records)


def serve(path):
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((SERVER, 53))
        print("ready", flush=True)
        while True:
            query, client = server.recvfrom(512)
            zone = json.loads(pathlib.Path(path).read_text())
            if zone is not None:
                server.sendto(answer(query, zone), client)


class Node(lab.Node):
    @property
    def host(self):
        """It does not begin with the member's name, which TLS would accept anyway."""
        return "host-%s.lab.test" % self.name

    def inside(self, *command):
        return super().inside("unshare", "-m", "sh", "-c", MOUNT, self.dir, *command)

    def configure(self):
        self.identity = self.lab.ca.issue(self.host, None)
        shutil.chown(self.identity + ".key", "nobody")
        super().configure()
        replace(self.dir + "/hosts", "127.0.0.1 localhost\n127.0.1.1 %s\n" % (self.host if self.name == "db1" else "x"))
        replace(self.dir + "/resolv.conf", "nameserver %s\nsearch .\noptions timeout:30\n" % SERVER)
        replace(self.dir + "/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")

    def wrong_names(self):
        return {n["name"]: n for n in self.ctl_json("status").get("wrong_names", [])}

    def saved(self, name="addresses"):
        path = pathlib.Path(self.dir, "lib/raft", name)
        return path.read_text() if path.exists() else ""


class Lab(lab.Lab):
    """The certificates have only host names. db1 has Debian's line for itself in /etc/hosts."""
    make_node = Node

    def __enter__(self):
        self.ca = Authority(self, "ca")
        super().__enter__()
        self.publish(self.zone())
        server = self.follow_program(self.client, sys.executable, __file__, self.dir + "/zone")
        wait_for("the name server", lambda: server.lines)
        return self

    def zone(self):
        return {n.host: ["fd00::1", "10.77.0.200", n.address] for n in self.nodes.values()}

    def publish(self, zone):
        """With None, the name server is silent."""
        replace(self.dir + "/zone", json.dumps(zone))

    def configuration(self, node):
        text = super().configuration(node)
        for n in self.nodes.values():
            text = text.replace('"%s"' % n.address, '"%s"' % n.host)
        return text + 'tls { ca_file = "%s"  cert_file = "%s.crt"  key_file = "%s.key" }\n' % (
            self.ca.certificate, node.identity, node.identity)

    def verify_databases(self):
        for node in self.databases():
            run("install", "-m600", "-opostgres", node.identity + ".key", node.data_dir + "/server.key")
            run("install", "-m600", "-opostgres", node.identity + ".crt", node.data_dir + "/server.crt")
            node.sql("ALTER SYSTEM SET ssl = on")
            node.sql("SELECT pg_reload_conf()")
        for node in self.databases():
            replace(node.conf, self.configuration(node).replace(
                "postgres {", 'postgres { sslmode = verify-full  sslrootcert = "%s"' % self.ca.certificate))
            node.ctl("reload")
        self.db2.ctl("restart", lab.SERVICE)


class EtcdLab(etcdlab.WithEtcd, Lab):
    """One member of etcd."""

    def __init__(self, **options):
        super().__init__(etcd_options=["timeout = 3s"], **options)
        self.etcd.members = range(1)

    def use_tls(self):
        """etcd's gateway and etcdctl do not verify the certificate."""
        identity = self.ca.issue("etcd.lab.test", None)
        self.etcd.scheme = "https"
        self.etcd.options = ["--cert-file", identity + ".crt", "--key-file", identity + ".key"]
        self.etcd.client_options = ["--insecure-transport=false", "--insecure-skip-tls-verify"]
        self.etcd_options.append('ca_file = "%s"' % self.ca.certificate)
        for node in self.nodes.values():
            node.configure()

    def zone(self):
        return {**super().zone(), "etcd.lab.test": [self.etcd.address]}

    def configuration(self, node):
        return super().configuration(node).replace(self.etcd.address, "etcd.lab.test")


if __name__ == "__main__":
    serve(sys.argv[1])
