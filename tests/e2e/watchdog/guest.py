"""A lab whose db2 is an emulated machine, with Linux 6.1, systemd, the shipped unit and a real watchdog driver. It runs
this machine's programs from a read-only share. A reset ends the emulator."""

import pathlib
import platform
import shlex
import shutil
import socket
import subprocess
import threading

import pytest

from alerts import watched_log
from expect import check, now, run, wait_for
from lab import PORT, SERVICE, VIP, Lab, Node
from serial_shell import TIMEOUT, SerialShell

TOP = pathlib.Path(__file__).resolve().parents[3]
NEEDS = [pytest.mark.needs("busybox-static", "cpio", "qemu-system-x86", "systemd"), pytest.mark.timeout(3 * TIMEOUT),
         pytest.mark.skipif(platform.machine() != "x86_64", reason="the guest runs this machine's programs"),
         pytest.mark.alerts("unverified", "second_master", "early_expiry")]  # the guest hangs past its lease

INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
depmod
modprobe -a virtio_pci virtio_net 9pnet_virtio 9p crc32c_generic nf_tables nft_reject_inet tcp_diag {modules}
ip link set lo up
ip address add {address}/24 dev eth0
ip link set eth0 up
mount -t 9p -o ro,trans=virtio,cache=loose,msize=262144 host /new
mount -t devtmpfs dev /new/dev
for folder in /etc /usr/local /tmp /var {lab}; do
        mkdir -p /new$folder
        mount -t tmpfs -o mode=1777 tmpfs /new$folder
done
mkdir /new/var/tmp
tar -x -f /files.tar -C /new
export SYSTEMD_UNIT_PATH=/etc/units SYSTEMD_GENERATOR_PATH=/etc/none
exec switch_root /new /lib/systemd/systemd --unit=shell.service
"""

UNITS = {
    "sysinit.target": "[Unit]\n",
    "shell.service": "[Service]\nExecStart=/bin/sh -c 'stty -echo -onlcr; echo ready; cat | sh'\n"
                     "StandardInput=tty\nTTYPath=/dev/ttyS0\n",
    "failoverd.service.d/log.conf": "[Service]\nStandardOutput=file:/dev/ttyS1\nDeviceAllow=/dev/ttyS1 w\n",
}


class Guest(SerialShell, Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.reset_at = None
        self.stands_still = False
        self.monitor_path = self.lab.dir + "/monitor"

    def pack_files(self, path):
        """What the guest has instead of this machine's /etc, /usr/local and folder of the lab."""
        root = pathlib.Path(self.lab.dir, "files")
        units = {**UNITS, "failoverd.service": (TOP / "packaging/failoverd.service").read_text()}
        conf = pathlib.Path(self.conf).read_text().replace(self.run_dir, "/run/failoverd") + self.lab.watchdog
        for name, text in [("etc/failoverd/failoverd.conf", conf), *(("etc/units/" + n, t) for n, t in units.items())]:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        for name in "usr/local/sbin/failoverd", "usr/local/bin/failoverctl":
            (root / name).parent.mkdir(parents=True)
            run("strip", "-o", str(root / name), self.build + "/" + name.split("/")[-1])
        run("tar", "-c", "-f", str(path), "-C", str(root), "etc", "usr/local", "-C", "/", self.dir[1:],
            *("etc/" + name for name in ("passwd", "group", "ld.so.cache", "os-release")))

    def make_initrd(self, kernel):
        root = pathlib.Path(self.lab.dir, "initrd")
        shutil.copytree(kernel + "/lib", root / "lib")
        for name in "bin", "proc", "new":
            (root / name).mkdir()
        shutil.copy("/bin/busybox", root / "bin")
        self.pack_files(root / "files.tar")
        (root / "init").write_text(INIT.format(modules=self.lab.modules, address=self.address, lab=self.lab.dir))
        (root / "init").chmod(0o755)
        run("sh", "-c", "find . | cpio --quiet -o -H newc >../initrd.cpio", cwd=root)
        return self.lab.dir + "/initrd.cpio"

    def start(self):
        for words in ("address flush dev eth0", "tuntap add tap0 mode tap", "link add br0 up type bridge",
                      "link set eth0 master br0", "link set tap0 master br0 up"):
            run("ip", "-n", self.namespace, *words.split())
        initrd = self.make_initrd(self.lab.kernel)
        watched_log(self.log_path).close()
        self.qemu = subprocess.Popen(self.inside(
            "qemu-system-x86_64", "-accel", "tcg", "-m", "2048", "-nodefaults", "-display", "none", "-no-reboot",
            "-serial", "stdio", "-serial", "file:" + self.log_path, *self.lab.hardware,
            "-monitor", "unix:%s,server,nowait" % self.monitor_path,
            "-nic", "tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci",
            "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap",
            "-kernel", self.lab.kernel + "/vmlinuz", "-initrd", initrd,
            # With the same addresses each time, the emulator translates a program only once.
            "-append", "console=ttyS1 quiet cryptomgr.notests mitigations=off norandmaps"),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, start_new_session=True)
        self.raise_priority(-5)  # if it stalls for the timeout, the reset is correct but fails the test
        threading.Thread(target=self.note_reset, daemon=True).start()
        self.read_until("ready")
        self.shell("systemctl start failoverd")

    def note_reset(self):
        self.qemu.wait()
        self.reset_at = now()

    def ctl(self, *words, check=True, timeout=None):
        if self.reset_at or self.stands_still:
            return "the guest does not run"
        return self.shell(shlex.join(["failoverctl", *words]), check)

    def sql(self, statement, check=True):
        return self.shell(shlex.join(["setpriv", "--reuid", "postgres", self.lab.bin + "/psql", "-XAtq", "-h",
                                      self.socket_dir, "-p", str(PORT), "-c", statement]), check)

    def has_address(self):
        return VIP in self.shell("ip -4 address show dev eth0")

    def panic(self):
        """The kernel hangs for good. Only the guest's shell gets these words."""
        self.stands_still = True
        self.send("echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger")
        wait_for("the panic", lambda: "Kernel panic" in self.log(), TIMEOUT, 0.1)

    def tell_hypervisor(self, command):
        with socket.socket(socket.AF_UNIX) as monitor, monitor.makefile("rb") as answers:
            monitor.settimeout(TIMEOUT)
            monitor.connect(self.monitor_path)
            monitor.sendall(command.encode() + b"\ninfo status\n")
            return next(line for line in answers if b"VM status" in line)

    def pause(self):
        """Its clocks stop too."""
        self.stands_still = True
        check(b"paused" in self.tell_hypervisor("stop"), "the guest is not paused")

    def resume(self):
        check(b"running" in self.tell_hypervisor("cont"), "the guest is still paused")
        self.stands_still = False

    def is_armed(self):
        """By the kernel's word."""
        return "active" in self.shell("cat /sys/class/watchdog/*/state").split()


class Emulation:
    """Mixed into a lab, it makes the node that `emulated` names a Guest."""

    emulated, kernel, modules, hardware, watchdog = None, None, "", [], ""

    def make_node(self, name, *arguments):
        return (Guest if name == self.emulated else Node)(self, name, *arguments)


class GuestLab(Emulation, Lab):
    """With PostgreSQL. On a busy machine, the guest takes several seconds to start failoverd."""

    emulated = "db2"
    ttl, timeout, demote_soft = 26, 14, 14

    def __init__(self, build, kernel, modules="", hardware=(), device=None):
        super().__init__(build=build, profile="cloud", extra="  ttl = %ds demote_soft = %ds\n  suspend_timeout = 60s\n"
                         % (self.ttl, self.demote_soft))
        self.kernel, self.modules, self.hardware = kernel, modules, hardware
        if device:
            self.watchdog = 'watchdog { mode = required device = "%s" timeout = %ds lateness = 500ms }\n' % (
                device, self.timeout)

    def database(self, node):
        """A login takes seconds under emulation, so with the defaults the server or its agent would seem to hang."""
        patient = "{ health_interval = 2s health_timeout = 20s"
        return super().database(node).replace("{", patient if self.emulated else "{", 1)

    def allow_clients(self):
        """The guest's files are out of our reach, so each server edits its own."""
        for node in self.databases():
            node.sql("COPY (SELECT) TO PROGRAM $$cat >/dev/null; sed -i -e '1i host all app 10.77.0.0/24 trust' "
                     "-e '1i local all app trust' pg_hba.conf$$; SELECT pg_reload_conf()")

    def wait_master(self):
        """Returns the master, once it serves clients and could be replaced."""
        def whole():
            check(not self.emulated or self.db2.reset_at is None, "the guest was reset")
            for service in (self.witness.ctl_json("status") or {}).get("services", []):
                can_move = service["can_failover"]["possible"] or service["mode"] == "manual"
                if can_move and any(n.get("state") == "master" for n in service["nodes"]):
                    return self.nodes.get(service["holder"])
            return None

        return wait_for("a master and its standby", whole, TIMEOUT, 0.5)

    def make_master(self, node):
        def is_there():
            if self.wait_master() is not node:
                self.db1.ctl("switchover", SERVICE, "--to", node.name, check=False, timeout=TIMEOUT)
            return self.wait_master() is node

        wait_for("%s to be master" % node.name, is_there, TIMEOUT, 0.5)


class AddressGuestLab(GuestLab):
    """Its service has only an address."""

    def database(self, node):
        return ""

    def make_pair(self):
        pass


class HangingGuestLab(GuestLab):
    """With a longer timeout, systemd would replace an executor that hangs before the reset."""

    ttl, timeout, demote_soft = 14, 7, 7
