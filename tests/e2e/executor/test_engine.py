"""The executor starts the engine without privileges, and replaces one that fails."""
import os
import pathlib
import pwd
import signal
import subprocess
import time

import pytest

from executor.host import add_address, catch_up, heard, hold, paused
from executor.machine import has_address, process_state, status_field
from expect import check, now, wait_for

ENGINE_SILENCE_SECONDS = 10  # after which the executor replaces an engine


@pytest.mark.quick
def test_privileges_are_what_is_needed(host):
    engine = host.start().accept("engine")
    engine.hear("hello")
    wanted = sum(1 << bit for bit in (5, 6, 7, 12, 13))  # KILL SETGID SETUID NET_ADMIN NET_RAW
    for field in ("CapEff", "CapPrm"):
        check(int(status_field(host.process.pid, field), 16) == wanted, "executor: " + field)
        check(int(status_field(engine.pid, field), 16) == 0, "engine: " + field)
    check(int(status_field(host.process.pid, "CapInh"), 16) == 0, "executor: CapInh")
    check(status_field(engine.pid, "NoNewPrivs") == "1", "engine: no new privileges")
    kinds = [os.readlink(f"/proc/{engine.pid}/fd/{fd}").partition(":")[0]
             for fd in os.listdir(f"/proc/{engine.pid}/fd") if int(fd) > 2]
    check(sorted(kinds) == ["socket", "socket"], f"engine: descriptors {kinds}")
    nobody = pwd.getpwnam("nobody").pw_uid
    check(status_field(engine.pid, "Uid") == str(nobody), "engine: user")
    check(os.stat(host.dir / "data").st_uid == nobody, "engine: its directory")


def test_what_root_was_given_is_back_with_its_users(host):
    host.configure(database=True, vip=False)
    data = host.dir / "data"
    host.start().accept("engine").hear("hello")
    host.stop()
    for name in ("raft/meta", "agents/orders/epoch"):
        (data / name).parent.mkdir(exist_ok=True)
        (data / name).touch()
    for path in [data, *data.rglob("*")]:
        os.chown(path, 0, 0)
    host.start().accept("engine").hear("hello")
    owners = {name: (data / name).owner() for name in
              (".", "raft", "raft/meta", "agents", "agents/orders", "agents/orders/epoch")}
    check(owners == {".": "nobody", "raft": "nobody", "raft/meta": "nobody", "agents": "root",
                     "agents/orders": "postgres", "agents/orders/epoch": "postgres"}, owners)


@pytest.mark.quick
def test_a_killed_engine_is_back_at_once_and_knows_the_holds(host):
    engine = host.start().accept("engine")
    engine.hear("hello")
    demote_at, close_by = hold(engine)
    add_address(engine)
    os.kill(engine.pid, signal.SIGKILL)
    second = host.accept("engine")
    holds = second.hear("hello")["holds"]
    check(holds == [{"service": "orders", "epoch": 5, "incarnation": 77, "demote_at": demote_at,
                     "close_by": close_by}], holds)
    check(second.hear("addresses")["present"], "the address is still there")
    check(has_address(), "really")


def test_an_engine_that_hangs_is_replaced(host):
    first = host.start().accept("engine")
    begun = now()
    first.say(type="ready")
    second = host.accept("engine")
    check(now() - begun > 9.9, "it is patient")
    check(process_state(first.pid) is None, "the first one has ended")
    second.hear("hello")


def test_what_slept_with_the_executor_does_not_hang(host):
    engine = host.start().accept("engine")
    engine.say(type="ready")
    host.wait_logged("the engine is ready")
    with paused(host):  # the whole machine, as far as the executor can tell
        time.sleep(ENGINE_SILENCE_SECONDS + 0.2)
    catch_up(engine)
    check(process_state(engine.pid) and not host.logged("replacing the engine"), "the engine lives")


def test_an_engine_that_cannot_live_is_not_started_in_a_frenzy(host):
    argv_log = host.dir / "starts"
    relay = host.dir / "relay.py"
    relay.write_text(f"open('{argv_log}', 'a').write('x')\n")
    argv_log.touch()
    os.chmod(argv_log, 0o666)
    host.start()
    wait_for("three starts", lambda: argv_log.stat().st_size >= 3)
    begun, before = time.monotonic(), argv_log.stat().st_size
    wait_for("more starts", lambda: argv_log.stat().st_size >= before + 3)
    check(time.monotonic() - begun > 1.0, "three starts within a second")


def test_a_reload_is_handed_on_to_the_engine(host):
    engine = host.start().accept("engine")
    host.process.send_signal(signal.SIGHUP)
    in_force = pathlib.Path(engine.hear("reload")["path"])
    text = in_force.read_text()
    check("db1" in text and in_force.stat().st_mode & 0o777 == 0o640, text)
    host.process.send_signal(signal.SIGHUP)
    check(not heard(engine, "reload"), "the first one is not answered yet")
    engine.say(type="reloaded")
    engine.hear("reload")


def test_a_lookup_that_hangs_after_an_edit_does_not_stop_the_loop(host):
    """A pipe in the place of /etc/passwd stands for an LDAP server that does not answer."""
    pipe, wrapper = host.dir / "passwd", host.dir / "with-own-mounts"
    os.mkfifo(pipe)
    wrapper.write_text(f'#!/bin/sh\nexec unshare --mount {host.program} "$@"\n')
    wrapper.chmod(0o755)
    host.program = wrapper
    host.configure(handlers=["true"])
    engine = host.start().accept("engine")
    pid = host.process.pid
    subprocess.run(["nsenter", "--mount", f"--target={pid}", "mount", "--bind", pipe, "/etc/passwd"], check=True)
    heard(engine, "files")
    host.configure(handlers=["false"])
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children")
    wait_for("a child beside the engine", lambda: len(children.read_text().split()) == 2)
    catch_up(engine)
    host.conf.write_text("servise {")
    check(engine.hear("files")["files"]["error"].endswith("failoverd.conf:1"), "the next edit is not read")
