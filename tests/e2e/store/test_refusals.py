"""The headers of refusals, which etcd's clients read."""

import pytest

from expect import equal
from harness.labs import shared_lab
from singlelab import MEMBER, NODE, STRANGER, ask, key, running, wait_for_master


@shared_lab
def d(build):
    with running(build, MEMBER) as daemon:
        wait_for_master()
        yield daemon


@pytest.mark.parametrize("method, path", [("POST", "/v2/members"), ("PUT", "/v2/members/1"),
                                          ("DELETE", "/v2/members/1"), ("PUT", "/v2/auth/enable")])
def test_a_refused_order_has_the_cluster_id(d, method, path):
    status, headers, _ = ask(method, path, source=STRANGER, host=NODE)
    equal((status, headers.get_all("X-Etcd-Cluster-Id")), (403, [key("GET", "/")[1]["X-Etcd-Cluster-Id"]]))
