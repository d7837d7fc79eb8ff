"""The tutorials, word for word, on bare machines: the installation, and an address without a database."""

import re

import pytest

from expect import check, run, wait_for
from machines.pair import ADDRESS, MARKS, read_steps

pytestmark = [*MARKS, pytest.mark.own_lab]

# Notes which addresses its machine has when it is told to stop.
PROXY = """[Service]
RemainAfterExit=yes
ExecStop=/bin/sh -c 'ip address >/root/addresses'
"""


def holders(pair):
    return [m for m in pair.machines.values() if ADDRESS in run("ip", "-n", pair.namespace(m.name), "addr")]


@pytest.fixture
def pair(machines):
    """Machines on which the example of an address was followed."""
    for machine in machines.machines.values():
        machines.install(machine)
    for said in machines.on_each(machines.machines.values(), "bash", "-euc", read_steps("address.md")[2]):
        check("is valid: " in said and not re.search(r"^  [!?] |warning", said, re.M), said)
    wait_for("all to be well", lambda: "All is well" in machines.witness.run("failoverctl", "status", check=False),
             poll=0.2)
    return machines


def test_installation_by_the_tutorial(machines):
    for said in machines.install_by_the_tutorial():
        check("failoverd waits for /etc/failoverd/failoverd.conf" in said, said)
    # No dependency has brought option files for MySQL, or an alternative for them.
    machines.witness.run("test", "!", "-e", "/etc/mysql")
    assert "my.cnf" not in machines.witness.run("update-alternatives", "--get-selections")
    machines.witness.run("/usr/libexec/failoverd/failoverd-mysql", "--version")


def test_address_is_there_and_moves(pair):
    before = holders(pair)
    check(len(before) == 1 and before[0] is not pair.witness, "%d machines have the address" % len(before))
    said = before[0].run("failoverctl", "switchover", "web")
    after = holders(pair)
    check(len(after) == 1 and after != before, said)


def test_address_leaves_before_its_proxy_stops(pair):
    master, = holders(pair)
    master.write("/etc/systemd/system/nginx.service", PROXY)
    master.run("systemctl", "start", "nginx")
    master.off()
    addresses = master.read("/root/addresses")
    check(master.address in addresses and ADDRESS not in addresses, "the proxy was stopped with\n" + addresses)
