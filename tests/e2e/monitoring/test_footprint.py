"""The probes leave an idle database nearly alone."""

import pytest

from databases import lab_class  # noqa: F401
from expect import now, wait_for
from footprint import Footprint, lab_of_three, start_three
from harness.selection import databases

WINDOW = 45  # seconds: shorter than a round of the probes, so each runs at most once


@pytest.mark.needs("postgresql-common")
@databases(long=["postgres", "mariadb", "mysql"])
def test_an_idle_primary_gets_few_logins_and_statements(lab_class, sandbox, build):  # noqa: F811
    with lab_of_three(lab_class, build=build, profile="cloud") as lab:
        start_three(lab)
        log, samples = Footprint(lab.db1), []

        def has_been_quiet():
            samples.append((now(), log.logins(), log.statements()))
            _, logins, statements = samples[-1]
            return any(now() - at >= WINDOW and 0 < logins - a <= 5 and 0 < statements - b <= 230
                       for at, a, b in samples)

        wait_for("a quiet time", has_been_quiet, limit=300, poll=1)
