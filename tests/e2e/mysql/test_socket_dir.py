"""The folder of the socket, which a distribution's unit creates when it starts, and removes when it ends."""

import os
import shutil

from agents import missing
from expect import wait_for
from harness.selection import databases
from lab import SERVICE
from mysql.pairs import POLL
from mysql.servers import has_told, on_mariadb


@databases("mariadb", long=["mysql"])
def test_folder_is_created_and_a_standby_without_its_socket_is_no_successor(build, lab_class, sandbox):
    class Node(lab_class.make_node):
        def configure(self):
            super().configure()
            self.socket = self.run_dir + "/mysqld/s"

    class Lab(lab_class):
        make_node = Node

        def database(self, node):
            return super().database(node).replace(node.socket_dir + "/s", node.run_dir + "/mysqld/s")

    def answer():
        return lab.witness.ctl("can-failover", SERVICE, check=False)

    with Lab(build=build, profile="cloud") as lab:
        master, standby = lab.start_pair().wait_whole()
        wait_for("a yes", lambda: "yes" in answer(), poll=POLL)
        shutil.rmtree(os.path.dirname(standby.socket))
        wait_for("a no", lambda: "was removed" in (said := answer()) and "yes" not in said, poll=POLL)
        standby.ctl("restart", SERVICE)
        wait_for("a yes again", lambda: "yes" in answer(), poll=POLL)
        master.die()
        wait_for("the failover", standby.is_primary, poll=POLL)


@on_mariadb
def test_folder_that_cannot_be_used_is_named_and_causes_no_clone(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    two.sow()
    two.socket = w.dir + "/missing/too/s"
    reason = "cannot create the server's socket in %s/missing" % w.dir
    assert any(reason in text for text in missing(two))
    agent = two.start_agent()
    assert reason in agent.run("rejoin", 1, primary=one.member(), ok=False)["error"]
    assert not has_told(agent, "new copy")
