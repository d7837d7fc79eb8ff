"""What the matrix of faults runs on: machines whose power can fail, and clients that remember what they were told."""

import bisect
import contextlib
import fcntl
import glob
import os
import signal

import marialab
import mysqllab
from expect import check, kill_pids, now, run, wait_for
from lab import SERVICE, VIP, Lab, Writer
from loopdisk import LoopDisk
from powerlab import EXT4_IOC_SHUTDOWN, WITHOUT_LOG

MEGABYTES = 2048  # a server, its copy, and the one before; or a file of WAL for each of a hundred timelines
INTERVAL_MSEC = 50
TIMEOUT_MSEC = 3000


class PowerDisk(LoopDisk):
    def lose_power(self):
        """What was not synced is gone."""
        folder = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, WITHOUT_LOG)
        os.close(folder)

    def mount_again(self):
        run("umount", "--lazy", self.path)
        os.rmdir(self.path)  # which ends the mount for the other machines, too: each has a view of its own
        wait_for("the disk to be free", lambda: not run("losetup", "--associated", self.image), poll=0.1)
        os.mkdir(self.path)
        run("mount", "-o", "loop", self.image, self.path)


class Machines(Lab):
    """Each database has a disk, and its failoverd another one."""

    def __init__(self, build, replication, profile="lan"):
        super().__init__(build=build, profile=profile, extra="  replication = %s\n" % replication)
        self.replication = replication
        self.disks = {node: [] for node in self.nodes.values()}

    def start(self):
        for node in self.databases():
            for path, owner in ((os.path.dirname(node.data_dir), node.user), (node.dir + "/lib", "root")):
                image = os.path.join(self.memory, "%s-%s.disk" % (node.name, owner))
                self.disks[node].append(PowerDisk(image, path, MEGABYTES, owner))
        super().start()

    def make_pair(self):
        super().make_pair()
        for node in self.databases():  # or an early power failure would undo our edits, such as that of pg_hba.conf
            run("sync", "--file-system", node.data_dir)

    def data_disk(self, node):
        return self.disks[node][0]

    def cut_power(self, node):
        run("ip", "-n", node.namespace, "link", "set", "eth0", "down")
        kill_pids(node.pids(), signal.SIGSTOP)
        for disk in self.disks[node]:
            disk.lose_power()
        node.crash()
        for path in glob.glob(node.socket + "*"):  # as in /run
            os.unlink(path)
        # The kernel would go on sending what the dead have written.
        run(*node.inside("ss", "--kill", "--tcp", "state", "connected"), check=False)
        for disk in self.disks[node]:
            disk.mount_again()

    def restore_power(self, node):
        node.boot()

    def keep_logs(self, test=""):
        super().keep_logs(test)
        logs = [node.dir + "/lib/agents/%s/server.log" % SERVICE for node in self.databases()]
        print(run("tail", "-n", "60", *logs, check=False, errors="replace"))

    def close(self):
        for disks in self.disks.values():
            while disks:
                disks.pop().close()
        super().close()


class MariaDbMachines(Machines, marialab.Lab):
    pass


class MySqlMachines(Machines, mysqllab.Lab):
    pass


LABS = {"postgres": Machines, "mariadb": MariaDbMachines, "mysql": MySqlMachines}


class Clients:
    """Writers of unique values: one through the address, one at each server's socket. They outlive the machines."""

    def __init__(self, lab):
        def writer(number, node=None):
            if isinstance(lab, marialab.Lab):
                program, where = "writer-mysql", [node.socket] if node else [VIP, str(marialab.PORT)]
            else:
                program, where = "writer", ["host=%s user=app dbname=postgres" % (node.socket_dir if node else VIP)]
            return lab._follow(Writer, lab.client, program, "-i", str(INTERVAL_MSEC), "-t", str(TIMEOUT_MSEC),
                               "-f", str(number * 10 ** 9), *where)
        self.remote = writer(1)
        self.local = {node: writer(number, node) for number, node in enumerate(lab.databases(), 2)}
        self.writers = [self.remote, *self.local.values()]

    def acks(self):
        return [ack for writer in self.writers for ack in writer.acks()]

    def have_written(self, node, since):
        """Through the address and on @node."""
        return min(self.remote.last_ack(), self.local[node].last_ack()) > since

    def wait_for_writes(self, node, seconds=0.0):
        end = now() + seconds
        wait_for("writes on " + node.name, lambda: self.have_written(node, end), poll=0.05)

    @contextlib.contextmanager
    def resting(self):
        pids = [writer.process.pid for writer in self.writers]
        kill_pids(pids, signal.SIGSTOP)
        try:
            yield
        finally:
            kill_pids(pids, signal.SIGCONT)

    @contextlib.contextmanager
    def explaining_failures(self):
        try:
            yield
        except Exception:
            for place, writer in zip([VIP, *(node.name for node in self.local)], self.writers):
                print("---- the client of %s, at %d: %s" % (place, now() * 1e6, writer.lines[-3:]))
            raise

    def check_one_writable(self):
        """A server that takes two values in a row was open in between: the other one has taken none then."""
        first, second = (writer.acks() for writer in self.local.values())
        for ours, theirs in ((first, second), (second, first)):
            times = [at for _, at in theirs]
            for (number, begin), (following, end) in zip(ours, ours[1:]):
                check(following != number + 1 or bisect.bisect(times, begin) == bisect.bisect(times, end),
                      "both servers accepted writes %.1f s ago" % (now() - begin))
