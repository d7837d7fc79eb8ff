#!/usr/bin/env python3
"""What failoverd writes to a real systemd-journald, and that one that hangs stops nothing.

    journal.py [--build DIR]

The journal has a /run of its own, in a mount namespace that ends with the test. Root."""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile

from expect import run, wait_for

JOURNALD = "/lib/systemd/systemd-journald"
SOCKET = "/run/systemd/journal/socket"
RECORDS = 50  # more than its socket has room for, by the kernel's default
CONFIGURATION = """node "a" { data_dir = "/run/data"  run_dir = "/run/own"  user = "nobody" }
cluster "c" { member "a" { address = "127.0.0.1" } }
service "front" { vip { address = "192.0.2.1/32"  interface = "lo" }  check "root" { file = "/run" } }
"""


def log_one(build, directory, name):
    """Has failoverd complain about a configuration that is not there, as under the service manager."""
    path = os.path.join(directory, "stderr")
    with open(path, "w", encoding="ascii") as stderr:
        stat = os.fstat(stderr.fileno())
        subprocess.run([os.path.join(build, "failoverd"), "-c", "/nowhere/" + name], stderr=stderr, timeout=20,
                       env=dict(os.environ, JOURNAL_STREAM="%d:%d" % (stat.st_dev, stat.st_ino)), check=False)
    with open(path, encoding="utf-8") as stderr:
        return stderr.read()


def records(match="SYSLOG_IDENTIFIER=failoverd"):
    lines = run("journalctl", "-D", "/run/log/journal", match, "-o", "json", check=False).splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")]


def record_has_text_and_priority(build, directory, journald):
    del journald
    assert log_one(build, directory, "first\nline") == "", "standard error is left alone"
    record = wait_for("the record", records, 10)[0]
    assert record["MESSAGE"] == "cannot open /nowhere/first\nline: No such file or directory", record
    assert record["PRIORITY"] == "3", record


def journal_that_hangs_stops_nothing(build, directory, journald):
    journald.send_signal(signal.SIGSTOP)
    try:
        for i in range(RECORDS):
            log_one(build, directory, str(i))  # a time-out, if it waits
    finally:
        journald.send_signal(signal.SIGCONT)
    log_one(build, directory, "last")
    wait_for("the journal to go on", lambda: "/nowhere/last" in records()[-1]["MESSAGE"], 10)


def text_names_the_service(build, directory, journald):
    del journald
    with open("/run/failoverd.conf", "w", encoding="ascii") as file:
        file.write(CONFIGURATION)
    run("ip", "link", "set", "lo", "up")
    with open(os.path.join(directory, "stderr"), "w", encoding="ascii") as stderr:
        stat = os.fstat(stderr.fileno())
        daemon = subprocess.Popen(["unshare", "--pid", "--fork", "--mount-proc", "--kill-child",
                                   os.path.join(build, "failoverd"), "-c", file.name], stderr=stderr,
                                  env=dict(os.environ, JOURNAL_STREAM="%d:%d" % (stat.st_dev, stat.st_ino)))
    try:
        wait_for("the check", lambda: any("service front: check root is" in r["MESSAGE"]
                                          for r in records("FAILOVERD_SERVICE=front")), 30, 0.1)
    finally:
        daemon.kill()
        daemon.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build")
    parser.add_argument("--inside")
    options = parser.parse_args()
    if not options.inside:
        directory = tempfile.mkdtemp(prefix="failoverd-journal-")
        try:
            return subprocess.call(["unshare", "-m", "-n", "--", sys.executable, *sys.argv, "--inside", directory])
        finally:
            shutil.rmtree(directory)
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    os.makedirs("/run/log/journal")
    os.makedirs(os.path.dirname(SOCKET))
    with subprocess.Popen([JOURNALD], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as journald:
        try:
            wait_for("the journal", lambda: os.path.exists(SOCKET), 10)
            for test in (record_has_text_and_priority, journal_that_hangs_stops_nothing, text_names_the_service):
                test(options.build, options.inside, journald)
                print("passed  " + test.__name__, flush=True)
        finally:
            journald.terminate()
    print("3 passed, 0 failed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
