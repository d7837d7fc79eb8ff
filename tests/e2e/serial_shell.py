"""A shell on the serial port of an emulated machine, which is the emulator's standard input and output."""

import contextlib
import pathlib
import select

from expect import Failure, check

TIMEOUT = 600  # seconds; emulation is slow


class SerialShell:
    qemu = None

    def raise_priority(self, nice):
        """The emulator runs a whole machine in one session, and the scheduler gives all sessions the same share."""
        with contextlib.suppress(OSError):
            pathlib.Path("/proc/%d/autogroup" % self.qemu.pid).write_text(str(nice))

    def read_until(self, mark):
        """Returns what the shell prints before @mark, and the rest of that line."""
        text = ""
        while mark not in text or not text.endswith("\n"):
            if not select.select([self.qemu.stdout], [], [], TIMEOUT)[0]:
                raise Failure("the guest does not answer: " + text)
            data = self.qemu.stdout.read(65536)
            check(data, "the guest was reset")
            text += data.decode(errors="replace")
        before, _, rest = text.partition(mark)
        return before, rest.strip()

    def send(self, command):
        self.qemu.stdin.write((command + "\n").encode())

    def shell(self, command, must_succeed=True):
        self.send("(%s) </dev/null 2>&1 | cat; echo" % ('%s; echo "@@ $?"' % command))
        output, exit_status = self.read_until("@@")
        check(exit_status == "0" or not must_succeed, "%s: status %s\n%s" % (command, exit_status, output))
        return output.strip()
