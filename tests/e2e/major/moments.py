"""The moments of an upgrade, in their order. All but one are held open, so that a fault strikes exactly there."""

import json
import signal
from pathlib import Path

from expect import kill_pids, now, wait_for
from lab import PORT
from pairlab import Journal, firewall

ALL = ("preparing", "ordered", "stopping", "restoring the schema", "pg_upgrade has linked", "fetching the bundle",
       "before the commit", "after the commit", "resuming")
COMMITTED = ": committed\n"  # in a journal


def phase_of(node):
    """The last one that has succeeded there."""
    return json.loads(node.marker().read_text())["phase"] if node.marker().exists() else None


class Moment:
    """A test calls arm() while it holds the moment before, waits for is_reached(), and calls release()."""

    def __init__(self, name, arm, is_reached, release):
        self.name, self.arm, self.is_reached, self.release = name, arm, is_reached, release


def at_gate(name, gate):
    return Moment(name, gate.close, gate.is_reached, gate.open)


def frozen(name, find_pids, is_reached):
    pids = []

    def arm():
        pids.extend(find_pids())
        kill_pids(pids, signal.SIGSTOP)

    def release():
        kill_pids(pids, signal.SIGCONT)
        pids.clear()

    return Moment(name, arm, is_reached, release)


def filtered(name, nodes, rule, is_reached):
    def use(*rules):
        for node in nodes:
            firewall(node, *rules)

    return Moment(name, lambda: use(rule), is_reached, use)


def moments_of(lab, gates, master, standby):
    unheard = "input ip saddr %s tcp dport != %d drop" % (standby.address, PORT)
    journal = Journal(lab.witness)

    def find_checkpointer():
        return master.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'").split()

    def is_stopping():
        return "stopping" in Path(master.data_dir, "postmaster.pid").read_text()

    def is_committed():
        """Nothing can hold this moment, so look often."""
        end = now() + 1
        wait_for("a second to pass", lambda: COMMITTED in journal.text() or now() > end, poll=0.001)
        return COMMITTED in journal.text()

    def is_linking():
        return ": converted\n" in journal.text() and set(standby.processes("agent")) - set(standby.agents())

    return [
        at_gate("preparing", gates.initdb),
        at_gate("ordered", gates.before_restart),
        frozen("stopping", find_checkpointer, is_stopping),
        at_gate("restoring the schema", gates.pg_restore),
        at_gate("pg_upgrade has linked", gates.pg_upgrade),
        filtered("fetching the bundle", [standby], "output tcp dport %d drop" % PORT, is_linking),
        # The standby reaches the transfer server and links its files, but no member hears of that.
        filtered("before the commit", [master, lab.witness], unheard, lambda: phase_of(standby) == "link"),
        Moment("after the commit", lambda: None, is_committed, lambda: None),
        at_gate("resuming", gates.after_promote),
    ]
