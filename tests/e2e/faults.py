"""Faults of one machine of matrixlab.py. Each is a generator that causes the fault, yields, and ends it."""

import signal

from expect import kill_pids
from pairlab import firewall


def killed(lab, node):
    kill_pids(node.database_pids())
    yield


def power_failure(lab, node):
    lab.cut_power(node)
    yield
    lab.restore_power(node)


def isolated(lab, node):
    node.isolate()
    yield
    node.heal()


def dropping(lab, node, rule):
    """Clients still reach it."""
    firewall(node, *[rule % other.address for other in lab.nodes.values() if other is not node])
    yield
    firewall(node)


def deaf(lab, node):
    return dropping(lab, node, "input ip saddr %s drop")


def mute(lab, node):
    return dropping(lab, node, "output ip daddr %s drop")


def frozen(lab, node):
    pids = node.database_pids()
    kill_pids(pids, signal.SIGSTOP)
    yield
    kill_pids(pids, signal.SIGCONT)


def disk_full(lab, node):
    lab.data_disk(node).fill()
    yield
    lab.data_disk(node).empty()


def engine_killed(lab, node):
    kill_pids(node.processes("engine"))
    yield


def executor_killed(lab, node):
    kill_pids(node.processes("executor"))
    yield


def agent_killed(lab, node):
    kill_pids(node.agents())
    yield
