"""failoverctl top against members that say what a test tells them to. test_page.py has it with real ones."""

import http.server
import json
import os
import threading

import pytest

from expect import equal, run, wait_for
from page.terminal import top

pytestmark = pytest.mark.needs("tmux")

SERVICES = ["customer-portal-eu-%d" % i for i in range(1, 41)]


class Member(http.server.ThreadingHTTPServer):
    def __init__(self, name, status):
        super().__init__(("127.0.0.1", 0), Handler)
        self.name, self.status, self.code, self.right = name, status, 200, "operate"
        self.requests, self.history = [], {}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def commands(self):
        return [path for method, path in self.requests if method == "POST"]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        m = self.server
        m.requests.append((self.command, self.path))
        body = {"status": {**m.status, "node": m.name}, "auth": {"right": m.right}, "history": m.history}
        code = m.code
        self.send_response(code)
        self.end_headers()
        self.wfile.write(json.dumps(body.get(self.path.split("/")[-1], {}) if code == 200
                                    else {"error": "this needs the role read"}).encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass


def service(name, holder="db1"):
    return {"name": name, "holder": holder, "database": True, "can_failover": {"possible": True, "successor": "db2"},
            "nodes": [{"node": node, "known": True, "state": "standby", "site": "frankfurt-west"}
                      for node in ("db1", "db2")]}


@pytest.fixture
def members(sandbox):
    status = {"cluster": "prod", "problems": [], "services": [service(name) for name in SERVICES]}
    both = [Member(name, status) for name in ("witness", "db1")]
    status["members"] = [{"name": m.name, "address": "127.0.0.1", "api_port": m.server_port} for m in both]
    yield both
    for member in both:
        member.shutdown()
        member.server_close()


def watch(build, member, *arguments):
    return top(os.path.join(build, "failoverctl"), "--endpoint", "127.0.0.1:%d" % member.server_port,
               arguments=arguments)


def test_commands_follow_a_move_and_top_returns(build, members):
    own, other = members
    with watch(build, own, SERVICES[1]) as terminal:
        terminal.sees("as witness saw", "frankfurt-west")
        own.code = 503
        terminal.sees("as db1 saw", "moved from witness")
        terminal.press("p")
        terminal.sees("Pause %s?" % SERVICES[1])
        terminal.press("y")
        equal(wait_for("the command", other.commands, poll=0.1), ["/v1/services/%s/pause" % SERVICES[1]])
        own.code = 200
        terminal.sees("as witness saw", without="moved from")


def test_a_refusal_or_an_unknown_service_ends_top(build, members):
    own, _ = members
    with watch(build, own, "nothing") as terminal:
        terminal.sees('unknown service "nothing"', "exit status 2")
    own.code = 401
    with watch(build, own) as terminal:
        terminal.sees("this needs the role read", "exit status 4")


def test_the_table_has_whole_names_and_problems_first(build, members):
    own, _ = members
    own.right = "read"
    own.status["problems"] = [{"code": "database_down", "severity": "warning", "service": SERVICES[-1], "text": "down"}]
    with watch(build, own) as terminal:
        terminal.sees(SERVICES[-1] + " ", SERVICES[0] + " ", "read-only", without="p pause")
        terminal.press("NPage", "NPage", "NPage")
        terminal.sees("SERVICE ", SERVICES[-2], without=SERVICES[-1])
        terminal.press("p")
        terminal.sees("Cannot pause", "role operate")
        terminal.press("y", "m")
        terminal.sees("service %s: down" % SERVICES[-1])
    equal(own.commands(), [])


def test_a_service_tells_what_matters(build, members):
    own, _ = members
    shop = service("shop")
    shop["nodes"][0]["state"] = "suspended"
    shop["nodes"][1].update(streaming=True, upstream="db1", lag=0, proofs={"replay": {"state": "failed"}})
    own.status["services"] = [shop]
    own.history = {"history": [{"node": "db1", "at": "2001-01-01T00:00:00", "took_ms": 241,
                                "steps": [{"name": "lease_expiry", "node": "db1", "took_ms": 10000}]}],
                   "events": [{"kind": "refused", "at": "2002-01-01T00:00:00"}] * 20}
    with watch(build, own) as terminal:
        terminal.sees("master db1 is suspended", "clients wait", "replay stalled", "after an outage of 10.2 s",
                      "shop is NOT served", without="refused")
        terminal.press("a")
        terminal.sees("refused")
        terminal.press("s")
        terminal.sees("from db1 to db2?")
        own.status["problems"] = [{"code": "check_failing", "service": "shop", "node": "db2", "text": "a red check"}]
        terminal.sees("Cannot switch shop over to db2", "a red check", without="y confirm")
        shop["holder"] = "db2"
        terminal.sees("the master has changed")


def test_a_dead_master_is_one_problem_and_feeds_nobody(build, members):
    own, _ = members
    shop = service("shop")
    shop["nodes"][1].update(streaming=True, upstream="db1", lag=0)
    own.status["members"][0]["connected"] = True
    own.status["members"][1]["connected"] = False
    own.status.update(services=[shop], raft={"leader": "witness"}, problems=[
        {"code": "member_unreachable", "severity": "warning", "node": "db1", "text": "cannot reach db1"},
        {"code": "node_silent", "severity": "critical", "node": "db1", "service": "shop", "caused_by": "db1",
         "text": "db1 does not report", "advice": "power it on"}])
    own.history = {"history": [{"node": "db1", "at": "2001-01-01T00:00:00", "took_ms": 241,
                                "summary": "db2 stopped answering, and its lease expired"}]}
    with watch(build, own) as terminal:
        screen = terminal.sees("1 critical problem.", "critical  cannot reach db1", "- db1 does not report; power it",
                               "streamed from db1, which is silent", "lease expired", without="<--")
        assert "warning" not in screen
        assert "\033[31m" in terminal.tmux("capture-pane", "-pe").splitlines()[0], "the headline is not red"
    said = run(build + "/failoverctl", "--endpoint", "127.0.0.1:%d" % own.server_port, "status", check=False)
    assert "critical: cannot reach db1" in said and "  [node_silent] db1 does not report; power it on" in said, said
    assert "warning" not in said and "streams from" not in said, said
