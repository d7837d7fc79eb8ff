"""What the executor tells systemd."""
import pathlib
import select
import signal
import socket

from agents import clock
from executor.host import catch_up, hold, pass_instant
from expect import LIMIT, check, wait_for


def test_readiness_is_told_to_the_service_manager(host):
    path = str(host.dir / "notify")
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind(path)
    manager.settimeout(LIMIT)
    engine = host.start({"NOTIFY_SOCKET": path}).accept("engine")
    engine.hear("hello")
    engine.say(type="ready")
    check(manager.recv(4096) == b"READY=1", "ready")
    check(manager.recv(4096) == b"STATUS=db1 of test: orders standby", "the status at the start")
    engine.say(type="state", service="orders", role="x\nMAINPID=1", text="")
    check(manager.recv(4096) == b"STATUS=db1 of test: orders x MAINPID=1", "status on one line")
    environment = pathlib.Path(f"/proc/{engine.pid}/environ").read_bytes()
    check(b"NOTIFY_SOCKET" not in environment, "the engine cannot speak to it")
    host.process.send_signal(signal.SIGTERM)
    check(manager.recv(4096) == b"STOPPING=1", "stopping")
    manager.close()


def test_the_watchdog_of_the_service_manager_is_fed(host):
    path = str(host.dir / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path)
        manager.settimeout(LIMIT)
        host.start({"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "400000"}).accept("engine")
        for _ in range(3):
            check(manager.recv(4096) == b"WATCHDOG=1", "fed")


def test_a_service_manager_that_hangs_stops_nothing(host):
    path = str(host.dir / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(path)  # and reads nothing
        engine = host.start({"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "4000"}).accept("engine")
        engine.hear("hello")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.connect(path)
            wait_for("its queue to be full", lambda: not select.select([], [sender], [], 0)[1])
        pass_instant(clock() + 4000)  # the watchdog is due again
        catch_up(engine)
        hold(engine)
        engine.hear("ack")
