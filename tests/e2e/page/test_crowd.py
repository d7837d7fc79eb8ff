"""A hundred open pages on one member of a cluster with 64 services. They make the requests of a real page, as
test_page.py has seen them. This measures the speed of an optimized build, so it runs through "make page-crowd"."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import threading
import time

import pytest

from expect import check, equal, now, wait_for
from harness.labs import shared_lab
from lab import SERVICE
from page.pagelab import PageLab, requests_of_a_page

PAGES, SECONDS = 100, 20
LOST = re.compile(r"releasing the service|was refused|not renewed in time|expired")

pytestmark = [pytest.mark.long, pytest.mark.timing]


@shared_lab
def lab(build):
    with PageLab(build, others=["web%d" % i for i in range(63)], profile=os.environ.get("PROFILE", "lan")) as lab:
        yield lab.start_pair()


class Page:
    def __init__(self):
        self.n_lines = 0
        self.saw_pause_at = None

    def watch(self, node, stop):
        *first, live, lag = requests_of_a_page(SERVICE)
        with contextlib.ExitStack() as stack:
            stream, other = (stack.enter_context(contextlib.closing(
                http.client.HTTPConnection(node.address, 4001, timeout=30))) for _ in range(2))

            def get(connection, path):
                connection.request("GET", path, headers={"X-Failoverd-Page": "1"})
                answer = connection.getresponse()
                equal(answer.status, 200, path)
                return answer

            for path in first:
                get(other, path).read()
            lines, lag_at = get(stream, live), 0
            while not stop.is_set():
                line = lines.readline()
                check(line, "the stream has ended")
                self.n_lines += 1
                if b'"paused":[true]' in line:
                    self.saw_pause_at = now()
                if now() > lag_at:
                    json.load(get(other, lag))
                    lag_at = now() + 10


def share_of_a_core(node):
    """Of the executor and the engine, over the next SECONDS."""
    pids = node.processes("executor") + node.processes("engine")

    def used():
        ticks = 0
        for pid in pids:
            with open("/proc/%d/stat" % pid, encoding="ascii") as file:
                ticks += sum(map(int, file.read().rsplit(")", 1)[1].split()[11:13]))
        return ticks / os.sysconf("SC_CLK_TCK")

    before, began = used(), now()
    time.sleep(SECONDS)
    return (used() - before) / (now() - began)


def leases(lab):
    return ([(s["holder"], s["epoch"]) for s in lab.status()["services"]],
            [LOST.findall(node.log()) for node in lab.nodes.values()])


def test_a_hundred_pages_cost_no_lease_and_little_time(lab):
    master, _ = lab.wait_well()
    idle = share_of_a_core(master)
    before, pages, stop = leases(lab), [Page() for _ in range(PAGES)], threading.Event()
    with concurrent.futures.ThreadPoolExecutor(PAGES) as pool:
        watching = [pool.submit(page.watch, master, stop) for page in pages]
        try:
            wait_for("all pages to be open", lambda: all(page.n_lines for page in pages), poll=0.1)
            busy = share_of_a_core(master)
            master.ctl("pause", SERVICE)
            paused_at = now()
            wait_for("all pages to hear of a pause", lambda: all(page.saw_pause_at for page in pages), poll=0.1)
        finally:
            stop.set()
            for watcher in watching:
                watcher.result()
    delay = max(page.saw_pause_at for page in pages) - paused_at
    print("    %.1f %% of a core without pages, %.1f %% with %d; the last page had a change after %.2f s"
          % (100 * idle, 100 * busy, PAGES, delay))
    equal(leases(lab), before)
    master.ctl("resume", SERVICE)
    check(busy - idle < 0.05, "the pages cost 5 % of a core or more")
    check(delay < 1, "a change took a second or more")
