"""Addresses and processes as the kernel reports them. The test interface is v0; v1 is the other end of its cable."""
import contextlib
import json
import pathlib
import socket
import subprocess

from expect import Failure

VIP = "10.99.0.100"


def ip(*words):
    return subprocess.run(["ip", *words], check=True, capture_output=True, text=True).stdout


def has_address():
    """Whether this machine has VIP. Starts no program, so it is cheap to poll."""
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.bind((VIP, 0))
        return True
    return False


def addresses():
    """Addresses of the test interface, with the seconds that each is still valid."""
    out = subprocess.run(["ip", "-j", "addr", "show", "dev", "v0"], check=True, capture_output=True)
    infos = json.loads(out.stdout)[0]["addr_info"]
    return {i["local"]: i["valid_life_time"] for i in infos}


def entries(address):
    """All that the test interface has of one address."""
    out = subprocess.run(["ip", "-j", "addr", "show", "dev", "v0", "to", address], check=True, capture_output=True)
    return [i for link in json.loads(out.stdout) for i in link.get("addr_info", []) if i]


def process_state(pid):
    """The letter of its state, or None if there is no process (a zombie is none)."""
    try:
        stat = pathlib.Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return None
    state = stat.rpartition(")")[2].split()[0]
    return None if state in "ZX" else state


def process_start(pid):
    """In clock ticks since boot."""
    return int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])


def status_field(pid, field):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(field + ":"):
            return line.split()[1]
    raise Failure(f"no {field} of {pid}")
