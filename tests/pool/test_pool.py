"""Pools of gossip members in one process."""

import pytest

from expect import run

pytestmark = pytest.mark.busy


def test_an_hour_of_packet_loss_and_then_deaths(build):
    run(build + "/pool", "--members", "5", "--quiet", "3600", "--loss", "200", "--deaths", "10", timeout=None)


def test_two_hundred_members(build):
    run(build + "/pool", "--members", "200", "--quiet", "60", timeout=None)


@pytest.mark.parametrize("msec", ["200", "500"])
@pytest.mark.parametrize("trouble", [["--loss", "50"], ["--cut"]], ids=["loss", "cut"])
def test_nobody_is_suspected_because_a_member_is_far_away(build, msec, trouble):
    run(build + "/pool", "--members", "3", "--quiet", "3600", "--far", msec, *trouble, timeout=None)
