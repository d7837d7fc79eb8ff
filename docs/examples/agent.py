"""What an agent of failoverd does for any server: it speaks docs/design/agent-protocol.md, and keeps the
deadline of a hold.

A server's own agent is a class with look(), do() and close(); redis-guard.py is one."""

import asyncio
import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from typing import Any

FAILURES = (OSError, ValueError, EOFError, subprocess.SubprocessError)  # time-outs are OSErrors


def now() -> int:
    """The lease clock in microseconds."""
    read = time.clock_gettime_ns
    return (read(time.CLOCK_MONOTONIC_RAW) + read(time.CLOCK_BOOTTIME) - read(time.CLOCK_MONOTONIC)) // 1000


def say(kind: str, **members: Any) -> None:
    with suppress(OSError):  # failoverd may be gone; its last hold still counts
        os.write(1, json.dumps({"type": kind, **members}).encode() + b"\n")


class Agent:
    def __init__(self, hello: dict[str, Any]) -> None:
        self.hello = hello
        self.lock, self.seen = (open(hello["state_dir"] + name, "a+", encoding="ascii") for name in ("/lock", "/epoch"))
        self.seen.seek(0)
        self.epoch = int((self.seen.read().split() or ["0"])[-1])  # the highest one
        self.held = self.demote_at = self.close_by = self.timeline = self.lsn = 0  # `held`: the epoch of the hold
        self.may_write = True  # until the server is asked
        self.pid = 0  # of the server that is watched
        self.step = asyncio.create_task(asyncio.sleep(0))

    async def look(self) -> None:
        """Says how the server is."""
        raise NotImplementedError

    async def do(self, step: str, epoch: int, args: dict[str, Any]) -> None:
        """Carries out a step; one of FAILURES says why it could not be done."""
        raise NotImplementedError

    async def close(self, by: int, softly: bool) -> None:
        """Returns when nothing of the server is left."""
        raise NotImplementedError

    def watch(self, pid: int) -> None:
        """Has the end of the server @pid looked at at once."""
        if pid != self.pid:
            self.pid, fd = pid, os.pidfd_open(pid)
            asyncio.get_running_loop().add_reader(fd, self.ended, pid, fd)

    def ended(self, pid: int, fd: int) -> None:
        asyncio.get_running_loop().remove_reader(fd)
        os.close(fd)
        if pid == self.pid:
            self.pid, self.early_look = 0, asyncio.create_task(self.look())

    async def run(self, job: dict[str, Any]) -> None:
        step, epoch, by, error = job["step"], job["epoch"], job.get("deadline") or now() + 60_000_000, ""
        try:
            async with asyncio.timeout((by - now()) / 1e6):
                if step == "demote":
                    await self.close(by, job["args"].get("mode") == "fast")
                elif epoch < self.epoch:
                    raise ValueError("epoch %d is over" % epoch)
                elif step in ("promote", "restart") and (epoch != self.held or now() >= self.demote_at):
                    raise ValueError("there is no hold for epoch %d" % epoch)
                else:
                    await self.do(step, epoch, job["args"])
        except asyncio.CancelledError:
            error = "a newer step arrived, or the lease expired"
        except FAILURES as failure:
            error = str(failure) or "timed out"
        await self.look()
        say("done", id=job["id"], epoch=epoch, ok=not error, error=error, timeline=self.timeline, lsn=self.lsn)

    async def listen(self, reader: asyncio.StreamReader) -> None:
        async for line in reader:
            message = json.loads(line)
            kind, epoch = message["type"], message.get("epoch", 0)
            if epoch > self.epoch:
                self.epoch = epoch
                print(epoch, file=self.seen, flush=True)
                os.fsync(self.seen.fileno())
            if kind == "hello":
                self.hello = message
            elif kind == "hold":
                if epoch == self.epoch:
                    self.held, self.demote_at, self.close_by = epoch, message["demote_at"], message["close_by"]
                say("ack", epoch=self.epoch, close_by=message["close_by"], ok=epoch == self.epoch)
            elif kind == "release" and epoch == self.held:
                self.held = 0
            elif kind == "run":
                self.step.cancel()  # the newest order counts
                self.step = asyncio.create_task(self.run(message))
            elif kind == "retire":
                os._exit(0)

    async def keep_deadline(self) -> None:
        while True:
            await asyncio.sleep(0.01)
            if self.held and now() >= self.demote_at:
                self.step.cancel()
                if self.may_write:
                    await self.close(self.close_by, True)
                self.held = 0


async def serve(kind: type[Agent]) -> None:
    reader = asyncio.StreamReader(limit=1 << 17)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    agent = kind(json.loads(await reader.readline()))
    tasks = [asyncio.create_task(work) for work in (agent.listen(reader), agent.keep_deadline())]
    await asyncio.sleep(0.2)  # an older agent ends only when this one knows its hold, which comes at once
    try:
        fcntl.flock(agent.lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        agent.lock.seek(0)
        os.kill(int(agent.lock.read().split()[-1]), signal.SIGKILL)
        fcntl.flock(agent.lock, fcntl.LOCK_EX)
    print(os.getpid(), file=agent.lock, flush=True)
    say("hello", protocol=1, agent=kind.__name__.lower(), pid=os.getpid())
    while agent.held or not tasks[0].done():  # after the end of input, the last hold is kept
        await agent.look()
        await asyncio.sleep(agent.hello["config"]["health_interval_usec"] / 1e6)
