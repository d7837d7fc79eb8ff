"""What preflight and status say about a real etcd, and the way from a witness to etcd and back."""

import base64
import json
import os
import shutil

import pytest

from etcdlab import ADDRESS, Etcd, has_free_vote, with_etcd
from expect import now, run, wait_for
from lab import SERVICE, Lab
from observer import PATIENT, Observer
from pairlab import exit_of
from synclab import service
from tlslab import Authority, token_in

pytestmark = [pytest.mark.long, pytest.mark.needs("etcd-server", "etcd-client", "openssl", "curl")]


@pytest.fixture
def lab(build, sandbox):
    """Two members with an address and no database. Nothing runs yet."""
    class Bare(with_etcd(Lab)):
        def database(self, node):
            return ""

    with Bare(build=build) as lab:
        yield lab


def findings(lab, options=None):
    """What preflight says about etcd, with these options in the etcd block."""
    lab.etcd_options = "".join('  %s = "%s"\n' % pair for pair in (options or {}).items())
    for node in lab.nodes.values():
        node.configure()
    found = lab.db1.ctl_json("preflight", SERVICE)["findings"]
    return "\n".join("%s %s" % (f["verdict"], f["text"]) for f in found if f["text"].startswith("etcd: "))


def start_members(lab):
    Lab.start(lab)
    wait_for("etcd's vote to be free", lambda: all(map(has_free_vote, lab.nodes.values())), poll=0.2)
    return lab.nodes[wait_for("a master", lab.master, poll=0.2)]


def fails_over(lab, master):
    other = next(node for node in lab.nodes.values() if node is not master)
    master.die()
    wait_for("the address to move", other.has_address, poll=0.1)


def secret(lab, text):
    path = os.path.join(lab.dir, "password")
    with open(path, "w", encoding="ascii") as file:
        file.write(text + "\n")
    return path


def enable_auth(etcd):
    for words in ("user add root:root", "user grant-role root root", "user add pair:right", "role add pair",
                  "user grant-role pair pair", "role grant-permission pair --prefix=true read /failoverd/",
                  "auth enable"):
        etcd.ctl(*words.split())
    etcd.ctl_options += ["--user", "root:root"]


def allow_writes(etcd):
    etcd.ctl("role", "grant-permission", "pair", "--prefix=true", "readwrite", "/failoverd/")


def test_gateway_that_is_off(lab):
    lab.etcd.options = ["--enable-grpc-gateway=false"]
    assert "missing etcd: cannot reach" in findings(lab)
    lab.etcd.start()
    assert "has no v3 JSON gateway" in findings(lab)


def test_password_rights_and_a_token_that_ends(lab):
    lab.etcd.options = ["--bcrypt-cost", "4"]
    lab.etcd.start()
    user = {"user": "pair", "password_file": secret(lab, "wrong")}
    assert findings(lab, user).startswith("ok "), "authentication is not enabled yet"
    enable_auth(lab.etcd)
    assert "set user and password_file" in findings(lab)
    assert "authentication failed" in findings(lab, user)
    secret(lab, "right")
    assert "grant-permission" in findings(lab, user)
    allow_writes(lab.etcd)
    assert findings(lab, user).startswith("ok ")
    master = start_members(lab)
    lab.etcd.ctl("user", "passwd", "pair", "--interactive=false", input="other\n")
    wait_for("the status to say so", lambda: "authentication failed" in master.ctl("status", check=False), poll=0.2)
    secret(lab, "other")
    wait_for("a new login", lambda: not master.ctl_json("status")["etcd"]["faults"], poll=0.2)
    wait_for("etcd's vote to be free", lambda: all(map(has_free_vote, lab.nodes.values())), poll=0.2)
    fails_over(lab, master)


def test_certificates(lab):
    ca = Authority(lab, "ca")
    client = ca.issue("client")
    os.chmod(client + ".key", 0o644)
    files = {"ca_file": ca.certificate, "cert_file": client + ".crt", "key_file": client + ".key"}

    def serve(usage):
        server = ca.issue("etcd", ADDRESS, usage=usage)
        lab.etcd.kill()
        lab.etcd.options = ["--cert-file", server + ".crt", "--key-file", server + ".key", "--client-cert-auth",
                            "--trusted-ca-file", ca.certificate, "--bcrypt-cost", "4"]
        lab.etcd.start()

    lab.etcd.scheme = "https"
    lab.etcd.ctl_options = ["--cacert", ca.certificate, "--cert", client + ".crt", "--key", client + ".key"]
    serve("serverAuth")
    assert "usage clientAuth" in findings(lab, files)
    serve("serverAuth,clientAuth")
    assert "set ca_file" in findings(lab)
    assert "missing etcd: cannot reach" in findings(lab, {"ca_file": ca.certificate})
    assert findings(lab, files).startswith("ok ")
    fails_over(lab, start_members(lab))
    next(node for node in lab.nodes.values() if not node.supervisor).boot()
    enable_auth(lab.etcd)
    assert "without a common name" in findings(lab, {**files, "user": "pair", "password_file": secret(lab, "right")})


def fill(etcd, n_bytes):
    body = json.dumps({"key": "Zg==", "value": base64.b64encode(os.urandom(n_bytes)).decode()})
    return run(*etcd.inside, "curl", "-s", "-d", "@-", etcd.url("e0") + "/v3/kv/put", input=body)


def test_full_quota_is_announced_and_leaves_the_master_alone(lab):
    lab.etcd.options = ["--quota-backend-bytes", str(4 << 20)]
    lab.etcd.start()
    master = start_members(lab)
    epoch = service(master)["epoch"]
    wait_for("a warning", lambda: fill(lab.etcd, 100000) and "of its quota of 4.0 MiB" in findings(lab), 120)
    wait_for("etcd to be full", lambda: "space exceeded" in fill(lab.etcd, 100000))
    assert "alarm disarm" in findings(lab)
    wait_for("the status to say so", lambda: "space exceeded" in master.ctl("status", check=False), poll=0.2)
    wait_for("the margin to be gone", lambda: master.ctl_json("status")["raft"]["quorum_margin"] == 0, poll=0.2)
    assert lab.outlast_lease()["epoch"] == epoch


def test_members_with_different_prefixes_get_no_vote(lab):
    lab.etcd.start()
    lab.etcd_options = '  prefix = "/other/"\n'
    lab.db2.configure()
    Lab.start(lab)
    wait_for("two records", lambda: lab.etcd.ctl("get", "--prefix", "/", "--print-value-only").count("state=free") == 2,
             poll=0.2)
    for node in lab.nodes.values():
        assert node.ctl_json("status")["etcd"]["ready"] == {"db1": False, "db2": False}
        assert "cannot get etcd's vote" in node.ctl("status", check=False)


def test_from_a_witness_to_etcd_and_back_while_the_primary_serves(build, sandbox):
    def reconfigure(block):
        for node in lab.databases():
            with open(node.conf, "w", encoding="ascii") as file:
                file.write(lab.configuration(node) + block)
            node.stop()
            node.start()
            wait_for("a quorum", lambda: (node.ctl_json("status") or {"raft": {}})["raft"].get("current"), poll=0.2)

    with Lab(build=build, profile="cloud") as lab:
        etcd = Etcd(lab.client, os.path.join(lab.dir, "etcd"))
        etcd.start()
        primary, standby = lab.start_pair().wait_whole()
        observer = Observer(lab, PATIENT)
        since = now()

        reconfigure(etcd.block())
        # It is refused until the leader has heard the member that has just started.
        wait_for("the removal", lambda: exit_of(primary, "member", "remove", "witness")[0] == 0, poll=0.5)
        lab.witness.stop()
        wait_for("etcd's vote to be free", lambda: all(map(has_free_vote, lab.databases())), poll=0.2)
        standby.isolate()
        lab.outlast_lease(primary)
        standby.heal()
        wait_for("etcd's vote to be free", lambda: all(map(has_free_vote, lab.databases())), poll=0.2)

        token = token_in(primary.ctl("member", "add", "witness", lab.witness.address, "witness"))
        shutil.rmtree(os.path.join(lab.witness.dir, "lib"))
        run(*lab.witness.inside(os.path.join(build, "failoverd"), "-c", lab.witness.conf, "--join", token))
        lab.witness.start()
        wait_for("the witness to vote", lambda: not primary.ctl_json("status")["etcd"]["in_use"], poll=0.2)
        assert "state=taken" in etcd.record(), "a member that missed the change could still get etcd's vote"
        reconfigure("")
        etcd.kill()
        standby.isolate()
        lab.outlast_lease(primary)
        observer.wait_for_write()
        observer.check_uninterrupted(primary, since)
