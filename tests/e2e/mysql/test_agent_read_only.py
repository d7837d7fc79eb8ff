"""A standby refuses an application's writes, whatever privileges its account was given."""

import subprocess

import pytest

from agents import ask
from expect import LIMIT, wait_for
from harness.selection import databases
from mysql.servers import CLIENT, POLL, on_both
from mysql.steps import fail_over, hardened, wait_reason

ACCOUNTS = """
CREATE USER shop@localhost; GRANT ALL ON *.* TO shop@localhost WITH GRANT OPTION;
CREATE USER `it's``odd`@localhost; GRANT ALL ON *.* TO `it's``odd`@localhost;
CREATE ROLE boss; GRANT ALL ON *.* TO boss; CREATE USER clerk@localhost; GRANT boss TO clerk@localhost;
CREATE USER reader@localhost; GRANT SELECT ON *.* TO reader@localhost
"""


def client(node, user):
    return [*CLIENT, "-S", node.socket, "-u", user, "--unbuffered", "--skip-reconnect", "--force", "-NB"]


def session(node, user, statements):
    """One that has run the statements, and waits for more."""
    opened = subprocess.Popen(client(node, user), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True)
    node.world.clients.append(opened)
    opened.stdin.write(statements + "SELECT 'open';\n")
    opened.stdin.flush()
    assert opened.stdout.readline() == "open\n"
    return opened


def refuses(node, user, before=""):
    """The statement changes no row, so a standby that accepts it stays equal."""
    done = subprocess.run([*client(node, user), "-e", before + "DELETE FROM test.t WHERE id < 0"], capture_output=True,
                          text=True, timeout=LIMIT, check=False)
    assert not done.stderr or "ERROR 1290" in done.stderr, done.stderr
    return bool(done.stderr)


@on_both
@pytest.mark.per_version
def test_all_privileges_do_not_write_on_a_standby(w):
    """Neither through a role, nor in a session that was open before, nor on an old master as soon as it starts."""
    logins = [("shop", ""), ("it's`odd", ""), ("clerk", "SET ROLE boss;")]
    one, a1, two, a2 = w.pair()
    a2.kill()
    one.sql(ACCOUNTS, user="root")
    w.caught_up(one, two)
    sessions = [session(two, *login) for login in logins]
    reader, written = session(two, "reader", ""), one.written()
    a2 = two.start_agent()
    if not w.is_mysql:
        for agent in a1, a2:
            wait_for("three revocations", lambda a=agent: len(a.logged("revoked READ_ONLY ADMIN")) == 3)
    for number, opened in enumerate(sessions):
        assert "ERROR" in opened.communicate("INSERT INTO test.t VALUES (%d);" % number, LIMIT)[0]
    assert reader.communicate("SELECT count(*) FROM test.t;", LIMIT)[0] == "0\n"
    assert all(refuses(two, *login) and not refuses(one, *login) for login in logins)
    assert one.written() == two.written() == written

    fail_over(one, a1, two, a2)
    a1.run("start", 2)
    assert all(refuses(one, *login) and not refuses(two, *login) for login in logins)


@databases(long=["mariadb"])
@pytest.mark.per_version
def test_minimal_privileges_are_enough_and_those_of_version_1_2_are_reported(w):
    node = w.nodes[0]
    hardened(node)
    grants = "\n".join(line["statement"] for line in ask(node, "grants"))
    node.sql(grants + "REVOKE GRANT OPTION ON *.* FROM mysql@localhost;"
             "REVOKE SELECT ON mysql.global_priv FROM mysql@localhost;" + ACCOUNTS, user="root")
    agent = node.start_agent()
    agent.run("bootstrap", 1, method="adopt")
    agent.hold(1)
    agent.run("promote", 1)
    wait_reason(agent, "cannot check which accounts", healthy=True)
    node.sql(grants, user="root")
    wait_for("three revocations", lambda: len(agent.logged("revoked READ_ONLY ADMIN")) == 3)
    wait_for("no finding", lambda: not agent.status()["findings"], poll=POLL)
