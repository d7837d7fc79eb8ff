"""An adopted server stays its administrator's: its environment, its settings, and who may connect."""
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, VERSION, ask, missing
from expect import run, wait_for
from postgres.situations import own_folder, own_settings

TOKEN = "it's \\ a\ntoken"


def append(path, text):
    with open(path, "a", encoding="ascii") as file:
        file.write(text + "\n")
    shutil.chown(path, USER, USER)


def make_database(node, settings="", *options):
    run(*node.inside(BIN + "/initdb", "-Nk", "--auth-local=peer", "--auth-host=reject", *options, node.data), cwd="/")
    append(node.data + "/postgresql.conf", "port = %d\nunix_socket_directories = '%s'\nlisten_addresses = '127.0.0.1'\n"
           % (node.port, node.world.dir) + settings)


def start_by_hand(node, *options, **variables):
    subprocess.run(node.inside(BIN + "/pg_ctl", "-D", node.data, "-l", node.state + "/log", *options, "start"),
                   env={**os.environ, **variables}, check=True, cwd="/", stdout=subprocess.DEVNULL)


def adopt(agent):
    agent.run("bootstrap", 1, method="adopt")
    agent.hold(1)
    agent.run("promote", 1)


def restart(agent):
    agent.run("demote", 1, mode="fast")
    agent.run("promote", 1)


def variables(node):
    return dict(line.split("=", 1) for line in Path("/proc/%d/environ" % node.postmaster()).read_text().split("\0")
                if "=" in line)


def test_the_server_keeps_its_environment(w):
    node = w.nodes[0]
    make_database(node)
    etc = own_folder(w.dir + "/etc")
    append(etc + "/postgresql.conf", "include '%s/postgresql.conf'" % node.data)
    append(etc + "/environment", "REMOVED = 'later'")
    start_by_hand(node, TOKEN=TOKEN, REMOVED="later", NOTIFY_SOCKET=w.dir + "/gone")
    agent = node.start_agent(config_file=etc + "/postgresql.conf")
    wait_for("the note", lambda: agent.logged("saved the server's environment"))
    assert os.stat(node.state + "/environment").st_mode & 0o077 == 0
    adopt(agent)
    Path(etc, "environment").write_text("ADDED = 'by Debian' # remark\n", encoding="ascii")
    restart(agent)
    found = variables(node)
    assert (found["TOKEN"], found["ADDED"], found["PGDATA"]) == (TOKEN, "by Debian", node.data)
    assert not {"REMOVED", "NOTIFY_SOCKET"} & set(found)


def test_a_later_start_from_a_shell_leaves_no_variables(w):
    node, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    start_by_hand(node, TOKEN=TOKEN)
    agent.wait_status(state="running", role="standby")
    agent.wait_reports(5)
    restart(agent)
    assert "TOKEN" not in variables(node)


@pytest.mark.parametrize("more", ["PGSSLMODE=verify-full\nPGCHANNELBINDING=require\nPGTARGETSESSIONATTRS=standby",
                                  pytest.param("PGSERVICE=backup", marks=pytest.mark.long)], ids=["options", "service"])
def test_commands_get_the_environment_and_replication_does_not(w, more):
    one, two = w.nodes
    w.primary()
    append(two.state + "/environment", "PGPASSWORD=for-backups\nPGHOSTADDR=127.0.0.9\nPGREQUIREAUTH=gss")
    append(two.state + "/environment", "PGSERVICEFILE=%s/services\n%s" % (w.dir, more))
    append(w.dir + "/services", "[backup]\nsslmode=verify-full")
    agent = two.start_agent(clone_command="echo $PGPASSWORD >%s/seen; false" % two.state)
    agent.run("clone", 1, primary=one.member())
    agent.wait_status(streaming=True)
    assert Path(two.state, "seen").read_text().strip() == variables(two)["PGPASSWORD"] == "for-backups"


@pytest.mark.needs("openssl")
@pytest.mark.per_version
def test_a_setting_is_tested_by_a_real_start(w):
    def refusal():
        return agent.done(agent.begin("checkpoint", 1, restart=True))["error"]

    node, agent, _ = w.primary()
    run(*node.inside("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=db1",
                     "-keyout", "server.key", "-out", "server.crt"), cwd=node.data)
    append(node.data + "/postgresql.conf", "ssl = on\nshared_buffers = 200MB\nlogging_collector = on\n"
           "shared_preload_libraries = pg_stat_statements")
    assert refusal() == ""
    Path(node.data, "server.key").write_text("no key\n", encoding="ascii")
    assert "could not load private key" in refusal()
    node.sql("SELECT pg_reload_conf()")
    wait_for("the probe", lambda: "could not load private key" in str(agent.status()), poll=0.1)
    if Path("/proc/sys/vm/nr_hugepages").read_text() == "0\n":
        append(node.data + "/postgresql.conf", "ssl = off\nhuge_pages = on")
        assert "raise vm.nr_hugepages" in refusal()


def test_settings_are_overridden_only_while_needed(w):
    def own(text):
        Path(node.data, "own.conf").write_text(text, encoding="ascii")
        node.sql("SELECT pg_reload_conf()")

    def expect(name, value):
        wait_for("%s to be %s" % (name, value), lambda: node.sql("SHOW " + name) == value, poll=0.2)

    node, sockets = w.nodes[0], "%s, %s" % (w.dir, own_folder(w.dir + "/more"))
    make_database(node, "wal_level = minimal\nmax_wal_senders = 0\nunix_socket_directories = '%s'\n"
                  "include_if_exists = 'own.conf'" % sockets, "--allow-group-access")
    agent = node.start_agent()
    adopt(agent)
    limit = node.sql("SHOW max_slot_wal_keep_size")
    assert limit != "-1" and node.sql("SHOW unix_socket_directories") == sockets
    assert {path.stat().st_mode & 0o777 for path in Path(node.data).glob("failoverd*.conf")} == {0o640}
    expect("wal_retrieve_retry_interval", "100ms")

    node.sql("CREATE SUBSCRIPTION s CONNECTION 'host=%s' PUBLICATION p WITH (connect = false)" % w.dir)
    own("max_slot_wal_keep_size = 77TB")
    expect("max_slot_wal_keep_size", "77TB")
    expect("wal_retrieve_retry_interval", "5s")
    own("wal_level = logical\nmax_slot_wal_keep_size = 999999kB")
    agent.run("demote", 1, mode="fast")
    agent.run("start", 1)
    assert [node.sql("SHOW " + name) for name in (
        "wal_level", "max_slot_wal_keep_size", "wal_retrieve_retry_interval")] == ["logical", limit, "100ms"]


def test_standby_with_an_archive_keeps_its_own_retry_interval(w):
    one, _, two, agent = w.pair()
    for lines, expected in ("wal_retrieve_retry_interval = 3s", "100ms"), ("restore_command = false", "3s"):
        own_settings(two, lines)
        agent.run("demote", 1, mode="fast")
        agent.run("rejoin", 1, primary=one.member())
        assert two.sql("SHOW wal_retrieve_retry_interval") == expected


@pytest.mark.long
def test_standby_of_an_adopted_database_asks_its_master_for_signs_of_life(w):
    one, _, two, agent = w.pair()
    shared = Path(two.data, "failoverd.conf")
    shared.write_text(shared.read_text().replace("wal_receiver_timeout = 10s\n", ""))  # only --initdb writes it
    agent.run("demote", 1, mode="fast")
    agent.run("rejoin", 1, primary=one.member())
    assert two.sql("SHOW wal_receiver_timeout") == "10s"
    own_settings(two, "wal_receiver_timeout = 77s")
    two.sql("SELECT pg_reload_conf()")
    wait_for("the node's own value", lambda: two.sql("SHOW wal_receiver_timeout") == "77s", poll=0.2)
    assert two.sql("SHOW wal_retrieve_retry_interval") == "100ms"


def test_no_setting_yields_to_less_than_may_be_in_use(w):
    node, agent, _ = w.primary()
    node.sql("SELECT pg_create_physical_replication_slot('own' || n) FROM generate_series(1, 6) n")
    own_settings(node, "max_replication_slots = 4")
    restart(agent)
    assert node.sql("SHOW max_replication_slots") == "10"


def findings(node, words, **hello):
    return [line for line in ask(node, "preflight", **hello) if words in line["text"]]


def methods(node):
    return node.sql("SELECT DISTINCT auth_method FROM pg_hba_file_rules WHERE user_name = '{replicator}'")


def test_trust_is_not_written_if_it_is_ruled_out(w):
    node = w.nodes[0]
    agent = node.start_agent(passfile=None, trust_members=False)
    error = agent.run("bootstrap", 1, method="initdb", ok=False)["error"]
    assert "add passfile" in error and not os.path.exists(node.data)
    assert missing(node, config=node.hello(passfile=None, trust_members=False)["config"]) == [error]
    make_database(node)
    assert agent.run("bootstrap", 1, method="adopt", ok=False)["error"] == error
    agent.send(node.hello(passfile=None, trust_members=True))
    adopt(agent)
    assert methods(node) == "trust"

    agent.run("demote", 1, mode="fast")
    agent.end()
    agent = node.start_agent(passfile=None)  # as in a cluster that an earlier version has made
    adopt(agent)
    agent.wait_logged("replicator has no password")
    agent.send(node.hello())
    wait_for("the stricter lines", lambda: methods(node) == "scram-sha-256", poll=0.1)


def test_preflight_and_bootstrap_agree_on_the_files_of_debians_patroni(w):
    def both_refuse(words):
        error = agent.run("bootstrap", 1, method="adopt", ok=False)["error"]
        assert words in error and "bootstrap would fail: " + error in missing(node)

    def listed(verb):
        (line,) = findings(node, "failoverd %s: " % verb)
        return {setting.split()[0] for setting in line["text"].split(": ")[1].split(", ")}

    node = w.nodes[0]
    make_database(node)
    node.etc = w.dir + "/etc"
    folder = "%s/%d/main" % (node.etc, VERSION)
    os.makedirs(folder)
    os.rename(node.data + "/postgresql.conf", folder + "/postgresql.base.conf")
    append(folder + "/postgresql.conf", "include 'postgresql.base.conf'")
    start_by_hand(node, "-o", "--config_file=%s/postgresql.conf" % folder)
    agent = node.start_agent()
    both_refuse("set config_file")
    append(folder + "/postgresql.base.conf", "data_directory = '%s'" % node.data)
    both_refuse("cannot write in its directory")
    shutil.chown(folder, USER)
    assert not missing(node)
    announced = listed("will override")
    adopt(agent)
    wait_for("the marker for Debian's units", Path(w.dir, "%d-main.use-failoverctl-restart" % VERSION).exists)
    written = set(node.sql("SELECT name FROM pg_file_settings WHERE sourcefile !~ '/postgresql[.a-z]*$'").split())
    assert "max_slot_wal_keep_size" in written and written == listed("overrides") and written <= announced


def test_preflight_restores_the_block_and_foresees_a_refused_clone(w):
    one, two = w.nodes
    w.primary()
    Path(one.data, "pg_hba.conf").write_text("local all all peer\n", encoding="ascii")
    one.sql("SELECT pg_reload_conf()")
    wait_for("the refusal", lambda: findings(two, "preflight on db1 shows", primary=one.member()), poll=0.1)
    (advice,) = findings(one, "lacks failoverd's block")
    run("sh", "-c", advice["run"], cwd="/")
    wait_for("the login", lambda: not missing(two, primary=one.member()), poll=0.1)
    assert methods(one) == "scram-sha-256" and not findings(one, "lacks failoverd's block")

    make_database(two)
    assert not missing(two, primary=one.member())
    run(*two.inside(BIN + "/pg_resetwal", "-o", "9000000", two.data), cwd="/")  # as after long use
    error = two.start_agent().run("clone", 1, primary=one.member(), ok=False)["error"]
    assert missing(two, primary=one.member()) == ["a clone would fail: " + error]


def test_newer_version_is_only_a_warning(w):
    node = w.nodes[0]
    config = node.hello(version=19, bin_dir=BIN)["config"]
    assert "PostgreSQL 19 is untested" in str(ask(node, "preflight", config=config))
    assert missing(node, config=config) == []
