#!/usr/bin/env python3
"""What earlier programs have stored opens, with all that was in it. Needs root.

    stored.py [--build DIR] [COMMIT...]

For each folder of tests/fixtures three members go on with its data, and answer as the programs did
that wrote it. The table of formats in docs/contributing.md is compared with those files, and with
what is written today. tests/fixtures/make.py makes such a folder."""

import argparse
import json
import os
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import traceback

from expect import Failure, check, equal, now, run, wait_for
from lab import SERVICE, Lab

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../.."))
FIXTURES = os.path.join(ROOT, "tests/fixtures")
DOOR = "10.77.0.101"  # the address of the service without a database
FORMATS = ("log", "snapshot", "store commands", "member list", "member protocol")

QUESTIONS = [
    "/v2/keys/?recursive=true&sorted=true&quorum=true",
    "/v2/keys/_hidden?recursive=true&sorted=true",
    "/v2/keys/_locks?recursive=true&sorted=true",
    "/v2/keys/_failoverd?recursive=true&sorted=true",
    "/v2/members",
    "/v1/services/orders/history",
    "/v1/services/orders/result",
    "/v1/services/front/history",
]


class StoredLab(Lab):
    """Machines with two services, of which one is only an address."""

    def configuration(self, node):
        return super().configuration(node) + """service "front" {
  vip { address = "%s"  interface = "eth0" }
}
""" % DOOR

    def unpack(self, fixture):
        """Each machine gets the data directory that it had when all of them lost their power."""
        for node in self.nodes.values():
            packed = os.path.join(fixture, node.name + ".tar.xz")
            run("tar", "-C", os.path.join(node.dir, "lib"), "-xJf", packed)


def ask(node, path, *options):
    """The answer of a member to a request, as an object."""
    url = "http://%s:4001%s" % (node.address, path)
    return json.loads(run(*node.inside("curl", "-sS", "--max-time", "10", *options, url)))


def takes_part(node):
    try:
        return ask(node, "/v1/status")["raft"]["current"]
    except Failure:  # nobody listens yet
        return False


def events(node):
    """The changes of keys that the store remembers, from /first to /last."""
    first = ask(node, "/v2/keys/first")["node"]["modifiedIndex"]
    url = "http://%s:4001/v2/keys/?wait=true&stream=true&recursive=true&waitIndex=%d"
    command = node.inside("curl", "-sSN", "--max-time", "30", url % (node.address, first))
    found = []
    with subprocess.Popen(command, stdout=subprocess.PIPE) as stream:
        for line in stream.stdout:
            found.append(json.loads(line))
            if found[-1]["node"]["key"] == "/last":
                stream.terminate()
                return found
    raise Failure("%s has no event of /last" % node.name)


def without_seconds(answer):
    """A TTL begins anew when the members start: the hours that are left are as before."""
    if isinstance(answer, list):
        return [without_seconds(a) for a in answer]
    if not isinstance(answer, dict):
        return answer
    if "ttl" in answer:
        answer = {**answer, "ttl": "%d h" % round(answer["ttl"] / 3600), "expiration": ""}
    return {key: without_seconds(value) for key, value in answer.items()}


def without_backups(answer):
    """The backups of this test are orders, whose records come into the history at their own pace."""
    def is_backup(item):
        is_only_hidden = item.get("key") == "/_failoverd/events" and "nodes" not in item
        return is_only_hidden or "POST /v1/backup" in item.get("text", "")

    if "nodes" in answer.get("node", {}):
        answer["node"]["nodes"] = [node for node in answer["node"]["nodes"] if not is_backup(node)]
    if all(map(is_backup, answer.get("events", []))):
        answer.pop("events", None)
    return answer


def answers(lab):
    """What each member says of all that it has stored."""
    found = {}
    for node in lab.nodes.values():
        wait_for("%s to take part" % node.name, lambda n=node: takes_part(n), 30, 0.1)
        found[node.name] = {path: without_seconds(without_backups(ask(node, path))) for path in QUESTIONS}
        found[node.name]["events"] = without_seconds(events(node))
    for node in lab.databases():
        equal(found[node.name], found["witness"], "answers of %s and of the witness" % node.name)
    return found["witness"]


# Formats.


def entries(path):
    """(type, payload) of the entries in one segment, up to what an earlier use of it has left."""
    with open(path, "rb") as file:
        data = file.read()
    at, last = 4096, None
    while at + 40 <= len(data):
        size, kind, entry_type, _, sequence = struct.unpack_from("<IBBHQ", data, at)
        if kind == 0 or last is not None and sequence != last + 1:
            return
        if kind == 1 and size:
            yield entry_type, data[at + 40:at + 40 + size]
        at, last = at + 40 + (size + 7 & ~7), sequence


def version_of_file(path):
    with open(path, "rb") as file:
        return struct.unpack("<8xI", file.read(12))[0]


def formats_of(folder):
    """{format: versions} in the files of a log."""
    found = {name: set() for name in FORMATS[:4]}
    for name in os.listdir(folder):
        path = os.path.join(folder, name)
        if name.startswith("snap-"):
            found["snapshot"].add(version_of_file(path))
        if re.fullmatch(r"wal-\d+", name):
            found["log"].add(version_of_file(path))
            for entry_type, payload in entries(path):
                if entry_type == 1:
                    found["store commands"].add(payload[0])
                elif entry_type == 2:  # behind the two lists that Raft reads, a length before each
                    learners_at = 1 + payload[0]
                    found["member list"].add(payload[learners_at + 1 + payload[learners_at]])
    return found


LISTEN = """
import socket, struct, sys
with socket.create_server((sys.argv[1], 7001)) as server:
    server.settimeout(10)
    with server.accept()[0] as member:
        print(struct.unpack("<16xI", member.recv(20, socket.MSG_WAITALL))[0])
"""


def protocol_of_members(node):
    """What a member says first to @node, in whose place we are."""
    node.crash()
    return int(run(*node.inside(sys.executable, "-c", LISTEN, node.address)))


def documented():
    """{who writes it: {format: version}} by docs/contributing.md; the last one is "today"."""
    with open(os.path.join(ROOT, "docs/contributing.md"), encoding="utf-8") as file:
        rows = re.findall(r"^\| `?([0-9a-f]{7}|today)`? \|((?: \d+ \|){5})$", file.read(), re.M)
    return {writer: dict(zip(FORMATS, map(int, versions.replace("|", " ").split())))
            for writer, versions in rows}


def check_formats(node, writer):
    wanted = documented()[writer]
    for name, versions in formats_of(os.path.join(node.dir, "lib/raft")).items():
        equal(versions, {wanted[name]}, "versions of the %s in the files of %s" % (name, node.name))


# Tests.


def what_is_written_today_is_documented(build):
    with StoredLab(build=build) as lab:
        lab.start()
        lab.db1.ctl("set", "/key", "value")
        lab.db1.ctl("backup", os.path.join(lab.dir, "backup"))
        check_formats(lab.db1, "today")
        equal(protocol_of_members(lab.db2), documented()["today"]["member protocol"],
              "version of the member protocol")


def agent_knows_its_epochs(build, fixture):
    """It refuses to hold a database for an older epoch than the highest that it has stored."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.chown(folder, "postgres")
        shutil.copy(os.path.join(build, "failoverd-postgres"), folder)  # its user may enter it
        run("tar", "-C", folder, "-xJf", os.path.join(fixture, "db1.tar.xz"), "./agents")
        state = os.path.join(folder, "agents", SERVICE)
        with open(os.path.join(state, "epoch"), encoding="ascii") as file:
            epoch = int(file.read())
        config = {"data_dir": os.path.join(folder, "data"), "socket_dir": folder}
        lines = [{"type": "hello", "protocol": 1, "service": SERVICE, "node": "db1",
                  "state_dir": state, "config": config, "members": []},
                 {"type": "hold", "epoch": epoch - 1, "demote_at": 1 << 60, "close_by": 1 << 60}]
        said = run(os.path.join(folder, "failoverd-postgres"), user="postgres", group="postgres",
                   extra_groups=[], cwd="/", input="".join(json.dumps(x) + "\n" for x in lines))
        acks = [line for line in map(json.loads, said.splitlines()) if line["type"] == "ack"]
        equal([(ack["ok"], ack["epoch"]) for ack in acks], [(False, epoch)], "answers to the hold")


def what_was_stored_opens(build, commit):
    """Twice: the second time with what today's programs have added to it."""
    fixture = os.path.join(FIXTURES, commit)
    with open(os.path.join(fixture, "answers.json"), encoding="utf-8") as file:
        recorded = json.load(file)

    def check_answers(lab):
        found = answers(lab)
        equal(set(found), set(recorded), "questions")
        for question, answer in recorded.items():
            equal(found[question], answer, question)

    agent_knows_its_epochs(build, fixture)
    with StoredLab(build=build) as lab:
        lab.unpack(fixture)
        for node in lab.nodes.values():
            check_formats(node, commit)
        lab.start()
        check_answers(lab)
        added = json.loads(lab.db2.ctl("-o", "json", "set", "/_new/key", "value"))["node"]
        check(added["modifiedIndex"] > recorded["events"][-1]["node"]["modifiedIndex"], added)
        for node in lab.nodes.values():
            node.ctl("backup", os.path.join(node.dir, "backup"))
            node.die()
        for node in lab.nodes.values():
            node.boot()
        check_answers(lab)
        equal(ask(lab.db1, "/v2/keys/_new/key")["node"], added, "what was added")


def pass_or_tell(name, test, *arguments):
    began = now()
    try:
        test(*arguments)
    except Exception:  # a failure of one test is told, and the next one runs
        print("FAIL %s" % name)
        traceback.print_exc(file=sys.stdout)
        return False
    print("ok   %-60s %5.1f s" % (name, now() - began), flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("commits", nargs="*")
    options = parser.parse_args()
    results = [pass_or_tell("what_is_written_today_is_documented",
                            what_is_written_today_is_documented, options.build)]
    for commit in options.commits or [w for w in documented() if w != "today"]:
        results.append(pass_or_tell("what_%s_stored_opens" % commit, what_was_stored_opens,
                                    options.build, commit))
    print("%d passed, %d failed" % (results.count(True), results.count(False)))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
