"""Major upgrades without faults, under load."""

import pytest

from major.shop import Shop

pytestmark = pytest.mark.needs("postgresql-common")


def test_a_pair_is_upgraded_without_a_clone_and_fails_over(lab):
    shop = Shop(lab)
    lab.upgrade(18)
    assert shop.check_upgraded(15) is lab.db1
    shop.check_failover()
