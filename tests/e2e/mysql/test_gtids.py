"""Random sets of GTIDs, of which a real MariaDB and a real MySQL say the same as election/base/gtid.h.

SEED in the environment chooses other sets."""

import contextlib
import os
import random
import re
import shutil
import subprocess
import tempfile

import pytest

from expect import LIMIT, Failure, check, equal, wait_for
from harness.selection import databases

USER = "mysql"
SETS = 3000
HISTORIES = 200
UUIDS = ["3e11fa47-71ca-11e1-9e33-c80aa942956%d" % i for i in range(4)]


@pytest.fixture
def draw(mysql_bin, sandbox):
    return random.Random(int(os.environ.get("SEED", "1")))


class Server:
    """One without a network, in a folder of its own."""

    def __init__(self, folder, program, make, *options):
        self.socket = os.path.join(folder, "socket")
        data = "--datadir=" + os.path.join(folder, "data")
        shutil.chown(folder, USER, USER)
        self.log = open(os.path.join(folder, "log"), "w+b")
        user = {"user": USER, "group": USER, "extra_groups": [], "cwd": folder, "stdin": subprocess.DEVNULL}
        subprocess.run([*make, data], check=True, stdout=self.log, stderr=self.log, timeout=300, **user)
        self.process = subprocess.Popen(
            [program, "--no-defaults", data, "--socket=" + self.socket, "--skip-networking",
             "--pid-file=" + os.path.join(folder, "pid"), *options], stdout=self.log, stderr=self.log, **user)

    def stop(self):
        self.process.kill()
        self.process.wait()
        self.log.close()

    def sql(self, *statements):
        """The rows of all of them, as text."""
        r = subprocess.run(["mariadb", "--no-defaults", "--socket=" + self.socket, "--user=root", "-NBr"],
                           input=";\n".join(statements) + ";\n", capture_output=True, text=True, timeout=300,
                           check=False)
        if r.returncode != 0:
            raise Failure(r.stderr)
        return r.stdout.splitlines()

    def answers(self):
        if self.process.poll() is not None:
            self.log.seek(0)
            raise Failure(self.log.read().decode(errors="replace")[-2000:])
        with contextlib.suppress(Failure):
            return self.sql("SELECT 1") == ["1"]
        return False


@contextlib.contextmanager
def server(program, make, *options):
    folder = tempfile.mkdtemp(prefix="gtids-")
    one = None
    try:
        one = Server(folder, program, make, *options)
        wait_for("the server", one.answers, poll=0.1)
        yield one
    finally:
        if one:
            one.stop()
        shutil.rmtree(folder)


def mariadb():
    options = ["--log-bin", "--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0", "--skip-log-error"]
    return server("mariadbd", ["mariadb-install-db", "--no-defaults", "--auth-root-authentication-method=normal"],
                  *options)


def ours(build, questions):
    """What our own arithmetic answers to each (operation, set, set)."""
    r = subprocess.run([os.path.join(build, "e2e/gtid-sums")], input="".join("\t".join(q) + "\n" for q in questions),
                       capture_output=True, text=True, timeout=LIMIT, check=False)
    check(r.returncode == 0, r.stderr)
    return r.stdout.splitlines()


def compare(questions, found, wanted):
    equal(len(found), len(wanted), "answers")
    for question, one, other in zip(questions, found, wanted):
        equal(one, other, " ".join(question))


def mariadb_positions(draw):
    """Two positions, and whether the same servers wrote what the second one ends with."""
    first = {domain: (draw.randint(1, 3), draw.randint(1, 9)) for domain in range(3) if draw.random() < 0.8}
    second = {domain: (first[domain][0] if domain in first and draw.random() < 0.9 else 7, draw.randint(1, 9))
              for domain in range(3) if draw.random() < 0.5}
    same = all(first.get(domain, (0,))[0] == there[0] for domain, there in second.items())
    return *(",".join("%d-%d-%d" % (domain, *there) for domain, there in p.items()) for p in (first, second)), same


@databases("mariadb")
def test_mariadb_reaches_what_we_contain(build, draw):
    """MASTER_GTID_WAIT() looks at numbers alone; that an equal number is another server's transaction, we add."""
    pairs = [mariadb_positions(draw) for _ in range(SETS)]
    with mariadb() as db:
        waits = db.sql(*("SET GLOBAL gtid_slave_pos = '%s'; SELECT MASTER_GTID_WAIT('%s', 0)" % pair[:2]
                         for pair in pairs))
    questions = [("contains", *pair[:2]) for pair in pairs]
    wanted = ["1" if wait == "0" and pair[2] else "0" for wait, pair in zip(waits, pairs)]
    check(min(wanted.count("0"), wanted.count("1")) > SETS / 10, "these sets show nothing")
    compare(questions, ours(build, questions), wanted)


def transactions(draw, servers):
    """Statements that write as these servers would, in two domains; and how many transactions they are."""
    rows = [(draw.randint(0, 1), draw.choice(servers)) for _ in range(draw.randint(0, 8))]
    return ["SET SESSION gtid_domain_id = %d, SESSION server_id = %d; INSERT INTO test.t VALUES (1)" % row
            for row in rows], len(rows)


@databases("mariadb")
def test_mariadb_histories_part_where_we_say(build, draw):
    """Two servers go different ways behind what both have, each with masters of its own."""
    state = "SELECT @@GLOBAL.gtid_binlog_state; SELECT @@GLOBAL.gtid_binlog_pos"
    statements, lengths, questions, wanted = [], [], [], []
    for _ in range(HISTORIES):
        common, _ = transactions(draw, (1, 2, 3, 4))
        one, n = transactions(draw, (1, 2))
        other, m = transactions(draw, (3, 4))
        lengths.append((n, m))
        statements += ["RESET MASTER", *common, "SET @common = @@GLOBAL.gtid_binlog_state", state, *one, state,
                       "RESET MASTER", "SET GLOBAL gtid_binlog_state = @common", *other, state]
    with mariadb() as db:
        rows = db.sql("SET sql_log_bin = 0", "CREATE TABLE test.t (a INT) ENGINE = MyISAM", "SET sql_log_bin = 1",
                      *statements)
    equal(len(rows), 6 * HISTORIES, "rows")
    for i, (n, m) in enumerate(lengths):
        common, _, one, end, other, _ = rows[6 * i:6 * i + 6]
        numbers = {gtid.split("-")[0]: int(gtid.split("-")[2]) for gtid in end.split(",") if gtid}
        for question, answer in (
                (("lacks", one, other), n), (("lacks", other, one), m), (("lacks", one, ""), sum(numbers.values())),
                (("contains", one, common), 1), (("contains", common, one), int(n == 0)),
                (("contains", other, one), int(n == 0))):
            questions.append(question)
            wanted.append(str(answer))
    compare(questions, ours(build, questions), wanted)


def mysql_set(draw):
    """In any order, with spaces, capitals, and intervals that overlap."""
    parts = []
    for uuid in draw.sample(UUIDS, draw.randint(0, 3)):
        part = uuid.upper() if draw.random() < 0.2 else uuid
        for tag in draw.sample(["", ":red", ":Blue_2"], draw.randint(1, 3)):
            intervals = ["%d-%d" % (a, a + draw.randint(0, 12)) if draw.random() < 0.7 else str(a)
                         for a in (draw.randint(1, 40) for _ in range(draw.randint(1, 4)))]
            parts.append(part + tag + ":" + ":".join(intervals))
    return draw.choice([",", ", "]).join(parts)


@databases("mysql")
def test_mysql_calculates_as_we_do(build, mysql_bin, draw):
    program = os.path.join(mysql_bin, "mysqld")
    pairs = [(mysql_set(draw), mysql_set(draw)) for _ in range(SETS)]
    with server(program, [program, "--no-defaults", "--initialize-insecure"], "--mysqlx=OFF", "--skip-log-bin") as db:
        print(db.sql("SELECT VERSION()")[0])
        rows = db.sql(*("SELECT CONCAT(GTID_SUBSET('%s', '%s'), ' ', REPLACE(GTID_SUBTRACT('%s', '%s'), '\\n', ''))"
                        % (b, a, a, b) for a, b in pairs))
    questions = [(operation, *pair) for pair in pairs for operation in ("contains", "subtract")]
    wanted = [part for row in rows for part in row.split(" ", 1)]
    check(wanted[::2].count("1") > SETS / 100, "these sets show nothing")
    compare(questions, ours(build, questions), wanted)
    # The number of transactions, by the intervals that the server prints.
    rests = wanted[1::2]
    numbers = [sum(int(b or a) - int(a) + 1 for a, b in re.findall(r":(\d+)(?:-(\d+))?(?=[:,]|$)", rest))
               for rest in rests]
    questions = [("lacks", rest, "") for rest in rests]
    compare(questions, ours(build, questions), [str(n) for n in numbers])
