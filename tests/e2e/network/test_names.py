"""Members and etcd by host name, with a name server that is silent or wrong."""

import os
import pathlib
import re
import shutil

import pytest

from etcdlab import Etcd, etcd_of
from expect import run, wait_for
from harness.selection import long_except
from lab import SERVICE, Lab as NumericLab
from namelab import STRANGER, EtcdLab, Lab, Node
from tlslab import replace

pytestmark = pytest.mark.needs("openssl")
LEASE = "  ttl = 8s\n"


def wait_saved(lab):
    for node in lab.nodes.values():
        wait_for("the saved addresses", lambda: all(n.address in node.saved() for n in lab.nodes.values()))


def wait_running(node):
    def is_connected():
        status = node.ctl_json("status") or {}
        return status.get("node") == node.name and all(m["up"] for m in status["members"])

    wait_for("%s to reach all members" % node.name, is_connected, poll=0.1)


def reload_restart_and_boot(lab):
    primary, standby = lab.wait_whole()
    before = primary.ctl_json("who-is-master", SERVICE)["epoch"], primary.postmaster()
    for node in lab.nodes.values():
        assert "instead of" not in node.ctl("reload")
    primary.stop()
    primary.start()
    wait_running(primary)
    assert (lab.outlast_lease()["epoch"], primary.postmaster()) == before
    for node in lab.nodes.values():
        node.crash()
    for node in lab.nodes.values():
        node.boot()
    lab.wait_whole()


@pytest.mark.long
@pytest.mark.parametrize("fault", ["wrong", "silent"])
def test_a_bad_name_server_changes_nothing(build, fault):
    with Lab(build=build, extra=LEASE) as lab:
        lab.start_pair()
        wait_saved(lab)
        lab.publish({lab.db1.host: [STRANGER], lab.db2.host: [STRANGER]} if fault == "wrong" else None)
        lab.verify_databases()
        wait_for("verify-full by name", lambda: "host=%s hostaddr=%s " % (lab.db1.host, lab.db1.address) in
                 lab.db2.sql("SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'"), poll=0.1)
        reload_restart_and_boot(lab)
        primary, standby = lab.wait_whole()
        primary.ctl("switchover", SERVICE)
        assert lab.wait_whole() == (standby, primary)
        for node in lab.databases():
            assert STRANGER not in pathlib.Path(node.data_dir, "pg_hba.conf").read_text() + node.saved()

        wait_for("both problems", lambda: set(lab.db1.wrong_names()) == {lab.db2.host, lab.witness.host}, poll=0.2)
        said = " ".join(lab.db1.ctl("status", check=False).split())
        assert "cannot resolve " + lab.witness.host in said
        assert ("member update db2 " + STRANGER in said) == (fault == "wrong")
        said = lab.db1.ctl("config", "check")
        assert "cannot resolve " + lab.witness.host in said and ("leads to " + STRANGER in said) == (fault == "wrong")
        lab.witness.stop()
        assert lab.witness.ctl_json("who-is-master", SERVICE)["master"] == standby.name
        if fault == "wrong":
            lab.publish(lab.zone())
            wait_for("the problems to end", lambda: not lab.db1.wrong_names(), poll=0.2)


def test_the_first_start_needs_the_names_and_a_join_does_not(build):
    with Lab(build=build) as lab:
        lab.publish({**lab.zone(), lab.db2.host: [STRANGER]})
        assert "this machine does not have" in str(lab.db2.ctl_json("config", "check"))
        lab.publish({**lab.zone(), lab.witness.host: ["fd00::1"]})
        assert "one IPv4 and one IPv6" in str(lab.db2.ctl_json("config", "check"))
        lab.publish({})
        dump = lab.db1.ctl("config", "dump")
        replace(lab.db1.conf, dump)
        assert lab.db1.ctl("config", "dump") == dump
        for node in lab.nodes.values():
            node.start()
        wait_for("the complaint", lambda: "cannot use the name " + lab.db2.host in lab.db1.log())
        lab.publish(lab.zone())
        wait_saved(lab)
        run(*lab.db1.inside(lab.build + "/failoverctl", "--endpoint", "localhost", "member", "list"))

        new = lab.nodes["db3"] = Node(lab, "db3", 4, True)
        lab.plug_in(new.namespace, new.name, new.address)
        new.configure()
        assert "cannot use the name" in lab.db1.ctl("member", "add", "db3", new.host, "witness", check=False)
        for node in lab.db1, lab.db2, lab.witness:
            replace(node.conf, lab.configuration(node))
            node.ctl("reload")
        lab.witness.crash()
        lab.witness.boot()  # its files have a member that neither the list nor the name server knows
        wait_running(lab.witness)
        lab.publish(lab.zone())
        wait_for("a leader", lambda: lab.db1.ctl_json("member", "list")["leader"], poll=0.1)
        token = re.search(r"--join (\S+)", lab.db1.ctl("member", "add", "db3", new.host, "witness")).group(1)
        lab.publish(None)
        run(*new.inside(lab.build + "/failoverd", "-c", new.conf, "--join", token))
        new.start()
        wait_running(new)


def test_the_clusters_ca_certifies_a_name_that_the_machine_does_not_have(build):
    with NumericLab(build=build) as lab:
        node, conf = lab.db1, pathlib.Path(lab.db1.conf)
        conf.write_text(conf.read_text().replace('member "db1" {', 'member "db1" { host_name = "alias.test"') +
                        "tls { }\n")
        node.start()
        wait_for("failoverd to start", lambda: node.processes("engine") and os.path.isdir(node.dir + "/lib/raft"))
        run(*node.inside(lab.build + "/failoverd", "-c", node.conf, "--init-ca"))
        run("openssl", "verify", "-CAfile", "ca.crt", "-verify_hostname", "alias.test", "member.crt",
            cwd=node.dir + "/lib/tls")


def test_a_restore_needs_only_the_name_of_its_own_node(build):
    with Lab(build=build) as lab:
        lab.start()
        lab.db2.ctl("backup", lab.dir + "/backup")
        for node in lab.nodes.values():
            node.crash()
        shutil.rmtree(lab.db2.dir + "/lib/raft")
        lab.publish({lab.db2.host: [lab.db2.address]})
        run(*lab.db2.inside(lab.build + "/failoverd", "-c", lab.db2.conf, "--restore", lab.dir + "/backup"))
        lab.db2.start()
        wait_running(lab.db2)


def test_names_can_be_written_while_a_member_without_saved_addresses_is_stopped(build):
    with Lab(build=build) as lab:
        lab.publish({})
        for node in lab.nodes.values():
            replace(node.conf, NumericLab.configuration(lab, node))
            node.start()
        wait_saved(lab)
        lab.db2.stop()
        os.remove(lab.db2.dir + "/lib/raft/addresses")
        replace(lab.db2.conf, NumericLab.configuration(lab, lab.db2).replace('"%s"' % lab.db1.address, lab.db1.host))
        lab.db2.start()
        wait_running(lab.db2)


def test_addresses_are_read_only_from_a_regular_file(build):
    with Lab(build=build) as lab:
        lab.publish({})
        path = pathlib.Path(lab.db2.dir, "lib/raft/addresses")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("db2 %s\n" % lab.db2.address)
        assert "cannot use the name" not in str(lab.db2.ctl_json("config", "check"))
        path.symlink_to(path.rename(lab.dir + "/elsewhere"))
        assert "cannot use the name" in str(lab.db2.ctl_json("config", "check"))
        path.unlink()
        os.mkfifo(path)
        assert "cannot use the name" in str(lab.db2.ctl_json("config", "check"))


def test_a_late_address_is_served_although_the_name_leads_to_another_interface(build):
    with Lab(build=build) as lab:
        lab.start()
        wait_saved(lab)
        node = lab.witness
        node.crash()
        run("ip", "-n", node.namespace, "addr", "del", node.address + "/24", "dev", "eth0")
        run("ip", "-n", node.namespace, "addr", "add", STRANGER + "/24", "dev", "eth0")
        lab.publish({**lab.zone(), node.host: [STRANGER]})
        node.boot()
        wait_for("the start", lambda: (node.ctl_json("status") or {}).get("node") == node.name, poll=0.1)
        run("ip", "-n", node.namespace, "addr", "add", node.address + "/24", "dev", "eth0")
        wait_running(node)
        assert run(*node.inside("ss", "-Hltun", "src", STRANGER)).count(STRANGER) <= 1, "more than Raft is there"


@pytest.mark.long
def test_a_move_counts_once_it_is_confirmed(build):
    with Lab(build=build, extra=LEASE) as lab:
        lab.start_pair()
        wait_saved(lab)
        lab.verify_databases()
        old, lab.db2.address = lab.db2.address, "10.77.0.22"
        lab.db2.crash()
        run("ip", "-n", lab.db2.namespace, "addr", "del", old + "/24", "dev", "eth0")
        run("ip", "-n", lab.db2.namespace, "addr", "add", lab.db2.address + "/24", "dev", "eth0")
        lab.publish(lab.zone())
        lab.db2.boot()
        assert wait_for("the problem", lab.db1.wrong_names, poll=0.2)[lab.db2.host]["address"] == old
        assert lab.db2.address not in pathlib.Path(lab.db1.data_dir, "pg_hba.conf").read_text()
        wait_for("a leader", lab.master, poll=0.1)
        lab.db1.ctl("member", "update", "db2", lab.db2.host)
        wait_saved(lab)
        lab.db2.stop()
        lab.db2.start()
        lab.wait_whole()
        for node in lab.nodes.values():
            wait_running(node)
            wait_for("names, files and list to agree", lambda: not {"host_name", "members_differ"} & {
                p["code"] for p in node.ctl_json("status")["problems"]}, poll=0.2)


@pytest.mark.needs("etcd-server", "etcd-client")
@pytest.mark.parametrize("scheme", ["http", pytest.param("https", marks=pytest.mark.long)])
def test_etcd_is_followed_to_a_new_address_but_not_to_a_stranger(build, scheme):
    with EtcdLab(build=build, extra=LEASE) as lab:
        def wait_located():
            for node in lab.nodes.values():
                wait_for("etcd's address", lambda: lab.etcd.address in node.saved("etcd-addresses"))
            lab.wait_writable()

        if scheme == "https":
            lab.use_tls()
        lab.start_pair()
        wait_located()
        stranger = Etcd(lab.dir + "/stranger", lab.client, "10.77.0.50", size=1)
        stranger.start()
        try:
            lab.publish({**lab.zone(), "etcd.lab.test": [stranger.address]})
            lab.etcd.kill()
            for node in lab.nodes.values():
                wait_for("the problem", lambda: "etcd.lab.test" in node.wrong_names(), poll=0.2)
            lab.etcd.start()
            wait_located()
            if scheme == "https":
                lab.publish(None)
            reload_restart_and_boot(lab)
            wait_located()
            assert not stranger.keys()
        finally:
            stranger.kill()
        if scheme == "http":
            lab.etcd.kill()
            lab.etcd.address = "10.77.0.21"
            run(*lab.etcd.inside, "ip", "addr", "add", lab.etcd.address + "/24", "dev", "eth0")
            lab.etcd.start()
            lab.publish(lab.zone())
            wait_located()


@pytest.mark.needs("etcd-server", "etcd-client")
@pytest.mark.parametrize("case", long_except(["wrong at first", "restored", "rebuilt", "rebuilt in place"],
                                             "wrong at first"))
def test_another_cluster_id(build, case):
    with EtcdLab(build=build, extra=LEASE) as lab:
        def wait_using(etcd):
            for node in lab.nodes.values():
                wait_for("etcd's address", lambda: etcd.address in node.saved("etcd-addresses"))
            lab.wait_writable()

        lab.start_pair()
        wait_using(lab.etcd)
        other = Etcd(lab.dir + "/other", lab.client, "10.77.0.50", size=1)
        if case == "rebuilt in place":
            other.inside, other.address = lab.etcd.inside, lab.etcd.address
        snapshot = lab.etcd.save()
        if case != "wrong at first":
            lab.etcd.kill()
        lab.publish({"etcd.lab.test": [other.address]})
        try:
            if case == "restored":
                other.load(snapshot)
            other.start()
            if case == "wrong at first":
                lab.db2.stop()
                os.remove(lab.db2.dir + "/lib/raft/etcd-addresses")
                lab.db2.start()
                wait_for("the stranger", lambda: etcd_of(lab.db2).get("state") == "waiting", poll=0.1)
                wait_for("its lookups", lambda: lab.db1.host in lab.db2.wrong_names(), poll=0.2)
                lab.publish(lab.zone())
                wait_using(lab.etcd)
                assert not other.keys()
                return
            if case == "rebuilt":
                for node in lab.db2, lab.db1:
                    node.stop()
                    node.start()
            wait_for("the log", other.keys, poll=0.2)
            wait_using(other)
        finally:
            other.kill()


def test_a_node_that_finds_all_its_addresses_under_its_name_takes_the_right_one(build):
    """nss-myhostname answers like this, while the others get one address from the name server."""
    class TwoAddresses(Node):
        def configure(self):
            super().configure()
            run("ip", "-n", self.namespace, "address", "replace", "10.0.2.15/24", "dev", "eth0")
            replace(self.dir + "/hosts", "10.0.2.15 {0}\n{1} {0}\n".format(self.host, self.address))

    class TwoAddressesLab(Lab):
        make_node = TwoAddresses

    with TwoAddressesLab(build=build, extra=LEASE) as lab:
        lab.start_pair()
        wait_saved(lab)
