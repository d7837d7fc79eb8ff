"""failoverctl as a client of the store: every verb, watches, which member it asks, and what it never asks twice."""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import threading
import time
import types

import pytest

from cli.trio import API, MEMBERS, cluster
from expect import LIMIT, check, equal, now, wait_for
from harness.labs import shared_lab
from tlslab import Authority


@shared_lab
def c(build):
    with cluster(build, "cloud") as started:
        yield started


# Keys.

def test_values_are_set_made_updated_and_removed(c):
    equal(c.ctl("set", "k/a", "two words & more"), (0, "two words & more\n", ""))
    equal(c.ctl("get", "/k/a"), (0, "two words & more\n", ""))
    equal(c.ctl("mk", "k/a", "x")[:2], (1, ""), "there is one")
    equal(c.ctl("mk", "k/b", "1"), (0, "1\n", ""))
    equal(c.ctl("update", "k/b", "2"), (0, "2\n", ""))
    equal(c.ctl("update", "k/none", "2")[0], 1)
    status, out, err = c.ctl("get", "k/none")
    equal((status, out), (1, ""))
    check("100: Key not found (/k/none) [" in err, err)
    equal(c.ctl("rm", "k/b"), (0, "PrevNode.Value: 2\n", ""))
    equal(c.ctl("rm", "k/b")[0], 1)
    equal(c.ctl("set", "k/minus", "-5")[0], 2)
    equal(c.ctl("set", "k/minus", "--", "-5"), (0, "-5\n", ""))


def test_values_come_from_standard_input(c):
    for verb in ("set", "update"):
        equal(c.ctl(verb, "in/a", text="line one\nline two\n")[:2], (0, "line one\nline two\n\n"), verb)
    equal(c.ctl("mk", "in/b", text="x")[:2], (0, "x\n"))
    equal(c.ctl("set", "in/a", text="")[0], 2, "no value at all")
    every = "".join(chr(i) for i in range(1, 128)) + "\0äöü€"
    equal(c.ctl("set", "in/every", text=every)[0], 0)
    equal(c.ctl("get", "in/every", binary=True)[1], every.encode() + b"\n")
    big = b"0123456789" * 90000
    equal(c.ctl("set", "in/big", text=big, binary=True)[0], 0)
    equal(c.ctl("get", "in/big", binary=True)[1], big + b"\n")
    equal(c.ctl("set", "in/big", text=b"x" * 1000001, binary=True)[0], 2)
    c.ctl("rm", "in", "-r")


def test_comparisons_decide_who_writes(c):
    index = c.json("set", "cas", "1")[1]["node"]["modifiedIndex"]
    equal(c.ctl("set", "cas", "2", "--swap-with-value", "9")[0], 1)
    equal(c.ctl("set", "cas", "2", "--swap-with-index", str(index + 1))[0], 1)
    equal(c.ctl("set", "cas", "2", "--swap-with-value", "1", "--swap-with-index", str(index)),
          (0, "2\n", ""))
    equal(c.ctl("rm", "cas", "--with-value", "1")[0], 1)
    equal(c.ctl("rm", "cas", "--with-index", "1")[0], 1)
    equal(c.ctl("rm", "cas", "--with-value", "2"), (0, "PrevNode.Value: 2\n", ""))
    equal(c.ctl("set", "cas", "2", "--swap-with-value", "1")[0], 1, "a swap makes nothing")
    equal(c.ctl("set", "cas", "2", "--swap-with-index", "-1")[0], 2)


def test_directories_are_made_listed_and_removed(c):
    equal(c.ctl("mkdir", "d"), (0, "", ""))
    equal(c.ctl("mkdir", "d")[0], 1)
    equal(c.ctl("setdir", "d/sub"), (0, "", ""))
    for name in ("b", "a", "sub/x", "_hidden"):
        c.ctl("set", "d/" + name, name)
    equal(c.ctl("ls", "d")[1], "/d/a\n/d/b\n/d/sub\n")
    equal(c.ctl("ls", "-p", "--sort", "d")[1], "/d/a\n/d/b\n/d/sub/\n")
    equal(c.ctl("ls", "d", "-r", "-p")[1], "/d/a\n/d/b\n/d/sub/\n/d/sub/x\n")
    equal(c.ctl("ls", "d/a")[1], "/d/a\n")
    check("/d\n" in c.ctl("ls")[1], "the root")
    status, out, err = c.ctl("get", "d")
    equal((status, out), (1, ""))
    check("is a directory" in err, err)
    equal(c.ctl("rm", "d")[0], 1)
    equal(c.ctl("rmdir", "d")[0], 1, "not empty")
    equal(c.ctl("setdir", "d/a"), (0, "", ""), "in place of a key")
    equal(c.ctl("rmdir", "d/a"), (0, "", ""))
    equal(c.ctl("mkdir", "d/e")[0], 0)
    equal(c.ctl("rm", "--dir", "d/e"), (0, "", ""))
    equal(c.ctl("updatedir", "d", "--ttl", "100")[0], 0)
    check(0 < c.json("get", "d")[1]["node"]["ttl"] <= 100, "the TTL of the directory")
    equal(c.ctl("updatedir", "d")[0], 0)
    check("ttl" not in c.json("get", "d")[1]["node"], "no TTL any more")
    equal(c.ctl("updatedir", "nowhere")[0], 1)
    equal(c.ctl("rm", "d", "--recursive"), (0, "", ""))


def test_in_order_keys_are_numbered(c):
    first = c.json("mk", "queue", "1", "--in-order")[1]["node"]
    equal(first["key"], "/queue/%020d" % first["createdIndex"])
    equal(c.ctl("mk", "--in-order", "queue", "2")[1], "2\n")
    equal([n["value"] for n in c.json("ls", "queue")[1]["node"]["nodes"]], ["1", "2"])


def test_a_ttl_ends_a_key(c):
    for verb, name, option, seconds in ("set", "t", "2", 2), ("mk", "t2", "50s", 50):
        begun = now()
        left = c.json(verb, name, "1", "--ttl", option)[1]["node"].get("ttl", 0)  # rounded up
        check(seconds - (now() - begun) <= left <= seconds, "%d s are left of %d" % (left, seconds))
    equal(c.json("update", "t2", "1")[1]["node"].get("ttl"), None)
    equal(c.ctl("set", "t3", "1", "--ttl", "1500ms")[0], 2)
    wait_for("the end of the key", lambda: c.ctl("get", "t")[0] == 1, poll=0.1)


def test_the_extended_form_shows_indices(c):
    index = c.json("set", "ext", "1")[1]["node"]["createdIndex"]
    status, out, _ = c.ctl("-o", "extended", "get", "ext")
    equal(status, 0)
    check(out.startswith("Key: /ext\nCreated-Index: %d\nModified-Index: %d\nTTL: 0\nIndex: " %
                         (index, index)) and out.endswith("\n\n1\n"), out)
    status, body = c.json("rm", "ext")
    equal((status, body["action"], body["prevNode"]["value"]), (0, "delete", "1"))
    status, body = c.json("get", "ext")
    equal((status, body["errorCode"]), (1, 100))


@pytest.mark.needs("etcd-client")
def test_what_is_printed_is_what_etcdctl_prints(c):
    cases = ["set e/a 1", "get e/a", "update e/a 2", "mk e/b x", "mkdir e/d", "setdir e/s", "updatedir e/s --ttl 90",
             "ls e --sort", "ls --sort -p e", "ls --sort -r e", "ls e/a", "-o extended get e/b", "rm e/b", "rmdir e/d",
             "set --swap-with-value 2 e/a 3", "rm --with-value 3 e/a", "rm -r e", "mk -- e/c -5",
             "watch --after-index INDEX e/c", "watch -r --after-index INDEX e"]
    found = {}
    for program in ("failoverctl", "etcdctl"):
        index = c.json("set", "e/z", "0")[1]["node"]["modifiedIndex"]
        lines = []
        for case in cases:
            words = case.replace("INDEX", str(index)).split()
            if program == "failoverctl":
                out = c.ctl(*words)[1]
            else:
                if "--after-index" in words or "--ttl" in words:  # its options stand before the arguments
                    at = words.index("--ttl") if "--ttl" in words else 0
                    words = words if not at else [words[0], *words[at:], *words[1:at]]
                done = subprocess.run(
                    ["etcdctl", "--no-sync", "--endpoints", "http://127.0.0.1:%d" % API, *words], timeout=LIMIT,
                    capture_output=True, text=True, env={**os.environ, "ETCDCTL_API": "2"}, stdin=subprocess.DEVNULL)
                out = done.stdout
            # Indices differ from run to run.
            lines.append((case, "\n".join(line.rstrip("0123456789") if "Index: " in line else line
                                          for line in out.split("\n"))))
        found[program] = lines
        c.ctl("rm", "-r", "e")
    for ours, theirs in zip(found["failoverctl"], found["etcdctl"]):
        if not ours[0].startswith("rm --with-value"):  # etcdctl prints an empty line there
            equal(ours, theirs)


def test_members_are_listed(c):
    status, out, _ = c.ctl("member", "list")
    equal((status, len(out.split("\n"))), (0, MEMBERS + 1), out)
    equal(out.count("isLeader=true"), 1, out)
    check("name=m1 peerURLs=http://10.89.0.2:7002 clientURLs=http://10.89.0.2:4002" in out, out)
    status, body = c.json("member", "list")
    equal((status, len(body["members"])), (0, MEMBERS))
    equal(c.ctl("member", "remove", "nobody")[0], 1)
    equal(c.ctl("member")[0], 2)
    equal(c.ctl("member", "burn")[0], 2)
    equal(c.ctl("member", "add", "m4")[0], 2)
    status, _, err = c.ctl("member", "add", "m4", "10.89.0.2:7002")
    check(status != 0 and "another member has that address" in err, err)


def test_a_ttl_outlives_a_restart_of_all(c):
    """It goes on where it was. If it began again, the key would outlive a later one with a slightly shorter TTL."""
    ttl = 40
    begun = now()
    index = c.json("set", "ttl/aged", "1", "--ttl", str(ttl))[1]["node"]["modifiedIndex"]

    def is_noted(m):
        with contextlib.suppress(OSError, ValueError, LookupError):
            return json.loads(pathlib.Path(m.dir, "run/received").read_text())["received"]["receipts"][-2] > index
        return False

    c.ctl("set", "younger", "1")
    for m in c.members:
        wait_for("its note", lambda m=m: is_noted(m))
    wait_for("the key to age", lambda: now() - begun > 8)
    for m in c.members:
        m.kill()
    for m in c.members:
        m.start()
    for m in c.members:
        wait_for("the members", m.is_current)
    equal(c.ctl("get", "ttl/aged")[0], 0)
    later = c.json("set", "ttl/later", "1", "--ttl", str(ttl - 3))[1]["node"]["modifiedIndex"]
    event = c.json("watch", "-r", "ttl", "--after-index", str(later))[1]
    equal((event["action"], event["node"]["key"]), ("expire", "/ttl/aged"))
    check(now() - begun > ttl - 0.5, "it ended after %.1f s" % (now() - begun))


# Watching.

def test_a_watch_prints_the_next_change(c):
    index = c.json("set", "w/a", "0")[1]["node"]["modifiedIndex"]
    p = c.spawn("watch", "w/a")
    wait_for("a watcher", lambda: c.watchers() == 1)
    c.ctl("set", "w/b", "other")
    c.ctl("set", "w/a", "1")
    equal((p.communicate(timeout=LIMIT)[0], p.returncode), ("1\n", 0))
    equal(c.ctl("watch", "w/a", "--after-index", str(index)), (0, "1\n", ""))
    equal(c.ctl("watch", "w", "-r", "--after-index", str(index))[1], "[set] /w/b\nother\n")
    status, out, err = c.ctl("watch", "w/a", "--timeout", "300ms")
    equal((status, out), (5, ""), err)
    index = c.json("set", "w/c", "1", "--ttl", "1")[1]["node"]["modifiedIndex"]
    equal(c.ctl("watch", "w/c", "--after-index", str(index))[1], "PrevNode.Value: 1\n", "it expires")


def test_a_watch_goes_on_at_another_member_without_a_gap(c):
    c.ctl("set", "gap", "start")
    p = c.spawn("watch", "-f", "gap", "-o", "json")
    seen = []
    reader = threading.Thread(target=lambda: seen.extend(json.loads(line) for line in p.stdout))
    reader.start()
    wait_for("a watcher", lambda: c.watchers() == 1)
    others = "127.0.0.1:4002,127.0.0.1:4003"
    try:
        for i in range(20):
            # While a new leader is elected it may not be known whether it was done; then once more.
            wait_for("a leader", lambda n=i: c.ctl("set", "gap", str(n), endpoint=others)[0] == 0)
            if i == 5:
                c.members[0].kill()
            if i == 12:
                c.members[0].start()
        wait_for("the last one", lambda: seen and seen[-1]["node"]["value"] == "19")
    finally:
        p.terminate()
        reader.join()
        if c.members[0].process.poll() is not None:
            c.members[0].start()
    indices = [e["node"]["modifiedIndex"] for e in seen]
    equal(indices, sorted(set(indices)), "each once, in order")
    equal(list(dict.fromkeys(e["node"]["value"] for e in seen)), [str(i) for i in range(20)], "without a gap")
    check(all(e["prevNode"]["modifiedIndex"] == n for n, e in zip(indices, seen[1:])), "not one is missing")
    wait_for("the member", c.members[0].is_current)


def write_elsewhere(c, n):
    """@n changes of another key at the first member; returns the index of the last."""
    connection = http.client.HTTPConnection("127.0.0.1", API, timeout=LIMIT)
    for i in range(n):
        connection.request("PUT", "/v2/keys/elsewhere?value=%d" % i)
        answer = json.loads(connection.getresponse().read())
    connection.close()
    return answer["node"]["modifiedIndex"]


def wait_for_progress(index):
    """Until the streams of the first member were told that nothing is missing up to @index."""
    connection = http.client.HTTPConnection("127.0.0.1", API, timeout=LIMIT)
    connection.request("GET", "/v2/keys/nobody?wait=true&stream=true&progress=true")
    answer = connection.getresponse()
    while json.loads(answer.readline())["index"] < index:
        pass
    connection.close()


def test_a_watch_of_a_quiet_key_outlives_the_history_and_its_member(c):
    c.ctl("set", "quiet/flag", "0")
    watch = c.spawn("watch", "-f", "quiet/flag")
    out = c.file("quiet")
    runner = c.spawn("exec-watch", "-r", "quiet", "--", "sh", "-c", 'echo "$ETCD_WATCH_VALUE" >>' + out)
    wait_for("both watchers", lambda: c.watchers() == 2)
    c.ctl("set", "quiet/flag", "1")
    wait_for("the first change", lambda: c.lines("quiet") == ["1"])
    wait_for_progress(write_elsewhere(c, 1100))
    c.members[0].kill()
    try:
        wait_for("a change", lambda: c.ctl("set", "quiet/flag", "2", endpoint="127.0.0.1:4002,127.0.0.1:4003")[0] == 0)
        wait_for("the second change", lambda: c.lines("quiet") == ["1", "2"])
    finally:
        c.members[0].start()
        wait_for("the member", c.members[0].is_current)
        for p in (watch, runner):
            p.terminate()
    equal((watch.communicate(timeout=LIMIT)[0], runner.wait()), ("1\n2\n", -signal.SIGTERM))


def test_exec_watch_runs_a_command_for_each_change(c):
    index = c.json("set", "x/a", "0")[1]["node"]["modifiedIndex"]
    out = c.file("exec")
    p = c.spawn("exec-watch", "-r", "x", "--after-index", str(index), "--", "sh", "-c",
                'echo "$ETCD_WATCH_ACTION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE -f" >>' + out)
    for value in "123":
        c.ctl("set", "x/a", value)
    c.ctl("rm", "x/a")
    wait_for("all", lambda: len(c.lines("exec")) == 4)
    equal(c.lines("exec"), ["set /x/a 1 -f", "set /x/a 2 -f", "set /x/a 3 -f", "delete /x/a  -f"])
    p.terminate()
    p.wait()
    equal(c.ctl("exec-watch", "x")[0], 2)


# Whom it asks.

class Swallower:
    """A server that reads a whole request and hangs up, or says nothing."""

    def __init__(self, hang=False):
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.hang = hang
        self.requests = 0
        self.kept = []
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self.socket.accept()
                connection.recv(65536)
                self.requests += 1
                if self.hang:
                    self.kept.append(connection)
                else:
                    connection.close()

    def address(self):
        return "127.0.0.1:%d" % self.socket.getsockname()[1]

    def close(self):
        self.socket.close()
        for connection in self.kept:
            connection.close()


def test_what_may_have_been_done_is_not_asked_of_another(c):
    good = "127.0.0.1:%d" % API
    c.ctl("set", "once", "before")
    with contextlib.closing(Swallower()) as s:
        list_ = s.address() + "," + good
        status, out, err = c.ctl("set", "once", "after", endpoint=list_)
        equal((status, out, s.requests), (3, "", 1), err)
        check("may still have been made" in err, err)
        equal(c.ctl("get", "once")[1], "before\n")
        equal(c.ctl("rm", "once", endpoint=list_)[0], 3)
        equal(c.ctl("mk", "once2", "x", endpoint=list_)[0], 3)
        equal(c.ctl("mk", "--in-order", "once3", "x", endpoint=list_)[0], 3)
        equal(c.ctl("get", "once", endpoint=list_), (0, "before\n", ""), "a read may be repeated")
        equal(c.ctl("get", "once3")[0], 1)
    # Nothing listens there: nothing can have been done.
    equal(c.ctl("set", "once", "after", endpoint="127.0.0.1:1," + good), (0, "after\n", ""))
    equal(c.ctl("set", "once", "x", endpoint="127.0.0.1:1")[0], 3)
    with contextlib.closing(Swallower(hang=True)) as s:
        patient = c.spawn("set", "once", "x", "--timeout", "10min", endpoint=s.address())
        wait_for("the request of the patient one", lambda: s.requests == 1)
        status, _, err = c.ctl("set", "once", "x", "--timeout", "500ms", endpoint=s.address())
        equal(status, 3, err)
        equal(patient.poll(), None, "--timeout decides who gives up first")
        equal(c.ctl("watch", "once", "--timeout", "500ms", endpoint=s.address())[0], 5)
    equal(c.ctl("get", "once", endpoint="http://%s/" % good)[1], "after\n")


@pytest.mark.parametrize("command", ["resume", "switchover", "restart"])
def test_order_is_not_sent_after_its_timeout(c, command):
    with contextlib.closing(Swallower(hang=True)) as s:
        status, _, err = c.ctl(command, "orders", "--timeout", "500ms", endpoint=s.address())
        equal(status, 3, err)
        check(s.requests <= 1 and "may still have been made" not in err, err)


def test_silent_member_leaves_time_for_the_next(c):
    c.ctl("set", "second", "opinion")
    with contextlib.closing(Swallower(hang=True)) as s:
        endpoints = "%s,127.0.0.1:%d" % (s.address(), API)
        equal(c.ctl("get", "second", "--timeout", "8s", endpoint=endpoints), (0, "opinion\n", ""))


def test_handshake_that_makes_progress_is_awaited(c, tmp_path):
    """Its parts take 2 s in all, and the member is never silent for more than a quarter of a second."""
    ca = Authority(types.SimpleNamespace(dir=tmp_path), "ca")
    identity = ca.issue("far")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(identity + ".crt", identity + ".key")
    heard, said = ssl.MemoryBIO(), ssl.MemoryBIO()
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(LIMIT)
        c.spawn("--cacert", ca.certificate, "get", "k",
                endpoint="127.0.0.1:%d,127.0.0.1:%d" % (server.getsockname()[1], API))
        with server.accept()[0] as connection:
            tls = context.wrap_bio(heard, said, server_side=True)
            heard.write(connection.recv(65536))
            with pytest.raises(ssl.SSLWantReadError):
                tls.do_handshake()
            part = said.pending // 8 + 1
            while said.pending:
                time.sleep(0.25)
                connection.sendall(said.read(part))
            heard.write(connection.recv(65536))
            tls.do_handshake()


def test_watch_does_not_give_up_before_its_timeout(c):
    """libcurl rounds the elapsed time up when it spans two seconds of the clock. An endless header keeps it awake."""
    for _ in range(3):
        with socket.create_server(("127.0.0.1", 0)) as server:
            server.settimeout(LIMIT)
            watch = c.spawn("watch", "once", "--timeout", "990ms", endpoint="127.0.0.1:%d" % server.getsockname()[1])
            with server.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                connection.sendall(b"HTTP/1.1 200 OK\r\nX-Endless: ")
                deadline = now() + LIMIT
                while now() < deadline:
                    connection.sendall(b"x")
                    time.sleep(0.0001)
            equal(watch.wait(LIMIT), 5)


def test_without_a_majority_it_is_unknown_and_local_reads_go_on(c):
    c.ctl("set", "lonely", "1")
    wait_for("the value here", lambda: c.ctl("get", "--local", "lonely")[0] == 0)
    for m in c.members[1:]:
        m.kill()
    try:
        equal(c.ctl("get", "--local", "lonely")[:2], (0, "1\n"))
        equal(c.ctl("get", "lonely")[0], 3)
        equal(c.ctl("set", "lonely", "2")[0], 3)
        status, _, err = c.ctl("lock", "lonely", "--timeout", "1s", "true")
        equal(status, 5, err)
    finally:
        for m in c.members[1:]:
            m.start()
    for m in c.members:
        wait_for("the members", m.is_current)
