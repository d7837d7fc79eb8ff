"""A new cluster whose files say nothing about security."""

import json
import os
import re
import shutil

import pytest

import stranger
from expect import check, equal, run, wait_for
from harness.labs import shared_lab
from storelab import NETWORK, Machine, ask
from tlslab import SERVICE, Silent, TlsLab, read, token_in


class WithGossip(Silent):
    def configure(self):
        self.more = ('gossip { rpc_listen = "%s:7373"  join = { "%s99" }\n'
                     '  handler "deploy" { events = "user:deploy"  command = "cat >>%s/handled" } }\n'
                     % (self.address, NETWORK, self.lab.dir))
        super().configure()


@shared_lab
def lab(build):
    with TlsLab(build, kind=WithGossip) as lab:
        lab.start()
        yield lab


def test_strangers_and_local_users_get_only_health_checks(lab):
    first = lab.stores[0]
    token = first.ctl("auth", "token", "add", "monitoring", "read").strip()
    first.ctl("set", "/stranger", "secret")
    stranger.check_kept_out([], {m.address: m.name for m in lab.stores[:2]}, SERVICE)
    equal(first.ctl("get", "/stranger").strip(), "secret")
    files = [os.path.join(top, name) for top, _, names in os.walk(lab.dir) for name in names]
    equal(stranger.readable_secrets([], *files), [], "secrets that everybody can read")
    check(not any(token in m.log() for m in lab.stores), "a log has the token")


@pytest.mark.needs("serf")
def test_serf_agent_needs_the_key(lab):
    first, record = lab.stores[0], lab.dir + "/handled"
    run("install", "-m666", "/dev/null", record)
    wait_for("the cluster's own event", poll=1, condition=lambda: (
        first.ctl("gossip", "event", "deploy", "own", check_status=False), "own" in read(record))[1])
    agent = lab.add(Machine, "agent", 30)
    agent.spawn("serf", "agent", "-node=agent", "-bind=" + agent.address)

    def serf(*words):
        return run("ip", "netns", "exec", agent.name, "serf", *words, check=False)

    wait_for("the agent", lambda: "alive" in serf("members"), poll=0.1)
    check("Successfully" not in serf("join", first.address), "an agent without the key has joined")
    first.ctl("auth", "anonymous", "read")
    check("alive" not in serf("members", "-rpc-addr=%s:7373" % first.address), "rpc_listen needs no key")
    first.ctl("auth", "anonymous", "health")
    agent.kill()
    key = re.search(r"\S{43}=", first.ctl("gossip", "keys", "list")).group()
    agent.spawn("serf", "agent", "-node=agent", "-bind=" + agent.address, "-encrypt=" + key)
    wait_for("the agent with the key to join", lambda: "Successfully" in serf("join", first.address), poll=0.2)
    agent.kill()


@pytest.mark.needs("etcd-client")
def test_etcdctl_auth_enable_opens_nothing(lab):
    first = lab.stores[0]
    etcdctl = first.inside("env", "ETCDCTL_API=2", "etcdctl", "--no-sync", "--timeout", "60s", "--total-timeout", "60s",
                           "--endpoints", "http://127.0.0.1:4001")
    run(*etcdctl, "user", "add", "root:secret")
    run(*etcdctl, "auth", "enable")
    first.ctl("auth", "disable")
    equal(lab.ask(first, "GET", "/v2/keys/")[0], 200, "after the operator has disabled authentication")
    run(*etcdctl, "auth", "enable")
    equal([lab.ask(first, "GET", path)[0] for path in ("/v2/keys/", "/v2/members")], [401, 401])


@pytest.mark.spoils_lab
def test_trusting_the_network_later_removes_no_protection(lab):
    for member in lab.stores:
        member.trust = "  trusted_network = true\n"
        member.configure()
        member.restart()
    first, new = lab.stores[0], lab.add(Silent, "n4", 14)
    new.trust = first.trust
    lab.stores.append(new)
    new.configure()
    new.failoverd("--join", token_in(first.ctl("member", "add", "n4", new.address, "observer")))
    new.start()
    new.wait_said("has caught up with the cluster")
    equal(stranger.gains([], [first.address, new.address], SERVICE), [], "what a stranger gets")
    report = json.loads(first.ctl("-o", "json", "safety", SERVICE, check_status=False))
    equal((report["trusted_by"][:3], report["open"]), (["n1", "n2", "n3"], []))


def test_a_member_names_the_command_that_it_waits_for_and_can_still_trust(build, sandbox):
    with TlsLab(build, kind=Silent) as lab:
        first = lab.stores[0]
        for member in lab.stores:
            member.start()
        first.wait_problem("run failoverd --init-ca")
        first.kill()
        first.start()  # now it has a log, as the data of an open cluster do
        first.wait_problem("run failoverd --init-ca")
        equal(ask(first.address, "GET", "/v1/status")[0], 403)
        for member in lab.stores:
            member.trust = "  trusted_network = true\n"
            member.reload(None)
        lab.mastership()
        wait_for("the gossip", lambda: first.ctl("gossip", "members").count("alive") == 3, poll=0.2)
        equal(ask(first.address, "GET", "/v1/status")[0], 200)
        said = first.ctl("safety", SERVICE, check_status=False)
        check("declared trusted on n1, n2, n3" in said and "clients need no credentials" in said, said)


def test_a_restored_cluster_is_closed(build, sandbox):
    with TlsLab(build, kind=Silent) as lab:
        lab.start()
        first = lab.stores[0]
        first.ctl("set", "/stranger", "secret")
        first.ctl("backup", lab.dir + "/backup")
        for member in lab.stores:
            member.kill()
        shutil.rmtree(first.dir + "/lib")
        first.failoverd("--restore", lab.dir + "/backup")
        first.start()
        wait_for("the key", lambda: "secret" in first.ctl("get", "/stranger", check_status=False), poll=0.1)
        equal(stranger.gains([], [first.address], SERVICE), [], "what a stranger gets")
