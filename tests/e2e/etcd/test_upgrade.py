"""A pair that uses an etcd is upgraded node by node, while a client writes."""

import signal

import pytest

from earlier import OLDEST_MEMBER, build_of
from etcdlab import PostgresLab
from expect import now, wait_for
from observer import PATIENT, Observer, whole_again
from pairlab import fit_pair
from upgrade.test_mixed import replace


@pytest.mark.long
def test_old_and_new_members_are_one_cluster(build, sandbox):
    with PostgresLab(build=build_of(OLDEST_MEMBER), extra="  ttl = 8s\n", etcd_options=["timeout = 3s"]) as lab:
        lab.build = build  # whose clients are used
        primary, standby = fit_pair(lab.start_pair())
        observer = Observer(lab, PATIENT)
        since = now()
        replace(lab, standby, build, signal.SIGTERM)
        assert whole_again(lab, observer, since, moves_max=0)[0] is primary
        observer.check_uninterrupted(primary, since)
        for _ in range(2):  # from old to new, and back
            lab.outlast_lease()
            master, other = fit_pair(lab)
            master.die()  # after a mere crash, a master whose log cannot follow would recover in place
            wait_for("a failover", other.is_primary, poll=0.1)
            master.boot()
        lab.wait_whole()
        replace(lab, primary, build, signal.SIGTERM)
        assert lab.wait_whole()[0] is primary
