"""The apt repository of "make repository", as the manual has a machine use it."""

import re
from pathlib import Path

import pytest

from expect import Failure, run
from machines.debian import Network
from machines.pair import MARKS
from machines.test_life import NEWER
from package.deb import ROOT, make

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.needs("apt-utils", "gnupg")]

KEY = "packages@example.org"


def test_machine_installs_and_upgrades_from_the_signed_repository(build, image, sandbox):
    def publish(version):
        make("repository", "KEY=" + KEY, "GNUPGHOME=%s" % home, "REPOSITORY=%s" % folder, "VERSION=" + version,
             "BUILD=%s/package" % sandbox, "OBJECTS=" + build)

    def installed():
        return machine.run("failoverd", "--version").split()[1]

    home = Path(sandbox, "gnupg")
    home.mkdir(mode=0o700)
    manual = re.search(r"```sh\n([^`]*signed-by[^`]*)```", Path(ROOT, "docs/start/install.md").read_text())[1]
    with Network({"db1": "10.0.0.1"}, image.layers) as network:
        network.boot()
        machine = network.machines["db1"]
        folder = Path(machine.root, "srv/apt")
        with pytest.raises(Failure, match="gpg has no secret key"):
            run(ROOT + "/packaging/repository.sh", str(folder), KEY, image.package, env={"GNUPGHOME": str(home)})
        run("gpg", "--homedir", str(home), "--batch", "--passphrase", "", "--quick-generate-key", KEY, "ed25519")

        publish("0.1")
        machine.write("/etc/apt/sources.list", "")
        machine.run("sh", "-ec", "cd /srv/apt\n" + re.sub(r"https://\S+", "file:/srv/apt", manual))
        assert installed() == "0.1"
        publish(NEWER)
        machine.run("sh", "-c", "apt-get update && apt-get upgrade -y")
        assert installed() == NEWER

        index = folder / "InRelease"
        index.write_text(index.read_text().replace("Origin: failoverd", "Origin: a stranger"))
        assert "signature" in machine.run("apt-get", "update", check=False)
