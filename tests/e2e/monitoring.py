"""Real faults of a PostgreSQL pair, as check_failoverd, Nagios, Prometheus and handlers see them."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

from expect import check, equal, kill_pids, run, wait_for
from lab import SERVICE, Lab, main_of_cluster
from loopdisk import LoopDisk
from monitors import Nagios, Prometheus

ROOT = Path(__file__).resolve().parents[2]
STATES = ("OK", "WARNING", "CRITICAL", "UNKNOWN")
MODES = {"cluster": "", "service": "", "can-failover": "", "lag": "orders -w 1s -c 2", "address": "", "two-masters": "",
         "divergence": "", "disk": "", "clock": "", "last-failover": "-c @0:10min"}
PERFDATA = r"[\w.-]+=-?[\d.]+(s|%|B|c)?(;[-@~:\d.]*){0,2}"


class WatchedLab(Lab):
    """The service has a second address, on a link that can fail alone; db2 has disks that can be filled."""

    def __init__(self, build):
        super().__init__(build, extra='  vip { address = "10.78.0.100"  interface = "front" }\n')
        self.disks = []
        self.share = self.dir + "/share/failoverd"

    def configuration(self, node):
        handler = """gossip { handler "prospect" {
  events = { "failover-impossible", "failover-possible" }  user = "root"  command = "cat >>%s/events"
} }
""" % node.dir
        option = "  patroni_metrics = true\n" if node is self.db1 else ""
        return super().configuration(node).replace("  run_dir", option + "  run_dir") + handler

    def start(self):
        run("install", "-D", self.build + "/failoverctl", self.dir + "/bin/failoverctl")
        run("make", "-C", str(ROOT), "install-monitoring", "PREFIX=" + self.dir)
        for folder, owner in (("lib", "root"), ("pg", "postgres")):
            path = os.path.join(self.db2.dir, folder)
            self.disks.append(LoopDisk(path + ".image", path, 1024, owner))
        for node in self.databases():
            run("ip", "-n", node.namespace, "link", "add", "front", "up", "type", "veth", "peer", "name", "cable")
            run("ip", "-n", node.namespace, "link", "set", "cable", "up")
        self.prometheus = Prometheus(self, self.share)
        self.nagios = Nagios(self, self.share, MODES)
        super().start()

    def close(self):
        self.keep = True
        super().close()
        for disk in self.disks:
            disk.close()
        shutil.rmtree(self.dir)

    def plugin(self, node, *words):
        """The state and the first line, which must keep to the rules for plugins."""
        command = node.inside(self.dir + "/lib/nagios/plugins/check_failoverd", *words)
        result = subprocess.run(command, capture_output=True, text=True, timeout=60)
        state, line = STATES[result.returncode], result.stdout.split("\n")[0]
        check(re.fullmatch(r"FAILOVERD %s: [^|]+(\|( %s)+)?" % (state, PERFDATA), line), "%s: %s" % (state, result))
        return state, line

    def turns(self, node, mode, state, words=""):
        """What is red must be so in Nagios, too."""
        seen = []

        def has_turned():
            seen[:] = self.plugin(node, mode, "-H", "127.0.0.1", *MODES[mode].split())
            return seen[0] == state and words in seen[1]

        try:
            wait_for("%s to be %s: %s" % (mode, state, words), has_turned, 60, 0.3)
        finally:
            print("    %-14s%s" % (mode, "".join(seen[1:])))
        if state == "CRITICAL":
            wait_for("Nagios to agree", lambda: self.nagios.state(node, mode) == state, 60)


def can_failover(node, *words):
    command = node.inside(node.build + "/failoverctl", "-c", node.conf, "can-failover", *words)
    return subprocess.run(command, capture_output=True, timeout=60).returncode


def wait_for_event(node, name):
    def last():
        events = [json.loads(line) for line in Path(node.dir, "events").read_text().splitlines()]
        return events and events[-1]["event"] == name and events[-1]

    return wait_for(name, last, 60, 0.1)


@contextlib.contextmanager
def stopped(pids):
    kill_pids(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        kill_pids(pids, signal.SIGCONT)


@contextlib.contextmanager
def paused(lab):
    lab.witness.ctl("pause", SERVICE)
    yield
    lab.witness.ctl("resume", SERVICE)


@contextlib.contextmanager
def configured(lab, line):
    """With one more line in the service."""
    def reload(extra):
        lab.extra = extra
        for node in lab.nodes.values():
            Path(node.conf).write_text(lab.configuration(node))
            node.ctl("reload")

    before = lab.extra
    reload(before + line + "\n")
    yield
    reload(before)


def all_is_green_at_first(lab):
    for mode in MODES:
        lab.turns(lab.db2, mode, "OK")
    equal(lab.nagios.state(lab.db2, "cluster"), "OK")
    equal((can_failover(lab.witness), can_failover(lab.witness, "nothing")), (0, 2))
    check("FAILOVERD OK" in lab.db1.ctl("check", "cluster", "-c", "1:"), "failoverctl check")
    check("with -w '1:' -c '0:'" in lab.db1.ctl("check", "cluster", "-v"), "-v shows no thresholds")
    equal(lab.plugin(lab.db1, "cluster", "-H", "localhost", "-p", "4001")[0], "OK")
    check("it is the master" in lab.db2.ctl("why-not", SERVICE), "why-not")
    lab.prometheus.shows("sum(failoverd_can_failover) == 3")
    # The two that are left out depend on the machine that runs the test.
    lab.prometheus.shows('absent(ALERTS{alertname!~"FailoverdStalls|FailoverdDiskFills"})')


def wrong_usage_is_unknown(lab):
    for words, said in (("", "usage"), ("lag --to db1", "usage"), ("lag -x", "usage"), ("lags", "last-failover"),
                        ("lag -w 9:1", "-w takes"), ("disk -c 5s", "-c takes"), ("lag nothing", "unknown service"),
                        ("lag -p 99999", "99999"), ("lag --timeout-result red", "red"), ("lag -p 9", "no answer")):
        state, line = lab.plugin(lab.db1, "-H", "127.0.0.1", *words.split())
        check(state == "UNKNOWN" and said in line, "%s: %s" % (words, line))


def percentages_mean_what_they_do_for_check_disk(lab):
    for warning, expected in (("100%", "WARNING"), ("0%", "OK"), ("0:100%", "OK"), ("@100%", "WARNING"), ("100", "OK")):
        state, line = lab.plugin(lab.db1, "-H", "127.0.0.1", "disk", "-w", warning, "-c", "0%")
        check(state == expected, "-w %s: %s" % (warning, line))


def metrics_are_well_formed_and_true(lab):
    for node in lab.nodes.values():
        text = run(*node.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001/metrics"))
        equal(run("promtool", "check", "metrics", input=text), "")
        equal("patroni_" in text, node is lab.db1, "Patroni's names on " + node.name)
    version, started, lsn = lab.db1.sql("SELECT current_setting('server_version_num'), extract(epoch FROM "
                                        "pg_postmaster_start_time()), pg_current_wal_flush_lsn() - '0/0'").split("|")
    lab.prometheus.shows('patroni_primary{scope="orders", name="db1"} == 1 and patroni_replica == 0 and '
                         "patroni_postgres_server_version == %s and abs(patroni_postmaster_start_time - %s) < 30 and "
                         "patroni_xlog_location >= %s and time() - patroni_dcs_last_seen < 30"
                         % (version, started, lsn))
    with configured(lab, """check "web" { plugin = "echo 'OK|time=0.25s;1;2'" }"""):
        lab.prometheus.shows('failoverd_check_value{check="web", label="time", unit="s"} == 0.25')


def a_witness_that_stands_still_forbids_a_failover(lab):
    primary, standby = lab.wait_whole()
    equal(wait_for_event(primary, "failover-possible")["node"], standby.name)
    with stopped(lab.witness.processes("executor") + lab.witness.processes("engine")):
        for node in lab.databases():
            lab.turns(node, "can-failover", "CRITICAL", "no quorum without")
        lab.turns(primary, "cluster", "WARNING", "witness does not respond")
        equal(can_failover(standby, SERVICE), 1)
        late = ("cluster", "-H", lab.witness.address, "-t", "200ms")
        equal(lab.plugin(primary, *late)[0], "UNKNOWN")
        equal(lab.plugin(primary, *late, "--timeout-result", "critical")[0], "CRITICAL")
        for suffix, state in ((":CRITICAL", "CRITICAL"), (":1", "WARNING")):
            equal(lab.plugin(primary, *late, "-t", "200ms" + suffix)[0], state)
        lab.prometheus.alerts("CannotFailOver", "PeerDown", "Down")
        check("no quorum without" in wait_for_event(primary, "failover-impossible")["reason"], "the event's reason")
    lab.turns(standby, "can-failover", "OK")


def with_access_control_the_plugin_needs_a_token(lab):
    token = Path(lab.dir, "token")
    token.write_text(subprocess.check_output(lab.db1.inside(lab.build + "/failoverctl", "-c", lab.db1.conf, "token",
                                                            "add", "monitoring", "read"), text=True))
    lab.prometheus.shows("count(failoverd_access_refused_total) == 3")
    lab.db1.ctl("auth", "enable")
    words = ("two-masters", "-H", lab.db1.address)
    check("401" in lab.plugin(lab.db2, *words)[1], "served without a token")
    equal(lab.plugin(lab.db2, *words, "--token-file", str(token))[0], "OK")
    lab.db1.ctl("auth", "disable")
    lab.prometheus.alerts("RequestsRefused")


def a_stall_is_measured(lab):
    with stopped(lab.witness.processes("engine")):
        time.sleep(1.5)  # the fault
    lab.prometheus.shows('ALERTS{alertname="FailoverdStalls", instance="witness"}')


def a_standby_that_receives_nothing_lags(lab):
    primary, standby = lab.wait_whole()
    with stopped([standby.sql("SELECT pid FROM pg_stat_wal_receiver")]):
        primary.sql("INSERT INTO ledger SELECT generate_series(1, 1000)")
        lab.turns(lab.witness, "lag", "CRITICAL", standby.name)
        lab.prometheus.shows("failoverd_replication_lag_bytes > 50000 and failoverd_replication_lag_seconds > 2")
        lab.prometheus.shows("failoverd_loss_bound_bytes > 50000 and failoverd_loss_bound_seconds > 0")
    lab.turns(lab.witness, "lag", "OK")
    wait_for_event(primary, "failover-possible")


def synchronous_replication_is_undermined(lab):
    primary, standby = lab.wait_whole()
    with configured(lab, "replication = strict"):
        primary.sql("ALTER ROLE app SET synchronous_commit = off")
        lab.prometheus.shows("failoverd_sync_guarantee == 1 and failoverd_sync_wanted == 1")
        lab.turns(lab.witness, "service", "WARNING", "synchronous_commit")
        lab.prometheus.alerts("CommitsEscape")
        with paused(lab):
            kill_pids([standby.postmaster()], signal.SIGINT)
            lab.turns(lab.witness, "service", "CRITICAL", "commits wait")
            lab.prometheus.alerts("CommitsBlocked")
    lab.turns(lab.witness, "service", "OK")


def a_link_without_carrier_loses_the_address(lab):
    primary, standby = lab.wait_whole()
    for node, state in ((standby, "WARNING"), (primary, "CRITICAL")):
        run("ip", "-n", node.namespace, "link", "set", "cable", "down")
        lab.turns(lab.witness, "address", state, node.name)
    lab.prometheus.alerts("AddressMissing")
    for node in (primary, standby):
        run("ip", "-n", node.namespace, "link", "set", "cable", "up")
    lab.turns(lab.witness, "address", "OK")


def disks_fill(lab):
    for disk, whose in zip(lab.disks, ("failoverd's", "database's")):
        disk.fill(left=20 << 20)
        lab.turns(lab.db2, "disk", "CRITICAL", whose)
        lab.prometheus.shows('ALERTS{alertname="FailoverdDiskFills", instance="db2"}')
    lab.prometheus.alerts("DiskFails", "DatabaseUnhealthy")
    lab.turns(lab.witness, "can-failover", "CRITICAL", "is full")
    for disk in lab.disks:
        disk.empty()
    lab.turns(lab.db2, "disk", "OK")


def a_clock_is_a_minute_ahead(lab):
    lab.witness.stop()
    lab.turns(lab.witness, "cluster", "CRITICAL", "no answer")
    with mock.patch.dict(os.environ, LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], FAKETIME="+60",
                         FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_DISABLE_SHM="1"):
        lab.witness.start()
    lab.turns(lab.witness, "clock", "CRITICAL", "behind witness")
    lab.prometheus.shows("abs(failoverd_clock_offset_seconds + 60) < 1")
    lab.prometheus.alerts("ClocksDiffer")
    lab.witness.stop()
    lab.witness.start()
    lab.turns(lab.witness, "clock", "OK")


def a_standby_is_promoted_by_hand(lab):
    _, standby = lab.wait_whole()
    with paused(lab):
        lab.turns(standby, "can-failover", "CRITICAL", "paused")
        with stopped(standby.processes("agent")):
            standby.sql("SELECT pg_promote()")
            standby.sql("CHECKPOINT")
        lab.turns(standby, "two-masters", "CRITICAL")
        lab.turns(lab.witness, "divergence", "CRITICAL", standby.name)
        lab.prometheus.alerts("TwoMasters", "Diverged", "Paused")
    lab.wait_whole()
    lab.turns(lab.witness, "divergence", "OK")


def a_switchover_is_no_failover(lab):
    lab.turns(lab.witness, "service", "OK")
    lab.witness.ctl("switchover", SERVICE)
    lab.prometheus.shows('count(failoverd_failovers_total{reason="handover"} >= 1) == 3')
    lab.turns(lab.witness, "last-failover", "OK")
    lab.turns(lab.witness, "service", "OK")


def every_panel_of_the_board_has_data(lab):
    text = Path(lab.share, "grafana-dashboard.json").read_text()
    board = json.loads(text.replace("$cluster", "lab").replace("$service", SERVICE))
    for variable in board["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.+), (\w+)\)", variable["query"]).groups()
            equal({series["metric"][label] for series in lab.prometheus.shows(selector)},
                  {{"cluster": "lab", "service": SERVICE}[variable["name"]]})
    for panel in board["panels"]:
        for target in panel["targets"]:
            lab.prometheus.shows(target["expr"])


def the_master_dies_and_then_the_majority(lab):
    primary, standby = lab.wait_whole()
    with paused(lab):
        primary.die()
        lab.turns(lab.witness, "service", "CRITICAL", "no master")
        lab.prometheus.alerts("NoMaster")
    lab.turns(lab.witness, "last-failover", "CRITICAL", "to " + standby.name)
    lab.prometheus.shows('sum(failoverd_failovers_total{reason="expired"}) == 2')
    lab.prometheus.alerts("FailedOver")
    standby.die()
    lab.turns(lab.witness, "cluster", "CRITICAL", "no quorum")
    lab.turns(lab.witness, "lag", "UNKNOWN", "no quorum")
    equal(can_failover(lab.witness), 3)
    lab.prometheus.alerts("NoQuorum")


TESTS = (all_is_green_at_first, wrong_usage_is_unknown, metrics_are_well_formed_and_true, a_stall_is_measured,
         with_access_control_the_plugin_needs_a_token, percentages_mean_what_they_do_for_check_disk,
         a_witness_that_stands_still_forbids_a_failover, a_standby_that_receives_nothing_lags, disks_fill,
         a_link_without_carrier_loses_the_address, a_clock_is_a_minute_ahead, a_standby_is_promoted_by_hand,
         synchronous_replication_is_undermined,
         a_switchover_is_no_failover, every_panel_of_the_board_has_data, the_master_dies_and_then_the_majority)

if __name__ == "__main__":
    packages = ("curl", "prometheus", "nagios4-core", "libfaketime")
    if subprocess.run([ROOT / "tests/lib/deps.sh", "--demo", *packages]).returncode:
        print("SKIPPED monitoring: Prometheus and Nagios cannot be installed")
        sys.exit(0)
    sys.exit(main_of_cluster(__doc__, TESTS, WatchedLab))
