"""Disks that are full, that fail, that rot, or that are not one's own. Each data directory is a small file system in
memory; what was acknowledged must be there after every fault, and the log must say what to do."""

import contextlib
import http.client
import json
import os
import re
import shutil
import threading

import pytest

from expect import LIMIT, check, equal, now, run, wait_for
from storelab import FORM, STEADY, Store, StoreLab, key, takes_writes

DISK_BYTES = 384 << 20
SNAPSHOT_SIZE = "24MiB"
VALUE = "x" * 16000
SEGMENT_BYTES = 16 << 20
SEGMENT_HEADER = 4096
FULL = "no space for the next segment of the log"
ROOM = "there is space for the log again"
NO_ROOM = "the disk is full on the leader or on a majority of the members"


class DiskStore(Store):
    """A store whose data directory is a disk of its own, which the test can fill and break."""

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.lib = os.path.join(self.dir, "lib")
        self.raft = os.path.join(self.lib, "raft")
        run("mount", "-t", "tmpfs", "-o", "mode=755,size=%d" % DISK_BYTES, "tmpfs", self.lib)
        self.filler = None
        self.snapshot_size = SNAPSHOT_SIZE

    def configure(self, cluster="store", path=None, name=None, run_dir="run"):
        members = "".join('  member "%s" { address = "%s" }\n' % (n.name, n.address) for n in self.lab.stores)
        with open(path or self.conf, "w", encoding="ascii") as file:
            file.write('node "%s" { data_dir = "%s"  run_dir = "%s/%s"  user = "nobody"  snapshot_size = %s }\n'
                       'cluster "%s" {\n  profile = %s\n%s}\n' %
                       (name or self.name, self.lib, self.dir, run_dir, self.snapshot_size, cluster, STEADY,
                        members + self.trust))

    def fill(self):
        """Takes all the room there is, and all that becomes free, until free()."""
        if not self.filler:
            self.filler = Filler(os.path.join(self.lib, "filler"))
            self.filler.start()
        self.filler.is_paused = False
        self.filler.fill()

    def stay_full(self):
        """What becomes free from now on is the store's."""
        with self.filler.busy:
            self.filler.is_paused = True

    def free(self):
        if self.filler:
            self.filler.stop()
            self.filler = None

    def segments(self):
        return sorted(os.path.join(self.raft, n) for n in os.listdir(self.raft) if re.fullmatch("wal-[0-9a-f]{16}", n))

    def has_spare(self):
        """Whether the next segment is laid out."""
        with contextlib.suppress(FileNotFoundError):
            return os.path.getsize(os.path.join(self.raft, "wal-spare")) >= SEGMENT_BYTES
        return False

    def snapshots(self):
        return sorted(os.path.join(self.raft, n) for n in os.listdir(self.raft)
                      if re.fullmatch("snap-[0-9a-f]{16}-[0-9a-f]{16}", n))

    def has(self, path, value):
        with contextlib.suppress(OSError, http.client.HTTPException, KeyError, TypeError):
            return key(self.address, "GET", path, timeout=1)[2]["node"]["value"] == value
        return False

    def says(self, words, since=0):
        wait_for('%s to say "%s"' % (self.name, words), lambda: words in self.log()[since:], poll=0.05)

    @contextlib.contextmanager
    def kept(self):
        """The directory as it is now comes back afterwards; failoverd is stopped by then, and never got so far
        that the others heard of it."""
        copy = os.path.join(self.dir, "kept")
        shutil.copytree(self.raft, copy)
        shutil.copystat(self.raft, copy)
        try:
            yield
        finally:
            self.kill()
            shutil.rmtree(self.raft)
            shutil.copytree(copy, self.raft)
            run("chown", "-R", "nobody", self.raft)
            shutil.rmtree(copy)


class Filler(threading.Thread):
    def __init__(self, path):
        super().__init__(daemon=True)
        self.path = path
        self.ended = threading.Event()
        self.busy = threading.Lock()
        self.is_paused = False
        self.file = open(path, "wb", buffering=0)

    def fill(self):
        for size in (1 << 20, 4096):
            with contextlib.suppress(OSError):
                while True:
                    self.file.write(bytes(size))

    def run(self):
        while not self.ended.wait(0.02):
            with self.busy:
                if not self.is_paused:
                    self.fill()

    def stop(self):
        self.ended.set()
        self.join()
        self.file.close()
        os.unlink(self.path)


class DiskLab(StoreLab):
    def __init__(self, build):
        super().__init__(build, kind=DiskStore)
        self.known = 0

    def start(self):
        super().start()
        self.note()

    def close(self):
        for store in self.stores:
            store.free()
        super().close()

    def note(self):
        """One more value that must never be lost."""
        self.known += 1
        put(self.leader(), "/known/%d" % self.known, str(self.known))

    def check_known(self):
        for store in self.stores:
            answer = key(store.address, "GET", "/known?quorum=true")
            nodes = answer[2]["node"]["nodes"]
            equal(sorted(int(n["value"]) for n in nodes), list(range(1, self.known + 1)), "at " + store.name)

    def show_logs(self, lines=60):
        super().show_logs(lines)
        for store in self.stores:
            print(run("du", "-ak", store.lib))


@pytest.fixture
def lab(build, sandbox):
    with DiskLab(build) as lab:
        lab.start()
        yield lab


def put(store, path, value, timeout=LIMIT):
    status = key(store.address, "PUT", path, {"value": value}, timeout=timeout)[0]
    check(status in (200, 201), "PUT %s at %s: %d" % (path, store.name, status))


class Flood:
    """Writes over a few keys, to whoever leads, by way of one store."""

    def __init__(self, store):
        self.connection = http.client.HTTPConnection(store.address, 4001, timeout=LIMIT)
        self.n = 0
        self.refused = []

    def write(self):
        self.n += 1
        self.connection.request("PUT", "/v2/keys/much/%d" % (self.n % 20), body="value=" + VALUE, headers=FORM)
        answer = self.connection.getresponse()
        text = answer.read().decode()
        if answer.status not in (200, 201):
            self.refused.append("%d %s" % (answer.status, text))

    def bytes(self, n_bytes):
        for _ in range(n_bytes // len(VALUE) + 1):
            self.write()

    def until(self, what, condition):
        def is_reached():
            if condition():
                return True
            for _ in range(50):
                self.write()
            return False

        wait_for(what, is_reached, poll=0)


def write_much(store, n_bytes):
    flood = Flood(store)
    flood.bytes(n_bytes)
    return flood.refused


def follows(store, leader):
    """Whether @store has all that @leader has."""
    path = "/mark/" + store.name
    value = str(now())
    put(leader, path, value)
    wait_for("%s to have caught up" % store.name, lambda: store.has(path, value), poll=0.05)


# Full disks.


def test_full_disk_of_a_follower_stops_nobody(lab):
    full = lab.follower()
    leader = lab.leader()
    lab.note()
    since = len(full.log())
    full.fill()
    flood = Flood(leader)
    flood.until("full", lambda: FULL in full.log()[since:])
    check(lab.leader() is leader, "leadership has moved")
    # What is left of the segment is enough to follow for a while.
    lab.note()
    follows(full, leader)
    equal(key(full.address, "GET", "/known/1?quorum=true")[2]["node"]["value"], "1")
    put(full, "/by-full", "passed on")
    # Then it stops to follow, and goes on to answer what it knows.
    flood.bytes(18 << 20)
    equal(flood.refused[:3], [], "writes at a leader with room")
    equal(key(full.address, "GET", "/known/1")[2]["node"]["value"], "1")
    check(lab.leader() is leader, "leadership has moved")
    full.free()
    full.says(ROOM, since)
    follows(full, lab.leader())
    lab.check_known()


@pytest.mark.long
def test_full_member_starts_again(lab):
    """Without room for a whole segment: with what the last one has left."""
    full = lab.follower()
    lab.note()
    write_much(lab.leader(), 4 << 20)
    full.kill()
    with contextlib.suppress(FileNotFoundError):
        os.unlink(os.path.join(full.raft, "wal-spare"))
    since = len(full.log())
    full.fill()
    full.stay_full()
    full.start()
    follows(full, lab.leader())
    full.says(FULL, since)
    check(not full.leads(), "it leads")
    # In the end nothing is left, and it says so, and waits for room by itself.
    write_much(lab.leader(), 20 << 20)
    full.kill()
    full.fill()
    since = len(full.log())
    full.start()
    full.says("free at least", since)
    full.free()
    follows(full, lab.leader())
    lab.check_known()


@pytest.mark.long
def test_full_leader_hands_on_and_reads_go_on(lab):
    full = lab.leader()
    lab.note()
    since = len(full.log())
    full.fill()
    flood = Flood([s for s in lab.stores if s is not full][0])
    flood.until("full", lambda: FULL in full.log()[since:])
    wait_for("another leader", lambda: lab.leader() is not full)
    for text in flood.refused:
        check(NO_ROOM in text or "leader" in text, text)
    print("    %d of %d writes were refused" % (len(flood.refused), flood.n))
    put(full, "/by-full", "passed on")
    equal(key(full.address, "GET", "/known/1?quorum=true")[2]["node"]["value"], "1")
    lab.note()
    full.free()
    full.says(ROOM, since)
    follows(full, lab.leader())
    lab.check_known()


def is_refused(store):
    """Writes a new key through @store, and returns its name if that is refused for want of room."""
    name = "/no/%s" % now()
    status, _, answer = key(store.address, "PUT", name, {"value": "room"})
    check(status in (200, 201, 500), "status %d" % status)
    return status == 500 and NO_ROOM in answer["cause"] and name


def restart_together(lab):
    """All begin a segment, and come to its end together."""
    for store in lab.stores:
        store.kill()
    for store in lab.stores:
        store.start()
    lab.wait_ready()
    for store in lab.stores:
        wait_for("the next segment of " + store.name, store.has_spare, poll=0.05)


@pytest.mark.long
def test_who_has_room_leads(lab):
    """With two full disks of three nobody takes writes; what they have left is for what must go on."""
    third = [s for s in lab.stores if s is not lab.leader()][-1]
    full = [s for s in lab.stores if s is not third]
    lab.note()
    since = {s: len(s.log()) for s in lab.stores}
    for store in full:
        store.fill()
    flood = Flood(third)
    flood.until("full", lambda: all(FULL in s.log()[since[s]:] for s in full))
    wait_for("the third to lead", third.leads)
    wait_for("a clear answer", lambda: is_refused(third), poll=0.1)
    flood.refused.clear()
    attempts = flood.n
    flood.bytes(20 << 20)  # more than the full ones could take
    equal(len(flood.refused), flood.n - attempts, "writes that were refused")

    # So there is room left to elect another leader, which takes an entry.
    third.kill()
    wait_for("a leader among the full ones", lambda: any(s.leads() for s in full))
    for store in full:
        equal(key(store.address, "GET", "/known/1?quorum=true")[2]["node"]["value"], "1")
    third.start()
    wait_for("the third to lead again", third.leads)
    full[0].free()
    full[0].says(ROOM, since[full[0]])
    wait_for("writes", lambda: not is_refused(third), poll=0.1)
    lab.note()
    full[1].free()
    lab.check_known()
    for store in full:
        follows(store, lab.leader())


def test_full_majority_refuses_writes_and_recovers(lab):
    restart_together(lab)
    lab.note()
    since = {s: len(s.log()) for s in lab.stores}
    for store in lab.stores:
        store.fill()
    flood = Flood(lab.leader())

    def full():
        return [s for s in lab.stores if FULL in s.log()[since[s]:]]

    # From then on nothing is written, and the third does not notice that its disk is full.
    flood.until("full at a majority", lambda: len(full()) > 1)
    # A write that comes while leadership moves may wait in vain; the others are told why.
    reasons = {json.loads(text[4:])["cause"] for text in flood.refused}
    check(len(reasons) <= 3, "refused because of %s" % reasons)

    # As long as none has room, nobody takes a write.
    refused = wait_for("a clear answer", lambda: is_refused(lab.leader()), poll=0.1)
    for store in lab.stores:
        equal(key(store.address, "GET", "/known/1?quorum=true")[2]["node"]["value"], "1")
    equal(key(lab.leader().address, "GET", refused + "?quorum=true")[0], 404)
    were_full = full()
    for store in lab.stores:
        store.free()
    for store in were_full:
        store.says(ROOM, since[store])
    lab.wait_ready()
    lab.note()
    lab.check_known()


def start_again_without_room(lab):
    for store in lab.stores:
        store.stay_full()
        store.kill()
    for store in lab.stores:
        store.start()
    lab.leader()
    for store in lab.stores:
        wait_for(store.name + " to read", lambda s=store: s.has("/known/1?quorum=true", "1"))
    for store in lab.stores:
        store.free()
    lab.wait_ready()
    lab.note()
    lab.check_known()


@pytest.mark.long
def test_full_cluster_starts_again(lab):
    restart_together(lab)
    lab.note()
    since = {s: len(s.log()) for s in lab.stores}
    for store in lab.stores:
        store.fill()
    # No longer: whoever is full first would have nothing left when the others are, and could not start.
    flood = Flood(lab.leader())
    flood.until("full", lambda: any(FULL in s.log()[since[s]:] for s in lab.stores))
    start_again_without_room(lab)


@pytest.mark.long
def test_full_cluster_starts_on_what_was_laid_out(lab):
    """All are killed when the active segments are nearly full: only the next ones have room."""
    restart_together(lab)
    lab.note()
    active = {s: s.segments()[-1] for s in lab.stores}
    write_much(lab.leader(), SEGMENT_BYTES - (1 << 20))
    for store in lab.stores:
        follows(store, lab.leader())
        store.fill()
        check(store.has_spare() and store.segments()[-1] == active[store], store.name + " is at the next segment")
    start_again_without_room(lab)


# Disks that fail.


def start_with_shim(store, shim="shim-disk.so"):
    for name, content in (("trace", ""), ("fault", "")):
        path = os.path.join(store.dir, name)
        with open(path, "w", encoding="ascii") as file:
            file.write(content)
        os.chmod(path, 0o666)
    store.spawn(os.path.join(store.lab.build, "failoverd"), "-c", store.conf,
                env=dict(os.environ, LD_PRELOAD=os.path.join(store.lab.build, "e2e", shim),
                         SHIM_DISK_DATA=store.raft, SHIM_DISK_FAULT=os.path.join(store.dir, "fault"),
                         SHIM_DISK_TRACE=os.path.join(store.dir, "trace"),
                         SHIM_RENAME_TRACE=os.path.join(store.dir, "trace"),
                         ASAN_OPTIONS="verify_asan_link_order=0"))


def set_fault(store, call):
    # At once and whole: another process may read it at any time.
    path = os.path.join(store.dir, "fault")
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(call)
    os.chmod(path + ".new", 0o644)
    os.rename(path + ".new", path)


def calls_since_failure(store):
    """For each process that saw a call fail: the calls of its log from then on."""
    found = {}
    with open(os.path.join(store.dir, "trace"), encoding="ascii") as file:
        for line in file:
            pid, call, path, result = line.split()
            found.setdefault(pid, []).append((call, os.path.basename(path), result))
    return found


def fails_once(lab, store, call):
    lab.note()
    engine = wait_for("an engine", store.engine)
    since = len(store.log())
    set_fault(store, call)
    # Something to write, for as long as it takes.
    end = now() + LIMIT
    while "the engine exits, so that it acknowledges nothing more" not in store.log()[since:]:
        check(now() < end, "the engine goes on with a failing " + call)
        takes_writes([s for s in lab.stores if s is not store][0].address)
    store.says("Input/output error", since)
    store.says("the engine has ended (", since)
    lab.note()  # the others go on
    set_fault(store, "")
    wait_for("another engine", lambda: store.engine() not in (0, engine))
    follows(store, lab.leader())
    calls = calls_since_failure(store)[str(engine)]
    equal(calls[0][0::2], (call, "failed"))
    check(len(calls) == 1, "the engine went on to use a disk that had failed: %s" % calls)


def test_failed_write_or_sync_ends_the_engine_for_good(lab):
    for store in (lab.leader(), lab.follower()):
        # Another thread syncs this file once, which must not get into the trace.
        wait_for("the saved addresses", lambda: os.path.exists(os.path.join(store.raft, "addresses")))
        store.kill()
        start_with_shim(store)
        lab.wait_ready()
        for call in ("fdatasync", "pwrite"):
            fails_once(lab, store, call)
        lab.check_known()
        store.kill()
        store.start()
        lab.wait_ready()


@pytest.mark.long
def test_file_system_without_flags_for_renames_will_do(lab):
    """OpenZFS before 2.2 and FUSE refuse those that replace nothing, and those that exchange."""
    store = lab.follower()
    for _ in range(2):
        store.kill()
        start_with_shim(store, "shim-rename.so")
        lab.wait_ready()
        segments = store.segments()
        write_much(lab.leader(), 2 * SEGMENT_BYTES)
        follows(store, lab.leader())
        check(store.segments()[-1] > segments[-1], "the log needed no new segment")
        with open(os.path.join(store.dir, "trace"), encoding="ascii") as file:
            refused = file.read()
        check("wal-spare" in refused and "failoverd.conf.old" in refused, "refused was only: " + refused)
        check("failoverd.conf: the engine reads" not in store.log(), "the configuration could not be replaced")
    lab.check_known()
    store.kill()
    store.start()
    lab.wait_ready()


# Damage.


def flip(path, offset, bits=4):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)
        file.seek(offset)
        file.write(bytes([byte[0] ^ bits]))


def used(path):
    """Up to where something is written in a segment."""
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))


def refuses(store, *words):
    """It does not start, and says why; it is stopped then."""
    since = len(store.log())
    store.start()
    for w in words:
        store.says(w, since)
    check(not store.answers(), "it serves all the same")
    store.kill()
    return store.log()[since:]


def starts(lab, store, *words):
    since = len(store.log())
    store.start()
    for w in words:
        store.says(w, since)
    follows(store, lab.leader())
    lab.check_known()


@pytest.mark.alerts("old_copy")
def test_damaged_log_is_refused_with_the_place(lab):
    store = lab.follower()
    lab.note()
    for _ in range(2):  # each start begins a segment
        store.kill()
        store.start()
        follows(store, lab.leader())
        wait_for("a record in the segment", lambda: used(store.segments()[-1]) > SEGMENT_HEADER, poll=0.05)
    write_much(lab.leader(), 2 << 20)
    follows(store, lab.leader())
    store.kill()
    last = store.segments()[-1]
    name = os.path.basename(last)
    middle = SEGMENT_HEADER + (used(last) - SEGMENT_HEADER) // 2
    for offset in (20, SEGMENT_HEADER + 2, middle):
        with store.kept():
            flip(last, offset)
            text = refuses(store, "the log is damaged: ", name + ", byte ", "does not start")
            place = int(re.search(r"byte (\d+)", text).group(1))
            check(place <= offset, "damage at %d is said to be at %d" % (offset, place))
            check(offset - place < 64 << 10, "damage at %d is said to be at %d" % (offset, place))
    with store.kept():
        flip(last, 8, 0x80)  # the version: that comes before the sum
        refuses(store, "was written by a newer version")
    with store.kept():
        os.truncate(store.segments()[-2], SEGMENT_HEADER)
        refuses(store, "the log is damaged: ", "the end of the file is missing")
    with store.kept():
        check(len(store.segments()) > 2, "there are only %d segments" % len(store.segments()))
        os.unlink(store.segments()[-2])
        refuses(store, "the log is damaged: ", os.path.basename(store.segments()[-1])[:-1], "the file is missing")
    with store.kept():
        for path in store.segments():
            os.unlink(path)
        refuses(store, "all segments are missing")
    with store.kept():
        flip(os.path.join(store.raft, "meta"), 20)
        refuses(store, "the log is damaged: ", "meta, byte 0: its header is invalid")
    starts(lab, store)


@pytest.mark.alerts("old_copy")
def test_torn_tail_is_cut_off(lab):
    store = lab.follower()
    lab.note()
    follows(store, lab.leader())
    store.kill()
    last = store.segments()[-1]
    with open(last, "r+b") as file:  # a write of which not all came to the disk
        file.seek(used(last) - 8)
        file.write(bytes(8))
    starts(lab, store, "an unfinished last write of ")


def take_snapshots(lab, store, n):
    for _ in range(n):
        before = store.snapshots()
        Flood(lab.leader()).until("a snapshot", lambda: store.snapshots()[-1:] != before[-1:])
    wait_for("two snapshots", lambda: len(store.snapshots()) == 2, poll=0.05)


@pytest.mark.long
def test_spare_stands_in_for_a_damaged_snapshot(lab):
    store = lab.follower()
    store.kill()
    store.snapshot_size = "2MiB"
    store.configure()
    store.start()
    lab.wait_ready()
    lab.note()
    take_snapshots(lab, store, 2)
    lab.note()
    store.kill()
    spare, newest = store.snapshots()
    with store.kept():
        flip(newest, 40)
        flip(spare, os.path.getsize(spare) - 10)
        refuses(store, "the snapshot %s is damaged after byte 0. " % newest, "let it join again")
    with store.kept():
        os.unlink(newest)
        os.unlink(spare)
        refuses(store, "the snapshot %s is missing" % newest, "let it join again")
    # What has started once is never put back: it would be an older copy then.
    flip(newest, os.path.getsize(newest) // 2)
    starts(lab, store, "the snapshot %s is damaged after byte " % newest, "continuing from the previous one")
    # The damaged one must not be what is left when the next one is taken.
    take_snapshots(lab, store, 1)
    store.kill()
    check(newest not in store.snapshots(), "the damaged snapshot is still there")
    flip(store.snapshots()[1], os.path.getsize(store.snapshots()[1]) // 2)
    starts(lab, store, "continuing from the previous one")
    take_snapshots(lab, store, 1)
    store.kill()
    newest = store.snapshots()[1]
    os.unlink(newest)
    starts(lab, store, "the snapshot %s is missing" % newest, "continuing from the previous one")
    store.configure()
    starts(lab, store)


# The wrong directory.


def test_only_its_own_directory_will_do(lab):
    store = lab.follower()
    other = [s for s in lab.stores if s not in (store, lab.leader())][0]
    lab.note()
    # A second daemon on it, which has a place of its own for all else.
    second = os.path.join(store.dir, "second.conf")
    store.configure(path=second, run_dir="second-run")
    os.mkdir(os.path.join(store.dir, "second-run"))
    child = store.spawn(os.path.join(lab.build, "failoverd"), "-c", second)
    store.says("another failoverd is running on %s and has locked " % store.raft)
    child.terminate()
    child.wait()
    lab.check_known()
    store.kill()
    # Another cluster's.
    store.configure(cluster="another")
    refuses(store, "belongs to cluster ", "change it back", "use another data directory")
    store.configure()
    # Another member's.
    with store.kept():
        shutil.rmtree(store.raft)
        shutil.copytree(other.raft, store.raft)
        run("chown", "-R", "nobody", store.raft)
        refuses(store, 'is the data directory of member "%s", but this node is "%s"' % (other.name, store.name))
        lab.note()
    # One that cannot be written.
    run("mount", "-o", "remount,ro", store.lib)
    refuses(store, "Read-only file system")
    run("mount", "-o", "remount,rw", store.lib)
    starts(lab, store)
    # What is not a directory.
    store.kill()
    os.rename(store.raft, store.raft + ".away")
    with open(store.raft, "w", encoding="ascii"):
        pass
    refuses(store, "Not a directory")
    os.unlink(store.raft)
    os.rename(store.raft + ".away", store.raft)
    starts(lab, store)
