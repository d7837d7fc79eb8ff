"""A gossip pool of failoverd nodes and real serf agents."""

import contextlib
import json
import os
import re
import subprocess

from expect import LIMIT, check, run, wait_for
from lab import Follower
from storelab import Machine, Store, StoreLab

RPC = 7373
KEY = "AAECAwQFBgcICQoLDA0ODw=="
KEY_NEW = "EBESExQVFhcYGRobHB0eHw=="
SCRIPT = """#!/bin/sh
# Written for serf: what it gets is kept, and a query is answered.
{ echo "event=$SERF_EVENT user=$SERF_USER_EVENT query=$SERF_QUERY_NAME self=$SERF_SELF_NAME role=$SERF_TAG_ROLE"
  sed 's/^/| /'; } >>"$0.log"
[ "$SERF_EVENT" = query ] && echo "$SERF_QUERY_NAME of $SERF_SELF_NAME"
exit 0
"""


class Member(Store):
    """A failoverd node with gossip, the script as handler, and serf's control protocol."""

    kind = "failoverd"

    def configure(self):
        cluster = self.lab.stores if self.lab.clustered else [self]
        members = "".join('  member "%s" { address = "%s" }\n' % (n.name, n.address) for n in cluster)
        others = ", ".join('"%s"' % n.address for n in self.lab.stores if n not in cluster)
        join = "join = { %s }" % others if others else ""
        self.script = write_script(self)
        key = 'key = "%s"' % KEY if self.lab.sealed else ""
        with open(self.conf, "w", encoding="ascii") as file:
            file.write('node "%s" { data_dir = "%s/lib"  run_dir = "%s/run"  user = "nobody" }\n'
                       'cluster "pool" {\n%s}\n'
                       'gossip {\n  tags = { "role=db", "rack=%s" }\n  %s\n  %s\n'
                       '  rpc_listen = "127.0.0.1:%d"\n'
                       '  handler "all" { events = { "*" }  command = "%s" }\n}\n' %
                       (self.name, self.dir, self.dir, members + self.trust, self.name, join, key, RPC, self.script))

    def members(self):
        return json.loads(self.ctl("members", "-o", "json"))["members"]


class Agent(Machine):
    """A real serf agent."""

    kind = "serf"

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.script = write_script(self)
        self.conf = os.path.join(self.dir, "serf.json")
        with open(self.conf, "w", encoding="ascii") as file:
            json.dump({"reconnect_interval": lab.reconnect_interval}, file)

    def start(self):
        words = ["serf", "agent", "-node", self.name, "-bind", self.address, "-rpc-addr",
                 "127.0.0.1:%d" % RPC, "-tag", "role=web", "-tag", "rack=" + self.name,
                 "-event-handler", self.script, "-log-level", "debug", "-retry-interval", "1s",
                 "-config-file", self.conf]
        for machine in self.lab.everybody():
            if machine is not self:
                words += ["-retry-join", machine.address]
        if self.lab.sealed:
            words += ["-encrypt", KEY]
        self.spawn(*words)


def write_script(machine):
    path = os.path.join(machine.dir, "handler.sh")
    with open(path, "w", encoding="ascii") as file:
        file.write(machine.lab.script)
    os.chmod(path, 0o755)
    with open(path + ".log", "w", encoding="ascii"):
        os.chmod(path + ".log", 0o666)
    return path


def handled(machine):
    with open(machine.script + ".log", encoding="utf-8") as file:
        return file.read()


def serf(machine, *words, timeout=LIMIT, status=0):
    """The serf client on that machine: against a serf agent, or against failoverd."""
    done = subprocess.run(["ip", "netns", "exec", machine.name, "serf", *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=timeout, check=False)
    check(status is None or done.returncode == status,
          "serf %s on %s: status %d: %s" % (" ".join(words), machine.name, done.returncode, done.stdout))
    return done.stdout


def query(asker, client, names, *words):
    """Asks once with @client, "failoverctl" or "serf". Returns the responses by member as soon as all of @names have
    acknowledged and responded. Nobody else may do so."""
    if client == "serf":
        command = ["serf", "query", "-timeout", "%ds" % LIMIT]
    else:
        command = [os.path.join(asker.lab.build, client), "-c", asker.conf, "query", "--timeout", "%ds" % LIMIT]
    asking = Follower(["ip", "netns", "exec", asker.name, *command, *words])

    def complete():
        said = "\n".join(asking.lines)
        acks, responses = re.findall(r"Ack from '(\w+)'", said), re.findall(r"Response from '(\w+)': (.*)", said)
        check({*acks, *dict(responses)} <= set(names), said)
        return sorted(acks) == sorted(name for name, _ in responses) == sorted(names) and dict(responses)

    try:
        return wait_for("answers of %s to %s" % (names, words), complete)
    finally:
        asking.stop()
        print("\n".join(asking.lines))


def pool_of(machine):
    """Name, address, status and tags of each member, as the machine's own program shows them."""
    if machine.kind == "serf":
        found = json.loads(serf(machine, "members", "-format=json"))["members"]
        return {m["name"]: (m["addr"], m["status"], m["tags"]) for m in found}
    return {m["name"]: ("%s:%d" % (m["address"], m["port"]), m["status"], m["tags"])
            for m in machine.members()}


def statuses(machine):
    with contextlib.suppress(AssertionError, ValueError):
        return {name: m[1] for name, m in pool_of(machine).items()}
    return {}


def agree(machines, wanted):
    for machine in machines:
        wait_for("%s to see %s" % (machine.name, wanted), lambda m=machine: statuses(m) == wanted, poll=0.1)


class PoolLab(StoreLab):
    script = SCRIPT
    reconnect_interval = "1h"  # of the serf agents: a partition that heals was healed by failoverd

    def __init__(self, build, sealed=False, names=("n1", "n2", "n3"), n_agents=2, clustered=True):
        self.sealed = sealed
        self.clustered = clustered
        super().__init__(build, names, Member)
        self.agents = [self.add(Agent, "s%d" % (i + 1), 21 + i) for i in range(n_agents)]
        self.name_hosts()

    def name_hosts(self):
        """In the lab's own file system each machine is known as NAME.pool."""
        hosts = os.path.join(self.dir, "hosts")
        with open(hosts, "w", encoding="ascii") as file:
            file.write("".join("%s %s.pool\n" % (m.address, m.name) for m in self.everybody()))
        os.chmod(hosts, 0o644)
        run("mount", "--bind", hosts, "/etc/hosts")

    def start(self, limit=LIMIT):
        super().start(limit)
        for agent in self.agents:
            agent.start()
        self.wait_pool()

    def everybody(self):
        return self.stores + self.agents

    def wait_pool(self, limit=LIMIT):
        wanted = {m.name: "alive" for m in self.everybody()}
        for machine in self.everybody():
            wait_for("%s to know all: %s" % (machine.name, statuses(machine)),
                     lambda m=machine: statuses(m) == wanted, limit, 0.1)

    def restore(self):
        for machine in self.everybody():
            machine.heal()
            machine.thaw()
            if statuses(machine).get(machine.name) != "alive":  # it has left, or is gone
                machine.kill()
                machine.start()
        self.wait_ready()
        self.wait_pool()
        self.check_logs()

    def close(self):
        super().close()
        run("umount", "--lazy", "/etc/hosts")
