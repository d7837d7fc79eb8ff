"""A cluster on booted machines that gets further nodes and services, while clients write."""

import contextlib
import glob
import json
import os
import signal
import subprocess

from expect import equal, now, run, wait_for
from lab import Writer
from machines.debian import Machine
from machines.guided import LIMIT, OTHERS, begin, join, lines_in, status
from machines.pair import ADDRESS, CONFIGURATION, POSTGRESQL, SERVICE, Pair

SECOND_DATA = "/var/lib/postgresql/%s/second" % POSTGRESQL
SECOND_ADDRESS = "10.0.0.101"
SECOND_PORT = 5433


def psql(machine, query, port=5432):
    return machine.run("runuser", "-u", "postgres", "--", "psql", "-XAtq", "-p", str(port), "-c", query).strip()


def _own_data_dir(machine):
    """A clone cannot rename a folder of the image."""
    if os.path.isdir(machine.root + "/var/lib/mysql"):
        run("sh", "-ec", "cp -a mysql copy; rm -r mysql; mv copy mysql", cwd=machine.root + "/var/lib")


def spare(lab: Pair, name, address, postgresql=True):
    """One more machine, which has booted and has the packages."""
    machine = lab.machines[name] = Machine(lab, name, address, lab.layers)
    _own_data_dir(machine)
    machine.boot()
    lab.install(machine)
    if postgresql:
        machine.run("apt-get", "install", "-y", "-q", "postgresql", timeout=LIMIT)
    return machine


def set_up(lab: Pair):
    """The guided set-up of db1, db2 and the witness, with PostgreSQL. Returns a client that writes to the service."""
    for machine in lab.machines.values():
        lab.install(machine)
    lab.on_each(lab.databases(), "apt-get", "install", "-y", "-q", "postgresql")
    lines = begin(lab.db1, *OTHERS, "--restart", "--vip", ADDRESS, "--service", SERVICE, "--clients", "10.0.0.0/24")
    join(lab.witness, lines)
    join(lab.db2, lines)
    lab.add_clients()
    return writing(lab.write(ADDRESS, "-i", "20", "-t", "30000"))


def writing(client):
    wait_for("the first write", client.last_ack)
    return client


def write_to_mysql(lab: Pair, address):
    client = Writer(lab.client(os.path.join(lab.build, "e2e", "writer-mysql"), "-i", "20", "-t", "30000", address,
                               "3306"))
    lab.clients.append(client)
    return writing(client)


def create_second_database(machine):
    """PostgreSQL in SECOND_DATA, with the user and the table of the clients."""
    machine.run("pg_createcluster", "--start", "--port", str(SECOND_PORT), POSTGRESQL, "second")
    psql(machine, "CREATE ROLE app LOGIN SUPERUSER PASSWORD 'app'; CREATE TABLE ledger (n bigint PRIMARY KEY)",
         SECOND_PORT)


def lines_of(machine, *words):
    """Runs "member invite", "member replace" or "add" from a script. Returns the lines, for join()."""
    return lines_in(machine.run("failoverctl", *words, "--yes", timeout=LIMIT))


def _step_of(machine):
    for path in glob.glob(machine.root + CONFIGURATION + "*.procedure"):
        with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8") as file:
            return json.load(file).get("step")
    return None


def interrupt_at_each_step(machine, words, how=signal.SIGINT):
    """Repeats the command, and interrupts it whenever it has begun a further step. Returns those steps, and what
    the last run has said."""
    seen = []
    while True:
        with open(machine.folder + "/said", "w+", encoding="utf-8") as said, subprocess.Popen(
                machine.inside("env", "--default-signal", *words), stdin=subprocess.DEVNULL, stdout=said,
                stderr=subprocess.STDOUT, start_new_session=True) as process:
            wait_for("a further step", lambda: process.poll() is not None or _step_of(machine) not in [None, *seen],
                     limit=LIMIT, poll=0.001)
            if process.poll() is not None:
                said.seek(0)
                text = said.read()
                assert process.returncode == 0, (seen, text)
                return seen, text
            seen.append(_step_of(machine))
            os.killpg(process.pid, how)
        wait_for("its end", lambda: " ".join(words[:3]) + " " not in machine.run("ps", "-eo", "args").replace(
            "failoverctl add --in-background", ""))


@contextlib.contextmanager
def undisturbed(*clients):
    """These clients get no error meanwhile, and still write afterwards."""
    since = now()
    yield
    done = now()
    for client in clients:
        wait_for("a later write", lambda client=client: client.last_ack() > done)
        equal(client.errors(since), [], "what the client complained about")


def check_acknowledged(client, ask):
    """@ask gets a query, and returns the master's answer."""
    acknowledged = {n for n, _ in client.acks()}
    equal(sorted(acknowledged - set(map(int, ask("SELECT n FROM ledger").split()))), [], "what is lost")


def members_in_files(machine):
    """{name: address}, which the machine's files have."""
    members, name = {}, None
    for words in map(str.split, machine.run("failoverctl", "config", "dump").splitlines()):
        if words[0] == "member":
            name = words[1].strip('"')
        elif words[0] == "address" and name:
            members[name], name = words[2].strip('"'), None
    return members


def check_well(*machines):
    """These are all members. Each says that all is well, and its files have the cluster's list."""
    for machine in machines:
        machine.run("failoverctl", "wait", "well", "--timeout", "120s", timeout=LIMIT)
    listed = {member["name"]: member["address"] for member in status(machines[0])["members"]}
    equal(sorted(listed.values()), sorted(machine.address for machine in machines), "the members")
    for machine in machines:
        wait_for("the files of " + machine.name, lambda machine=machine: members_in_files(machine) == listed, poll=0.2)
