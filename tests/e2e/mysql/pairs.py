"""Checks on a pair of MariaDB or MySQL servers under failoverd."""

from expect import wait_for

POLL = 0.1


def sums(node):
    return node.sql("CHECKSUM TABLE test.ledger, test.money, failoverd.masterships EXTENDED")


def whole_and_equal(lab):
    """Both servers have the same rows, when the last of them has arrived."""
    primary, standby = lab.wait_whole()
    wait_for("equal tables", lambda: sums(primary) == sums(standby), poll=POLL)
    return primary, standby


def acknowledged(observer):
    return [ack for writer in [*observer.local.values(), observer.client] for ack in writer.acks()]
