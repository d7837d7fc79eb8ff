"""The fault suite of the built-in store, with two members and an etcd."""

import pytest

from failover import test_faults as suite
from harness.selection import databases


def faults(*tests):
    def parameter(test):
        marks = [getattr(pytest.mark, m.name)(*m.args) for m in test.pytestmark
                 if m.name in ("alerts", "needs", "asynchronous")]
        return pytest.param(test, id=test.__name__[len("test_"):], marks=marks)

    return pytest.mark.parametrize("fault", [parameter(test) for test in tests])


@databases("postgres", long=["mariadb"])
@faults(suite.test_killed_postmaster_fails_over, suite.test_killed_node_fails_over_and_comes_back,
        suite.test_isolated_primary_lets_go_first, suite.test_all_three_stopped_at_once,
        suite.test_cold_start_of_all_machines, suite.test_databases_that_do_not_start_say_why)
def test_fault(lab, fault):
    fault(lab)


@databases("postgres", long=["mariadb"])
def test_all_three_killed_at_once(lab):
    suite.test_all_three_killed_at_once(lab)


@databases("postgres", long=["mariadb"])
def test_switchover_loses_nothing(lab):
    lab.outlast_lease(terms=2)  # a node that has just reconnected to etcd is no target
    suite.test_switchover_loses_nothing(lab)


@pytest.mark.long_lease
@databases(long=["postgres", "mariadb"])
@faults(suite.test_killed_engine_moves_nothing, suite.test_killed_executor_moves_nothing,
        suite.test_killed_agent_moves_nothing, suite.test_restart_within_the_ttl_moves_nothing,
        suite.test_server_that_hangs_across_a_restart_is_replaced,
        suite.test_address_taken_away_by_somebody_is_put_back)
def test_fault_within_a_long_lease(lab, fault):
    fault(lab)


@pytest.mark.long_lease
@databases(long=["postgres", "mariadb"])
def test_server_that_hangs_across_a_restart_is_left_alone_in_a_pause(lab):
    suite.test_server_that_hangs_across_a_restart_is_left_alone_in_a_pause(lab)
