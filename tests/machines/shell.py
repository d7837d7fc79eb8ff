"""Boots db1, db2 and witness with the package installed, and opens a shell on db1. Its end removes them all. Root.

    make machines-shell [DEBIAN=12|13]"""

import subprocess
import sys

from machines.pair import Image, Pair


def main(build):
    with Pair(build, Image(build)) as pair:
        pair.boot()
        for machine in pair.machines.values():
            pair.install(machine)
            print("%-8s %s" % (machine.name, " ".join(machine.inside("bash", "-l"))), flush=True)
        return subprocess.run(pair.db1.inside("bash", "-l"), check=False).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
