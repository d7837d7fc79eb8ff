"""A synchronous pair whose standby has a disk that counts the syncs of its relay log, fails them, or stalls in one."""

import glob
import os
import shutil
from pathlib import Path

from mysql.steps import order

STRICT = {"id": 1, "number": 1, "standbys": ["db1", "db-2"]}


class RelayDisk:
    """Its server loads tools/shim-relay-log.c, as it would a library of the administrator's."""

    def __init__(self, node):
        w = node.world
        self.syncs, self.fails, self.stalls, self.stalled = (
            Path(w.dir, "syncs" + end) for end in ("", ".fails", ".stalls", ".stalled"))
        shim = shutil.copy(os.path.dirname(w.built) + "/e2e/shim-relay-log.so", w.dir)
        Path(node.state, "environment").write_text("LD_PRELOAD=%s\nSHIM_RELAY_LOG=%s\n" % (shim, self.syncs), "ascii")


def synchronous_pair(w, **config):
    """Returns both nodes and the standby's RelayDisk. The table has the row 0."""
    one, a1, _ = w.primary()
    a1.run("slots", 1)
    two = w.nodes[1]
    disk = RelayDisk(two)
    two.sow()
    two.start_agent(**config).wait_status(state="down")
    two.agent.run("rejoin", 1, primary=one.member(), sync=STRICT)
    order(a1, STRICT)
    one.sql("INSERT INTO test.t VALUES (0)")
    return one, two, disk


def newest_relay_log(node):
    return Path(max(glob.glob(node.data + "/*relay-bin.[0-9]*")))
