"""Random schedules: the lease goes among three agents, by release, expiry and kill, while the cloud fails a part of all
calls. Then the faults stop. A seed gives the same plan, not the same timing.

A second kind of schedule has only healthy masters that hand over, and a cloud that refuses single calls.

The environment may set PROVIDERS, SCHEDULES for each of them, the first SEED, and how many JOBS run at a time."""

import collections
import contextlib
import functools
import itertools
import os
import random
import resource
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cloud.counterpart import FAULTS, NODES
from cloud.probes import Balancer
from cloud.rig import TIMEOUT, QUICK, Agent, kind_of
from expect import check, wait_for

PROVIDERS = os.environ.get("PROVIDERS", "").split() or [*QUICK, Balancer.provider]
SCHEDULES = int(os.environ.get("SCHEDULES", "3"))
SEED = int(os.environ.get("SEED", "1"))
JOBS = int(os.environ.get("JOBS", "9"))
TTL = 1.2
SUMMARY = ("%(passed)d schedules, %(calls)d calls, %(faults)d faults; %(changes)d changes, all sent under the lease; "
           "the cloud carried out %(late)d after its end, and %(undone)d of these undid a later move")


def keep_lease(agent, epoch, what, condition):
    wait_for(what, lambda: agent.hold(epoch) or condition(), TIMEOUT, 0.05)


def play_term(cloud, agent, epoch, plan):
    """It ends after a number of the holder's calls, so that it hits all stages of a move on a machine of any speed."""
    first, calls = len(cloud.requests), plan.randint(1, 14)
    keep_lease(agent, epoch, "calls of the holder",
               lambda: agent.has_address() or sum(r.node == agent.node for r in cloud.requests[first:]) >= calls)
    end = plan.choice(["release", "release", "expiry", "kill"])
    if end == "release":
        agent.release(plan.choice([0, 0.3, 1.2]))
    elif end == "kill":
        agent.kill()
    time.sleep(max(0, agent.lease.end - time.time()))


def play(cloud, start, seed):
    """Returns the leases."""
    plan, dice = random.Random(seed), random.Random(-seed)
    faults, rate, leases = plan.sample(FAULTS, plan.randint(1, 5)), plan.uniform(0.1, 0.6), []
    cloud.choose_fault = lambda r: dice.choice(faults) if dice.random() < rate / (1 if cloud.is_write(r) else 3) else ""
    cloud.delay = lambda request: time.sleep(dice.uniform(0, 2 * TTL))
    cloud.repeats_answers = True
    agents = [start(node) for node in NODES]
    for epoch in range(1, plan.randint(3, 5)):
        agent = plan.choice(agents)
        play_term(cloud, agent, epoch, plan)
        leases.append(agent.lease)
        if agent.process.returncode is not None:
            agents[agent.node] = start(agent.node)
    cloud.choose_fault = lambda request: ""
    last, under_way = plan.choice(agents), list(cloud.threads)
    keep_lease(last, 9, "the address to be with the holder, and all to know",
               lambda: not any(thread.is_alive() for thread in under_way) and last.has_address()
               and all(a is last or a.statuses[-1]["state"] == "not held" for a in agents) and cloud.is_at(last.node))
    return leases + [last.lease]


def judge(cloud, leases):
    def lease_of(request):
        found = [lease for lease in leases
                 if lease.node == request.node and lease.begin <= request.arrived <= lease.end]
        check(found, "%s came outside of %s" % (request, leases))
        return found[-1]

    counts = collections.Counter(calls=len(cloud.requests), faults=sum(bool(r.fault) for r in cloud.requests),
                                 changes=len([lease_of(request) for request in cloud.writes()]), late=0, undone=0)
    last_epoch = 0
    for request, done, before in cloud.moves:
        lease = lease_of(request)
        counts["late"] += done > lease.end
        counts["undone"] += lease.epoch < last_epoch and before != {None}
        last_epoch = lease.epoch
    check(not (cloud.is_conditional and counts["undone"]), "a late call has undone the move of a later master")
    return counts


def gaps_of(cloud, leases):
    """For each time that the address led nowhere: the calls that the holder who ended it has made meanwhile."""
    def calls_between(begin, end):
        since = max(begin.arrived, *(lease.begin for lease in leases if lease.begin <= end.arrived))
        return sum(r.node == end.node and since < r.arrived <= end.arrived for r in cloud.requests)

    return [calls_between(begin, end)
            for (begin, _, _), (end, _, before) in itertools.pairwise(cloud.moves) if None in before]


def refuse_one(cloud, node, number):
    calls = itertools.count()
    cloud.choose_fault = lambda r: "refusal" if r.node == node and next(calls) == number else ""


def play_refusals(cloud, start, seed):
    """The test is the executor: it hands back when an agent gives up. Gaps are counted in calls, which no busy machine
    changes. The interval is so long that an agent that sits one out fails the test."""
    plan, epochs, leases = random.Random(seed), itertools.count(1), []
    agents = [start(node) for node in NODES]
    cloud.repeats_answers = True

    def hand_over(old, new):
        old.release()
        new.take(next(epochs))
        leases.append(new.lease)

    master, other = plan.sample(agents, 2)
    other.take(next(epochs))
    cloud.moves.clear()
    master.expect("not held", proved=True)
    first = len(cloud.requests)
    hand_over(other, master)
    one_move = sum(r.node == master.node and r.arrived <= cloud.moves[-1][0].arrived for r in cloud.requests[first:])
    one_move += 2  # for the result of the operation, and to read it back
    for _ in range(3):
        target = plan.choice([agent for agent in agents if agent is not master])
        if plan.random() < 0.7:
            refuse_one(cloud, target.node, plan.randrange(one_move))
            hand_over(master, target)
            master = target
        else:
            cloud.choose_fault = lambda r, node=target.node: "refusal" if r.node == node and cloud.attaches(r) else ""
            master.release()
            target.hold(next(epochs), 600)
            target.expect("not held", "refused", stuck=True, epoch=target.lease.epoch)
            hand_over(target, master)
        check(cloud.is_at(master.node), "it is not with the master")
    gaps = gaps_of(cloud, leases)
    check(cloud.detaches_first or not gaps, "it was unassigned, though the cloud can move it in one step")
    check(all(calls <= one_move for calls in gaps), "gaps of %s, but a move takes %d calls" % (gaps, one_move))
    return {"refusals": sum(bool(r.fault) for r in cloud.requests), "gaps": len(gaps)}


def run_refusals(build, folder, kind, seed):
    with kind(folder) as cloud, contextlib.ExitStack() as stack:
        return play_refusals(cloud, lambda node: stack.enter_context(Agent(build, cloud, node, interval=3600)), seed)


def run_faults(build, folder, kind, seed):
    with kind(folder) as cloud, contextlib.ExitStack() as stack:
        def start(node):
            return stack.enter_context(Agent(build, cloud, node, TTL, timeout=cloud.timeout, interval=1.5,
                                             release=seed % 3 == 0))
        return cloud.play(start, seed) if kind is Balancer else judge(cloud, play(cloud, start, seed))


def run_all(schedule, kinds, seeds, summary):
    """Returns the sums of what the schedules have counted."""
    def run_one(kind, seed):
        try:
            return {"passed": 1, **schedule(kind, seed)}
        except (AssertionError, OSError) as problem:
            print("FAILED  %s, seed %d: %s" % (kind.provider, seed, problem), flush=True)
            return {"failed": 1}

    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
    total = collections.Counter()
    with ThreadPoolExecutor(JOBS) as pool:
        for kind, runs in [(k, [pool.submit(run_one, k, seed) for seed in seeds]) for k in kinds]:
            counts = collections.Counter()
            for one in runs:
                counts.update(one.result())
            total.update(counts)
            print("%-15s" % kind.provider, getattr(kind, "summary", summary) % counts, flush=True)
    check(not total["failed"], "%(failed)d schedules have failed" % total)
    return total


@pytest.mark.timing
@pytest.mark.timeout(600 + 60 * SCHEDULES)
def test_every_change_is_sent_under_the_lease(build, folder):
    kinds = [Balancer if name == Balancer.provider else kind_of(name) for name in PROVIDERS]
    total = run_all(functools.partial(run_faults, build, folder), kinds, range(SEED, SEED + SCHEDULES), SUMMARY)
    check(total["faults"], "no call has met a fault")


@pytest.mark.timeout(600 + 60 * SCHEDULES)
def test_no_refusal_leaves_the_address_unassigned_for_longer_than_a_move(build, folder):
    """A schedule has few variants, so a third as many are run."""
    kinds = [kind_of(name) for name in PROVIDERS if name != Balancer.provider]
    total = run_all(functools.partial(run_refusals, build, folder), kinds, range(SEED, SEED + (SCHEDULES + 2) // 3),
                    "%(passed)d schedules, %(refusals)d refusals; unassigned %(gaps)d times, each within one move")
    check(total["refusals"] or not kinds, "no call was refused")
