"""What the daemon does for a handover. tests/machines/test_patroni.py has the commands, with Patroni itself."""

import json
import os
import shutil
from pathlib import Path

from expect import run, wait_for
from lab import SERVICE, VIP, Lab
from synclab import wait_for_writes, wait_protected


def open_patronis_port(node):
    """Returns a function that asks it by HTTPS, for the status and the body."""
    pem = node.dir + "/api.pem"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=api",
        "-addext", "subjectAltName=IP:" + node.address, "-keyout", pem, "-out", pem)
    os.chmod(pem, 0o644)
    with open(node.conf, "a", encoding="ascii") as file:
        file.write('patroni_api { listen = "0.0.0.0:8008"  cert_file = "%s" }\n' % pem)
    node.ctl("reload")

    def ask(path, *options):
        said = run(*node.inside("curl", "-s", "--noproxy", "*", "--cacert", pem, "-w", "%{http_code}", *options,
                                "https://%s:8008%s" % (node.address, path)), check=False)
        return int(said[-3:]), said[:-3]

    return ask


def check_port_in_patronis_manner(node, standby, ask):
    """As from-patroni sets it up for Patroni 3 with client certificates."""
    def plain(path):
        return run(*node.inside("curl", "-s", "--noproxy", "*", "-w", "%{http_code}",
                                "http://%s:8008%s" % (node.address, path)), check=False)[-3:]

    pem, conf = node.dir + "/api.pem", Path(node.conf)
    conf.write_text(conf.read_text().replace("patroni_api {", 'patroni_api { version = "3.0.2"  require_tls = true '))
    node.ctl("reload")
    wait_for("plain HTTP to be refused", lambda: plain("/cluster") == "403", poll=0.1)
    for path, status in ("/patroni", 200), ("/master/", 200), ("/replica", 503):
        answer = ask(path)
        assert answer[0] == status and '"role": "master"' in answer[1] and '"state": "running"' in answer[1]
    body = json.loads(ask("/patroni")[1])
    assert body["xlog"]["location"] > 0 and body["patroni"]["version"] == "3.0.2"
    assert body["database_system_identifier"] == node.sql("SELECT system_identifier FROM pg_control_system()")
    assert [(r["application_name"], r["sync_state"]) for r in body["replication"]] == [(standby.name, "sync")]
    assert {(m["role"], m["state"], m["api_url"]) for m in json.loads(ask("/cluster")[1])["members"]} == {
        (role, "running", "https://%s:8008/patroni" % n.address) for role, n in [("leader", node),
                                                                                 ("sync_standby", standby)]}
    assert all(line.startswith(("#", "patroni_")) for line in ask("/metrics")[1].splitlines())

    conf.write_text(conf.read_text().replace("patroni_api {", 'patroni_api { ca_file = "%s" ' % pem))
    node.ctl("reload")
    wait_for("a certificate to be needed", lambda: [ask("/primary")[0], ask("/primary", "--cert", pem)[0]] == [0, 200],
             poll=0.1)


def test_clients_notice_neither_removal_nor_adoption(sandbox, build):
    with Lab(build=build, extra="  replication = sync\n") as lab:
        lab.start()
        lab.make_pair()
        master, standby = lab.wait_whole()
        wait_protected(master)
        ask = open_patronis_port(master)
        wait_for("Patroni's port", lambda: ask("/primary")[0] == 200, poll=0.2)
        assert json.loads(ask("/patroni")[1])["role"] == "primary"
        assert [ask("/replica")[0], ask("/v1/status")[0]] == [503, 404]
        assert ask("/v1/services/%s/pause" % SERVICE, "-XPOST")[0] == 405
        check_port_in_patronis_manner(master, standby, ask)

        pin = Path(master.dir, "lib/agents", SERVICE, "keep-waiting")
        pin.write_text('FIRST 1 ("%s")' % standby.name)
        shutil.chown(pin, master.user)
        master.sql("ALTER TABLE ledger ADD standbys text DEFAULT current_setting('synchronous_standby_names')")
        writer = lab.write_to(master, 1)
        wait_for_writes(writer)
        master.ctl("remove", SERVICE, "--yes")
        assert master.sql("SHOW synchronous_standby_names") == pin.read_text()

        # The address is now one like keepalived's.
        Path(master.run_dir, SERVICE + ".inherits").touch()
        run(*master.inside("ip", "address", "add", VIP + "/24", "dev", "eth0"), check=False)
        wait_for("the address to be no obstacle", lambda: "outside failoverd" not in master.ctl("status", check=False),
                 poll=0.2)
        master.ctl("bootstrap", SERVICE, "--adopt")
        wait_protected(master)
        wait_for_writes(writer)
        assert "has taken over %s" % VIP in master.log()
        assert run(*master.inside("ip", "-o", "address")).count(VIP + "/") == 1
        assert master.sql("SELECT count(*) FROM ledger WHERE standbys = ''") == "0"
