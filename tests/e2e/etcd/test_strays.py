"""A member that finds an etcd without the cluster's log does not fill it alone, and so takes no lease (rule E12)."""

import pytest

from etcdlab import Etcd, WithEtcd, etcd_of
from expect import run, wait_for
from lab import SERVICE
from pairlab import cut, hold_fault
from scripts.scriptlab import write
import lab as labs


class AddressPair(WithEtcd, labs.Lab):
    def database(self, node):
        return ""


@pytest.fixture
def lab(build, sandbox):
    with AddressPair(build=build, extra="  ttl = 4s\n", etcd_options=["timeout = 3s"]) as lab:
        lab.etcd.members = range(1)
        for node in lab.nodes.values():
            write(node.conf, lab.configuration(node))
        lab.start()
        lab.master_node = wait_for("a master", lambda: next((n for n in lab.databases() if n.has_address()), None))
        lab.other_node, = set(lab.databases()) - {lab.master_node}
        lab.wait_writable()
        yield lab


def check_kept_out(node):
    wait_for(node.name + " to read etcd", lambda: etcd_of(node).get("state") in ("waiting", "ready"), poll=0.1)
    hold_fault(10)  # its wait for the others at the start, and more than a TTL
    assert not node.has_address()
    assert etcd_of(node)["state"] == "waiting"


@pytest.mark.parametrize("where", ["another prefix", "a copy of etcd"])
def test_standby_that_is_cut_off_takes_no_lease_elsewhere(lab, where):
    master, standby = lab.master_node, lab.other_node
    copy = Etcd(lab.dir + "/copy", lab.prefix + "etcd", lab.etcd.address, size=1, port=3379)
    standby.stop()
    try:
        if where == "a copy of etcd":
            copy.load(lab.etcd.save())
        block = copy.block() if copy.processes else lab.etcd.block('prefix = "/elsewhere/"')
        write(standby.conf, lab.configuration(standby).replace(lab.etcd.block(*lab.etcd_options), block))
        cut(standby, master)
        standby.start()
        check_kept_out(standby)
        assert etcd_of(standby)["awaits"] == [master.name] and master.has_address()

        master.die()
        assert "--master-is-off" in standby.ctl("status", check=False)
        assert standby.ctl("resume", SERVICE, "--master-is-off").endswith("is resumed\n")
        wait_for("the address on the standby", standby.has_address, poll=0.2)
    finally:
        copy.kill()


def test_removed_member_takes_no_lease_in_an_emptied_etcd(lab):
    master, removed = lab.master_node, lab.other_node
    removed.die()
    wait_for("the removal", lambda: "removed" in master.ctl("member", "remove", removed.name, check=False), poll=0.5)
    cut(master, removed, lab.etcd)
    lab.etcd.erase()
    lab.etcd.start()
    removed.boot()
    check_kept_out(removed)
    assert not lab.etcd.keys()

    run(*master.inside("nft", "delete", "table", "inet", "adverse"))
    wait_for("the master to fill etcd", lambda: etcd_of(master).get("writable") and master.has_address(), poll=0.2)
    assert not removed.has_address()
