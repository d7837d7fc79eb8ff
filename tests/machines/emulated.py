"""Moves a machine from its container into an emulator, where it runs Debian's own kernel from a disk of its own."""

import re
import shlex
import subprocess
import time

from expect import run
from machines.debian import ENVIRONMENT
from serial_shell import TIMEOUT, SerialShell

KERNEL = ["linux-image-cloud-amd64", "initramfs-tools", "udev", "zstd"]  # what its image needs

SHELL = """[Service]
ExecStartPre=/bin/sh -c 'ip address add %s/24 dev eth0; ip link set eth0 up'
ExecStart=/bin/sh -c 'stty -echo -onlcr; echo ready; cat | sh'
StandardInput=tty
TTYPath=/dev/ttyS0
[Install]
WantedBy=multi-user.target
"""


class Emulated(SerialShell):
    """Takes the place of @machine in its network."""

    def __init__(self, machine):
        self.container, self.name, self.address, self.root = machine, machine.name, machine.address, machine.root
        self.disk = machine.folder + "/disk"
        machine.write("/etc/hostname", self.name + "\n")
        machine.write("/etc/systemd/system/shell.service", SHELL % self.address)
        machine.run("systemctl", "enable", "shell")
        machine.off()
        run("mke2fs", "-q", "-t", "ext4", "-d", self.root, self.disk, "6G", timeout=TIMEOUT)
        machine.network.machines[self.name] = self
        machine.network.plug(self.name, self.address)
        self.namespace = machine.network.namespace(self.name)
        for words in ("address flush dev eth0", "tuntap add tap0 mode tap", "link add br0 up type bridge",
                      "link set eth0 master br0", "link set tap0 master br0 up"):
            run("ip", "-n", self.namespace, *words.split())

    def label_files(self):
        """For SELinux. The machine itself would take a quarter of an hour."""
        labels = run("chroot", self.root, "sh", "-c", "find / -print0 | xargs -0 matchpathcon", timeout=TIMEOUT)
        commands = ['ea_set "%s" security.selinux %s\n' % found for found in re.findall(r"(/.*)\t(\w+:.*)", labels)]
        run("debugfs", "-w", "-f", "-", self.disk, input="".join(commands) + "rm /.autorelabel\n", timeout=TIMEOUT)

    def boot(self, options):
        """With these options for the kernel."""
        self.qemu = subprocess.Popen(
            ["ip", "netns", "exec", self.namespace, "nice", "-n", "-10",  # or the guest's agent would seem to hang
             "qemu-system-x86_64", "-accel", "tcg", "-m", "3072", "-nodefaults",
             "-display", "none", "-no-reboot", "-serial", "stdio", "-serial", "file:" + self.container.console,
             "-nic", "tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci",
             "-drive", "file=%s,format=raw,if=virtio,cache=unsafe" % self.disk,
             "-kernel", self.root + "/vmlinuz", "-initrd", self.root + "/initrd.img",
             "-append", "root=/dev/vda rw console=ttyS1 net.ifnames=0 cryptomgr.notests mitigations=off norandmaps "
                        "tsc=reliable " + options],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, start_new_session=True)
        self.raise_priority(-10)
        self.read_until("ready")
        self.run("date", "-s", "@%.3f" % time.time())  # its hardware clock has whole seconds, and failoverd would warn

    def run(self, *words, check=True, timeout=None):
        return self.shell(shlex.join([*ENVIRONMENT, *words]), check)

    def journal(self, *options):
        if not self.qemu or self.qemu.poll() is not None:
            return self.container.last_words()
        return self.run("journalctl", "--no-pager", *options, check=False)

    def wipe(self):
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()
        self.container.wipe()
