"""A virtual IP is restored even if the whole lease is shorter than the kernel's shortest lifetime for an address."""

import subprocess

import pytest

from addresses.holders import ADDRESS, HolderLab, has_address
from expect import now, run, wait_for

pytestmark = pytest.mark.timing  # a busy machine would lose so short a lease

SHORT = "900ms"


def test_removed_address_is_restored(build, sandbox):
    with HolderLab(build, ttl=SHORT, profile="fast") as lab:
        lab.start()
        master = lab.wait_whole()
        run("ip", "-n", master.name, "addr", "del", ADDRESS + "/32", "dev", "eth0")
        wait_for("the address to be back", lambda: has_address(master, ADDRESS))


def test_address_stays_when_the_ttl_is_lowered(build, sandbox):
    """The restarted master sends no new hold until the old one nearly ends, which is after the address's lifetime."""
    with HolderLab(build, ttl="3s", profile="fast") as lab:
        lab.start()
        master = lab.wait_whole()
        with subprocess.Popen(["ip", "-n", master.name, "monitor", "address"], stdout=subprocess.PIPE,
                              text=True) as monitor:
            try:
                assert ADDRESS in monitor.stdout.readline()  # a renewal, so the monitor is listening
                lab.ttl = "500ms"
                master.configure()
                master.end()
                master.start()
                started = now()
                wait_for("the address to outlast the old lease",
                         lambda: now() > started + 3 and has_address(master, ADDRESS))
            finally:
                monitor.terminate()
            assert "Deleted" not in monitor.stdout.read()
