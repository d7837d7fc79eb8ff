"""The examples of docs/protect/access.md on three members that require TLS and credentials."""

import re

import pytest

from earlier import ROOT
from expect import LIMIT, check, equal, run, wait_for
from harness.labs import shared_lab
from patronis import SCOPE, Database
from storelab import NETWORK, Machine
from tlslab import SERVICE, Silent, TlsLab, read, replace


class ClosedLab(TlsLab):
    def start(self, limit=LIMIT):
        super().start(limit)
        self.first = first = self.stores[0]
        self.alice = first.issue("alice")
        self.token = first.ctl("token", "add", "mine", "operate").strip()
        run("ip", "netns", "exec", first.name, self.build + "/failoverctl", "-c", first.conf, "--timeout", "30s",
            "user", "add", "patroni", "keys:/service/" + SCOPE, input="PASSWORD\n")
        for line in "client-cert add alice operate", "auth anonymous none":
            first.ctl(*line.split())
        for member in self.stores:
            member.ctl("ls")  # by quorum: it has applied the policy

    def example(self, client):
        section = (ROOT / "docs/protect/access.md").read_text().split("### %s\n" % client)[1].split("\n#")[0]
        text = "".join(re.findall(r"^```\w+\n(.*?)^```", section, re.M | re.S))
        return re.sub(r"/etc/\w+", self.first.dir, text).replace("10.0.0.", NETWORK + "1")

    def shell(self, script):
        return run("sh", "-ec", script, cwd=self.first.dir, env={"PATH": self.build + ":/usr/bin", "TOKEN": self.token})


@shared_lab
def lab(build):
    with ClosedLab(build, kind=Silent) as lab:
        lab.start()
        yield lab


def test_certificates_have_their_roles(lab):
    identities = None, lab.first.issue("stranger"), lab.alice, lab.stores[1].identity
    for path, wanted in ("/v1/status", [401, 401, 200, 200]), ("/v1/auth/tokens", [401, 401, 403, 200]):
        equal([lab.ask(lab.first, "GET", path, identity=identity)[0] for identity in identities], wanted, path)
    lab.first.wait_said("refused: certificate stranger from")


def test_failoverctl_and_curl_give_orders(lab):
    on_node = "ip netns exec %s failoverctl -c %s auth" % (lab.first.name, lab.first.conf)
    said = lab.shell(lab.example("failoverctl").replace("failoverctl auth", on_node) + lab.example("curl"))
    check('"raft"' in said, said)
    for who, verb in ("token alice", "pause"), ("certificate alice", "resume"):
        lab.first.wait_said("order: %s from %s1: POST /v1/services/%s/%s: accepted" % (who, NETWORK, SERVICE, verb))


def test_a_certificate_in_a_browser_serves_only_the_status_page(lab):
    command = lab.example("curl").splitlines()[1] + " -so /dev/null -w '%{http_code}' -H 'Origin: https://any'"
    equal(lab.shell(command), "401")
    check(lab.shell(command + " -H 'X-Failoverd-Page: 1'") in ("200", "202"), "the page's command was refused")


@pytest.mark.needs("etcd-client", "python3-etcd")
def test_etcds_clients_log_in(lab):
    etcdctl, python = lab.example("etcdctl and python-etcd").splitlines()
    lab.shell("""python3 -c 'import etcd; %s.write("/service/%s/note", "x")'""" % (python, SCOPE))
    equal(lab.shell(etcdctl + "/" + SCOPE), "/service/%s/note\n" % SCOPE)


@pytest.mark.own_lab
@pytest.mark.needs("haproxy")
def test_haproxy_shows_a_token(lab):
    token = lab.first.ctl("token", "add", "haproxy").strip()
    master, = (member for member in lab.stores if member.name == lab.mastership()[0])
    backend = lab.example("HAProxy").replace(lab.first.address, master.address)
    proxy = lab.add(Machine, "proxy", 20)
    replace(proxy.dir + "/conf", "global\n log stdout format raw daemon\ndefaults\n log global\n"
            " option log-health-checks\nlisten right\n bind :5432\n%slisten wrong\n bind :5433\n%s"
            % (backend.replace("TOKEN", token), backend))
    proxy.spawn("haproxy", "-db", "-f", proxy.dir + "/conf")
    for verdict in "right/db1 succeeded.*code: 200", "wrong/db1 failed.*code: 401":
        wait_for(verdict, lambda v=verdict: re.search(v, proxy.log()), poll=0.3)
    proxy.kill()


@pytest.mark.own_lab
@pytest.mark.needs("patroni", "python3-etcd", "python3-idna")
def test_patroni_takes_and_renews_its_lock(lab):
    def lock():
        status, body = lab.ask(lab.first, "GET", "/v2/keys/service/%s/leader" % SCOPE, identity=lab.first.identity)
        return status == 200 and re.search(r'"modifiedIndex":(\d+)', body).group(1)

    database = lab.add(Database, "pg1", 21)
    replace(database.conf, re.sub(r"etcd:\n.*\n", lab.example("Patroni"), read(database.conf)))
    database.start()
    first = wait_for("the lock", lock, 180, 0.5)
    wait_for("its renewal", lambda: lock() not in (False, first), poll=0.5)
    equal([m.name for m in lab.stores if "from %s: " % database.address in m.log()], [], "who has refused it anything")
    database.kill()


@pytest.mark.own_lab
def test_failoverctl_asks_others_as_its_member(lab):
    lab.first.kill()
    said = lab.first.ctl("--timeout", "30s", "auth", "status")
    check("you are member n1: admin" in said, said)
