"""failoverctl settings with default options, on every database."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

from expect import wait_for
from harness.selection import databases
from lab import SERVICE
from synclab import wait_for_writes, wait_until_told

pytestmark = pytest.mark.long_lease
REFUSED = 4


def is_postgres(lab):
    return lab.db1.agent == "failoverd-postgres"


def begin(lab, *words):
    node = lab.witness
    return subprocess.Popen(node.inside(node.build + "/failoverctl", "-c", node.conf, "settings", SERVICE, *words),
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def settings(lab, *words, exits=0):
    command = begin(lab, *words)
    told = command.communicate(timeout=320)[0]
    assert command.returncode == exits, told
    return told


def shown(lab, name):
    return [node.sql(("SHOW " if is_postgres(lab) else "SELECT @@global.") + name, check=False)
            for node in lab.databases()]


def restart_all(lab):
    lab.witness.ctl("restart", SERVICE, "--all", "--yes", timeout=400)


@databases("mariadb", long=["postgres", "mysql"])
def test_max_connections_is_set_and_undone_under_a_writing_client(lab):
    before = shown(lab, "max_connections")
    writer = lab.write_by_address(patience_msec=10000)
    wait_for_writes(writer)
    for words, wanted in (["set", "max_connections=222"], ["222", "222"]), (["unset", "max_connections"], before):
        told = settings(lab, *words)
        assert ("needs a restart for max_connections" in told) == is_postgres(lab), told
        if is_postgres(lab):
            restart_all(lab)
        assert shown(lab, "max_connections") == wanted
        wait_for_writes(writer)
    writer.stop()
    assert not lab.missing(writer.acks())
    assert is_postgres(lab) or not writer.errors(0)


@databases("mariadb", long=["postgres", "mysql"])
def test_no_program_runs_by_default(lab):
    line = "archive_command=true" if is_postgres(lab) else "init_connect=DO 1"
    assert line.split("=")[0] + " needs service_settings = true" in settings(lab, "set", line, exits=REFUSED)


def largest_test_server(lab):
    """The resident size in bytes, of those that the kernel would kill first."""
    sizes = [0]
    for pid in (pid for node in lab.databases() for pid in node.pids()):
        with contextlib.suppress(OSError, IndexError):
            if Path("/proc/%s/oom_score_adj" % pid).read_text() == "1000\n":
                sizes.append(int(Path("/proc/%s/statm" % pid).read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE"))
    return max(sizes)


@pytest.mark.long
@databases(long=["postgres", "mariadb", "mysql"])
def test_a_test_server_is_ended_before_it_fills_the_memory(lab):
    allowed = max(1 << 30, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 16)
    if allowed > 3 << 30:
        pytest.skip("this machine can spare what these settings need")
    greedy = ["max_connections=200000"] if is_postgres(lab) else [
        "performance_schema=ON", "performance_schema_events_statements_history_long_size=1048576",
        "performance_schema_digests_size=1048576"]
    servers, sizes = [node.postmaster() for node in lab.databases()], []
    command = begin(lab, "set", *greedy, "--dry-run")
    wait_for("the verdict", lambda: sizes.append(largest_test_server(lab)) or command.poll() is not None, 200, 0.02)
    told = command.communicate()[0]
    assert command.returncode == REFUSED and "MB of memory that it may take" in told, told
    assert 0 < max(sizes) < 1.5 * allowed
    assert [node.postmaster() for node in lab.databases()] == servers


@pytest.mark.long
@pytest.mark.spoils_lab
@databases(long=["mariadb", "mysql"])
def test_settings_outlast_a_restart_an_absence_and_a_clone(lab):
    primary, standby = lab.wait_whole()
    standby.die()
    wait_for("the loss to be noticed", lambda: not all(
        node["running"] for node in primary.ctl_json("settings", SERVICE)["nodes"]), poll=0.5)
    told = settings(lab, "set", "time_zone=+03:00", "character-set-server=cp1251", "ft_min_word_len=2")
    assert standby.name + ": gets the settings when" in told and "needs a restart for ft_min_word_len\n" in told, told
    standby.boot()
    wait_for("the settings", lambda: shown(lab, "time_zone") == ["+03:00"] * 2, 180, 0.5)
    lab.wait_whole()
    wait_until_told(lab.witness, "ft_min_word_len", "status")
    standby.ctl("clone", SERVICE, "--yes", timeout=400)
    assert standby.sql("SELECT @@ft_min_word_len, @@character_set_server") == "2\tcp1251"
    wait_until_told(lab.witness, standby.name + ": applied\n", "settings", SERVICE)
    restart_all(lab)
    assert shown(lab, "ft_min_word_len") + shown(lab, "time_zone") == ["2", "2", "+03:00", "+03:00"]
    writer = lab.write_by_address(first=10 ** 7)  # only a commit proves that the standby acknowledges
    wait_until_told(lab.witness, "All is well", "status")
    writer.stop()
    assert "needs a restart for ft_min_word_len\n" in settings(lab, "unset", "ft_min_word_len", "time_zone")
    assert shown(lab, "time_zone") == ["SYSTEM"] * 2


@pytest.mark.long
@pytest.mark.own_lab
@databases(long=["mariadb", "mysql"])
def test_drift_is_named_and_the_command_that_it_names_ends_it(lab):
    _, standby = lab.wait_whole()
    standby.sql("SET GLOBAL completion_type = CHAIN")
    standby.ctl("reload")
    wait_until_told(lab.witness, 'completion_type; use "failoverctl settings set"', "status")
    settings(lab, "set", "completion_type=NO_CHAIN")
    wait_until_told(lab.witness, "All is well", "status")


@pytest.mark.long
@pytest.mark.own_lab
@databases(long=["mariadb"])
def test_a_time_limit_that_ends_every_statement_can_be_unset(lab):
    _, standby = lab.wait_whole()
    settings(lab, "set", "max_statement_time=5")
    for node in lab.databases():
        node.sql("SET GLOBAL max_statement_time = 0.000001")
    lab.witness.ctl("switchover", SERVICE, "--to", standby.name, "--yes", check=False, timeout=120)
    wait_until_told(lab.witness, "fatal error", "status")
    settings(lab, "unset", "max_statement_time")
    assert shown(lab, "max_statement_time") == ["0.000000"] * 2
    lab.wait_whole()


@pytest.mark.long
@databases(long=["mariadb", "mysql"])
def test_two_spellings_are_one_setting(lab):
    settings(lab, "set", "default-time-zone=+01:00")
    settings(lab, "set", "time_zone=+03:00")
    assert "+01:00" not in settings(lab)
    settings(lab, "unset", "default_time_zone")
    assert shown(lab, "time_zone") == ["SYSTEM"] * 2


@pytest.mark.long
@databases(long=["mariadb", "mysql"])
def test_setting_the_same_value_again_undoes_a_set_global(lab):
    settings(lab, "set", "max_connections=500")
    lab.db1.sql("SET GLOBAL max_connections = 50")
    settings(lab, "set", "max_connections=500")
    assert shown(lab, "max_connections") == ["500"] * 2
    settings(lab, "unset", "max_connections")
