"""failoverctl settings: one change reaches every database, and a bad one reaches none."""
import os
import signal
import subprocess
from pathlib import Path

import pytest

from expect import kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE
from postgres.settingslab import OPTION, SettingsLab
from synclab import service, wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")

DONE, NOT_APPLIED, REFUSED = 0, 1, 4
SHOP = "host all shop 10.77.0.0/24 trust\n"


@shared_lab
def lab(build):
    with SettingsLab(build=build) as lab:
        yield lab.start_pair()


def settings(node, *words, exits=DONE, text=None, editor=""):
    done = subprocess.run(node.inside(node.build + "/failoverctl", "-c", node.conf, "settings", SERVICE, *words),
                          input=text or "", text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=200,
                          check=False, env={**os.environ, "VISUAL": editor})
    assert done.returncode == exits, done.stdout
    return done.stdout


def load(lab, conf="", hba="", **options):
    return settings(lab.witness, "load", "/dev/stdin", text="[postgresql.conf]\n%s\n[pg_hba.conf]\n%s" % (conf, hba),
                    **options)


def shown(lab, name):
    return [node.sql("SHOW " + name, check=False) for node in lab.databases()]


def admits_shop(node):
    return node.sql("SELECT count(*) FROM pg_hba_file_rules WHERE user_name = '{shop}'", check=False) == "1"


def files(*data_dirs):
    return [Path(data_dir, name).read_text() for data_dir in data_dirs
            for name in ("postgresql.conf", "failoverd.conf", "pg_hba.conf")]


def test_one_change_reaches_all_databases_and_a_stale_one_none(lab):
    stale = settings(lab.db2) + "local all nobody peer\n"
    told = load(lab, "work_mem = 7MB\nmax_files_per_process = 998", SHOP)
    assert "+work_mem = 7MB" in told and "db2: applied; needs a restart for max_files_per_process" in told, told
    assert shown(lab, "work_mem") == ["7MB", "7MB"] and all(map(admits_shop, lab.databases()))
    assert "work_mem = 7MB\n" in settings(lab.db1)

    before = files(lab.db1.data_dir, lab.db2.data_dir)
    assert "have changed since" in settings(lab.db2, "load", "/dev/stdin", text=stale, exits=REFUSED)
    assert 'invalid value for parameter "work_mem"' in settings(lab.db1, "set", "work_mem=lots", exits=REFUSED)
    assert "Valid units" in settings(lab.db1, "set", "work_mem=8mb", exits=REFUSED)
    assert files(lab.db1.data_dir, lab.db2.data_dir) == before


@pytest.mark.long
@pytest.mark.own_lab
def test_each_node_decides_which_settings_it_takes(lab):
    conf = Path(lab.db2.conf)
    conf.write_text(conf.read_text().replace(OPTION, OPTION.replace("true", "off")))
    lab.db2.ctl("reload")
    assert "db2 refuses the settings: it has service_settings = false" in load(lab, "work_mem = 9MB", exits=REFUSED)
    assert "9MB" not in shown(lab, "work_mem")
    conf.write_text(conf.read_text().replace(OPTION.replace("true", "off"), ""))
    lab.db2.ctl("reload")
    assert "a line for pg_hba.conf needs service_settings = true" in load(lab, hba=SHOP, exits=REFUSED)
    load(lab, "work_mem = 9MB")


def test_only_admins_see_or_change_the_settings(lab):
    def stranger(path, *options):
        return run("ip", "netns", "exec", lab.client, "curl", "-s", "--noproxy", "*", "-o", "/dev/null", "-w",
                   "%{http_code}", *options, "http://%s:4001%s" % (lab.db1.address, path))

    assert stranger("/v1/services/%s/settings" % SERVICE) == "403"
    assert stranger("/v1/services/%s/settings/propose" % SERVICE, "-X", "POST") == "403"
    assert stranger("/v2/keys/_failoverd/_access.settings/%s/current" % SERVICE) == "401"


HARMFUL = [
    ("wrok_mem = 1MB", "", 'unrecognized configuration parameter "wrok_mem" in file "postgresql.conf" line 1'),
    ("work_mem = 1MB\nTimeZone = 'UTC", "", 'syntax error in file "postgresql.conf" line 2'),
    ("port = 5433", "", "port is set in failoverd's configuration"),
    ("wal_level = minimal", "", "replication or rewinds would fail: wal_level is minimal"),
    ("shared_buffers = 7TB", "", "more than the machine's"),
    ("huge_pages = on\nshared_memory_type = sysv", "", "huge pages not supported"),
    ("logging_collector = on\nlog_directory = '/nonexistent/log'", "", "cannot write in the log_directory"),
    ("max_connections = 4", "", "must be at least 9, or failoverd cannot log in"),
    ("max_connections = 2", "", "must be less than"),
    ("shared_preload_libraries = 'absent'", "", 'could not access file "absent"'),
    ("session_preload_libraries = 'absent'", "", "failoverd could not log in"),
    ("shared_preload_libraries = 'auto_explain'\nauto_explain.log_format = pdf", "", "auto_explain.log_format"),
    ("ssl = on", "", "could not load server certificate file"),
    ("", "host all all 10.0.0.0/8 turst", "in pg_hba.conf: host all all 10.0.0.0/8 turst"),
    ("", "local all all reject", "failoverd could not log in as postgres"),
    ("", "hostnossl all all all reject", "the members must replicate with TLS"),
]


@pytest.mark.long
def test_what_would_harm_a_server_never_reaches_it(w):
    """Even if the other members have let it become the current version."""
    def verdict():
        return next((m["current"] for m in agent.all("settings") if m.get("current", {}).get("revision") == n), None)

    node, agent, _ = w.primary()
    before, unexpected = files(node.data), []
    for n, (conf, hba, complaint) in enumerate(HARMFUL, 1):
        agent.send({"type": "settings", "current": {"revision": n, "postgresql.conf": conf, "pg_hba.conf": hba}})
        error = wait_for("the verdict on " + conf + hba, verdict, 150, 0.1)["error"]
        if complaint not in error:
            unexpected.append((conf, hba, error))
    assert not unexpected
    assert files(node.data) == before and not os.path.exists(node.state + "/trial")


@pytest.mark.long
def test_no_line_locks_the_members_out(lab):
    load(lab, hba="host replication all all reject\nhost all all all reject")
    primary, standby = lab.wait_whole()
    primary.ctl("switchover", SERVICE)
    assert lab.wait_whole()[0] is standby
    load(lab)
    assert not any("service's lines" in text for text in files(lab.db1.data_dir, lab.db2.data_dir))


@pytest.mark.long
def test_an_edit_does_not_overwrite_one_that_came_in_between(lab):
    script = Path(lab.dir, "editor")
    script.write_text("%s/failoverctl -c %s settings %s set work_mem=3MB && sed -i '2a temp_buffers = 9MB' $1"
                      % (lab.build, lab.db1.conf, SERVICE))
    told = settings(lab.db1, "edit", "--yes", exits=REFUSED, editor="sh %s" % script)
    assert "somebody else has changed the settings" in told
    assert shown(lab, "work_mem") == ["3MB", "3MB"]
    draft = Path(told.split()[-1])
    assert "temp_buffers = 9MB" in draft.read_text()
    draft.unlink()
    settings(lab.db1, "edit", "--yes", editor="sed -i '2a temp_buffers = 9MB'")
    assert shown(lab, "temp_buffers") + shown(lab, "work_mem") == ["9MB", "9MB", "3MB", "3MB"]


@pytest.mark.long
def test_a_dry_run_only_checks(lab):
    before = lab.db1.ctl_json("settings", SERVICE)["current"]
    many = ["app.option%d=on" % n for n in range(20)]
    assert "passed the check" in settings(lab.db1, "set", "work_mem=17MB", *many, "--dry-run")
    assert lab.db1.ctl_json("settings", SERVICE)["current"] == before


@pytest.mark.long
def test_a_member_that_was_away_or_is_cloned_gets_the_settings(lab):
    primary, standby = lab.wait_whole()
    standby.die()
    wait_for("the loss to be noticed", lambda: not all(
        node["running"] for node in primary.ctl_json("settings", SERVICE)["nodes"]), poll=0.5)
    assert standby.name + ": gets the settings when" in load(lab, "work_mem = 5MB", SHOP)
    wait_for("the silence", lambda: any(
        node["age_ms"] > service(primary)["ttl_ms"] for node in service(primary)["nodes"]), poll=0.5)
    assert standby.name + ": skipped" in primary.ctl("restart", SERVICE, "--all", "--force", timeout=200)
    standby.boot()
    wait_for("the settings", lambda: shown(lab, "work_mem") == ["5MB", "5MB"] and admits_shop(standby), poll=0.5)
    lab.wait_whole()
    standby.ctl("clone", SERVICE)
    assert standby.sql("SHOW work_mem") == "5MB" and admits_shop(standby)
    wait_until_told(primary, "All is well", "status")


@pytest.mark.long
def test_a_node_that_is_not_cloned_yet_holds_nothing_up(sandbox, build):
    with SettingsLab(build=build) as lab:
        run(*lab.db2.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups",
                            lab.bin + "/initdb", "--no-sync", "-D", lab.db2.data_dir), cwd="/", timeout=300)
        lab.start()
        lab.db1.ctl("bootstrap", SERVICE, "--initdb", "--yes")
        wait_for("db2's database to be known", lambda: any(
            node.get("other_database") for node in service(lab.db1)["nodes"]), poll=0.2)
        settings(lab.db1, "set", "archive_mode=on", "archive_command='true %p'")
        assert "db2: skipped" in lab.db1.ctl("restart", SERVICE, "--all", timeout=200)
        assert lab.db1.sql("SHOW archive_command") == "true %p"
        lab.db2.ctl("clone", SERVICE)
        wait_until_told(lab.db1, "db2: applied", "settings", SERVICE)


@pytest.mark.long
@pytest.mark.own_lab
def test_a_delayed_standby_that_waits_for_its_replay_holds_nothing_up(lab):
    primary, standby = lab.wait_whole()
    standby.sql("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
    standby.sql("SELECT pg_reload_conf()")
    wait_until_told(primary, "with a delay of 1h", "status")
    primary.sql("INSERT INTO ledger VALUES (1)")
    lsn = primary.sql("SELECT pg_current_wal_flush_lsn()")
    wait_for("the WAL", lambda: standby.sql("SELECT pg_last_wal_receive_lsn() >= '%s'" % lsn) == "t", poll=0.1)
    kill_pids([standby.postmaster()], signal.SIGINT)
    wait_until_told(primary, "connects only when it has replayed", "status")
    assert standby.name + ": gets the settings when" in load(lab, "work_mem = 5MB")
    assert primary.sql("SHOW work_mem") == "5MB"


@pytest.mark.long
def test_alter_system_on_one_node_is_reported(lab):
    lab.db2.sql("ALTER SYSTEM SET work_mem = '2MB'")
    assert "db2: not applied: ALTER SYSTEM overrides work_mem" in load(lab, "work_mem = 6MB", exits=NOT_APPLIED)
    wait_until_told(lab.witness, "db2 has not applied the settings", "status")
    lab.db2.sql("ALTER SYSTEM RESET work_mem")
    lab.db2.sql("SELECT pg_reload_conf()")
    wait_until_told(lab.witness, "All is well", "status")


@pytest.mark.long
def test_restart_all_raises_and_lowers_limits(lab):
    primary, standby = lab.wait_whole()
    for value, order in [("120", [standby, primary]), ("60", [standby, primary, standby])]:
        assert "needs a restart for max_connections" in load(lab, "max_connections = " + value)
        told = lab.witness.ctl("restart", SERVICE, "--all", timeout=200)
        assert [line.split(":")[0] for line in told.splitlines()] == [node.name for node in order], told
        assert shown(lab, "max_connections") == [value, value]
