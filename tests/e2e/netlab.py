"""The labs of lab.py and etcdlab.py on a network with distance, loss, size limits and broken links."""

import contextlib
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import etcdlab
import lab
from expect import equal, run, wait_for
from pairlab import firewall
from tlslab import token_in

CLIENT = "10.77.0.50"


class Cable:
    """tools/cable.c between a machine and the switch. The lab's clients stay near that machine."""

    def __init__(self, cluster, name):
        def ip_link(*words):
            return run("ip", "-n", cluster.switch, "-details", "link", *words)

        bridge, inner, outer = "b" + name, "i" + name, "o" + name
        self.process = subprocess.Popen(
            ["ip", "netns", "exec", cluster.switch, os.path.join(cluster.build, "e2e/cable"), inner, outer, CLIENT],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        self.set()
        ip_link("add", bridge, "up", "type", "bridge")
        for tap, master in (inner, bridge), (outer, "br0"):
            ip_link("set", tap, "master", master, "up")
            wait_for(tap + " to forward", lambda: "state forwarding" in ip_link("show", tap))
        ip_link("set", "p" + name, "master", bridge)

    def set(self, round_trip_ms=0, jitter_ms=0, loss_percent=0, size_max=1500):
        """The round trip varies by up to @jitter_ms either way. Each direction loses @loss_percent of its packets."""
        print(round_trip_ms * 500, jitter_ms * 500, loss_percent, size_max, file=self.process.stdin, flush=True)
        equal(self.process.stdout.readline(), "ok\n", "the cable's answer")

    def close(self):
        self.process.communicate()


class WithNetwork:
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.cables = {}
        self.broken = set()

    def cable(self, name):
        """The cable of a member, or of "etcd"."""
        if name not in self.cables:
            self.cables[name] = Cable(self, name)
        return self.cables[name]

    def cut(self, a, b):
        """Packets between two members are dropped on arrival, so the sender gets no error."""
        self.broken |= {(a, b), (b, a)}
        self._filter(a, b)

    def mend(self, a, b):
        self.broken -= {(a, b), (b, a)}
        self._filter(a, b)

    def _filter(self, *nodes):
        for node in nodes:
            firewall(node, *["input ip saddr %s drop" % sender.address for sender, to in self.broken if to is node])

    @contextlib.contextmanager
    def flapping(self, a, b, down_seconds, up_seconds):
        over = threading.Event()

        def flap():
            while not over.is_set():
                self.cut(a, b)
                over.wait(down_seconds)
                self.mend(a, b)
                over.wait(up_seconds)

        with ThreadPoolExecutor(1) as thread:
            flaps = thread.submit(flap)
            try:
                yield
            finally:
                over.set()
            flaps.result()

    def restore(self):
        for cable in self.cables.values():
            cable.set()
        self.broken.clear()
        super().restore()

    def close(self):
        for cable in self.cables.values():
            cable.close()
        super().close()


class Lab(WithNetwork, lab.Lab):
    pass


class EtcdLab(WithNetwork, etcdlab.PostgresLab):
    pass


class WithTls:
    def configuration(self, node):
        return super().configuration(node) + "tls { }\n"

    def start(self):
        def failoverd(node, *words):
            return run(*node.inside(os.path.join(self.build, "failoverd"), "-c", node.conf, *words))

        for node in self.nodes.values():
            node.start()
        invitations = failoverd(self.db1, "--init-ca")
        wait_for("db1 to have a certificate", lambda: (self.db1.ctl_json("tls", "status") or {}).get("expires"))
        for node in list(self.nodes.values())[1:]:
            failoverd(node, "--join", token_in(invitations.split("on %s," % node.name)[1]))
        for node in self.nodes.values():
            wait_for("%s to have caught up" % node.name, lambda: "has caught up with the cluster" in node.log())


class TlsLab(WithTls, Lab):
    pass
