"""Clients that write on every database during a fault. One clock, the test host's, orders what they were told."""

import itertools

from expect import LIMIT, now, wait_for

PATIENT = LIMIT * 1000  # the timeout of a client that does not give up on a write because the machine is busy
NUMBERS = itertools.count(10 ** 9, 10 ** 8)


def unused_numbers():
    """The first of a range of values that no other client of this process writes to a ledger."""
    return next(NUMBERS)


class Observer:
    """Writers on each node's own socket, one through the address, and a look at the addresses."""

    def __init__(self, lab, patience_msec=150):
        self.lab = lab
        self.local = {}
        self.addresses = {}
        for node in lab.databases():
            self.local[node] = self.client_of(node, unused_numbers())
            self.addresses[node] = lab.watch_address(node)
        self.client = lab.write_by_address(unused_numbers(), patience_msec)
        wait_for("the client's first write", lambda: self.client.last_ack() > 0)

    def client_of(self, node, first):
        return self.lab.write_on(node, first)

    def wait_for_write(self):
        """One through the address, from now on."""
        since = now()
        wait_for("the client to write", lambda: self.client.last_ack() > since)

    def check_uninterrupted(self, primary, since):
        """No write was refused, no connection was lost, and the address stayed. The client must be PATIENT."""
        assert not self.client.errors(since), "the client's connection was lost: %s" % self.client.errors(since)
        assert self.address_left(primary, since) is None, "the address was gone for a moment"

    def stop(self):
        for follower in [*self.local.values(), *self.addresses.values(), self.client]:
            follower.stop()
            if follower in self.lab.followers:
                self.lab.followers.remove(follower)

    def tenures(self):
        """[(node, first, last)] of uninterrupted sequences of accepted writes, by true time."""
        acks = sorted((t, node) for node, w in self.local.items() for _, t in w.acks())
        found = []
        for at, node in acks:
            if found and found[-1][0] is node:
                found[-1][2] = at
            else:
                found.append([node, at, at])
        return found

    def check_one_writer(self, moves_max):
        """Two writers would show as tenures that alternate."""
        tenures = self.tenures()
        assert len(tenures) - 1 <= moves_max, "writes were accepted in turns: %s" % [
            (n.name, first, last) for n, first, last in tenures]
        return tenures

    def address_left(self, node, since):
        """When the address was last gone from @node behind @since, or None."""
        for line in self.addresses[node].lines:
            words = line.split()
            if words[0] == "absent" and int(words[1]) / 1e6 >= since:
                return int(words[1]) / 1e6
        return None


class Watch(Observer):
    """Writers that outlive the machines: they reach each database's socket from the client's one."""

    def client_of(self, node, first):
        return self.lab.write_past(node, first)

    def writes(self, node):
        return self.local[node].last_ack()

    def acks(self):
        return [a for w in [*self.local.values(), self.client] for a in w.acks()]

    def settle(self, moves_max, since, limit=90):
        """Waits until all is whole, and asserts that writers took turns at most moves_max times."""
        primary, standby = self.lab.wait_whole(limit)
        whole = now()
        self.wait_for_write()
        wait_for("a write on the primary", lambda: self.writes(primary) > whole)
        self.stop()
        tenures = self.check_one_writer(moves_max)
        print("    outage %.0f ms, %d tenures" % (self.client.outage(since) * 1000, len(tenures)))
        return primary, standby

    def nothing_missing(self):
        missing = self.lab.missing(self.acks())
        assert not missing, "%d acknowledged writes are missing" % len(missing)


def whole_again(lab, observer, since, moves_max=1):
    primary, standby = lab.wait_whole()
    observer.wait_for_write()
    wait_for("a write on the primary, without which the observer proves nothing", observer.local[primary].last_ack)
    observer.stop()
    tenures = observer.check_one_writer(moves_max)
    print("    outage %.0f ms, %d tenures" % (observer.client.outage(since) * 1000, len(tenures)))
    return primary, standby
