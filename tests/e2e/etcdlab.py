"""The cluster of lab.py with a real etcd in place of the witness. ETCD_BIN names the folder of another release."""

import os
import shutil
import signal
import subprocess

from expect import kill_pids, run, wait_for

ADDRESS = "10.77.0.50"  # of the clients' machine


def program(name: str) -> str:
    return os.path.join(os.environ.get("ETCD_BIN", "/usr/bin"), name)


class Etcd:
    """A cluster of etcd in one namespace."""

    def __init__(self, namespace: str, folder: str, size: int = 1, address: str = ADDRESS, port: int = 23790) -> None:
        self.inside = ["ip", "netns", "exec", namespace]
        self.dir = folder
        self.names = ["e%d" % i for i in range(size)]
        self.ports = {name: port + 2 * i for i, name in enumerate(self.names)}
        self.address = address
        self.scheme = "http"
        self.options: list[str] = []
        self.ctl_options: list[str] = []
        self.processes: dict[str, subprocess.Popen] = {}
        os.makedirs(folder)

    def url(self, name: str) -> str:
        return "%s://%s:%d" % (self.scheme, self.address, self.ports[name])

    def block(self, extra: str = "") -> str:
        return "etcd {\n  endpoints = { %s }\n%s}\n" % (", ".join('"%s"' % self.url(n) for n in self.names), extra)

    def identity(self, name: str) -> list[str]:
        peers = {n: "http://127.0.0.1:%d" % (port + 1) for n, port in self.ports.items()}
        return ["--name", name, "--data-dir", os.path.join(self.dir, name),
                "--initial-advertise-peer-urls", peers[name],
                "--initial-cluster", ",".join("%s=%s" % pair for pair in peers.items())]

    def start(self) -> None:
        """Starts the members that are down."""
        for name in set(self.names) - set(self.processes):
            with open(os.path.join(self.dir, name + ".log"), "ab") as log:
                self.processes[name] = subprocess.Popen(
                    [*self.inside, program("etcd"), *self.identity(name), "--listen-client-urls", self.url(name),
                     "--advertise-client-urls", self.url(name),
                     "--listen-peer-urls", "http://127.0.0.1:%d" % (self.ports[name] + 1), *self.options],
                    stdout=log, stderr=log, stdin=subprocess.DEVNULL, start_new_session=True)
        wait_for("etcd to answer", lambda: '"header"' in self.ctl("get", "probe", "-w", "json", check=False), poll=0.2)

    def kill(self, *names: str) -> None:
        for name in names or list(self.processes):
            process = self.processes.pop(name)
            process.kill()
            process.wait()

    def signal(self, number: int) -> None:
        kill_pids([process.pid for process in self.processes.values()], number)

    def ctl(self, *words: str, check: bool = True, names: tuple[str, ...] = (), **options) -> str:
        endpoints = ",".join(self.url(name) for name in names or self.processes)
        return run(*self.inside, "env", "ETCDCTL_API=3", program("etcdctl"), "--endpoints", endpoints,
                   *self.ctl_options, *words, check=check, **options)

    def leader(self) -> str:
        def find() -> list[str]:
            return [name for name in self.processes
                    if self.ctl("endpoint", "status", "-w", "fields", check=False, names=(name,)).count(
                        self.member_id(name)) > 1]

        return wait_for("etcd's leader", find, poll=0.2)[0]

    def member_id(self, name: str) -> str:
        fields = self.ctl("endpoint", "status", "-w", "fields", names=(name,))
        return next(line.split()[-1] for line in fields.split("\n") if line.startswith('"MemberID"'))

    def record(self) -> str:
        return self.ctl("get", "--prefix", "/failoverd/", "--print-value-only")

    def save(self) -> str:
        path = os.path.join(self.dir, "snapshot")
        self.ctl("snapshot", "save", path, names=(self.names[0],))
        return path

    def restore(self, snapshot: str) -> None:
        tool = program("etcdutl") if os.path.exists(program("etcdutl")) else program("etcdctl")
        self.kill()
        for name in self.names:
            shutil.rmtree(os.path.join(self.dir, name))
            run("env", "ETCDCTL_API=3", tool, "snapshot", "restore", snapshot, *self.identity(name))
        self.start()


class Witness:
    """What tests do to a witness is done to etcd, and what they ask it is asked of a member."""

    def __init__(self, lab) -> None:
        self.lab = lab

    def member(self):
        def with_quorum():
            return next((node for node in self.lab.nodes.values()
                         if (node.ctl_json("status") or {}).get("raft", {}).get("leader")), None)

        return wait_for("a member with a quorum", with_quorum, poll=0.1)

    def __getattr__(self, name: str):
        return getattr(self.member(), name)

    def isolate(self) -> None:
        self.lab.etcd.signal(signal.SIGSTOP)

    def heal(self) -> None:
        self.lab.etcd.signal(signal.SIGCONT)


def with_etcd(lab_class, size: int = 1):
    """A subclass of @lab_class with two members, and an etcd of @size members."""

    class EtcdLab(lab_class):
        def __init__(self, *arguments, **options) -> None:
            super().__init__(*arguments, **options)
            self.spare = self.nodes.pop("witness")
            self.witness = Witness(self)
            self.etcd = Etcd(self.client, os.path.join(self.dir, "etcd"), size)
            self.etcd_options = ""

        def configuration(self, node) -> str:
            return super().configuration(node) + self.etcd.block(self.etcd_options)

        def start(self) -> None:
            self.etcd.start()
            super().start()

        def wait_whole(self, limit: int = 90):
            """And each member could go on without the other one."""
            super().wait_whole(limit)
            for node in self.databases():
                wait_for("etcd's vote to be free on " + node.name, lambda: has_free_vote(node), limit, 0.1)
            return super().wait_whole(limit)

        def restore(self) -> None:
            self.witness.heal()
            self.etcd.start()
            super().restore()

        def close(self) -> None:
            self.etcd.kill()
            super().close()

    return EtcdLab


def has_free_vote(node) -> bool:
    etcd = (node.ctl_json("status") or {}).get("etcd", {})
    return etcd.get("state") == "free" and list(etcd["ready"].values()) == [True, True]
