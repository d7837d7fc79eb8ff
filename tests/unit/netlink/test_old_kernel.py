"""The gate's unit tests on the oldest supported kernel, in an emulated machine."""

import os
import platform
import subprocess

import pytest


@pytest.mark.long
@pytest.mark.needs("busybox-static", "cpio", "nftables", "qemu-system-x86")
@pytest.mark.skipif(platform.machine() != "x86_64", reason="the emulated machine runs this machine's programs")
def test_gate_on_linux_6_1(build, pytestconfig):
    subprocess.run([pytestconfig.rootpath / "tests/lib/kernel.sh", os.path.join(build, "unit/test-netlink-gate")],
                   check=True)
