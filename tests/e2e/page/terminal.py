"""failoverctl top in tmux, on a screen of 80 by 24."""

import contextlib
import os
import shlex
import tempfile

from expect import Failure, run, wait_for


class Terminal:
    def __init__(self, folder):
        self.command = ["tmux", "-u", "-f", "/dev/null", "-S", os.path.join(folder, "tmux")]

    def tmux(self, *words, check=True):
        return run(*self.command, *words, check=check, env={**os.environ, "LC_ALL": "C.UTF-8", "SHELL": "/bin/sh"})

    def screen(self):
        return self.tmux("capture-pane", "-p")

    def press(self, *keys):
        self.tmux("send-keys", *keys)

    def sees(self, *parts, without="\0"):
        """Waits for a screen that has all @parts, and returns it."""
        def fitting():
            text = self.screen()
            return all(part in text for part in parts) and without not in text and text

        try:
            return wait_for("%s on the screen" % (parts,), fitting, poll=0.2)
        except Failure:
            print(self.screen())
            raise


@contextlib.contextmanager
def top(*command, arguments=()):
    """@command starts failoverctl. When that ends, the screen shows its exit status."""
    with tempfile.TemporaryDirectory() as folder:
        terminal = Terminal(folder)
        terminal.tmux("new-session", "-d", "-x", "80", "-y", "24",
                      shlex.join([*command, "top", *arguments]) + '; echo "exit status $?"; read -r line',
                      ";", "set-option", "status", "off")
        try:
            yield terminal
        finally:
            terminal.tmux("kill-server", check=False)
