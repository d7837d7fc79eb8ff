"""Real watchdog drivers reset an emulated master when they must, and never otherwise."""

import os

import pytest

from expect import check, equal, now, wait_for
from lab import SERVICE
from observer import unused_numbers
from safety import predicts
from watchdog.guest import NEEDS, TIMEOUT, AddressGuestLab, GuestLab, HangingGuestLab

pytestmark = [*NEEDS, pytest.mark.timing]

ROUNDS = int(os.environ.get("ROUNDS", "4"))  # the kinds of round repeat after four
DEVICES = {
    "softdog": {"modules": "softdog", "hardware": [], "device": "/dev/watchdog0"},
    # The second of two devices, so only its identity finds it.
    "i6300esb": {"modules": "softdog i6300esb", "hardware": ["-device", "i6300esb"], "device": "i6300ESB timer"},
}


@pytest.fixture
def lab(build, kernel, sandbox, kind, device):
    with kind(build, kernel, **DEVICES[device]) as made:
        made.start()
        made.make_pair()
        made.make_master(made.db2)
        yield made
        print(made.db2.log())  # pytest shows it only with -s, or after a failure


def restart(lab, number):
    """In every fourth round, the executor is killed instead."""
    lab.db2.shell("systemctl kill --kill-who=main -s KILL failoverd; systemctl start failoverd" if number % 4 == 3
                  else "systemctl restart failoverd")
    lab.outlast_lease(terms=0)


def lose_quorum(lab, number):
    """The master is suspended, or in every fourth round shut down."""
    lab.db2.shell("sed -i 's/suspend_timeout = .*/suspend_timeout = %ds/' /etc/failoverd/failoverd.conf"
                  % (0 if number % 4 == 1 else 60))
    lab.db2.ctl("reload")
    lab.witness.isolate()
    lab.db2.isolate()
    wait_for("the watchdog to be disarmed", lambda: not lab.db2.is_armed(), TIMEOUT, 0.5)
    lab.db2.heal()
    lab.witness.heal()


def switch_over(lab, number):
    lab.make_master(lab.db1)
    check(not lab.db2.is_armed(), "a standby has armed it")


def keep_master(lab):
    lab.db1.ctl("pause", SERVICE, "--keep-master")
    check(not lab.db2.is_armed(), "the death of failoverd would reset a kept master")
    lab.db1.ctl("resume", SERVICE)


def wait_until_guarded(lab):
    """A guest that is short of processor time can lose its lease at any moment."""
    def is_guarded():
        lab.make_master(lab.db2)
        return lab.db2.is_armed()

    wait_for("the master to arm it", is_guarded, TIMEOUT, 0.5)


def survive(lab, rounds):
    for number in range(rounds):
        for event in restart, lose_quorum, switch_over:
            wait_until_guarded(lab)
            event(lab, number)
        wait_until_guarded(lab)
        print("round %d has reset nothing" % (number + 1), flush=True)


@pytest.mark.long
@pytest.mark.parametrize("device, kind", [("softdog", GuestLab), ("i6300esb", AddressGuestLab)],
                         ids=["softdog-database", "i6300esb-address"])
def test_restarts_switchovers_and_losses_of_quorum_reset_nothing_but_a_failing_start_does(lab):
    check("is available" in lab.db2.ctl("preflight", SERVICE), "preflight does not know our own device")
    keep_master(lab)
    survive(lab, ROUNDS)
    lab.db2.shell("rm /run/failoverd/fallback")  # or it would start with the previous configuration
    lab.db2.send("echo nonsense >>/etc/failoverd/failoverd.conf; systemctl kill --kill-who=main -s KILL failoverd")
    wait_for("the address on the standby", lab.db1.has_address, TIMEOUT, 0.1)
    check(lab.db2.reset_at, "the standby has taken over before the reset")


@pytest.mark.parametrize("kind", [HangingGuestLab], ids=["database"])
@pytest.mark.parametrize("device", ["softdog", pytest.param("i6300esb", marks=pytest.mark.long)])
def test_a_master_that_hangs_is_reset_before_the_standby_accepts_a_write(lab):
    """Both times are on this machine's clock. The reset is noted only after the emulator has ended."""
    guest = lab.db2
    wait_until_guarded(lab)
    predicts(lab.witness, "processes_hung", "watchdog")
    old, new = lab.write_to(guest, unused_numbers()), lab.write_on(lab.db1, unused_numbers())
    wait_for("a write on the master", old.last_ack, TIMEOUT)
    guest.send("kill -STOP " + guest.shell("pgrep -d ' ' '^failoverd'"))
    stopped_at = now()
    _, served_at = wait_for("a write on the standby", new.acks, TIMEOUT)[0]
    check(guest.reset_at and guest.reset_at < served_at, "the standby has accepted a write before the reset")
    check(old.last_ack() > stopped_at + 1, "the database had stopped anyway, so this shows nothing")
    equal("Initiating system reboot" in guest.log(), not lab.hardware, "whether softdog has reset it")
    print("last write after %.1f s, reset after %.1f s, the standby's first write after %.1f s"
          % tuple(at - stopped_at for at in (old.last_ack(), guest.reset_at, served_at)))
