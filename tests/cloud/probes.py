"""Schedules for azure-probe. It makes no calls, so its counterpart is a load balancer that probes all three nodes. The
faults: another program has the port, and probes that say nothing, stop halfway or send nonsense."""

import contextlib
import http.client
import random
import socket
import time

from cloud.counterpart import NODES, Counterpart
from cloud.rig import TIMEOUT
from expect import check, equal, wait_for


class Balancer(Counterpart):
    """It has no routes: any call of an agent fails the test."""

    provider = "azure-probe"
    summary = "%(passed)d schedules, %(calls)d probes, %(faults)d faults; %(served)d answered, all under the lease"

    def create(self):
        self.ports = [("127.0.0.1", 20000 + 3 * (self.number % 3000) + node) for node in NODES]
        self.connections = [http.client.HTTPConnection(*port, timeout=TIMEOUT) for port in self.ports]
        self.counts = {"calls": 0, "faults": 0, "served": 0}

    def options(self, node):
        return {**super().options(node), "probe_port": self.ports[node][1]}

    def is_open(self, node):
        with socket.socket() as probe:
            return probe.connect_ex(self.ports[node]) == 0

    def serves(self, agent):
        """The connection is kept, so that it outlasts a lease."""
        connection, asked = self.connections[agent.node], time.time()
        self.counts["calls"] += 1
        try:
            connection.request("GET", "/")
            answer = connection.getresponse()
            answer.read()
        except (OSError, http.client.HTTPException):
            connection.close()
            return False
        if answer.status == 200:
            check(agent.lease and asked <= agent.lease.end, "n%d answers without the lease" % agent.node)
            self.counts["served"] += 1
        return answer.status == 200

    def occupy(self, agent, epoch):
        with socket.create_server(self.ports[agent.node]):
            wait_for("the complaint", lambda: agent.hold(epoch) or "in use" in agent.statuses[-1]["reason"],
                     TIMEOUT, 0.05)
        self.counts["faults"] += 1

    def disturb(self, node, plan, stack):
        for words in plan.choices([b"", b"GET / HT", b"\0\xff\r\n\r\n", b"x" * 20000], k=plan.randint(1, 4)):
            with contextlib.suppress(OSError):
                stack.enter_context(socket.create_connection(self.ports[node])).sendall(words)
                self.counts["faults"] += 1

    def play(self, start, seed):
        plan, agents = random.Random(seed), [start(node) for node in NODES]

        def serving():
            return [a for a in agents if self.serves(a)]

        with contextlib.ExitStack() as stack:
            for connection in self.connections:
                stack.callback(connection.close)
            for epoch in range(1, plan.randint(4, 6)):
                agent, end = plan.choice(agents), plan.choice(["release", "expiry", "kill"])
                if plan.random() < 0.3:
                    self.occupy(agent, epoch)
                for _ in range(2):
                    wait_for("the holder to serve", lambda: agent.hold(epoch) or serving() == [agent], TIMEOUT, 0.05)
                    self.disturb(agent.node, plan, stack)
                if end == "release":
                    agent.release()
                elif end == "kill":
                    agent.kill()
                    agents[agent.node] = start(agent.node)
                else:
                    time.sleep(max(0, agent.lease.end - time.time()))
                    equal(serving(), [], "who serves after the lease")
                    wait_for("the port to close", lambda: not self.is_open(agent.node), TIMEOUT, 0.05)
                equal((serving(), list(filter(self.is_open, NODES))), ([], []), "who answers after the " + end)
        return self.counts
