#!/usr/bin/env python3
"""The examples of docs/security.md, word for word but for addresses and the folder, on three members that require
TLS: failoverctl, curl, etcdctl, HAProxy and Patroni. Root.

tls-clients.py --build FOLDER [NAME]...
"""

import os
import re
import shutil
import sys

from expect import check, run, wait_for
from mixed import ROOT
from patronis import SCOPE, Database
from storelab import NETWORK, Machine, main_of_lab, options_of
from tlslab import SERVICE, TlsLab, read, replace


def example(lab, client):
    n1 = lab.stores[0]
    if not os.path.exists(n1.dir + "/app.key"):
        shutil.chown(n1.issue("app") + ".key", "postgres")
    section = read(ROOT + "/docs/security.md").split("### %s\n" % client)[1].split("\n#")[0]
    text = "".join(line[4:] for line in section.splitlines(True) if line.startswith("    "))
    return re.sub(r"\bdb(\d)", r"n\1", text).replace("10.0.0.", NETWORK + "1").replace("/etc/app", n1.dir)


def commands_read_a_key(lab):
    lab.stores[0].ctl("set", "/greeting", "hello")
    for client in ("failoverctl", "curl", "etcdctl"):
        said = run("sh", "-c", example(lab, client), env={"PATH": lab.build + ":/usr/bin"})
        check("hello" in said, "%s says: %s" % (client, said))


def haproxy_finds_the_master(lab):
    if lab.mastership()[0] != "n1":
        lab.stores[0].ctl("switchover", SERVICE, "--to", "n1")
    proxy = lab.add(Machine, "proxy", 20)
    replace(proxy.dir + "/conf", "global\n log stdout format raw daemon\n"
            "defaults\n log global\n option log-health-checks\n"
            "frontend front\n bind :5432\n default_backend primary\n" + example(lab, "HAProxy"))
    proxy.spawn("haproxy", "-db", "-f", proxy.dir + "/conf")
    for verdict in ("n1 succeeded.*code: 200", "n2 failed.*code: 503"):
        wait_for(verdict, lambda v=verdict: re.search(v, proxy.log()), 30, 0.1)
    proxy.kill()


def patroni_takes_and_renews_its_lock(lab):
    def lock():
        status, body = lab.ask(lab.stores[0], "GET", "/v2/keys/service/%s/leader" % SCOPE)
        return status == 200 and re.search(r'"modifiedIndex":(\d+)', body).group(1)

    database = lab.add(Database, "pg1", 21)
    replace(database.conf, re.sub(r"etcd:\n.*\n", example(lab, "Patroni"), read(database.conf)))
    database.start()
    first = wait_for("the lock", lock, 180, 0.5)
    wait_for("its renewal", lambda: lock() not in (False, first), 60, 0.5)


if __name__ == "__main__":
    sys.exit(main_of_lab(options_of(__doc__), [commands_read_a_key, haproxy_finds_the_master,
                                               patroni_takes_and_renews_its_lock], make=TlsLab))
