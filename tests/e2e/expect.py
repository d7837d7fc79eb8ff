"""What a test waits for and compares, and how it runs commands."""

import contextlib
import http.client
import os
import signal
import subprocess
import time

LIMIT = 90  # seconds after which a wait is given up; not a claim about speed
REST_MAX = 0.5  # seconds between two looks, unless the caller asks for more


class Failure(AssertionError):
    pass


def check(condition, what):
    if not condition:
        raise Failure(what)


def equal(found, wanted, what=""):
    if found != wanted:
        raise Failure("%s: found %r, wanted %r" % (what, found, wanted))


def now():
    """Seconds on the clock that all processes of this machine share."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def wait_for(what, condition, limit=LIMIT, poll=0.01):
    """Returns what condition() returns as soon as it is true; fails after limit seconds. Who does not answer yet
    may do so in a moment."""
    end = now() + limit
    while True:
        result, problem, began = None, "", now()
        try:
            result = condition()
        except (OSError, http.client.HTTPException) as error:
            problem = " (%s)" % error
        if result:
            return result
        if began > end:
            raise Failure("waited %.1f s in vain: %s%s" % (limit, what, problem))
        # A condition that starts programs would otherwise take a whole core from the labs.
        time.sleep(max(poll, min(3 * (now() - began), REST_MAX)))


def run(*command, check=True, timeout=60, **options):
    """Runs a command and returns its output; its errors are in the exception."""
    if os.sched_getscheduler(0) == os.SCHED_IDLE:
        timeout = None  # it can wait for a core for any length of time; check.sh limits its CPU time
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            timeout=timeout, **options)
    if check and result.returncode != 0:
        raise Failure("%s: status %d\n%s" % (" ".join(command), result.returncode, result.stdout))
    return result.stdout


def pids_in(namespace):
    """Like "ip netns pids", without the cost of starting a program."""
    try:
        wanted = os.stat("/run/netns/" + namespace)
    except FileNotFoundError:
        return []
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.path.samestat(os.stat("/proc/%s/ns/net" % name), wanted):
                found.append(int(name))
    return found


def live_processes():
    """Those of our PID namespace, without zombies."""
    found = set()
    for name in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open("/proc/%s/stat" % name, "rb") as file:
            if file.read().rpartition(b") ")[2][:1] != b"Z":
                found.add(int(name))
    return found


def kill_pids(pids, number=signal.SIGKILL):
    """Those that have ended are left out. A server that is down has the number 0, which would mean our own group."""
    pids = [int(pid) for pid in pids]
    check(all(pid > 0 for pid in pids), "no process to signal: %s" % pids)
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass
