"""Fixtures for tests that have a "database" parameter (harness/selection.py):

    from databases import lab_class  # noqa: F401

    @shared_lab
    def lab(build, lab_class):
        with lab_class(build=build) as lab:
            ...
"""

import pytest

import lab
import marialab
import mysqllab
import mysqls

LABS = {"postgres": lab.Lab, "mariadb": marialab.Lab, "mysql": mysqllab.Lab}


def need_mysql(bench):
    """Returns the folder of MySQL's programs, or skips the test. The first call may download them, so it leaves the
    sandbox of the previous test."""
    if not mysqls.programs.cache_info().currsize:
        bench.clear()
    try:
        return mysqls.programs()
    except mysqls.Unavailable as error:
        pytest.skip(str(error))


@pytest.fixture
def lab_class(database, bench):
    """The Lab class for the database. A test that also uses "sandbox" must name this fixture first."""
    if database == "mysql":
        need_mysql(bench)
    return LABS[database]
