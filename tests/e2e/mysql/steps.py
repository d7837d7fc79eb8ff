"""What several tests of the agent do to the nodes of servers.py, and ask of them."""

import json
import os
import re
import signal
import subprocess
import uuid
from pathlib import Path

from agents import STEP_SECONDS, ask
from expect import wait_for
from mysql.servers import POLL

WRITE = "INSERT INTO test.t SELECT coalesce(max(id), 0) + 1 FROM test.t"


def insert(node, *numbers):
    node.sql("INSERT INTO test.t VALUES %s" % ", ".join("(%d)" % n for n in numbers))


def numbers_in(node):
    return [int(n) for n in node.sql("SELECT id FROM test.t ORDER BY id").split()]


def order(agent, sync):
    agent.send({"type": "sync", "sync": sync})
    wait_for("the answer", lambda: agent.status().get("sync", {}).get("id") == sync["id"])


def record_statements(node, log=None):
    """Returns a function that lists what this run of the server has been told since. By default, that leaves out mere
    questions."""
    def statements(pattern="(?!SELECT|SHOW).*"):
        return re.findall(r"\d Query\t(%s)" % pattern, log.read_text(encoding="utf-8", errors="replace"))

    log = log or Path(node.world.dir, node.name + ".statements")
    node.sql("SET GLOBAL general_log_file = '%s', GLOBAL general_log = ON" % log)
    return statements


def add_history(master):
    """300 UUIDs with higher numbers than the members' own, which a partial set therefore leaves out."""
    master.sql("".join("SET gtid_next = '%s:1000'; BEGIN; COMMIT;" % uuid.UUID(int=n << 118) for n in range(1, 301)))


def keep_writing(node):
    """Returns the number of the connection that does."""
    node.sql("DELIMITER //\nCREATE PROCEDURE test.writer() LOOP %s; DO sleep(0.05); END LOOP" % WRITE, user="root")
    node.client("CALL test.writer()")
    return wait_for("the writer", lambda: node.sql(
        "SELECT id FROM information_schema.processlist WHERE user = 'root'"), poll=POLL)


def kill(node):
    node.agent.kill()
    os.kill(node.server(), signal.SIGKILL)


def fail_over(one, a1, two, a2, *lost, epoch=2):
    """@two becomes the master under @epoch, without the numbers that @one has written last."""
    if lost:
        a2.run("freeze", epoch - 1)
        insert(one, *lost)
    else:
        one.world.caught_up(one, two)
    os.kill(one.server(), signal.SIGKILL)
    a1.let_go()
    a1.wait_status(state="crashed")
    a2.hold(epoch)
    a2.run("promote", epoch)
    insert(two, 100)


def evidence_of(node):
    folder = os.path.join(node.state, "evidence")
    return sorted(os.path.join(folder, name) for name in os.listdir(folder)) if os.path.isdir(folder) else []


def hold_log_reader(node, option):
    """For the node's next agent, mariadb-binlog with @option creates the returned file, and waits while it is empty."""
    folder, gate = Path(node.world.dir, "bin"), Path(node.world.dir, "gate")
    folder.mkdir()
    for program in *Path("/usr/bin").glob("mariadb*"), Path("/usr/bin/mbstream"), Path("/usr/sbin/mariadbd"):
        (folder / program.name).symlink_to(program)
    reader = folder / "mariadb-binlog"
    reader.unlink()
    reader.write_text('#!/bin/sh\ncase "$*" in *{0}*) while touch {1} && [ ! -s {1} ]; do sleep 0.05; done; esac\n'
                      'exec /usr/bin/mariadb-binlog "$@"\n'.format(option, gate), encoding="ascii")
    reader.chmod(0o755)
    node.bin = str(folder)
    return gate


def wait_reason(agent, words, healthy):
    wait_for("the reason: " + words,
             lambda: words in agent.status().get("reason", "") and agent.status()["healthy"] == healthy)


def warnings(node):
    return " ".join(line["text"] for line in ask(node, "preflight") if line["verdict"] == "warn")


def hardened(node):
    """A server that nobody has given to us: only root may do anything there."""
    w = node.world
    install = [w.server_program, "--defaults-file=" + node.options, "--initialize-insecure", "--datadir=" + node.data,
               "--autocommit=ON", "--completion-type=NO_CHAIN"]
    if not w.is_mysql:
        install = ["mariadb-install-db", "--defaults-file=" + node.options, "--datadir=" + node.data,
                   "--auth-root-socket-user=root", "--skip-test-db"]
    subprocess.run(node.inside(*install), check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    alone = ["--loose-rpl-semi-sync-%s-enabled=OFF" % side for side in ("master", "source")]
    server = subprocess.Popen(node.inside(w.server_program, "--defaults-file=" + node.options, "--datadir=" + node.data,
                                          "--socket=" + node.socket, "--port=%d" % node.port, *alone),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, cwd="/")
    wait_for("the server", lambda: node.sql("SELECT 1", ok=False, user="root"), STEP_SECONDS, POLL)
    if w.is_mysql:
        node.sql("SET GLOBAL super_read_only = OFF", user="root")
    node.sql("DROP USER IF EXISTS mysql@localhost", user="root")
    assert node.sql("SELECT 1", ok=False) is None, "the agent's account is still there"
    return server


def verify(node, master=None):
    """The findings of "failoverctl verify" as lines, or its error."""
    hello = {**node.hello(), "primary": (master or node).member()}
    r = subprocess.run(node.inside(node.world.program, "verify"), input=json.dumps(hello), capture_output=True,
                       text=True, cwd="/", timeout=STEP_SECONDS)
    return [line.get("error") or "%(verdict)s %(text)s" % line for line in map(json.loads, r.stdout.splitlines())]


def switch_over(old, new, epoch, **args):
    """Returns when the old master replicates from the new one, which has @epoch."""
    old.agent.run("checkpoint", epoch - 1, target=new.name, **args)
    closed = old.agent.run("demote", epoch - 1, mode="fast", target=new.name)
    old.agent.let_go()
    new.agent.wait_status(lsn=closed["lsn"])
    new.agent.hold(epoch)
    new.agent.run("promote", epoch)
    old.agent.run("rejoin", epoch, primary=new.member())
