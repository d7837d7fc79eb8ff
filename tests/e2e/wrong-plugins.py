#!/usr/bin/env python3
"""The master's plugins go wrong in all ways at once, beside a green standby: nothing moves and nothing piles up.
At the end one says CRITICAL, to show that a single vote would have been enough. Root."""

import argparse
import os
import sys
import time

from expect import check, equal, now, wait_for
from scriptlab import AddressLab, service_at, write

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


def results(node):
    return {c["result"] for c in service_at(node)["checks_here"]}


def footprint(node, pids):
    """Processes of the machine; descriptors and KiB of executor and engine."""
    pages = 0
    for pid in pids:
        with open("/proc/%d/statm" % pid, encoding="ascii") as file:
            pages += int(file.read().split()[1])
    return len(node.pids()), sum(len(os.listdir("/proc/%d/fd" % pid)) for pid in pids), pages * 4


def endure(lab, seconds):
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
    while now() < begun + seconds:
        time.sleep(min(60, seconds))  # nothing is to happen, and no condition shows that
        equal((lab.master(), service_at(master)["epoch"]), (master.name, epoch), "master and epoch")
        equal(results(master), {"UNKNOWN"}, "the results")
        found = footprint(master, pids)
        print("%5.0f s: the same master; %d processes, %d descriptors, %d KiB" % (now() - begun, *found), flush=True)
        check(all(found[i] <= before[i] + 5 * len(WRONG) for i in (0, 1)), "processes or descriptors pile up")
    write(os.path.join(master.dir, "missing"), SHELL + "echo CRITICAL; exit 2")
    lab.wait_master(standby)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--interval", type=int, default=1, help="seconds between two looks")
    options = parser.parse_args()
    blocks = "".join(BLOCK % (name, name, options.interval) for name in WRONG)
    with AddressLab(options.build, "ttl = 30s\n" + blocks) as lab:
        for node in lab.databases():
            for name in WRONG:
                write(os.path.join(node.dir, name), SHELL + "echo OK")
        lab.start()
        endure(lab, options.seconds)
    print("1 passed, 0 failed")


if __name__ == "__main__":
    sys.exit(main())
