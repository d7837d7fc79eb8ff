"""What must hold after each round of a soak. test_checks.py shows that each check can fail."""

import re

from expect import check, equal, now, wait_for
from lab import SERVICE
from pairlab import exit_of

LIMIT = 300  # seconds; enough for a clone on a busy machine
POLL = 0.5
FEW_SECONDS = 8  # for a planned change; MySQL needs half of them to shut down and start
UNNOTICED = 2  # seconds of a client's wait that failoverd need not have seen


def changes_after(node, epoch):
    history = wait_for("the history", lambda: (node.ctl_json("history", SERVICE) or {}).get("history"), poll=POLL)
    return [change for change in history if change["epoch"] > epoch]


def heals(lab, clients, limit=LIMIT):
    """Returns the master and the standby. The servers themselves must bear out what failoverd reports."""
    def is_healed():
        since = now()
        if any(exit_of(node, "can-failover")[0] != 0 for node in lab.nodes.values()):
            return None
        master, standby = lab.wait_whole(limit)
        # A fault can have stalled this master so recently that its failover is still to come.
        return clients.have_written(master, since) and (master, standby)

    return wait_for("a master that could fail, and commits", is_healed, limit, POLL)


def data_are_equal(lab, clients, limit=LIMIT):
    query = " UNION ALL ".join("SELECT count(*), sum(n) FROM " + lab.table(name)
                               for name in ("ledger", "ballast", "bulk"))
    with clients.resting():
        wait_for("equal data", lambda: lab.db1.sql(query) == lab.db2.sql(query), limit, POLL)


def loss_is_permitted(replication, missing):
    check(replication == "async" or not missing, "acknowledged values are missing: %s" % sorted(missing)[:10])


def loss_is_reported(node, epoch, replication, missing, limit=LIMIT):
    """@missing are the values that were acknowledged since @epoch began, and are gone."""
    def losses():
        return [change["loss"] for change in changes_after(node, epoch) if "loss" in change]

    def is_admitted():
        told = losses()
        return (any(loss["answer"] == "unknown" for loss in told) or
                sum(loss.get("transactions", 0) for loss in told if loss["answer"] == "lost") >= len(missing))

    wait_for("the history to admit %d lost values" % len(missing), is_admitted, limit, POLL)
    if replication == "strict":
        equal([loss["text"] for loss in losses() if loss["answer"] == "lost"], [], "false reports of a loss")


def command_was_truthful(status, output, has_happened, limit=10):
    """A command that has timed out or lost its answer may have taken effect or not. A master that was cut off records
    its promotion only when it is back."""
    check(status in (0, 1, 3, 4, 5, -9), "status %d: %s" % (status, output))
    if status == 0 and has_happened:
        wait_for("what a command has claimed: " + output, has_happened, limit, POLL)


def longest_wait(writer, since):
    """Between two commits, or from the last one until now."""
    times = [at for _, at in writer.acks()] + [now()]
    return max(end - begin for begin, end in zip(times, times[1:]) if end >= since)


def clients_wait_briefly(writer, since, limit=FEW_SECONDS):
    """Returns the longest wait once the client is served again."""
    ended = now()
    wait_for("a commit", lambda: writer.last_ack() > ended or longest_wait(writer, since) > limit, LIMIT, POLL)
    waited = longest_wait(writer, since)
    check(waited <= limit, "a planned change has made a client wait for %.1f s or more" % waited)
    return waited


def outage_is_reported(node, epoch, output, waited, limit=10):
    """By the command's @output, or by the history."""
    def is_admitted():
        told = [float(seconds) for seconds in re.findall(r"unavailable to clients for ([0-9.]+) s", output)]
        told += [change.get("outage_ms", 0) / 1000 for change in changes_after(node, epoch)]
        return waited <= 2 * max(told, default=0) + UNNOTICED

    wait_for("the report of an outage of about %.1f s" % waited, is_admitted, limit, POLL)


def work_is_spared(client):
    status = client.process.wait(LIMIT)
    check(status == 0, "a planned change has ended a client's work: %s" % client.lines[-1:])
