"""Another node's server is far away."""

import contextlib
import select
import socket
import socketserver
import threading
import time

from expect import wait_for
from mysql.servers import POLL, on_both
from mysql.steps import insert, kill, numbers_in

ROUND_TRIP = 0.2


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(self.server.target) as far:
            while True:
                is_answer = far in select.select([self.request, far], [], [])[0]
                data = (far if is_answer else self.request).recv(65536)
                if not data:
                    return
                time.sleep(ROUND_TRIP if is_answer else 0)
                (self.request if is_answer else far).sendall(data)


@contextlib.contextmanager
def far_away(node):
    """Yields @node as a member whose answers are late."""
    with socketserver.ThreadingTCPServer((node.address, 0), Relay) as relay:
        relay.target, relay.daemon_threads = (node.address, node.port), True
        threading.Thread(target=relay.serve_forever).start()
        try:
            yield {**node.member(), "port": relay.server_address[1]}
        finally:
            relay.shutdown()


@on_both
def test_promotion_fetches_from_a_far_standby(w):
    one, two, three = w.trio()
    w.caught_up(one, two)
    two.agent.run("freeze", 1)
    insert(one, 1)
    w.caught_up(one, three)
    kill(one)
    three.agent.run("freeze", 2)
    with far_away(three) as far:
        two.agent.send({**two.hello(health_timeout_usec=2000000), "members": [one.member(), two.member(), far]})
        two.agent.hold(2)
        two.agent.run("promote", 2)
    assert numbers_in(two) == [1]


@on_both
def test_rejoin_hears_that_a_far_master_has_purged_its_log(w):
    one, _, two, a2 = w.pair()
    a2.run("demote", 1, mode="fast")
    insert(one, 1)
    one.sql("FLUSH BINARY LOGS")
    purge = "PURGE BINARY LOGS TO '%s'; SHOW BINARY LOGS" % one.sql("SHOW BINARY LOGS").splitlines()[-1].split()[0]
    wait_for("the old log to go", lambda: len(one.sql(purge).splitlines()) == 1, poll=POLL)
    a2.send(two.hello(rejoin="manual"))
    with far_away(one) as far:
        assert "no longer has the binary log" in a2.run("rejoin", 1, ok=False, primary=far)["error"]
