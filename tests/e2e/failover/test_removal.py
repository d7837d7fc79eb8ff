"""failoverctl remove leaves a database that needs no failoverd. tests/machines has the part of systemd."""

import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest

from expect import kill_pids, now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE, VIP
from pairlab import exit_of, fit_pair
from synclab import service, wait_for_writes, wait_protected, wait_until_told
from systemd_mock import start_systemd_mock

TTL = 4

pytestmark = pytest.mark.spoils_lab


@shared_lab
def lab(build, lab_class):
    with lab_class(build=build, extra="  ttl = %ds\n  replication = strict\n" % TTL) as lab:
        yield lab.start_pair()


def begin(lab):
    primary, standby = fit_pair(lab)
    wait_protected(primary)
    writer = lab.write_by_address(patience_msec=30000)
    wait_for_writes(writer)
    return primary, standby, writer


def wait_current(node):
    def is_current():
        status = node.ctl_json("status") or {}
        return status.get("node") == node.name and status["raft"]["current"]

    wait_for(node.name + " to catch up", is_current, poll=0.2)


def problems_of(node):
    return [p["code"] for p in node.ctl_json("status")["problem_details"] if p["service"]]


def wait_for_no_problem(node):
    wait_for("the service to have no problem", lambda: not problems_of(node), poll=0.2)


def restart(node, configuration):
    node.stop()
    pathlib.Path(node.conf).write_text(configuration)
    node.start()
    wait_current(node)


def without_service(node):
    return node.lab.configuration(node).split('service "')[0]


def start_by_hand(node):
    if node.agent == "failoverd-mysql":
        node.lab.follow_program(node.namespace, *node.server("--port=3306"))
    else:
        node.lab.follow_program(node.namespace, "setpriv", "--reuid", "postgres", "--regid", "postgres",
                                "--clear-groups", node.lab.bin + "/postgres", "-D", node.data_dir)


def stop_by_hand(node):
    kill_pids([node.postmaster()], signal.SIGTERM if node.agent == "failoverd-mysql" else signal.SIGINT)
    wait_for("the server's end", lambda: not node.database_pids(), poll=0.1)


@databases("postgres", long=["mariadb", "mysql"])
def test_database_serves_through_the_removal_and_the_end_of_all_else(lab):
    primary, standby, writer = begin(lab)
    since = now()
    assert exit_of(standby, "remove", SERVICE, "--yes") == (4, "failoverctl: run this on the master of the service\n")
    assert "nothing has changed" in primary.ctl("remove", SERVICE, "--dry-run")
    assert not service(primary)["paused"]

    options = pathlib.Path(primary.dir, "my.cnf")
    if options.exists():
        shutil.chown(options, group="mysql")
        options.chmod(0o640)
    primary.ctl("remove", SERVICE, "--yes")
    if options.exists():
        assert "until failoverctl remove" in options.read_text()
        assert (options.stat().st_mode & 0o777, options.group()) == (0o640, "mysql")
    assert "failoverd" not in run(*primary.inside("nft", "list", "tables"))
    wait_until_told(standby, "is removed", "status")
    wait_for_no_problem(standby)
    assert "is removed" in standby.ctl("failover", SERVICE, "--to", standby.name, "--yes", check=False)
    restart(primary, without_service(primary))
    wait_for("the expiry of the lease", lambda: "expired" in standby.log().partition("service is removed")[2], poll=0.2)
    wait_for_writes(writer, 2)
    assert standby.streams() and not standby.has_address()

    standby.die()
    primary.stop()
    wait_for_writes(writer, 1)
    assert not writer.errors(since) and not lab.missing(writer.acks())


@databases("postgres", long=["mariadb", "mysql"])
def test_removal_is_completed_after_a_power_failure_and_both_servers_start_by_themselves(lab):
    primary, standby, writer = begin(lab)
    primary.ctl("pause", SERVICE, "--keep-master", "--force")
    run(*primary.inside("curl", "-sf", "--noproxy", "*", "-X", "POST",
                        "http://127.0.0.1:4001/v1/services/%s/remove" % SERVICE))
    primary.die()
    primary.boot()
    wait_current(primary)
    for node in primary, standby:
        wait_until_told(node, "is removed", "status")
        node.ctl("remove", SERVICE, "--yes")
        node.ctl("remove", SERVICE, "--yes")
    for node in lab.nodes.values():
        node.stop()
    stop_by_hand(standby)
    start_by_hand(primary)
    run("ip", "-n", primary.namespace, "addr", "add", VIP + "/32", "dev", "eth0")
    wait_for_writes(lab.write_by_address(10 ** 9, patience_msec=30000))
    assert not lab.missing(writer.acks())
    start_by_hand(standby)
    wait_for("the standby to stream", standby.streams, poll=0.2)
    assert not standby.is_primary()


@databases(long=["postgres", "mariadb"])
def test_removed_service_comes_back_and_fails_over(lab):
    primary, standby, writer = begin(lab)
    primary.ctl("remove", SERVICE, "--yes")
    restart(primary, without_service(primary))
    run("ip", "-n", primary.namespace, "addr", "del", VIP + "/32", "dev", "eth0")
    primary.configure()
    restart(primary, lab.configuration(primary))
    primary.ctl("bootstrap", SERVICE, "--adopt", "--yes")
    assert fit_pair(lab)[0] is primary and not service(primary)["paused"]
    wait_protected(primary)
    wait_for_writes(writer)
    primary.die()
    wait_for("the standby to take over", standby.is_primary, poll=0.1)
    assert not lab.missing(writer.acks())


@databases("postgres", long=["mariadb"])
def test_standby_brings_a_removed_service_back_only_when_the_last_master_is_off(lab):
    primary, standby, _ = begin(lab)
    adopt = "bootstrap", SERVICE, "--adopt", "--yes"
    primary.ctl("remove", SERVICE, "--yes")
    wait_until_told(standby, "is removed", "status")
    restart(primary, without_service(primary))
    wait_for("the expiry of the lease", lambda: "expired" in standby.log().partition("service is removed")[2], poll=0.2)
    for more in [], ["--master-is-off"]:
        status, said = exit_of(standby, *adopt, *more)
        assert status == 4 and "still streams" in said, said
    stop_by_hand(primary)
    wait_until_told(standby, "add --master-is-off", *adopt)
    assert not standby.is_primary()
    standby.ctl(*adopt, "--master-is-off")
    assert standby.is_primary()


@pytest.mark.long
@databases("postgres")
def test_removed_standby_keeps_no_slot_and_comes_back_without_a_restart(lab):
    primary, standby, writer = begin(lab)
    server = standby.postmaster()
    primary.sql("SELECT pg_create_physical_replication_slot('backup', true)")
    wait_for("the copy of a user's slot", lambda: "slot backup now follows" in standby.log(), poll=0.2)
    primary.ctl("remove", SERVICE, "--yes")
    wait_until_told(standby, "is removed", "status")
    standby.ctl("remove", SERVICE, "--yes")
    for slot in "failoverd_first", "failoverd_second":  # a whole round of the agent lies between their ends
        standby.sql("SELECT pg_create_physical_replication_slot('%s')" % slot)
        wait_for("the agent's round", lambda: "dropped slot " + slot in standby.log(), poll=0.2)
    assert standby.sql("SELECT count(*) FROM pg_replication_slots") == "0"
    wait_for_no_problem(standby)

    run("ip", "-n", primary.namespace, "addr", "del", VIP + "/32", "dev", "eth0")
    primary.ctl("bootstrap", SERVICE, "--adopt", "--yes")
    wait_for("the standby's settings", pathlib.Path(standby.data_dir, "failoverd.replication.conf").exists, poll=0.2)
    fit_pair(lab)
    wait_protected(primary)
    wait_for("the end of the warning", lambda: "sync_bypassed" not in str(standby.ctl_json("status")), poll=0.2)
    assert standby.postmaster() == server
    primary.die()
    wait_for("the standby to take over", standby.is_primary, poll=0.1)
    assert not lab.missing(writer.acks())


# In a mount namespace: a machine with systemd, where the database is one of Debian's clusters.
WITH_UNIT = """
mount -t tmpfs none /run/systemd; mkdir /run/systemd/system
mount -t tmpfs none /etc/postgresql; cluster=/etc/postgresql/$(cat "$1/PG_VERSION")/main; mkdir -p $cluster
echo "data_directory = '$1'" >$cluster/postgresql.conf; chown -R postgres /etc/postgresql
export DBUS_SYSTEM_BUS_ADDRESS="$2"; shift 2; exec "$@"
"""


def remove_with_unit(lab, node, bus, load_state):
    """The unit never starts."""
    pathlib.Path(lab.dir, "load-state").write_text(load_state)
    return subprocess.Popen(node.inside("unshare", "-m", "sh", "-ec", WITH_UNIT, "sh", node.data_dir, bus,
                                        node.build + "/failoverctl", "-c", node.conf, "remove", SERVICE, "--yes"),
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)


def is_pending(pid, number):
    mask = re.findall(r"ShdPnd:\s*(\w+)", pathlib.Path("/proc/%d/status" % pid).read_text())[0]
    return int(mask, 16) >> (number - 1) & 1


@pytest.mark.long
@databases("postgres")
@pytest.mark.needs("dbus-daemon", "python3-jeepney")
def test_removal_spares_a_server_with_a_masked_unit_outlasts_its_login_and_reports_an_outage(lab):
    primary, standby, writer = begin(lab)
    server = primary.postmaster()
    bus = start_systemd_mock(lab)
    assert "is masked" in remove_with_unit(lab, primary, bus, "echo masked").communicate()[0]
    wait_for_writes(writer)
    assert primary.postmaster() == server

    removal = remove_with_unit(lab, primary, bus, "kill -STOP %d; echo loaded" % server)
    wait_for("the order to shut down", lambda: is_pending(server, signal.SIGINT), poll=0.1)
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGPIPE, signal.SIGTERM:
        os.killpg(removal.pid, number)
    os.kill(server, signal.SIGCONT)
    assert "its unit does not start" in removal.communicate()[0]
    wait_until_told(standby, "runs no primary", "status")
    start_by_hand(primary)
    wait_for("only the failed command to be left", lambda: problems_of(standby) == ["procedure_unfinished"], poll=0.2)
    primary.ctl("remove", SERVICE, "--yes")
    wait_for_no_problem(standby)
