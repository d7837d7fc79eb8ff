"""What "failoverctl safety" says of a failure comes true in that very failure. A master whose kernel hangs, or that a
hypervisor pauses, is an emulated machine."""

import contextlib
import signal

import pytest

from expect import check, equal, kill_pids, now, wait_for
from fence.fencelab import FenceLab, Script
from lab import SERVICE, Lab
from observer import PATIENT, unused_numbers
from pairlab import cut, firewall, fit_pair
from safety import predicts
from scripts.scriptlab import service_at
from synclab import wait_protected
from watchdog.guest import NEEDS, Emulation, GuestLab

pytestmark = NEEDS


def crash_server(node):
    """It cannot start again, so it does not return as a standby."""
    path, line = node.missing_library()
    with open(path, "a", encoding="utf-8") as file:
        file.write(line)
    kill_pids([node.postmaster()])


def hang_processes(node):
    kill_pids([pid for role in ("executor", "engine", "agent") for pid in node.processes(role)], signal.SIGSTOP)


CAUSES = {
    "server_crash": crash_server,
    "machine_dead": lambda node: node.die(),
    "cut_off": lambda node: node.isolate(),
    "processes_hung": hang_processes,
    "kernel_hung": lambda guest: guest.panic(),
    "machine_paused": lambda guest: guest.pause(),
}
EMULATED = ["kernel_hung", "machine_paused"]
STILL_ON = ["processes_hung", *EMULATED]
SILENT = ["machine_dead", "cut_off", *STILL_ON]


def failures(names, always=None):
    """The test is long, except with the failure @always."""
    def marks(name):
        return [pytest.mark.timing] * (name in EMULATED) + [pytest.mark.long] * (name != always)

    return pytest.mark.parametrize("failure", [pytest.param(name, marks=marks(name)) for name in names])


@pytest.fixture
def pair(build, kernel, sandbox, failure):
    """Makes a PostgreSQL pair with more options for the service. Its master is db2."""
    class PairLab(GuestLab):
        emulated = "db2" if failure in EMULATED else None
        ttl, demote_soft = 12, 2

    with contextlib.ExitStack() as stack:
        def make(options=""):
            lab = PairLab(build, kernel)
            lab.extra += options + "\n"
            stack.enter_context(lab).start()
            stack.callback(lambda: print(lab.db2.log()))  # pytest shows it only with -s, or after a failure
            lab.make_pair()
            lab.make_master(lab.db2)
            return lab

        yield make


@pytest.fixture
def fenced(build, kernel, sandbox, failure):
    """Makes a lab whose master, db1, has a fence device that has passed its test."""
    class DeviceLab(Emulation, FenceLab):
        emulated = "db1" if failure in EMULATED else None

    with contextlib.ExitStack() as stack:
        def make(options=""):
            lab = DeviceLab(build, Script)
            lab.kernel, lab.timeout, lab.extra = kernel, "5s", options + "\n"
            if failure == "processes_hung":
                lab.extra += "gate = off\n"  # or the report would name the gate, which covers an address
            stack.enter_context(lab).start()
            lab.make_master(lab.db1)
            lab.wait_device("on")
            return lab

        yield make


@failures(SILENT)
@pytest.mark.asynchronous
def test_the_standby_takes_over_after_the_lease_and_loses_what_it_lacks(pair, failure):
    lab = pair()
    predicts(lab.witness, failure, "lease", "unreplicated")
    epoch = service_at(lab.witness)["epoch"]
    client = lab.write_on(lab.db1, unused_numbers())
    firewall(lab.db1, "input tcp sport 5432 drop")
    lab.db2.sql("INSERT INTO ledger (n) VALUES (5)")
    CAUSES[failure](lab.db2)
    wait_for("the lease to end", lambda: service_at(lab.witness)["epoch"] != epoch, lab.ttl + 2, 0.1)
    wait_for("a write on the standby", client.last_ack)
    equal(lab.db1.sql("SELECT count(*) FROM ledger WHERE n = 5"), "0", "copies of the lost commit")


@failures(CAUSES)
def test_strict_replication_loses_no_commit_and_makes_the_new_master_wait(pair, failure):
    lab = pair("replication = strict")
    wait_protected(lab.witness, [lab.db1])
    predicts(lab.witness, failure, "no_commit", "strict")
    # An emulated server that is slow once never gets ahead of a client that gives up and connects again.
    old, new = lab.write_to(lab.db2, unused_numbers(), PATIENT), lab.write_on(lab.db1, unused_numbers())
    wait_for("writes on the master", lambda: len(old.acks()) > 20)
    CAUSES[failure](lab.db2)
    wait_for("a commit that waits on the new master", poll=0.1, condition=lambda: lab.db1.sql(
        "SELECT 1 FROM pg_stat_activity WHERE usename = 'app' AND wait_event = 'SyncRep'", check=False).startswith("1"))
    lab.outlast_lease(terms=0)
    equal(new.acks(), [], "commits without a standby")
    equal(lab.missing(old.acks()), [], "lost commits")


@failures(SILENT)
def test_in_manual_mode_no_node_takes_over_until_the_operator_says_so(pair, failure):
    lab = pair("mode = manual")
    predicts(lab.witness, failure, "no_takeover")
    CAUSES[failure](lab.db2)
    wait_for("the lease to end", lambda: not service_at(lab.witness)["holder"], poll=0.1)
    until = now() + lab.ttl
    wait_for("another term", lambda: service_at(lab.witness)["holder"] or now() > until, poll=0.5)
    check(not service_at(lab.witness)["holder"] and not lab.db1.is_primary(), "db1 has taken over")
    lab.db1.ctl("failover", SERVICE, "--to", "db1", "--yes")
    check(lab.db1.is_primary(), "db1 is not the master")


def write_after_takeover(lab, stop, go_on):
    """The seconds after its return at which the old master has acknowledged writes. It hears no other node, so only its
    own clock can stop it."""
    old, new = lab.write_to(lab.db2, unused_numbers()), lab.write_on(lab.db1, unused_numbers())
    wait_for("a write on the master", old.last_ack)
    stop()
    wait_for("a write on the standby", new.last_ack)
    for node in lab.db1, lab.witness:
        cut(node, lab.db2)
    returned_at = now()
    go_on()
    wait_for("twice the TTL", lambda: now() > returned_at + 2 * lab.ttl, poll=0.5)
    lab.db2.shell("true")  # it is still on
    late = [at - returned_at for _, at in old.acks() if at > returned_at]
    print("the old master has acknowledged %d writes, for %.1f s" % (len(late), max(late, default=0)))
    return late


@failures(["machine_paused"])
@pytest.mark.asynchronous
def test_a_paused_master_serves_for_up_to_a_ttl_when_it_resumes(pair, failure):
    lab = pair()
    predicts(lab.witness, failure, "nothing")
    late = write_after_takeover(lab, lab.db2.pause, lab.db2.resume)
    check(late and max(late) < lab.ttl, "the old master did not serve, or for too long")


@failures(["kernel_hung"])
@pytest.mark.asynchronous
def test_a_master_whose_kernel_recovers_serves_briefly_at_most(pair, failure):
    """A stopped emulator handles no interrupt, while the guest's clock goes on. Whether a write then comes before the
    overdue timers is a race."""
    lab = pair()
    predicts(lab.witness, failure, "nothing")
    late = write_after_takeover(lab, lambda: lab.db2.qemu.send_signal(signal.SIGSTOP),
                                lambda: lab.db2.qemu.send_signal(signal.SIGCONT))
    check(max(late, default=0) < 3, "the old master has served for too long")


def predicts_fencing(lab, failure, stop, wait):
    """A master that is dead or cut off stops without the device."""
    predicts(lab.db2, failure, wait, *[stop] * (failure in STILL_ON))


@failures(SILENT, always="processes_hung")
def test_a_successor_that_waits_is_promoted_only_after_the_power_off(fenced, failure):
    lab = fenced("on_fence_failure = wait")
    predicts_fencing(lab, failure, "power_off", "fence_confirms")
    lab.supply.lie("stuck")
    CAUSES[failure](lab.db1)
    lab.wait_problem("fence_failed")
    check(not lab.db2.has_address() and lab.supply.is_on(), "db2 did not wait")
    lab.supply.lie("")
    wait_for("the address on db2", lab.db2.has_address, poll=0.2)
    equal((lab.db1.pids(), lab.supply.other_had_address), ([], False), "db1's processes, and db2's address before")


@failures(SILENT)
def test_by_default_a_device_that_fails_only_delays_the_successor(fenced, failure):
    lab = fenced()
    predicts_fencing(lab, failure, "power_off_tried", "fence_agent")
    lab.supply.lie("stuck")
    CAUSES[failure](lab.db1)
    wait_for("the address on db2", lab.db2.has_address, poll=0.2)
    event, = wait_for("the attempt in the history", lab.power_offs, poll=0.5)
    check("it ran longer than 5 s" in event["text"] and lab.supply.is_on(), event["text"])


@failures(EMULATED)
def test_a_device_that_has_failed_its_test_may_leave_the_master_on(fenced, failure):
    lab = fenced()
    lab.set_password("mistyped")
    lab.db2.ctl("reload")
    predicts(lab.db2, failure, "fence_unproved")
    CAUSES[failure](lab.db1)
    wait_for("the address on db2", lab.db2.has_address, poll=0.2)
    check(lab.db1.pids(), "db1 is off after all")


class DatabaseFenceLab(FenceLab):
    database, make_pair, wait_whole = Lab.database, Lab.make_pair, Lab.wait_whole


def test_fencing_always_powers_off_a_master_whose_server_has_crashed(build, sandbox):
    lab = DatabaseFenceLab(build, Script)
    lab.extra = "fencing = always\n"
    with lab:
        lab.start_pair()
        fit_pair(lab)
        predicts(lab.db2, "server_crash", "takeover", "fence_always")
        crash_server(lab.db1)
        wait_for("the address on db2", lab.db2.has_address, poll=0.2)
        equal((lab.supply.is_on(), lab.supply.other_had_address), (False, False), "power, and db2's address before")
