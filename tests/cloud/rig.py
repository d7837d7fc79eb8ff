"""failoverd-cloud with the test in the place of the executor, and the surroundings of all tests here: namespaces with
no way out, and an environment in which no client finds anything."""

import contextlib
import dataclasses
import importlib
import json
import math
import os
import subprocess
import sys
import threading
import time

from expect import check, equal, run, wait_for

KINDS = {"aws": "aws.ElasticIp", "aws-private-ip": "aws.PrivateIp", "aws-route": "aws.Routes",
         "hetzner": "standins.Hetzner", "digitalocean": "standins.DigitalOcean", "gcp-alias": "standins.GoogleAlias",
         "gcp-route": "standins.GoogleRoute", "azure-ip": "standins.Azure", "command": "standins.Command",
         "openstack": "neutrons.OpenStack"}
QUICK = [name for name in KINDS if name != "openstack"]
PATIENCE = 120
OWN_NETWORKS = ("127.", "10.77.0.", "10.79.0.")


def kind_of(provider):
    module, name = KINDS[provider].split(".")
    return getattr(importlib.import_module(module), name)


def forbid_other_hosts(event, arguments):
    """Ends a client that turns to a default of its own, before the name is looked up."""
    if event in ("socket.getaddrinfo", "socket.gethostbyname"):
        check(str(arguments[0]).startswith(OWN_NETWORKS), "%s is no host of this test" % arguments[0])


def seal(folder):
    sys.addaudithook(forbid_other_hosts)
    equal(run("ip", "route") + run("ip", "-6", "route", "show", "default"), "", "routes in the test's namespace")
    run("ip", "link", "set", "lo", "up")
    kept = {name: value for name, value in os.environ.items() if name in ("PATH", "FAILOVERD_LAB_LOGS")}
    os.environ.clear()
    os.environ.update(kept, HOME=folder, AWS_EC2_METADATA_DISABLED="true", NO_GCE_CHECK="true",
                      MOTO_EC2_LOAD_DEFAULT_AMIS="false")


def instant(after):
    """On the lease clock."""
    asleep = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return int(1e6 * (asleep + time.clock_gettime(time.CLOCK_MONOTONIC_RAW) + after))


def hello(cloud, node, ttl=2, environment=None, timeout=30, interval=0.5, budget=60, **options):
    return {"type": "hello", "service": "front", "node": "n%d" % node, "ttl_usec": int(1e6 * ttl),
            "environment": environment or {},
            "config": {**cloud.options(node), "timeout_usec": int(1e6 * timeout), "interval_usec": int(1e6 * interval),
                       "budget_usec": int(1e6 * budget), **options}}


@dataclasses.dataclass
class Lease:
    node: int
    epoch: int
    begin: float
    end: float = math.inf


class Agent:
    def __init__(self, build, cloud, node, ttl=2, **options):
        self.node, self.ttl, self.lease = node, ttl, None
        self.statuses, self.released = [{"state": "", "reason": "", "epoch": 0, "stuck": False}], threading.Event()
        self.process = subprocess.Popen([build + "/failoverd-cloud"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        threading.Thread(target=self.listen, daemon=True).start()
        self.tell(**hello(cloud, node, ttl, **options))

    def __enter__(self):
        return self

    def __exit__(self, *problem):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        if problem[0]:
            print("n%d said last: %s" % (self.node, self.statuses[-2:]))
        if self.process.returncode is None:
            equal(self.process.wait(PATIENCE), 0, "the agent's exit status")

    def listen(self):
        with self.process.stdout:
            for message in map(json.loads, self.process.stdout):
                if message["type"] == "released":
                    self.released.set()
                else:
                    self.statuses.append(message)

    def tell(self, **message):
        self.process.stdin.write(json.dumps(message).encode() + b"\n")
        self.process.stdin.flush()

    def hold(self, epoch, left=None):
        """Grants or renews."""
        left = left or self.ttl
        if not self.lease or self.lease.epoch != epoch:
            self.lease = Lease(self.node, epoch, time.time())
        demote_at, close_by = instant(0.75 * left), instant(left)
        self.lease.end = time.time() + left
        self.tell(type="hold", epoch=epoch, demote_at=demote_at, close_by=close_by)

    def release(self, within=60):
        self.released.clear()
        self.tell(type="release", id=1, by=instant(within))
        check(self.released.wait(PATIENCE), "the release is not confirmed")
        self.lease.end = min(self.lease.end, time.time())

    def kill(self):
        self.process.kill()
        equal(self.process.wait(), -9, "the agent's exit status")

    def has_address(self):
        return self.statuses[-1]["state"] == "held" and self.statuses[-1]["epoch"] == self.lease.epoch

    def take(self, epoch):
        self.hold(epoch, 600)
        wait_for("n%d to have the address" % self.node, self.has_address, PATIENCE)

    def expect(self, state, reason="", **fields):
        """Waits for such a status, from the last one on."""
        first = len(self.statuses) - 1
        wait_for("%s: %s" % (state, reason),
                 lambda: any(s["state"] == state and reason in s["reason"] and fields.items() <= s.items()
                             for s in self.statuses[first:]), PATIENCE / 2)
