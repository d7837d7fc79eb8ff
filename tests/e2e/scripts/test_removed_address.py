"""A service that is only an address is removed and resumed, and the address is never on two nodes."""

from expect import wait_for
from lab import SERVICE
from pairlab import exit_of
from scripts.scriptlab import AddressLab, AddressRecord
from synclab import wait_until_told


def test_kept_master_without_failoverd_is_not_replaced(build):
    with AddressLab(build) as lab:
        lab.start()
        master, other = lab.wait_whole()
        record = AddressRecord(lab)
        master.ctl("pause", SERVICE, "--keep-master")
        master.stop()
        wait_until_told(other, "may still be serving", "failover", SERVICE, "--to", other.name, "--dry-run")
        status, said = exit_of(other, "remove", SERVICE, "--yes")
        assert status == 0 and "may still have the addresses" in said, said
        other.ctl("resume", SERVICE)
        wait_until_told(other, "may still be serving", "failover", SERVICE, "--to", other.name, "--dry-run")
        assert master.has_address() and not other.has_address()

        other.ctl("remove", SERVICE, "--yes")
        master.start()
        wait_for("the end of the address", lambda: not master.has_address(), poll=0.1)
        other.ctl("resume", SERVICE)
        assert lab.wait_whole()[0].has_address()
        record.check_never_two()
