"""Members of version 1.2 and of today are one cluster while they are replaced.

Three members of 1.2 keep a database, to which clients write. Program by program and machine by
machine today's take their places; the master goes back to the old ones once. Nothing may move by that, and
a switchover works in both directions. Then the old failoverctl gives all of its commands to today's members."""

import os
import re
import shlex
import signal
import subprocess

import pytest

from earlier import OLDEST_MEMBER, build_of
from expect import LIMIT, Failure, check, equal, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from observer import Observer
from pairlab import exit_of

# Exit status and words, as the old members answer them; 124: it goes on until it is ended.
COMMANDS = """
0 who-is-master orders
0 status
0 why-not orders
0 history orders
0 pause orders
4 drill orders crash --dry-run
0 resume orders
0 cancel orders
4 bootstrap orders --adopt
4 clone orders
0 config check
0 can-failover orders
0 check cluster
0 lost orders
0 preflight orders
0 grants orders
0 reload
0 auth status
0 token add deploy operate
0 user list
0 client-cert add alice read
0 role add web
0 tls status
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
0 kv set /f 1
0 gossip members
0 help kv
0 version
2 top
0 wait master orders
1 safety
0 settings orders
0 remove orders --dry-run
4 verify orders
4 promote orders --dry-run
4 secede orders --dry-run
4 restore orders --dry-run
4 setup --dry-run
1 from-patroni --dry-run
1 to-patroni --dry-run
0 upgrade orders --remove-old
0 maintenance end
0 switchover orders --to {standby}
0 failover orders --to {standby} --yes
0 restart orders
0 drain
"""
NEED_A_FIT_STANDBY = ("status", "can-failover", "switchover", "failover", "restart", "drain")


@pytest.fixture(scope="module")
def old_build():
    return build_of(OLDEST_MEMBER)


@shared_lab
def lab(build, old_build):
    with Lab(build=old_build, profile="cloud") as lab:
        lab.build = build  # whose clients are used
        yield lab.start_pair()


def restart(lab, node):
    """As the service manager does it behind an installation."""
    known = len(node.log())
    node.stop()
    node.start()
    wait_for("%s to have caught up" % node.name,
             lambda: "has caught up with the cluster" in node.log()[known:], poll=0.1)
    lab.wait_whole()


def replace(lab, node, build, number):
    """First the agent, which a signal ends, and then the rest: each of them works with the others' old ones."""
    node.install(build)
    for old in node.agents():
        known = len(node.log())
        kill_pids([old], number)
        wait_for("another agent on " + node.name, lambda n=known: "found the server" in node.log()[n:], poll=0.1)
    fit_pair(lab)
    restart(lab, node)


def fit_pair(lab):
    """Master and standby, as soon as the one finds that the other could take over."""
    master, standby = lab.wait_whole()
    wait_for("%s to be fit" % standby.name,
             lambda: "best candidate" in master.ctl("why-not", SERVICE, check=False), poll=0.1)
    return master, standby


def masters(lab):
    return [change["node"] for change in lab.witness.ctl_json("history", SERVICE)["history"]]


def ends_of_logs(lab):
    """Once the pair is complete. Until its first clone had ended, the members were right to miss a standby."""
    for node in lab.nodes.values():
        wait_for("%s to see a standby" % node.name, lambda n=node: exit_of(n, "can-failover")[0] == 0, poll=0.1)
    return {node: len(node.log()) for node in lab.nodes.values()}


def nobody_complains(known, *expected):
    """Except about the agents that we have ended. @known is from ends_of_logs()."""
    allowed = "|".join(["the agent of orders has ended", *expected])
    for node, length in known.items():
        for line in node.log()[length:].splitlines():
            if re.search(r"\] (warning|error|ALARM):", line) and not re.search(allowed, line):
                raise Failure("%s says: %s" % (node.name, line))


def wait_renewals(lab, kind):
    wait_for(kind + " renewals", lambda: lab.witness.ctl_json("status")["raft"]["renewals"] == kind, poll=0.1)


def login_probe_passes(standby):
    """The master may lack what later versions add to its database. A standby can rejoin without that."""
    def result():
        return next((e for e in standby.ctl_json("status")["evidence"]
                     if (e["kind"], e["node"]) == ("credentials", standby.name) and e["state"] != "pending"), None)

    probe = wait_for("the credentials probe of " + standby.name, result, poll=0.1)
    check(probe["state"] == "passed", probe["text"])


def replace_members(lab, old, new, known):
    observer = Observer(lab, patience_msec=5000)
    before, since = masters(lab), now()
    for node in (lab.witness, lab.db2, lab.db1):
        replace(lab, node, new, signal.SIGKILL)
        wait_renewals(lab, "direct")
        if node is lab.db2:
            login_probe_passes(node)
    replace(lab, lab.db1, old, signal.SIGTERM)  # a way back begins in good order
    wait_renewals(lab, "direct")
    equal(masters(lab), before, "epochs of masters behind replacements")
    equal(observer.client.errors(since), [], "what the client complains about")
    nobody_complains(known)
    for _ in range(2):  # from old to new, and back
        fit_pair(lab)[0].ctl("switchover", SERVICE)
    replace(lab, lab.db1, new, signal.SIGKILL)
    equal(len(masters(lab)), len(before) + 2, "masters behind two switchovers")
    observer.stop()
    observer.check_one_writer(2)
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
    equal(lab.missing(acks), [], "acknowledged writes that are missing")


def old_commands_work(lab, old):
    program = os.path.join(old, "failoverctl")
    names = set(re.findall(r"^  ([a-z-]+) ", run(program, "--help").split("Options:")[0], re.M))
    commands = [line.split(" ", 1) for line in COMMANDS.strip().splitlines()]
    equal(names - {words.split()[0] for _, words in commands}, set(), "commands that are not tried")
    master, standby = lab.wait_whole()
    for status, words in commands:
        if words.split()[0] in NEED_A_FIT_STANDBY:
            master, standby = fit_pair(lab)
        words = words.format(dir=master.dir, standby=standby.name)
        limit = "1" if status == "124" else str(LIMIT)
        done = subprocess.run(master.inside("timeout", limit, program, "-c", master.conf, *shlex.split(words)),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=LIMIT + 10)
        check(done.returncode == int(status), "%s: status %d\n%s" % (words, done.returncode, done.stdout))


@pytest.mark.own_lab
def test_members_are_replaced(lab, old_build, build):
    known = ends_of_logs(lab)
    replace_members(lab, old_build, build, known)
    fit_pair(lab)
    nobody_complains(known, "a failover is not possible: no standby is ready")  # while a former master rejoins
    old_commands_work(lab, old_build)
