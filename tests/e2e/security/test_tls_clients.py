"""The examples of docs/protect/tls.md, word for word but for addresses and the folder, on three members that require
TLS: failoverctl, curl, etcdctl, HAProxy and Patroni."""

import os
import re
import shutil

import pytest

from earlier import ROOT
from expect import check, run, wait_for
from patronis import SCOPE, Database
from storelab import NETWORK, Machine
from tlslab import SERVICE, read, replace

pytestmark = pytest.mark.own_lab


def example(lab, client):
    n1 = lab.stores[0]
    if not os.path.exists(n1.dir + "/app.key"):
        shutil.chown(n1.issue("app") + ".key", "postgres")
        n1.ctl("auth", "client-cert", "add", "app", "keys")
    section = (ROOT / "docs/protect/tls.md").read_text().split("### %s\n" % client)[1].split("\n#")[0]
    text = "".join(re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S))
    return re.sub(r"\bdb(\d)", r"n\1", text).replace("10.0.0.", NETWORK + "1").replace("/etc/app", n1.dir)


@pytest.mark.needs("curl", "etcd-client")
def test_commands_read_a_key(lab):
    lab.stores[0].ctl("set", "/greeting", "hello")
    for client in ("failoverctl", "curl", "etcdctl"):
        said = run("sh", "-c", example(lab, client), env={"PATH": lab.build + ":/usr/bin"})
        check("hello" in said, "%s says: %s" % (client, said))


@pytest.mark.needs("haproxy")
def test_haproxy_finds_the_master(lab):
    name = lab.mastership()[0]
    master, = (member for member in lab.stores if member.name == name)
    if name != "n1":
        wait_for("the master to find n1 fit",
                 lambda: "  eligible," in master.ctl("why-not", SERVICE, "n1", check_status=False), poll=0.1)
        master.ctl("switchover", SERVICE, "--to", "n1")
    proxy = lab.add(Machine, "proxy", 20)
    replace(proxy.dir + "/conf", "global\n log stdout format raw daemon\n"
            "defaults\n log global\n option log-health-checks\n"
            "frontend front\n bind :5432\n default_backend primary\n" +
            example(lab, "HAProxy").replace("orders", SERVICE))
    proxy.spawn("haproxy", "-db", "-f", proxy.dir + "/conf")
    for verdict in ("n1 succeeded.*code: 200", "n2 failed.*code: 503"):
        wait_for(verdict, lambda v=verdict: re.search(v, proxy.log()), poll=0.1)
    proxy.kill()


@pytest.mark.needs("patroni", "python3-etcd", "python3-idna")
def test_patroni_takes_and_renews_its_lock(lab):
    def lock():
        status, body = lab.ask(lab.stores[0], "GET", "/v2/keys/service/%s/leader" % SCOPE)
        return status == 200 and re.search(r'"modifiedIndex":(\d+)', body).group(1)

    database = lab.add(Database, "pg1", 21)
    replace(database.conf, re.sub(r"etcd:\n.*\n", example(lab, "Patroni"), read(database.conf)))
    database.start()
    first = wait_for("the lock", lock, 180, 0.5)
    wait_for("its renewal", lambda: lock() not in (False, first), poll=0.5)
