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
    def do_GET(self):
        self.answer({"raft": {"current": True}, "services": [{"name": "orders", "epoch": self.server.epoch}]})

    def do_POST(self):
        self.answer({"epoch": EPOCH})

    def answer(self, body):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.mark.parametrize("epoch, words", [(EPOCH, "no node carried out"), (EPOCH + 1, "may still complete")])
def test_order_is_called_ignored_only_if_the_lease_has_not_moved(build, sandbox, epoch, words):
    with http.server.HTTPServer(("127.0.0.1", 0), Member) as server:
        server.epoch = epoch
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = subprocess.run([build + "/failoverctl", "--endpoint", "%s:%d" % server.server_address, "switchover",
                               "orders"], capture_output=True, text=True, timeout=LIMIT, check=False)
        server.shutdown()
    assert done.returncode == 5 and words in done.stderr, done
