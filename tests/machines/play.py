"""Runs the package's example playbook and inventory against booted machines."""

import json
import re
import secrets
import shlex
import shutil
import subprocess
from pathlib import Path

from expect import run
from machines.pair import POSTGRESQL
from package.deb import plain_environment

# Runs Ansible in the layers $1 of another release. It shares the lab's folder $0, and sees the machines' processes.
ON_RELEASE = """
root=$(mktemp -d)
mount -t tmpfs tmpfs "$root"
mkdir "$root/upper" "$root/work"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$root/upper,workdir=$root/work" "$root"
for shared in /proc /dev "$0"; do
        mount --mkdir --rbind "$shared" "$root$shared"
done
shift
exec chroot "$root" env -C "$PWD" /usr/bin/ansible-playbook "$@"
"""

# Stands in for ssh, whose last two arguments are the host and the command.
SSH = """#!/bin/sh
shift $(($# - 2))
case $1 in
%s
esac
exit 255
"""


class Play:
    def __init__(self, lab, program="/usr/bin/ansible-playbook", **variables):
        self.lab, self.command = lab, [program]
        if lab.image.controller:
            self.command = ["unshare", "-m", "sh", "-ec", ON_RELEASE, lab.folder, ":".join(lab.image.controller)]
        run("dpkg-deb", "-x", lab.package, lab.folder + "/package")
        self.folder = lab.folder + "/package/usr/share/failoverd/ansible"
        self.secret = secrets.token_hex(32)
        self.token = "fod.monitor." + self.secret
        self.variables = dict(
            package=lab.package, postgresql_version=int(POSTGRESQL), timeout="90s",
            cluster_options={"profile": "cloud"}, replication_password="a:b\\c'\" $d#" + self.secret,
            tokens=[{"name": "monitor", "roles": ["read"], "secret": self.token}]) | variables
        self.said = ""

    def _execute(self, options, variables):
        home = Path(self.lab.folder)
        ssh, extra = home / "ssh", home / "variables.json"
        ssh.write_text(SSH % "\n".join('%s) exec %s "$2" ;;' % (m.address, shlex.join(m.inside("sh", "-c")))
                                       for m in self.lab.machines.values()))
        ssh.chmod(0o755)
        variables = self.variables | variables
        variables["package"] = shutil.copy(variables["package"], self.folder)
        extra.write_text(json.dumps({"failoverd_" + k: v for k, v in variables.items()}))
        environment = plain_environment() | dict(
            HOME=str(home), LANG="C.UTF-8", ANSIBLE_CONFIG=self.folder + "/ansible.cfg",
            ANSIBLE_SSH_EXECUTABLE=str(ssh), ANSIBLE_SSH_TRANSFER_METHOD="piped",
            ANSIBLE_PYTHON_INTERPRETER="/usr/bin/python3")
        done = subprocess.run(
            [*self.command, "site.yml", "-u", "root", "-vvv", "--diff", "-e", "@%s" % extra, *options],
            cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, start_new_session=True, check=False)
        self.said = done.stdout
        print(*re.findall(r"^(?:TASK [^*]*|changed: \S+|ERROR.*|fatal: .*(?:\n .*)*)", self.said, re.M), sep="\n")
        # Ansible logs each module's arguments, and so each command line, in the journal.
        for text in self.said, *(machine.journal() for machine in self.lab.machines.values()):
            assert [line for line in text.splitlines() if self.secret in line] == []
        return done.returncode

    def run(self, *options, **variables):
        """Returns the number of changes. The variables lack their prefix, and count for this run only."""
        assert self._execute(options, variables) == 0
        counts = re.findall(r": ok=\d+ +changed=(\d+)", self.said)
        assert len(counts) == len(self.lab.machines)
        return sum(map(int, counts))

    def fail(self, *options, **variables):
        """Returns what the failed tasks have said."""
        assert self._execute(options, variables) != 0
        return "\n".join(re.findall(r"^fatal: .*(?:\n .*)*", self.said, re.M))
