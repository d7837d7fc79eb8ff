"""One failoverd on the loopback interface of a sandbox, and HTTP clients for it."""

import contextlib
import http.client
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import urllib.parse

from alerts import watched_log
from expect import LIMIT, Failure, check, equal, run, wait_for
from storelab import FORM, faults_in

HOST, PORT = "127.0.0.1", 4001
NODE, STRANGER, MASTER_VIP = "10.88.0.1", "10.88.0.2", "10.88.0.100"


class Daemon:
    """One failoverd with its files."""

    def __init__(self, build, configuration, descriptors_max=None):
        self.descriptors_max = descriptors_max
        self.build = os.path.abspath(build)
        self.dir = tempfile.mkdtemp()
        os.chmod(self.dir, 0o755)
        self.conf = os.path.join(self.dir, "failoverd.conf")
        self.log_path = os.path.join(self.dir, "log")
        for name in ("lib", "run"):
            os.mkdir(os.path.join(self.dir, name))
        pathlib.Path(self.conf).write_text(configuration.replace("DIR", self.dir))
        self.process = None

    def start(self, *wrapper):
        command = [*wrapper, os.path.join(self.build, "failoverd"), "-c", self.conf]
        if self.descriptors_max:
            command = ["prlimit", "--nofile=%d" % self.descriptors_max, *command]
        with watched_log(self.log_path) as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            start_new_session=True)
        wait_for("the API", self.answers)

    def answers(self):
        with contextlib.suppress(OSError):
            return ask("GET", "/version")[0] == 200
        if self.process.poll() is not None:
            raise Failure("the daemon has ended: " + self.log())
        return False

    def engine(self):
        """The engine's process id."""
        pid = self.process.pid
        children = pathlib.Path("/proc/%d/task/%d/children" % (pid, pid)).read_text().split()
        check(len(children) == 1, "the executor has one child")
        return int(children[0])

    def descriptors(self):
        return len(os.listdir("/proc/%d/fd" % self.engine()))

    def log(self):
        return pathlib.Path(self.log_path).read_text(errors="replace")

    def ctl(self, *words):
        """Exit status, standard output and standard error of failoverctl."""
        done = subprocess.run([os.path.join(self.build, "failoverctl"), "-c", self.conf, *words],
                              capture_output=True, text=True, timeout=120, stdin=subprocess.DEVNULL)
        return done.returncode, done.stdout, done.stderr

    def ctl_json(self, *words):
        status, out, _ = self.ctl("-o", "json", *words)
        return status, json.loads(out)

    def stop(self):
        if self.process and self.process.poll() is None:
            self.process.terminate()
            self.process.wait(timeout=LIMIT)

    def restore(self):
        for node in key("GET", "/")[2]["node"].get("nodes", []):
            key("DELETE", urllib.parse.quote(node["key"]), query="?recursive=true")

    def keep_logs(self, _test):
        print(self.log()[-4000:])


@contextlib.contextmanager
def running(build, configuration, descriptors_max=None):
    """Yields a Daemon that answers. Its log must show no crash in the end."""
    for address in (NODE, STRANGER):
        run("ip", "addr", "add", address + "/32", "dev", "lo")
    daemon = Daemon(build, configuration, descriptors_max)
    try:
        daemon.start()
        yield daemon
    finally:
        daemon.stop()
    equal(faults_in(daemon.log()), [], "faults in the log")


def wait_for_master():
    wait_for("a master", lambda: ask("GET", "/primary")[0] == 200)


MEMBER = """node "a" { data_dir = "DIR/lib"  run_dir = "DIR/run"  user = "nobody" }
cluster "t" { trusted_network = true  member "a" { address = "%s" } }
service "x" { ttl = 10s  vip { address = "%s"  interface = "lo" } }
""" % (NODE, MASTER_VIP)


def ask(method, path, body=None, headers=None, source=None, host=HOST, timeout=LIMIT):
    """Status, headers and body (as JSON if it is) of one request on a connection of its own."""
    connection = http.client.HTTPConnection(host, PORT, timeout=timeout,
                                            source_address=(source, 0) if source else None)
    try:
        connection.request(method, path, body=body, headers=headers or {})
        answer = connection.getresponse()
        text = answer.read()
        with contextlib.suppress(ValueError):
            return answer.status, answer.headers, json.loads(text)
        return answer.status, answer.headers, text
    finally:
        connection.close()


def key(method, path, form=None, query="", **options):
    body = urllib.parse.urlencode(form) if form is not None else None
    return ask(method, "/v2/keys" + path + query, body, FORM if form is not None else None, **options)


def raw(data, half_close=False):
    """All that the server answers to @data until it closes the connection."""
    with socket.create_connection((HOST, PORT), timeout=LIMIT) as s:
        answer = b""
        with contextlib.suppress(ConnectionError):
            s.sendall(data)
            if half_close:
                s.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionError):
            while part := s.recv(65536):
                answer += part
        return answer


class Watch:
    """A waiting request; the head of the answer has come when it exists."""

    def __init__(self, path):
        self.socket = socket.create_connection((HOST, PORT), timeout=LIMIT)
        self.socket.sendall(b"GET /v2/keys%s HTTP/1.1\r\nHost: x\r\n\r\n" % path.encode())
        self.file = self.socket.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        self.headers = {}
        for line in iter(self.file.readline, b"\r\n"):
            name, _, value = line.decode().partition(":")
            self.headers[name.lower()] = value.strip()

    def read(self):
        if "chunked" not in self.headers.get("transfer-encoding", ""):
            return json.loads(self.file.read(int(self.headers["content-length"])))
        body = b""
        while True:
            n = int(self.file.readline(), 16)
            chunk = self.file.read(n + 2)[:-2]
            if n == 0:
                return json.loads(body)
            body += chunk

    def close(self):
        self.file.close()
        self.socket.close()
