"""How soon the death of a member is known, beside serf: five members each, in turn, in one run.

    bench-gossip.py [--build DIR] [--rounds N] [--pool serf|failoverd|mixed] [--hours N --stress cpu|loss]

A round kills the process of one member, or makes its machine silent, and waits until the last survivor
shows it as failed; then all are there again. "mixed" is three failoverd nodes and two serf agents, of
which the agents are watched: what they learn from ours. With --stress nobody dies: five failoverd nodes
live for so long beside a hog for each core, or while a fifth of all datagrams is lost, and every death
that is declared is false. Prints medians and ratios; needs root and serf."""

import os
import statistics
import subprocess
import sys
import time

from expect import kill_pids, now, run, wait_for
from gossip.pool import PoolLab
from lab import Follower
from script import parser_of, sandbox
from storelab import ask


# Seconds, as a median, until the last survivor knows; in a mixed pool: until the last serf agent does.
TARGETS = {("failoverd", False): 0.2, ("failoverd", True): 0.7, ("mixed", False): 0.3, ("mixed", True): 1.2}


class Pool(PoolLab):
    """Five members of the kinds that are wanted."""

    reconnect_interval = "30s"  # serf's default

    def __init__(self, options, kind):
        self.kind = kind
        self.n_serf = {"serf": 5, "failoverd": 0, "mixed": 2}[kind]
        names = ["n%d" % (i + 1) for i in range(5 - self.n_serf)]
        super().__init__(options.build, names=names, n_agents=self.n_serf)

    def start(self, limit=30):
        if self.stores:
            super().start(limit)
            return
        for agent in self.agents:
            agent.start()
        self.wait_pool()

    def wait_quiet(self):
        """Nobody has more to spread."""
        for machine in self.stores:
            wait_for("%s to have said all" % machine.name, lambda m=machine: all(
                ask(m.address, "GET", "/v1/gossip")[2][queue] == 0
                for queue in ("member_queue", "intent_queue", "event_queue")), poll=0.1)


class LogWatch:
    """What a failoverd node writes from now on."""

    def __init__(self, machine):
        self.file = open(machine.log_path, encoding="utf-8", errors="replace")
        self.file.seek(0, os.SEEK_END)
        self.text = ""

    def has_heard(self, name):
        self.text += self.file.read()
        return "gossip: %s has failed" % name in self.text

    def close(self):
        self.file.close()


class MonitorWatch:
    """What a serf agent tells its client; it begins with old lines, so one says that it listens."""

    def __init__(self, machine):
        self.follower = Follower(["ip", "netns", "exec", machine.name, "serf", "monitor"])
        wait_for("the monitor of %s" % machine.name, lambda: self.follower.lines, 10)
        self.n_old = len(self.follower.lines)

    def has_heard(self, name):
        return any("EventMemberFailed: %s " % name in line for line in self.follower.lines[self.n_old:])

    def close(self):
        self.follower.stop()


def die(machine, silent):
    """Returns when it happened."""
    if silent:
        machine.isolate()
        at = now()
        machine.kill()
        return at
    at = now()
    machine.kill()
    return at


def measure(lab, victim, silent):
    """Seconds until the last survivor has said that the victim failed."""
    watched = [m for m in lab.everybody() if m is not victim and (lab.kind != "mixed" or m.kind == "serf")]
    watches = [(MonitorWatch if m.kind == "serf" else LogWatch)(m) for m in watched]
    try:
        lab.wait_quiet()
        at = die(victim, silent)
        wait_for("all to know of %s" % victim.name, lambda: all([w.has_heard(victim.name) for w in watches]),
                 60, 0.002)
        return now() - at
    finally:
        for watch in watches:
            watch.close()


def rounds(options, kind):
    lab = Pool(options, kind)
    found = {False: [], True: []}
    try:
        lab.start()
        for i in range(2 * options.rounds):
            silent = i % 2 == 1
            candidates = lab.stores if kind == "mixed" else lab.everybody()
            victim = candidates[(i // 2) % len(candidates)]
            found[silent].append(measure(lab, victim, silent))
            lab.restore()
    finally:
        lab.close()
    return found


def show(options):
    """One pool, a line for each kind of fault."""
    found = rounds(options, options.pool)
    n_missed = 0
    for silent, name in ((False, "killed"), (True, "silent")):
        times = found[silent]
        target = TARGETS.get((options.pool, silent))
        median = statistics.median(times)
        n_missed += target is not None and median > target
        print("%-12s%-12s%10.3f%10.3f%10.3f   %s" % (
            options.pool, name, median, min(times), max(times),
            "" if target is None else "at most %.1f: %s" % (target, "met" if median <= target else "NOT MET")))
    return 1 if n_missed else 0


def compare():
    """Each pool in namespaces of its own."""
    print("%-12s%-12s%10s%10s%10s   %s" % ("pool", "fault", "median s", "min", "max", "target"), flush=True)
    statuses = [subprocess.call([sys.executable, *sys.argv, "--pool", kind])
                for kind in ("serf", "failoverd", "mixed")]
    return 1 if any(statuses) else 0


def deaths(lab):
    return [line for m in lab.stores for line in m.log().split("\n") if "has failed" in line]


def stress(options):
    """Nobody dies; whoever is said to is counted."""
    lab = Pool(options, "failoverd")
    hogs = []
    try:
        lab.start()
        begun, before = now(), len(deaths(lab))
        if options.stress == "cpu":
            hogs = [subprocess.Popen(["sh", "-c", "while :; do :; done"], start_new_session=True)
                    for _ in range(os.cpu_count())]
        else:
            for machine in lab.stores:
                run("ip", "netns", "exec", machine.name, "nft", "add table ip loss; add chain ip loss in "
                    "{ type filter hook input priority 0; }; "
                    "add rule ip loss in udp dport 7946 numgen random mod 100 < 20 drop")
        end = begun + options.hours * 3600
        while now() < end and len(deaths(lab)) == before:
            time.sleep(min(5, max(0, end - now())))
        found = deaths(lab)[before:]
        print("%.0f s with %s: %d false deaths" % (now() - begun, options.stress, len(found)))
        print("\n".join(found[:10]))
        return 1 if found else 0
    finally:
        kill_pids([h.pid for h in hogs])
        for hog in hogs:
            hog.wait()
        lab.close()


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--pool", choices=["serf", "failoverd", "mixed"])
    parser.add_argument("--stress", choices=["cpu", "loss"])
    parser.add_argument("--hours", type=float, default=1.0)
    options = parser.parse_args()
    if not options.stress and not options.pool:
        return compare()
    with sandbox():
        return stress(options) if options.stress else show(options)


if __name__ == "__main__":
    raise SystemExit(main())
