#!/usr/bin/env python3
"""Members that come and go, snapshots for those that were away, backups: on real daemons. Root."""

import contextlib
import glob
import http.client
import os
import re
import shutil
import sys
import threading

from expect import check, equal, now, run, wait_for
from storelab import Store, StoreLab, ask, key, main_of_lab, options_of

SNAPSHOT_SIZE = "1MiB"


class Member(Store):
    def configure(self, members=None):
        lines = "".join('  member "%s" { address = "%s" }\n' % (n.name, n.address)
                        for n in members or self.lab.stores)
        with open(self.conf, "w", encoding="ascii") as file:
            file.write('node "%s" { data_dir = "%s/lib"  run_dir = "%s/run"  user = "nobody"  snapshot_size = %s }\n'
                       'cluster "store" {\n  profile = lan\n%s}\n' %
                       (self.name, self.dir, self.dir, SNAPSHOT_SIZE, lines))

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
    def __init__(self, options):
        super().__init__(options, names=())
        self.n_moved = 0
        self.stores = [self.add(Member, "n%d" % i, 10 + i) for i in (1, 2, 3)]
        for store in self.stores:
            store.configure()

    def start(self, limit=30):
        super().start(limit)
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


def put(store, path, value, timeout=5):
    status = key(store.address, "PUT", path, {"value": value}, timeout=timeout)[0]
    check(status in (200, 201), "PUT %s at %s: %d" % (path, store.name, status))


def fill(store, folder, n, size):
    connection = http.client.HTTPConnection(store.address, 4001, timeout=10)
    for i in range(n):
        connection.request("PUT", "/v2/keys/%s/%d" % (folder, i), body="value=%d-%s" % (i, "x" * size),
                           headers={"Content-Type": "application/x-www-form-urlencoded"})
        answer = connection.getresponse()
        answer.read()
        check(answer.status in (200, 201), "write %d: %d" % (i, answer.status))
    connection.close()


def wait_for_key(store, path, value, limit=20):
    wait_for("%s to have %s" % (store.name, path), lambda: store.has(path, value), limit, 0.05)


def late_member_is_sent_a_snapshot(lab):
    away = lab.follower()
    away.kill()
    leader = lab.leader()
    fill(leader, "late", 2000, 2000)
    wait_for("a snapshot in place of the log", lambda: "replaces the log" in leader.log(), 20)
    # The log keeps a tail for members that are a little behind: more than that has to come.
    fill(leader, "later", 4500, 1000)
    away.start()
    wait_for_key(away, "/later/4499", "4499-" + "x" * 1000)
    check("received and installed a snapshot" in away.log(), "it came by the log")
    equal(len(key(away.address, "GET", "/late")[2]["node"]["nodes"]), 2000)
    put(away, "/after", "snapshot")
    away.kill()
    away.start()  # from the snapshot that it was sent
    wait_for_key(away, "/later/4499", "4499-" + "x" * 1000)


def leader_knows_how_soon_the_others_answer(lab):
    def statistics(store, what):
        return ask(store.address, "GET", "/v2/stats/" + what)[2]

    leader, follower = lab.leader(), lab.follower()
    own = statistics(follower, "self")
    put(follower, "/counted", "1")
    wait_for("the follower to count appends", lambda: statistics(follower, "self")["recvAppendRequestCnt"] >
             own["recvAppendRequestCnt"], 5)
    check(statistics(leader, "self")["sendAppendRequestCnt"] > 0, "the leader sent some")
    equal(ask(follower.address, "GET", "/v2/stats/leader")[0], 403)
    found = statistics(leader, "leader")
    equal(len(found["followers"]), len(lab.stores) - 1)
    figures = found["followers"][own["id"]]
    latency, before = figures["latency"], figures["counts"]
    check(0 < latency["minimum"] <= latency["average"] <= latency["maximum"] < 5000, figures)
    check(latency["minimum"] <= latency["current"] <= latency["maximum"], figures)
    check(0 <= latency["standardDeviation"] <= latency["maximum"], figures)
    check(before["success"] > 0, figures)
    follower.freeze()
    try:
        wait_for("its silence to be counted", lambda: statistics(leader, "leader")["followers"][own["id"]]["counts"]
                 ["fail"] > before["fail"], 5)
    finally:
        follower.thaw()
    lab.wait_ready()


def disk_does_not_grow_for_ever(lab):
    leader = lab.leader()
    for i in range(6):
        fill(leader, "grow", 1000, 3000)
    wait_for("old segments to go", lambda: size_of(leader) < 100 << 20, 20)
    wait_for("one snapshot and a spare one", lambda: len(snapshots_of(leader)) <= 2, 20)


def snapshots_of(store):
    return glob.glob(os.path.join(store.dir, "lib", "raft", "snap-*"))


def size_of(store):
    return sum(os.path.getsize(p) for p in glob.glob(os.path.join(store.dir, "lib", "raft", "*")))


def fourth_replaces_a_dead_third(lab):
    dead = lab.follower()
    dead.kill()
    helper = lab.leader()
    helper.ctl("member", "remove", dead.name)
    lab.stores.remove(dead)
    fourth = lab.another("n4", 14)
    lab.join(fourth, helper)
    wait_for("n4 to vote", lambda: "n4" in voters(lab), 20)
    wait_for_key(fourth, "/after", "snapshot")
    # With it, and without one of the two that were there before, there is a majority.
    gone = [s for s in lab.stores if s is not fourth][0]
    gone.kill()
    wait_for("writes without %s" % gone.name, lambda: writes(fourth), 10, 0.05)
    gone.start()
    lab.wait_ready()
    # The dead one comes back, and is turned away.
    dead.start()
    refused = "a stranger was refused: " + dead.address
    wait_for("it to be refused", lambda: any(refused in s.log() for s in lab.stores), 20)
    equal(sorted(voters(lab)), sorted(s.name for s in lab.stores))
    dead.kill()
    dead.wipe()


def voters(lab):
    with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError, AssertionError):
        return [m["name"] for m in members_at(lab.leader()) if m["votes"]]
    return []


def writes(store):
    with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):
        put(store, "/probe", str(now()), timeout=3)
        return True
    return False


def wiped_member_is_refused_until_it_is_added_again(lab):
    wiped = lab.follower()
    name = wiped.name
    wait_for("its disk to be known", lambda: all(m["joined"] for m in members_at(lab.leader())), 10)
    wiped.kill()
    wiped.wipe()
    before = {store: len(store.log()) for store in lab.stores if store is not wiped}
    wiped.start()
    wait_for("the others to refuse it", lambda: any(words in store.log()[n:] for store, n in before.items()
                                                    for words in ("different data directory", "is of cluster")), 20)
    wiped.kill()
    wiped.wipe()
    helper = lab.leader()
    helper.ctl("member", "remove", name)
    lab.join(wiped, helper)
    wait_for("%s to vote again" % name, lambda: name in voters(lab), 20)
    wait_for_key(wiped, "/after", "snapshot")


def replace(lab, store):
    """As docs/operations.md says."""
    helper = lab.leader()
    store.kill()
    store.wipe()
    helper.ctl("member", "remove", store.name)
    lab.join(store, helper)
    wait_for("%s to vote again" % store.name, lambda: store.name in voters(lab), 20)


def older_copy_does_not_vote_and_nothing_is_lost(lab):
    """Not even with a member that has missed the same writes, and has forgotten all that it does not have on disk."""
    leader = lab.leader()
    old, late = [s for s in lab.stores if s is not leader]
    old.keep()
    old.kill()
    since = len(late.log())
    old.start()
    wait_for("its start to be known", lambda: "using the member list of" in late.log()[since:], 20)
    wait_for("%s to follow" % old.name, lambda: writes(old), 20)
    late.kill()
    for i in range(20):
        put(leader, "/acknowledged/%d" % i, "by two")
    old.kill()
    leader.kill()
    old.put_back()

    # These two are a majority, and neither has what was acknowledged.
    late_since, old_since = len(late.log()), len(old.log())
    late.start()
    old.start()
    wait_for("it to be refused", lambda: "is an older copy" in old.log()[old_since:], 20)
    wait_for("an alarm", lambda: "runs on an older copy" in late.log()[late_since:], 10)
    wait_for("it to stay away", lambda: "cannot use the log" in old.log()[old_since:], 20)
    check(not writes(late) and not late.leads(), "there is a leader without the one who knows")

    leader.start()
    wait_for("a majority", lambda: writes(late), 30)
    for store in (leader, late):
        equal(len(key(store.address, "GET", "/acknowledged?quorum=true")[2]["node"]["nodes"]), 20, store.name)
    replace(lab, old)
    wait_for_key(old, "/acknowledged/19", "by two")


def older_copy_without_a_start_is_refused(lab):
    """The machine was rolled back to a moment at which the member was running as it did later."""
    old = lab.follower()
    old.keep()
    fill(lab.leader(), "much", 1200, 16000)  # more than a segment of the log
    wait_for_key(old, "/much/1199", "1199-" + "x" * 16000)
    old.kill()
    old.put_back()
    since = len(old.log())
    old.start()
    wait_for("it to be refused", lambda: "is an older copy" in old.log()[since:], 20)
    equal(key(lab.leader().address, "DELETE", "/much?recursive=true", timeout=10)[0], 200)
    put(lab.leader(), "/without", "it")
    replace(lab, old)
    wait_for_key(old, "/without", "it")


def observer_has_a_copy_and_no_vote(lab):
    observer = lab.another("o1", 31)
    helper = lab.leader()
    lab.join(observer, helper, "observer")
    wait_for_key(observer, "/after", "snapshot")
    check("o1" not in voters(lab), "it votes")
    for store in (observer, helper):
        roles = {m["name"]: m["role"] for m in ask(store.address, "GET", "/v1/status")[2]["members"]}
        equal(roles, {s.name: "observer" if s is observer else "member" for s in lab.stores})
    put(observer, "/by-observer", "1")  # it passes writes on
    equal(key(observer.address, "GET", "/by-observer?quorum=true")[2]["node"]["value"], "1")
    helper = lab.leader()
    helper.ctl("member", "promote", "o1")
    wait_for("o1 to vote", lambda: "o1" in voters(lab), 20)
    lab.leave(observer, lab.follower() if lab.leader() is observer else lab.leader())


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


def three_to_five_to_three_under_load(lab):
    writer = Writer(lab)
    writer.start()
    try:
        for i in (1, 2):
            store = lab.another("w%d" % i, 40 + i)
            lab.join(store, lab.leader())
            wait_for("%s to vote" % store.name, lambda s=store: s.name in voters(lab), 30)
        equal(len(voters(lab)), 5)
        for _ in range(2):
            leader = lab.leader()  # who leads goes first: it has to hand over
            helper = [s for s in lab.stores if s is not leader][0]
            lab.leave(leader, helper)
            wait_for("a new leader", lambda: len([s for s in lab.stores if s.leads()]) == 1, 20, 0.05)
        equal(len(voters(lab)), 3)
    finally:
        writer.stopping = True
        writer.join()
    check(writer.acknowledged > 20, "%d writes" % writer.acknowledged)
    print("    %d writes, at most %d ms without one" % (writer.acknowledged, writer.longest * 1000))
    check(writer.longest < 2.5, "%.2f s without a write" % writer.longest)
    walked = key(lab.leader().address, "GET", "/walk?quorum=true")[2]["node"]["nodes"]
    check(len(walked) >= writer.acknowledged, "%d of %d are there" % (len(walked), writer.acknowledged))


def member_that_was_away_finds_a_leader_it_has_never_heard_of(lab):
    away = lab.follower()
    away.kill()
    lab.stores.remove(away)
    old = list(lab.stores)
    for i in (1, 2):
        store = lab.another("s%d" % i, 60 + i)
        lab.join(store, lab.leader())
        wait_for("%s to vote" % store.name, lambda s=store: s.name in voters(lab), 30)
    for _ in range(20):
        leader = lab.leader()
        if leader not in old:
            break
        leader.freeze()
        try:
            wait_for("another leader", lambda: any(s.leads() for s in lab.stores if s is not leader), 20, 0.05)
        finally:
            leader.thaw()
        lab.wait_ready()
    check(leader not in old, "only the old ones lead")
    put(leader, "/while/away", "yes")
    away.start()
    wait_for_key(away, "/while/away", "yes")
    lab.stores.append(away)
    for store in lab.stores[2:4]:
        lab.leave(store, away)
        wait_for("a leader", lambda: len([s for s in lab.stores if s.leads()]) == 1, 20, 0.05)


def places(address):
    return address + ":7001", address + ":4001"


def connected(store):
    """Whom a member reaches, itself left out."""
    with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
        members = ask(store.address, "GET", "/v1/status", timeout=1)[2]["members"]
        return sorted(m["name"] for m in members if m["connected"] and m["name"] != store.name)
    return []


def wait_whole(lab):
    """All reach all, at the places in the list, and each one takes writes."""
    for store in lab.stores:
        others = sorted(s.name for s in lab.stores if s is not store)
        wait_for("%s to reach the others" % store.name, lambda s=store, o=others: connected(s) == o, 20)
        wait_for("%s to know where all are" % store.name, lambda s=store:
                 {m["peer"] for m in members_at(s)} == {places(s.address)[0] for s in lab.stores}, 20)
    lab.wait_ready()


def update(store, address):
    """The change closes the member's connections, and its answer can be lost with them: it is ordered again then."""
    def order():
        said = store.ctl("member", "update", store.name, *places(address), check_status=False)
        return "the change may still have been made" not in said and said

    said = wait_for("an answer", order, 20)
    check("updated member" in said, said)


def member_follows_the_list_to_another_address(lab):
    """The machine has both, the list changes, and nothing is restarted; the old address goes later."""
    for store in (lab.follower(), lab.leader()):
        address = lab.free_address()
        store.take(address)
        since = {s: len(s.log()) for s in lab.stores}
        update(store, address)
        wait_for("%s to listen there" % store.name, lambda s=store, a=address:
                 a + ":7001" in run("ip", "netns", "exec", s.name, "ss", "-Hltn"), 20)
        put(store, "/moved/" + store.name, "at once")
        for other, n in since.items():
            check(" was refused" not in other.log()[n:], other.log()[n:])
        store.move(address)
        wait_whole(lab)
        equal(key(store.address, "GET", "/moved/" + store.name)[2]["node"]["value"], "at once")


def command_that_a_moved_member_advises_works_there(lab):
    """Its address changed while it was down."""
    store = lab.follower()
    store.move(lab.free_address())
    command = "member update %s %s %s" % (store.name, *places(store.address))
    wait_for("the advice", lambda: "failoverctl " + command in store.log(), 10)
    wait_for("the leader to be heard", lambda: ask(store.address, "GET", "/v1/status")[2]["raft"]["leader"], 20)
    store.ctl(*command.split())
    wait_whole(lab)


def member_hears_that_all_others_have_moved(lab):
    """It was away, and nobody is where it knows them."""
    away = lab.follower()
    others = [s for s in lab.stores if s is not away]
    away.kill()
    for store in others:
        address = lab.free_address()
        store.take(address)
        update(store, address)
        wait_for("writes", lambda s=store: writes(s), 20)
        store.move(address)
        wait_for("writes", lambda s=store: writes(s), 20)
    away.start()
    wait_whole(lab)


def majority_that_moved_at_once_is_back_by_an_old_address(lab):
    """Where the list does not have them they do not vote: they could be copies of the machines."""
    moved = [lab.leader(), lab.follower()]
    old = moved[0].address
    for store in moved:
        store.kill()
    for store in moved:
        store.move(lab.free_address())
    third = [s for s in lab.stores if s not in moved][0]
    for store in moved:
        wait_for("%s to be named" % store.name, lambda s=store:
                 "%s was refused: its address is now %s" % (s.name, s.address) in third.log(), 20)
    check(not any(writes(s) for s in lab.stores), "members vote from anywhere")
    moved[0].take(old)
    wait_for("a majority", lambda: writes(third), 20)
    for store in moved:
        update(store, store.address)
    wait_whole(lab)


def backup_becomes_a_new_cluster(lab):
    keeper = lab.leader()
    put(keeper, "/kept", "yes")
    target = os.path.join(lab.dir, "backup")
    keeper.ctl("backup", target)
    os.chmod(target, 0o644)
    put(keeper, "/lost", "yes")
    index = int(key(keeper.address, "GET", "/kept")[1]["X-Etcd-Index"])
    for store in list(lab.stores):
        store.kill()
        store.wipe()
    lab.stores = [keeper]
    with open(target, "r+b") as file:  # what is damaged is refused
        file.seek(os.path.getsize(target) // 2)
        byte = file.read(1)
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte[0] ^ 1]))
    check("damaged" in keeper.daemon("--restore", target, check_status=False), "a damaged backup was restored")
    with open(target, "r+b") as file:
        file.seek(os.path.getsize(target) // 2)
        file.write(byte)
    keeper.daemon("--restore", target)
    keeper.start()
    lab.wait_ready()
    equal(key(keeper.address, "GET", "/kept")[2]["node"]["value"], "yes")
    equal(key(keeper.address, "GET", "/lost")[0], 404)
    check(int(key(keeper.address, "GET", "/kept")[1]["X-Etcd-Index"]) <= index + 100, "the index")
    second = lab.another("r2", 52)
    lab.join(second, keeper)
    wait_for_key(second, "/kept", "yes")
    wait_for("r2 to vote", lambda: "r2" in voters(lab), 20)


TESTS = [late_member_is_sent_a_snapshot, leader_knows_how_soon_the_others_answer, disk_does_not_grow_for_ever,
         fourth_replaces_a_dead_third, wiped_member_is_refused_until_it_is_added_again,
         older_copy_does_not_vote_and_nothing_is_lost, older_copy_without_a_start_is_refused,
         observer_has_a_copy_and_no_vote,
         member_follows_the_list_to_another_address, command_that_a_moved_member_advises_works_there,
         member_hears_that_all_others_have_moved, majority_that_moved_at_once_is_back_by_an_old_address,
         three_to_five_to_three_under_load, member_that_was_away_finds_a_leader_it_has_never_heard_of,
         backup_becomes_a_new_cluster]


if __name__ == "__main__":
    sys.exit(main_of_lab(options_of(__doc__), TESTS, make=MembersLab))
