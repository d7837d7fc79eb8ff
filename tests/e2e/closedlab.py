"""A lab whose members have certificates, and whose configuration says nothing about the security of replication."""

import re
from pathlib import Path

from expect import run, wait_for


class Closed:
    """Goes before a Lab among the bases of a class."""
    is_trusted = False

    def configuration(self, node):
        text = super().configuration(node).replace("trust_members = true", "")
        return text.replace("  profile =", "  closing_delay = 1s\n  profile =") + "tls { }\n"

    def rewrite(self, is_trusted):
        self.is_trusted = is_trusted
        for node in self.nodes.values():
            Path(node.conf).write_text(self.configuration(node))

    def start(self):
        def failoverd(node, *words):
            return run(*node.inside(self.build + "/failoverd", "-c", node.conf, *words))

        for node in self.nodes.values():
            node.start()
        for node in self.nodes.values():
            wait_for("%s's engine" % node.name, lambda: "the engine is ready" in node.log())
        lines = failoverd(self.db1, "--init-ca")
        wait_for("a certificate", lambda: (self.db1.ctl_json("tls", "status") or {}).get("expires"))
        for node in list(self.nodes.values())[1:]:
            failoverd(node, "--join", re.search(r"--join (\S+)", lines.split("on %s," % node.name)[1])[1])
        for node in self.nodes.values():
            wait_for("%s to have caught up" % node.name, lambda: "has caught up with the cluster" in node.log())
