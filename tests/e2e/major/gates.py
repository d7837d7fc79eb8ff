"""Places at which a test can hold an upgrade: its two hooks, and the programs of the new version."""

from pathlib import Path

from expect import wait_for
from major.majorlab import own_folder
from procedures.commands import LIMIT

HOOKS = ("before_restart", "after_promote")
PROGRAMS = ("initdb", "pg_restore", "pg_upgrade")
GATE = """#!/bin/sh
[ ! -e "$1.closed" ] || touch "$1.reached"
while [ -e "$1.closed" ]; do sleep 0.05; done
"""
HOOK = '  hook "{0}" {{ on = {0}  command = "{1}"  user = postgres  timeout = 300s }}\n'
# What they are asked for besides their work passes.
WRAPPER = """#!/bin/sh
case " $* " in *" --check "* | *" -V "* | *" --version "*) exec {real} "$@" ;; esac
{real} "$@" && {gate}
"""


class Gate:
    def __init__(self, folder, name):
        self.command = "%s/gate %s/%s" % (folder, folder, name)
        self.closed, self.reached = Path(folder, name + ".closed"), Path(folder, name + ".reached")

    def close(self):
        self.reached.unlink(missing_ok=True)
        self.closed.touch()

    def is_reached(self):
        return self.reached.exists()

    def wait(self, command):
        wait_for(self.reached.name, lambda: self.is_reached() or command.process.poll() is not None, LIMIT, 0.05)
        assert self.is_reached(), command.said

    def open(self):
        self.closed.unlink(missing_ok=True)


class Gates:
    """All are open at first. A program's gate is passed when it has done its work."""

    def __init__(self, lab):
        folder = own_folder(lab.dir + "/gates")
        write_program(Path(folder, "gate"), GATE)
        self.before_restart, self.after_promote = (Gate(folder, name) for name in HOOKS)
        self.initdb, self.pg_restore, self.pg_upgrade = (Gate(folder, name) for name in PROGRAMS)
        for version, real in lab.postgreses.items():
            for name in PROGRAMS:
                write_program(Path(lab.bin_of(version), name),
                              WRAPPER.format(real=Path(real, name), gate=getattr(self, name).command))
        lab.add_to_service("".join(HOOK.format(name, getattr(self, name).command) for name in HOOKS))


def write_program(path, text):
    path.unlink(missing_ok=True)  # it may be a link to the real one
    path.write_text(text)
    path.chmod(0o755)
