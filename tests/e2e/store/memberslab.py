"""A lab whose members join, leave, move and lose their disks."""

import contextlib
import glob
import http.client
import os
import re
import shutil
import threading

from expect import LIMIT, check, equal, now, run, wait_for
from storelab import Store, StoreLab, ask, key


class Member(Store):
    def daemon(self, *words, check_status=True):
        return run("ip", "netns", "exec", self.name, os.path.join(self.lab.build, "failoverd"), "-c", self.conf,
                   *words, check=check_status)

    def take(self, address):
        """One more address."""
        run("ip", "-n", self.name, "addr", "add", address + "/24", "dev", "eth0")

    def move(self, address):
        """As a DHCP server does it to a machine that is started: a new address, no old one. Its own file says so."""
        self.kill()
        run("ip", "-n", self.name, "addr", "flush", "dev", "eth0", "scope", "global")
        self.take(address)
        self.address = address
        self.configure()
        self.start()

    def wipe(self):
        shutil.rmtree(os.path.join(self.dir, "lib"))
        os.mkdir(os.path.join(self.dir, "lib"))

    def keep(self):
        """Copies its log as it is on the disk at this moment, as a snapshot of the machine does."""
        self.freeze()
        shutil.rmtree(os.path.join(self.dir, "kept"), ignore_errors=True)
        shutil.copytree(os.path.join(self.dir, "lib", "raft"), os.path.join(self.dir, "kept"))
        self.thaw()

    def put_back(self):
        """Puts that copy in the place of the log. The member is not running."""
        raft = os.path.join(self.dir, "lib", "raft")
        shutil.rmtree(raft)
        shutil.copytree(os.path.join(self.dir, "kept"), raft)
        run("chown", "-R", "nobody", raft)

    def has(self, path, value):
        with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
            return key(self.address, "GET", path, timeout=1)[2]["node"]["value"] == value
        return False


class MembersLab(StoreLab):
    def __init__(self, build, profile="lan"):
        super().__init__(build, kind=Member, profile=profile)
        self.n_moved = 0

    def start(self):
        super().start()
        put(self.leader(), "/after", "snapshot")  # by which a newcomer shows that it has all

    def free_address(self):
        self.n_moved += 1
        return "10.79.0.%d" % (100 + self.n_moved)

    def another(self, name, number):
        store = self.add(Member, name, number)
        store.configure(self.stores + [store])
        return store

    def join(self, store, helper, *role):
        """As an operator does it: add here, join there, start."""
        said = helper.ctl("member", "add", store.name, store.address, *role)
        store.daemon("--join", re.search(r"--join (\S+)", said).group(1))
        store.start()
        if store not in self.stores:
            self.stores.append(store)

    def leave(self, store, helper):
        helper.ctl("member", "remove", store.name)
        store.kill()
        self.stores.remove(store)


def members_at(store):
    return ask(store.address, "GET", "/v1/members")[2]["members"]


def put(store, path, value, timeout=LIMIT):
    status = key(store.address, "PUT", path, {"value": value}, timeout=timeout)[0]
    check(status in (200, 201), "PUT %s at %s: %d" % (path, store.name, status))


def fill(store, folder, n, size):
    connection = http.client.HTTPConnection(store.address, 4001, timeout=LIMIT)
    for i in range(n):
        connection.request("PUT", "/v2/keys/%s/%d" % (folder, i), body="value=%d-%s" % (i, "x" * size),
                           headers={"Content-Type": "application/x-www-form-urlencoded"})
        answer = connection.getresponse()
        answer.read()
        check(answer.status in (200, 201), "write %d: %d" % (i, answer.status))
    connection.close()


def wait_for_key(store, path, value):
    wait_for("%s to have %s" % (store.name, path), lambda: store.has(path, value), poll=0.05)


def snapshots_of(store):
    return glob.glob(os.path.join(store.dir, "lib", "raft", "snap-*"))


def voters(lab):
    with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError, AssertionError):
        return [m["name"] for m in members_at(lab.leader()) if m["votes"]]
    return []


class Writer(threading.Thread):
    """Writes all the time, to whoever answers; knows the longest time without a success."""

    def __init__(self, lab):
        super().__init__(daemon=True)
        self.lab = lab
        self.stopping = False
        self.acknowledged = 0
        self.longest = 0.0

    def run(self):
        last = now()
        i = 0
        while not self.stopping:
            stores = list(self.lab.stores)
            store = stores[i % len(stores)]
            i += 1
            if not store.pids():
                continue
            with contextlib.suppress(OSError, http.client.HTTPException):
                # 200: an earlier attempt was carried out, and its answer was lost.
                if key(store.address, "PUT", "/walk/%d" % self.acknowledged, {"value": "1"},
                       timeout=2.5)[0] in (200, 201):
                    self.acknowledged += 1
                    self.longest = max(self.longest, now() - last)
                    last = now()
        self.longest = max(self.longest, now() - last)


def walk_to_five_and_back(lab):
    """Returns the Writer that was at work meanwhile."""
    writer = Writer(lab)
    writer.start()
    try:
        for i in (1, 2):
            store = lab.another("w%d" % i, 40 + i)
            lab.join(store, lab.leader())
            wait_for("%s to vote" % store.name, lambda s=store: s.name in voters(lab))
        equal(len(voters(lab)), 5)
        for _ in range(2):
            leader = lab.leader()  # who leads goes first: it has to hand over
            helper = [s for s in lab.stores if s is not leader][0]
            lab.leave(leader, helper)
            wait_for("a new leader", lambda: len([s for s in lab.stores if s.leads()]) == 1, poll=0.05)
        wait_for("three voters", lambda: len(voters(lab)) == 3)
        wait_for("writes", lambda n=writer.acknowledged: writer.acknowledged > n + 20)
    finally:
        writer.stopping = True
        writer.join()
    return writer
