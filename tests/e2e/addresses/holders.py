"""Three machines without a database that share one address, and how the unit stops failoverd."""

import contextlib
import os
import signal
import socket

from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.isolation import tmpfs
from storelab import Store, StoreLab

ADDRESS = "10.79.0.100"


def reaches(address):
    """Whether a client on the same network does. Whoever refuses the connection is there."""
    try:
        socket.create_connection((address, 9), timeout=LIMIT).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True


def has_address(machine, address):
    return address in run("ip", "-n", machine.name, "-4", "addr", "show", "dev", "eth0")


def holder_of(lab, address=ADDRESS):
    def one():
        found = [m for m in lab.stores if has_address(m, address)]
        return found[0] if len(found) == 1 else None

    return wait_for("one machine with %s" % address, one, poll=0.05)


class Holder(Store):
    """A machine that may hold the address."""

    def configure(self):
        super().configure()
        with open(self.conf, "a", encoding="ascii") as file:
            file.write('service "web" { ttl = %s  vip { address = "%s"  interface = "eth0" } }\n' %
                       (self.lab.ttl, ADDRESS))

    def end(self):
        """What a restart has of a stop."""
        executor = self.children.pop()
        kill_pids([executor.pid], signal.SIGTERM)
        equal(executor.wait(timeout=LIMIT), 0, "the status of the executor")

    def stop(self, *options):
        self.ctl("drain", "--for-stop", *options)
        self.end()
        check(not has_address(self, ADDRESS), "%s kept the address" % self.name)


class HolderLab(StoreLab):
    def __init__(self, build, ttl="3s", profile="lan"):
        self.ttl = ttl
        super().__init__(build, kind=Holder, profile=profile)

    def wait_whole(self):
        """Returns the master, once it knows that both others could take over."""
        def whole():
            master = holder_of(self)
            return master.ctl("why-not", "web", check_status=False).count("  eligible,") == 2 and master

        return wait_for("a master and two candidates", whole, poll=0.1)


def without_service_manager():
    """The host's service manager knows nothing of a lab, so "drain --for-stop" must not ask it."""
    return tmpfs("/run/systemd") if os.path.exists("/run/systemd") else contextlib.nullcontext()


def start_node(node):
    begun = len(node.log())
    node.start()
    wait_for("%s to have caught up" % node.name, lambda: "has caught up with the cluster" in node.log()[begun:])


def stop_node(node):
    said = node.ctl("drain", "--for-stop")
    node.stop()
    return said
