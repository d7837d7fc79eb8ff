"""A test with the parameter "command" runs for each procedure in failoverctl's list, in that one's situation."""

import pytest

from databases import LABS
from harness.labs import BENCH, build_folder, shared_lab
from procedures.commands import all_commands
from procedures.situations import Upgrade, cases


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc):
    if "command" in metafunc.fixturenames:
        metafunc.parametrize("database, situation_class, command",
                             list(cases(all_commands(build_folder(metafunc.config)))))


def pytest_runtest_setup(item):
    """Nothing can be downloaded from within the sandbox of a lab."""
    if hasattr(item, "callspec") and item.callspec.params.get("situation_class") is Upgrade:
        BENCH.clear()
        Upgrade.fetch()


@shared_lab
def situation(build, database, situation_class):
    with situation_class.made(build, LABS[database]) as made:
        yield made
