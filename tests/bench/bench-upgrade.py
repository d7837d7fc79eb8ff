#!/usr/bin/env python3
"""The pause of a major upgrade of a large, busy database, and of one with as many tables and a tenth of the rows.

The columns are in seconds:

  alone      "pg_upgrade --link" by itself, on a copy of the same data, while the cluster is idle
  estimate   the pause that the dry run announces
  pause      the longest time between two commits of a client that uses the virtual IP
  within     the part of it in which pg_upgrade ran
  extra      pause - alone
  history    what failoverd says of the pause
  protected  from the end of the pause until the service would survive the loss of its master
  command    how long "failoverctl upgrade" ran
  lost       the number of acknowledged commits that are missing afterwards"""

import json
import shutil
import time
from pathlib import Path

from expect import check, now, run, wait_for
from lab import timeline
from major.gates import write_program
from major.majorlab import MajorLab, all_programs, own_folder
from managers import LIMIT, Failoverd
from observer import unused_numbers
from script import parser_of, require_disk, sandbox
from workloads import ROWS, TABLES, Postgres

SECONDS = ("alone", "estimate", "pause", "within", "extra", "history", "protected", "command")
ROW = "%6s %6s %6s %8s %6s %6s %6s %7s %9s %7s %4s"
LOAD_SECONDS = 10  # before the upgrade
TIMED = """#!/bin/sh
case " $* " in *" --check "* | *" -V "* | *" --version "*) exec {0} "$@" ;; esac
date +%s.%N >{1} && {0} "$@" && date +%s.%N >>{1}
"""


def time_alone(lab, version):
    node, folder = lab.db1, own_folder(lab.dir + "/alone")
    old, new = lab.bin, lab.postgreses[version]

    def there(*command):
        node.as_postgres("env", "-C", folder, *command)

    there(old + "/pg_basebackup", "-h", node.socket_dir, "-c", "fast", "--no-sync", "--no-manifest", "-D", "old")
    Path(folder, "old/standby.signal").unlink(missing_ok=True)
    for name in "postgresql.conf", "postgresql.auto.conf":
        Path(folder, "old", name).write_text("")
    Path(folder, "old/pg_hba.conf").write_text("local all all trust\n")
    there(old + "/pg_ctl", "-D", "old", "-l", "log", "-t", "600", "-o", "-h '' -k " + folder, "start")
    there(old + "/pg_ctl", "-D", "old", "-t", "600", "stop")
    there(new + "/initdb", "-D", "new", "-E", "UTF8", "--locale=C", "--data-checksums")
    run("sync", "--file-system", folder, timeout=LIMIT)
    began = now()
    there(new + "/pg_upgrade", "--link", "-b", old, "-d", "old", "-D", "new")
    seconds = now() - began
    shutil.rmtree(folder)
    return seconds


def longest_gap(writer):
    times = [at for _, at in writer.acks()]
    return max(zip(times, times[1:]), key=lambda pair: pair[1] - pair[0])


def measure(manager, work, options):
    lab, found = manager.lab, {"alone": time_alone(manager.lab, options.to)}
    stamps = Path(own_folder(lab.dir + "/stamps"), "pg_upgrade")
    write_program(Path(lab.bin_of(options.to), "pg_upgrade"),
                  TIMED.format(lab.postgreses[options.to] + "/pg_upgrade", stamps))
    work.make_dirty(lab.db1)
    for node in lab.databases()[1:]:
        work.await_replay(lab.db1, node)
    run("sync", "--file-system", lab.dir, timeout=LIMIT)
    rehearsal = lab.begin_upgrade(options.to, "--dry-run", "-o", "json").expect(0).said
    found["estimate"] = json.loads(rehearsal)["estimated_pause_ms"] / 1000

    work.start_load(lab.db1)
    writer, began = work.write_by_address(options.build, unused_numbers()), now()
    wait_for("the clients", lambda: writer.last_ack() > began + LOAD_SECONDS, poll=0.5)
    began, began_wall, command = now(), time.time(), lab.begin_upgrade(options.to)

    def goes_on():
        check(command.process.poll() in (None, 0), command.said)
        errors = writer.errors(began)
        return errors and writer.last_ack() > int(errors[0].split()[1]) / 1e6

    wait_for("commits after the pause", goes_on, LIMIT, 0.1)
    wait_for("the protection", manager.is_protected, LIMIT, 0.1)
    last, first = longest_gap(writer)
    found.update(pause=first - last, protected=now() - first)
    command.expect(0)
    found["command"] = now() - began
    lab.follow(options.to)
    start, end = map(float, stamps.read_text().split())
    found.update(within=end - start, extra=found["pause"] - found["alone"], history=lab.record()["pause_ms"] / 1000)
    for at, node, text in timeline(lab.databases(), began_wall) if options.journal else []:
        print("    %7.3f %s %s" % (at - began_wall - (last - began), node, text))
    check(len(lab.record()["linked"]) == len(lab.databases()) - 1, "a standby was cloned")
    return found, len(lab.missing(writer.acks()))


def upgrade_one(postgreses, scale, options):
    with MajorLab(options.build, postgreses, n_databases=options.nodes, replication="async") as lab:
        manager, work = Failoverd(lab), Postgres(lab, scale, options.rate)
        work.tables, work.rows = range(1, options.tables + 1), max(int(ROWS * scale), 1)
        work.log_mib = max(work.log_mib, 64)
        manager.start()
        work.fill(manager, lab.db1)
        for node in lab.databases()[1:]:
            manager.add_standby(node)
        manager.replicate("sync" if options.nodes == 2 else "strict")
        manager.ready()
        size = work.size_mib(lab.db1)
        found, n_lost = measure(manager, work, options)
        print(ROW % (size, options.tables, *("%.1f" % found[name] for name in SECONDS), n_lost), flush=True)


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--scales", nargs="+", type=float, default=[0.1, 1], help="of the rows; 1 gives 3.7 GiB")
    parser.add_argument("--tables", type=int, default=TABLES, help="at least 20")
    parser.add_argument("--to", type=int, choices=[17, 18], default=18, help="the new version; the old one is 15")
    parser.add_argument("--nodes", type=int, choices=[2, 3], default=2, help="databases: 2 are sync, 3 are strict")
    parser.add_argument("--rounds", type=int, default=1, help="each fills a new database")
    parser.add_argument("--rate", type=int, help="transactions a second of the busy clients; 0: no limit")
    parser.add_argument("--journal", action="store_true", help="print failoverd's journal; the pause begins at 0")
    options = parser.parse_args()
    postgreses = all_programs((15, options.to))  # the sandbox has no network
    with sandbox():
        require_disk()
        print(ROW % ("MiB", "tables", *SECONDS, "lost"))
        for scale in options.scales:
            for _ in range(options.rounds):
                upgrade_one(postgreses, scale, options)


main()
