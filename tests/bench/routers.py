"""What the benchmarks of an address alone share: keepalived, and a client that measures the outage."""

import os
import signal
import statistics

from addresses.holders import holder_of
from expect import kill_pids, now, wait_for
from lab import Writer

ADDRESS_OF_OTHER = "10.79.0.101"


class Router:
    """keepalived. Who stops says so, and the other one waits for its skew time, which a high priority shortens."""

    def __init__(self, machine, priority, interval=1):
        self.machine = machine
        self.conf = machine.dir + "/keepalived.conf"
        self.process = None
        with open(self.conf, "w", encoding="ascii") as file:
            file.write("vrrp_instance web {\n  interface eth0\n  virtual_router_id 51\n  priority %d\n"
                       "  version %d\n  advert_int %s\n  virtual_ipaddress { %s }\n}\n" %
                       (priority, 2 if interval >= 1 else 3, interval, ADDRESS_OF_OTHER))

    def start(self):
        folder = self.machine.dir
        self.process = self.machine.spawn(
            "keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", self.conf,
            "--pid", folder + "/keepalived.pid", "--vrrp_pid", folder + "/vrrp.pid", log=folder + "/keepalived-log")

    def stop(self):
        kill_pids([self.process.pid], signal.SIGTERM)
        self.process.wait(timeout=10)
        self.machine.children.remove(self.process)


def outage_of(lab, address, change):
    """For how long @address does not answer while @change is made, in seconds."""
    client = Writer([os.path.join(lab.build, "e2e", "pinger"), address])
    try:
        wait_for("answers", lambda: len(client.acks()) > 100)
        since = now()
        change()
        holder_of(lab, address)
        moved = now()
        wait_for("answers after it", lambda: client.last_ack() > moved + 0.1)
        return client.outage(since)
    finally:
        client.stop()


def describe(what, outages):
    median = statistics.median(outages)
    print("    %-42s min %4.0f ms, median %4.0f ms, max %4.0f ms of %d" %
          (what, min(outages) * 1000, median * 1000, max(outages) * 1000, len(outages)), flush=True)
    return median
