"""What a stopped or killed executor leaves behind, and what the next one adopts."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess

import pytest

from agents import clock
from alerts import watched_log
from executor.host import LAB, LONG_TTL, add_address, agent_of_primary, hold, let_run_out, ready_agent, status
from executor.machine import VIP, has_address, process_start, process_state
from expect import LIMIT, check, equal, wait_for
from harness.isolation import tmpfs
from loopdisk import LoopDisk


@pytest.mark.timing
def test_a_stop_leaves_all_in_place_and_the_next_start_adopts_it(host):
    host.configure(database=True, ttl=3)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")
    demote_at, close_by = hold(engine)
    add_address(engine)
    host.process.send_signal(signal.SIGTERM)
    check(host.process.wait(LIMIT) == 0, "exit status")
    check(has_address(), "the address stays")
    agent.hear("(eof)")
    check(process_state(agent.pid), "the agent stays")
    check(process_state(engine.pid) is None, "the engine ends")

    engine = host.start().accept("engine")
    holds = engine.hear("hello")["holds"]
    check([(h["epoch"], h["demote_at"], h["close_by"]) for h in holds] ==
          [(5, demote_at, close_by)], holds)
    second = host.accept("agent")
    second.hear("hello")
    check(second.hear("hold")["close_by"] == close_by, "the agent is told the old deadline")
    check(has_address(), "the address was never removed")
    check(engine.hear("addresses")["present"], "the engine is told")
    wait_for("it lets go at the old deadline", lambda: not has_address())
    check(clock() < close_by, "in time")


@pytest.mark.timing
def test_a_killed_executor_leaves_deadlines_that_work(host):
    host.configure(database=True, ttl=3)
    engine = host.start().accept("engine")
    agent = ready_agent(host)
    status(agent)
    engine.hear("status")  # what is still on its way would break the agent's pipe
    _, close_by = hold(engine)
    add_address(engine)
    host.process.kill()
    host.process.wait()
    wait_for("the engine dies with it", lambda: process_state(engine.pid) is None)
    agent.hear("(eof)")
    wait_for("the kernel takes the address", lambda: not has_address())
    check(clock() < close_by, "in time")


def test_after_the_lease_nothing_is_adopted_and_a_database_left_behind_dies(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    agent, _ = agent_of_primary(host, engine)
    hold(engine)
    engine.hear("ack")
    host.process.kill()
    host.process.wait()
    os.kill(agent.pid, signal.SIGKILL)
    host.end_hold_in_file()
    check(len(host.cluster()) == 3, "nobody has closed the database")
    engine = host.start().accept("engine")
    check(engine.hear("hello")["holds"] == [], "nothing is adopted")
    check(engine.hear("closed")["ok"], "it is closed at once")
    check(host.cluster() == [], "really")


def test_a_hold_is_for_one_data_directory(host):
    host.configure(database=True, vip=False)
    engine = host.start().accept("engine")
    _, pid = agent_of_primary(host, engine)
    hold(engine)
    engine.hear("ack")
    configuration = host.conf.read_text()

    def holds_with(data_dir):
        host.stop()
        host.conf.write_text(configuration.replace(f'"{host.data}"', f'"{data_dir}"'))
        return host.start().accept("engine").hear("hello")["holds"]

    link = host.data.with_name("link")
    link.symlink_to(host.data)
    check(holds_with(link), "the same directory under another name is not adopted")
    check(holds_with(host.data.with_name("other")) == [], "another database got the hold")
    wait_for("the old server to end", lambda: pid not in host.cluster())


def test_the_file_of_a_hold_is_the_one_that_every_version_reads(host):
    """A package upgrade, or the way back, within the TTL moves nothing."""
    host.configure(database=True)
    engine = host.start().accept("engine")
    _, pid = agent_of_primary(host, engine)
    demote_at, close_by = hold(engine)
    add_address(engine)
    host.stop()
    path = host.dir / "run" / "orders.hold"
    boot_id = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    first = {"service": "orders", "epoch": 5, "incarnation": 77, "demote_at": demote_at, "close_by": close_by,
             "ttl": LONG_TTL * 10**6, "boot_id": boot_id, "addresses": True, "addresses_set": [VIP], "may_write": True,
             "postmaster": pid, "postmaster_start": process_start(pid)}
    written = json.loads(path.read_text())
    check({name: written.get(name) for name in first} == first, written)
    path.write_text(json.dumps(first))
    engine = host.start().accept("engine")
    check([h["close_by"] for h in engine.hear("hello")["holds"]] == [close_by], "adopted")
    check(has_address(), "the address stays")
    let_run_out(engine, by_force=True)
    check(engine.hear("closed")["ok"], "let go")
    check(not host.cluster() and not has_address(), "of all that the file names")


def test_a_hold_of_another_boot_is_not_adopted(host):
    engine = host.start().accept("engine")
    hold(engine)
    engine.hear("ack")
    host.stop()
    path = host.dir / "run" / "orders.hold"
    content = json.loads(path.read_text())
    content["boot_id"] = "0" * 8 + content["boot_id"][8:]
    path.write_text(json.dumps(content))
    engine = host.start().accept("engine")
    check(engine.hear("hello")["holds"] == [], "not adopted")
    check(not path.exists(), "and forgotten")


def test_the_last_renewal_is_adopted_after_a_crash(host):
    """A renewal overwrites the file in place, unless its length changes, as it does with the epoch's."""
    engine = host.start().accept("engine")
    for epochs in (5, 5), (9, 10, 10):
        for epoch in epochs:
            demote_at, close_by = hold(engine, epoch)
            engine.hear("ack", epoch=epoch)
        host.process.kill()
        host.process.wait()
        engine = host.start().accept("engine")
        equal([(h["epoch"], h["demote_at"], h["close_by"]) for h in engine.hear("hello")["holds"]],
              [(epoch, demote_at, close_by)])


def test_a_hold_is_adopted_also_when_the_file_has_a_shorter_ttl_now(host):
    engine = host.start().accept("engine")
    _, close_by = hold(engine)
    add_address(engine)
    host.stop()
    host.configure(ttl=3)
    for _ in range(2):
        engine = host.start().accept("engine")
        holds = engine.hear("hello")["holds"]
        check([h["close_by"] for h in holds] == [close_by], holds)
        check(has_address(), "the address stays")
        host.stop()


def test_a_damaged_hold_is_not_adopted(host):
    engine = host.start().accept("engine")
    engine.hear("hello")
    host.stop()
    for text in ("", "{", "[]", "{}", '{"service":"orders"}', "x" * 5000):
        (host.dir / "run" / "orders.hold").write_text(text)
        engine = host.start().accept("engine")
        check(engine.hear("hello")["holds"] == [], "not adopted")
        host.stop()


def test_a_second_executor_is_refused(host):
    engine = host.start().accept("engine")
    engine.hear("hello")
    first = host.process
    host.start()
    check(host.process.wait(LIMIT) != 0, "it ends with an error")
    check(host.logged("another failoverd is running"), "and says why")
    host.process = first
    hold(engine)
    engine.hear("ack")


def test_the_supervisor_starts_it_again(host):
    pidfile = host.dir / "pid"
    argv = [LAB.parent / "lib" / "supervise.sh", pidfile, host.program, host.conf,
            "/usr/bin/python3", host.dir / "relay.py", "engine", host.socket_path]
    with watched_log(host.log) as log:
        host.process = subprocess.Popen([str(a) for a in argv], stderr=log)
    engine = host.accept("engine")
    engine.hear("hello")
    hold(engine)
    add_address(engine)
    os.kill(int(wait_for("the pid file", pidfile.read_text)), signal.SIGKILL)
    second = host.accept("engine")
    check([h["epoch"] for h in second.hear("hello")["holds"]] == [5], "adopted")
    check(has_address(), "the address stays")
    host.stop()


@pytest.mark.parametrize("is_on_disk", [False, True], ids=["tmpfs", "ext4"])
def test_a_start_warns_of_a_run_dir_that_is_not_in_memory(host, is_on_disk):
    path = str(host.dir / "run")
    with contextlib.closing(LoopDisk(path + ".image", path, 8, "root")) if is_on_disk else tmpfs(path):
        hold(host.start().accept("engine"))
        host.wait_logged("held")
        host.stop()
        wait_for("the relay to end", lambda: not process_state(host.peers[0].pid))
    equal(host.logged("is not in memory"), is_on_disk, "whether the log has the warning")
