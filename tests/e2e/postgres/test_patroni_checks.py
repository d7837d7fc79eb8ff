"""Load balancers and boards that were set up for Patroni get the answers that they expect."""

import json
import re

from expect import check, equal, wait_for
from harness.labs import shared_lab
from lab import Lab
from monitoring.incidents import get
from pairlab import firewall, fit_pair


class PatroniLab(Lab):
    def configuration(self, node):
        gossip = 'gossip { tags = { "dc=east" }  enabled = %s }\n' % ("false" if node is self.db1 else "true")
        return super().configuration(node).replace("  run_dir", "  patroni_metrics = true\n  run_dir") + gossip


@shared_lab
def lab(build):
    with PatroniLab(build=build, profile="cloud", extra="  replication = sync\n  sync_standbys = \"ANY 1\"\n") as lab:
        yield lab.start_pair()


def passes(node, path):
    return json.loads(get(node, path))["health"] == "true"


def metric(node, name):
    return float(re.search(r"^patroni_%s\{.*\} (.*)$" % name, get(node, "/metrics"), re.M)[1])


def wait_metric(node, name, value):
    wait_for("%s to be %s" % (name, value), lambda: abs(metric(node, name) - value) < 0.01, poll=0.1)


def test_tags_choose_among_the_nodes(lab):
    master, standby = fit_pair(lab)
    for node in master, standby:
        check(passes(node, "/read-only?tag_dc=east") and not passes(node, "/read-only?tag_dc=nowhere"), node.name)
    check(not passes(standby, "/replica?tag_dc=nowhere") and passes(master, "/primary?tag_dc=nowhere"), "the filter")
    standby.ctl("gossip", "tags", "--set", "noloadbalance=true")
    check(not passes(standby, "/replica") and passes(standby, "/readiness"), "noloadbalance")
    standby.ctl("gossip", "tags", "--delete", "noloadbalance")
    check(passes(standby, "/replica"), "the tag is gone")


def test_standby_that_receives_but_does_not_replay_lags(lab):
    master, standby = fit_pair(lab)
    wait_metric(standby, "quorum_standby", 1)
    equal([metric(standby, name) for name in ("sync_standby", "xlog_paused", "postgres_state")], [0, 0, 5])
    master.sql("INSERT INTO ledger (n) VALUES (-1)")
    wait_for("the row", lambda: standby.sql("SELECT n FROM ledger") == "-1", poll=0.1)
    standby.sql("SELECT pg_wal_replay_pause()")
    wait_metric(standby, "xlog_paused", 1)
    wait_metric(standby, "xlog_replayed_timestamp",
                float(standby.sql("SELECT extract(epoch FROM pg_last_xact_replay_timestamp())")))
    master.sql("SELECT pg_logical_emit_message(true, '', repeat('x', 200000))")
    wait_for("the lag", lambda: passes(standby, "/readiness?lag=100kB&mode=write") and
             not passes(standby, "/replica?lag=100kB"), poll=0.1)
    standby.sql("SELECT pg_wal_replay_resume()")
    wait_for("its end", lambda: passes(standby, "/replica?lag=100kB"), poll=0.1)


def test_metrics_show_a_pending_restart_and_recovery_from_an_archive(lab):
    _, standby = fit_pair(lab)
    equal([metric(standby, name) for name in ("pending_restart", "postgres_in_archive_recovery")], [0, 0])
    for statement in "SET shared_buffers = '17MB'", "SET restore_command = 'false'", "SET wal_receiver_timeout = '1s'":
        standby.sql("ALTER SYSTEM " + statement)
    standby.sql("SELECT pg_reload_conf()")
    wait_metric(standby, "pending_restart", 1)
    firewall(standby, "output tcp dport 5432 reject with tcp reset")
    wait_metric(standby, "postgres_in_archive_recovery", 1)
    firewall(standby)
