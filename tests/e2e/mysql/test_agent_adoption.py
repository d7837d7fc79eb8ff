"""The MySQL agent meets a server and data that others have made."""
import subprocess
from pathlib import Path

from expect import wait_for
from harness.selection import databases


@databases("mariadb", long=["mysql"])
def test_the_server_keeps_its_environment(w):
    node = w.nodes[0]
    node.sow()
    w.clients.append(subprocess.Popen(node.inside(
        "env", "TZ=XYZ-3", w.server_program, "--defaults-file=" + node.options, "--datadir=" + node.data,
        "--socket=" + node.socket, "--port=%d" % node.port), cwd="/", start_new_session=True))
    agent = node.start_agent()
    agent.wait_status(state="running")
    wait_for("the note", Path(node.state, "environment").exists)
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    assert node.sql("SELECT @@system_time_zone") == "XYZ"
