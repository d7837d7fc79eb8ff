"""The order of an agent's steps, where the end state does not show it."""

import fnmatch
import os
import pathlib
import re
import shutil

import pytest

from expect import check


def check_order(lines, *patterns):
    """Each of these shell patterns matches a line, and its first match follows that of the pattern before."""
    last = -1
    for pattern in patterns:
        place = next((n for n, line in enumerate(lines) if fnmatch.fnmatchcase(line, pattern)), -1)
        check(place > last, "%s is %s:\n%s" % (pattern, "missing" if place < 0 else "early", "\n".join(lines[-100:])))
        last = place


class Syncs:
    """What shim-syncs.c records on a node of agents.py. A power failure would keep only what was synced."""

    def __init__(self, node):
        self.node = node
        self.path = pathlib.Path(node.world.dir, "syncs")
        self.path.touch()
        self.path.chmod(0o666)
        shim = shutil.copy(os.path.dirname(node.world.built) + "/e2e/shim-syncs.so", node.world.dir)
        self.prefix = ["env", "LD_PRELOAD=" + shim, "SHIM_SYNCS=%s" % self.path]

    def replace_agent(self, **config):
        """Returns a new agent, whose calls are recorded."""
        inside = self.node.inside
        self.node.agent.kill()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(self.node, "inside", lambda *command: inside(*self.prefix, *command))
            return self.node.start_agent(**config)

    def records(self):
        return re.findall(r"^(\d+) ([a-z]+ .*)\n", self.path.read_text(encoding="utf-8", errors="replace"), re.M)

    def calls(self):
        return [call for _, call in self.records()]

    def check_name_is_synced(self, path):
        """Whoever has renamed something to @path has synced its directory next."""
        records = self.records()
        following = {next((later for who, later in records[n + 1:] if who == pid), None)
                     for n, (pid, call) in enumerate(records) if call == "rename " + path}
        check("sync " + os.path.dirname(path) in following, "after the rename to %s: %s" % (path, following))

    def check_is_reachable(self, pattern, before):
        """The file that @pattern matches, and each new directory above it, has its name on disk ahead of the call
        @before. A sync of the file alone does not save its name."""
        calls = self.calls()
        check_order(calls, "* " + pattern, before)
        calls = calls[:calls.index(fnmatch.filter(calls, before)[0])]
        first = fnmatch.filter(calls, "* " + pattern)[0]
        file = pathlib.Path(first.split(" ", 1)[1])
        for path, call in [(file, first), *((folder, "mkdir %s" % folder) for folder in file.parents)]:
            check(call not in calls or "sync %s" % path.parent in calls[calls.index(call):],
                  "the name of %s is not synced before %s" % (path, before))
