"""Three failoverds with a service that is an elastic address and a load balancer's probe, and no database."""

import json
import os
import shutil
import signal
import socket
import tempfile
import time

import pytest

from cloud.rig import kind_of
from cloud.seal import sealed
from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from storelab import NETWORK, Store, StoreLab, ask


class Node(Store):
    def add_service(self, number):
        self.number = number
        with open(self.conf, encoding="ascii") as file:
            text = file.read().replace("snapshot_size", 'libexec_dir = "%s"  snapshot_size' % self.lab.dir)
        with open(self.conf, "w", encoding="ascii") as file:
            file.write('%sservice "front" {\n%s'
                       '  elastic_ip { provider = azure-probe  address = "192.0.2.1"  user = "nobody" }\n}\n' %
                       (text, self.lab.cloud.block(number, "interval = 500ms  timeout = 3s  budget = 6s")))

    def answers_probe(self):
        with socket.socket() as probe:
            probe.settimeout(LIMIT)
            return probe.connect_ex((self.address, 61000)) == 0

    def agents(self):
        return set(map(int, run("pgrep", "-x", "failoverd-cloud", check=False).split())) & set(self.pids())

    def says(self, text, *command):
        wait_for("%s to say %r" % (command, text), lambda: text in self.ctl(*command, check_status=False), poll=0.3)

    def status(self):
        return ask(self.address, "GET", "/v1/status")[2]

    def service(self):
        return self.status()["services"][0]


class CloudLab(StoreLab):
    def __init__(self, build):
        super().__init__(build, kind=Node, profile="cloud")
        shutil.copy(self.build + "/failoverd-cloud", self.dir)
        self.cloud = kind_of("digitalocean")(self.dir, NETWORK + "1")
        os.unlink(self.cloud.file)
        os.environ["DIGITALOCEAN_TOKEN"] = self.cloud.secret
        for number, node in enumerate(self.stores):
            node.add_service(number)

    def fail(self, fault, when=lambda request: True):
        self.cloud.choose_fault = lambda request: fault if when(request) else ""

    def at_rest(self, without=None):
        """The master, and another node."""
        nodes = [node for node in self.stores if node is not without]

        def master():
            service = nodes[0].service()
            states = {node["node"]: node.get("elastic_ip", {}).get("state") for node in service["nodes"]}
            holders = [n for n in nodes if n.name == service["holder"] and self.cloud.is_at(n.number)]
            if not without and not all(node.get("elastic_ip", {}).get("proved") for node in service["nodes"]):
                return None
            return all(states[n.name] == ("held" if n in holders else "not held") for n in nodes) and holders

        holder, = wait_for("the address to be with the master", master, poll=0.3)
        equal([node.name for node in nodes if node.answers_probe()], [holder.name], "who answers the probe")
        return holder, next(node for node in nodes if node is not holder)

    def restore(self):
        self.fail("")
        super().restore()
        self.at_rest()

    def check_logs(self):
        super().check_logs()
        shown = run("ps", "-eww", "-o", "args") + "".join(node.log() for node in self.stores)
        check(self.cloud.secret not in shown, "the token is in a log or among arguments")
        equal(self.cloud.violations, [])


@shared_lab
def lab(build, packages):
    with sealed(tempfile.mkdtemp()), CloudLab(build) as made, made.cloud:
        made.start()
        yield made


@pytest.mark.own_lab
def test_every_member_tells_where_it_is(lab):
    master, other = lab.at_rest()
    other.says("All is well", "status")
    other.says("elastic IP on %s: held" % master.name, "status")
    master.says("elastic IP on %s: not held: %s: it is assigned to 42" % (other.name, lab.cloud.address),
                "why-not", "front")


def test_preflight_finds_a_missing_right(lab):
    master, other = lab.at_rest()
    check(json.loads(master.ctl("-o", "json", "preflight", "front"))["ok"], "the master is not ready")
    lab.fail("refusal", lab.cloud.is_write)
    other.says("missing  elastic IP %s: refused: HTTP 403" % lab.cloud.address, "preflight", "front")
    lab.fail("")


def test_config_check_finds_credentials_that_cannot_be_read(lab):
    node = lab.stores[0]
    with open(node.conf, encoding="ascii") as file, open(node.conf + ".other", "w", encoding="ascii") as other:
        other.write(file.read().replace("budget = 6s", 'budget = 6s  credentials = "%s"' % lab.cloud.file))
    command = ("-c", other.name, "config", "check")
    node.says("%s: No such file" % lab.cloud.file, *command)
    lab.cloud.create()
    node.says("user nobody cannot read " + lab.cloud.file, *command)
    shutil.chown(lab.cloud.file, "nobody")
    node.says("user nobody can read " + lab.cloud.file, *command)
    os.unlink(lab.cloud.file)


def test_a_silent_cloud_moves_nothing_and_a_stranger_is_overruled(lab):
    master, other = lab.at_rest()
    epoch, first = master.service()["epoch"], len(lab.cloud.requests)
    lab.fail("throttle", lambda request: request.node == master.number)
    other.says("%s cannot tell where the elastic IP of service front is" % master.name, "status")
    equal({p["severity"] for p in other.status()["problems"] if p["code"] == "elastic_ip"}, {"warning"})
    wait_for("the budget to pass", lambda: lab.cloud.requests[-1].arrived > lab.cloud.requests[first].arrived + 9)
    lab.cloud.owner = other.number
    lab.fail("")
    equal(lab.at_rest()[0].service()["epoch"], epoch)


def test_a_switchover_waits_for_a_change_that_is_under_way(lab):
    master, other = lab.at_rest()
    first = len(lab.cloud.writes())
    overlaps = []

    def is_to_hang(request):
        if lab.cloud.is_move(request) and request.node == other.number:
            overlaps.append(any(call.hangs() for call in lab.cloud.writes()[first:] if call.node == master.number))
        return lab.cloud.is_move(request) and request.node == master.number

    lab.fail("timeout", is_to_hang)
    lab.cloud.owner = None
    wait_for("a call that hangs", lambda: lab.cloud.writes()[first:])
    master.ctl("switchover", "front", "--to", other.name)
    equal(lab.at_rest()[0].name, other.name)
    lab.fail("")
    equal(overlaps, [False], "whether a call of the old master hung, at each of the new one")


def test_no_switchover_goes_to_one_whose_token_is_revoked(lab):
    master, other = lab.at_rest()
    lab.fail("revoked", lambda request: request.node == other.number)
    master.says("%s cannot tell where" % other.name, "status")
    said = master.ctl("switchover", "front", "--to", other.name, check_status=False)
    check("refused: %s could not move the elastic IP" % other.name in said and "401" in said, said)
    master.says("not eligible  fit, but it would not get the elastic IPs", "why-not", "front", other.name)
    lab.fail("revoked", lambda request: request.node != master.number)
    master.says("no standby is ready", "can-failover")
    lab.fail("")
    equal(lab.at_rest()[0].name, master.name)


def test_no_switchover_goes_to_one_that_may_only_read(lab):
    master, other = lab.at_rest()
    moves = len(lab.cloud.moves)
    lab.fail("refusal", lambda request: request.node != master.number and lab.cloud.is_write(request))
    master.says("no standby is ready", "can-failover")
    master.says("the elastic IP of service front fails its test on %s" % other.name, "status")
    equal([e["state"] for e in master.status()["evidence"] if (e["kind"], e["node"]) == ("elastic_ip", other.name)],
          ["failed"])
    said = master.ctl("switchover", "front", "--to", other.name, check_status=False)
    check("refused: %s could not move the elastic IP" % other.name in said and "403" in said, said)
    lab.fail("")
    equal((lab.at_rest()[0].name, len(lab.cloud.moves)), (master.name, moves))


def test_a_switchover_is_undone_if_the_move_is_refused_and_done_when_it_has_arrived(lab):
    master, other = lab.at_rest()
    third = next(node for node in lab.stores if node not in (master, other))
    moves = len(lab.cloud.moves)
    lab.fail("refusal", lambda r: r.node == third.number or (r.node == other.number and lab.cloud.is_move(r)))
    other.says("%s cannot tell where" % third.name, "status")
    said = master.ctl("switchover", "front", "--to", other.name, check_status=False)
    check("undone: %s could not get the elastic IP, and %s is the master" % (other.name, master.name) in said, said)
    lab.fail("")
    equal((lab.at_rest()[0].name, len(lab.cloud.moves)), (master.name, moves))
    lab.cloud.delay = lambda request: time.sleep(0.5)
    lab.fail("late effect", lab.cloud.is_move)
    master.ctl("switchover", "front", "--to", other.name)
    check(lab.cloud.is_at(other.number), "the switchover was done before the address had arrived")


def test_agents_that_hang_or_die_are_replaced(lab):
    master, other = lab.at_rest()
    stopped = master.agents()
    kill_pids(stopped, signal.SIGSTOP)
    master.ctl("switchover", "front", "--to", other.name)
    equal(stopped & master.agents(), set(), "agents that could wake up")
    equal(lab.at_rest()[0].name, other.name)
    killed = other.agents()
    kill_pids(killed)
    lab.cloud.owner = None
    wait_for("new agents", lambda: len(other.agents() - killed) == 2 and other.answers_probe(), poll=0.3)
    equal(lab.at_rest()[0].name, other.name)


def test_a_restart_of_failoverd_moves_nothing(lab):
    master, _ = lab.at_rest()
    writes = len(lab.cloud.writes())
    master.kill()
    master.start()
    wait_for("the probe", master.answers_probe, poll=0.3)
    equal((lab.at_rest()[0].name, len(lab.cloud.writes())), (master.name, writes))


def test_a_master_that_reaches_only_the_cloud_leaves_it_alone(lab):
    master, _ = lab.at_rest()
    first = len(lab.cloud.writes())
    peers = [node.address for node in lab.stores if node is not master]
    for peer in peers:
        run("ip", "-n", master.name, "route", "add", "blackhole", peer)
    lab.at_rest(without=master)
    check(not master.answers_probe(), "two answer the probe")
    for peer in peers:
        run("ip", "-n", master.name, "route", "del", "blackhole", peer)
    lab.at_rest()
    check(all(call.node != master.number for call in lab.cloud.writes()[first:]), "it has taken it back")


def test_a_lease_that_is_older_than_a_longer_ttl_is_long_enough(lab):
    def restart_with(text, codes):
        with open(master.conf, "w", encoding="ascii") as file:
            file.write(text)
        master.kill()
        master.start()
        wait_for("the probe", master.answers_probe, poll=0.3)
        wait_for("the problems %s" % codes, lambda: {p["code"] for p in master.status()["problems"]} == codes, poll=0.3)
        lab.cloud.owner = None
        wait_for("the address to be back", lambda: lab.cloud.is_at(master.number))
        equal(lab.at_rest()[0].service()["epoch"], epoch)

    master, _ = lab.at_rest()
    epoch = master.service()["epoch"]
    with open(master.conf, encoding="ascii") as file:
        before = file.read()
    restart_with(before.replace('service "front" {', 'service "front" { ttl = 30s'), {"options_differ"})
    restart_with(before, set())


@pytest.mark.own_lab
def test_who_cannot_get_it_hands_over_but_only_to_one_who_can(lab):
    master, other = lab.at_rest()
    able = next(node for node in lab.stores if node not in (master, other))
    lab.fail("refusal", lambda r: r.node == other.number or (r.node == master.number and lab.cloud.is_move(r)))
    master.says("%s cannot tell where" % other.name, "status")
    first = len(other.log())
    lab.cloud.owner = None
    equal(lab.at_rest(without=other)[0].name, able.name)
    check("192.0.2.1 is held" not in other.log()[first:], "it went to one that does not reach the cloud")
    able.says("%s could not get the elastic IP" % master.name, "status")
    lab.fail("")


@pytest.mark.own_lab
@pytest.mark.long
def test_a_red_master_gets_the_service_back_while_the_move_is_refused(lab):
    master, _ = lab.at_rest()
    red, epoch = master.dir + "/red", master.service()["epoch"]
    with open(master.conf, encoding="ascii") as file:
        text = file.read()
    with open(master.conf, "w", encoding="ascii") as file:
        file.write(text.replace('service "front" {', 'service "front" {\n  check "web" '
                                '{ script = "test ! -e %s"  user = "root"  interval = 200ms  timeout = 3s }' % red))
    master.ctl("reload")
    lab.fail("refusal", lambda request: request.node != master.number and lab.cloud.is_move(request))
    open(red, "w", encoding="ascii").close()
    wait_for("the service to come back", lambda: (s := master.service())["epoch"] > epoch and s["holder"] == master.name
             and master.answers_probe(), poll=0.1)
    check(lab.cloud.is_at(master.number), "the address has left")
    lab.fail("")
    wait_for("another attempt", lambda: not lab.cloud.is_at(master.number), poll=0.3)
    check(lab.at_rest()[0] is not master, "the red node is the master")


def test_no_secret_is_shown(lab):
    """The cloud quotes the token in its errors. check_logs() also runs after each of the other tests."""
    master, _ = lab.at_rest()
    first = len(master.log())
    lab.fail("refusal", lambda request: request.node == master.number)
    wait_for("the cloud's error in the log", lambda: "not for ****" in master.log()[first:], poll=0.1)
    lab.check_logs()
