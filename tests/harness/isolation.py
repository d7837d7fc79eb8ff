"""Keeps tests away from the machine and from each other. As root, every process that runs tests starts in namespaces
of its own (init.py). Within those, each lab gets a sandbox."""

import contextlib
import ctypes
import fcntl
import os
import shlex
import shutil
import socket
import struct
import sys
import tempfile

import pytest

import environment
from expect import kill_pids, live_processes, run, wait_for
from harness import init
from seeds import SEEDS

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
TMPFS_MEMORY_MIN_KIB = 8 << 20

ISOLATED_PYTHON = [sys.executable, init.__file__, sys.executable]
libc = ctypes.CDLL(None, use_errno=True)


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config):
    """Without workers, pytest runs the tests itself, so it starts over in isolation."""
    if os.geteuid() == 0 and not init.is_isolated() and not config.option.numprocesses:
        config.pluginmanager.getplugin("capturemanager").stop_global_capturing()
        os.execv(sys.executable, [*ISOLATED_PYTHON, "-m", "pytest", *config.invocation_params.args])


def pytest_xdist_setupnodes(specs):
    if os.geteuid() == 0:
        for spec in specs:
            spec.python = shlex.join(ISOLATED_PYTHON)


def call_libc(function, *arguments):
    if function(*arguments) < 0:
        raise OSError(ctypes.get_errno(), "%s: %s" % (function.__name__, os.strerror(ctypes.get_errno())))


@contextlib.contextmanager
def private_network():
    """This thread, and what it starts, sees a network that has only a loopback interface."""
    with open("/proc/thread-self/ns/net", "rb") as outside:
        call_libc(libc.unshare, CLONE_NEWNET)
        try:
            with socket.socket() as control:
                fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
            yield
        finally:
            call_libc(libc.setns, outside.fileno(), CLONE_NEWNET)


@contextlib.contextmanager
def tmpfs(folder):
    os.makedirs(folder, exist_ok=True)
    run("mount", "-t", "tmpfs", "-o", "mode=1777", "tmpfs", folder)
    try:
        yield
    finally:
        run("umount", "--lazy", folder)


def has_spare_memory():
    with open("/proc/meminfo", encoding="ascii") as file:
        return any(line.startswith("MemAvailable:") and int(line.split()[1]) >= TMPFS_MEMORY_MIN_KIB for line in file)


@contextlib.contextmanager
def temporary_folder(on_disk):
    """Becomes TMPDIR. Hundreds of databases are created and removed, which takes many times longer on a disk."""
    folder = tempfile.mkdtemp(prefix="lab")  # short: paths of Unix sockets are limited
    os.chmod(folder, 0o1777)
    try:
        with tmpfs(folder) if not on_disk and has_spare_memory() else contextlib.nullcontext(), \
                pytest.MonkeyPatch.context() as patch:
            patch.setenv("TMPDIR", folder)
            patch.setattr(tempfile, "tempdir", folder)
            yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


@contextlib.contextmanager
def no_leftover_processes():
    before = live_processes()

    def all_killed():
        left = live_processes() - before
        kill_pids(left)
        return not left

    try:
        yield
    finally:
        wait_for("the processes of the lab to end", all_killed)
        run("ipcrm", "--all", check=False)


@contextlib.contextmanager
def no_proxies():
    with pytest.MonkeyPatch.context() as patch:
        for name in environment.proxies():
            patch.delenv(name)
        yield


@contextlib.contextmanager
def sandbox(on_disk=False):
    """An empty network with no way out, with its own names for namespaces and its own shared memory. Yields the
    temporary folder. Whatever was started in the sandbox is killed when it ends."""
    if not init.is_isolated():
        pytest.skip("needs root")
    shared_memory = contextlib.nullcontext() if init.needs_shared_memory() else tmpfs("/dev/shm")
    with temporary_folder(on_disk) as folder, tmpfs("/run/netns"), shared_memory, private_network(), \
            no_proxies(), no_leftover_processes(), SEEDS.offered():
        yield folder
