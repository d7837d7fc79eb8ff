"""The master's plugins go wrong in all ways at once, beside a green standby: nothing moves and nothing piles up.
At the end one says CRITICAL, to show that a single vote would have been enough."""

import os
import time

import pytest

from expect import check, equal, now, wait_for
from harness.labs import shared_lab
from scripts.scriptlab import AddressLab, service_at, write

SECONDS = 60 * float(os.environ.get("MINUTES", 0.05))  # for which the plugins go wrong
INTERVAL = int(os.environ.get("INTERVAL", 1))  # seconds between two runs of a plugin

SHELL = "#!/bin/sh\n"
WRONG = {
    "missing": None,
    "hanging": SHELL + "exec sleep 1000",
    "deaf": SHELL + "trap '' TERM; sleep 1000",
    "stopped": SHELL + "kill -STOP $$",
    "lingering": SHELL + "(trap '' TERM; exec sleep 1000) >/dev/null 2>&1 & sleep 1000",
    "flooding": SHELL + "exec yes CRITICAL",
    "binary": SHELL + "head -c 20000 /dev/urandom; exit 99",
    "exit-3": SHELL + "echo UNKNOWN; exit 3",
    "exit-127": SHELL + "exit 127",
    "killed": SHELL + "echo CRITICAL; kill -KILL $$",
    "syntax-error": SHELL + "if then",
    "windows": "#!/bin/sh\r\nexit 0\r\n",
}
BLOCK = 'check "%s" { plugin = "@HERE@/%s"  interval = %ds  timeout = 1s  fall = 1  warning_is_bad = true }\n'


@shared_lab
def lab(build):
    with AddressLab(build, "ttl = 30s\n" + "".join(BLOCK % (name, name, INTERVAL) for name in WRONG)) as lab:
        for node in lab.databases():
            for name in WRONG:
                write(os.path.join(node.dir, name), SHELL + "echo OK")
        yield lab.start_pair()


def results(node):
    return {c["result"] for c in service_at(node)["checks_here"]}


def footprint(node, pids):
    """Processes of the machine; descriptors and KiB of executor and engine."""
    pages = 0
    for pid in pids:
        with open("/proc/%d/statm" % pid, encoding="ascii") as file:
            pages += int(file.read().split()[1])
    return len(node.pids()), sum(len(os.listdir("/proc/%d/fd" % pid)) for pid in pids), pages * 4


@pytest.mark.own_lab
@pytest.mark.timeout(600 + SECONDS)
def test_wrong_plugins_move_nothing(lab):
    master, standby = lab.wait_whole()
    for node in lab.databases():
        wait_for("good results", lambda: results(node) == {"OK"}, 120, 0.5)
    engine = master.processes("engine")[0]
    with open("/proc/%d/stat" % engine, encoding="ascii") as file:
        pids = [engine, int(file.read().rsplit(")")[-1].split()[1])]
    epoch, before = service_at(master)["epoch"], footprint(master, pids)
    for name, text in WRONG.items():
        os.unlink(os.path.join(master.dir, name))
        if text:
            write(os.path.join(master.dir, name), text)
    wait_for("all to be UNKNOWN", lambda: results(master) == {"UNKNOWN"}, 120, 0.5)
    print(master.ctl("status", check=False), flush=True)
    begun = now()
    while now() < begun + SECONDS:
        time.sleep(min(60, SECONDS))  # the fault lasts
        equal((lab.master(), service_at(master)["epoch"]), (master.name, epoch), "master and epoch")
        equal(results(master), {"UNKNOWN"}, "the results")
        found = footprint(master, pids)
        print("%5.0f s: the same master; %d processes, %d descriptors, %d KiB" % (now() - begun, *found), flush=True)
        check(all(found[i] <= before[i] + 5 * len(WRONG) for i in (0, 1)), "processes or descriptors pile up")
    write(os.path.join(master.dir, "missing"), SHELL + "echo CRITICAL; exit 2")
    lab.wait_master(standby)
