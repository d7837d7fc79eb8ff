"""From the built-in store to etcd, to another etcd and back, by the steps in docs/integrate/etcd.md, while a
client writes."""

import shutil

import pytest

from etcdlab import LABS, Etcd
from expect import now, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import SERVICE
from observer import PATIENT, Observer, whole_again
from pairlab import fit_pair
from synclab import service, wait_until_told
from tlslab import token_in


@shared_lab
def lab(build, database):
    with LABS[database](build=build, extra="  ttl = 8s\n", keeps_witness=True) as lab:
        yield lab.start_pair()


def restart(lab, node):
    with open(node.conf, "w", encoding="ascii") as file:
        file.write(lab.configuration(node))
    node.stop()
    node.start()
    wait_for("%s to answer" % node.name, lambda: node.ctl_json("status"), poll=0.1)


def move(lab, node, to_etcd):
    (lab.users_of_etcd.add if to_etcd else lab.users_of_etcd.remove)(node)
    restart(lab, node)


def wait_current(lab):
    for node in lab.nodes.values():
        wait_for("%s to know the master" % node.name,
                 lambda: (node.ctl_json("who-is-master", SERVICE) or {}).get("master"), poll=0.1)


@pytest.mark.own_lab
@databases("postgres", long=["mariadb"])
def test_there_and_back(lab):
    primary, standby = fit_pair(lab)
    witness, epoch = lab.witness, service(primary)["epoch"]
    observer = Observer(lab, PATIENT)
    since = now()

    move(lab, standby, True)
    wait_until_told(primary, "do not use the same store", "status")
    assert not lab.etcd.keys()
    move(lab, standby, False)  # the operator thinks better of it
    wait_current(lab)
    move(lab, standby, True)
    move(lab, primary, True)
    move(lab, witness, True)
    wait_current(lab)
    primary.ctl("member", "remove", "witness")
    witness.stop()
    del lab.nodes["witness"]
    lab.outlast_lease(standby)

    first, lab.etcd = lab.etcd, Etcd(lab.dir + "/other", lab.prefix + "etcd", lab.etcd.address, size=1, port=3379)
    lab.etcd.start()
    restart(lab, standby)
    wait_until_told(standby, "waits for the other members", "status")
    assert not lab.etcd.keys()
    restart(lab, primary)
    first.kill()
    wait_current(lab)
    lab.outlast_lease(standby)

    lab.nodes["witness"] = witness
    move(lab, standby, False)
    move(lab, primary, False)
    lab.etcd.erase()
    lab.outlast_lease(standby)
    token = token_in(primary.ctl("member", "add", "witness", witness.address, "witness"))
    shutil.rmtree(witness.dir + "/lib")
    lab.users_of_etcd.clear()
    witness.configure()
    run(*witness.inside(lab.build + "/failoverd", "-c", witness.conf, "--join", token))
    witness.start()
    wait_current(lab)

    assert whole_again(lab, observer, since, moves_max=0)[0] is primary
    observer.check_uninterrupted(primary, since)
    assert service(standby)["epoch"] == epoch
    primary.die()
    wait_for("a failover", lambda: lab.master() == standby.name, poll=0.1)
