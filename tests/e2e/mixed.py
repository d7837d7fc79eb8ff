#!/usr/bin/env python3
"""Members of an earlier commit and of today are one cluster while they are replaced. Needs root.

    mixed.py [--build DIR] [COMMIT]

Three members of that commit keep a database, to which clients write. Program by program and machine by
machine today's take their places; the master goes back to the old ones once. Nothing may move by that, and
a switchover works in both directions. Then the old failoverctl gives all of its commands to today's members."""

import argparse
import os
import re
import shlex
import signal
import subprocess
import sys
import traceback

from expect import Failure, check, equal, kill_pids, now, run, wait_for
from observer import Observer
from lab import SERVICE, Lab

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
NO_HISTORY = 3  # the status of commit.sh without that commit

# Exit status and words, as the old members answer them; 124: it goes on until it is ended.
COMMANDS = """
0 who-is-master orders
0 status
0 why-not orders
0 history orders
0 pause orders
0 resume orders
0 cancel orders
4 bootstrap orders --adopt
4 clone orders
0 config check
0 mkdir /d
0 set /d/a 1
0 mk /d/b 2
0 get /d/a
0 update /d/a 3
0 setdir /e
0 updatedir /e --ttl 60
0 ls -r /
0 watch /d/a --after-index 1
124 exec-watch /d/a --after-index 1 -- true
0 rm -r /d
0 rmdir /e
7 lock one -- sh -c 'exit 7'
7 elect two me -- sh -c 'exit 7'
0 member list
0 member add db9 10.77.0.99 observer
0 member token db9
0 member update db9 10.77.0.98
0 member promote db9
0 member remove db9
0 backup {dir}/backup
0 members
0 join 10.77.0.13
0 tags --set a=b
0 event hello
124 query who
0 reachability
0 rtt witness
0 force-leave witness
2 keys list
0 keygen
124 monitor
0 leave
0 switchover orders --to {standby}
0 failover orders --to {standby} --yes
"""


def restart(lab, node):
    """As the service manager does it behind an installation."""
    known = len(node.log())
    node.stop()
    node.start()
    wait_for("%s to have caught up" % node.name,
             lambda: "has caught up with the cluster" in node.log()[known:], 20)
    lab.wait_whole(20)


def replace(lab, node, build, number):
    """First the agent, which a signal ends, and then the rest: each of them works with the others' old ones."""
    node.install(build)
    for old in node.processes("agent"):
        known = len(node.log())
        kill_pids([old], number)
        wait_for("another agent on " + node.name, lambda n=known: "found the server" in node.log()[n:], 10)
    lab.wait_whole(20)
    restart(lab, node)


def fit_pair(lab):
    """Master and standby, as soon as the one finds that the other could take over."""
    master, standby = lab.wait_whole()
    wait_for("%s to be fit" % standby.name,
             lambda: "best candidate" in master.ctl("why-not", SERVICE, check=False), 20, 0.1)
    return master, standby


def masters(lab):
    lines = [line.split() for line in lab.witness.ctl("history", SERVICE).splitlines()]
    return [words[2] for words in lines if words[1] == "epoch"]


def members_are_replaced(lab, old, new):
    observer = Observer(lab, patience_msec=5000)
    began = now()
    before = masters(lab)
    for node in (lab.witness, lab.db2, lab.db1):
        replace(lab, node, new, signal.SIGKILL)
    replace(lab, lab.db1, old, signal.SIGTERM)  # a way back begins in good order
    equal(masters(lab), before, "epochs of masters behind replacements")
    errors = [line for line in observer.client.lines if line.startswith("error")]
    equal(errors, [], "what the client complains about")
    for _ in range(2):  # from old to new, and back
        fit_pair(lab)[0].ctl("switchover", SERVICE)
    replace(lab, lab.db1, new, signal.SIGKILL)
    equal(len(masters(lab)), len(before) + 2, "masters behind two switchovers")
    observer.stop()
    observer.check_one_writer(2)
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
    equal(lab.missing(acks), [], "acknowledged writes that are missing")
    print("    replaced within %.0f s, the longest outage %.0f ms" %
          (now() - began, observer.client.outage(began) * 1000))


def nobody_complains(lab):
    """But about the agents that we have ended."""
    for node in lab.nodes.values():
        for line in node.log().splitlines():
            if re.search(r"\] (warning|error|ALARM):", line) and "the agent of orders has ended" not in line:
                raise Failure("%s says: %s" % (node.name, line))


def old_commands_work(lab, old):
    program = os.path.join(old, "failoverctl")
    names = set(re.findall(r"^  ([a-z-]+) ", run(program, "--help").split("Options:")[0], re.M))
    commands = [line.split(" ", 1) for line in COMMANDS.strip().splitlines()]
    equal({words.split()[0] for _, words in commands}, names, "commands")
    master, standby = lab.wait_whole()
    for status, words in commands:
        if "{standby}" in words:
            master, standby = fit_pair(lab)
        words = words.format(dir=master.dir, standby=standby.name)
        limit = "1" if status == "124" else "30"
        done = subprocess.run(master.inside("timeout", limit, program, "-c", master.conf, *shlex.split(words)),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=60)
        check(done.returncode == int(status), "%s: status %d\n%s" % (words, done.returncode, done.stdout))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("commit", nargs="?", default="0448447")
    options = parser.parse_args()
    built = subprocess.run([os.path.join(ROOT, "tests/lib/commit.sh"), options.commit], text=True,
                           stdout=subprocess.PIPE)
    if built.returncode == NO_HISTORY:
        print("SKIPPED: members of commit %s and today's in one cluster" % options.commit)
        print("0 passed, 0 failed")
        return 0
    if built.returncode != 0:
        print("commit %s cannot be built\n0 passed, 1 failed" % options.commit)
        return 1
    old, new = os.path.join(built.stdout.strip(), "build"), os.path.abspath(options.build)
    try:
        with Lab(build=old) as lab:
            lab.build = new  # whose clients are used
            lab.start()
            lab.make_pair()
            lab.wait_whole()
            members_are_replaced(lab, old, new)
            nobody_complains(lab)
            old_commands_work(lab, old)
    except Exception:
        traceback.print_exc(file=sys.stdout)
        print("0 passed, 1 failed")
        return 1
    print("1 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
