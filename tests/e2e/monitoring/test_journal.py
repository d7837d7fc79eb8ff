"""What failoverd writes to a real systemd-journald, and that one that hangs stops nothing."""

import json
import os
import signal
import subprocess

import pytest

from expect import LIMIT, run, wait_for
from harness.isolation import tmpfs

JOURNALD = "/lib/systemd/systemd-journald"
SOCKET = "/run/systemd/journal/socket"
RECORDS = 50  # more than its socket has room for, by the kernel's default
CONFIGURATION = """node "a" { data_dir = "/run/data"  run_dir = "/run/own"  user = "nobody" }
cluster "c" { member "a" { address = "127.0.0.1" } }
service "front" { vip { address = "192.0.2.1/32"  interface = "lo" }  check "root" { file = "/run" } }
"""

pytestmark = pytest.mark.needs("systemd")


@pytest.fixture
def journald(sandbox):
    """With a /run of its own."""
    with tmpfs("/run"):
        os.makedirs("/run/log/journal")
        os.makedirs(os.path.dirname(SOCKET))
        with subprocess.Popen([JOURNALD], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                wait_for("the journal", lambda: os.path.exists(SOCKET))
                yield process
            finally:
                process.terminate()


def log_one(build, directory, name):
    """Has failoverd complain about a configuration that is not there, as under the service manager."""
    path = os.path.join(directory, "stderr")
    with open(path, "w", encoding="ascii") as stderr:
        stat = os.fstat(stderr.fileno())
        subprocess.run([os.path.join(build, "failoverd"), "-c", "/nowhere/" + name], stderr=stderr, timeout=LIMIT,
                       env=dict(os.environ, JOURNAL_STREAM="%d:%d" % (stat.st_dev, stat.st_ino)), check=False)
    with open(path, encoding="utf-8") as stderr:
        return stderr.read()


def records(match="SYSLOG_IDENTIFIER=failoverd"):
    lines = run("journalctl", "-D", "/run/log/journal", match, "-o", "json", check=False).splitlines()
    return [json.loads(line) for line in lines if line.startswith("{")]


def test_record_has_text_and_priority(build, sandbox, journald):
    assert log_one(build, sandbox, "first\nline") == "", "standard error is left alone"
    record = wait_for("the record", records, poll=0.1)[0]
    assert record["MESSAGE"] == "cannot open /nowhere/first\nline: No such file or directory", record
    assert record["PRIORITY"] == "3", record


def test_journal_that_hangs_stops_nothing(build, sandbox, journald):
    journald.send_signal(signal.SIGSTOP)
    try:
        for i in range(RECORDS):
            log_one(build, sandbox, str(i))  # a time-out, if it waits
    finally:
        journald.send_signal(signal.SIGCONT)
    wait_for("the journal to empty its socket", lambda: run("ss", "-Hxa", "src", SOCKET).split()[2] == "0", poll=0.1)
    log_one(build, sandbox, "last")
    wait_for("the journal to go on", lambda: any("/nowhere/last" in r["MESSAGE"] for r in records()), poll=0.1)


def test_text_names_the_service(build, sandbox, journald):
    with open("/run/failoverd.conf", "w", encoding="ascii") as file:
        file.write(CONFIGURATION)
    with open(os.path.join(sandbox, "stderr"), "w", encoding="ascii") as stderr:
        stat = os.fstat(stderr.fileno())
        daemon = subprocess.Popen(["unshare", "--pid", "--fork", "--mount-proc", "--kill-child",
                                   os.path.join(build, "failoverd"), "-c", file.name], stderr=stderr,
                                  env=dict(os.environ, JOURNAL_STREAM="%d:%d" % (stat.st_dev, stat.st_ino)))
    try:
        wait_for("the check", lambda: any("service front: check root is" in r["MESSAGE"]
                                          for r in records("FAILOVERD_SERVICE=front")), poll=0.1)
    finally:
        daemon.kill()
        daemon.wait()
