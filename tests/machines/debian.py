"""Whole Debian machines with systemd as PID 1, on one bridge inside this one. Root.

The files of a machine are an overlay over layers that are made once, under /var/cache/failoverd-tests: the bare
system, and what is installed on all machines. They share the kernel and its clock with this machine, so a power
failure loses what was in the memory of their processes, and nothing that was written to a file."""

import contextlib
import fcntl
import hashlib
import os
import platform
import secrets
import shutil
import subprocess
import tempfile
from typing import Iterator, NamedTuple, Sequence

import alerts
from expect import LIMIT, Failure, run, wait_for


class Release(NamedTuple):
    name: str
    postgresql: str


RELEASES = {"12": Release("bookworm", "15"), "13": Release("trixie", "17")}
HOST = platform.freedesktop_os_release()
HOST_RELEASE = RELEASES.get(HOST.get("VERSION_ID", "")) if HOST["ID"] == "debian" else None
RELEASE = RELEASES[os.environ["DEBIAN"]] if "DEBIAN" in os.environ else HOST_RELEASE

CACHE = "/var/cache/failoverd-tests"
BARE = "systemd-sysv,dbus,iproute2,procps,netbase"
CLIENT = "10.0.0.50"
THREE = {"db1": "10.0.0.1", "db2": "10.0.0.2", "witness": "10.0.0.3"}
ENVIRONMENT = ["env", "-i", "HOME=/root", "TERM=" + os.environ.get("TERM", "dumb"), "LANG=C.UTF-8",
               "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive"]
REBOOTED = 133  # how systemd-nspawn ends when the machine wants to be booted again

# Runs apt-get in the files of a machine that is down, by this machine's way to the packages.
APT = r"""
root=$1; shift
touch "$root/etc/resolv.conf"
[ ! -e /etc/resolv.conf ] || mount --bind /etc/resolv.conf "$root/etc/resolv.conf"
mount --bind /etc/apt/apt.conf.d "$root/etc/apt/apt.conf.d"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
trap 'rm -f "$root/usr/sbin/policy-rc.d"' EXIT
chroot "$root" env DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8 sh -euc "$@"
"""


def command(*words: str, check: bool = True, timeout: float = LIMIT) -> str:
    """What the command prints, errors among it. It gets no input, and may print anything."""
    return run(*words, check=check, timeout=timeout, stdin=subprocess.DEVNULL, errors="replace")


# Layers.


@contextlib.contextmanager
def made_once(name: str) -> Iterator[tuple[str, str]]:
    """A folder in the cache, and the one to make it in if it is missing, else an empty name."""
    os.makedirs(CACHE, exist_ok=True)
    path = os.path.join(CACHE, name)
    with open(path + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(path):
            yield path, ""
            return
        part = path + ".part"
        shutil.rmtree(part, ignore_errors=True)
        yield path, part
        os.rename(part, path)


def _mirror() -> str:
    """Where this machine gets Debian's packages."""
    query = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Component: main",
             "Origin: Debian", "Label: Debian"]
    if not command(*query).strip():
        command("apt-get", "update", "-q", timeout=300)
    found = command(*query).split()
    if not found:
        raise Failure("the package sources of this machine do not include Debian")
    return found[0]


def bare_system() -> str:
    """The folder with Debian and nothing more."""
    with made_once("debian-" + RELEASE.name) as (path, part):
        if part:
            os.makedirs(part + "/etc/dpkg/dpkg.cfg.d")
            with open(part + "/etc/dpkg/dpkg.cfg.d/failoverd-tests", "w", encoding="ascii") as file:
                file.write("force-unsafe-io\n")  # no fsync for each file
            command("debootstrap", "--variant=minbase", "--include=" + BARE, RELEASE.name, part, _mirror(),
                    timeout=900)
            os.unlink(part + "/etc/hostname")  # that of this machine
            with open(part + "/etc/machine-id", "w", encoding="ascii"):
                pass  # each gets its own at its first start
    return path


def with_packages(script: str, layers: Sequence[str]) -> list[str]:
    """@layers, under one with what @script, run by a shell in them, has changed. No service is started meanwhile."""
    digest = hashlib.sha256("".join([script, *layers[:-1]]).encode()).hexdigest()[:12]
    with made_once("debian-%s-%s" % (RELEASE.name, digest)) as (path, part):
        if part:
            with tempfile.TemporaryDirectory(dir=CACHE) as folder:
                os.mkdir(part)
                with _overlay(layers, part, folder):
                    command("unshare", "-m", "sh", "-euc", APT, "sh", folder + "/root", script, timeout=900)
    return [path, *layers]


@contextlib.contextmanager
def _overlay(layers: Sequence[str], changes: str, folder: str) -> Iterator[str]:
    """Mounts FOLDER/root; what changes there goes to @changes."""
    root, work = folder + "/root", folder + "/work"
    os.makedirs(root, exist_ok=True)
    os.makedirs(work, exist_ok=True)
    command("mount", "-t", "overlay", "overlay", "-o",
            "lowerdir=%s,upperdir=%s,workdir=%s" % (":".join(layers), changes, work), root)
    try:
        yield root
    finally:
        command("umount", "-l", root)


# Machines.


class ControlGroup:
    """One of its own, without which systemd would take other machines' processes for its own."""

    def __init__(self, name: str) -> None:
        mounts = ["/sys/fs/cgroup"]
        if not os.path.exists("/sys/fs/cgroup/cgroup.procs"):  # one hierarchy for systemd, and others
            mounts = [m for m in ("/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified") if os.path.isdir(m)]
        self.folders = [os.path.join(m, name) for m in mounts]

    def enter(self) -> str:
        """Lines of a shell that moves itself into it."""
        return "".join("mkdir -p {0}\necho $$ >{0}/cgroup.procs\n".format(folder) for folder in self.folders)

    def remove(self) -> None:
        for top in self.folders:
            for folder, _, _ in os.walk(top, topdown=False):
                with contextlib.suppress(OSError):  # it goes with its last process, or at the next attempt
                    os.rmdir(folder)


class Machine:
    """Off, until it is booted."""

    def __init__(self, network: "Network", name: str, address: str, layers: Sequence[str]) -> None:
        self.network = network
        self.name = name
        self.address = address
        self.folder = os.path.join(network.folder, name)
        self.console = self.folder + "/console"
        self.process: subprocess.Popen[bytes] | None = None
        self.group = ControlGroup(network.prefix + name)
        self._files = contextlib.ExitStack()
        os.makedirs(self.folder + "/changes")
        self.root = self._files.enter_context(_overlay(layers, self.folder + "/changes", self.folder))

    def start(self) -> None:
        """Switches it on."""
        self.network.plug(self.name, self.address)
        # It ends with this program, however that ends. Its /tmp is as its release has it, and it can set the
        # sysctls of its network.
        shell = self.group.enter() + ('export SYSTEMD_NSPAWN_TMPFS_TMP=0 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network\n'
                                      'exec setpriv --pdeathsig KILL systemd-nspawn "$@"')
        namespace = self.network.namespace(self.name)
        with open(self.console, "ab") as console:
            self.process = subprocess.Popen(
                ["sh", "-euc", shell, "sh", "-q", "-b", "-D", self.root, "--machine=" + namespace,
                 "--hostname=" + self.name, "--register=no", "--keep-unit",
                 "--network-namespace-path=/run/netns/" + namespace,
                 "--capability=CAP_IPC_LOCK,CAP_SYS_RESOURCE,CAP_NET_ADMIN"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)

    def wait_up(self) -> None:
        def up() -> bool:
            if self.process is None or self.process.poll() is not None:
                raise Failure("%s does not start: %s" % (self.name, self.last_words()))
            if not self._init():
                return False
            state = self.run("systemctl", "is-system-running", check=False).split()
            return bool(state) and state[-1] in ("running", "degraded")

        wait_for(self.name + " to be up", up, poll=0.2)

    def boot(self) -> None:
        self.start()
        self.wait_up()

    def _init(self) -> int:
        """The number of its first process, or 0."""
        if self.process is None:
            return 0
        with contextlib.suppress(OSError):
            with open("/proc/%d/task/%d/children" % (self.process.pid, self.process.pid), encoding="ascii") as file:
                for pid in file.read().split():
                    with open("/proc/%s/status" % pid, encoding="ascii", errors="replace") as status:
                        if any(line.startswith("NSpid:") and line.split()[2:] == ["1"] for line in status):
                            return int(pid)
        return 0

    def inside(self, *words: str) -> list[str]:
        """A command that runs @words as a login on it would."""
        pid = self._init()
        if not pid:
            raise Failure(self.name + " is off")
        return ["nsenter", "-t", str(pid), "-m", "-u", "-i", "-n", "-p", "-r", "-w", *ENVIRONMENT, *words]

    def run(self, *words: str, check: bool = True, timeout: float = LIMIT) -> str:
        return command(*self.inside(*words), check=check, timeout=timeout)

    def read(self, path: str) -> str:
        """The machine may be off."""
        with open(self.root + path, encoding="utf-8") as file:
            return file.read()

    def write(self, path: str, text: str) -> None:
        """A file of root's that all may read. The machine may be off."""
        target = self.root + path
        os.makedirs(os.path.dirname(target), exist_ok=True)
        with open(target, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(target, 0o644)

    def copy(self, path: str, folder: str) -> str:
        """Puts a file of this machine into a folder of the other, which must be on. Returns its name there."""
        shutil.copy(path, "/proc/%d/root%s" % (self._init(), folder))  # Debian 13 has /tmp in memory
        return os.path.join(folder, os.path.basename(path))

    def cut(self) -> None:
        """A power failure: all its processes end at once, and nobody hears from it."""
        self.network.silence(self.name)
        pid = self._init()
        if pid:
            os.kill(pid, 9)
        self._ended()

    def off(self) -> None:
        """Switches it off in good order."""
        self.run("systemctl", "poweroff", check=False)
        self._ended()

    def begin_reboot(self) -> None:
        self.run("systemctl", "reboot", check=False)

    def finish_reboot(self) -> None:
        """Waits until it is down, and switches it on again."""
        if self._ended() != REBOOTED:
            raise Failure("%s did not reboot: %s" % (self.name, self.last_words()))
        self.start()

    def _ended(self) -> int:
        """How it ended. Addresses and connections are gone with it."""
        if self.process is None:
            return 0
        try:
            status = self.process.wait(timeout=2 * LIMIT)  # longer than systemd waits for a unit
        except subprocess.TimeoutExpired:
            raise Failure("%s does not end: %s" % (self.name, self.last_words())) from None
        self.process = None
        self.network.unplug(self.name)
        self.group.remove()
        return status

    def last_words(self) -> str:
        if not os.path.exists(self.console):
            return "nothing on its console"
        with open(self.console, encoding="utf-8", errors="replace") as file:
            return file.read()[-2000:]

    def journal(self, *options: str) -> str:
        """Also when it is off."""
        return command("journalctl", "--no-pager", "-D", self.root + "/var/log/journal", *options, check=False)

    def collect_alerts(self) -> None:
        """Passes those that are new to alerts.py."""
        lines = self.journal("-q", "-p", "crit", "-t", "failoverd", "--cursor-file", self.folder + "/alerts")
        alerts.add(line for line in lines.splitlines() if " failoverd[" in line)

    def wipe(self) -> None:
        """Ends it and removes its disk."""
        self.collect_alerts()
        if self.process is not None:
            with contextlib.suppress(OSError, Failure):
                self.cut()
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.group.remove()
        self._files.close()
        shutil.rmtree(self.folder, ignore_errors=True)


class Network:
    """A bridge, the machines on it, and a place for clients. What is in it ends with the `with` block."""

    def __init__(self, machines: dict[str, str], layers: Sequence[str]) -> None:
        self.prefix = "fm%s-" % secrets.token_hex(3)  # control groups are named machine-wide
        self.layers = layers
        self.addresses = machines
        self.machines: dict[str, Machine] = {}
        self.folder = ""

    def __enter__(self) -> "Network":
        try:
            # A lab's temporary folder is in memory if there is enough. A plain /tmp may be too small for the disks.
            place = tempfile.gettempdir()
            self.folder = tempfile.mkdtemp(prefix="machines-", dir=place if os.path.ismount(place) else CACHE)
            switch = self.namespace("switch")
            command("ip", "netns", "add", switch)
            command("ip", "-n", switch, "link", "add", "br0", "type", "bridge")
            command("ip", "-n", switch, "link", "set", "br0", "up")
            self.plug("client", CLIENT)
            for name, address in self.addresses.items():
                self.machines[name] = Machine(self, name, address, self.layers)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *what: object) -> None:
        self.close()

    def close(self) -> None:
        for machine in self.machines.values():
            machine.wipe()
        for name in [*self.addresses, "client", "switch"]:
            command("ip", "netns", "del", self.namespace(name), check=False)
        shutil.rmtree(self.folder, ignore_errors=True)

    def collect_alerts(self) -> None:
        for machine in self.machines.values():
            machine.collect_alerts()

    def boot(self) -> None:
        """All at once."""
        for machine in self.machines.values():
            machine.start()
        for machine in self.machines.values():
            machine.wait_up()

    def namespace(self, name: str) -> str:
        return self.prefix + name

    def plug(self, name: str, address: str) -> None:
        """A network interface with this address, in a namespace of its own. It is the same one after a reboot."""
        namespace, switch = self.namespace(name), self.namespace("switch")
        hardware = "02:00:" + ":".join("%02x" % int(byte) for byte in address.split("."))
        command("ip", "netns", "add", namespace)
        command("ip", "link", "add", "eth0", "netns", namespace, "address", hardware, "type", "veth",
                "peer", "name", "p" + name, "netns", switch)
        command("ip", "-n", switch, "link", "set", "p" + name, "master", "br0", "up")
        command("ip", "-n", namespace, "addr", "add", address + "/24", "dev", "eth0")
        command("ip", "-n", namespace, "link", "set", "lo", "up")
        command("ip", "-n", namespace, "link", "set", "eth0", "up")

    def silence(self, name: str) -> None:
        """Nothing comes from there any more, and nobody there can see why."""
        command("ip", "-n", self.namespace("switch"), "link", "set", "p" + name, "nomaster", check=False)

    def unplug(self, name: str) -> None:
        command("ip", "-n", self.namespace("switch"), "link", "del", "p" + name, check=False)
        command("ip", "netns", "del", self.namespace(name), check=False)

    def client(self, *words: str) -> list[str]:
        """A command that runs @words on the same network, beside the machines."""
        return ["ip", "netns", "exec", self.namespace("client"), *words]
