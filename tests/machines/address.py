#!/usr/bin/env python3
"""The README's example of an address without a database, word for word, on bare machines. Root.

    address.py [--build DIR]

Ends with "N passed, N failed"."""

import argparse
import re
import subprocess
import sys
import textwrap
import traceback

from pair import ADDRESS, ROOT, Pair, check, run, wait_for

# Notes which addresses its machine has when it is told to stop.
PROXY = """[Service]
RemainAfterExit=yes
ExecStop=/bin/sh -c 'ip address >/root/addresses'
"""


def example():
    with open(ROOT + "/README.md", encoding="utf-8") as file:
        part = file.read().split("\n## An address without a database\n")[1].split("\n## ")[0]
    return textwrap.dedent("\n".join(line for line in part.split("\n") if line.startswith("    ")))


def holders(pair):
    return [m for m in pair.machines.values() if ADDRESS in run("ip", "-n", pair.namespace(m.name), "addr")]


def address_is_there_and_moves(pair):
    machines = pair.machines.values()
    for machine in machines:
        pair.install(machine)
    for said in pair.on_each(machines, "bash", "-euc", example()):
        check("is valid: " in said and not re.search(r"^  [!?] |warning", said, re.M), said)
    wait_for("all to be well", lambda: "All is well" in pair.witness.run("failoverctl", "status", check=False), 20, 0.1)
    before = holders(pair)
    check(len(before) == 1 and before[0] is not pair.witness, "%d machines have the address" % len(before))
    said = before[0].run("failoverctl", "switchover", "web")
    after = holders(pair)
    check(len(after) == 1 and after != before, said)


def address_leaves_before_its_proxy_stops(pair):
    master, = holders(pair)
    master.write("/etc/systemd/system/nginx.service", PROXY)
    master.run("systemctl", "start", "nginx")
    master.off()
    with open(master.root + "/root/addresses", encoding="utf-8") as file:
        addresses = file.read()
    check(master.address in addresses and ADDRESS not in addresses, "the proxy was stopped with\n" + addresses)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    with Pair(parser.parse_args().build) as pair:
        pair.boot()
        try:
            address_is_there_and_moves(pair)
            address_leaves_before_its_proxy_stops(pair)
        except (AssertionError, subprocess.TimeoutExpired):
            traceback.print_exc(file=sys.stdout)
            pair.show()
            print("0 passed, 1 failed")
            return 1
    print("1 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
