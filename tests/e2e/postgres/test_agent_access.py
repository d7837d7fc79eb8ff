"""What the agents' own sessions need: a database, rights, a line in pg_hba.conf. Others may take it away."""
import os
import shutil
import signal
import subprocess
import threading

import pytest

from agents import BIN, USER, clock
from expect import wait_for
from postgres.situations import copies


def complaints(node, text):
    with open(node.state + "/postmaster.log", errors="replace") as f:
        return sum(text in line for line in f)


def uses(agent, database):
    said = [m["text"] for m in agent.all("log") if "now connects to the database" in m["text"]]
    return said and "the database %s," % database in said[-1]


@pytest.mark.long
def test_database_postgres_is_dropped(w):
    """Another one has its part, and all goes on: a takeover, a rewind, and its return."""
    one, a1, two, a2 = w.pair()
    for node in one, two:  # health checks fail until a job has found another database, and that job may take 10 s
        node.agent.send(node.hello(health_interval_usec=1000000, fall=10))
        node.agent.run("position", 1)  # so it has read that
    one.sql("CREATE DATABASE app")
    began = clock()
    one.sql("DROP DATABASE postgres WITH (FORCE)", database="app")
    for node, agent, role in (one, a1, "primary"), (two, a2, "standby"):
        wait_for("sessions in app", lambda: node.sql(
            "SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = 'failoverd' AND datname = 'app'",
            database="app") == "t")
        agent.wait_status(state="running", role=role, healthy=True, reason="")
        assert complaints(node, '"postgres" does not exist') < 20, node.name
    ill = [m for m in a1.all("status") if m["received"] > began and not m["healthy"]]
    assert not ill, ill[0]
    for node in one, two:
        node.agent.send(node.hello())
    a2.run("freeze", 2)
    a2.hold(2)
    a2.run("promote", 2)
    one.sql("CREATE TABLE only_here (id int)", database="app")
    a1.run("demote", 2, mode="fast")
    done = a1.run("rejoin", 2, primary=two.member(), method="rewind")
    assert not done["diverged"], done
    a1.wait_status(state="running", role="standby", streaming=True, healthy=True)
    two.sql("CREATE DATABASE postgres", database="app")
    for node in one, two:
        wait_for("sessions in postgres", lambda: node.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'failoverd' AND datname = 'app'",
            database="template1") == "0")


def test_long_drop_of_the_database_is_no_illness(w):
    """Until its checkpoint is done, sessions that the drop has ended find nobody who answers."""
    node, agent, _ = w.primary()
    # A busy machine needs some time for a new session, too.
    agent.send(node.hello(health_timeout_usec=2000000, health_interval_usec=1000000))
    node.sql("CREATE DATABASE app")
    agent.run("checkpoint", 1)  # so that the checkpointer is not stopped within the promotion's, holding a lock
    checkpointer = int(node.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    began = clock()
    os.kill(checkpointer, signal.SIGSTOP)
    dropping = threading.Thread(target=node.sql, args=["DROP DATABASE postgres WITH (FORCE)"],
                                kwargs={"database": "app"})
    dropping.start()
    wait_for("four health checks to time out", lambda: clock() > began + 12000000)
    assert dropping.is_alive()
    os.kill(checkpointer, signal.SIGCONT)
    dropping.join()
    wait_for("another database", lambda: uses(agent, "app"))
    ill = [m for m in agent.all("status") if m["received"] > began and not m["healthy"]]
    assert not ill, ill[0]


def test_no_database_is_left_but_templates(w):
    """Sessions in template1 would keep everybody from making the next one."""
    node, agent, _ = w.primary()
    node.sql("DROP DATABASE postgres WITH (FORCE)", database="template1")
    wait_for("another database", lambda: uses(agent, "template1"))
    agent.wait_status(state="running", role="primary", healthy=True, reason="")
    agent.run("checkpoint", 1)
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    node.sql("CREATE DATABASE app", database="template1")
    wait_for("the new database", lambda: uses(agent, "app"))
    agent.wait_status(state="running", role="primary", healthy=True, reason="")


def test_rights_for_a_rewind_come_back(w):
    """They went with the database postgres, or were revoked."""
    one, a1, two, a2 = w.pair()
    one.sql("DROP DATABASE postgres WITH (FORCE)", database="template1")
    # Closed at first: the agent's GRANT would collide with the REVOKE.
    one.sql("CREATE DATABASE postgres ALLOW_CONNECTIONS false", database="template1")
    one.sql("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC", database="template1")
    one.sql("ALTER DATABASE postgres ALLOW_CONNECTIONS true", database="template1")
    wait_for("rights", lambda: one.sql(
        "SELECT has_function_privilege('replicator', 'pg_read_binary_file(text)', 'EXECUTE')"
        " AND has_database_privilege('replicator', 'postgres', 'CONNECT')"
        " AND to_regprocedure('failoverd.configuration()') IS NOT NULL") == "t")
    a2.run("freeze", 1)
    a2.run("demote", 1, mode="fast")
    one.sql("CREATE TABLE t (id int)")
    a2.run("rejoin", 1, primary=one.member(), method="rewind")
    a2.wait_status(state="running", role="standby", streaming=True)


def write_hba(node, path, *lines):
    with open(path, "w") as f:
        f.write("\n".join(lines) + "\n")
    shutil.chown(path, USER, USER)
    os.kill(node.postmaster(), signal.SIGHUP)


def test_pg_hba_conf_without_the_local_superuser(w):
    """Sessions that are there go on, so that nothing seems to be wrong."""
    node, agent, _ = w.primary()
    write_hba(node, node.data + "/pg_hba.conf", "host all app 10.0.0.0/24 scram-sha-256")
    wait_for("access", lambda: node.sql("SELECT 1", ok=False) == "1")
    agent.run("checkpoint", 1)
    agent.wait_status(state="running", healthy=True, reason="")
    # For who has other lines for that user, ours is not in the way.
    write_hba(node, node.data + "/pg_hba.conf", "local all all trust")
    agent.send(node.hello())
    agent.run("checkpoint", 1)
    with open(node.data + "/pg_hba.conf") as f:
        assert "peer" not in f.read()


def test_refused_session_is_named(w):
    """Where pg_hba.conf is not ours to change."""
    node, agent, _ = w.primary()
    place = os.path.join(w.dir, "of-root")
    os.mkdir(place, 0o755)
    hba = place + "/pg_hba.conf"
    write_hba(node, hba, "local all all peer")
    node.sql("ALTER SYSTEM SET hba_file = '%s'" % hba)
    agent.run("demote", 1, mode="fast")
    agent.run("restart", 1)
    agent.wait_status(state="running", healthy=True, reason="")
    write_hba(node, hba, "host all app 10.0.0.0/24 scram-sha-256")
    wait_for("the reason", lambda: "pg_hba.conf" in agent.status()["reason"])
    assert agent.status()["healthy"], agent.status()
    done = agent.run("checkpoint", 1, ok=False)
    assert "pg_hba.conf" in done["error"], done
    write_hba(node, hba, "local all all peer")
    agent.wait_status(state="running", healthy=True, reason="")
    agent.run("checkpoint", 1)


def test_checkpoint_leaves_no_session_behind(w):
    node, agent, _ = w.primary()
    for _ in range(2):  # the first may follow the promotion's own checkpoint
        agent.run("checkpoint", 1)
    os.kill(agent.process.pid, signal.SIGSTOP)  # or the next periodic check would close it
    try:
        wait_for("the end of the session", lambda: node.sql(
            "SELECT count(*) FROM pg_stat_activity WHERE query = 'CHECKPOINT'") == "0")
    finally:
        os.kill(agent.process.pid, signal.SIGCONT)


def test_socket_that_is_gone_is_named(w):
    """As when somebody clears /run: no order waits for it without end."""
    node, agent, _ = w.primary()
    path = os.path.join(w.dir, ".s.PGSQL.%d" % node.port)
    os.rename(path, path + ".away")
    agent.done(agent.begin("checkpoint", 1))  # uses up the session that a periodic check may have opened already
    done = agent.run("checkpoint", 1, ok=False)
    assert "No such file" in done["error"], done
    os.rename(path + ".away", path)
    agent.wait_status(state="running", healthy=True, reason="")
    agent.run("checkpoint", 1)


def pair_with_certificates(w):
    """Returns the options that the agents need for it."""
    one, a1, _ = w.primary()
    two = w.nodes[1]
    for name in ("server", "other"):
        subprocess.run(one.inside("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                                  "-nodes", "-subj", "/CN=127.0.0.1", "-keyout", name + ".key", "-out", name + ".crt"),
                       cwd=w.dir, check=True, capture_output=True)
    cert, key = w.dir + "/server.crt", w.dir + "/server.key"
    for name, value in {"ssl_cert_file": cert, "ssl_key_file": key, "ssl_ca_file": cert, "ssl": "on"}.items():
        one.sql("ALTER SYSTEM SET %s = '%s'" % (name, value))
    hba = one.data + "/pg_hba.conf"
    with open(hba) as f:
        text = f.read().replace("/32 scram-sha-256", "/32 scram-sha-256 clientcert=verify-ca")
    write_hba(one, hba, "hostnossl all,replication all all reject", text.replace("\nhost ", "\nhostssl "))
    moved = one.hello()
    moved["members"].append({"name": "db3", "address": "127.0.0.3", "port": one.port})
    a1.send(moved)
    wait_for("the new member's lines", lambda: one.sql(
        "SELECT count(*) FROM pg_hba_file_rules WHERE address = '127.0.0.3' AND type = 'hostssl'"
        " AND options::text ~ 'clientcert'") == "2")
    plain = subprocess.run([BIN + "/psql", "-wc", "", "host=127.0.0.1 port=%d user=replicator dbname=postgres "
                            "sslmode=disable" % one.port], capture_output=True, text=True)
    assert "rejects connection" in plain.stderr, plain

    tls = dict(sslmode="verify-full", sslcert=cert, sslkey=key)
    a2 = two.start_agent(sslrootcert=w.dir + "/other.crt", **tls)
    assert "certificate verify failed" in a2.run("clone", 1, ok=False, primary=one.member())["error"]
    a2.send(two.hello(sslrootcert=cert, **tls))
    a2.run("clone", 1, primary=one.member())
    assert one.sql("SELECT DISTINCT client_dn FROM pg_stat_ssl JOIN pg_stat_replication USING (pid)"
                   " WHERE state <> 'startup'") == "/CN=127.0.0.1"
    return dict(tls, sslrootcert=cert)


@pytest.mark.needs("openssl")
def test_members_verify_each_other_and_plain_connections_stay_rejected(w):
    pair_with_certificates(w)


@pytest.mark.long
@pytest.mark.needs("openssl")
def test_a_rewind_uses_the_certificates(w):
    tls = pair_with_certificates(w)
    one, two = w.nodes
    # The rewind moves all of these: a file, one in a directory, a link, and the target of a link.
    subprocess.run(one.inside("sh", "-ec", 'mkdir tls; cp -p "$0" tls/key; cp "$1" ca; ln -s "$1" cert; cp -p "$2" pw;'
                              ' ln -s "$PWD/pw" "$2.link"', tls["sslkey"], tls["sslcert"], w.passfile),
                   cwd=one.data, check=True)
    tls.update(sslkey=one.data + "/tls/key", sslrootcert=one.data + "/ca", sslcert=one.data + "/cert")
    one.agent.send(one.hello(passfile=w.passfile + ".link", **tls))
    w.caught_up(one, two)
    two.agent.run("freeze", 1)
    one.sql("INSERT INTO t VALUES (1)")
    one.agent.run("demote", 1, mode="fast")
    two.agent.hold(2)
    two.agent.run("promote", 2)
    one.agent.run("rejoin", 2, primary=two.member(), method="rewind")
    w.caught_up(two, one)
    assert one.agent.wait_logged("rewinding to") and not copies(one.agent)
    assert one.sql("SELECT count(*) FROM t") == "0"
    assert two.sql("SELECT count(*) FROM pg_hba_file_rules WHERE user_name = '{replicator}'"
                   " AND options::text ~ 'clientcert' IS NOT TRUE") == "0"
