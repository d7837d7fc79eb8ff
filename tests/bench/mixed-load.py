"""All at once on three members with a million keys: listings, recursive deletes, ten thousand clients that wait for
changes, four thousand silent ones, and 64 services. No service may lose its master, /primary must be answered within
50 ms at the 99th percentile, and memory must not grow. Root.

    mixed-load.py [--build DIR] [--minutes N] [--keys N] [--addresses N] [--within MSEC]"""

import contextlib
import functools
import http.client
import json
import os
import subprocess
import sys
import threading

from expect import now, wait_for
from script import parser_of, sandbox
from store.crowd import Crowd, request
from storelab import API, Store, StoreLab, ask, key

SERVICES, ADDRESSES = 64, 16  # documented limits
WATCHERS, SILENT = 10000, 4000
TOPICS = 100  # of which each has as many watchers
NEWS_SECONDS = 0.5  # between two changes that somebody waits for
LIST_SECONDS = 5
DELETE_SECONDS = 20
FOLDERS = 10  # of all keys
CHECK_MSEC = 20  # between two checks of health
CHECK_MAX = 50  # milliseconds, at the 99th percentile
COMPLAINTS = 10  # lines that are shown of each journal
MEMORY_SECONDS = 2
MEMORY_GROWTH_MAX = 1.1  # of the last third over the one before


class Member(Store):
    """With as many services as there may be, and the priority that the unit gives."""

    def __init__(self, lab, name, number, n_addresses):
        super().__init__(lab, name, number)
        self.n_addresses = n_addresses

    def configure(self):
        super().configure()
        with open(self.conf, "r+", encoding="ascii") as file:
            usual = file.read().replace("  snapshot_size = 1MiB", "")
            file.seek(0)
            file.truncate()
            file.write(usual)
            for number in range(SERVICES):
                vips = "".join('  vip { address = "10.80.%d.%d/24"  interface = "eth0" }\n' % (number, i + 1)
                               for i in range(self.n_addresses))
                file.write('service "s%02d" {\n%s}\n' % (number, vips))

    def start(self):
        self.spawn("nice", "-n", "-10", os.path.join(self.lab.build, "failoverd"), "-c", self.conf)

    def prefer_sessions(self):
        """Which failoverd does by itself where a unit allows it."""
        for pid in self.pids():
            with contextlib.suppress(OSError), open("/proc/%s/autogroup" % pid, "w", encoding="ascii") as file:
                file.write("-10")

    def masters(self):
        """Holder and epoch of each service, as this member knows them."""
        return {s["name"]: (s["holder"], s["epoch"]) for s in ask(self.address, "GET", "/v1/status")[2]["services"]}

    def memory(self):
        """MiB that the engine has for itself."""
        with open("/proc/%d/status" % self.engine(), encoding="ascii") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("RssAnon")) / 1024

    def processor(self):
        """Seconds that the engine ran, and that it waited for a processor which somebody else had."""
        with open("/proc/%d/schedstat" % self.engine(), encoding="ascii") as file:
            return [int(nsec) / 1e9 for nsec in file.read().split()[:2]]


class Checks:
    """A load balancer that asks one member for /primary, each time on a connection of its own."""

    def __init__(self, lab, store):
        self.path = os.path.join(lab.dir, "checks-" + store.name)
        with open(self.path, "w", encoding="ascii") as file:
            self.process = subprocess.Popen([os.path.join(lab.build, "bench", "kv-pulse"), str(CHECK_MSEC),
                                             "%s:%d" % (store.address, API), "/primary"], stdout=file)
        self.begun = now()

    def stop(self):
        """Of each answer the milliseconds it took, and the second in which it was asked for, sorted; the statuses."""
        failed = self.process.poll() is not None
        self.process.terminate()
        self.process.wait()
        if failed:
            raise AssertionError("a check of health got no answer")
        with open(self.path, encoding="ascii") as file:
            rows = [line.split() for line in file if line.endswith("\n")]
        answers = sorted((int(took) / 1000, int(sent) / 1e6 - self.begun) for sent, took, _ in rows)
        return answers, {int(status) for _, _, status in rows}


class Work:
    """Something that is done again and again beside the rest; knows how often, and how long it took at most: all of
    it, or the seconds that the body returns."""

    def __init__(self, name, interval, body):
        self.name, self.interval, self.body = name, interval, body
        self.n, self.longest, self.problems = 0, 0.0, []
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.over.is_set():
            begun = now()
            try:
                took = self.body(self.n) or now() - begun
                self.n += 1
                self.longest = max(self.longest, took)
            except Exception as problem:
                self.problems.append("%s: %s" % (type(problem).__name__, problem))
            self.over.wait(max(0.0, begun + self.interval - now()))

    def stop(self):
        self.over.set()
        self.thread.join()


class Mixed:
    def __init__(self, lab, options):
        self.lab, self.options = lab, options
        self.leader = lab.leader()
        self.missed = []
        self.memory = {store: [] for store in lab.stores}
        self.heard = 0

    def say(self, what, figure, met=True):
        if not met:
            self.missed.append(what)
        print("%-46s %s%s" % (what, figure, "" if met else "   NOT MET"), flush=True)

    def fill(self, n, directory):
        tool = [os.path.join(self.lab.build, "bench", "kv-load"), "fill", "256", "0", "%dx100%s" % (n, directory),
                "%s:%d" % (self.leader.address, API)]
        result = json.loads(subprocess.run(tool, check=True, stdout=subprocess.PIPE, text=True).stdout)
        if result["errors"] or result["operations"] != n:
            raise AssertionError("wrote %(operations)d keys with %(errors)d errors" % result)

    # What clients do.

    def list_keys(self, n):
        """Each member in turn; one time in ten everything."""
        store = self.lab.stores[n % len(self.lab.stores)]
        path = "/v2/keys/all" + ("" if n % 10 == 9 else "/%d" % (n % FOLDERS))
        connection = http.client.HTTPConnection(store.address, API, timeout=120)
        with contextlib.closing(connection):
            connection.request("GET", path + "?recursive=true")
            answer = connection.getresponse()
            size = 0
            while True:
                part = answer.read(1 << 20)
                if not part:
                    break
                size += len(part)
                last = part
        if answer.status != 200 or not last.rstrip().endswith(b"}") or size < 100 * self.options.keys / FOLDERS:
            raise AssertionError("%s: status %d, %d bytes" % (path, answer.status, size))

    def delete_keys(self, n):
        directory = "/heap/%d" % n
        self.fill(self.options.keys // FOLDERS, directory)
        begun = now()
        status, _, answer = key(self.leader.address, "DELETE", directory, query="?recursive=true", timeout=30)
        if status != 200:
            raise AssertionError("DELETE: %d %s" % (status, answer))
        return now() - begun

    def tell_news(self, n):
        status = key(self.lab.stores[n % 3].address, "PUT", "/news/%d" % (n % TOPICS), {"value": n}, timeout=10)[0]
        if status not in (200, 201):
            raise AssertionError("PUT: %d" % status)

    def note_memory(self, _):
        for store, values in self.memory.items():
            values.append(store.memory())

    def listen(self, crowd, seconds):
        """Who heard of a change waits for the next one."""
        end = now() + seconds
        while now() < end:
            for fd, text in crowd.hear(0.2):
                if b'"action"' in text:
                    self.heard += 1
                    crowd.clients[fd].sendall(crowd.texts[fd])
                if now() > end:
                    break

    # What must be true.

    def judge_checks(self, store, checks):
        answers, statuses = checks.stop()
        took = [answer[0] for answer in answers]
        p99 = took[int(0.99 * (len(took) - 1))]
        self.say("/primary at %s" % store.name,
                 "%d times, status %s, median %.1f ms, 99 %% within %.1f ms, longest %.1f ms" %
                 (len(took), sorted(statuses), took[len(took) // 2], p99, took[-1]),
                 p99 <= self.options.within and len(statuses) == 1)
        print("    the longest: " + ", ".join("%.0f ms after %.1f s" % answer for answer in answers[:-8:-1]))

    def show_processor(self, store, before):
        """On a machine that has other things to do, figures say less of the product."""
        ran, waited = (after - then for after, then in zip(store.processor(), before))
        self.say("engine of %s" % store.name, "ran for %.0f s, and waited %.0f s for a processor" % (ran, waited))

    def judge_memory(self, store):
        values = self.memory[store]
        third = len(values) // 3
        before, last = max(values[third:2 * third]), max(values[2 * third:])
        self.say("memory of %s" % store.name, "%.0f MiB at first, at most %.0f, then %.0f" % (values[0], before, last),
                 last <= before * MEMORY_GROWTH_MAX)

    def judge_work(self, work):
        self.say(work.name, "%d, longest %.1f s%s" % (work.n, work.longest, "; " + "; ".join(work.problems[:3])
                                                      if work.problems else ""), work.n > 0 and not work.problems)

    def judge_masters(self, before):
        after = self.leader.masters()
        changed = [name for name in before if after[name] != before[name]]
        self.say("services that lost their master", "%d of %d" % (len(changed), len(before)), not changed)
        for store in self.lab.stores if changed else []:
            for line in [line for line in store.log().split("\n") if "warning: " in line][:COMPLAINTS]:
                print("    %s: %s" % (store.name, line))

    def measure(self):
        begun = now()
        for folder in range(FOLDERS):
            self.fill(self.options.keys // FOLDERS, "/all/%d" % folder)
        self.say("%d keys written" % self.options.keys, "%.0f s" % (now() - begun))
        before = wait_for("a master of each service", self.all_masters, 60, 0.2)
        waiting, silent = Crowd(self.leader.address), Crowd(self.leader.address)
        for topic in range(TOPICS):
            waiting.join(WATCHERS // TOPICS, request("/v2/keys/news/%d?wait=true" % topic))
        silent.join(SILENT)
        processors = [(store, store.processor()) for store in self.lab.stores]
        checks = [(store, Checks(self.lab, store)) for store in self.lab.stores]
        works = [Work("listings", LIST_SECONDS, self.list_keys),
                 Work("recursive deletes", DELETE_SECONDS, self.delete_keys),
                 Work("changes that clients waited for", NEWS_SECONDS, self.tell_news),
                 Work("looks at the memory", MEMORY_SECONDS, self.note_memory)]
        self.listen(waiting, self.options.minutes * 60)
        for work in works:
            work.stop()
        for store, one in checks:
            self.judge_checks(store, one)
        for store, processor in processors:
            self.show_processor(store, processor)
        for work in works:
            self.judge_work(work)
        self.say("clients that heard of a change", str(self.heard), self.heard > 0)
        self.listen(waiting, 1)
        for _ in silent.hear(0.1):
            pass
        for name, crowd, n in (("clients that wait", waiting, WATCHERS), ("silent clients", silent, SILENT)):
            self.say(name + ", in the end", str(len(crowd.clients)), len(crowd.clients) == n)
        for store in self.lab.stores:
            self.judge_memory(store)
        self.judge_masters(before)

    def all_masters(self):
        found = self.leader.masters()
        return found if len(found) == SERVICES and all(master for master, _ in found.values()) else None


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--addresses", type=int, default=ADDRESSES)
    parser.add_argument("--within", type=float, default=CHECK_MAX, help="milliseconds for /primary")
    options = parser.parse_args()
    with sandbox(), StoreLab(options.build, kind=functools.partial(Member, n_addresses=options.addresses)) as lab:
        lab.start()
        for member in lab.stores:
            member.prefer_sessions()
        mixed = Mixed(lab, options)
        mixed.measure()
        if mixed.missed:
            lab.show_logs(20)
    return 1 if mixed.missed else 0


if __name__ == "__main__":
    sys.exit(main())
