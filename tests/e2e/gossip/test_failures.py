"""failoverd and serf agents agree on who has left and who has failed, and take nobody for dead who is not."""

import os
import random
import socket
import time

import pytest

from expect import check, equal, run, wait_for
from gossip.pool import agree, handled, serf
from lab import Follower
from storelab import ask

pytestmark = pytest.mark.needs("serf")

# The lengths of faults, in seconds.
STALL = 2
BETWEEN_STALLS = 3  # the agent refutes the suspicion in a round of gossip; nothing outside shows that
WITHOUT_DATAGRAMS = 8  # a round of probes, and the shortest suspicion


@pytest.fixture
def clustered():
    return True


def deaths_of(lab, machine):
    return [line for store in lab.stores for line in store.log().split("\n") if "%s has failed" % machine.name in line]


@pytest.mark.long
@pytest.mark.timing
def test_an_agent_may_stall_for_two_seconds(lab):
    agent = lab.agents[0]
    before = deaths_of(lab, agent)
    for _ in range(4):
        agent.freeze()
        time.sleep(STALL)
        agent.thaw()
        time.sleep(BETWEEN_STALLS)
    equal(deaths_of(lab, agent), before)


@pytest.mark.long
@pytest.mark.timing
def test_who_is_reached_by_connections_only_is_alive(lab):
    """One agent, and one of the cluster: serf asks over a connection before it suspects anybody. A member
    of the cluster has a quarter of a second to answer there."""
    for machine in (lab.agents[0], lab.stores[1]):
        before = deaths_of(lab, machine)
        for answer in ("drop", "reject"):
            run("ip", "netns", "exec", machine.name, "nft", "add table ip wall; add chain ip wall in "
                "{ type filter hook input priority 0; }; add rule ip wall in udp dport 7946 " + answer)
            time.sleep(WITHOUT_DATAGRAMS)
            run("ip", "netns", "exec", machine.name, "nft", "delete table ip wall")
        equal(deaths_of(lab, machine), before)


def dropped_by(store):
    return sum(ask(store.address, "GET", "/v1/gossip")[2]["dropped"].values())


def memory_of(store):
    """Resident KiB of the engine."""
    with open("/proc/%d/status" % store.engine(), encoding="ascii") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("VmRSS"))


def listener_of(machine):
    """The process that hears gossip; handlers come and go beside it."""
    return machine.engine() if machine.kind == "failoverd" else machine.children[0].pid


def test_hostile_datagrams_harm_nobody(lab):
    """Some of these end a serf agent that hears them: ours drop them, and hand none on."""
    node = lab.stores[0]
    deadly = [bytes.fromhex(x) for x in ("07010000", "07800001", "0c00000000", "0982a4416c676f00a3427566a3000302",
                                         "0803", "0804", "00", "ff" * 60000)]
    noise = random.Random(1)
    pids = {m.name: listener_of(m) for m in lab.everybody()}
    memory, dropped = memory_of(node), dropped_by(node)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        def send_a_batch():
            """Small enough for the socket's buffer; the question behind it waits for the engine."""
            for i in range(25):
                out.sendto(deadly[i % len(deadly)], (node.address, 7946))
                out.sendto(noise.randbytes(noise.randrange(1, 1400)), (node.address, 7946))
            return dropped_by(node)

        wait_for("them to be counted", lambda: send_a_batch() > dropped + 5000, poll=0)
    check(memory_of(node) < memory + 8 * 1024, "%d KiB were %d before" % (memory_of(node), memory))
    lab.stores[1].ctl("event", "after-the-storm")
    for machine in lab.everybody():
        wait_for("the event on %s" % machine.name, lambda m=machine: "after-the-storm" in handled(m), poll=0.1)
        equal(listener_of(machine), pids[machine.name], "the process of " + machine.name)
    agree(lab.everybody(), {m.name: "alive" for m in lab.everybody()})


@pytest.mark.long
@pytest.mark.own_lab
def test_leaving_and_failing_are_told_apart(lab):
    n1, n2, n3, s1, s2 = lab.everybody()
    wanted = {m.name: "alive" for m in lab.everybody()}
    n3.ctl("leave")
    s2.kill()
    agree([n1, n2, s1], {**wanted, "n3": "left", "s2": "failed"})
    n2.kill()
    agree([n1, s1], {**wanted, "n3": "left", "s2": "failed", "n2": "failed"})
    # Both within a second would be one event for the handlers: that they have left.
    wait_for("handlers of n1 to hear of failures", lambda: "event=member-failed" in handled(n1), poll=0.1)
    n1.ctl("force-leave", "s2")
    serf(s1, "force-leave", "n2")
    agree([n1, s1], {**wanted, "n3": "left", "s2": "left", "n2": "left"})
    lab.restore()  # an agent tells the dead, too, that it leaves, and may have no breath left for the living
    serf(s1, "leave")
    agree([n1, n2, n3, s2], {**wanted, "s1": "left"})
    wait_for("handlers of n1 to hear of leaving", lambda: "event=member-leave" in handled(n1), poll=0.1)
    lab.restore()


@pytest.mark.long
@pytest.mark.own_lab
def test_of_a_forgotten_member_the_last_word_is_that(lab):
    n1, n2, n3, s1, s2 = lab.everybody()
    monitor = Follower(["ip", "netns", "exec", n1.name, os.path.join(lab.build, "failoverctl"), "-c", n1.conf,
                        "monitor"])
    try:
        def listens():
            n1.ctl("event", "--no-coalesce", "listening")
            return any("listening" in line for line in monitor.lines)

        wait_for("the monitor to listen", listens, poll=0.2)
        s2.kill()
        # A member that still took it for alive would bring it back with its state.
        agree([n1, n2, n3, s1], {**{m.name: "alive" for m in lab.everybody()}, "s2": "failed"})
        n1.ctl("force-leave", "--prune", "s2")
        wait_for("the monitor to show it: %s" % monitor.lines,
                 lambda: any("member-reap: s2" in line for line in monitor.lines), poll=0.1)
    finally:
        monitor.stop()
    for machine in n1, s1:
        wait_for("%s to forget it" % machine.name, lambda m=machine: "event=member-reap" in handled(m), poll=0.1)
    n1.ctl("event", "behind-it")  # waits as long as what may still come of members
    wait_for("the event", lambda: "user=behind-it" in handled(n1), poll=0.1)
    equal(handled(n1).split("event=member-reap")[-1].count("| s2\t"), 1, "words about it since")


@pytest.mark.own_lab
def test_a_partition_heals(lab):
    """One of each kind is cut off, and back without anybody's order."""
    n1, n2, n3, s1, s2 = lab.everybody()
    wanted = {m.name: "alive" for m in lab.everybody()}
    for machine in (n3, s2):
        machine.isolate()
    agree([n1, n2, s1], {**wanted, "n3": "failed", "s2": "failed"})
    for machine in (n3, s2):
        machine.heal()
    agree(lab.everybody(), wanted)
    serf(s2, "event", "-coalesce=false", "whole-again")
    for machine in lab.everybody():
        wait_for("the event on %s" % machine.name, lambda m=machine: "whole-again" in handled(m), poll=0.1)
