"""The records of priority alert that the daemons of all labs have written, for harness/alerts.py."""

import os
from typing import Iterable

MARK = b"] ALARM: "

_logs = {}  # by device and inode: a file that is open for reading, and outlives the removal of its lab
_found = []


def watched_log(path):
    """Opens the file to which a daemon is to append its standard error."""
    log = open(path, "ab")
    status = os.fstat(log.fileno())
    if os.path.isfile(path) and (status.st_dev, status.st_ino) not in _logs:
        _logs[status.st_dev, status.st_ino] = open(path, "rb")
    return log


def add(lines: Iterable[str]) -> None:
    """For a lab whose daemons write to a journal."""
    _found.extend(lines)


def take():
    """The alerts since the last call."""
    for key, log in list(_logs.items()):
        is_gone = not os.path.exists(log.name)
        add(line.decode(errors="replace").strip() for line in log if MARK in line)
        if is_gone:
            _logs.pop(key).close()
    found, _found[:] = list(_found), []
    return found
