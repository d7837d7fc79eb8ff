"""Runs a command in mount, IPC and PID namespaces of its own. When it ends, the kernel removes all that it left there.

    init.py COMMAND [ARGUMENT]..."""

import os
import signal
import subprocess
import sys

ISOLATED = "FAILOVERD_TEST_ISOLATED"
UNSHARE = ["unshare", "--mount", "--ipc", "--pid", "--fork", "--mount-proc", "--kill-child"]


def is_isolated():
    return ISOLATED in os.environ


def needs_shared_memory():
    """Whether the sources, the build or the temporary folder are in /dev/shm, where a new mount would hide them."""
    return any("/dev/shm" in word for word in (os.getcwd(), os.environ.get("TMPDIR", ""), *sys.argv))


def run_as_init(command):
    """Returns the command's exit status. Reaps orphans meanwhile: servers wait for their predecessors to vanish."""
    child = os.posix_spawnp(command[0], command, {**os.environ, ISOLATED: "1"},
                            setsigdef=[signal.SIGPIPE, signal.SIGXFSZ])
    # The command gets these signals too, as part of our process group, and cleans up.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    while True:
        pid, status = os.wait()
        if pid == child:
            code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


if __name__ == "__main__":
    if os.getpid() == 1:
        if not needs_shared_memory():
            subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=1777", "tmpfs", "/dev/shm"], check=True)
        sys.exit(run_as_init(sys.argv[1:]))
    os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv])
