"""Incidents of members, their disks, clocks and certificates; see incidents.py."""

import contextlib
import glob
import os
import shutil
from unittest import mock

import pytest

from expect import check, run, wait_for
from harness.labs import shared_lab
from monitoring.incidents import POLL, live_through, table, wait_named, wait_quiet
from monitoring.watched import stopped
from scripts.scriptlab import AddressLab, write
from tlslab import DAY, Authority, read, token_in

pytestmark = pytest.mark.needs("postgresql-common", "curl", "openssl")

TLS = 'tls { ca_file = "%s"  cert_file = "%s/own.crt"  key_file = "%s/own.key"  clients = optional }\n'


class CertifiedLab(AddressLab):
    """Members need certificates of a company's CA. The witness's data directory is a file system that can shrink."""

    def __init__(self, build):
        super().__init__(build)
        self.ca = Authority(self, "company")
        self.small_disk = self.witness.dir + "/lib"

    def configuration(self, node):
        return super().configuration(node) + TLS % (self.ca.certificate, node.dir, node.dir)

    def start(self):
        run("mount", "-t", "tmpfs", "-o", "size=1g,mode=755", "tmpfs", self.small_disk)
        self.renew(*self.nodes.values())
        super().start()

    def close(self):
        run("umount", "--lazy", self.small_disk, check=False)
        super().close()

    def renew(self, *nodes, ca=None, endings=(".key", ".crt"), **options):
        for node in nodes:
            identity = (ca or self.ca).issue(node.name, node.address, **options)
            for ending in endings:
                write(node.dir + "/own" + ending, read(identity + ending))


@shared_lab
def lab(build):
    with CertifiedLab(build) as lab:
        yield lab.start_pair()


def hanging(node):
    return stopped(node.processes("executor") + node.processes("engine"))


def restart(node):
    node.stop()
    node.start()


def witness_hangs(lab, master, standby):
    with hanging(lab.witness):
        yield


def witness_is_stopped(lab, master, standby):
    lab.witness.stop()
    yield
    lab.witness.start()


def standby_hangs(lab, master, standby):
    with hanging(standby):
        yield


def witness_is_cut_off(lab, master, standby):
    lab.witness.isolate()
    yield lab.witness
    lab.witness.heal()


def majority_is_stopped(lab, master, standby):
    for node in (standby, lab.witness):
        node.stop()
    yield
    for node in (standby, lab.witness):
        node.start()


@contextlib.contextmanager
def restarted_with(lab, node, configuration):
    write(node.conf, configuration)
    restart(node)
    yield
    write(node.conf, lab.configuration(node))
    restart(node)


def witness_starts_without_tls(lab, master, standby):
    with restarted_with(lab, lab.witness, lab.configuration(lab.witness).split("tls {")[0]):
        yield


def standby_has_another_name_for_the_service(lab, master, standby):
    with restarted_with(lab, standby, lab.configuration(standby).replace('service "', 'service "other-')):
        yield


@contextlib.contextmanager
def shrunk(disk, free_share):
    space = os.statvfs(disk)
    used = (space.f_blocks - space.f_bfree) * space.f_frsize
    run("mount", "-o", "remount,size=%d" % (used / (1 - free_share)), disk)
    yield
    run("mount", "-o", "remount,size=1g", disk)


def log_disk_is_nearly_full(lab, master, standby):
    with shrunk(lab.small_disk, 0.08):
        yield lab.witness
        wait_for("the master to name it", lambda: "[disk_low]" in master.ctl("status", check=False), poll=0.2)
    wait_quiet(master)


def log_disk_is_full(lab, master, standby):
    with shrunk(lab.small_disk, 0.01):
        for _ in range(34):  # more than a segment of the log; the last ones may be refused
            run(*master.inside("curl", "-s", "--noproxy", "*", "-X", "PUT", "--data-binary", "@-",
                               "http://127.0.0.1:4001/v2/keys/large"), input="value=" + "x" * 500000)
        yield lab.witness


def clock_is_a_minute_ahead(lab, master, standby):
    with mock.patch.dict(os.environ, LD_PRELOAD=glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0], FAKETIME="+60",
                         FAKETIME_DONT_FAKE_MONOTONIC="1", FAKETIME_DISABLE_SHM="1"):
        restart(standby)
    yield
    restart(standby)


def standbys_certificate_expires_next_week(lab, master, standby):
    lab.renew(standby, seconds=7 * DAY, age=358 * DAY)
    yield
    lab.renew(standby)


def all_certificates_expire(lab, master, standby):
    lab.renew(*lab.nodes.values(), seconds=10)
    yield
    wait_for("the plugin to be critical", lambda: master.ctl("check", "cluster", check=False).startswith(
        "FAILOVERD CRITICAL") and "[certificate]" in master.ctl("check", "cluster", check=False), poll=POLL)
    lab.renew(*lab.nodes.values())


def renewal_leaves_the_old_keys(lab, master, standby):
    lab.renew(*lab.nodes.values(), endings=[".crt"])
    yield
    lab.renew(*lab.nodes.values())


def renewal_comes_from_another_ca(lab, master, standby):
    other = Authority(lab, "other")
    lab.renew(*lab.nodes.values(), ca=other)
    yield
    lab.renew(*lab.nodes.values())
    shutil.rmtree(other.dir)


def renewal_is_for_servers_only(lab, master, standby):
    lab.renew(master, usage="serverAuth")
    yield
    lab.renew(master)


def rejoin_the_witness(lab, master):
    """First it must have said so in its log, too."""
    witness = lab.witness
    wait_for("the log to say so", lambda: "witness was removed from cluster" in witness.log(), poll=POLL)
    check("witness was removed" in witness.ctl("check", "service", check=False), "the plugin's other modes")
    witness.stop()
    os.truncate(witness.log_path, 0)
    run("find", lab.small_disk, "-mindepth", "1", "-delete")
    token = token_in(master.ctl("member", "add", witness.name, witness.address, "witness"))
    run(*witness.inside(lab.build + "/failoverd", "-c", witness.conf, "--join", token))
    witness.start()
    wait_for("the witness to vote", lambda: "All is well" in witness.ctl("status", check=False), poll=POLL)
    check("was removed from cluster" not in witness.log(), "a member that joins says that it was removed")


def witness_is_removed(lab, master, standby):
    master.ctl("member", "remove", lab.witness.name, "--keep-certificate")
    yield lab.witness
    rejoin_the_witness(lab, master)


def witness_returns_after_its_removal(lab, master, standby):
    lab.witness.stop()
    master.ctl("member", "remove", lab.witness.name, "--keep-certificate")
    lab.witness.start()
    yield lab.witness
    rejoin_the_witness(lab, master)


def slow(*row):
    return pytest.param(*row, marks=pytest.mark.long)


INCIDENTS = [
    (witness_hangs, "member_silent cannot_fail_over"),
    (witness_is_stopped, "member_unreachable cannot_fail_over"),
    slow(standby_hangs, "node_silent"),
    (witness_is_cut_off, "no_quorum"),
    slow(majority_is_stopped, "no_quorum member_unreachable"),
    slow(witness_starts_without_tls, "member_unreachable cannot_fail_over"),
    slow(standby_has_another_name_for_the_service, "node_silent cannot_fail_over"),
    (log_disk_is_nearly_full, "disk_low"),
    (log_disk_is_full, "log_disk"),
    pytest.param(clock_is_a_minute_ahead, "clock_offset", marks=[pytest.mark.long, pytest.mark.needs("libfaketime")]),
    (standbys_certificate_expires_next_week, "certificate"),
    slow(all_certificates_expire, "certificate"),
    (renewal_leaves_the_old_keys, "certificate"),
    (renewal_comes_from_another_ca, "certificate"),
    (renewal_is_for_servers_only, "certificate"),
    (witness_is_removed, "removed"),
    (witness_returns_after_its_removal, "removed"),
]


@table(INCIDENTS)
def test_all_name_the_problem_until_it_is_repaired(lab, incident, codes, record_property):
    live_through(lab, incident, codes, record_property)


@pytest.mark.spoils_lab
def test_a_follower_notices_a_hung_member_without_gossip(lab):
    for node in lab.nodes.values():
        write(node.conf, lab.configuration(node) + "gossip { enabled = false }\n")
        restart(node)
    for node in lab.wait_whole():
        wait_quiet(node)
    with hanging(lab.witness):
        for node in lab.databases():  # at most one of them leads
            wait_named(node, "member_silent", "cannot_fail_over")
