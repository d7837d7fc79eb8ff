"""How soon a lock is handed over: from the last breath of the holder's command to the first of the next one's, which
waits already. Three members, and both commands on the machine of a follower.

    bench-lock.py [--build DIR] [--rounds N] [--etcd]

With --etcd it is "etcdctl lock" on three members of etcd. Needs root."""

import os
import statistics
import subprocess
import time

from expect import wait_for
from script import parser_of, sandbox
from storelab import API, Etcd, Store, StoreLab, key

HOLDS = 'read x <"$0"; echo $EPOCHREALTIME >"$0.end"'
FOLLOWS = 'echo $EPOCHREALTIME >"$0"'
SETTLE = 0.1  # between the ticket of who waits and its sleep; nothing outside shows that


class Locks:
    def __init__(self, lab):
        self.machine = lab.follower()
        self.is_etcd = isinstance(self.machine, Etcd)
        if self.is_etcd:
            self.command = ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints",
                            "http://%s:%d" % (self.machine.address, API)]
        else:
            self.command = [os.path.join(lab.build, "failoverctl"), "-c", self.machine.conf]

    def lock(self, *command):
        return self.machine.spawn(*self.command, "lock", "bench", "--", *command)

    def tickets(self):
        if self.is_etcd:
            return len(subprocess.run([*self.command, "get", "--prefix", "--keys-only", "bench/"],
                                      capture_output=True, check=True).stdout.split())
        status, _, body = key(self.machine.address, "GET", "/_locks/bench")
        return len(body["node"].get("nodes", [])) if status == 200 else 0


def hand_over(locks, fifo):
    """Seconds."""
    os.mkfifo(fifo)
    first = locks.lock("bash", "-c", HOLDS, fifo)
    with open(fifo, "w", encoding="ascii") as holder:  # returns when the command runs
        second = locks.lock("bash", "-c", FOLLOWS, fifo + ".begin")
        wait_for("the second one", lambda: locks.tickets() == 2)
        time.sleep(SETTLE)
        print("go", file=holder)
    ends = [p.wait(timeout=30) for p in (first, second)]
    if ends != [0, 0]:
        raise AssertionError("the locks ended with %s" % ends)
    with open(fifo + ".end", encoding="ascii") as end, open(fifo + ".begin", encoding="ascii") as begin:
        return float(begin.read()) - float(end.read())


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=50)
    parser.add_argument("--etcd", action="store_true")
    options = parser.parse_args()
    with sandbox(), StoreLab(options.build, kind=Etcd if options.etcd else Store) as lab:
        lab.start()
        locks = Locks(lab)
        took = sorted(1000 * hand_over(locks, os.path.join(lab.dir, "round%d" % i)) for i in range(options.rounds))
    print("%-10s a lock is handed over in %.1f ms (median of %d; %.1f to %.1f)" %
          ("etcd" if options.etcd else "failoverd", statistics.median(took), len(took), took[0], took[-1]))


if __name__ == "__main__":
    main()
