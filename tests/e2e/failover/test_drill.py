"""failoverctl drill. Clients that write all the time are the judges of the outage and the loss that it reports."""

import json
import os
import shutil
import signal
import subprocess
import sys

import pytest

from expect import LIMIT, kill_pids, run, wait_for
from harness.labs import shared_lab
from harness.selection import databases
from lab import PORT, SERVICE, VIP, Lab, Writer
from observer import PATIENT, unused_numbers
from pairlab import exit_of, in_background
from safety import predicts
from synclab import configure, events, service, wait_protected

pytestmark = pytest.mark.needs("nftables")

REFUSED = 4
RAFT_PORT = 7001
TOLERANCE = 2  # seconds by which a busy machine may delay either the drill's poll or the client

CONNECT = """
import socket, sys
try:
    socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=0.5)
except OSError as error:
    print(type(error).__name__)
"""


def reaches(lab, address, port):
    """A kernel that refuses the connection is reached too."""
    said = run("ip", "netns", "exec", lab.client, sys.executable, "-ISc", CONNECT, address, str(port))
    return said.strip() in ("", "ConnectionRefusedError")


def has_table(node):
    return "failoverd-drill" in run(*node.inside("nft", "list", "tables"))


def drill(node, fault, *options):
    """The report of the first attempt that is not refused; evidence is pending for a while after each change."""
    def attempt():
        said = exit_of(node, "-o", "json", "drill", SERVICE, fault, "--yes", *options, timeout=300)[1]
        print(said)
        report = json.loads(said.splitlines()[-1])
        return report["outcome"] != "refused" and report

    return wait_for("a drill that is not refused", attempt, poll=0.3)


def wait_refused(node, text, *words, environment=()):
    def is_refused():
        done = subprocess.run(
            node.inside("env", *environment, node.build + "/failoverctl", "-c", node.conf, "drill", SERVICE, *words),
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT)
        assert done.returncode == REFUSED, done.stdout
        return text in done.stdout and done.stdout

    return wait_for("a refusal that says: " + text, is_refused, poll=0.2)


def wait_recorded(lab, outcome):
    def last():
        return [e["details"] for e in events(lab.witness, "drill")[-1:] if e["details"]["outcome"] == outcome]

    return wait_for("the drill in the history", last, poll=0.1)[0]


def skip_on_full_disk(lab):
    """The problem disk_low begins at 10%, and the test needs some room too."""
    disk = shutil.disk_usage(lab.dir)
    if disk.free < 0.1 * disk.total + (256 << 20):
        pytest.skip("the disk of TMPDIR is nearly full, so disk_low would refuse every drill")


def replicate(lab, mode, on_crash="failover"):
    skip_on_full_disk(lab)
    lab.on_crash = on_crash
    configure(lab, ["replication = " + mode])
    primary, standby = lab.wait_whole()
    if mode == "async":
        wait_for("asynchronous replication", lambda: not service(primary)["replication"]["protected"], poll=0.1)
    else:
        wait_protected(primary)
    return primary, standby


def write_patiently(lab, node):
    """On the node's socket. It never gives up on a commit, so at most one is left without an answer."""
    words = ["writer-mysql", node.socket]
    if node.user == "postgres":
        words = ["writer", "host=%s port=%d user=app dbname=postgres" % (node.socket_dir, PORT)]
    return lab._follow(Writer, node.namespace, words[0], "-i", "2", "-t", str(PATIENT), "-f", str(unused_numbers()),
                       words[1])


class Clients:
    """One through the virtual IP, one on the master's socket, and one that waits for the standby to take over."""

    def __init__(self, lab, primary, standby):
        self.lab = lab
        self.remote = lab.write_by_address(unused_numbers(), PATIENT)
        self.local = write_patiently(lab, primary)
        self.next = write_patiently(lab, standby)
        wait_for("writes", lambda: self.remote.last_ack() and self.local.last_ack())

    def judge_outage(self, measured):
        """The gap at the fault ends after the old master's last write, and by the first write of self.next."""
        wait_for("a write on the new master", self.next.last_ack)
        last_old, first_new = self.local.last_ack(), self.next.acks()[0][1]
        times = sorted(at for _, at in self.remote.acks() + self.next.acks())
        seen = max(later - earlier for earlier, later in zip(times, times[1:]) if last_old < later <= first_new)
        print("outage: %d ms reported, %.0f ms seen" % (measured["outage_ms"], seen * 1000))
        assert abs(measured["outage_ms"] / 1000 - seen) < TOLERANCE

    def missing(self):
        for writer in (self.remote, self.local, self.next):
            writer.stop()
        return len(self.lab.missing(self.remote.acks() + self.local.acks() + self.next.acks()))


@databases("postgres", long=["mariadb"])
def test_unsafe_drills_are_refused(lab):
    primary, standby = replicate(lab, "async")
    server, recorded = primary.postmaster(), events(primary, "drill")
    assert exit_of(primary, "drill", SERVICE, "flood")[0] == 2
    wait_refused(standby, "run the drill on " + primary.name, "crash", "--yes")
    wait_refused(primary, "allow that with --accept-loss", "crash", "--yes")
    wait_refused(primary, "allow that with --accept-loss", "isolate", "--yes", "--accept-loss", "1s")
    wait_refused(primary, "logged in through the virtual IP", "blip", "--yes", "--accept-loss", "1h",
                 environment=["SSH_CONNECTION=10.77.0.50 40000 %s 22" % VIP])
    assert "commits can be lost" in wait_refused(primary, "repeat with --yes", "crash", "--accept-loss", "1h")
    primary.ctl("set", "/_drill", standby.name)
    wait_refused(primary, "another drill is running", "crash", "--yes", "--accept-loss", "1h")
    primary.ctl("pause", SERVICE)
    wait_refused(primary, "failoverctl resume", "crash", "--yes", "--accept-loss", "1h")
    primary.ctl("resume", SERVICE)
    primary.ctl("rm", "/_drill")
    assert primary.postmaster() == server and not has_table(primary) and events(primary, "drill") == recorded


@databases(long=["postgres", "mariadb"])
def test_isolation_reports_the_outage_and_loss_that_clients_see(lab):
    primary, standby = replicate(lab, "async")
    predicts(primary, "cut_off", "unreplicated")
    clients = Clients(lab, primary, standby)
    report = drill(primary, "isolate", "--accept-loss", "1min")
    measured, = report["services"]
    assert (report["outcome"], report["exit"], measured["master"]) == ("passed", 0, standby.name)
    clients.judge_outage(measured)
    # Each of the two clients of the old master may have had a commit without an answer.
    missing = clients.missing()
    assert 0 < missing <= measured["lost_transactions"] <= missing + 2
    assert not has_table(primary)
    assert wait_recorded(lab, "passed")["services"] == report["services"]
    assert "a drill (isolate) passed" in lab.witness.ctl("check", "drill")
    assert exit_of(lab.witness, "check", "drill", "-w", "1ms")[0] == 1
    status, text = wait_for("a report", lambda: (r := exit_of(lab.witness, "safety", SERVICE))[0] != 3 and r, poll=0.2)
    assert status == 1 and "Last good drill: " in text, text


def lose_nothing(lab, mode, fault):
    primary, standby = replicate(lab, mode)
    predicts(primary, "server_crash" if fault == "crash" else "cut_off", "no_commit",
             *["strict"] * (mode == "strict"))
    clients = Clients(lab, primary, standby)
    report = drill(primary, fault)
    measured, = report["services"]
    assert (report["outcome"], measured["master"], measured["synchronous"]) == ("passed", standby.name, True)
    clients.judge_outage(measured)
    assert clients.missing() == 0 and measured["lost_transactions"] <= 2


@databases("postgres", long=["mariadb"])
def test_crash_needs_no_accepted_loss_with_synchronous_replication(lab):
    lose_nothing(lab, "sync", "crash")


@databases(long=["postgres", "mariadb"])
def test_outage_lasts_while_strict_commits_wait(lab):
    lose_nothing(lab, "strict", "isolate")


@databases(long=["postgres", "mariadb"])
def test_crash_may_end_in_a_restart(lab):
    primary, _ = replicate(lab, "sync", on_crash="restart")
    server = primary.postmaster()
    assert drill(primary, "crash")["outcome"] == "passed"
    assert primary.postmaster() != server


@pytest.mark.long_lease
@databases(long=["postgres", "mariadb"])
def test_blip_moves_nothing_and_does_not_count_for_the_check(lab):
    skip_on_full_disk(lab)
    primary, standby = lab.wait_whole()
    clients, before = Clients(lab, primary, standby), service(primary)["drills"]
    report = drill(primary, "blip", "--accept-loss", "1min")
    measured, = report["services"]
    assert (report["outcome"], measured["master"], measured["lost_transactions"]) == ("passed", primary.name, 0)
    assert measured["outage_ms"] >= 2000 and clients.remote.outage(0) > 1.9
    assert not clients.remote.errors(0) and clients.missing() == 0
    assert service(primary)["drills"] == before


class AddressLab(Lab):
    """Two services without a database. No node is promoted while the file "hold" exists."""

    def database(self, node):
        return """  hook "hold" {
    on = before_promote
    timeout = 5min
    command = "while test -e %s/hold; do sleep 0.1; done"
  }
""" % self.dir

    def configuration(self, node):
        return super().configuration(node) + """service "web" {
%s  vip { address = "10.77.0.101"  interface = "eth0" }
}
""" % self.extra

    def wait_whole(self, limit=LIMIT):
        def whole():
            status = self.witness.ctl_json("status")
            return status and not status["problems"] and self.nodes.get(status["services"][0]["holder"])

        return wait_for("a cluster without problems", whole, limit, 0.1)

    def settled_master(self):
        """The test before may have left a lease that is about to expire."""
        self.outlast_lease()
        return self.wait_whole()

    def hold(self):
        run("touch", self.dir + "/hold")

    def restore(self):
        run("rm", "-f", self.dir + "/hold")
        super().restore()
        self.witness.ctl("rm", "/_drill", check=False)


@shared_lab
def addresses(build):
    with AddressLab(build=build, profile="fast", extra="  ttl = 5s\n") as lab:
        lab.start()
        yield lab


def begin_isolation(lab):
    """Nothing but its time limit ends it."""
    def attempt():
        master = lab.wait_whole()
        lab.hold()
        process = in_background(master, "drill", SERVICE, "isolate", "--yes")
        if any(line.endswith(" is cut off\n") for line in process.stdout):
            return master, process
        process.communicate()
        lab.restore()
        return None

    return wait_for("an isolation", attempt, poll=0.2)


def test_isolation_spares_ssh_and_ends_though_everything_is_killed(addresses):
    master, process = begin_isolation(addresses)
    master.crash()
    process.communicate()
    assert process.returncode == -signal.SIGKILL
    assert not reaches(addresses, master.address, RAFT_PORT)  # first, because the isolation lasts only 15 s
    assert reaches(addresses, master.address, 22) and reaches(addresses, master.address, 2222)
    wait_for("the kernel to end the isolation", lambda: reaches(addresses, master.address, RAFT_PORT))
    assert has_table(master) and not master.pids()
    wait_recorded(addresses, "began")
    said = addresses.witness.ctl("status", check=False)
    assert "drill on %s under way, ordered by local user root" % master.name in said, said


def test_ctrl_c_ends_the_isolation(addresses):
    master, process = begin_isolation(addresses)
    kill_pids([process.pid], signal.SIGINT)
    said = process.communicate(timeout=LIMIT)[0]
    assert process.returncode == 1 and "drill interrupted" in said and "no longer cut off" not in said
    assert not has_table(master) and reaches(addresses, master.address, RAFT_PORT)
    wait_recorded(addresses, "interrupted")


@pytest.mark.long
def test_other_services_are_named_checked_and_measured(addresses):
    master = addresses.settled_master()
    wait_refused(master, "has no database", "crash", "--yes")
    wait_for("both services on one node", lambda: master.ctl_json("who-is-master", "web")["master"] == master.name or
             exit_of(master, "switchover", "web", "--to", master.name)[0] == 0, poll=0.2)
    master.ctl("pause", "web")
    wait_refused(master, "[paused]", "isolate", "--yes")
    master.ctl("resume", "web")
    wait_refused(master, "web fails over", "isolate")
    report = drill(master, "isolate")
    assert report["outcome"] == "passed" and [s["name"] for s in report["services"]] == [SERVICE, "web"]
    assert all(s["master"] != master.name and s["outage_ms"] > 0 for s in report["services"])


def set_fencing(node, policy):
    """Both machines get a device that says "on" and does nothing."""
    if not os.path.exists(node.libexec + "/failoverd-fence"):
        shutil.copy("/bin/true", node.libexec + "/failoverd-fence")
    text = node.lab.configuration(node).replace("  ttl =", "  fencing = %s\n  ttl =" % policy)
    with open(node.conf, "w", encoding="ascii") as file:
        file.write(text + "".join('fence "%s" { agent = "/bin/true"  user = "nobody" }\n' % n for n in ("db1", "db2")))
    node.ctl("reload")


@pytest.mark.long
@pytest.mark.own_lab
def test_fencing_policy_of_the_successor_decides(addresses):
    master = addresses.settled_master()
    standby, = (node for node in addresses.databases() if node is not master)
    set_fencing(master, "off")
    set_fencing(standby, "unverified")
    wait_refused(master, "%s would power off %s" % (standby.name, master.name), "isolate")
    set_fencing(standby, "off")
    wait_refused(master, "repeat with --yes", "isolate")


@pytest.mark.long
def test_drill_needs_a_standby(addresses):
    master = addresses.settled_master()
    standby, = (node for node in addresses.databases() if node is not master)
    standby.die()
    wait_for("the master to notice", lambda: not service(master)["can_failover"]["possible"], poll=0.1)
    wait_refused(master, standby.name, "isolate", "--yes")


@pytest.mark.long
def test_failover_that_does_not_finish_fails_the_drill_and_the_check(addresses):
    master = addresses.settled_master()
    addresses.hold()
    report = drill(master, "isolate", "--timeout", "21s")
    assert (report["outcome"], report["exit"], report["services"][0]["outage_ms"]) == ("failed", 5, None)
    assert not has_table(master)
    os.unlink(addresses.dir + "/hold")
    assert "the last drill (isolate) failed" in master.ctl("check", "drill", SERVICE, check=False)
