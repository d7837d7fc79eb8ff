"""Members that come and go, snapshots for those that were away, backups."""

import contextlib
import glob
import http.client
import os

import pytest

from expect import LIMIT, check, equal, now, run, wait_for
from store.memberslab import (MembersLab, fill, members_at, put, snapshots_of, voters, wait_for_key,
                              walk_to_five_and_back)
from storelab import STEADY, ask, key


@pytest.fixture
def lab(build, sandbox):
    with MembersLab(build, profile=STEADY) as lab:
        lab.start()
        yield lab


def test_late_member_is_sent_a_snapshot(lab):
    away = lab.follower()
    away.kill()
    leader = lab.leader()
    fill(leader, "late", 2000, 2000)
    wait_for("a snapshot in place of the log", lambda: "replaces the log" in leader.log())
    # The log keeps a tail for members that are a little behind: more than that has to come.
    fill(leader, "later", 4500, 1000)
    away.start()
    wait_for_key(away, "/later/4499", "4499-" + "x" * 1000)
    wait_for("it to tell of the snapshot", lambda: "received and installed a snapshot" in away.log())
    equal(len(key(away.address, "GET", "/late")[2]["node"]["nodes"]), 2000)
    put(away, "/after", "snapshot")
    away.kill()
    away.start()  # from the snapshot that it was sent
    wait_for_key(away, "/later/4499", "4499-" + "x" * 1000)


def test_leader_knows_how_soon_the_others_answer(lab):
    def statistics(store, what):
        return ask(store.address, "GET", "/v2/stats/" + what)[2]

    leader, follower = lab.leader(), lab.follower()
    own = statistics(follower, "self")
    put(follower, "/counted", "1")
    wait_for("the follower to count appends", lambda: statistics(follower, "self")["recvAppendRequestCnt"] >
             own["recvAppendRequestCnt"])
    check(statistics(leader, "self")["sendAppendRequestCnt"] > 0, "the leader sent some")
    equal(ask(follower.address, "GET", "/v2/stats/leader")[0], 403)
    found = statistics(leader, "leader")
    equal(len(found["followers"]), len(lab.stores) - 1)
    figures = found["followers"][own["id"]]
    latency, before = figures["latency"], figures["counts"]
    check(0 < latency["minimum"] <= latency["average"] <= latency["maximum"], figures)
    check(latency["minimum"] <= latency["current"] <= latency["maximum"], figures)
    check(0 <= latency["standardDeviation"] <= latency["maximum"], figures)
    check(before["success"] > 0, figures)
    follower.freeze()
    try:
        wait_for("its silence to be counted", lambda: statistics(leader, "leader")["followers"][own["id"]]["counts"]
                 ["fail"] > before["fail"])
    finally:
        follower.thaw()
    lab.wait_ready()


@pytest.mark.long
def test_disk_does_not_grow_for_ever(lab):
    leader = lab.leader()
    first = min(glob.glob(os.path.join(leader.dir, "lib", "raft", "wal-0*")))
    for _ in range(40):  # of 3 MB; a segment that is no longer needed stays until it is reused
        fill(leader, "grow", 1000, 3000)
        if not os.path.exists(first):
            break
    wait_for("old segments to go", lambda: not os.path.exists(first) and size_of(leader) < 100 << 20)
    wait_for("one snapshot and a spare one", lambda: len(snapshots_of(leader)) <= 2)


def size_of(store):
    return sum(os.path.getsize(p) for p in glob.glob(os.path.join(store.dir, "lib", "raft", "*")))


def test_fourth_replaces_a_dead_third(lab):
    dead = lab.follower()
    dead.kill()
    helper = lab.leader()
    helper.ctl("member", "remove", dead.name)
    lab.stores.remove(dead)
    fourth = lab.another("n4", 14)
    lab.join(fourth, helper)
    wait_for("n4 to vote", lambda: "n4" in voters(lab))
    wait_for_key(fourth, "/after", "snapshot")
    # With it, and without one of the two that were there before, there is a majority.
    gone = [s for s in lab.stores if s is not fourth][0]
    gone.kill()
    wait_for("writes without %s" % gone.name, lambda: writes(fourth), poll=0.05)
    gone.start()
    lab.wait_ready()
    # The dead one comes back, and is turned away.
    dead.start()
    refused = "a stranger was refused: " + dead.address
    wait_for("it to be refused", lambda: any(refused in s.log() for s in lab.stores))
    equal(sorted(voters(lab)), sorted(s.name for s in lab.stores))
    dead.kill()
    dead.wipe()


@pytest.mark.long
def test_leader_that_met_a_new_member_before_its_log_did_gives_it_a_vote(lab):
    leader, late = lab.leader(), lab.follower()
    other, = set(lab.stores) - {leader, late}
    fourth = lab.another("n4", 14)
    late.kill()
    for store, hidden in (late, leader), (fourth, leader), (fourth, other):
        run("ip", "-n", store.name, "route", "add", "blackhole", hidden.address)
    lab.join(fourth, other)
    late.start()
    wait_for("the two to meet", lambda: "connected to " + late.name in fourth.log())

    # It catches up, and then has the only log that can win an election.
    other.kill()
    run("ip", "-n", late.name, "route", "del", "blackhole", leader.address)
    wait_for("a write", lambda: writes(late))
    leader.kill()
    other.start()
    wait_for("n4 to vote", lambda: "n4" in voters(lab))


def writes(store):
    with contextlib.suppress(OSError, http.client.HTTPException, AssertionError):
        put(store, "/probe", str(now()), timeout=3)
        return True
    return False


def test_wiped_member_is_refused_until_it_is_added_again(lab):
    wiped = lab.follower()
    name = wiped.name
    wait_for("its disk to be known", lambda: all(m["joined"] for m in members_at(lab.leader())))
    wiped.kill()
    wiped.wipe()
    before = {store: len(store.log()) for store in lab.stores if store is not wiped}
    wiped.start()
    wait_for("the others to refuse it", lambda: any(words in store.log()[n:] for store, n in before.items()
                                                    for words in ("different data directory", "belongs to cluster")))
    wiped.kill()
    wiped.wipe()
    helper = lab.leader()
    helper.ctl("member", "remove", name)
    lab.join(wiped, helper)
    wait_for("%s to vote again" % name, lambda: name in voters(lab))
    wait_for_key(wiped, "/after", "snapshot")


def replace(lab, store):
    """As docs/operate/members.md says."""
    helper = lab.leader()
    store.kill()
    store.wipe()
    helper.ctl("member", "remove", store.name)
    lab.join(store, helper)
    wait_for("%s to vote again" % store.name, lambda: store.name in voters(lab))


@pytest.mark.alerts("old_copy")
def test_older_copy_does_not_vote_and_nothing_is_lost(lab):
    """Not even with a member that has missed the same writes, and has forgotten all that it does not have on disk."""
    leader = lab.leader()
    old, late = [s for s in lab.stores if s is not leader]
    old.keep()
    old.kill()
    since = len(late.log())
    old.start()
    wait_for("its start to be known", lambda: "using the member list of" in late.log()[since:])
    wait_for("%s to follow" % old.name, lambda: writes(old))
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
    wait_for("it to be refused", lambda: "is an older copy" in old.log()[old_since:])
    wait_for("an alarm", lambda: "runs on an older copy" in late.log()[late_since:])
    wait_for("it to stay away", lambda: "cannot use the log" in old.log()[old_since:])
    check(not writes(late) and not late.leads(), "there is a leader without the one who knows")

    leader.start()
    wait_for("a majority", lambda: writes(late))
    for store in (leader, late):
        equal(len(key(store.address, "GET", "/acknowledged?quorum=true")[2]["node"]["nodes"]), 20, store.name)
    replace(lab, old)
    wait_for_key(old, "/acknowledged/19", "by two")


@pytest.mark.alerts("old_copy")
def test_older_copy_without_a_start_is_refused(lab):
    """The machine was rolled back to a moment at which the member was running as it did later."""
    old = lab.follower()
    old.keep()
    fill(lab.leader(), "much", 1200, 16000)  # more than a segment of the log
    wait_for_key(old, "/much/1199", "1199-" + "x" * 16000)
    old.kill()
    old.put_back()
    since = len(old.log())
    old.start()
    wait_for("it to be refused", lambda: "is an older copy" in old.log()[since:])
    equal(key(lab.leader().address, "DELETE", "/much?recursive=true", timeout=LIMIT)[0], 200)
    put(lab.leader(), "/without", "it")
    replace(lab, old)
    wait_for_key(old, "/without", "it")


def test_observer_has_a_copy_and_no_vote(lab):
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
    wait_for("o1 to vote", lambda: "o1" in voters(lab))
    lab.leave(observer, lab.follower() if lab.leader() is observer else lab.leader())


def test_three_to_five_to_three_under_load(lab):
    writer = walk_to_five_and_back(lab)
    walked = key(lab.leader().address, "GET", "/walk?quorum=true")[2]["node"]["nodes"]
    check(len(walked) >= writer.acknowledged, "%d of %d are there" % (len(walked), writer.acknowledged))


def test_member_that_was_away_finds_a_leader_it_has_never_heard_of(lab):
    away = lab.follower()
    away.kill()
    lab.stores.remove(away)
    old = list(lab.stores)
    for i in (1, 2):
        store = lab.another("s%d" % i, 60 + i)
        lab.join(store, lab.leader())
        wait_for("%s to vote" % store.name, lambda s=store: s.name in voters(lab))
    leader = lab.leader()
    if leader in old:
        other, = [s for s in old if s is not leader]
        other.kill()
        put(leader, "/missed", "yes")  # without this entry, the other old member cannot win an election
        leader.freeze()
        try:
            other.start()
            wait_for("another leader", lambda: any(s.leads() for s in lab.stores if s is not leader), poll=0.05)
        finally:
            leader.thaw()
        lab.wait_ready()
        leader = lab.leader()
    check(leader not in old, "only the old ones lead")
    put(leader, "/while/away", "yes")
    away.start()
    wait_for_key(away, "/while/away", "yes")
    lab.stores.append(away)
    for store in lab.stores[2:4]:
        lab.leave(store, away)
        wait_for("a leader", lambda: len([s for s in lab.stores if s.leads()]) == 1, poll=0.05)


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
        wait_for("%s to reach the others" % store.name, lambda s=store, o=others: connected(s) == o)
        wait_for("%s to know where all are" % store.name, lambda s=store:
                 {m["peer"] for m in members_at(s)} == {places(s.address)[0] for s in lab.stores})
    lab.wait_ready()


def update(store, address):
    """The change closes the member's connections, and its answer can be lost with them: it is ordered again then."""
    def order():
        said = store.ctl("member", "update", store.name, *places(address), check_status=False)
        return "the change may still have been made" not in said and said

    said = wait_for("an answer", order)
    check("updated member" in said, said)


def test_member_follows_the_list_to_another_address(lab):
    """The machine has both, the list changes, and nothing is restarted; the old address goes later."""
    for store in (lab.follower(), lab.leader()):
        address = lab.free_address()
        store.take(address)
        since = {s: len(s.log()) for s in lab.stores}
        update(store, address)
        wait_for("%s to listen there" % store.name, lambda s=store, a=address:
                 a + ":7001" in run("ip", "netns", "exec", s.name, "ss", "-Hltn"))
        put(store, "/moved/" + store.name, "at once")
        for other, n in since.items():
            check(" was refused" not in other.log()[n:], other.log()[n:])
        store.move(address)
        wait_whole(lab)
        equal(key(store.address, "GET", "/moved/" + store.name)[2]["node"]["value"], "at once")
        wait_for("gossip to follow", lambda a=address: all(
            a + ":" in s.ctl("members", "--status", "alive") for s in lab.stores), poll=0.2)


def test_command_that_a_moved_member_advises_works_there(lab):
    """Its address changed while it was down."""
    store = lab.follower()
    store.move(lab.free_address())
    command = "member update %s %s %s" % (store.name, *places(store.address))
    wait_for("the advice", lambda: "failoverctl " + command in store.log())
    wait_for("the leader to be heard", lambda: ask(store.address, "GET", "/v1/status")[2]["raft"]["leader"])
    store.ctl(*command.split())
    wait_whole(lab)


def test_member_hears_that_all_others_have_moved(lab):
    """It was away, and nobody is where it knows them."""
    away = lab.follower()
    others = [s for s in lab.stores if s is not away]
    away.kill()
    for store in others:
        address = lab.free_address()
        store.take(address)
        update(store, address)
        wait_for("writes", lambda s=store: writes(s))
        store.move(address)
        wait_for("writes", lambda s=store: writes(s))
    away.start()
    wait_whole(lab)


def test_majority_that_moved_at_once_is_back_by_an_old_address(lab):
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
                 "%s was refused: its address is now %s" % (s.name, s.address) in third.log())
    check(not any(writes(s) for s in lab.stores), "members vote from anywhere")
    moved[0].take(old)
    wait_for("a majority", lambda: writes(third))
    for store in moved:
        update(store, store.address)
    wait_whole(lab)


def test_backup_becomes_a_new_cluster(lab):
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
    wait_for("r2 to vote", lambda: "r2" in voters(lab))
