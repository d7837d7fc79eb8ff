"""Three daemons on the loopback interface of a sandbox, for tests of failoverctl as a client of the store."""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import tempfile

from alerts import watched_log
from expect import LIMIT, run, wait_for

MEMBERS = 3
API, RAFT = 4001, 7001


def send_signal(pid, number):
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


def is_alive(pid):
    try:
        state = pathlib.Path("/proc/%d/stat" % pid).read_text().rpartition(")")[2].split()[0]
    except OSError:
        return False
    return state not in "ZX"


def children(pid):
    with contextlib.suppress(OSError):
        return [int(p) for p in pathlib.Path("/proc/%d/task/%d/children" % (pid, pid)).read_text().split()]
    return []


class Member:
    """One failoverd of the three; they share a network namespace and differ by their ports."""

    def __init__(self, cluster, i):
        self.cluster = cluster
        self.i = i
        self.port = API + i
        self.dir = os.path.join(cluster.dir, "m%d" % i)
        os.mkdir(self.dir)
        os.chmod(self.dir, 0o755)
        self.conf = os.path.join(self.dir, "failoverd.conf")
        self.log = os.path.join(self.dir, "log")
        members = "".join('  member "m%d" { address = "10.89.0.%d"  api_port = %d  '
                          'raft_port = %d }\n' % (n, n + 1, API + n, RAFT + n) for n in range(MEMBERS))
        for name in ("lib", "run"):
            os.mkdir(os.path.join(self.dir, name))
        pathlib.Path(self.conf).write_text(
            'node "m%d" { data_dir = "%s/lib"  run_dir = "%s/run"  user = "nobody" }\n'
            'cluster "ctl" {\n  profile = %s\n  trusted_network = true\n%s}\n' %
            (i, self.dir, self.dir, cluster.profile, members))
        self.process = None

    def start(self):
        with watched_log(self.log) as log:
            self.process = subprocess.Popen([self.cluster.failoverd, "-c", self.conf], stdout=log,
                                            stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)

    def engine(self):
        return (children(self.process.pid) or [0])[0]

    def pids(self):
        return [p for p in [self.process.pid, self.engine()] if p]

    def kill(self):
        """The executor and its engine at once, as if the machine had died."""
        for pid in self.pids():
            send_signal(pid, signal.SIGSTOP)
        for pid in self.pids():
            send_signal(pid, signal.SIGKILL)
        self.process.wait()

    def stop(self):
        for pid in self.pids():
            send_signal(pid, signal.SIGSTOP)

    def go_on(self):
        for pid in self.pids():
            send_signal(pid, signal.SIGCONT)

    def ask(self, path, method="GET", timeout=LIMIT):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout)
        try:
            connection.request(method, path)
            answer = connection.getresponse()
            text = answer.read()
            return answer.status, json.loads(text) if text[:1] == b"{" else None
        finally:
            connection.close()

    def is_current(self):
        with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
            return self.ask("/v2/keys/?quorum=true")[0] == 200
        return False


class Cluster:
    def __init__(self, build, profile):
        self.profile = profile
        self.failoverd = os.path.abspath(os.path.join(build, "failoverd"))
        self.failoverctl = os.path.abspath(os.path.join(build, "failoverctl"))
        self.dir = tempfile.mkdtemp()
        os.chmod(self.dir, 0o755)
        self.members = [Member(self, i) for i in range(MEMBERS)]
        self.running = []

    def start(self):
        for m in self.members:
            if not m.process or m.process.poll() is not None:
                m.start()
        for m in self.members:
            wait_for("member m%d" % m.i, m.is_current)

    def command(self, *words, endpoint=None):
        where = ["--endpoint", endpoint] if endpoint else ["-c", self.members[0].conf]
        return [self.failoverctl, *where, *words]

    def ctl(self, *words, endpoint=None, text=None, binary=False, timeout=LIMIT):
        """Exit status, standard output and standard error."""
        data = text if text is None or binary else text.encode()
        source = {"input": data} if data is not None else {"stdin": subprocess.DEVNULL}
        done = subprocess.run(self.command(*words, endpoint=endpoint), capture_output=True,
                              timeout=timeout, **source)
        return (done.returncode, done.stdout if binary else done.stdout.decode(),
                done.stderr.decode(errors="replace"))

    def json(self, *words, **options):
        status, out, _ = self.ctl("-o", "json", *words, **options)
        return status, json.loads(out)

    def spawn(self, *words, endpoint=None, **options):
        options.setdefault("stdin", subprocess.DEVNULL)
        p = subprocess.Popen(self.command(*words, endpoint=endpoint), stdout=subprocess.PIPE,
                             stderr=subprocess.PIPE, text=True, **options)
        self.running.append(p)
        return p

    def file(self, name):
        return os.path.join(self.dir, name)

    def lines(self, name):
        with contextlib.suppress(OSError):
            return pathlib.Path(self.file(name)).read_text().split("\n")[:-1]
        return []

    def tickets(self, name, kind="_locks"):
        status, body = self.members[0].ask("/v2/keys/%s/%s?quorum=true" % (kind, name))
        return body["node"].get("nodes", []) if status == 200 else []

    def watchers(self):
        return sum(m.ask("/v2/stats/store")[1]["watchers"] for m in self.members)

    def restore(self):
        self.clean()
        self.start()
        first = self.members[0]
        for name in ["/_locks", "/_elections", *(n["key"] for n in first.ask("/v2/keys/")[1]["node"].get("nodes", []))]:
            wait_for("the removal of " + name,
                     lambda n=name: first.ask("/v2/keys%s?recursive=true" % n, "DELETE")[0] in (200, 404))
        wait_for("the watchers to go", lambda: self.watchers() == 0)

    def keep_logs(self, _test):
        for m in self.members:
            print("--- m%d\n%s" % (m.i, pathlib.Path(m.log).read_text(errors="replace")[-3000:]))

    def clean(self):
        """Ends what a test has left running."""
        for p in self.running:
            if p.poll() is None:
                send_signal(p.pid, signal.SIGCONT)
                p.kill()
            p.wait()
            for stream in (p.stdout, p.stderr, p.stdin):
                if stream:
                    stream.close()
        self.running = []

    def close(self):
        self.clean()
        for m in self.members:
            if m.process and m.process.poll() is None:
                m.kill()


@contextlib.contextmanager
def cluster(build, profile):
    for i in range(MEMBERS):
        run("ip", "addr", "add", "10.89.0.%d/32" % (i + 1), "dev", "lo")
    with contextlib.closing(Cluster(build, profile)) as c:
        c.start()
        yield c
