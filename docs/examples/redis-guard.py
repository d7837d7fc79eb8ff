#!/usr/bin/env python3
"""Looks after a Redis server for failoverd, as the command of an `agent` block: redis-guard.py [REDIS.CONF]

Redis is only ever started as a replica, at first of itself: that accepts no writes, and gets none. How far the data are
is in the data: the master's guard counts on in the key "failoverd", and Redis brings that to the replicas and to the
disk in the order of all other writes.

A master that has ended may have saved less than its replicas have. So it is opened again only if this guard has closed
it, and it still has all of that time. Otherwise failoverd starts it as a standby, and chooses by all positions."""

import asyncio
import glob
import os
import signal
import subprocess
import sys
from contextlib import closing, suppress
from typing import Any

from agent import FAILURES, Agent, now, say, serve


class Redis(Agent):
    def __init__(self, hello: dict[str, Any]) -> None:
        super().__init__(hello)
        self.conf = [*sys.argv[1:], "/etc/redis/redis.conf"][0]
        self.dir, self.port = os.path.realpath(hello["config"]["data_dir"]), hello["config"]["port"]
        self.login = ["AUTH " + password for password in self.settings("requirepass")]
        self.was_closed, self.run_id, self.doubt = True, "", ""  # `doubt`: why a standby does not follow the master
        self.closed = [0, 0]  # where the master was when it was closed, if it may be opened again
        self.looking = asyncio.Lock()

    def settings(self, name: str) -> list[str]:
        with open(self.conf, encoding="utf-8") as file:
            return [line.split()[1] for line in file if line.startswith(name + " ")]

    async def redis(self, *commands: str, address: str = "127.0.0.1") -> dict[str, str]:
        """Gives Redis commands, and returns what is like NAME:VALUE in the answers."""
        async with asyncio.timeout(1):
            reader, writer = await asyncio.open_connection(address, self.port)
            with closing(writer):
                writer.write("\r\n".join([*self.login, *commands, "ECHO the-end\r\n"]).encode())
                lines = (await reader.readuntil(b"the-end\r\n")).decode().splitlines()
        if refusals := [line[1:] for line in lines if line.startswith("-")]:
            raise ValueError(refusals[0])
        return dict(line.split(":", 1) for line in lines if ":" in line)

    async def position(self, address: str = "127.0.0.1") -> list[int]:
        return [int(n) for n in (await self.redis("GET failoverd", address=address)).get("at", "0:0").split(":")]

    async def write(self, lsn: int, within: str = "%s") -> None:
        """Also where clients may not, for want of replicas: a new master has none at first."""
        commands = (within % "SET failoverd at:%d:%d" % (self.timeline, lsn)).split("; ")
        try:
            await self.redis(*commands)
        except ValueError as error:
            if "NOREPLICAS" not in str(error):
                raise
            option, least = "CONFIG SET min-replicas-to-write ", self.settings("min-replicas-to-write")
            await self.redis(option + "0", *commands, option + "".join(least[-1:] or "0"))

    def servers(self, number: int = 0) -> bool:
        """Whether anything works in the data directory, whoever has started it; all get the signal @number."""
        found = False
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with suppress(OSError):  # it has ended, or is another user's
                if os.readlink("/proc/%d/cwd" % pid) == self.dir and pid != os.getpid():
                    os.kill(pid, number)
                    found = True
        return found

    async def look(self) -> None:
        async with self.looking:
            runs, info, reason = self.servers(), {"role": ""}, ""
            state = "hung" if runs else "down" if self.was_closed else "crashed"
            try:
                info = await self.redis("INFO")
                state = "starting" if "1" in (info["loading"], info.get("master_sync_in_progress")) else "running"
                self.may_write, self.was_closed = info["role"] == "master", False
                self.watch(int(info["process_id"]))
                if state == "running":
                    await self.look_at_position(info)
            except FAILURES as error:
                reason, self.run_id = (str(error) or "it does not answer", self.run_id) if runs else ("", "")
                state = "starting" if runs and isinstance(error, ConnectionRefusedError) else state
            others = info["role"] and not runs and (self.held or not self.may_write)
            state = "foreign" if others else state  # but a master without a lease is closed, whoever runs it
            upstream = [m["name"] for m in self.hello["members"] if m["address"] == info.get("master_host")]
            say("status", state=state, role={"master": "primary", "slave": "standby"}.get(info["role"], "none"),
                writable=self.may_write and state not in ("down", "crashed"), epoch=self.epoch, clean=self.was_closed,
                healthy=state == "running" and not reason, reason=reason or self.doubt, upstream="".join(upstream[:1]),
                streaming=info.get("master_link_status") == "up", system_id="1", timeline=self.timeline, lsn=self.lsn,
                at=now())

    async def look_at_position(self, info: dict[str, str]) -> None:
        serves = self.may_write and self.held
        if not serves or not self.timeline or info["run_id"] != self.run_id:
            at = await self.position()
            if serves and at < [self.timeline, self.lsn]:
                _ = self.servers(signal.SIGKILL) or await self.others()
                raise ValueError("Redis was started outside failoverd, with older data")
            (self.timeline, self.lsn), self.run_id = at, info["run_id"]
        if serves and self.timeline:
            lsn = max(self.lsn + 1, int(info["master_repl_offset"]))
            await self.write(lsn)
            self.lsn = lsn

    def launch(self) -> None:
        self.timeline = self.lsn = 0
        options = "--daemonize yes --supervised no --port {0} --replicaof 127.0.0.1 {0} --shutdown-on-sigterm save"
        if not glob.glob(self.dir + "/*/*.manifest") + glob.glob(self.dir + "/appendonly.aof"):
            options += " --appendonly no"  # or else Redis begins an empty file, and ignores its snapshot
        command = ["redis-server", self.conf, "--dir", self.dir, *options.format(self.port).split()]
        subprocess.run(command, check=True, stdout=sys.stderr)

    async def start(self) -> None:
        while True:
            if not self.servers():
                self.launch()
            with suppress(ConnectionError):
                if (await self.redis("INFO"))["loading"] == "0":
                    break
            await asyncio.sleep(0.02)
        if self.settings("appendonly")[-1:] == ["yes"]:
            await self.redis("CONFIG SET appendonly yes")  # a file that is new begins with all data

    async def close(self, by: int, softly: bool) -> None:
        """On SIGTERM, Redis waits for its replicas, and saves."""
        half, self.pid, softly = (now() + by) // 2, 0, softly and self.run_id != ""  # what others have started goes
        if softly and self.held and self.may_write and self.timeline:
            with suppress(*FAILURES):  # nothing is written behind that: a replica that has it has everything
                async with asyncio.timeout((by - now()) / 4e6), self.looking:
                    self.lsn += 1
                    await self.write(self.lsn, "MULTI; %s; CLIENT PAUSE 60000 WRITE; EXEC; WAIT 1 300")
                    self.closed = [self.timeline, self.lsn]
        while self.servers(signal.SIGTERM if softly and now() < half else signal.SIGKILL) or await self.others():
            await asyncio.sleep(0.02)
        self.was_closed = True

    async def others(self) -> bool:
        """Whether another user's server was there: no signal of ours reaches it, but this command does."""
        try:
            await self.redis("SHUTDOWN NOSAVE")
        except FAILURES as error:
            return not isinstance(error, (ConnectionRefusedError, ValueError))
        return True

    async def do(self, step: str, epoch: int, args: dict[str, Any]) -> None:
        opens = step in ("promote", "restart")
        if opens and not any(self.closed) and not self.servers():
            raise ValueError("Redis exited without a clean shutdown, and may lack its last writes")
        if not opens:
            self.closed = [0, 0]  # from now on, the positions of all decide
        await self.start()
        if opens:
            await self.open(epoch)
        elif step in ("freeze", "bootstrap"):
            await self.redis("REPLICAOF 127.0.0.1 %d" % self.port)
        elif step == "checkpoint" and args.get("restart"):
            await self.save()
        elif args.get("primary"):
            await self.follow(args["primary"], step == "clone")

    async def open(self, epoch: int) -> None:
        await self.look()
        async with self.looking:
            if [self.timeline, self.lsn] < self.closed:
                raise ValueError("Redis has started without its last writes")
            self.closed = [0, 0]
            if not self.may_write or not self.timeline:
                self.timeline, self.may_write, self.doubt = epoch, True, ""
                await self.write(self.lsn + 1, "REPLICAOF NO ONE; %s")
                with suppress(ValueError):  # one is under way
                    await self.redis("BGSAVE SCHEDULE")  # what it starts with after a failure has the new timeline

    async def save(self) -> None:
        with suppress(ValueError):  # one is under way
            await self.redis("BGSAVE SCHEDULE")
        while "1" in ((info := await self.redis("INFO"))["rdb_bgsave_in_progress"], info["aof_rewrite_in_progress"]):
            await asyncio.sleep(0.05)
        if info["rdb_last_bgsave_status"] != "ok":
            raise ValueError("Redis cannot save its data; its log says why")

    async def follow(self, primary: dict[str, Any], whatever_is_lost: bool) -> None:
        await self.look()
        less = not whatever_is_lost and await self.position(primary["address"]) < [self.timeline, self.lsn]
        self.doubt = 'it has data that the master lacks; "failoverctl clone" replaces it' if less else ""
        if less:
            raise ValueError(self.doubt)
        follow = ["REPLICAOF %(address)s %(port)d" % primary]
        if whatever_is_lost:  # who was a master for that moment gets a full copy
            follow = ["MULTI", "REPLICAOF NO ONE", *follow, "EXEC"]
        await self.redis(*follow)
        while (await self.redis("INFO")).get("master_link_status") != "up":
            await asyncio.sleep(0.05)


if __name__ == "__main__":
    asyncio.run(serve(Redis))
