"""Both databases lose power under load, and only the standby returns: it has every acknowledged commit.

The environment may set ROUNDS and SEED."""

import contextlib
import os
import random
import shutil
import signal

import pytest

from expect import Failure, equal, kill_pids, now, run, wait_for
from harness.selection import databases
from lab import SERVICE, Writer
from marialab import PORT
from matrixlab import MariaDbMachines, MySqlMachines, PowerDisk
from mysql.relay_logs import STRICT, newest_relay_log, synchronous_pair
from observer import unused_numbers
from synclab import wait_for_writes, wait_protected

pytestmark = pytest.mark.needs("e2fsprogs")

ROUNDS = int(os.environ.get("ROUNDS", "2"))
SEED = int(os.environ.get("SEED", "1"))
CLIENTS = 8
LIMIT = 240  # seconds for anything, on a busy machine
POLL = 0.3


def give_disk(w, node):
    os.rmdir(node.state)
    disk = PowerDisk(os.path.join(w.dir, node.name + ".disk"), os.path.dirname(node.data), 1024, node.user)
    w.disks.callback(disk.close)
    os.mkdir(node.state)
    shutil.chown(node.state, node.user, node.user)
    return disk


def wait_for_load(writers, dice):
    wait_for("all clients", lambda: all(writer.last_ack() for writer in writers), LIMIT)
    wait_for_writes(writers[0], dice.uniform(0.1, 0.5))


def stop(writers):
    """Returns their acknowledgements."""
    for writer in writers:
        writer.stop()
    return [ack for writer in writers for ack in writer.acks()]


def stall_in_a_sync(relay_disk, writer):
    """The dangerous moment: the standby has received more than it has synced. Or it acknowledges without syncs."""
    relay_disk.stalls.touch()
    late = now() + 1
    wait_for("a sync", lambda: relay_disk.stalled.exists() or writer.last_ack() > late, LIMIT)


def cut_power(disks):
    for node in disks:
        kill_pids([node.agent.process.pid, *node.processes()], signal.SIGSTOP)
    for node, disk in disks.items():
        disk.lose_power()
        node.agent.kill()
        kill_pids(node.processes())
        wait_for("the server's end", lambda: not node.processes())
    for disk in disks.values():
        disk.mount_again()


def tear(path, written, dice):
    """Some of what was not synced may reach the disk all the same. Returns the state of the file in words.

    ext4 itself leaves zeros up to the end of the last block that was synced."""
    found = path.read_bytes() if path.exists() else written
    synced = len(os.path.commonprefix([found, written]))
    end = dice.randint(synced, len(written))
    how, content = dice.choice([("as the disk left it", found), ("torn", written[:end]),
                                ("with later blocks", found + written[len(found):end])])
    if content != found:
        path.write_bytes(content)
    return "%d bytes unsynced, %s" % (len(written) - synced, how)


def apply_relay_log(node, epoch):
    """As before a promotion."""
    agent = node.start_agent()
    agent.run("start", epoch, sync=STRICT)
    agent.run("freeze", epoch, sync=STRICT)

    def is_applied():
        status = node.sql("SHOW REPLICA STATUS")
        assert "\tYes\t" in status, "the applier has stopped: " + status
        return "has read all relay log" in status and "has_more" not in agent.status()
    wait_for("the end of the relay log", is_applied, LIMIT, POLL)


def missing(node, acks):
    return sorted({number for number, _ in acks} - set(map(int, node.sql("SELECT n FROM test.ledger").split())))


@pytest.mark.timeout(600 + 120 * ROUNDS)
@databases("mariadb", "mysql")
def test_the_standby_alone_has_every_acknowledged_commit(w, build):
    """What it has applied is safe without a relay log, so in odd rounds it applies nothing. In even rounds, it may
    have applied more than its relay log keeps. The standby is promoted only after the last round, which spares the
    others a clone."""
    disks = {node: give_disk(w, node) for node in w.nodes}
    w.nodes[1].configure("max_relay_log_size = 32K")  # it rotates several times in a round
    one, two, relay_disk = synchronous_pair(w)
    one.sql("CREATE TABLE test.ledger (n BIGINT PRIMARY KEY); CREATE USER app@localhost;"
            " GRANT ALL ON test.* TO app@localhost")
    for node in w.nodes:
        run("sync", "--file-system", node.data)

    for number in range(1, ROUNDS + 1):
        dice = random.Random("%d %d" % (SEED, number))
        if number > 1:
            one.start_agent().run("start", number, sync=STRICT)
            one.agent.hold(number)
            one.agent.run("promote", number, sync=STRICT)
            two.agent.run("rejoin", number, primary=one.member(), sync=STRICT)
        w.caught_up(one, two)
        if number % 2:
            two.lock("LOCK TABLES test.ledger READ")
        with contextlib.ExitStack() as stack:
            writers = [Writer([build + "/e2e/writer-mysql", "-f", str(unused_numbers()), "-i", "0", "-t", "60000",
                               one.socket]) for _ in range(CLIENTS)]
            stack.callback(stop, writers)
            wait_for_load(writers, dice)
            stall_in_a_sync(relay_disk, writers[0])
            kill_pids(two.processes(), signal.SIGSTOP)
            path = newest_relay_log(two)
            written = path.read_bytes()
            cut_power(disks)
        acks = stop(writers)
        print("round %d: %s" % (number, tear(path, written, dice)))
        relay_disk.stalls.unlink()
        relay_disk.stalled.unlink(missing_ok=True)

        apply_relay_log(two, number)
        with contextlib.suppress(Failure):  # MySQL's workers may be behind the thread that reads the log
            wait_for("the last commits", lambda: not missing(two, acks), 30, POLL)
        equal(missing(two, acks), [], "acknowledged values that are missing")
        print("round %d: all %d acknowledged commits are there" % (number, len(acks)), flush=True)

    two.agent.hold(ROUNDS + 1)
    two.agent.run("promote", ROUNDS + 1, sync=STRICT)
    equal(missing(two, acks), [], "acknowledged values that are missing")


@databases(long=["mariadb", "mysql"])
def test_the_standby_and_the_witness_go_on_without_the_master(build, mysql_bin, sandbox):
    """The master's last report may have had commits that still waited. A standby without them looks like a restored
    backup, and takes over only on an order."""
    with (MySqlMachines if mysql_bin else MariaDbMachines)(build, "strict") as lab:
        primary, standby = lab.start_pair().wait_whole(LIMIT)
        wait_protected(lab.witness, [standby])
        standby.lock_ledger()
        writers = [lab._write(lab.client, unused_numbers(), 0, "-t", "10000", primary.address, str(PORT))
                   for _ in range(CLIENTS)]
        wait_for_load(writers, random.Random(SEED))
        standby.stop()  # no process of failoverd is in the path of a commit
        kill_pids(standby.processes("agent"))
        wait_for_writes(writers[0], 0.5)
        standby.start()
        wait_for("the standby's new agent", standby.agents, LIMIT, POLL)
        wait_for_writes(writers[0], 0.5)
        kill_pids(standby.pids() + primary.pids(), signal.SIGSTOP)
        lab.cut_power(standby)
        lab.cut_power(primary)
        acks = stop(writers)

        standby.boot()
        wait_for("a decision", lambda: standby.is_primary() or
                 "restarted or restored" in standby.ctl("why-not", SERVICE, check=False), LIMIT, POLL)
        if not standby.is_primary():
            standby.ctl("failover", SERVICE, "--to", standby.name, "--yes", check=False)
        wait_for("the standby to take over", standby.is_primary, LIMIT, POLL)
        equal(lab.missing(acks), [], "acknowledged values that are missing")
