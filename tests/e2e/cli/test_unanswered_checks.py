"""A check that gets no answer does not count as passed. A mock plays a member that drops one request."""

import http.server
import json
import subprocess
import threading

import pytest

from expect import LIMIT


class Member(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.asked.append(self.path)
        if (self.path, self.server.asked.count(self.path)) != self.server.dropped:
            self.answer(404 if self.path == "/v1/tls" else 200,
                        {"members": [{"name": "db2", "id": "2"}], "hazards": []})

    def do_DELETE(self):
        self.server.has_removed = True
        self.answer(200, {})

    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.mark.parametrize("dropped, flags, is_removed", [
    (None, [], True),
    (("/v1/status", 1), ["--yes"], False),
    (("/v1/status", 1), ["--force"], True),
    (("/v1/members", 1), ["--yes"], False),
])
def test_no_member_is_removed_unchecked(build, sandbox, dropped, flags, is_removed):
    with http.server.HTTPServer(("127.0.0.1", 0), Member) as server:
        server.asked, server.dropped, server.has_removed = [], dropped, False
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = subprocess.run([build + "/failoverctl", "--endpoint", "%s:%d" % server.server_address, "member",
                               "remove", "db2", *flags], capture_output=True, text=True, timeout=LIMIT, check=False)
        server.shutdown()
    assert server.has_removed == is_removed == (done.returncode == 0), done
