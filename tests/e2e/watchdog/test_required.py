"""What a cluster makes of a node whose watchdog is unusable."""
import os
from unittest import mock

from expect import check, equal, run, wait_for
from lab import SERVICE, Lab
from watchdog.fake import FakeWatchdog


class AddressLab(Lab):
    def database(self, node):
        return ""


def test_a_node_without_its_required_watchdog_is_no_candidate(build, sandbox):
    with AddressLab(build=build, extra="  ttl = 60s\n") as lab:
        devices = {node: FakeWatchdog(build, node.dir) for node in lab.databases()}
        devices[lab.db1].describe(nowayout="1")
        for node, device in devices.items():
            with open(node.conf, "a", encoding="ascii") as file:
                file.write(device.block("mode = required"))
            with mock.patch.dict(os.environ, device.environment):
                said = node.ctl("preflight", SERVICE, check=False)
                check(("nowayout=1" if node is lab.db1 else "is available") in said and not device.calls(), said)
                node.start()
        lab.witness.start()

        def watchdogs():
            members = (lab.witness.ctl_json("status") or {}).get("members", [])
            found = {member["name"]: member["watchdog"] for member in members if "watchdog" in member}
            return "db1" in found and found.get("db2", {}).get("armed") and found

        found = wait_for("db2 to arm its watchdog", watchdogs, poll=0.2)
        equal(found["db2"], {"mode": "required", "device": str(devices[lab.db2].path)[:63], "usable": True,
                             "reason": None, "timeout_ms": 5000, "lateness_ms": 100, "armed": True, "unguarded": None,
                             "softdog": False})
        check(not found["db1"]["usable"] and "witness" not in found, found)
        wait_for("why-not to name the watchdog", lambda: "its required watchdog is unusable" in lab.db2.ctl(
            "why-not", SERVICE, check=False), poll=0.2)
        said = lab.db2.ctl("switchover", SERVICE, "--to", "db1", check=False)
        check("watchdog" in said and lab.master() == "db2", said)
        said = lab.witness.ctl("status", check=False)
        check("the watchdog of db1 is unusable, so it cannot become master" in said, said)


def test_a_softdog_that_only_logs_is_unusable(build, sandbox):
    """Only preflight sees the file of options, on a file system of its own."""
    with AddressLab(build=build, extra="  ttl = 60s\n") as lab:
        device = FakeWatchdog(build, lab.db1.dir)
        device.describe(identity="Software Watchdog")
        with open(lab.db1.conf, "a", encoding="ascii") as file:
            file.write(device.block("mode = required"))
        script = 'mount -t tmpfs none /run && mkdir /run/modprobe.d && echo "$0" >/run/modprobe.d/dog.conf && exec "$@"'
        for line, words in (("options softdog soft_margin=9 soft_noboot=1", "dog.conf sets soft_noboot"),
                            ("options softdog soft_noboot=0 # soft_noboot=1", "is available")):
            said = run(*lab.db1.inside("unshare", "--mount", "sh", "-c", script, line, "env",
                                       *map("=".join, device.environment.items()), build + "/failoverctl",
                                       "-c", lab.db1.conf, "preflight", SERVICE), check=False)
            check(words in said, said)


def test_nor_does_it_become_the_first_master(build, sandbox):
    with Lab(build=build, extra="  ttl = 60s\n") as lab:
        with open(lab.db1.conf, "a", encoding="ascii") as file:
            file.write('watchdog { mode = required device = "no such driver" }\n')
        lab.start()
        wait_for("the refusal", lambda: "required watchdog of this node is unusable" in lab.db1.ctl(
            "bootstrap", SERVICE, "--initdb", check=False), poll=0.2)
