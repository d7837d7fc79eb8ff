"""One round of a soak: faults, burdens and operators' commands that overlap, and then the checks."""

import contextlib
import dataclasses
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Sequence

import faults
from expect import now, wait_for
from lab import SERVICE, Node
from pairlab import Journal, exit_of, hold_fault
from soak import burdens, checks
from soak.setups import SUSPEND_TIMEOUT
from synclab import service

FAULTS_OF_MEMBERS = [faults.power_failure, faults.isolated, faults.deaf, faults.mute, faults.engine_killed,
                     faults.executor_killed]
FAULTS_OF_DATABASES = [*FAULTS_OF_MEMBERS, faults.killed, faults.frozen, faults.disk_full, faults.agent_killed]
# What a node's journal says at each step of a change of role.
STEPS = ["role=" + role for role in ("switching", "demoting", "releasing", "suspended", "campaigning", "promoting",
                                     "master")]
AIM_SECONDS = 10  # a fault whose step has not come by then strikes anyway
WORK_SECONDS = 15  # at most; often more than checks.FEW_SECONDS, so that clients must not wait for it
UPDATES_MAX = 100  # of the ballast in a round, so that the logs fit on the disks


@dataclasses.dataclass
class Command:
    node: Node
    words: Sequence[str]
    has_happened: Callable[[], bool] | None = None  # if its success leaves a trace that no fault can erase
    undo: Sequence[str] = ()


class Round:
    def __init__(self, lab, clients, dice, aim=None):
        self.lab, self.clients, self.dice, self.aim = lab, clients, dice, aim
        self.master, self.standby = checks.heals(lab, clients)
        self.epoch = service(self.master)["epoch"]
        self.servers = {node: node.postmaster() for node in lab.databases()}
        self.boots = {node: node.supervisor for node in lab.databases()}
        self.journals = [Journal(node) for node in lab.databases()]
        self.began, self.is_over = now(), threading.Event()

    def say(self, node, text):
        role = {self.master: "master", self.standby: "standby"}.get(node, "member")
        print("  %5.1f s  %s %s: %s\n" % (now() - self.began, role, node.name, text), end="", flush=True)

    def has_moved(self):
        return any(change["node"] == self.standby.name for change in checks.changes_after(self.lab.db1, self.epoch))

    def has_new_server(self, node):
        return node.postmaster() != self.servers[node]

    def is_in_maintenance(self, node):
        return any(m["name"] == node.name and m.get("maintenance") for m in node.ctl_json("status")["members"])

    def commands(self):
        anywhere = self.dice.choice([self.master, self.standby, *(n for n in self.lab.nodes.values() if n.witness)])
        either = self.dice.choice([self.master, self.standby])
        return [
            Command(anywhere, ["switchover", SERVICE, "--to", self.standby.name], self.has_moved),
            Command(self.master, ["drain"]),
            Command(either, ["restart", SERVICE], lambda: self.has_new_server(either)),
            Command(anywhere, ["restart", SERVICE, "--all"], lambda: all(map(self.has_new_server, self.servers))),
            Command(self.standby, ["clone", SERVICE], lambda: self.has_new_server(self.standby)),
            Command(anywhere, ["pause", SERVICE, *self.dice.choice([[], ["--keep-master"]])],
                    lambda: service(anywhere)["paused"], ["resume", SERVICE]),
            Command(either, ["maintenance", "begin"], lambda: self.is_in_maintenance(either),
                    ["maintenance", "end", "--force"]),
            Command(anywhere, ["cancel", SERVICE]),
            Command(anywhere, ["reload"]),
        ]

    def give(self, command, delay):
        hold_fault(delay)
        self.say(command.node, " ".join(command.words))
        status, output = exit_of(command.node, "--timeout", "60s", *command.words, timeout=checks.LIMIT)
        self.say(command.node, "%s exits with %d: %s" % (command.words[0], status, output.strip().split("\n")[-1]))
        return status, output

    def strike(self, node, fault, step, delay, length):
        def has_come():
            return step and any(step in journal.text() for journal in self.journals)

        end = now() + (AIM_SECONDS if step else delay)
        wait_for("the moment", lambda: now() > end or has_come(), poll=0.005)
        self.say(node, "%s for %.1f s%s" % (fault.__name__, length, " at " + step if has_come() else ""))
        with contextlib.contextmanager(fault)(self.lab, node):
            hold_fault(length)

    def write_heavily(self):
        for _ in range(UPDATES_MAX):
            if not self.is_over.wait(0.05):
                self.lab.update_ballast()

    def draw_faults(self, has_commands):
        """At most one on each machine. A fault is aimed only if something else can start a change of role."""
        dice = self.dice
        nodes = [self.master, self.master, self.standby, *(n for n in self.lab.nodes.values() if n.witness)]
        for number, node in enumerate(dict.fromkeys(dice.sample(nodes, dice.choice([1, 1, 2, 2, 3])))):
            step = dice.choice([None, dice.choice(STEPS)])
            yield (node, dice.choice(FAULTS_OF_MEMBERS if node.witness else FAULTS_OF_DATABASES),
                   (self.aim or step) if number or has_commands else None, dice.uniform(0, 3),
                   dice.uniform(0, 3 * SUSPEND_TIMEOUT))

    def planned_changes(self):
        """The commands that take the master's database away from its clients."""
        return [command for command in self.commands() if command.words[0] in ("switchover", "drain")] + [
            Command(self.master, ["restart", SERVICE], lambda: self.has_new_server(self.master)),
            Command(self.master, ["maintenance", "begin"], lambda: self.is_in_maintenance(self.master),
                    ["maintenance", "end", "--force"]),
        ]

    @contextlib.contextmanager
    def burdened(self, chosen):
        """Gives the clients whose work is under way."""
        with contextlib.ExitStack() as stack:
            clients = []
            for burden in chosen:
                seconds = self.dice.uniform(5, WORK_SECONDS)
                self.say(self.standby if burden is burdens.closed_port else self.master, burden.__name__)
                clients.append(stack.enter_context(burden(self.lab, self.master, self.standby, seconds)))
            yield [client for client in clients if client]

    def play(self):
        """All dice are thrown in this thread, so that a seed gives the same plan again."""
        if self.aim or self.dice.random() < 0.6:
            with self.burdened(self.dice.sample(burdens.ALL, self.dice.choice([0, 0, 1, 2]))):
                commands = self.dice.sample(self.commands(), self.dice.randint(0, 2))
                answers = self.play_faults(commands)
            self.clean_up(commands, answers)
        else:
            self.play_planned(self.dice.choice(self.planned_changes()),
                              self.dice.sample(burdens.ALL, self.dice.randint(0, 3)))

    def play_planned(self, command, chosen):
        """Without a fault. The command may refuse, but the burdens stay until clients are seen to be served."""
        with self.burdened(chosen) as workers:
            since = now()
            answer = self.give(command, self.dice.uniform(0, 2))
            waited = checks.clients_wait_briefly(self.clients.remote, since)
            self.say(self.master, "clients have waited for %.1f s" % waited)
            checks.outage_is_reported(self.master, self.epoch, answer[1], waited)
            for worker in workers:
                checks.work_is_spared(worker)
        self.clean_up([command], [answer])

    def play_faults(self, commands):
        """Returns the answers to the commands."""
        with ThreadPoolExecutor(8) as threads:
            if self.dice.random() < 0.5:
                self.say(self.master, "heavy writes")
                threads.submit(self.write_heavily)
            given = [threads.submit(self.give, command, self.dice.uniform(0, 3)) for command in commands]
            for struck in [threads.submit(self.strike, *fault) for fault in self.draw_faults(bool(commands))]:
                struck.result()
            answers = [command.result() for command in given]
            self.is_over.set()
        return answers

    def clean_up(self, commands, answers):
        for node in self.lab.nodes.values():
            insist(node, "wait", "quorum")
        for command, answer in zip(commands, answers):
            checks.command_was_truthful(*answer, command.has_happened)
        for command in commands:
            if command.undo:
                insist(command.node, *command.undo)
        wait_for("the end of the pause", self.end_keeping, checks.LIMIT, checks.POLL)
        wait_for("the end of all procedures", self.finish_procedures, checks.LIMIT, checks.POLL)

    def finish_procedures(self):
        """Repeats each command that "status" calls unfinished, as it advises."""
        left = [record for record in service(self.master).get("procedures", []) if record["state"] != "ended"]
        for record in left:
            if record["state"] == "unfinished":
                self.give(Command(self.lab.nodes[record["node"]], record["command"].split()), 0)
        return not left

    def end_keeping(self):
        """A kept master that has rebooted cannot tell itself from a copy, so the operator must vouch for it."""
        seen = service(self.master)
        for node, boot in self.boots.items():
            if seen.get("master_kept") and seen["holder"] == node.name and node.supervisor is not boot and \
                    not node.database_pids():
                self.give(Command(node, ["resume", SERVICE, "--master-is-off"]), 0)
        return not seen.get("master_kept")

    def judge(self, written_off):
        """Returns the acknowledged values that are missing, other than those @written_off in earlier rounds."""
        master, _ = checks.heals(self.lab, self.clients)
        self.clients.check_one_writable()
        missing = set(self.lab.missing(self.clients.acks())) - written_off
        checks.loss_is_permitted(self.lab.replication, missing)
        checks.loss_is_reported(master, self.epoch, self.lab.replication, missing)
        checks.data_are_equal(self.lab, self.clients)
        for change in checks.changes_after(master, self.epoch):
            print("           -> %s: %s. %s" % (change["node"], change.get("summary") or change["text"],
                                                change["loss"]["text"]))
        return missing


def insist(node, *words):
    wait_for(" ".join(words), lambda: exit_of(node, "--timeout", "20s", *words)[0] == 0, checks.LIMIT, checks.POLL)
