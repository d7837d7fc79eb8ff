"""What failoverctl says of an order that has expired without a result. That takes a real cluster over a minute, so a
mock plays the member."""

import http.server
import json
import subprocess
import threading

import pytest

from expect import LIMIT

EPOCH = 7


class Member(http.server.BaseHTTPRequestHandler):
    """The service is as server.before until the order comes, and then as server.after."""

    def do_GET(self):
        self.answer({"raft": {"current": True}, "services": [{"name": "orders", **self.server.before}]})

    def do_POST(self):
        self.server.before = self.server.after
        self.answer({"epoch": EPOCH})

    def answer(self, body):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


def switch_over(build, before, after):
    with http.server.HTTPServer(("127.0.0.1", 0), Member) as server:
        server.before, server.after = before, after
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = subprocess.run([build + "/failoverctl", "--endpoint", "%s:%d" % server.server_address, "switchover",
                               "orders"], capture_output=True, text=True, timeout=LIMIT, check=False)
        server.shutdown()
    return done


@pytest.mark.parametrize("epoch, words", [(EPOCH, "no node carried out"), (EPOCH + 1, "may still complete")])
def test_order_is_called_ignored_only_if_the_lease_has_not_moved(build, sandbox, epoch, words):
    done = switch_over(build, {"epoch": EPOCH}, {"epoch": epoch})
    assert done.returncode == 5 and words in done.stderr, done


def served_by(node, epoch):
    return {"epoch": epoch, "holder": node, "ttl_ms": 3000,
            "nodes": [{"node": node, "known": True, "state": "master", "heard_ms_ago": 0}]}


@pytest.mark.parametrize("master, status, words", [("db1", 1, "undone: db1"), ("db2", 0, "done: db2")])
def test_switchover_succeeds_only_if_the_master_is_another_node(build, sandbox, master, status, words):
    done = switch_over(build, served_by("db1", EPOCH), served_by(master, EPOCH + 1))
    assert done.returncode == status and words in done.stdout + done.stderr, done
