"""What status says about a standby whose database is not running."""

import pytest

from lab import SERVICE, Lab
from pairlab import exit_of, fit_pair, switch_to
from synclab import wait_until_told

pytestmark = pytest.mark.needs("postgresql-common")


def test_crashed_standby_has_not_diverged_because_of_an_old_restartpoint(build, sandbox):
    with Lab(build=build) as lab:
        old, new = fit_pair(lab.start_pair())
        switch_to(lab, new)
        old.ctl("pause", SERVICE)
        old.die()
        old.boot()
        assert "[diverged]" not in wait_until_told(new, "the database on %s is crashed" % old.name, "status")
        assert exit_of(new, "check", "divergence")[0] == 3
