"""Members that are started before their network is up, lose their address for a while, or find their ports taken or
their configuration refused."""

import os
import select
import signal
import socket
import subprocess
import sys
import time

from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from storelab import API, RAFT, StoreLab, takes_writes

GOSSIP = 7946
WITHOUT_ADDRESS = 3  # seconds, the length of that fault


@shared_lab
def lab(build):
    with StoreLab(build, profile="cloud") as lab:
        lab.start()
        yield lab


def log_of(store, begun):
    return store.log()[begun:]


def address(store, verb):
    run("ip", "-n", store.name, "addr", verb, store.address + "/24", "dev", "eth0")


def begins_alone(store):
    """Starts it; returns where its log of this life begins."""
    begun = len(store.log())
    store.start()
    return begun


def joins(store, what):
    wait_for(what, lambda: takes_writes(store.address), poll=0.05)


def test_member_without_its_address_waits_for_it(lab):
    store = lab.follower()
    store.kill()
    address(store, "del")
    try:
        begun = begins_alone(store)
        engine = wait_for("the engine", store.engine)
        wait_for("it to say so", lambda: "waiting until this machine has" in log_of(store, begun))
        length = len(log_of(store, begun))
        time.sleep(WITHOUT_ADDRESS)
        check(len(log_of(store, begun)) - length < 500, "a flood: " + log_of(store, begun)[length:])
    finally:
        address(store, "add")
    joins(store, "to join when the address came")
    equal(store.engine(), engine, "the engine lives")
    equal(log_of(store, begun).count("waiting until this machine has"), 1, "it said so once")


def test_address_that_went_comes_back(lab):
    store = lab.follower()
    engine = store.engine()
    begun = len(store.log())
    address(store, "del")
    try:
        wait_for("it to say so", lambda: "waiting until this machine has" in log_of(store, begun))
    finally:
        address(store, "add")
    joins(store, "to be back when the address was")
    equal(store.engine(), engine, "the engine lives")


def hold_ports(store):
    """Another program in the place of failoverd; returns it."""
    program = ("import socket, sys, time\n"
               "kept = []\n"
               "for kind, port in ((1, %d), (1, %d), (1, %d), (2, %d)):\n"
               "    kept.append(socket.socket(socket.AF_INET, kind))\n"
               "    kind == 1 and kept[-1].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)\n"
               "    kept[-1].bind(('0.0.0.0', port))\n"
               "    kind == 1 and kept[-1].listen()\n"
               "print('ready', flush=True)\n"
               "time.sleep(1000)\n" % (API, RAFT, GOSSIP, GOSSIP))
    child = subprocess.Popen(["ip", "netns", "exec", store.name, sys.executable, "-c", program],
                             stdout=subprocess.PIPE, text=True)
    equal(child.stdout.readline(), "ready\n")
    return child


def test_taken_ports_are_named_and_waited_for(lab):
    store = lab.follower()
    store.kill()
    other = hold_ports(store)
    try:
        begun = begins_alone(store)
        for port, user in ((RAFT, "raft_port"), (API, "api_port"), (GOSSIP, "gossip_port, UDP"),
                           (GOSSIP, "gossip_port, TCP")):
            text = "another program uses port %s:%d" % (store.address, port)
            wait_for(user, lambda t=text, u=user: any(t in line and u in line for line in
                                                      log_of(store, begun).split("\n")))
        engine = store.engine()
    finally:
        kill_pids([other.pid], signal.SIGKILL)
        other.wait()
    joins(store, "to join when the ports were free")
    equal(store.engine(), engine, "the engine lives")
    equal(log_of(store, begun).count("another program uses port %s:%d" % (store.address, RAFT)), 1)


class Manager:
    """In the place of the service manager: hears what a store that it starts has to say."""

    def __init__(self, lab, store):
        self.lab = lab
        self.store = store
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.settimeout(10)

    def __enter__(self):
        self.store.kill()
        self.socket.bind(self.store.dir + "/notify")
        return self

    def __exit__(self, *what):
        self.store.kill()
        self.socket.close()
        os.unlink(self.store.dir + "/notify")
        self.store.start()

    def start(self):
        return self.store.spawn(os.path.join(self.lab.build, "failoverd"), "-c", self.store.conf,
                                env=dict(os.environ, RUNTIME_DIRECTORY=self.store.dir + "/run",
                                         NOTIFY_SOCKET=self.store.dir + "/notify"))

    def has_heard(self):
        heard = ""
        while select.select([self.socket], [], [], 0)[0]:
            heard += self.socket.recv(4096).decode()
        return heard

    def hears(self, words):
        wait_for(words, lambda: words in self.socket.recv(4096).decode())


def test_refused_configuration_makes_no_haste(lab):
    store = lab.follower()
    with open(store.conf, encoding="ascii") as file:
        good = file.read()

    def configure(text):
        with open(store.conf, "w", encoding="ascii") as file:
            file.write(text)

    with Manager(lab, store) as manager:
        configure(good + 'clustre "x" { }\n')
        try:
            equal(manager.start().wait(timeout=LIMIT), os.EX_CONFIG)
            check("waiting for the configuration to be corrected" not in manager.has_heard(),
                  "the first start kept its caller waiting")
            second = manager.start()
            manager.hears("STATUS=waiting for the configuration to be corrected: %s:" % store.conf)
            equal(second.poll(), None, "it ended at once again")
        finally:
            configure(good)
        manager.hears("STATUS=%s of store" % store.name)
        joins(store, "to join when the configuration was corrected")


def test_configuration_may_be_readable_for_root_alone(lab):
    """As "cp" makes it from the sample that is installed: the engine runs as another user."""
    store = lab.follower()
    store.kill()
    mode = os.stat(store.conf).st_mode
    os.chmod(store.conf, 0o600)
    try:
        store.start()
        joins(store, "to join with a configuration for root")
    finally:
        os.chmod(store.conf, mode)


def test_member_that_cannot_take_part_says_so(lab):
    store = lab.follower()
    meta = store.dir + "/lib/raft/meta"
    with Manager(lab, store) as manager:
        os.rename(meta, meta + ".away")
        try:
            manager.start()
            manager.hears("STATUS=%s of store cannot take part in the cluster" % store.name)
            manager.hears("READY=1")
        finally:
            os.rename(meta + ".away", meta)
        manager.hears("STATUS=%s of store" % store.name)
        joins(store, "to join when the log was there again")
