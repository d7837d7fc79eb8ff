"""A lab for checks and hooks: tests write blocks into the service, and reload."""

import os
import re
from datetime import datetime

from expect import LIMIT, check, run, wait_for
from lab import SERVICE, VIP, Lab


def write(path, text):
    """Whoever reads it meanwhile gets the old text or the new."""
    with open(path + ".new", "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path + ".new", 0o755)
    os.replace(path + ".new", path)


def set_max_loss(lab, size):
    """On both database nodes, which must agree on it."""
    for node in lab.databases():
        write(node.conf, lab.configuration(node).replace(lab.max_loss, size))
        node.ctl("reload")


def service_at(node):
    return wait_for("the status of " + node.name, lambda: node.ctl_json("status"), poll=0.1)["services"][0]


def verdict(node, about):
    return next(v for v in node.ctl_json("why-not", SERVICE)["verdicts"] if v["node"] == about.name)


class ScriptLab(Lab):
    """With a lease that a busy machine keeps, so that nothing moves but by the tests."""

    def __init__(self, build, extra=""):
        super().__init__(build=build, profile="cloud", extra=extra)

    def configuration(self, node):
        return super().configuration(node).replace("@HERE@", node.dir)

    def use(self, blocks):
        """@HERE@ stands for the folder of each node."""
        self.extra = blocks + "\n"
        for node in self.databases():
            write(node.conf, self.configuration(node))
            node.ctl("reload")


class AddressLab(ScriptLab):
    """The service is an address alone."""

    def database(self, node):
        return ""

    def make_pair(self):
        pass

    def wait_whole(self, limit=LIMIT):
        def whole():
            states = [node.get("state") for node in service_at(self.witness)["nodes"]]
            pairs = {("master", "standby"): (self.db1, self.db2), ("standby", "master"): (self.db2, self.db1)}
            return pairs.get(tuple(states))

        return wait_for("a master and a standby", whole, limit, 0.1)

    def wait_master(self, node):
        wait_for(node.name + " to be the master", lambda: self.wait_whole()[0] is node, poll=0.1)


class AddressRecord:
    """One netlink socket hears both nodes, so the order of the changes is the kernel's, however late we read."""

    def __init__(self, lab):
        self.first = lab.wait_whole()[0]
        ids = run("ip", "-n", lab.switch, "netns", "list-id")
        self.nodes = {re.search(r"nsid (\d+) .*%s\)" % node.namespace, ids).group(1): node for node in lab.databases()}
        self.monitor = lab.follow_program(lab.switch, "ip", "-o", "-ts", "monitor", "address", "all-nsid")
        wait_for("a renewal of the address", self.changes, poll=0.1)

    def changes(self):
        """(wall-clock time, node, whether it has the address); renewals are among them."""
        pattern = r"\[(\S+)\] *\[nsid (\d+)\] *(Deleted)?.* %s/" % VIP
        found = filter(None, (re.match(pattern, line) for line in list(self.monitor.lines)))
        return [(datetime.fromisoformat(m[1]).timestamp(), self.nodes[m[2]], not m[3]) for m in found]

    def arrival(self, node, since):
        return wait_for("the address on " + node.name,
                        lambda: [at for at, who, has in self.changes() if who is node and has and at > since],
                        poll=0.05)[0]

    def check_never_two(self):
        self.monitor.stop()
        holders = {self.first}
        for _, node, has in self.changes():
            holders = holders | {node} if has else holders - {node}
            check(len(holders) < 2, "both nodes had the address")
