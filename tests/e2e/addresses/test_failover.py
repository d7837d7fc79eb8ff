"""A virtual IP without a database."""

import pytest

from addresses.holders import ADDRESS, HolderLab, has_address, holder_of, reaches
from expect import check, wait_for
from harness.labs import shared_lab


@shared_lab
def lab(build):
    with HolderLab(build, ttl="5s", profile="cloud") as lab:
        lab.start()
        yield lab


@pytest.mark.quick
@pytest.mark.own_lab
def test_address_moves_when_its_holder_dies(lab):
    old = lab.wait_whole()
    wait_for("a client to reach the address", lambda: reaches(ADDRESS))
    old.isolate()
    old.kill()
    wait_for("another holder", lambda: any(has_address(m, ADDRESS) for m in lab.stores if m is not old), poll=0.05)
    check(not has_address(old, ADDRESS), "two machines have the address")
    check(holder_of(lab) is not old, "the address is back on the dead machine")
    wait_for("a client to reach the new holder", lambda: reaches(ADDRESS))
