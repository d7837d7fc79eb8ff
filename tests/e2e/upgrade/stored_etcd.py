"""A cluster that starts on a stored log in an external etcd, and the questions that show what that log holds.
tests/fixtures/make_etcd.py writes the fixture; test_stored_etcd.py opens it with today's programs."""

import lzma
import os

import etcdlab
from earlier import ROOT
from expect import run, wait_for
from lab import SERVICE
from upgrade.stored import DOOR, Fixture, ask, synchronous_members, takes_part, without_explanations

PREFIX = "/failoverd/lab/"
QUESTIONS = ["/v2/members", "/v1/services/orders/history", "/v1/services/orders/result", "/v1/services/web/history"]
COMMANDS = ["token list", "role list"]


class EtcdFixture(Fixture):
    """etcd's keys and the data directories of three members, as one commit left them. db1 has the whole log, db2
    lacks some batches, and the witness lacks entries that are only in the checkpoint."""

    def __init__(self, commit):
        super().__init__(commit)
        self.dir = ROOT / "tests/fixtures/etcd" / commit
        # A snapshot of etcd and no list of keys: members also compare how often "head" has been written.
        self.keys = self.dir / "etcd.db.xz"

    def lab(self, build):
        return StoredEtcdLab(build, self)


class StoredEtcdLab(etcdlab.PostgresLab):
    """Machines with two services, of which one is only an address. All three members use etcd."""

    def __init__(self, build, fixture):
        super().__init__(build=build, extra="  ttl = 10s\n  replication = sync\n", keeps_witness=True,
                         etcd_options=["timeout = 3s"])
        self.fixture = fixture
        self.users_of_etcd = set(self.nodes.values())
        self.etcd.members = range(1)

    def configuration(self, node):
        web = 'service "web" { vip { address = "%s"  interface = "eth0" } }\n' % DOOR
        return super().configuration(node) + web

    def database(self, node):
        return super().database(node).replace("postgres {", "postgres {\n    service_settings = true")

    def unpack(self):
        """etcd runs afterwards, and the members do not."""
        for node in self.nodes.values():
            run("tar", "-C", os.path.join(node.dir, "lib"), "-xJf", self.fixture.archive(node))
        snapshot = os.path.join(self.dir, "etcd.db")
        with open(snapshot, "wb") as file:
            file.write(lzma.decompress(self.fixture.keys.read_bytes()))
        self.etcd.load(snapshot)

    def head(self):
        """The fields of the key that names the end of the log."""
        return dict(word.split("=") for word in self.etcd.keys(PREFIX + "head")[PREFIX + "head"].decode().split()[1:])


def services(node):
    return {service["name"]: service for service in ask(node, "/v1/status")["services"]}


def answers_of(node):
    """With etcd, clients cannot list the keys. These answers are made from them."""
    wait_for("%s to have caught up" % node.name, lambda: takes_part(node), poll=0.1)
    found = {path: without_explanations(ask(node, path)) for path in QUESTIONS}
    for answer in found.values():
        for change in answer.get("history", []):
            change.pop("outage_ms", None)  # derived from the steps, which are compared
    found.update({words: node.ctl_json(*words.split()) for words in COMMANDS})
    found["settings"] = node.ctl_json("settings", SERVICE)["current"]
    found["leases"] = {name: {"epoch": s["epoch"], "paused": s["paused"]} for name, s in services(node).items()}
    found["synchronous members of " + SERVICE] = synchronous_members(node)
    return found
