#!/usr/bin/env python3
"""What applications with default timeouts see when the master changes, beside Patroni with vip-manager.

Each application has four connections. Two write every 20 ms, and two nearly always wait for a write that takes 0.2 s.
They retry after 20 ms. "again" is the time from the event until the application writes again, "wait" is the longest
time that one of its connections went without a result, and "errors" includes failed attempts to reconnect."""

import contextlib
import importlib
import math
import statistics
import sys
import time
from pathlib import Path

import managers
import marialab
import patronis
import poolers
import waiters
from expect import Failure, now, run, wait_for
from lab import VIP, Lab
from pairlab import fit_pair, pick_moment
from script import parser_of, sandbox

cpu_seconds = importlib.import_module("bench-idle").cpu_seconds

CLIENTS = Path(__file__).resolve().parent / "clients"
JARS = ":".join("/usr/share/java/%s.jar" % name for name in ("HikariCP", "postgresql", "slf4j-api", "slf4j-nop"))
POSTGRES = 2 * ["INSERT INTO visits VALUES (1)"] + 2 * ["INSERT INTO visits SELECT 1 FROM pg_sleep(0.2)"]
MARIADB = 2 * ["INSERT INTO visits VALUES (1)"] + 2 * ["INSERT INTO visits VALUES (sleep(0.2))"]
AGE = 2  # of the youngest connection when the event begins
TIMEOUT = 60
CROWD = 5000
ROW = "%-10s %-17s %-24s %6s %6s %6s"


def libpq(dsn):
    return (sys.executable, str(CLIENTS / "client.py"), "postgres", dsn, *POSTGRES)


APPLICATIONS = {
    "libpq": libpq("host=%s user=app dbname=postgres" % VIP),
    "PgBouncer elsewhere": libpq(poolers.dsn(poolers.ELSEWHERE)),
    "PgBouncer on the nodes": libpq(poolers.dsn(VIP)),
    "HAProxy": libpq("host=127.0.0.1 port=5000 user=app dbname=postgres"),
    "JDBC with HikariCP": ("java", "-XX:TieredStopAtLevel=1", "-cp", JARS, str(CLIENTS / "Client.java"),
                           "jdbc:postgresql://%s/postgres?user=app" % VIP, *POSTGRES),
    "MariaDB Connector/C": (sys.executable, str(CLIENTS / "client.py"), "mariadb", VIP, *MARIADB),
}


class Failoverd(managers.Failoverd):
    def adapt_haproxy(self, text):
        return text


class Patroni(managers.Patroni):
    store = "etcd"  # Debian's vip-manager needs version 2 of its API

    def start_on(self, node):
        """vip-manager has its default interval."""
        super().start_on(node)
        run("ip", "-n", node.namespace, "addr", "flush", "to", VIP)
        self.lab.follow_program(node.namespace, "vip-manager", "--ip", VIP, "--netmask", "24", "--interface", "eth0",
                                "--trigger-key", "/service/%s/leader" % patronis.SCOPE, "--trigger-value", node.name,
                                "--dcs-endpoints", "http://%s:4001" % node.address)

    def adapt_haproxy(self, text):
        return text.replace("/v1/services/orders", "").replace("port 4001", "port %d" % patronis.REST)


EVENTS = {**managers.EVENTS, "restart": lambda manager, primary, standby: manager.restart(primary)}


class Application:
    def __init__(self, lab, command):
        self.program = lab.follow_program(lab.client, *command)

    def results(self, kind):
        """The thread and the time of each."""
        return [(int(words[1]), float(words[2])) for words in map(str.split, self.program.lines) if words[:1] == [kind]]

    def works_since(self, moment):
        return len({thread for thread, at in self.results("ok") if at > moment}) == len(POSTGRES)

    def figures(self, since, served):
        """@served: a moment at which the new master served. A thread that has written nothing since then hangs."""
        def longest_gap(threads):
            times = sorted(at for thread, at in self.results("ok") if thread in threads)
            times += [math.inf] * (times[-1] < served)
            return max((b - a, b - since) for a, b in zip(times, times[1:]) if b >= since)

        threads = range(len(POSTGRES))
        return (longest_gap(threads)[1], max(longest_gap([thread])[0] for thread in threads),
                sum(at >= since for _, at in self.results("error")))


def start_proxies(manager, names, stack):
    """New ones for each round, which inherit no connection that hangs."""
    lab = manager.lab
    if "PgBouncer elsewhere" in names:
        stack.callback(poolers.start(lab, lab.client).stop)
    for node in lab.databases() if "PgBouncer on the nodes" in names else ():
        stack.callback(poolers.start_on(node).stop)
    if "HAProxy" in names:
        path = Path(lab.dir, "haproxy.cfg")
        path.write_text(manager.adapt_haproxy(poolers.snippet("HAProxy")))
        stack.callback(lab.follow_program(lab.client, "haproxy", "-db", "-f", str(path)).stop)


def measure(manager, names, event):
    lab, (primary, standby) = manager.lab, manager.ready()
    with contextlib.ExitStack() as stack:
        start_proxies(manager, names, stack)
        applications = [Application(lab, APPLICATIONS[name]) for name in names]
        for application in applications:
            stack.callback(application.program.stop)

        def all_work_since(moment):
            return all(application.works_since(moment) for application in applications)

        def are_settled():
            """HAProxy takes every server for the master until it has checked it."""
            errors = [at for application in applications for _, at in application.results("error")]
            return all_work_since(max([started, *errors]) + AGE)

        wait_for("the applications to work", lambda: all_work_since(0), TIMEOUT, 0.2)
        started = now()
        wait_for("their connections to age", are_settled, TIMEOUT, 0.2)
        pick_moment(1.5)
        old_server, since = primary.postmaster(), now()
        EVENTS[event](manager, primary, standby)
        wait_for("a new master", lambda: any(node.postmaster() not in (0, old_server) and node.is_primary()
                                             for node in lab.databases()), 240, 0.5)
        served = now()
        with contextlib.suppress(Failure):
            wait_for("all to write again", lambda: all_work_since(served + 1), since + TIMEOUT - now(), 0.5)
        figures = [application.figures(since, served) for application in applications]
    if event == "machine dies":
        manager.boot(primary)
    return figures


def seconds(value):
    return ">%d" % TIMEOUT if value == math.inf else "%.2f" % value


def compare(manager, names, options):
    manager.ready()[0].sql("CREATE TABLE %svisits (n int)" % ("test." if isinstance(manager.lab, marialab.Lab) else ""))
    for event in options.event or EVENTS:
        rounds = [measure(manager, names, event) for _ in range(options.rounds)]
        for name, figures in zip(names, zip(*rounds)):
            again, waits, errors = zip(*figures)
            print(ROW % (manager.name, event, name, seconds(statistics.median(again)), seconds(max(waits)),
                         statistics.median_high(errors)), flush=True)


def with_pgbouncer(options, is_on_nodes, names):
    with Lab(build=options.build) as lab:
        lab.extra = poolers.hooks(lab, is_on_nodes)
        with contextlib.ExitStack() as stack:  # the hooks of the first promotion need one
            for namespace in [node.namespace for node in lab.databases()] if is_on_nodes else [lab.client]:
                stack.callback(poolers.start(lab, namespace).stop)
            for node in lab.nodes.values():
                Path(node.conf).write_text(lab.configuration(node))
            manager = Failoverd(lab).start_pair("async")
        compare(manager, names, options)


def postgres(options):
    with_pgbouncer(options, False, ["libpq", "PgBouncer elsewhere", "HAProxy", "JDBC with HikariCP"])


def on_the_nodes(options):
    with_pgbouncer(options, True, ["libpq", "PgBouncer on the nodes"])


def mariadb(options):
    with marialab.Lab(build=options.build) as lab:
        compare(Failoverd(lab).start_pair("async"), ["MariaDB Connector/C"], options)


def patroni(options):
    with Lab(build=options.build) as lab:
        compare(Patroni(lab).start_pair("async"), [name for name in APPLICATIONS if "MariaDB" not in name], options)


def percent_of_a_core(node):
    before, began = cpu_seconds(node)[0], now()
    time.sleep(60)
    return 100 * (cpu_seconds(node)[0] - before) / (now() - began)


def crowd(options):
    """The connections lead to a port of the virtual IP that never answers, which is all the same to failoverd."""
    with Lab(build=options.build) as lab:
        primary, _ = fit_pair(lab.start_pair())
        print("an idle master's failoverd and agent: %.2f%% of a core" % percent_of_a_core(primary), flush=True)
        for number in range(options.rounds):
            primary, _ = fit_pair(lab)
            with waiters.Waiters() as clients, waiters.listen(primary.namespace, 9000 + number) as listener:
                clients.connect(lab.client, VIP, listener, CROWD)
                time.sleep(AGE)
                if number == 0:
                    print("with %d connections: %.2f%%" % (CROWD, percent_of_a_core(primary)), flush=True)
                pick_moment(1.5)
                since = now()
                primary.die()
                times = clients.wait_reset(TIMEOUT) or [math.inf]
                print("its machine dies: %d connections were reset, from %s to %s s later"
                      % (len(times), seconds(times[0] - since), seconds(times[-1] - since)), flush=True)
            primary.boot()


SECTIONS = {run_it.__name__.replace("_", "-"): run_it for run_it in (postgres, on_the_nodes, mariadb, patroni, crowd)}


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--section", action="append", choices=SECTIONS)
    parser.add_argument("--event", action="append", choices=EVENTS)
    options = parser.parse_args()
    with sandbox():
        print("%d rounds: the median of again and errors, and the maximum of wait; in seconds" % options.rounds)
        print(ROW % ("manager", "event", "application", "again", "wait", "errors"))
        for name in options.section or SECTIONS:
            SECTIONS[name](options)


if __name__ == "__main__":
    main()
