"""failoverd-cloud with the test in the place of the executor."""

import contextlib
import dataclasses
import importlib
import json
import math
import subprocess
import threading
import time

from expect import check, equal, run, wait_for

KINDS = {"aws": "aws.ElasticIp", "aws-private-ip": "aws.PrivateIp", "aws-route": "aws.Routes",
         "hetzner": "standins.Hetzner", "digitalocean": "standins.DigitalOcean", "gcp-alias": "standins.GoogleAlias",
         "gcp-route": "standins.GoogleRoute", "azure-ip": "standins.Azure", "command": "standins.Command",
         "openstack": "neutrons.OpenStack"}
QUICK = [name for name in KINDS if name != "openstack"]
TIMEOUT = 120


def kind_of(provider):
    """Its module is imported only now, when the packages that it needs are there."""
    module, name = KINDS[provider].split(".")
    return getattr(importlib.import_module("cloud." + module), name)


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
        self.process = subprocess.Popen([build + "/failoverd-cloud"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        start_new_session=True)
        threading.Thread(target=self.listen, daemon=True).start()
        self.tell(**hello(cloud, node, ttl, **options))

    def __enter__(self):
        return self

    def __exit__(self, *problem):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        if problem[0]:
            self.print_statuses()
        if self.process.returncode is None:
            equal(self.process.wait(TIMEOUT), 0, "the agent's exit status")

    def print_statuses(self):
        print("n%d said last: %s" % (self.node, self.statuses[-2:]))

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
        check(self.released.wait(TIMEOUT), "the release is not confirmed")
        self.lease.end = min(self.lease.end, time.time())

    def kill(self):
        self.process.kill()
        equal(self.process.wait(), -9, "the agent's exit status")

    def has_address(self):
        return self.statuses[-1]["state"] == "held" and self.statuses[-1]["epoch"] == self.lease.epoch

    def take(self, epoch):
        self.hold(epoch, 600)
        wait_for("n%d to have the address" % self.node, self.has_address, TIMEOUT)

    def expect(self, state, reason="", **fields):
        """Waits for such a status, from the last one on."""
        first = len(self.statuses) - 1
        wait_for("%s: %s" % (state, reason),
                 lambda: any(s["state"] == state and reason in s["reason"] and fields.items() <= s.items()
                             for s in self.statuses[first:]), TIMEOUT)

    def expect_obstacle(self, words):
        wait_for("the obstacle " + words, lambda: words in self.statuses[-1].get("obstacle", ""), TIMEOUT)


class Bench(contextlib.ExitStack):
    """The counterpart of one provider, and the agents that a test starts."""

    def __init__(self, build, folder, provider):
        super().__init__()
        self.build, self.folder = build, folder
        self.cloud = self.enter_context(kind_of(provider)(self.folder))

    def agent(self, node=0, **options):
        agent = self.enter_context(Agent(self.build, self.cloud, node, **options))
        self.callback(agent.print_statuses)
        return agent

    def findings(self, node=0, **options):
        """Of a preflight."""
        said = run(self.build + "/failoverd-cloud", "preflight", input=json.dumps(hello(self.cloud, node, **options)))
        check(self.cloud.secret not in said, said)
        return ["%(verdict)s: %(text)s" % json.loads(line) for line in said.splitlines()]

    def preflight(self, node=0, **options):
        """Its last finding."""
        return self.findings(node, **options)[-1]

    def fail(self, fault, when=lambda request: True):
        self.cloud.choose_fault = lambda request: fault if when(request) else ""

    def keep_waiting(self, fault, when):
        """Such calls stand until the event is set."""
        event = threading.Event()
        self.callback(event.set)
        self.cloud.delay = lambda request: event.wait()
        self.fail(fault, when)
        return event

    def victim(self):
        return wait_for("a call to fail", lambda: [r for r in self.cloud.requests if r.fault], TIMEOUT)[0]

    def let_look(self, agent):
        first = len(agent.statuses)
        wait_for("more rounds", lambda: len(agent.statuses) >= first + 3, TIMEOUT)
