"""A PostgreSQL pair that check_failoverd, Nagios, Prometheus and a handler watch."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from expect import check, kill_pids, run, wait_for
from lab import SERVICE, Lab
from loopdisk import LoopDisk
from monitoring.monitors import Nagios, Prometheus

ROOT = Path(__file__).resolve().parents[3]
STATES = ("OK", "WARNING", "CRITICAL", "UNKNOWN")
MODES = {"cluster": "", "service": "", "can-failover": "", "lag": "orders -w 1s -c 2", "address": "", "two-masters": "",
         "divergence": "", "disk": "", "clock": "", "last-crash": "", "last-failover": "-c @0:10min"}
PERFDATA = r"[\w.-]+=-?[\d.]+(s|%|B|c)?(;[-@~:\d.]*){0,2}"


class WatchedLab(Lab):
    """The service has a second address, on a link that can fail alone; db2 has disks that can be filled."""

    def __init__(self, build):
        super().__init__(build, profile="cloud", extra='  vip { address = "10.78.0.100"  interface = "front" }\n')
        self.disks = []
        self.share = self.dir + "/share/failoverd"

    def configuration(self, node):
        handler = """gossip { handler "prospect" {
  events = { "failover-impossible", "failover-possible" }  user = "root"  command = "cat >>%s/events"
} }
""" % node.dir
        option = "  patroni_metrics = true\n" if node is self.db1 else ""
        return super().configuration(node).replace("  run_dir", option + "  run_dir") + handler

    def start(self):
        run("install", "-D", self.build + "/failoverctl", self.dir + "/bin/failoverctl")
        run("make", "-C", str(ROOT), "install-monitoring", "PREFIX=" + self.dir)
        for folder, owner in (("lib", "root"), ("pg", "postgres")):
            path = os.path.join(self.db2.dir, folder)
            self.disks.append(LoopDisk(path + ".image", path, 1024, owner))
        for node in self.databases():
            run("ip", "-n", node.namespace, "link", "add", "front", "up", "type", "veth", "peer", "name", "cable")
            run("ip", "-n", node.namespace, "link", "set", "cable", "up")
        self.prometheus = Prometheus(self, self.share)
        self.nagios = Nagios(self, self.share, MODES)
        super().start()

    def close(self):
        self.keep = True
        super().close()
        for disk in self.disks:
            disk.close()
        shutil.rmtree(self.dir)

    def plugin(self, node, *words):
        """The state and the first line, which must keep to the rules for plugins."""
        command = node.inside(self.dir + "/lib/nagios/plugins/check_failoverd", *words)
        result = subprocess.run(command, capture_output=True, text=True, timeout=60)
        state, line = STATES[result.returncode], result.stdout.split("\n")[0]
        check(re.fullmatch(r"FAILOVERD %s: [^|]+(\|( %s)+)?" % (state, PERFDATA), line), "%s: %s" % (state, result))
        return state, line

    def turns(self, node, mode, state, words=""):
        """What is red must be so in Nagios, too."""
        seen = []

        def has_turned():
            seen[:] = self.plugin(node, mode, "-H", "127.0.0.1", *MODES[mode].split())
            return seen[0] == state and words in seen[1]

        try:
            wait_for("%s to be %s: %s" % (mode, state, words), has_turned, poll=0.3)
        finally:
            print("    %-14s%s" % (mode, "".join(seen[1:])))
        if state == "CRITICAL":
            wait_for("Nagios to agree", lambda: self.nagios.state(node, mode) == state, poll=0.1)


def can_failover(node, *words):
    command = node.inside(node.build + "/failoverctl", "-c", node.conf, "can-failover", *words)
    return subprocess.run(command, capture_output=True, timeout=60).returncode


@contextlib.contextmanager
def stopped(pids):
    kill_pids(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        kill_pids(pids, signal.SIGCONT)


@contextlib.contextmanager
def paused(lab):
    lab.witness.ctl("pause", SERVICE)
    yield
    lab.witness.ctl("resume", SERVICE)


@contextlib.contextmanager
def configured(lab, line):
    """With one more line in the service."""
    def reload(extra):
        lab.extra = extra
        for node in lab.nodes.values():
            Path(node.conf).write_text(lab.configuration(node))
            node.ctl("reload")

    before = lab.extra
    reload(before + line + "\n")
    yield
    reload(before)
