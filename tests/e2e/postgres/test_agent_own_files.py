"""A node keeps its logs, certificates and settings when its data are replaced."""
import glob
import os
from pathlib import Path

import pytest

from agents import BIN, USER
from expect import run
from postgres.situations import copies, diverged, follows, own_folder, own_settings, programs_with

FILES = {"pg_log/old/1.log": 0o640, "server.crt": 0o644, "tls/key": 0o400, "conf.d/1.conf": 0o600, "archive.sh": 0o700}
# Like a power failure, it ends the job at the worst moment: the directory has the primary's files.
CUT_OFF = '#!/bin/sh\n%s/pg_rewind "$@"\nkill -9 $PPID\n' % BIN


def furnish(node):
    own_settings(node, "log_directory = 'pg_log'", "ssl_key_file = './tls/key'", "include_dir = 'conf.d'",
                 "own.main = '%s'" % node.name)
    for name, mode in {**FILES, "postgresql.auto.conf": 0o600, "extension/data": 0o600}.items():
        path = Path(node.data, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("own.name = '%s'\n" % node.name)
        path.chmod(mode)
    os.symlink("server.crt", node.data + "/link.crt")
    run("chown", "-hR", USER + ":", node.data)


def make_mount_point(w, node):
    os.rename(node.data, node.data + "-disk")
    run("mount", "--bind", node.data + "-disk", own_folder(node.data))
    w.disks.callback(run, "umount", node.data)


@pytest.mark.parametrize("how, is_mounted", [
    ("rewind", False), ("cut off", True),
    *(pytest.param(*case, marks=pytest.mark.long)
      for case in [("rewind", True), ("cut off", False), ("clone", False)])])
def test_own_files_survive(w, how, is_mounted):
    one, agent, two, _ = diverged(w)
    agent.end()
    furnish(one)
    furnish(two)
    if is_mounted:
        make_mount_point(w, one)
    if how == "cut off":
        agent = one.start_agent(bin_dir=programs_with(w, "pg_rewind", CUT_OFF))
        agent.run("rejoin", 2, primary=two.member(), ok=False)
        assert "db-2" in Path(one.data, "server.crt").read_text()
        agent.end()
    agent = one.start_agent()
    agent.run("clone" if how == "clone" else "rejoin", 2, primary=two.member())
    assert bool(copies(agent)) == (how != "rewind")
    follows(w, two, one, 1)
    assert one.sql("SELECT current_setting('own.main'), current_setting('own.name')") == "db1|db1"
    for name, mode in FILES.items():
        path = Path(one.data, name)
        assert "db1" in path.read_text() and path.stat().st_mode & 0o777 == mode, name
    assert os.readlink(one.data + "/link.crt") == "server.crt"
    assert "db-2" in Path(one.data, "extension/data").read_text()
    assert not glob.glob(one.data + ".own*") + glob.glob(one.state + "/own-files")
