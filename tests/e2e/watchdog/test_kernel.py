"""The kernel of an emulated master hangs."""

import pytest

from expect import equal, wait_for
from safety import predicts
from watchdog.guest import NEEDS, TIMEOUT, AddressGuestLab

pytestmark = [*NEEDS, pytest.mark.long, pytest.mark.timing]


@pytest.mark.parametrize("driver, hardware, claim", [("i6300esb", ["-device", "i6300esb"], "watchdog"),
                                                     ("softdog", [], "nothing")], ids=["i6300esb", "softdog"])
def test_only_hardware_resets_a_kernel_that_hangs(build, kernel, sandbox, driver, hardware, claim):
    with AddressGuestLab(build, kernel, modules=driver, hardware=hardware, device="/dev/watchdog0") as lab:
        lab.start()
        guest = lab.db2
        lab.make_master(guest)
        predicts(lab.witness, "processes_hung", "watchdog")
        predicts(lab.witness, "kernel_hung", claim)
        guest.panic()
        wait_for("the address on the standby", lab.db1.has_address, TIMEOUT, 0.1)
        equal(guest.reset_at is not None, bool(hardware), "whether it was reset before the takeover")
