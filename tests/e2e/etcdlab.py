"""A real etcd, and the labs of lab.py and marialab.py with it in the place of their witness."""

import base64
import json
import os
import shutil
import signal
import subprocess

import lab
import marialab
from expect import kill_pids, run, wait_for

# The folder of etcd, and of etcdutl if that release has it.
PROGRAMS = os.environ.get("ETCD_BIN", "/usr/bin")


class Etcd:
    """Its members run in one namespace, each with ports of its own."""

    def __init__(self, folder, namespace=None, address="127.0.0.1", size=3, port=2379):
        self.dir, self.address, self.port = folder, address, port
        self.inside = ["ip", "netns", "exec", namespace] if namespace else []
        self.members = range(size)
        self.scheme = "http"
        self.options = []
        self.client_options = []
        self.processes = {}
        os.makedirs(folder)

    def endpoint(self, member):
        return "%s://%s:%d" % (self.scheme, self.address, self.port + 10 * member)

    def _peer_url(self, member):
        return "http://127.0.0.1:%d" % (self.port + 1 + 10 * member)

    def block(self, *options):
        """The block for failoverd's configuration."""
        endpoints = ", ".join('"%s"' % self.endpoint(m) for m in self.members)
        return "etcd {\n%s}\n" % "".join("  %s\n" % line for line in ("endpoints = { %s }" % endpoints, *options))

    def _identity(self, member):
        peers = [self._peer_url(m) for m in self.members]
        return ["--name", "e%d" % member, "--data-dir", "%s/e%d" % (self.dir, member),
                "--initial-advertise-peer-urls", peers[member], "--initial-cluster-token", self.dir,
                "--initial-cluster", ",".join("e%d=%s" % pair for pair in enumerate(peers))]

    def launch(self, member):
        with open("%s/e%d.log" % (self.dir, member), "ab") as log:
            self.processes[member] = subprocess.Popen(
                [*self.inside, PROGRAMS + "/etcd", *self._identity(member),
                 "--listen-peer-urls", self._peer_url(member),
                 "--listen-client-urls", self.endpoint(member), "--advertise-client-urls", self.endpoint(member),
                 *self.options], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def start(self):
        """Starts the members that do not run, and waits for a leader."""
        for member in self.members:
            if member not in self.processes:
                self.launch(member)
        wait_for("etcd to have a leader", lambda: self.leader() is not None, poll=0.1)

    def kill(self, *members):
        """All of them, if none is named."""
        for member in members or list(self.processes):
            process = self.processes.pop(member)
            process.kill()
            process.wait()

    def signal(self, number):
        kill_pids([p.pid for p in self.processes.values()], number)

    def freeze(self):
        """SIGCONT ends it."""
        self.signal(signal.SIGSTOP)
        for process in self.processes.values():
            os.waitid(os.P_PID, process.pid, os.WSTOPPED)

    def ctl(self, *words, member=None, **options):
        endpoints = ",".join(self.endpoint(m) for m in (self.processes if member is None else [member]))
        return run(*self.inside, "env", "ETCDCTL_API=3", "etcdctl", "--endpoints", endpoints, *self.client_options,
                   *words, **options)

    def status(self, member):
        try:
            return json.loads(self.ctl("endpoint", "status", "-w", "json", member=member, check=False))[0]["Status"]
        except (ValueError, TypeError):
            return None

    def leader(self):
        for member in self.processes:
            status = self.status(member)
            if status and status.get("leader") == status["header"]["member_id"]:
                return member
        return None

    def revision(self):
        return self.status(self.leader())["header"]["revision"]

    def keys(self, prefix=""):
        answer = json.loads(self.ctl("get", "--prefix", prefix, "-w", "json"))
        return {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv.get("value", ""))
                for kv in answer.get("kvs", [])}

    def save(self):
        path = self.dir + "/snapshot.db"
        self.ctl("snapshot", "save", path, member=self.leader())
        return path

    def erase(self):
        self.kill()
        for member in self.members:
            shutil.rmtree("%s/e%d" % (self.dir, member))

    def restore(self, snapshot):
        self.erase()
        self.load(snapshot)

    def load(self, snapshot):
        """Starts members that have no data yet from @snapshot."""
        tool = PROGRAMS + "/etcdutl" if os.path.exists(PROGRAMS + "/etcdutl") else "etcdctl"
        for member in self.members:
            run("env", "ETCDCTL_API=3", tool, "snapshot", "restore", snapshot, *self._identity(member))
        self.start()


class Bystander:
    """Stands in for the witness where a test only asks it: it asks a member that is in step with etcd."""

    def __init__(self, cluster):
        self.lab = cluster

    def __getattr__(self, name):
        def in_step():
            return next((n for n in self.lab.nodes.values() if etcd_of(n).get("state") == "ready"), None)

        return getattr(wait_for("a member in step with etcd", in_step, poll=0.1), name)


def etcd_of(node):
    return (node.ctl_json("status") or {}).get("etcd", {})


class WithEtcd:
    """etcd has a machine of its own. With @keeps_witness, the cluster begins with its built-in store."""

    def __init__(self, *arguments, keeps_witness=False, etcd_options=(), **options):
        super().__init__(*arguments, **options)
        self.etcd = Etcd(self.dir + "/etcd", self.prefix + "etcd", "10.77.0.20")
        self.etcd_options = etcd_options
        self.users_of_etcd = set() if keeps_witness else {self.db1, self.db2}
        if not keeps_witness:
            del self.nodes["witness"]
            self.witness = Bystander(self)

    def __enter__(self):
        super().__enter__()
        self.plug_in(self.prefix + "etcd", "etcd", self.etcd.address)
        return self

    def configuration(self, node):
        return super().configuration(node) + (self.etcd.block(*self.etcd_options) if node in self.users_of_etcd else "")

    def start(self):
        self.etcd.start()
        super().start()

    def outlast_lease(self, node=None, terms=1):
        return super().outlast_lease(node or self.witness, terms)

    def wait_writable(self):
        for node in self.users_of_etcd:
            wait_for("%s to write to etcd" % node.name, lambda: etcd_of(node).get("writable"), poll=0.1)

    def restore(self):
        self.etcd.signal(signal.SIGCONT)
        self.etcd.start()
        super().restore()

    def close(self):
        self.etcd.kill()
        run("ip", "netns", "del", self.prefix + "etcd", check=False)
        super().close()


class PostgresLab(WithEtcd, lab.Lab):
    pass


class MariaLab(WithEtcd, marialab.Lab):
    pass


LABS = {"postgres": PostgresLab, "mariadb": MariaLab}
