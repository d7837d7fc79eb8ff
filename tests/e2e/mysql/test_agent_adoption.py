"""The MySQL agent meets a server and data that others have made."""
import subprocess
from pathlib import Path

from agents import ask, missing
from expect import run, wait_for
from harness.selection import databases


@databases("mariadb", long=["mysql"])
def test_the_server_keeps_its_environment(w):
    node = w.nodes[0]
    node.sow()
    w.clients.append(subprocess.Popen(node.inside(
        "env", "TZ=XYZ-3", w.server_program, "--defaults-file=" + node.options, "--datadir=" + node.data,
        "--socket=" + node.socket, "--port=%d" % node.port, "--skip-log-slave-updates"), cwd="/",
        start_new_session=True))
    agent = node.start_agent()
    agent.wait_status(state="running")
    wait_for("the note", Path(node.state, "environment").exists)
    assert "must be restarted" in str(ask(node, "preflight"))
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    assert node.sql("SELECT @@system_time_zone") == "XYZ"


@databases("mariadb", long=["mysql"])
def test_preflight_foresees_a_refused_clone(w):
    one, two = w.nodes
    w.primary()[1].run("slots", 1)
    assert not missing(two, primary=one.member())
    run(*two.inside("install", "-D", "/dev/null", two.data + "/shop/orders.ibd"), cwd="/")
    error = two.start_agent().run("clone", 1, primary=one.member(), ok=False)["error"]
    assert "holds different data" in error and missing(two, primary=one.member()) == ["a clone would fail: " + error]
