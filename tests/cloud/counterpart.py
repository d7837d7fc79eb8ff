"""What all counterparts of failoverd-cloud share: one address, three machines that each reach API and metadata at a
port of their own, a record of what was asked when, and faults."""

import contextlib
import dataclasses
import http.server
import itertools
import json
import os
import re
import secrets
import select
import socket
import struct
import threading
import time
import traceback
import urllib.parse

NODES = (0, 1, 2)
SO_TIMESTAMPNS = 35
NUMBERS = itertools.count(1)


@dataclasses.dataclass
class Request:
    node: int
    method: str
    target: str
    headers: object
    body: bytes
    arrived: float  # by the kernel, however late it is read
    connection: socket.socket
    fault: str = ""

    def __post_init__(self):
        self.path, _, query = self.target.partition("?")
        self.query = dict(urllib.parse.parse_qsl(query))
        self.form = dict(urllib.parse.parse_qsl(self.body.decode()))
        self.given_up = threading.Event()

    def json(self, *fields):
        """The body, which has none but these fields."""
        assert not self.body or self.headers["Content-Type"].startswith("application/json")
        body = json.loads(self.body or "{}")
        assert set(body) <= set(fields), "unknown fields in %s" % body
        return body

    def is_given_up(self, wait_msec=0):
        poll = select.poll()
        poll.register(self.connection, select.POLLRDHUP)
        return bool(poll.poll(wait_msec))

    def hangs(self):
        """By the kernel's word: the thread that waits for its end may be late."""
        try:
            return not self.given_up.is_set() and not self.is_given_up()
        except ValueError:  # closed meanwhile
            return False

    def wait_until_given_up(self):
        self.is_given_up(None)
        self.given_up.set()


def route(method, pattern):
    """Marks the method that answers, with (status, body) or (status, body, headers)."""
    def mark(function):
        function.route = re.compile("%s %s" % (method, pattern))
        return function
    return mark


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        self.arrived = time.time()
        if type(self.connection) is socket.socket:
            for _, _, stamp in self.connection.recvmsg(1, 64, socket.MSG_PEEK)[1]:
                seconds, nanoseconds = struct.unpack("ll", stamp)
                self.arrived = seconds + nanoseconds / 1e9
        super().handle()

    def do_GET(self):
        cloud, node = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = cloud.receive(Request(node, self.command, self.path, self.headers, body, self.arrived,
                                       self.connection))
        if not answer:
            return
        status, body, headers = (*answer, {})[:3]
        text = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response_only(status)
        for name, value in {"Content-Type": "text/plain" if isinstance(body, str) else "application/json",
                            "Date": self.date_time_string(time.time() + cloud.clock_offset),
                            "Content-Length": len(text), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET


class Counterpart:
    """A kind adds its routes, error(), and owners() unless the attribute `owner` will do."""

    provider = ""
    prefix = ""  # of the API's paths; those of the metadata begin with /meta, those for tokens with /login
    is_conditional = False  # a call names the state that it changes
    detaches_first = False  # the API has no other way to move the address
    timeout = 0.5  # of calls in schedules
    repeats_answers = False  # a slow server need not be asked again while nothing has moved

    def __init__(self, folder, host="127.0.0.1"):
        self.number = next(NUMBERS)
        self.address = "198.18.%d.%d" % (self.number // 200, self.number % 200 + 10)
        self.owner = None
        self.secret = "hush" + secrets.token_hex(12)
        self.file = os.path.join(folder, "credentials-%d" % self.number)
        self.may_write = True
        self.outsider = None  # the node in another subnet, region or zone
        self.occupied = None  # the node that has a public address of its own
        self.clock_offset = 0
        self.tls = None
        self.choose_fault = lambda request: ""
        self.delay = lambda request: None
        self.requests, self.moves, self.violations, self.threads = [], [], [], []
        self.earlier = {}
        self.lock = threading.RLock()
        self.routes = [getattr(self, name) for name in dir(type(self)) if hasattr(getattr(self, name), "route")]
        self.listeners = [socket.create_server((host, 0)) for _ in NODES]
        self.urls = ["http://%s:%d" % listener.getsockname() for listener in self.listeners]
        for node, listener in enumerate(self.listeners):
            listener.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
            threading.Thread(target=self.accept, args=(node, listener), daemon=True).start()
        self.create()

    def __enter__(self):
        return self

    def __exit__(self, *problem):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
        assert not self.violations, self.violations[0]

    def create(self):
        self.write_credentials(self.secret + "\n")

    def write_credentials(self, text):
        with open(self.file + ".new", "w", encoding="utf-8", newline="") as file:
            file.write(text)
        os.chmod(file.name, 0o600)
        os.replace(file.name, self.file)

    def options(self, node):
        return {"provider": self.provider, "address": self.address, "endpoint": self.urls[node] + self.prefix,
                "metadata_endpoint": self.urls[node] + "/meta",
                **({"credentials": self.file} if os.path.exists(self.file) else {})}

    def block(self, node, more):
        """For a configuration."""
        options = "".join("    %s = %s\n" % (name, json.dumps(value).replace("[", "{").replace("]", "}"))
                          for name, value in self.options(node).items())
        return '  elastic_ip {\n%s    user = "nobody"  %s\n  }\n' % (options, more)

    def owners(self):
        """Where the parts of the address lead: nodes, or None."""
        return {self.owner}

    def is_at(self, node):
        with self.lock:
            return self.owners() == {node}

    def forbid_writes(self):
        self.may_write = False

    def banish(self, node):
        self.outsider = node

    def occupy(self, node):
        self.occupied = node

    def is_api(self, request):
        return not request.path.startswith(("/meta/", "/login/"))

    def is_write(self, request):
        return self.is_api(request) and request.method != "GET" and not request.path.endswith("/testIamPermissions")

    def is_trial(self, request):
        """Whether a write only tests a right. The schedules fail if such a call moves the address."""
        return False

    def is_move(self, request):
        return self.is_write(request) and not self.is_trial(request)

    def attaches(self, request):
        """Whether it would bring the address to its sender."""
        return self.is_move(request)

    def writes(self):
        """Without the trials."""
        return [request for request in self.requests if self.is_move(request)]

    def settle(self):
        """Until all that has been asked so far is done."""
        for thread in list(self.threads):
            thread.join()

    def accept(self, node, listener):
        with contextlib.suppress(OSError):
            while True:
                thread = threading.Thread(target=self.converse, args=(node, *listener.accept()), daemon=True)
                thread.start()
                self.threads.append(thread)

    def converse(self, node, connection, peer):
        with contextlib.suppress(OSError):
            with self.tls.wrap_socket(connection, server_side=True) if self.tls else connection as stream:
                Handler(stream, peer, (self, node))

    def admit(self, request):
        """A refusal, or None."""
        if request.headers["Authorization"] != "Bearer " + self.secret:
            return self.error(401)
        return self.error(403) if self.is_write(request) and not self.may_write else None

    def dispatch(self, request):
        refusal = self.is_api(request) and self.admit(request)
        for method in self.routes:
            match = method.route.fullmatch("%s %s" % (request.method, request.path))
            if match:
                return refusal or method(request, *match.groups())
        raise AssertionError("no such route")

    def carry_out(self, request):
        with self.lock:
            if request.is_given_up() and not self.is_move(request):
                return None  # or a server that has fallen behind never catches up
            before = self.owners()
            try:
                answer = json.loads(json.dumps(self.dispatch(request)))
            except Exception:  # strict: whatever the cloud would not understand fails the test
                self.violations.append("%s %s\n%s" % (request.method, request.target, traceback.format_exc()))
                return self.error(500)
            if self.owners() != before:
                self.moves.append((request, time.time(), before))
                if self.is_trial(request):
                    self.violations.append("%s %s has moved the address" % (request.method, request.target))
            self.earlier.setdefault((request.node, request.method, request.target, request.body), answer)
            return answer

    def receive(self, request):
        request.fault = fault = self.choose_fault(request)
        self.requests.append(request)
        if fault in ERRORS:
            return self.error(ERRORS[fault])
        if fault in NONSENSE:
            return 200, NONSENSE[fault]
        if fault == "timeout":
            request.wait_until_given_up()
            return None
        if fault == "stale":  # an old state for a question; for a change, success without any effect
            return self.earlier.get((request.node, request.method, request.target, request.body), (200, {}))
        if fault == "late effect":
            self.delay(request)
        answer = self.carry_out(request)
        if fault == "late answer":
            self.delay(request)
        return None if fault == "lost answer" else answer


ERRORS = {"throttle": 429, "outage": 500, "revoked": 401, "refusal": 403}
NONSENSE = {"html": "<html><body>Welcome</body></html>", "cut": '{"id": [1, ', "empty": ""}
# "half": an operation fails in its middle, where the cloud has any. Elsewhere a move is several calls that may fail.
FAULTS = [*ERRORS, *NONSENSE, "timeout", "stale", "late effect", "late answer", "lost answer", "half"]
