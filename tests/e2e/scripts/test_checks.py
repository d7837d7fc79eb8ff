"""An address follows the checks of its service: real plugins, a real HAProxy."""

import os
import shutil
import signal
import statistics
import time

import pytest

from expect import check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE
from scripts.scriptlab import AddressLab, AddressRecord, service_at, verdict, write
from systemd_mock import start_systemd_mock

pytestmark = pytest.mark.own_lab

PLUGINS = "/usr/lib/nagios/plugins/"
INTERVAL, FALL = 0.2, 3

HAPROXY = """global
  maxconn 50
frontend front
  mode http
  timeout client 5s
  bind 127.0.0.1:80
  bind [::1]:80
  monitor-uri /health
"""


@shared_lab
def lab(build):
    """Its system bus is its own. No check may end an engine."""
    with AddressLab(build) as lab, pytest.MonkeyPatch.context() as patch:
        patch.setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=%s/bus" % lab.dir)
        yield lab.start_pair()
        for node in lab.databases():
            equal(node.log().count("the engine is ready"), 1, "starts of the engine")


def blocks(**options):
    return "\n".join('check "%s" { %s  interval = %dms  fall = %d }' % (name, text, INTERVAL * 1000, FALL)
                     for name, text in options.items())


def expect(node, key, **wanted):
    def found():
        return {c["name"]: c[key] for c in service_at(node).get("checks_here", [])}

    wait_for("%s on %s" % (wanted, node.name), lambda: wanted.items() <= found().items(), poll=0.1)


def start_haproxy(node):
    write(node.dir + "/haproxy.cfg", HAPROXY)
    return node.lab.follow_program(node.namespace, "haproxy", "-f", node.dir + "/haproxy.cfg")


def say(node, status):
    write(node.dir + "/status", str(status))


DUMMY = 'plugin = "%scheck_dummy `cat @HERE@/status` $FAILOVER_ROLE-`id -un`"' % PLUGINS


@pytest.mark.needs("haproxy", "monitoring-plugins-basic")
def test_address_follows_haproxy(lab):
    proxies = {node: start_haproxy(node) for node in lab.databases()}
    record = AddressRecord(lab)
    for subject in ('http = "http://127.0.0.1/health"', 'plugin = "%scheck_http -I 127.0.0.1 -u /health"' % PLUGINS):
        lab.use(blocks(proxy=subject))
        times = []
        for _ in range(4):
            for node in lab.databases():
                expect(node, "state", proxy="green")
            master, standby = lab.wait_whole()
            since = time.time()
            proxies[master].stop()
            times.append(record.arrival(standby, since) - since)
            lab.wait_master(standby)
            proxies[master] = start_haproxy(master)
        print("    %s: the other one has the address after %.3f s (median), %.3f s (longest); %d looks are %.1f s" %
              (subject.split()[0], statistics.median(times), max(times), FALL, FALL * INTERVAL))
    record.check_never_two()


@pytest.mark.needs("monitoring-plugins-basic")
def test_red_master_waits_for_a_green_standby(lab):
    master, standby = lab.wait_whole()
    epoch = service_at(master)["epoch"]
    say(master, 1)
    say(standby, 2)
    lab.use(blocks(app=DUMMY))
    expect(master, "state", app="green")
    for node in lab.witness, master:
        wait_for(node.name + " to know why the standby is no candidate",
                 lambda n=node: verdict(n, standby)["reason"] == "check app is red: CRITICAL: standby-nobody", poll=0.1)
        check(not verdict(node, standby)["eligible"], "the standby is a candidate")
    check("check app is red" in master.ctl("switchover", SERVICE, check=False), "a switchover is not refused")

    lab.use(blocks(app=DUMMY + "  warning_is_bad = true"))
    wait_for("the witness to name it", lambda: "on %s: check app is red: WARNING: master-nobody" % master.name
             in lab.witness.ctl("status", check=False), poll=0.1)
    say(standby, 3)
    expect(standby, "result", app="UNKNOWN")
    expect(standby, "state", app="red")
    equal(service_at(master)["epoch"], epoch, "the epoch")
    say(standby, 0)
    lab.wait_master(standby)
    wait_for("the cause in the history", lambda: "app is red: WARNING" in lab.witness.ctl("history", SERVICE), poll=0.1)


@pytest.mark.needs("monitoring-plugins-basic")
def test_checks_run_in_their_role(lab):
    master, standby = lab.wait_whole()
    say(master, 0)
    say(standby, 0)
    lab.use(blocks(serves=DUMMY + "  when = master", waits='plugin = "true"  when = standby'))
    expect(master, "state", serves="green", waits="unchecked")
    expect(standby, "state", serves="unchecked", waits="green")
    say(master, 2)
    expect(standby, "state", serves="green", waits="unchecked")
    expect(master, "state", serves="unchecked", waits="green")


@pytest.mark.needs("monitoring-plugins-basic", "procps")
def test_search_for_a_process_does_not_find_itself(lab):
    name = lab.dir + "/server"
    write(name, "")
    for search in ("pgrep -f %s || exit 2", PLUGINS + "check_procs -c 1: -a %s"):
        server = lab.follow_program(lab.client, "tail", "-f", name)
        # On one node alone, because all share the list of processes.
        lab.use(blocks(runs='plugin = "[ $FAILOVER_SELF = db1 ] || exit 3; %s"' % (search % name)))
        expect(lab.db1, "state", runs="green")
        server.stop()
        expect(lab.db1, "state", runs="red")


@pytest.mark.long
def test_standbys_check_turns_red_only_while_the_master_lives(lab):
    master, standby = lab.wait_whole()
    for node in master, standby:
        say(node, 0)
    lab.use(blocks(follows='script = "exit `cat @HERE@/status`"  when = standby'))
    for status, state in (1, "red"), (0, "green"):
        say(standby, status)
        expect(standby, "state", follows=state)
    master.isolate()
    say(standby, 1)
    wait_for("the failover", standby.has_address, poll=0.1)
    master.heal()


def test_scripts_of_keepalived_vote_on_request(lab):
    for failure in ("echo refused >&2; exit 1", "exit 7", "sleep 1000"):
        master, standby = lab.wait_whole()
        lab.use(blocks(script='plugin = "[ $FAILOVER_SELF = %s ] && exit; %s"  timeout = 500ms  unknown_is_bad = true' %
                       (standby.name, failure)))
        lab.wait_master(standby)


@pytest.mark.needs("haproxy")
def test_servers_are_judged(lab):
    proxy = start_haproxy(lab.db1)
    lab.use(blocks(name='tcp = "localhost:80"', closed='tcp = "127.0.0.1:81"',
                   page='http = "http://[::1]/health"  timeout = 300ms', error='http = "http://localhost"'))
    expect(lab.db1, "result", name="OK", closed="CRITICAL", page="OK", error="CRITICAL")
    expect(lab.db1, "text", error="HTTP/1.1 503 Service Unavailable")
    kill_pids([proxy.process.pid], signal.SIGSTOP)
    expect(lab.db1, "state", page="red")
    lab.use("")  # while looks are under way
    kill_pids([proxy.process.pid])


def test_files_are_judged(lab):
    path = lab.db1.dir + "/beat"
    os.mkdir(lab.db1.dir + "/closed", 0o700)
    lab.use(blocks(fresh='file = "@HERE@/beat"  max_age = 1h', there='file = "@HERE@/beat"',
                   hidden='file = "@HERE@/closed/beat"'))
    expect(lab.db1, "result", fresh="CRITICAL", there="CRITICAL", hidden="UNKNOWN")
    write(path, "")
    expect(lab.db1, "result", fresh="OK", there="OK")
    os.utime(path, (0, time.time() - 3601))
    expect(lab.db1, "result", fresh="CRITICAL", there="OK")


def test_scripts_processes_and_links_are_judged(lab):
    node = lab.db1
    lab.use(blocks(zero='script = "echo \'up  1\' | grep -E \'^up\\s+1\'"', one='script = "exit 1"',
                   noisy='script = "echo refused >&2; exit 7"', slow='script = "sleep 1000"  timeout = 100ms'))
    expect(node, "state", zero="green", one="red", noisy="red", slow="red")
    lab.use(blocks(warning='plugin = "exit 1"'))
    wait_for("the warning", lambda: "keeps returning WARNING" in node.ctl("status", check=False), poll=0.2)

    name = "%07d-has-a-long-name" % os.getpid()  # other labs see the same processes
    lab.use(blocks(whole='process = "%s"' % name, cut='process = "%s"' % name[:15], other='process = "%s2"' % name,
                   link='interface = "up0"'))
    expect(node, "state", whole="red", cut="red", other="red", link="red")
    server = lab.follow_program(lab.client, shutil.copy("/bin/sleep", lab.dir + "/" + name), "1000")
    expect(node, "state", whole="green", cut="green", other="red")
    kill_pids([server.process.pid])  # nobody waits for it yet
    expect(node, "state", whole="red", cut="red")
    for change, text, result in (("add up0 type veth peer name up1", "is down", "CRITICAL"),
                                 ("set up0 up", "has no carrier", "CRITICAL"), ("set up1 up", "is up", "OK")):
        run("ip", "-n", node.namespace, "link", *change.split())
        expect(node, "text", link="up0 " + text)
        expect(node, "result", link=result)


@pytest.mark.needs("dbus-daemon", "python3-jeepney")
def test_units_are_judged(lab):
    lab.use(blocks(web='unit = "web@1.service"'))
    expect(lab.db1, "result", web="UNKNOWN")
    start_systemd_mock(lab)
    expect(lab.db1, "text", web="there is no unit web@1.service")
    for state, result in (("active", "OK"), ("failed", "CRITICAL"), ("reloading", "OK"), ("activating", "CRITICAL")):
        write(lab.dir + "/web@1.service", state)
        expect(lab.db1, "result", web=result)


def test_mistakes_are_named(lab):
    path = lab.dir + "/wrong.conf"
    for options, words in (("", "tests nothing"), ('tcp = "a:1" file = "/a"', "several things"),
                           ('tcp = "localhost"', "not a host with a port"), ('http = "https://a/"', "check_http"),
                           ('http = "http://a/b c"', "not a plain HTTP"), ('unit = "nginx"', "full name"),
                           ('tcp = "a:1" max_age = 1s', "only to a file check"),
                           ("when = never", "always, master or standby")):
        write(path, 'service "x" {\ncheck "c" { %s }\n}\n' % options + lab.configuration(lab.db1))
        said = lab.db1.ctl("config", "check", path, check=False)
        check("wrong.conf:2" in said and words in said, "%s: %s" % (options, said))
