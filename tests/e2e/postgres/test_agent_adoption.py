"""The PostgreSQL agent meets clusters and configurations that others have made."""
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from agents import BIN, USER, VERSION, free_port, missing
from expect import wait_for
from postgres.situations import own_folder


def test_existing_primary_is_adopted(w):
    node = w.nodes[0]
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/",
               stdout=subprocess.DEVNULL)
    subprocess.run([BIN + "/initdb", "-D", node.data, "-k", "--auth=peer"], **run)
    with open(node.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nunix_socket_directories = '%s'\nlisten_addresses = '127.0.0.1'\n"
                "max_wal_senders = 1\nlog_statement = all\n" % (node.port, w.dir))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", node.data, "-l", node.state + "/log", "start"],
                   **run)
    node.sql("CREATE TABLE t (id int PRIMARY KEY)")
    pid = node.postmaster()
    agent = node.start_agent()
    agent.wait_status(state="running", role="primary", postmaster=pid)
    done = agent.run("bootstrap", 1, method="adopt", ok=False)
    assert "max_wal_senders is 1" in done["error"] and "restart" in done["error"], done
    assert node.postmaster() == pid, "it was restarted without being asked to"
    log = Path(node.state, "log").read_text()
    assert "PASSWORD 'SCRAM-SHA-256$" in log and "secret" not in log
    agent.run("bootstrap", 1, method="adopt-restart")
    agent.hold(1)
    agent.run("promote", 1)
    assert node.sql("SHOW max_wal_senders") == "10"
    agent.run("bootstrap", 1, method="adopt")
    two = w.nodes[1]
    agent.run("slots", 1)
    a2 = two.start_agent()
    a2.run("clone", 1, primary=node.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def as_owner(program, *words, sql=None):
    subprocess.run([BIN + "/" + program, *words], input=sql, text=True, user=USER, group=USER, extra_groups=[],
                   check=True, cwd="/", stdout=subprocess.DEVNULL)


def make_stopped_database_with_unlogged_table(node):
    """It is made elsewhere, because a running agent would shut down the single-user servers."""
    new = node.data + "-new"
    as_owner("initdb", "-D", new, "-k", "--auth=peer", "--no-sync")
    as_owner("postgres", "--single", "-D", new, "postgres", sql="CREATE UNLOGGED TABLE carts AS SELECT 1\n")
    os.rename(new, node.data)


def adopt_and_promote(agent, epoch, **args):
    """Returns the new primary's timeline."""
    agent.run("bootstrap", epoch - 1, method="adopt")
    agent.hold(epoch)
    return agent.run("promote", epoch, **args)["timeline"]


def shut_down_and_remove(node, agent, epoch):
    agent.run("demote", epoch, mode="fast")
    agent.let_go()
    shutil.rmtree(node.data)


@pytest.mark.per_version
def test_adoption_keeps_unlogged_tables_unless_the_timeline_must_change(w):
    node = w.nodes[0]
    make_stopped_database_with_unlogged_table(node)
    agent = node.start_agent()
    assert adopt_and_promote(agent, 1, sync={"id": 1, "number": 1, "standbys": ["db-2"]}) == 1
    assert node.sql("SELECT count(*) FROM carts") == "1"
    assert node.sql("SHOW synchronous_standby_names") == 'ANY 1 ("db-2")'
    wait_for("the guard", lambda: os.path.islink(node.data + "/standby.signal"))

    # Another database takes its place, as after pg_upgrade.
    wait_for("the note of the timeline", Path(node.state, "own-timeline").exists)
    shut_down_and_remove(node, agent, 1)
    make_stopped_database_with_unlogged_table(node)
    subprocess.run(["cp", "-a", node.data, node.data + "-backup"], check=True)
    note = Path(node.state, "own-timeline").read_text()
    assert adopt_and_promote(agent, 2) == 1
    assert node.sql("SELECT count(*) FROM carts") == "1"

    # Standbys may have what was written after a backup, on the same timeline.
    wait_for("a new note", lambda: Path(node.state, "own-timeline").read_text() != note)
    shut_down_and_remove(node, agent, 2)
    os.rename(node.data + "-backup", node.data)
    assert adopt_and_promote(agent, 3) == 2
    agent.wait_logged("unlogged tables will be emptied")


def test_server_on_another_port_is_named(w):
    node, port = w.nodes[0], free_port()
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    subprocess.run([BIN + "/initdb", "-D", node.data, "--auth=peer"], **run)
    with open(node.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nunix_socket_directories = '%s'\n" % (port, w.dir))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", node.data, "-l", node.state + "/log", "start"], **run)
    words = 'listens on port %d, but the option "port"' % port
    assert words in str(missing(node))
    agent = node.start_agent()
    wait_for("the status to name the port", lambda: words in (agent.status() or {}).get("reason", ""))
    assert words in agent.run("bootstrap", 1, method="adopt", ok=False)["error"]


def move_configuration(node):
    """As Debian has it: the configuration is somewhere else, and the data directory has none."""
    etc = os.path.join(os.path.dirname(node.data), "etc")
    os.mkdir(etc)
    for name in ("postgresql.conf", "pg_hba.conf", "pg_ident.conf"):
        source = node.world.nodes[0]
        found = os.path.join(node.data, name)
        if not os.path.exists(found):
            found = os.path.join(os.path.dirname(source.data), "etc", name)
        shutil.copy(found, etc)
        if os.path.exists(os.path.join(node.data, name)):
            os.unlink(os.path.join(node.data, name))
    path = etc + "/postgresql.conf"
    text = open(path).read().split("# Debian")[0]
    with open(path, "w") as f:
        f.write(text + "# Debian\ndata_directory = '%s'\nhba_file = '%s/pg_hba.conf'\n"
                "ident_file = '%s/pg_ident.conf'\nport = %d\nlisten_addresses = '127.0.0.1'\n"
                "unix_socket_directories = '%s'\n"
                % (node.data, etc, etc, node.port, node.world.dir))
    for dirpath, _, names in os.walk(etc):
        for name in ["."] + names:
            shutil.chown(os.path.join(dirpath, name), USER, USER)
    return path


def test_configuration_outside_comes_with_the_copy(w):
    one, two = w.nodes
    subprocess.run([BIN + "/initdb", "-D", one.data, "-k", "--auth=peer"], user=USER, group=USER,
                   extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    conf = move_configuration(one)
    a1 = one.start_agent(config_file=conf)
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    # On another machine it would have the same place, and there would be nothing.
    there = os.path.join(w.dir, "not-there", "postgresql.conf")
    a2 = two.start_agent(config_file=there)
    done = a2.run("clone", 1, primary=one.member(), ok=False)
    assert "data directory" in done["error"], done
    assert not os.path.exists(two.data), "it was copied before that was known"


@pytest.mark.long
def test_environment_comes_with_the_copy(w):
    one, two = w.nodes
    subprocess.run([BIN + "/initdb", "-D", one.data, "-k", "--auth=peer"], user=USER, group=USER,
                   extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    one.etc, two.etc = (os.path.dirname(move_configuration(node)) for node in w.nodes)
    for node, text in (one, "ARCHIVE = 'there'\nSITE = 'one'"), (two, "SITE = 'two'\n"):
        Path(node.etc, "environment").write_text(text)
        shutil.chown(node.etc + "/environment", USER, USER)
    conf = "/etc/postgresql/postgresql.conf"
    a1 = one.start_agent(config_file=conf)
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    # Real machines have the same data directory.
    os.unlink(two.etc + "/postgresql.conf")
    theirs = Path(one.etc, "postgresql.conf")
    theirs.write_text(theirs.read_text().replace(one.data, two.data))
    two.start_agent(config_file=conf).run("clone", 1, primary=one.member())
    two.sql("""COPY (SELECT) TO PROGRAM 'cat >/dev/null; test "$ARCHIVE $SITE" = "there two"'""")
    assert os.stat(two.etc + "/environment").st_mode & 0o777 == 0o600


@pytest.mark.per_version
def test_configuration_elsewhere_and_own_commands_work(w):
    one, two = w.nodes
    subprocess.run([BIN + "/initdb", "-D", one.data, "-k", "--auth=peer"], user=USER, group=USER,
                   extra_groups=[], check=True, cwd="/", stdout=subprocess.DEVNULL)
    conf1, conf2 = move_configuration(one), move_configuration(two)
    ctl = [BIN + "/pg_ctl", "-D", one.data]
    a1 = one.start_agent(config_file=conf1, stop_command=ctl + ["-W", "-m", "fast", "stop"],
                         start_command=ctl + ["-W", "-l", one.state + "/log", "-o",
                                              "-c config_file=" + conf1, "start"])
    a1.wait_status(state="down")
    a1.run("bootstrap", 1, method="adopt")
    a1.hold(1)
    a1.run("promote", 1)
    a1.run("slots", 1)
    one.sql("CREATE TABLE t (id int PRIMARY KEY)")
    a2 = two.start_agent(config_file=conf2)
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")
    w.caught_up(one, two)
    a2.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1)")
    a1.run("demote", 1, mode="fast")
    a1.wait_status(state="down", clean=True)
    # The second one's pg_hba.conf is its own; the administrator has to see to it.
    shutil.copy(os.path.dirname(conf1) + "/pg_hba.conf", os.path.dirname(conf2))
    shutil.chown(os.path.dirname(conf2) + "/pg_hba.conf", USER, USER)
    os.kill(two.postmaster(), signal.SIGHUP)
    a2.hold(2)
    a2.run("promote", 2)
    a1.run("rejoin", 2, primary=two.member(), method="rewind")
    a1.wait_status(state="running", role="standby", streaming=True, upstream="db-2")
    w.caught_up(two, one)
    assert one.sql("SELECT count(*) FROM t") == "0"


def known_to_the_distribution(node):
    """Two clusters of Debian's tools, the first with the node's data directory. Returns their start.conf."""
    node.etc = os.path.join(os.path.dirname(node.data), "etc")
    paths = []
    for name, data in (("main", node.data), ("other", node.data + "-other")):
        folder = os.path.join(node.etc, str(VERSION), name)
        os.makedirs(folder)
        with open(folder + "/postgresql.conf", "w") as f:
            f.write("data_directory = '%s'\nport = %d\nunix_socket_directories = '%s'\n"
                    % (data, node.port, node.world.dir))
        paths.append(folder + "/start.conf")
        with open(paths[-1], "w") as f:
            f.write("# auto: comment\n\nauto # mine\n")
    for folder, _, names in os.walk(node.etc):
        for name in [".", *names]:
            shutil.chown(os.path.join(folder, name), USER, USER)
    return paths


def test_distribution_does_not_start_what_is_ours(w):
    def content(path):
        with open(path) as f:
            return f.read()

    def said(agent):
        return agent.logged("/start.conf")

    one, two = w.nodes
    (conf, other), (conf2, _) = known_to_the_distribution(one), known_to_the_distribution(two)
    os.chmod(conf, 0o640)
    before = content(conf)
    one.start_agent().end()
    assert content(conf) == before, "a database is changed that is not ours yet"
    _, a1, _ = w.primary()
    wanted = before.replace("\nauto", "\nmanual")
    assert content(conf) == wanted and content(other) == before
    assert [m["level"] for m in said(a1)] == ["info"]
    state = os.stat(conf)
    assert (state.st_mode & 0o777, state.st_uid) == (0o640, os.stat(one.data).st_uid)
    found = subprocess.run(one.inside("pg_lsclusters", "-h"), capture_output=True, text=True, cwd="/").stdout
    assert os.path.exists("%s/%d-main.use-failoverctl-restart" % (w.dir, VERSION)), "its service would try to start it"
    # It takes the guard for a recovery.
    assert found.split()[:4] == [str(VERSION), "main", str(one.port), "online,recovery"], found
    # What the agent may not change it names, with the command.
    shutil.chown(conf2, "root", "root")
    a2 = two.start_agent()
    a2.run("clone", 1, primary=one.member())
    assert content(conf2) == before
    assert [m["level"] for m in said(a2)] == ["warning"] and "echo manual >/etc/" in said(a2)[0]["text"], said(a2)
    # A member that was set up by an earlier version.
    a2.end()
    os.unlink(conf2)
    two.start_agent()
    wait_for("a start.conf", lambda: os.path.exists(conf2) and content(conf2) == "manual\n")


@pytest.mark.long
def test_the_server_logs_where_debian_had_it(w, monkeypatch):
    one, agent, _ = w.primary()
    agent.run("demote", 1, mode="fast")
    agent.end()
    known_to_the_distribution(one)
    conf = Path(one.etc, str(VERSION), "main/postgresql.conf")
    conf.write_text(conf.read_text() + "hba_file = '{0}/pg_hba.conf'\ninclude '{0}/postgresql.conf'\n".format(one.data))
    log = Path(own_folder(w.dir + "/log"), "postgresql-%d-main.log" % VERSION)
    log.write_text("an earlier line\n", encoding="ascii")
    shutil.chown(log, USER, USER)
    inside = one.inside
    monkeypatch.setattr(one, "inside", lambda *command: [
        "unshare", "-m", "sh", "-euc", 'mount --bind "$0" /var/log/postgresql; exec "$@"', str(log.parent),
        *inside(*command)])
    agent = one.start_agent(config_file="/etc/postgresql/%d/main/postgresql.conf" % VERSION)
    agent.hold(1)
    agent.run("promote", 1)
    one.sql("SELECT no_such_column", ok=False)
    text = log.read_text(encoding="utf-8")
    assert text.startswith("an earlier line\n") and "no_such_column" in text


def test_foreign_cluster_is_never_overwritten(w):
    one, a1, _ = w.primary()
    two = w.nodes[1]
    a2 = two.start_agent()
    a2.run("bootstrap", 1, method="initdb")
    done = a2.run("rejoin", 1, primary=one.member(), ok=False)
    assert "system id" in done["error"], done
    a2.hold(1)
    a2.run("promote", 1)
    two.sql("CREATE TABLE t (id int)")
    a2.run("demote", 1, mode="immediate")  # the last checkpoint does not know of the table
    done = a2.run("clone", 1, primary=one.member(), ok=False)
    assert "system id" in done["error"], done


def test_empty_cluster_of_the_distribution_is_replaced(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    run = dict(user=USER, group=USER, extra_groups=[], check=True, cwd="/",
               stdout=subprocess.DEVNULL)
    subprocess.run([BIN + "/initdb", "-D", two.data, "--auth=peer"], **run)
    with open(two.data + "/postgresql.conf", "a") as f:
        f.write("port = %d\nunix_socket_directories = '%s'\n" % (two.port, w.dir))
    subprocess.run([BIN + "/pg_ctl", "-w", "-D", two.data, "-l", two.state + "/log", "start"],
                   **run)
    two.sql("SELECT lo_unlink(lo_create(0)) FROM generate_series(1, 9)")  # numbers that statistics take, too
    a2 = two.start_agent()
    a2.wait_status(state="running", role="primary")
    a2.run("demote", 1, mode="immediate")
    os.chmod(two.data, 0o701)  # as a rejoin leaves it that the order for a copy has cut off
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True, upstream="db1")


def test_programs_are_found_where_the_rpm_packages_put_them(w):
    """The agent sees a /usr that has pgsql-VERSION, and no programs in Debian's place."""
    node, rpm = w.nodes[0], "/pgsql-%d" % VERSION
    os.makedirs(w.dir + "/usr" + rpm)
    mounts = ('mount -t overlay -o "lowerdir=$0/usr:/usr" none /usr; mount --bind {bin}/.. /usr{rpm};'
              'for bin in /usr/lib/postgresql/*/bin; do mount -t tmpfs none "$bin"; done; exec "$@"')
    as_user = node.inside
    node.inside = lambda *command: ["unshare", "-m", "sh", "-euc", mounts.format(bin=BIN, rpm=rpm), w.dir,
                                    *as_user(*command)]
    _, agent, _ = w.primary(bin_dir=None, version=None)
    assert os.readlink("/proc/%d/exe" % node.postmaster()) == "/usr%s/bin/postgres" % rpm
    agent.run("demote", 1, mode="fast")


@pytest.mark.long
def test_rejoin_repeats_a_start_that_has_failed(w):
    one, _, _ = w.primary()
    two = w.nodes[1]
    fails_second = 'echo >>$0/starts; [ $(wc -l <$0/starts) != 2 ] && exec "$@"'
    a2 = two.start_agent(start_command=["/bin/sh", "-c", fails_second, two.state,
                                        BIN + "/pg_ctl", "-D", two.data, "-W", "-l", two.state + "/log", "start"])
    a2.run("clone", 1, primary=one.member())
    a2.run("demote", 1, mode="fast")
    a2.run("rejoin", 1, primary=one.member(), method="rewind")  # which forbids a clone
    a2.wait_status(state="running", role="standby", streaming=True)
