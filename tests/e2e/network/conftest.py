"""A primary, a standby and a witness on a network that the test can spoil."""

from failover.conftest import lease  # noqa: F401
from harness.labs import shared_lab
from netlab import Lab


@shared_lab
def lab(build, lease):  # noqa: F811
    with Lab(build=build, extra=lease) as lab:
        yield lab.start_pair()
