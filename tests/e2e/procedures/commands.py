"""The procedures that failoverctl has, and how a test runs, interrupts and watches one."""

import functools
import json
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from expect import run, wait_for
from lab import SERVICE

LIMIT = 240  # seconds; enough for a clone on a busy machine


@functools.cache
def all_commands(build, place="member"):
    """Those whose record a "member" keeps, the "local" ones, or those with "none". Tests are also collected where
    nothing is built; the placeholder fails if it runs."""
    tool = os.path.join(build, "e2e/procedures")
    text = run(tool) if os.path.exists(tool) else "member unbuilt"
    lines = text.format(service=SERVICE, to=18, member="NAME").splitlines()
    return [line.partition(" ")[2] for line in lines if line.startswith(place)]


@functools.cache
def confirmed(build, command):
    """With --yes, if the command can ask."""
    return command + " --yes" * ("--yes" in run(os.path.join(build, "failoverctl"), command.split()[0], "--help"))


def with_shim(shim, side, number, signal_number=signal.SIGKILL):
    """The words in front of a failoverctl that gets a signal "before" or "after" its change of this @number."""
    return ["env", "--default-signal", "LD_PRELOAD=" + shim, "SHIM_INTERRUPT=%s %d %d" % (side, number, signal_number)]


class Command:
    """failoverctl, in the background and with --yes. @interruption is the end of the arguments of with_shim()."""

    def __init__(self, node, command, *interruption):
        words = confirmed(node.lab.build, command).split()
        before = with_shim(node.lab.build + "/e2e/shim-interrupt.so", *interruption) if interruption else \
            ["env", "--default-signal"]
        self._output = tempfile.TemporaryFile("a+b")
        self.process = subprocess.Popen(
            node.inside(*before, node.lab.build + "/failoverctl", "-c", node.conf, *words),
            stdin=subprocess.DEVNULL, stdout=self._output, stderr=subprocess.STDOUT, start_new_session=True)

    @property
    def said(self):
        return os.pread(self._output.fileno(), 1 << 20, 0).decode(errors="replace")

    def wait(self):
        """Returns the exit status."""
        wait_for("the end of the command", lambda: self.process.poll() is not None, LIMIT)
        return self.process.returncode

    def expect(self, status, *texts):
        assert self.wait() == status and all(text in self.said for text in texts), (self.wait(), self.said)
        return self

    def wait_to_say(self, text):
        wait_for("the command to say: " + text, lambda: text in self.said or self.process.poll() is not None, LIMIT)
        assert text in self.said, self.said
        return self

    def send(self, signal_number):
        """To the whole job, as a terminal does."""
        os.killpg(self.process.pid, signal_number)
        return self


def hold(node, command, side="after", number=1):
    """Stops the command at a change, by default when it has taken the lock. Send it SIGCONT to go on."""
    held = Command(node, command, side, number, signal.SIGSTOP).wait_to_say("shim:")
    wait_for("the stop", lambda: Path("/proc/%d/stat" % held.process.pid).read_text().rpartition(") ")[2][0] == "T")
    return held


def post(node, verb):
    """The status and the body of the answer."""
    answer = run(*node.inside("curl", "-s", "--noproxy", "*", "-w", "%{http_code}", "-X", "POST",
                              "http://127.0.0.1:4001/v1/services/%s/%s" % (SERVICE, verb)))
    return int(answer[-3:]), json.loads(answer[:-3])


def status_of(node):
    """That of this node's own member; another one may answer for it."""
    def own():
        status = node.ctl_json("status") or {}
        return status.get("node") == node.name and status

    return wait_for("the status of " + node.name, own, poll=0.1)


def service_in(status):
    return (status["services"] or status["removed_services"])[0]


def service_of(node):
    return service_in(status_of(node))


def record_of(node, asked=None):
    """The last procedure of @node."""
    return next((r for r in service_of(asked or node)["procedures"] if r["node"] == node.name), {})


def problems_of(node, prefix=""):
    return [p for p in status_of(node)["problem_details"] if p["code"].startswith(prefix)]


def acts_of(lab):
    """How many restarts, clones and bootstraps each member has carried out since it started."""
    return [(service_of(node).get("step_here") or {}).get("number", 0) for node in lab.databases()]


def acts_since(lab, before):
    return [new - old for new, old in zip(acts_of(lab), before)]
