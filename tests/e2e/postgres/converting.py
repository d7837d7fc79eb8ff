"""A pair of PostgreSQL agents, for tests that order the phases of a major upgrade themselves."""
import itertools
import os
import signal
import subprocess
from pathlib import Path

from agents import BIN, STEP_SECONDS, Node, World, processes_in
from expect import kill_pids, run, wait_for
from postgres.situations import own_folder

PROGRAMS = ("initdb", "postgres", "psql", "vacuumdb", "pg_*")
HASHES = """
SELECT relname, (xpath('//h/text()', query_to_xml(
    format('SELECT md5(string_agg(t::text, %L ORDER BY t::text COLLATE "C")) AS h FROM %s t', ',', oid::regclass),
    false, false, '')))[1]
FROM pg_class WHERE relkind IN ('r', 'm') AND relpersistence = 'p'
    AND (relnamespace = 'public'::regnamespace OR relname = 'pg_largeobject') ORDER BY 1
"""


class ConvertingNode(Node):
    def hello(self, **config):
        world = self.world
        return super().hello(**{"version": world.old, "bin_dir": world.bin_of(world.old), **world.config, **config})

    def processes(self):
        return processes_in(os.path.dirname(self.data), ["postgres"])

    @property
    def scratch(self):
        return Path(self.data + ".failoverd-upgrade")

    def move_away(self, name, folder):
        """Makes @name in the data directory a link to a @folder beside that."""
        pids, path = self.processes(), Path(self.data, name)
        kill_pids(pids, signal.SIGSTOP)
        path.symlink_to(path.rename(Path(self.data).with_name(folder)))
        kill_pids(pids, signal.SIGCONT)


class Converting(World):
    """db1 is the master. @postgreses has the folder of each version's programs."""
    make_node = ConvertingNode

    def __init__(self, program, postgreses, old=15, new=18):
        self.postgreses, self.old, self.new, self.config = postgreses, old, new, {}
        super().__init__(program)
        self.one, self.two = self.nodes
        self.number, self.epoch, self.requests, self.last = 1, 1, itertools.count(1), {}
        for version in old, new:
            own_folder(self.bin_of(version), 0o755)
            for path in (path for pattern in PROGRAMS for path in Path(postgreses[version]).glob(pattern)):
                os.symlink(path, Path(self.bin_of(version), path.name))

    def bin_of(self, version):
        return "%s/pg/%d/bin" % (self.dir, version)

    def kill_servers(self):
        def are_gone():
            pids = processes_in(self.dir, ["postgres"])
            kill_pids(sorted(pids))
            return not pids
        wait_for("the servers' end", are_gone)

    def primary(self, epoch=1, **config):
        """Only the usual version has a prepared database."""
        if self.postgreses[self.old] == BIN:
            return super().primary(epoch, **config)
        agent = self.one.start_agent(**config)
        agent.run("bootstrap", epoch, method="initdb")
        agent.hold(epoch)
        done = agent.run("promote", epoch)
        self.one.sql("CREATE TABLE t (id int PRIMARY KEY)")
        return self.one, agent, done

    def begin_program(self, *command):
        process = self.disks.enter_context(subprocess.Popen(self.one.inside(*command), cwd="/"))
        self.disks.callback(process.kill)
        return process

    def begin_sql(self, node, query):
        self.begin_program(BIN + "/psql", "-X", "-h", self.dir, "-p", str(node.port), "-c", query, "postgres")

    def wrap(self, program, script):
        """@script runs in the place of the new version's @program, which is $real there."""
        path = Path(self.bin_of(self.new), program)
        path.unlink()
        path.write_text('#!/bin/sh\nreal=%s/%s\n[ "$1" = -V -o "$1" = --version ] && exec $real "$@"\n%s\n'
                        % (self.postgreses[self.new], program, script), encoding="ascii")
        path.chmod(0o755)

    def prepare(self, force=False):
        """Only on the master."""
        request = {"id": next(self.requests), "action": "prepare", "to": self.new, "force": force}
        self.one.agent.send({"type": "upgrade", "request": request})
        answer = wait_for("the prepared cluster", limit=STEP_SECONDS, condition=lambda: [
            m["answer"] for m in self.one.agent.all("upgrade")
            if m["answer"]["id"] == request["id"] and m["answer"]["done"]])[0]
        assert not [finding for finding in answer["findings"] if finding["level"] == "refusal"]

    def begin(self, phase, **args):
        node = self.two if phase in ("settle", "link") else self.one
        return node.agent, node.agent.begin("upgrade", self.epoch, phase=phase, upgrade=self.number, to=self.new,
                                            **{"from": self.old, **self.last, **args})

    def phase(self, name, ok=True, **args):
        agent, number = self.begin(name, **args)
        done = agent.done(number)
        assert done["ok"] == ok, "%s: %s" % (name, done)
        return done

    def stop(self, force=False):
        """All phases up to the master's shutdown."""
        self.prepare(force)
        self.phase("ready")
        self.stop_now()

    def stop_now(self):
        system_id = self.one.agent.status()["system_id"]
        self.take_checkpoint(self.phase("stop"), system_id)

    def take_checkpoint(self, done, system_id):
        assert done["ok"], done
        self.last = {"checkpoint": done["lsn"], "timeline": done["timeline"], "system_id": system_id}

    def link(self, ok=True, **args):
        return self.phase("link", ok, **{"primary": self.one.member(), **args})

    def conclude_on(self, node, committed):
        node.agent.run("upgrade", self.epoch, phase="conclude", upgrade=self.number, committed=committed,
                       linked=committed, versions=[self.old, self.new] if committed else [self.old])

    def conclude(self, committed):
        """And starts both servers."""
        for node in self.nodes:
            self.conclude_on(node, committed)
        self.one.agent.run("restart", self.epoch)
        self.one.agent.run("slots", self.epoch)
        self.two.agent.run("rejoin", self.epoch, primary=self.one.member())
        self.two.agent.wait_status(state="running", role="standby", streaming=True)
        self.number += 1
        self.last = {}

    def hashes(self, node, databases=("postgres",)):
        return [node.sql(HASHES, database=database) for database in databases]

    def check_equal(self, databases=("postgres",)):
        """Returns the hashes of the tables."""
        for database in databases:
            self.one.sql("CREATE EXTENSION IF NOT EXISTS amcheck", database=database)
        self.caught_up(self.one, self.two)
        for node in self.nodes:
            run(*node.inside(self.bin_of(self.new) + "/pg_amcheck", "--host", self.dir, "--port", str(node.port),
                             "--heapallindexed", *("--database=" + name for name in databases)), cwd="/", timeout=300)
        assert self.hashes(self.one, databases) == self.hashes(self.two, databases)
        return self.hashes(self.one, databases)
