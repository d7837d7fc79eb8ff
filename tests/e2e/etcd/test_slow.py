"""The standby reaches etcd through a relay that can delay each answer."""

import concurrent.futures
import contextlib
import http.client
import http.server
import time

import pytest

from etcdlab import PostgresLab
from expect import kill_pids, now, wait_for
from lab import SERVICE
from observer import PATIENT, Observer, unused_numbers, whole_again
from pairlab import Journal, fit_pair
from synclab import service, wait_for_writes, wait_until_told
from visit import enter

RELAY_PORT = 3379


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def forward(self):
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(http.client.HTTPConnection(self.server.server_address[0], 2379)) as upstream:
            upstream.request(self.command, self.path, request)
            response = upstream.getresponse()
            answer = response.read()
        time.sleep(self.server.delay)
        self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (response.status, len(answer), answer))

    do_GET = do_POST = forward


class LabWithRelay(PostgresLab):
    def configuration(self, node):
        text = super().configuration(node)
        if node is not self.db2:
            return text
        return text.replace(self.etcd.block(*self.etcd_options),
                            'etcd { endpoints = "http://%s:%d"  timeout = 3s }\n' % (self.etcd.address, RELAY_PORT))


@pytest.fixture
def lab(build, sandbox):
    with LabWithRelay(build=build, etcd_options=["timeout = 3s"]) as lab, \
            concurrent.futures.ThreadPoolExecutor(1, initializer=enter, initargs=[lab.prefix + "etcd"]) as inside, \
            inside.submit(http.server.ThreadingHTTPServer, (lab.etcd.address, RELAY_PORT), Relay).result() as lab.relay:
        lab.relay.delay = 0
        inside.submit(lab.relay.serve_forever)
        try:
            yield lab.start_pair()
        finally:
            lab.relay.shutdown()


@pytest.mark.long
def test_master_does_not_give_way_to_a_standby_with_a_slow_etcd(lab):
    primary, standby = fit_pair(lab)
    assert standby is lab.db2
    observer = Observer(lab)
    since, server = now(), primary.postmaster()
    lab.relay.delay = service(primary)["ttl_ms"] / 1000 / 3
    wait_until_told(standby, "too slowly for a failover", "status")
    wait_until_told(primary, standby.name + " cannot write to etcd, or only too slowly", "status")
    assert "too slowly" in primary.ctl("switchover", SERVICE, "--to", standby.name, check=False)
    kill_pids([server])
    wait_for("a new server", lambda: primary.postmaster() not in (0, server))
    observer.wait_for_write()
    lab.relay.delay = 0
    wait_until_told(primary, "would take over", "can-failover", SERVICE)
    assert whole_again(lab, observer, since, moves_max=0)[0] is primary


@pytest.mark.long
def test_standby_with_a_slow_etcd_takes_over_and_keeps_the_lease(lab):
    """The answers to the acquisition and to one renewal fit into the time for which a lease may be used."""
    primary, standby = fit_pair(lab)
    assert standby is lab.db2
    ttl, journal = service(standby)["ttl_ms"] / 1000, Journal(standby)
    lab.relay.delay = 0.28 * ttl
    wait_until_told(standby, "too slowly for a failover", "status")
    primary.die()
    client = lab.write_by_address(unused_numbers(), PATIENT)
    wait_for("the takeover", standby.is_primary, poll=0.1)
    wait_for_writes(client, 2 * ttl)
    assert "granted too late" not in journal.text() and "master -> " not in journal.text()
    assert journal.text().count("granted to " + standby.name) == 1
