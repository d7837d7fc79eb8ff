"""Kernels that lack a feature, or enforce SELinux. A preloaded library stands in for Linux 5.14."""

import json
import os
from pathlib import Path

from addresses.holders import ADDRESS, HolderLab, has_address, reaches
from addresses.test_failover import wait_for_promotion
from expect import run, wait_for
from harness.labs import shared_lab

ELSEWHERE = "10.80.0.100"  # no other address of the machines is on its network


def old_kernel(machine):
    return ["env", "LD_PRELOAD=" + os.path.join(machine.lab.build, "e2e/shim-kernel.so")]


def start_old(machine):
    machine.spawn(*old_kernel(machine), os.path.join(machine.lab.build, "failoverd"), "-c", machine.conf)


@shared_lab
def lab(build):
    """The first machine has the old kernel."""
    with HolderLab(build, ttl="8s", profile="cloud") as lab:
        for machine in lab.stores:
            conf = Path(machine.conf)
            conf.write_text(conf.read_text().replace(
                "vip {", 'vip { address = "%s/24"  interface = "eth0" }  vip {' % ELSEWHERE))
        start_old(lab.stores[0])
        for machine in lab.stores[1:]:
            machine.start()
        lab.wait_ready()
        yield lab


def preflight(machine, *wrapper):
    return run("ip", "netns", "exec", machine.name, *wrapper, os.path.join(machine.lab.build, "failoverctl"),
               "-c", machine.conf, "preflight", "web", check=False)


def test_preflight_names_what_the_kernel_lacks(lab):
    machine = lab.stores[0]
    assert "address tags" not in preflight(machine)
    assert "warn     the kernel lacks address tags" in preflight(machine, *old_kernel(machine))
    assert "missing  the kernel refuses close_range" in preflight(machine, *old_kernel(machine), "SHIM_KERNEL_OLDER=1")


def test_preflight_notices_only_an_enforcing_selinux(lab):
    script = 'mount -t tmpfs tmpfs /sys/fs; mkdir /sys/fs/selinux; printf $0 >/sys/fs/selinux/enforce; exec "$@"'
    permissive, enforcing = (preflight(lab.stores[0], "unshare", "-m", "sh", "-ec", script, mode) for mode in "01")
    assert "SELinux" not in permissive
    assert "warn     SELinux is enforcing" in enforcing


def test_safety_names_the_kernel_of_another_member(lab):
    old, _, asked = lab.stores

    def lacks():
        report = json.loads(asked.ctl("-o", "json", "safety", "web", check_status=False))
        return [(lack["node"], lack["feature"]) for lack in report["kernel_lacks"]]

    assert wait_for("the report", lacks, poll=0.2) == [(old.name, "address_tags")]
    wait_for("the sentence", poll=0.2, condition=lambda: "The kernel of %s lacks address tags" % old.name in asked.ctl(
        "safety", "web", check_status=False))


def test_untagged_address_gets_its_route_survives_a_restart_and_leaves(lab):
    old = lab.stores[0]
    if lab.wait_whole() is not old:
        old.ctl("switchover", "web", "--to", old.name)
    assert lab.wait_whole() is old
    wait_for("the route", lambda: "10.80.0.0/24" in run("ip", "-n", old.name, "route"), poll=0.1)
    wait_for_promotion(old)
    old.end()
    start_old(old)
    lab.wait_ready()
    wait_for_promotion(old)
    assert lab.wait_whole() is old
    assert "outside failoverd" not in old.log() and "left over" not in old.log()
    old.ctl("switchover", "web")
    assert not has_address(old, ADDRESS) and not has_address(old, ELSEWHERE)
    wait_for("a client to reach the new holder", lambda: reaches(ADDRESS))
