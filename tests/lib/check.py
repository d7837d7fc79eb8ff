#!/usr/bin/env python3
"""Runs test programs, each with a time limit, and adds up what they counted. Those of units, "test-…", run as
many at a time as there are processors, each with a loopback of its own; the others one after the other.

    check.py [--limit SECONDS] [--logs FOLDER] [--file FILE] [NAME COMMAND [-- NAME COMMAND]...]

A file holds one "NAME COMMAND" a line. Those whose name begins with "+" run beside the others: most of them is
waiting, and nothing in them is in anybody's way. Those with "~" only compute: they get what time of the processors the
others leave, and three times the limit.

A program is counted by cmocka's closing lines or by its own last line "N passed, N failed"; one that
says neither counts as one test. The whole output of a program that failed is shown, and of others the
lines that begin with "SKIPPED"; that of all is kept in the folder of logs. Ends with what failed, a line each, and the
plain line "N passed, N failed"."""

import argparse
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor


def count(output, status):
    """(passed, failed) by what the program printed; a bad exit status is never a pass."""
    passed = failed = 0
    own = re.findall(r"^(\d+) passed, (\d+) failed\s*$", output, re.M)
    if own:
        passed, failed = int(own[-1][0]), int(own[-1][1])
    else:
        passed = sum(int(n) for n in re.findall(r"\[  PASSED  \] (\d+) test", output))
        failed = sum(int(n) for n in re.findall(r"^\[  FAILED  \]\s+\S+:? ?(\d+) test", output, re.M))
        if passed + failed == 0:
            passed = 1 if status == 0 else 0
    if status != 0 and failed == 0:
        failed = 1
    return passed, failed


def failures(output):
    """The lines of a program's output that name what failed; its last line if none does."""
    return re.findall(r"^(?:FAIL(?:ED)?|\[  FAILED  \]) +[^\d\s].*", output, re.M) or output.strip().split("\n")[-1:]


def run(command, limit, log):
    """Output and exit status; the whole process group is ended when its time is over."""
    with open(log, "wb") as file:
        process = subprocess.Popen(command, shell=True, stdout=file, stderr=subprocess.STDOUT,
                                   stdin=subprocess.DEVNULL, start_new_session=True)
        try:
            status = process.wait(timeout=limit)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGTERM)
            try:
                process.wait(timeout=20)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            file.write(b"\ntook longer than %d s\n" % limit)
            status = -1
    with open(log, "rb") as file:
        return file.read().decode("utf-8", "replace"), status


def run_job(job, options):
    """(line to print, output if it is to be seen, passed, failed)"""
    name, command = job
    began = time.monotonic()
    if is_unit(job) and os.geteuid() == 0:  # ports of one are not in the way of another
        command = "exec unshare -n sh -c " + shlex.quote("ip link set lo up; " + command)
    if is_spare(job):  # the kernel weighs sessions before processes
        command = "{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 19 sh -c " + shlex.quote(command)
    name = name.lstrip("+~")
    output, status = run(command, options.limit * (3 if is_spare(job) else 1), os.path.join(options.logs, name + ".log"))
    passed, failed = count(output, status)
    line = "%-40s %4d passed %4d failed %7.1f s" % (name, passed, failed, time.monotonic() - began)
    shown = output if failed else "".join(re.findall(r"^SKIPPED.*\n", output, re.M))
    return line, shown, passed, failed


def is_unit(job):
    return job[0].startswith("test-")


def is_beside(job):
    return job[0].startswith("+")


def is_spare(job):
    return job[0].startswith("~")


def results(jobs, options):
    """In the order of the jobs, but for those of units, which come first, and those beside the others, at the end."""
    def run_them(chosen, at_a_time):
        with ThreadPoolExecutor(at_a_time) as pool:
            yield from pool.map(lambda job: run_job(job, options), chosen)

    yield from run_them([job for job in jobs if is_unit(job)], os.cpu_count() if os.geteuid() == 0 else 1)
    rest = [job for job in jobs if not is_unit(job)]
    with ThreadPoolExecutor(1) as second, ThreadPoolExecutor(1) as third:
        beside = second.map(lambda job: run_job(job, options), filter(is_beside, rest))
        spare = third.map(lambda job: run_job(job, options), filter(is_spare, rest))
        for job in rest:
            if not is_beside(job) and not is_spare(job):
                yield run_job(job, options)
        yield from beside
        yield from spare


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--limit", type=int, default=600)
    parser.add_argument("--logs", default="build/check")
    parser.add_argument("--file")
    parser.add_argument("rest", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    os.makedirs(options.logs, exist_ok=True)
    jobs, job = [], []
    for word in options.rest + ["--"]:
        if word != "--":
            job.append(word)
        elif job:
            jobs.append((job[0], " ".join(job[1:])))
            job = []
    if options.file:
        with open(options.file, encoding="utf-8") as file:
            jobs += [tuple(line.split(None, 1)) for line in file if line.strip()]
    totals, complaints = [0, 0], []
    for line, output, passed, failed in results(jobs, options):
        totals[0] += passed
        totals[1] += failed
        complaints += ["%s: %s" % (line.split()[0], f) for f in failures(output)] if failed else []
        sys.stdout.write(output)
        print(line, flush=True)
    print("".join(complaint[:300] + "\n" for complaint in complaints), end="")
    print("%d passed, %d failed" % tuple(totals))
    return 1 if totals[1] else 0


sys.exit(main())
