"""The whole life of a pair under each combination of settings.py. SEED chooses other combinations."""

import os
import signal
import subprocess

import pytest

from agents import BIN, missing
from expect import wait_for
from pairwise import combinations
from postgres.settings import SETTINGS
from postgres.situations import copies, own_folder

SEED = int(os.environ.get("SEED") or 1)
CASES = [pytest.param(lines, id=str(n), marks=[pytest.mark.long] if n else [])
         for n, lines in enumerate(combinations(SETTINGS, SEED))]


def run_on(node, *command):
    subprocess.run(node.inside(*command), check=True, stdout=subprocess.DEVNULL, cwd="/")


def start_as_administrator(node, lines):
    folder = own_folder(node.world.dir + "/files")
    run_on(node, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
           "-subj", "/CN=db", "-out", folder + "/server.crt", "-keyout", folder + "/server.key")
    run_on(node, BIN + "/initdb", "-D", node.data, "--no-sync", "--no-locale", "-E", "UTF8", "--auth-local=peer",
           "--auth-host=reject")
    with open(node.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("port = %d\nunix_socket_directories = '%s'\n%s\n"
                   % (node.port, node.world.dir, "\n".join(lines).format(dir=folder)))
    run_on(node, BIN + "/pg_ctl", "-w", "-D", node.data, "-l", node.state + "/log", "start")


def write(primary, number):
    primary.sql("SET synchronous_commit = local; INSERT INTO public.t VALUES (%d)" % number)


def rows(node):
    return node.sql("BEGIN ISOLATION LEVEL READ COMMITTED; SELECT id FROM public.t ORDER BY id", ok=False)


def expect_rows(standby, *numbers):
    wait_for("the rows %s" % (numbers,), lambda: (rows(standby) or "").split() == list(map(str, numbers)), poll=0.1)


def expect_proofs(node, *kinds):
    """What "All is well" rests on."""
    def unproved():
        return {kind: proof for kind, proof in node.agent.status()["proofs"].items()
                if kind in kinds and proof["state"] != "passed"}

    try:
        wait_for("the proofs", lambda: set(kinds) <= set(node.agent.status()["proofs"]) and not unproved(), poll=0.1)
    except AssertionError:
        pytest.fail("%s: %s" % (node.name, unproved()))


@pytest.mark.parametrize("lines", CASES)
def test_life_of_a_pair(w, lines):
    print("\n".join(lines))
    one, two = w.nodes
    start_as_administrator(one, lines)
    one.sql("CREATE TABLE public.t (id int PRIMARY KEY)")
    assert not missing(one)

    a1, a2 = one.start_agent(), two.start_agent()
    a1.wait_status(state="running", role="primary")
    a1.run("bootstrap", 1, method="adopt-restart")
    a1.hold(1)
    a1.run("promote", 1)
    write(one, 1)
    a2.run("clone", 1, primary=one.member())
    write(one, 2)
    expect_rows(two, 1, 2)
    a2.wait_status(role="standby", streaming=True, healthy=True)

    a1.run("checkpoint", 1, target=two.name)
    a1.run("demote", 1, mode="fast", target=two.name)
    a2.hold(2)
    a2.run("promote", 2)
    write(two, 3)
    a1.run("rejoin", 2, primary=two.member())
    expect_rows(one, 1, 2, 3)

    # The primary crashes with a transaction that its standby has not received.
    two.sql("CHECKPOINT")  # up to version 15, a crash before the first one needs a clone
    a1.run("freeze", 2)
    write(two, 4)
    w.signal(two.processes(), signal.SIGKILL)
    a2.let_go()
    a2.wait_status(state="crashed")
    a1.hold(3)
    a1.run("promote", 3)
    write(one, 5)
    a2.run("rejoin", 3, primary=one.member())
    write(one, 6)

    expect_rows(two, 1, 2, 3, 5, 6)
    assert not copies(a1) and len(copies(a2)) == 1
    assert [message["transactions"] for message in a2.all("lost")] == [1]
    a1.wait_status(writable=True, healthy=True)
    a2.wait_status(streaming=True, healthy=True)
    expect_proofs(one, "commit", "settings")
    expect_proofs(two, "settings", "credentials", "replay", "promotion")


@pytest.mark.long
def test_preflight_refuses_what_no_clone_gets_past(w):
    start_as_administrator(w.nodes[0], ["temp_file_limit = 0"])
    assert ["temp_file_limit" in text for text in missing(w.nodes[0])] == [True]
