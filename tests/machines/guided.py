"""Runs the guided set-up on booted machines, as a person at a terminal or as a script."""

import json
import os
import pty
import re
import subprocess

import stranger
from expect import Failure, check, equal, wait_for
from machines.pair import read_steps

LIMIT = 400  # seconds for one command, which may wait for a clone
OTHERS = ["--member", "db2=10.0.0.2", "--witness", "witness=10.0.0.3"]


def type_in(machine, commands, *answers):
    """Runs them with a terminal as their input, on which @answers are typed ahead. Returns what they said."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, "".join(answer + "\n" for answer in answers).encode())
        done = subprocess.run(machine.inside("bash", "-ec", commands), stdin=theirs, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=LIMIT, check=False)
    finally:
        os.close(ours)
        os.close(theirs)
    if done.returncode != 0:
        raise Failure("%s on %s has ended with %d:\n%s" % (commands, machine.name, done.returncode, done.stdout))
    return done.stdout


def lines_in(said):
    """The commands that the first machine has printed, by machine, in their order."""
    return dict(re.findall(r"^on (\S+):\n +(.*)$", said, re.M))


def begin(machine, *options):
    """Sets the first machine up from a script. Returns the lines."""
    return lines_in(machine.run("failoverctl", "setup", "--yes", *options, timeout=LIMIT))


def join(machine, lines, *options, check=True):
    return machine.run(*lines[machine.name].split(), *options, check=check, timeout=LIMIT)


def status(machine):
    return json.loads(machine.run("failoverctl", "-o", "json", "status", check=False))


def follow_tutorial(lab, page):
    """From after the packages to the end. Returns how many commands that took."""
    steps = read_steps(page)
    said = type_in(lab.db1, steps[2], "yes")
    lines = lines_in(said)
    assert list(lines) == ["witness", "db2"] and "Fencing" in said, said
    for name, line in lines.items():
        assert line.rsplit(" ", 1)[0] == steps[3].rsplit(" ", 1)[0]
        said = type_in(lab.machines[name], line, "yes")
    check("can fail over" in said, said)
    before = status(lab.witness)["services"][0]["holder"]
    check_safe(lab)
    check_closed(lab)
    # Without fencing, "safety" ends with 1.
    type_in(lab.witness, steps[4].replace("failoverctl safety\n", "failoverctl safety || [ $? = 1 ]\n"))
    assert status(lab.witness)["services"][0]["holder"] not in (before, None)
    check_safe(lab)
    return 1 + len(lines) + len(steps[4].splitlines())


def check_closed(lab):
    """A stranger on the network and a user of db1 get only health checks, and that user finds no secret."""
    service = status(lab.db1)["services"][0]["name"]
    addresses = [machine.address for machine in lab.machines.values()]
    equal(stranger.gains(lab.client(), addresses, service), [], "what a stranger on the network gets")
    local_user = ["ip", "netns", "exec", lab.namespace("db1"), *stranger.AS_NOBODY_SPECIAL]
    equal(stranger.gains(local_user, ["127.0.0.1"], service), [], "what a local user gets")
    files = lab.db1.run("sh", "-c", "find /etc/failoverd /etc/ssl/failoverd /etc/mysql/failoverd /var/lib/failoverd "
                        "/run/failoverd -type f 2>/dev/null; :").split()
    equal(stranger.readable_secrets(lab.db1.inside(), *files), [], "secrets that a local user can read")


def check_safe(lab):
    """All is well, strangers are kept out, and only a master that hangs is left to fencing."""
    def gaps():
        report = json.loads(lab.witness.run("failoverctl", "-o", "json", "safety", check=False))
        return report["verdict"] != "unknown" and report["failures"]

    lab.on_each(lab.machines.values(), "failoverctl", "wait", "well", "--timeout", "150s")
    for failure in wait_for("a verdict of safety", gaps, poll=0.2):
        codes = {finding["code"] for finding in failure["findings"]}
        assert not codes & {"no_takeover", "unreplicated", "no_gate"}, failure
        assert failure["stopped"] == "yes" or failure["failure"] in ("processes_hung", "kernel_hung", "machine_paused")
    for machine in lab.machines.values():
        assert {m["connection"] for m in status(machine)["tls"]["members"]} == {"self", "tls"}
        assert json.loads(machine.read("/var/lib/failoverd/gossip-keys"))["keys"]
    ask = ["failoverctl", "--endpoint", "https://10.0.0.2", "--cacert", "/var/lib/failoverd/tls/ca.crt", "status"]
    assert "pass a token" in lab.db1.run(*ask, check=False)
    lab.db1.run(*ask, "--token-file", "/etc/failoverd/monitoring.token")
