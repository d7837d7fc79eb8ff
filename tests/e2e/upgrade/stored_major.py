"""The files that PostgreSQL's agents keep about users' slots and about a major upgrade.

They mean something only beside a database, which is too large for a fixture. So tests/fixtures/make.py lets a release
go through a story, and saves those files at each of its moments. The test lets today's agents go through the same
story, and at each moment puts the saved files in the place of their own."""

from pathlib import Path

from agents import USER
from expect import run, wait_for

VERSIONS = (15, 17)
FOLDER = "@FOLDER@"  # stands for that of the world
FILES = {
    "slots": ("data/pg_replslot/failoverd.ledger", "data/pg_replslot/*/failoverd"),
    "converted": ("state/upgrade",),
    "concluded": ("state/installations", "state/upgrade-slots", "state/statistics-due"),
}


def paths_at(w, moment):
    return [path for node in w.nodes for pattern in FILES[moment] for path in Path(w.dir, node.name).glob(pattern)]


def read_files(w, moment):
    return {str(path.relative_to(w.dir)): path.read_text().replace(w.dir, FOLDER) for path in paths_at(w, moment)}


def replace_files(w, moment, files):
    """As in an upgrade of failoverd: new agents find them."""
    for node in w.nodes:
        node.agent.kill()
    for path in paths_at(w, moment):
        path.unlink()
    for name, text in files.items():
        Path(w.dir, name).write_text(text.replace(FOLDER, w.dir))
        run("chown", USER + ":", str(Path(w.dir, name)))
    for node in w.nodes:
        wait_for("a status", node.start_agent().status)
    w.one.agent.hold(w.epoch)


def tag(node, name):
    """Role, name, owner, id and turn. The id is random, so a tag that is made anew has another."""
    path = Path(node.data, "pg_replslot", name, "failoverd")
    return path.read_text().split()[:5] if path.exists() else None


def drops(node):
    lines = Path(node.data, "pg_replslot/failoverd.ledger").read_text().splitlines()
    return [line.split()[:5] for line in lines if line.startswith("dropped ")]


def create(w, name):
    """On the master. It keeps no WAL, so its tags have no positions. Returns when both agents have judged all slots."""
    w.one.sql("SELECT pg_create_physical_replication_slot('%s')" % name)
    wait_for("the tags of " + name, lambda: all(tag(node, name) for node in w.nodes), poll=0.1)


def tags(w):
    return {node.name: [tag(node, name) for name in ("barman", "own")] for node in w.nodes}


def old_paths(w, node):
    number = next(w.requests)
    node.agent.send({"type": "upgrade", "request": {"id": number, "action": "measure"}})
    answer = wait_for("the old files", lambda: [m["answer"] for m in node.agent.all("upgrade")
                                                if m["answer"]["id"] == number and m["answer"]["done"]])[0]
    return [path.replace(w.dir, FOLDER) for path in answer["paths"]]


def story(w, visit):
    """Calls visit(MOMENT) for each key of FILES. Returns what the agents have made of the files."""
    one, _, two, _ = w.pair()
    two.sql("SELECT pg_create_physical_replication_slot('own')")
    for name in "barman", "gone":
        create(w, name)
    one.sql("SELECT pg_drop_replication_slot('gone')")
    wait_for("the drop", lambda: drops(one) and drops(two) and not tag(two, "gone") and tag(two, "own"), poll=0.1)
    visit("slots")
    create(w, "later")
    found = {"tags": tags(w), "drops": [drops(node) for node in w.nodes]}

    w.stop()
    w.phase("settle")
    w.phase("convert")
    w.link()
    visit("converted")
    for node in w.nodes:
        w.conclude_on(node, committed=True)
    visit("concluded")
    one.agent.run("restart", w.epoch)
    two.agent.run("rejoin", w.epoch, primary=one.member())
    one.agent.wait_logged("all tables have statistics")
    create(w, "last")
    return {**found, "tags after the upgrade": tags(w), "old files": [old_paths(w, node) for node in w.nodes],
            "versions": [int(node.sql("SHOW server_version_num")) // 10000 for node in w.nodes]}
