"""The files of a guided set-up on its first machine, and what failoverctl makes of them.

The set-up insists on the real paths, so each command gets its own /etc, /var/lib and /run. systemd is a mock, for which
failoverd and the rest of the set-up already run."""

import json
import os
import subprocess
from pathlib import Path

from expect import LIMIT, run
from lab import VIP
from systemd_mock import start_systemd_mock

MOMENTS = ("interrupted", "invited")
ANSWERS = ["--database", "none", "--cluster", "stored", "--service", "front", "--vip", VIP,
           "--member", "db1=10.77.0.11", "--member", "db2=10.77.0.12", "--witness", "witness=10.77.0.13"]
MOUNTS = """
mount -t overlay -o "lowerdir=/etc,upperdir=$0/etc,workdir=$0/work" overlay /etc
mount -t tmpfs tmpfs /run
mount --bind "$0/lib" /var/lib
mount --bind "$0/conf" /etc/failoverd
mkdir -p /run/systemd/system
sed -i /^failoverd:/d /etc/passwd
echo failoverd:x:64999:64999::/nonexistent:/bin/false >>/etc/passwd
exec "$@"
"""


class Machine:
    """db1 of a lab whose members do not run."""

    def __init__(self, lab):
        self.lab, self.root = lab, Path(lab.dir, "machine")
        for name in "etc/failoverd", "work", "lib", "conf":
            (self.root / name).mkdir(parents=True)
        for unit in "failoverd.service", "failoverd-setup.service":
            Path(lab.dir, unit).write_text("active")
        self.bus = start_systemd_mock(lab)

    def ctl(self, *words, before=()):
        command = self.lab.db1.inside("sh", "-ec", MOUNTS, str(self.root), *before, self.lab.build + "/failoverctl")
        done = subprocess.run([*command, *words], env=os.environ | {"DBUS_SYSTEM_BUS_ADDRESS": self.bus},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT, check=False)
        print(words, done.returncode, done.stdout, done.stderr)
        return done

    def pack(self, archive):
        run("tar", "-C", str(self.root), "--numeric-owner", "--sort=name", "-cJf", str(archive), "conf", "lib")

    def unpack(self, archive):
        run("rm", "-r", str(self.root / "conf"), str(self.root / "lib"))
        run("tar", "-C", str(self.root), "--numeric-owner", "-xJf", str(archive))


def archive_of(fixture, moment):
    return fixture.dir / ("setup-%s.tar.xz" % moment)


def answers(machine, archive):
    """The set-up is cancelled, and then instead continued without its options."""
    machine.unpack(archive)
    found = {"is cancelled": machine.ctl("cancel").returncode == 0}
    machine.unpack(archive)
    found["with other answers"] = machine.ctl("setup", "--yes", "--service", "other").returncode
    result = json.loads(machine.ctl("-o", "json", "setup", "--yes").stdout)
    plan = json.loads((machine.root / "lib/failoverd/tls/setup-plan").read_text())
    # Every version reads an absent flag as false.
    plan["members"] = [{"witness": False, "is_first": False, **member} for member in plan["members"]]
    return {**found, "node": result["node"], "invited": list(result["lines"]),
            "plan": {key: plan[key] for key in ("cluster", "service", "first", "members", "vip")},
            "configuration": (machine.root / "conf/failoverd.conf").read_text()}
