"""Losses that no quorum covers: a standby cluster that is promoted, and the last node of a cluster."""
import os
import re
import shutil
from pathlib import Path

import pytest

from expect import kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import PORT, SERVICE, Lab
from postgres.situations import own_folder
from synclab import LIMIT, get, service, wait_protected, wait_until_told

pytestmark = [pytest.mark.needs("postgresql-common", "curl"), pytest.mark.own_lab]

UPSTREAM = "10.77.0.50"


class Site(Lab):
    """The upstream is a plain server in the client's namespace."""
    options = ""

    def database(self, node):
        return super().database(node).replace("postgres {", "postgres { health_timeout = 20s  " + self.options)

    def configure(self, options):
        self.options = options
        for node in self.nodes.values():
            node.configure()

    def as_postgres(self, program, *words, **options):
        return run("ip", "netns", "exec", self.client, "setpriv", "--reuid", "postgres", "--regid", "postgres",
                   "--clear-groups", os.path.join(self.bin, program), *words, cwd="/", timeout=300, **options)

    def upstream_sql(self, statements):
        return self.as_postgres("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", self.home, "-p", str(PORT),
                                input=statements).strip()

    def upstream_ctl(self, *words):
        self.as_postgres("pg_ctl", "-D", self.home + "/data", "-l", self.home + "/log", *words)

    def start_upstream(self, settings=""):
        self.home = own_folder(self.dir + "/upstream")
        self.as_postgres("initdb", "-D", self.home + "/data", "-k", "-N", "-A", "trust", "--locale=C")
        with open(self.home + "/data/postgresql.conf", "a", encoding="ascii") as file:
            file.write("port = %d\nlisten_addresses = '*'\nunix_socket_directories = '%s'\nwal_keep_size = 128MB\n%s"
                       % (PORT, self.home, settings))
        with open(self.home + "/data/pg_hba.conf", "a", encoding="ascii") as file:
            file.write("host replication,all failoverd 10.77.0.0/24 trust\n")
        self.upstream_ctl("start")
        self.upstream_sql(self.db1.ctl("grants", SERVICE) + "CREATE TABLE ledger (n bigint PRIMARY KEY);")


def wait_for_row(n, *nodes):
    for node in nodes:
        wait_for("row %d on %s" % (n, node.name),
                 lambda: node.sql("SELECT count(*) FROM ledger WHERE n = %d" % n, check=False) == "1", LIMIT, 0.2)


def wait_until_led_by(leader, other):
    def is_led():
        nodes = {n["node"]: n for n in service(leader)["nodes"]}
        return (get(leader, "/standby-leader")[0] == 200 and nodes[other.name].get("upstream") == leader.name and
                nodes[other.name]["streaming"] and nodes[other.name]["healthy"])
    wait_for("%s to lead %s" % (leader.name, other.name), is_led, LIMIT, 0.2)
    assert get(leader, "/primary")[0] == 503 and not leader.is_primary() and not other.is_primary()


@shared_lab
def site(build):
    with Site(build=build, profile="cloud") as lab:
        yield lab


def test_it_streams_fails_over_and_is_promoted_while_a_member_is_away(site):
    db1, db2 = site.db1, site.db2
    hooks = own_folder(site.dir + "/hooks")
    site.extra = ('  replication = sync\n'
                  '  hook "after_promote" { command = "touch %s/$FAILOVER_SELF"  user = postgres }\n' % hooks)
    site.configure('upstream = "host=%s port=%d"  upstream_slot = "site_b"' % (UPSTREAM, PORT))
    site.start_upstream()
    site.start()
    assert "leader of the standby cluster" in db1.ctl("bootstrap", SERVICE, "--standby")
    db2.ctl("clone", SERVICE)
    site.upstream_sql("INSERT INTO ledger VALUES (1)")
    wait_for_row(1, db1, db2)
    wait_until_led_by(db1, db2)
    assert site.upstream_sql("SELECT application_name, slot_name FROM pg_stat_replication, pg_replication_slots"
                             ) == "standby cluster db1|site_b"
    wait_for("no problems", lambda: not db1.ctl_json("status")["problems"], LIMIT, 0.5)
    print(db1.ctl("status"))
    assert "still streams" in db2.ctl("promote", SERVICE, "--yes", "--timeout", "3s", check=False)

    db1.ctl("switchover", SERVICE)
    wait_until_led_by(db2, db1)
    db2.ctl("restart", SERVICE)
    wait_until_led_by(db2, db1)
    db2.die()
    wait_for("db1 to lead", lambda: get(db1, "/standby-leader")[0] == 200, LIMIT, 0.2)
    site.upstream_sql("INSERT INTO ledger VALUES (2)")
    wait_for_row(2, db1)
    assert not db1.is_primary() and not os.listdir(hooks)

    kill_pids(run("ip", "netns", "pids", site.client).split())
    wait_until_told(db1, "the upstream", "status")
    assert "db1 is the master of %s, on timeline 2" % SERVICE in site.witness.ctl("promote", SERVICE, "--yes")
    db1.sql("INSERT INTO ledger VALUES (3)")
    assert get(db1, "/primary")[0] == 200 and get(db1, "/standby-leader")[0] == 503
    wait_for("the hook", lambda: os.listdir(hooks) == ["db1"], LIMIT, 0.1)

    # Its configuration still names the upstream.
    db2.boot()
    wait_for_row(3, db2)
    wait_protected(db1, [db2])
    db1.die()
    wait_for("db2 to take over", db2.is_primary, LIMIT, 0.2)


def test_it_follows_an_archive_until_it_is_promoted(site):
    db1, db2 = site.db1, site.db2
    archive = own_folder(site.dir + "/archive")
    site.start_upstream("archive_mode = on\narchive_command = 'cp %p {0}/new && mv {0}/new {0}/%f'\n".format(archive))
    site.upstream_ctl("stop")
    Path(site.home, "data/standby.signal").touch()
    site.upstream_ctl("start")
    site.upstream_ctl("promote")
    site.as_postgres("pg_basebackup", "-h", site.home, "-p", str(PORT), "-c", "fast", "-N", "-D", db1.data_dir)
    history = "00000002.history"  # as if archiving had begun after the promotion
    wait_for("the history in the archive", Path(archive, history).exists)
    for folder in archive, db1.data_dir + "/pg_wal":
        Path(folder, history).unlink()
    site.start()
    assert "upstream is not set" in db1.ctl("bootstrap", SERVICE, "--standby", check=False)
    assert "nothing to follow" in db1.ctl("bootstrap", SERVICE, "--standby", "--adopt", check=False)
    with open(db1.data_dir + "/postgresql.auto.conf", "a", encoding="ascii") as file:
        file.write("restore_command = 'cp %s/%%f %%p'\narchive_mode = off\n" % archive)
    db1.ctl("bootstrap", SERVICE, "--standby", "--adopt")
    assert history + "; copy that file" in db2.ctl("clone", SERVICE, check=False)
    run("cp", "-p", "%s/data/pg_wal/%s" % (site.home, history), db1.data_dir + "/pg_wal")
    db2.ctl("clone", SERVICE)
    site.upstream_sql("INSERT INTO ledger VALUES (1); SELECT pg_switch_wal()")
    wait_for_row(1, db1, db2)
    assert not db1.is_primary() and service(db1)["standby_cluster"]

    site.upstream_sql("INSERT INTO ledger VALUES (2)")
    site.upstream_ctl("stop")
    db2.ctl("promote", SERVICE, "--yes")
    master = site.nodes[site.master()]
    master.sql("INSERT INTO ledger VALUES (3)")
    wait_for_row(2, db1, db2)
    wait_for_row(3, db1, db2)


@pytest.mark.long
def test_a_former_primary_site_is_cloned_and_follows(site):
    """The upstream is a copy that was promoted. The service went on writing, on a timeline with the same number."""
    site.extra = "  replication = sync\n"
    site.configure('upstream = "host=%s port=%d"' % (UPSTREAM, PORT))
    site.start_pair()
    master, standby = site.wait_whole()
    wait_protected(master)
    site.home = own_folder(site.dir + "/upstream")
    site.as_postgres("pg_basebackup", "-h", master.socket_dir, "-p", str(PORT), "-c", "fast", "-N", "-D",
                     site.home + "/data")
    Path(site.home, "data/standby.signal").touch()
    shutil.chown(site.home + "/data/standby.signal", "postgres")
    Path(site.home, "data/failoverd.replication.conf").write_text(
        "port = %d\nlisten_addresses = '*'\nunix_socket_directories = '%s'\n" % (PORT, site.home))
    site.upstream_ctl("start")
    site.upstream_ctl("promote")
    site.upstream_sql("INSERT INTO ledger VALUES (1); CHECKPOINT")
    master.ctl("switchover", SERVICE)
    master, standby = site.wait_whole()
    master.sql("INSERT INTO ledger VALUES (9); SELECT pg_switch_wal()")
    master.sql("INSERT INTO ledger VALUES (10)")
    wait_for_row(10, standby)
    timeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"
    assert master.sql(timeline) == site.upstream_sql(timeline)

    site.configure('%s  clone_command = "touch %s/restored"' % (site.options, site.home))
    for node in master, standby:
        node.ctl("reload")
    master.ctl("pause", SERVICE)
    wait_until_told(master, "paused", "status")
    site.as_postgres("pg_ctl", "-D", master.data_dir, "stop")
    wait_until_told(master, "is down", "status")
    master.ctl("bootstrap", SERVICE, "--standby", "--adopt", "--yes")
    wait_until_told(master, "must be cloned again", "why-not", SERVICE)
    assert "restored from a backup" not in master.ctl("status", check=False)
    standby.stop()
    standby.start()
    master.ctl("resume", SERVICE)
    site.upstream_sql("INSERT INTO ledger VALUES (2)")
    wait_for_row(2, master, standby)
    wait_until_led_by(master, standby)
    assert [node.sql("SELECT max(n) FROM ledger") for node in (master, standby)] == ["2", "2"]
    assert not os.path.exists(site.home + "/restored"), "a node has restored a backup of the old site"
    assert not service(master)["replication"]["members"]
    wait_for("the list of stale nodes to be empty", lambda: master.ctl(
        "get", "/_failoverd/stale/" + SERVICE).split()[1] == "0", LIMIT, 0.2)

    site.configure('upstream = "host=%s port=1"' % UPSTREAM)
    master.ctl("reload")
    wait_until_told(master, "cannot connect to the upstream", "status")
    master.ctl("promote", SERVICE, "--yes")
    assert master.is_primary()


@pytest.mark.long
def test_the_last_standby_secedes_with_its_keys_and_takes_new_members(site):
    site.extra = "  replication = sync\n"
    site.configure("")
    master, left = site.start_pair().wait_whole()
    wait_protected(master, [left])
    master.sql("INSERT INTO ledger VALUES (1)")
    left.ctl("set", "/kept", "yes")
    assert "quorum" in left.ctl("secede", SERVICE, "--yes", check=False)
    master.ctl("pause", SERVICE, "--keep-master")
    site.witness.die()
    master.die()
    left.die()
    left.boot()
    wait_until_told(left, "as %s sees it" % left.name, "status")
    told = left.ctl("secede", SERVICE, "--yes")
    print(told)
    assert "all commits that have not arrived here" in told
    left.sql("INSERT INTO ledger VALUES (2)")
    wait_for_row(1, left)
    assert left.has_address() and left.ctl("get", "/kept").strip() == "yes"

    left.die()
    left.boot()
    wait_for("the master after a reboot", left.is_primary, LIMIT, 0.2)
    shutil.rmtree(master.dir + "/lib")
    token = re.search(r"--join (\S+)", left.ctl("member", "add", master.name, master.address)).group(1)
    run("ip", "-n", master.namespace, "link", "set", "eth0", "up")
    run(*master.inside(master.build + "/failoverd", "-c", master.conf, "--join", token))
    master.boot()
    wait_for_row(2, master)
