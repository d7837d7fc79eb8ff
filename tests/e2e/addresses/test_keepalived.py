"""docs/migrate/keepalived.md, word for word but for addresses, folders and the length of a delay."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import textwrap
import threading

import pytest

from addresses.holders import ADDRESS, has_address, holder_of
from earlier import ROOT
from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from storelab import NETWORK, Store, StoreLab

pytestmark = pytest.mark.own_lab

PAGE = (ROOT / "docs/migrate/keepalived.md").read_text()
TAG = "251"  # the protocol of our routes and rules

# Enough of the service manager for the page's commands.
SYSTEMCTL = """#!/bin/sh -e
case "$*" in
"enable --now failoverd") setsid failoverd -c $HERE/failoverd.conf >>$HERE/log 2>&1 </dev/null & ;;
"disable --now keepalived") kill $(cat $HERE/keepalived.pid); while [ -e $HERE/keepalived.pid ]; do sleep 0.05; done ;;
*) exit 1 ;;
esac
"""


def examples(heading):
    """The code blocks of a section, each with the text before it."""
    section = PAGE.split("\n## " + heading)[1].split("\n## ")[0]
    section = re.sub(r"10\.0\.0\.(\d)\b", NETWORK + r"1\1", section).replace("10.0.0.", NETWORK)
    return [(m[1], textwrap.dedent(m[2])) for m in re.finditer(r"(.*?)```\w+\n(.*?) *```", section, re.S)]


def program(path, text):
    pathlib.Path(path).write_text(text)
    os.chmod(path, 0o755)


class Node(Store):
    def configure(self, service=""):
        node = 'node "%s" { data_dir = "{0}/lib"  run_dir = "{0}/run"  user = "nobody" }'.replace("{0}", self.dir)
        cluster = examples("The third vote")[0][1].replace('node "lb1" { }', node % self.name)
        options = '"prod" { profile = cloud' + self.trust
        pathlib.Path(self.conf).write_text(cluster.replace('"prod" {', options) + service)

    def shell(self, commands):
        path = "%s/bin:%s:%s" % (self.lab.dir, self.lab.build, os.environ["PATH"])
        run("ip", "netns", "exec", self.name, "sh", "-ec", commands, timeout=LIMIT,
            env={"PATH": path, "HERE": self.dir})

    def start_keepalived(self, text):
        """A master that has run for a while no longer repeats its announcements."""
        pathlib.Path(self.dir, "keepalived.conf").write_text("global_defs {\nvrrp_garp_master_delay 0\n}\n" + text)
        self.spawn("keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", self.dir + "/keepalived.conf",
                   "--pid", self.dir + "/keepalived.pid", "--vrrp_pid", self.dir + "/vrrp.pid",
                   log=self.dir + "/keepalived-log")

    def routing(self):
        """The destinations of our routes, and the sources of our rules."""
        routes = json.loads(run("ip", "-n", self.name, "-N", "-j", "-4", "route", "show", "table", "all"))
        rules = json.loads(run("ip", "-n", self.name, "-N", "-j", "-4", "rule", "show"))
        return {r.get("dst") or r["src"] for r in routes + rules if r.get("protocol") == TAG}

    def wait_routing(self, wanted):
        wait_for("%s on %s" % (wanted, self.name), lambda: self.routing() == wanted, poll=0.1)

    def wait_log(self, words, since=0):
        wait_for("%s to say: %s" % (self.name, words), lambda: words in self.log()[since:], poll=0.1)


@shared_lab
def lab(build):
    with StoreLab(build, names=("lb1", "lb2", "witness"), kind=Node) as lab:
        os.mkdir(lab.dir + "/bin")
        program(lab.dir + "/bin/systemctl", SYSTEMCTL)
        program(lab.dir + "/bin/failoverctl", '#!/bin/sh\nexec %s/failoverctl -c $HERE/failoverd.conf "$@"\n' % build)
        yield lab


def wait_candidate(node):
    wait_for("a candidate", lambda: "  eligible," in node.ctl("why-not", "front", check_status=False), poll=0.1)


@contextlib.contextmanager
def losing_no_packet():
    """Each echo request is sent once, and the next one only after its reply."""
    over, answered, failures = threading.Event(), [], []

    def ping():
        with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as s:
            s.connect((ADDRESS, 0))
            s.settimeout(LIMIT / 3)
            try:
                while not over.wait(0.005):
                    s.send(struct.pack("!BBHI", 8, 0, 0xF7FF, 0))
                    answered.append(s.recv(100))
            except OSError as error:
                failures.append(error)

    def wait_answers():
        known = len(answered)
        wait_for("answers", lambda: failures or len(answered) > known + 10)

    thread = threading.Thread(target=ping, daemon=True)
    thread.start()
    try:
        wait_answers()
        yield
        wait_answers()
    finally:
        over.set()
        thread.join()
    equal(failures, [], "after %d replies" % len(answered))


@pytest.mark.needs("keepalived", "curl")
def test_a_live_address_is_taken_over_without_a_gap(lab):
    lb1, lb2, _ = lab.stores
    (_, theirs), (_, ours) = examples("One address")
    for node in lab.stores:
        node.configure(ours)
    lb1.start_keepalived(theirs)
    equal(holder_of(lab), lb1, "keepalived's master")
    lb2.start_keepalived(theirs)
    wait_for("a backup", lambda: "BACKUP STATE" in pathlib.Path(lb2.dir, "keepalived-log").read_text(), poll=0.1)
    steps = examples("Take over a live address")
    equal(len(steps), 3, "steps")
    with losing_no_packet():
        for text, commands in steps:
            node, = (node for node in lab.stores if "On `%s`" % node.name in text)
            node.shell(commands)
        wait_for("all to be well", lambda: "All is well." in lb1.ctl("status", check_status=False), poll=0.2)
    equal(holder_of(lab), lb2, "the holder")


@pytest.mark.needs("procps")
def test_load_balancers_fail_over_and_back(lab):
    lb1, lb2, witness = lab.stores
    service = examples("Load balancers")[1][1].replace("30s", "1s")
    proxies = {}

    def start_proxy(node):
        proxies[node] = node.spawn(node.proxy, "1000")

    def events(node):
        return pathlib.Path(node.dir, "events").read_text().split()

    def wait_events(node, *wanted):
        wait_for("%s on %s" % (wanted, node.name), lambda: events(node)[-len(wanted):] == list(wanted), poll=0.1)

    for node, priority in (lb1, "150"), (lb2, "100"), (witness, "100"):
        node.proxy = shutil.copy("/bin/sleep", "%s/%s-%d" % (node.dir, node.name, os.getpid()))
        program(node.dir + "/notify", "#!/bin/sh\necho $1 >>%s/events\n" % node.dir)
        node.configure(service.replace("150", priority).replace("/usr/local/bin", node.dir)
                       .replace("pidof haproxy", "pidof " + os.path.basename(node.proxy)))
        for change in "add eth1 type veth peer name eth2", "set eth1 up", "set eth2 up":
            run("ip", "-n", node.name, "link", *change.split())
        start_proxy(node)

    lb2.start()
    wait_events(lb2, "standby")  # as after a power failure: there is no quorum
    witness.start()
    wait_events(lb2, "standby", "promoted")
    lb1.start()
    wait_events(lb1, "promoted")
    wait_events(lb2, "standby", "promoted", "standby")
    lb2.wait_log("failing back")

    for node in lb2, lb1:
        proxies[node].kill()
        proxies[node].wait()
        node.wait_log("check haproxy is red")
    lb1.ctl("drain", "--for-stop")
    wait_events(lb2, "standby", "promoted", "standby", "promoted")
    equal(holder_of(lab), lb2, "the last resort")
    check(not os.path.exists(witness.dir + "/events"), "a witness is no standby")


def test_routes_and_rules_come_stay_and_go_with_the_address(lab):
    service = examples("Routes and rules")[1][1]
    everything = {"default", "192.168.7.0/24", ADDRESS}
    for node in lab.stores:
        node.configure(service)
    lab.start()
    first = holder_of(lab)
    second, = set(lab.stores[:2]) - {first}
    first.wait_routing(everything)
    equal(second.routing(), set(), "on the standby")
    check("via %s254 " % NETWORK in run("ip", "-n", first.name, "route", "get", "192.0.2.1", "from", ADDRESS),
          "replies do not take the route")
    run("ip", "-n", first.name, "-batch", "-", input="route flush table 100\nrule del table 100\n")
    first.wait_routing(everything)

    wait_candidate(first)
    first.ctl("switchover", "front")
    equal(first.routing(), set(), "on the old master")
    second.wait_routing(everything)

    # A route that the kernel refuses is reported, and the address stays.
    second.configure(service.replace("192.168.7.0/24 via %s253" % NETWORK, "192.168.8.0/24 via 192.0.2.1"))
    check("routes has changed" in second.ctl("reload"), "the reload does not name the change")
    second.wait_routing({"default", ADDRESS})
    wait_for("the problem", lambda: 'cannot add the route "192.168.8.0/24' in first.ctl("status", check_status=False),
             poll=0.2)
    check(has_address(second, ADDRESS), "the address has gone")

    # A new process keeps what the configuration still has, and removes the rest.
    second.configure(re.sub(r"rules .*", "", service))
    known, executor = len(second.log()), second.children.pop()
    kill_pids([executor.pid], signal.SIGKILL)
    executor.wait()
    second.start()
    second.wait_log("removed a rule left over", known)
    second.wait_routing(everything - {ADDRESS})
    check("removed a route" not in second.log()[known:], "a route that is still wanted was removed")


@pytest.mark.parametrize("vip, network", [(ADDRESS + "/32", "192.0.2.0/24"), ("fd77::100/128", "fd66::/64")])
def test_route_of_a_hook_comes_back_with_its_address(lab, vip, network):
    def route():
        return run("ip", "-n", master.name, "-6" if ":" in vip else "-4", "route", "show", network)

    address = vip.split("/")[0]
    for node in lab.stores:
        node.configure('service "front" { vip { address = "%s"  interface = eth0 }  hook "after_promote" { user = root '
                       'command = "ip route add %s dev eth0 src %s mtu 1400" } }' % (vip, network, address))
    lab.start()
    master = wait_for("the hook", lambda: next((n for n in lab.stores if "after_promote done" in n.log()), None))
    before = route()
    check("src " + address in before, "the hook has added no route")
    run("ip", "-n", master.name, "address", "del", vip, "dev", "eth0")
    wait_for("the route", lambda: route() == before, poll=0.1)


@pytest.mark.parametrize("user, hidepid, is_named", [("nobody", 2, True), ("root", 2, False), ("nobody", 0, False)])
def test_config_check_names_hidepid_for_a_check_that_looks_for_a_process(lab, user, hidepid, is_named):
    node = lab.stores[0]
    node.configure('service "front" { vip { address = "%s/24" }  '
                   'check "proxy" { script = "/usr/bin/pidof haproxy"  user = %s } }' % (ADDRESS, user))
    said = run("unshare", "-m", "sh", "-ec", 'mount -t proc -o hidepid=$0 proc /proc; exec "$@"', str(hidepid),
               lab.build + "/failoverctl", "-c", node.conf, "config", "check", check=False)
    equal("/proc is mounted with hidepid" in said, is_named, said)


def test_routes_come_in_any_order_and_stay_while_another_service_has_them(lab):
    lb1 = lab.stores[0]
    services = "".join(
        'service "%s" { members = { "lb1" }  vip { address = "%s%d/24"  rules = { "to 192.0.2.0/24 table 7" }\n'
        '  routes = { "192.168.7.0/24 via 192.168.9.1", "192.168.9.0/24 scope link" } } }\n' % (name, NETWORK, host)
        for name, host in (("front", 100), ("back", 101)))
    for node in lab.stores:
        node.configure(services)
    lab.start()
    wait_for("both addresses", lambda: has_address(lb1, ADDRESS) and has_address(lb1, NETWORK + "101"), poll=0.1)
    lb1.wait_routing({"192.168.7.0/24", "192.168.9.0/24", "192.0.2.0"})
    check("cannot add the route" not in lb1.log(), "a route came before the route to its gateway")

    def changes():
        """All up to now: the monitor reports in order, so it has caught up once it shows a new mark."""
        def is_marked():
            for verb in "add", "del":
                run("ip", "-n", lb1.name, "route", verb, "blackhole", mark)
            return mark in pathlib.Path(log).read_text()

        mark = marks.pop()
        wait_for("the monitor", is_marked, poll=0.1)
        return pathlib.Path(log).read_text()

    log, marks = lb1.dir + "/monitor", ["192.0.2.1", "192.0.2.2"]
    lb1.spawn("ip", "monitor", "route", "rule", log=log)
    changes()
    lb1.configure(re.sub(r"rules .*\n.*", 'routes = { "blackhole 192.0.2.64/26" } } }', services, count=1))
    lb1.ctl("reload")
    lb1.wait_routing({"192.168.7.0/24", "192.168.9.0/24", "192.0.2.0", "192.0.2.64/26"})  # it follows any deletion
    equal(re.findall(r"Deleted.*(?:192\.168|lookup 7).*", changes()), [])
