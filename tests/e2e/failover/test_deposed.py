"""A master that the service has gone on without does not become writable again by booting."""
import re
import shutil
from pathlib import Path

import pytest

import lab as postgres
import marialab
from expect import run, wait_for
from harness.selection import databases
from lab import PORT, SERVICE, VIP
from synclab import LIMIT, service, wait_until_told

LABS = {"postgres": postgres.Lab, "mariadb": marialab.Lab}


def wait_for_problem(node, code):
    def found():
        return [p for p in (node.ctl_json("status") or {}).get("problem_details", []) if p["code"] == code]
    return wait_for("%s to report %s" % (node.name, code), found, LIMIT, 0.2)[0]


def join(node, helper):
    node.stop()
    shutil.rmtree(node.dir + "/lib/raft")
    token = re.search(r"--join (\S+)", helper.ctl("member", "add", node.name, node.address)).group(1)
    run(*node.inside(node.build + "/failoverd", "-c", node.conf, "--join", token))
    node.start()


def secede(lab):
    old, new = lab.start_pair().wait_whole()
    old.die()
    lab.witness.die()
    wait_for("the quorum to be missed", lambda: not new.ctl_json("status")["raft"]["leader"], LIMIT, 0.2)
    told = new.ctl("secede", SERVICE, "--yes", timeout=150)
    assert "for about" not in wait_until_told(new, "NOT KNOWN", "lost"), "nothing bounds what the other side commits"
    return old, new, told


@databases("postgres", long=["mariadb"])
def test_members_that_boot_after_a_secession_never_serve(build, database, sandbox):
    with LABS[database](build=build) as lab:
        old, new, told = secede(lab)
        promotions = old.log().count("the lease was granted")
        old.boot()
        lab.witness.boot()
        for node in old, lab.witness:
            assert new.name + " has gone on without it" in wait_for_problem(node, "removed")["text"]
        wait_until_told(new, "a former member at " + old.address, "status")
        assert "until they can reach" in told

        # They remember it when they reach only each other.
        for node in old, lab.witness:
            wait_for("the mark on the disk", lambda: "deposed" in node.memo())
            node.die()
        run("ip", "-n", new.namespace, "route", "add", "blackhole", old.address)
        run("ip", "-n", new.namespace, "route", "add", "blackhole", lab.witness.address)
        old.boot()
        lab.witness.boot()
        wait_for_problem(old, "removed")
        lab.outlast_lease(new, terms=2)
        assert not old.ctl_json("status")["raft"]["leader"]
        assert "gone on without" in old.ctl("secede", SERVICE, "--yes", check=False)
        assert old.log().count("the lease was granted") == promotions
        assert not old.is_primary() and not old.has_address() and new.is_primary()


@databases("postgres", long=["mariadb"])
@pytest.mark.alerts("deposed")
def test_a_second_master_stops_when_the_sides_meet_and_can_join_again(build, database, sandbox):
    with LABS[database](build=build) as lab:
        old, new, _ = secede(lab)
        new.isolate()
        old.boot()
        lab.witness.boot()
        wait_for("the old master to serve", old.is_primary, LIMIT, 0.2)
        new.heal()
        wait_for("the old master to stop", lambda: not old.is_primary() and not old.has_address(), LIMIT, 0.1)
        assert new.is_primary()
        with open(old.dir + "/lib/agents/%s/epoch" % SERVICE, "w", encoding="ascii") as file:
            file.write("1000000\n")  # as if the old side had gone on for a week
        join(old, new)
        wait_for("the old master to follow", old.streams, LIMIT, 0.2)


class Sites(postgres.Lab):
    """db1 and db2 are a cluster each, and each names the address of the other as its upstream."""
    addresses = {"db1": VIP, "db2": "10.77.0.101", "witness": "10.77.0.102"}

    def configuration(self, node):
        text = super().configuration(node).replace('cluster "lab"', 'cluster "%s"' % node.name)
        text = re.sub(r'  member "(?!%s").*\n' % node.name, "", text).replace("role = witness", "")
        upstream = self.addresses["db2" if node is self.db1 else "db1"]
        text = text.replace(VIP, self.addresses[node.name])
        return text.replace("postgres {", 'postgres { upstream = "host=%s port=%d"' % (upstream, PORT))

    def start_sites(self):
        for node in self.db1, self.db2:
            node.start()
            wait_for("%s to have caught up" % node.name, lambda: "has caught up" in node.log(), LIMIT)
        self.db1.ctl("bootstrap", SERVICE, "--initdb")
        with open(self.db1.data_dir + "/pg_hba.conf", "a", encoding="ascii") as file:
            file.write("host replication,all failoverd 10.77.0.0/24 trust\n")
        self.db1.sql("SELECT pg_reload_conf()")
        self.db2.ctl("bootstrap", SERVICE, "--standby")

    def lose(self, old, new):
        old.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_replication; CHECKPOINT")
        old.crash()  # with its link up, so that the other site need not wait for a timeout
        run("ip", "-n", old.namespace, "addr", "del", self.addresses[old.name] + "/32", "dev", "eth0", check=False)
        return new.ctl("promote", SERVICE, "--yes")

    def wait_deposed(self, node):
        problem = wait_for_problem(node, "deposed")
        wait_for("%s to let go" % node.name, lambda: service(node)["lease"] == "free", LIMIT, 0.2)
        assert not node.is_primary()
        return problem


def replace_database(node, *how):
    node.ctl("pause", SERVICE)
    node.ctl("bootstrap", SERVICE, *how, "--yes")
    node.ctl("resume", SERVICE)


@pytest.mark.needs("postgresql-common")
def test_the_old_site_stops_after_the_promotion_of_its_standby_cluster(build, sandbox):
    with Sites(build=build) as lab:
        old, new = lab.db1, lab.db2
        lab.start_sites()
        assert "Keep clients away" in lab.lose(old, new)
        old.boot()
        assert "--standby --adopt" in lab.wait_deposed(old)["advice"]
        wait_until_told(new, "the former upstream came back", "status")
        wait_until_told(old, "its standby cluster was promoted", "history", SERVICE)

        new.isolate()
        old.die()
        old.boot()
        lab.wait_deposed(old)
        wait_for("a server for reading", lambda: old.sql("SELECT pg_is_in_recovery()", check=False) == "t", LIMIT, 0.2)
        assert "deposed" in old.ctl("failover", SERVICE, "--to", old.name, "--yes", check=False)
        new.heal()

        replace_database(old, "--standby", "--adopt")
        wait_for("the old site to follow", old.streams, LIMIT, 0.2)
        assert new.is_primary() and "deposed" not in service(old)


@pytest.mark.needs("postgresql-common")
def test_the_site_that_was_promoted_last_wins_and_the_operator_can_overrule_it(build, sandbox):
    with Sites(build=build) as lab:
        first, second = lab.db1, lab.db2
        lab.start_sites()
        lab.lose(first, second)
        first.boot()
        lab.wait_deposed(first)
        replace_database(first, "--standby", "--adopt")
        lab.lose(second, first)
        second.boot()
        lab.wait_deposed(second)
        lab.outlast_lease(first)
        assert first.is_primary()

        first.die()
        wait_for("a server for reading", lambda: second.sql("SELECT 1", check=False) == "1", LIMIT, 0.2)
        replace_database(second, "--adopt")
        wait_for("the master", second.is_primary, LIMIT, 0.2)


@pytest.mark.needs("postgresql-common")
def test_an_old_site_that_is_spared_because_the_option_has_changed_is_reported(build, sandbox):
    with Sites(build=build) as lab:
        old, new = lab.db1, lab.db2
        lab.start_sites()
        lab.lose(old, new)
        conf = Path(new.conf)
        original = conf.read_text()
        conf.write_text(original.replace('upstream = "', 'upstream = "keepalives=1 '))
        new.ctl("reload")
        old.boot()
        wait_until_told(new, "two masters", "status")
        assert old.is_primary()  # as after a rehearsal

        conf.write_text(original)
        new.ctl("reload")
        lab.wait_deposed(old)
        wait_until_told(new, "the former upstream came back", "status")
