"""Pools of gossip members in one process."""

import pytest

from expect import run

pytestmark = pytest.mark.busy


def test_an_hour_of_packet_loss_and_then_deaths(build):
    run(build + "/pool", "--members", "5", "--quiet", "3600", "--loss", "200", "--deaths", "10", timeout=None)


def test_two_hundred_members(build):
    run(build + "/pool", "--members", "200", "--quiet", "60", timeout=None)
