"""A primary with a lease of 500 ms stays, beside pgbench and writers that saturate the disk.

All nodes share one disk, with their databases, logs and journals. A control group limits its speed, so the test
saturates neither the machine's own disk nor its processors."""

import contextlib
import os
import re
import statistics
from pathlib import Path

import pytest

from expect import now, run, wait_for
from lab import PORT, SERVICE, VIP, Lab
from loopdisk import LoopDisk
from pairlab import fit_pair, hold_fault
from synclab import events

pytestmark = [pytest.mark.long, pytest.mark.own_lab, pytest.mark.needs("postgresql-common")]

SECONDS = 60 * float(os.environ.get("MINUTES", 1))
RATE = int(os.environ.get("RATE", 5))  # transactions a second
SPEED = 8 << 20  # bytes a second
WRITERS = 4
DATABASE = "host=%s port=%d user=app dbname=postgres connect_timeout=2" % (VIP, PORT)


@contextlib.contextmanager
def control_group():
    """Has this process and its later children. Yields a function that limits the speed of a device; 0 lifts that."""
    is_v1 = os.path.isdir("/sys/fs/cgroup/blkio")
    root = Path("/sys/fs/cgroup/blkio" if is_v1 else "/sys/fs/cgroup")
    home = re.search(r":blkio:/(.*)" if is_v1 else r"0::/(.*)", Path("/proc/self/cgroup").read_text()).group(1)
    group = root / ("failoverd-test-%d" % os.getpid())

    def limit(device, speed):
        if is_v1:
            (group / "blkio.throttle.write_bps_device").write_text("%s %d" % (device, speed))
        else:
            (group / "io.max").write_text("%s wbps=%s" % (device, speed or "max"))

    with contextlib.ExitStack() as stack:
        group.mkdir()
        stack.callback(group.rmdir)
        (group / "cgroup.procs").write_text(str(os.getpid()))
        stack.callback((root / home / "cgroup.procs").write_text, str(os.getpid()))
        yield limit


@pytest.fixture
def lab(build, sandbox):
    with control_group() as limit, contextlib.ExitStack() as stack:
        lab = Lab(build=build, profile="fastest")
        disk = LoopDisk(os.path.join(sandbox, "disk"), lab.dir, 3072, owner="root")
        stack.callback(disk.close)
        stack.enter_context(lab)
        number = os.stat(lab.dir).st_dev
        lab.device = "%d:%d" % (os.major(number), os.minor(number))
        lab.start_pair()
        run("ip", "netns", "exec", lab.client, lab.bin + "/pgbench", "--initialize", DATABASE, timeout=300)
        fit_pair(lab)
        limit(lab.device, SPEED)
        stack.callback(limit, lab.device, 0)
        yield lab


def bytes_written(lab):
    return 512 * int(Path("/sys/dev/block", lab.device, "stat").read_text().split()[6])


def time_of_a_sync(lab):
    began = now()
    with open(os.path.join(lab.dir, "sample"), "wb", buffering=0) as file:
        file.write(bytes(4096))
        os.fdatasync(file.fileno())
    return now() - began


def test_primary_stays_on_a_saturated_disk(lab):
    primary, _ = lab.wait_whole()
    server, syncs = primary.postmaster(), []
    for i in range(WRITERS):
        lab.follow_program(lab.client, "sh", "-c", 'while dd if=/dev/zero of="$0" bs=1M count=16 conv=notrunc '
                           'oflag=direct status=none; do :; done', os.path.join(lab.dir, "load-%d" % i))
    bench = lab.follow_program(lab.client, lab.bin + "/pgbench", "--no-vacuum", "--skip-some-updates", "--client=8",
                               "--rate=%d" % RATE, "--time=86400", DATABASE)
    began, written = now(), bytes_written(lab)
    while now() < began + SECONDS:
        hold_fault(5)
        syncs.append(time_of_a_sync(lab))
        assert server in primary.database_pids(), "the primary was shut down after %.0f s" % (now() - began)
        assert bench.process.poll() is None, "pgbench has lost a connection: %s" % bench.lines[-5:]
    speed = (bytes_written(lab) - written) / (now() - began)
    print("\n    %.0f s, %s transactions, %d suspensions; the disk wrote %.0f %% of its limit, "
          "and a small sync took %.2f s (median; maximum %.2f s)" %
          (now() - began, primary.sql("SELECT count(*) FROM pgbench_history"), len(events(lab.witness, "suspended")),
           100 * speed / SPEED, statistics.median(syncs), max(syncs)))
    assert speed > 0.9 * SPEED, "the disk was not saturated"
    # A leader that loses the CPU for 80 ms is replaced, and on this disk an election takes seconds.
    assert wait_for("a quorum to name the master", lab.master, 30) == primary.name, "%s has moved" % SERVICE
