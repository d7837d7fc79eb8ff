"""Locks and elections of failoverctl, while it, its guard and the daemons are killed and stopped."""

import contextlib
import os
import pty
import random
import select
import shlex
import signal
import subprocess
import threading
import time

import pytest

from cli.trio import API, MEMBERS, children, cluster, is_alive, send_signal
from expect import LIMIT, check, equal, now, wait_for
from harness.labs import shared_lab

FAULT_SECONDS = float(os.environ.get("FAULT_SECONDS", 6))
ENDLESS = ("--ttl", "3600")  # whoever waits for this TTL fails the test
SHORT_GRACE = ("--grace", "300ms")


@shared_lab
def c(build):
    # A shell that starts us in the background has SIGINT ignored, and so would those whom we start.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with cluster(build, "lan") as started:  # elections must be shorter than the TTLs
            yield started
    finally:
        signal.signal(signal.SIGINT, before)


def test_a_lock_runs_its_command_and_is_given_back(c):
    status, out, err = c.ctl("lock", "job", "sh", "-c",
                             'echo $FAILOVER_LOCK $FAILOVER_EPOCH $FAILOVER_KEY $FAILOVER_TTL; exit 7')
    name, epoch, key, ttl = out.split()
    equal((status, err, name, ttl), (7, "", "job", "10"))
    check(key.startswith("/_locks/job/"), key)
    equal(c.tickets("job"), [])
    second = int(c.ctl("lock", "job", "--", "sh", "-c", "echo $FAILOVER_EPOCH")[1])
    check(second > int(epoch), "the epoch grows")
    equal(c.ctl("lock", "job", "sh", "-c", "kill -9 $$")[0], 128 + 9)
    equal(c.ctl("lock", "job", "/nonexistent")[0], 127)
    equal(c.ctl("lock", "job", "--ttl", "0", "true")[0], 2)
    equal(c.ctl("lock", "job", "--ttl", "10", "--grace", "9s", "true")[0], 2)
    equal(c.ctl("lock", "/own/path", "sh", "-c", "echo $FAILOVER_KEY")[1].rpartition("/")[0], "/own/path")
    status, out, err = c.ctl("lock", "job", "--ttl", "6", "sleep", "7")
    equal((status, out, err), (0, "", ""), "longer than the TTL")


def test_waiters_have_their_turns_in_order(c):
    log = c.file("order")
    first = c.spawn("lock", "fifo", *ENDLESS, stdin=subprocess.PIPE)
    equal(first.stdout.readline().rpartition("/")[0], "/_locks/fifo")
    waiting = []
    for i in range(3):
        waiting.append(c.spawn("lock", "fifo", *ENDLESS, "sh", "-c", "echo %d $FAILOVER_EPOCH >>%s" % (i, log)))
        wait_for("the ticket", lambda n=i: len(c.tickets("fifo")) == n + 2)
    equal(c.lines("order"), [])
    status, _, err = c.ctl("lock", "fifo", "--timeout", "300ms", "true")
    equal(status, 5, err)
    equal(len(c.tickets("fifo")), 4, "who does not wait any more has no ticket")
    waiting[1].terminate()
    equal(waiting[1].wait(), 1)
    first.stdin.close()
    equal(first.wait(), 0)
    for p in (waiting[0], waiting[2]):
        equal(p.wait(timeout=LIMIT), 0)
    equal([line.split()[0] for line in c.lines("order")], ["0", "2"])
    first.stdin = None


def test_a_signal_ends_the_command_and_gives_the_lock_back(c):
    p = c.spawn("lock", "sig", "sh", "-c", "trap 'echo term; exit 3' TERM; echo up; sleep 60 & wait")
    equal(p.stdout.readline(), "up\n")
    p.terminate()
    out, err = p.communicate(timeout=LIMIT)
    equal((p.returncode, out), (3, "term\n"), err)
    equal(c.tickets("sig"), [])
    # One that does not listen is killed after the grace.
    p = c.spawn("lock", "sig", "--grace", "300ms", "sh", "-c", "trap '' TERM; echo up; while :; do sleep 1; done")
    equal(p.stdout.readline(), "up\n")
    p.send_signal(signal.SIGINT)
    equal(p.wait(timeout=LIMIT), 128 + 9)
    equal(c.tickets("sig"), [])


def test_nothing_that_the_command_has_started_outlives_the_lock(c):
    pids = c.file("strays")
    # One in the group, and one that became a daemon, deaf to TERM.
    script = ("sleep 60 & echo $! >>%s; setsid -f sh -c 'trap \"\" TERM; echo $$ >>%s; while :; do sleep 1; done'; "
              "while [ $(wc -l <%s) -lt 2 ]; do sleep 0.01; done; exit 4" % (pids, pids, pids))
    status, _, err = c.ctl("lock", "stray", "--grace", "200ms", "sh", "-c", script)
    equal(status, 4, err)
    equal([p for p in c.lines("strays") if is_alive(int(p))], [])
    equal(c.tickets("stray"), [])


class Terminal:
    """A program with a terminal of its own, and what a person sees there."""

    def __init__(self, *command):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.execvp(command[0], command)
        self.seen = ""

    def reads(self, text):
        """Whether @text has appeared since the last call that found something."""
        with contextlib.suppress(OSError):  # the other side is closed
            while select.select([self.fd], [], [], 0)[0]:
                self.seen += os.read(self.fd, 4096).decode()
        before, found, rest = self.seen.partition(text)
        self.seen = rest if found else before
        return bool(found)

    def answer(self, question, text):
        wait_for("\"%s\" on the terminal" % question, lambda: self.reads(question))
        os.write(self.fd, text.encode())

    def status(self):
        """Its exit status; the terminal is closed then."""
        status = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        self.reads("\0")
        os.close(self.fd)
        return status


ASKS = 'printf "name%s " "?" >/dev/tty; read a </dev/tty; echo "hello $a"'


def test_a_command_under_a_lock_can_ask_on_the_terminal(c):
    t = Terminal(*c.command("lock", "tty", "sh", "-c", ASKS + "; exit 7"))
    t.answer("name?", "bob\n")
    equal(t.status(), 7)
    check("hello bob" in t.seen, t.seen)
    # Ctrl-C ends the command, and the script around failoverctl.
    t = Terminal("sh", "-c", '"$@"; echo went on', "sh", *c.command("lock", "tty", "sh", "-c", ASKS))
    t.answer("name?", "\x03")
    equal(t.status(), -signal.SIGINT)
    check("went on" not in t.seen, t.seen)
    equal(c.tickets("tty"), [])


def test_a_shell_stops_a_lock_with_its_command_and_lets_both_go_on(c):
    t = Terminal("env", "PS1=ready: ", "bash", "--norc", "--noprofile", "-i")
    t.answer("ready:", shlex.join(c.command("lock", "job", "--ttl", "20", "sh", "-c", ASKS)) + "\n")
    t.answer("name?", "\x1a")
    t.answer("Stopped", "fg\n")
    t.answer("failoverctl", "bob\n")
    t.answer("hello bob", "")
    t.answer("ready:", shlex.join(c.command("lock", "job", "--ttl", "3", "sh", "-c", ASKS)) + "\n")
    t.answer("name?", "\x1a")
    t.answer("Stopped", "")
    wait_for("the lock of who does not go on", lambda: not c.tickets("job"))
    os.write(t.fd, b"fg\n")
    t.answer("confirmed", "exit\n")
    t.status()


def start_held(c, name, *options):
    """A lock whose command stays, and does not want to go; the processes of its making."""
    note = c.file("held-" + name)
    p = c.spawn("lock", name, *options, "sh", "-c",
                "trap '' TERM; sleep 61 & echo $! >%s.new; echo $$ >>%s.new; mv %s.new %s; while :; do wait; done"
                % ((note,) * 4))
    wait_for("the command", lambda: len(c.lines("held-" + name)) == 2)
    guard = children(p.pid)[0]
    return p, guard, [int(pid) for pid in c.lines("held-" + name)]


def test_when_failoverctl_is_killed_its_command_ends(c):
    """After the grace, not only at the deadline. The next one gets the lock when the TTL has run out."""
    for name, ttl in (("endless", ENDLESS), ("kill", ("--ttl", "4"))):
        p, _, command = start_held(c, name, *ttl, *SHORT_GRACE)
        p.kill()
        wait_for("the end of the command", lambda pids=command: not any(is_alive(x) for x in pids))
    equal(c.ctl("lock", "kill", "true")[0], 0)


def test_when_failoverctl_is_stopped_its_command_ends_in_time(c):
    p, _, command = start_held(c, "stop", "--ttl", "4")
    p.send_signal(signal.SIGSTOP)
    status, _, err = c.ctl("lock", "stop", "sh", "-c", "kill -0 %d || kill -0 %d" % tuple(command))
    check(status != 0, "the old command lives while the next one has the lock")
    check("No such process" in err, "the next one did not get the lock: " + err)
    p.send_signal(signal.SIGCONT)
    status = p.wait(timeout=LIMIT)
    check(status in (1, 3, 128 + 9), "what it says when it wakes: %d" % status)


def test_when_the_guard_is_killed_or_stopped_the_command_ends(c):
    p, guard, command = start_held(c, "guard", "--ttl", "4")
    send_signal(guard, signal.SIGKILL)
    equal(p.wait(timeout=LIMIT), 128 + 9)
    equal([x for x in command if is_alive(x)], [])
    equal(c.tickets("guard"), [])
    p, guard, command = start_held(c, "guard2", "--ttl", "4")
    send_signal(guard, signal.SIGSTOP)
    p.terminate()
    p.wait(timeout=LIMIT)
    equal([x for x in command if is_alive(x)], [])
    check(not is_alive(guard), "the guard itself")


def test_a_lock_that_is_taken_away_ends_the_command(c):
    p, _, command = start_held(c, "theft", "--ttl", "4")
    c.ctl("rm", c.tickets("theft")[0]["key"])
    equal(p.wait(timeout=LIMIT), 1)
    equal([x for x in command if is_alive(x)], [])


@pytest.mark.timing
def test_without_a_majority_the_command_ends_in_time(c):
    p, _, command = start_held(c, "cut", "--ttl", "2")
    begun = now()
    for m in c.members[1:]:
        m.stop()
    try:
        wait_for("the end", lambda: not any(is_alive(x) for x in command))
        check(now() - begun < 2, "within the TTL")
        check(now() - begun > 1, "not at the first silence")
    finally:
        for m in c.members[1:]:
            m.go_on()
    equal(p.wait(timeout=LIMIT), 3)
    wait_for("a majority", c.members[0].is_current)


def test_an_election_shows_its_value(c):
    p = c.spawn("elect", "boss", "alpha", stdin=subprocess.PIPE)
    key = p.stdout.readline().strip()
    equal(p.stdout.readline(), "alpha\n")
    listener = c.spawn("elect", "-l", "boss")
    equal((listener.stdout.readline().strip(), listener.stdout.readline()), (key, "alpha\n"))
    q = c.spawn("elect", "boss", "beta", "--", "sh", "-c", "echo $FAILOVER_ELECTION $FAILOVER_VALUE; sleep 60")
    wait_for("the candidate", lambda: len(c.tickets("boss", "_elections")) == 2)
    p.stdin.close()
    equal(q.stdout.readline(), "boss beta\n")
    check(listener.stdout.readline().strip() != key, "another ticket")
    equal(listener.stdout.readline(), "beta\n")
    equal(p.wait(timeout=LIMIT), 0)
    p.stdin = None
    q.terminate()
    equal(q.wait(timeout=LIMIT), 128 + 15)
    equal(c.ctl("elect", "boss")[0], 2)
    equal(c.ctl("elect", "boss", "")[0], 2)


class Locker(threading.Thread):
    """Takes the lock again and again. Each command holds a lock of the kernel's on one file, which is
    free only when all its processes are gone: who finds it taken has found an overlap."""

    SCRIPT = ("exec 9>>%(file)s.flock; flock -n 9 || echo overlap $FAILOVER_EPOCH >>%(file)s.overlaps; "
              "%(trap)s echo $FAILOVER_EPOCH >>%(file)s.epochs; sleep %(time)s & wait $!; "
              "flock -n 9 || echo lost >>%(file)s.overlaps")  # longer than the TTL, some of them

    def __init__(self, c, file, i):
        super().__init__(daemon=True)
        self.c = c
        self.over = False
        self.process = None
        trap = "trap '' TERM;" if i % 2 else ""
        self.script = self.SCRIPT % {"file": file, "trap": trap, "time": ["0.1", "1.5", "0.2", "0.3", "2.5"][i % 5]}
        self.endpoints = ",".join("127.0.0.1:%d" % (API + (i + n) % MEMBERS) for n in range(MEMBERS))
        self.launch()
        self.start()

    def run(self):
        while not self.over:
            self.process.wait()
            self.launch()
        self.process.wait()

    def launch(self):
        if not self.over:
            self.process = subprocess.Popen(
                self.c.command("lock", "crowd", "--ttl", "1", "sh", "-c", self.script, endpoint=self.endpoints),
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def end(self):
        self.over = True
        while self.is_alive():
            send_signal(self.process.pid, signal.SIGCONT)
            send_signal(self.process.pid, signal.SIGTERM)
            self.join(0.5)


def test_at_most_one_of_many_has_the_lock_under_faults(c):
    seconds = FAULT_SECONDS
    file = c.file("crowd")
    lockers = [Locker(c, file, i) for i in range(5)]
    seed = random.randrange(1 << 32)
    rng = random.Random(seed)
    done = {}

    def fault():
        kind = rng.choice(["kill", "stop", "kill guard", "stop guard", "end", "kill daemon", "stop daemon"])
        # Most of all who has the lock: it alone has a guard.
        locker, guard = max(((x.process, (children(x.process.pid) or [0])[0]) for x in rng.sample(lockers, 4)),
                            key=lambda pair: pair[1])
        member = rng.choice(c.members)
        done[kind] = done.get(kind, 0) + 1
        if kind == "kill":
            send_signal(locker.pid, signal.SIGKILL)
        elif kind == "end":
            send_signal(locker.pid, signal.SIGTERM)
        elif kind == "stop":
            send_signal(locker.pid, signal.SIGSTOP)
            time.sleep(rng.uniform(0.2, 2.5))
            send_signal(locker.pid, signal.SIGCONT)
        elif kind == "kill guard" and guard:
            send_signal(guard, signal.SIGKILL)
            # If the next fault hit this failoverctl too, nobody would be left to end what the command has started.
            wait_for("its failoverctl to end", lambda: locker.poll() is not None)
        elif kind == "stop guard" and guard:
            send_signal(guard, signal.SIGSTOP)
            time.sleep(rng.uniform(0.1, 1))
            send_signal(guard, signal.SIGCONT)
        elif kind == "kill daemon":
            member.kill()
            time.sleep(rng.uniform(0, 0.5))
            member.start()
        elif kind == "stop daemon":
            member.stop()
            time.sleep(rng.uniform(0.2, 1.5))
            member.go_on()

    begun = now()
    while now() - begun < seconds:
        time.sleep(rng.uniform(0, 0.3))
        fault()
    n = len(c.lines("crowd.epochs"))
    wait_for("turns after the faults", lambda: len(c.lines("crowd.epochs")) > n + 3)
    for locker in lockers:
        locker.end()
    epochs = [int(line) for line in c.lines("crowd.epochs")]
    print("        seed %d, %d turns, %s" % (seed, len(epochs), done), flush=True)
    equal(c.lines("crowd.overlaps"), [], "overlaps, seed %d" % seed)
    equal(epochs, sorted(set(epochs)), "epochs grow, seed %d" % seed)
    check(len(epochs) > seconds / 2, "turns were had, seed %d" % seed)
    wait_for("a majority", c.members[0].is_current)
