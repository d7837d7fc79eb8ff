"""What preflight says of a PostgreSQL server, and roles made by nothing but what "failoverctl grants" prints."""
import subprocess

import pytest

from agents import BIN, USER, ask, missing
from expect import wait_for


@pytest.mark.per_version
def test_printed_rights_are_enough(w):
    """In a cluster that another superuser has made."""
    one, two = w.nodes
    subprocess.run(node_command(one, "initdb", "-D", one.data, "-U", "admin", "--auth=trust"), check=True,
                   stdout=subprocess.DEVNULL)
    with open(one.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("port = %d\nunix_socket_directories = '%s'\nwal_log_hints = on\n"
                   "dynamic_shared_memory_type = mmap\n" % (one.port, w.dir))
    subprocess.run(node_command(one, "pg_ctl", "-D", one.data, "-w", "-l", "/dev/null", "start"), check=True,
                   stdout=subprocess.DEVNULL)
    assert any(USER in text for text in missing(one)), missing(one)
    psql = node_command(one, "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-h", w.dir, "-p", str(one.port), "-U", "admin",
                        "-d", "postgres")
    statements = "\n".join(line["statement"] for line in ask(one, "grants"))
    subprocess.run(psql, input=statements, text=True, check=True, cwd="/")
    assert not missing(one), missing(one)
    a1, a2 = one.start_agent(), two.start_agent()
    a1.wait_status(state="running")
    a1.run("bootstrap", 1, method="adopt-restart")
    a1.hold(1)
    a1.run("promote", 1)
    a1.wait_status(state="running", role="primary", writable=True, healthy=True)
    a2.run("clone", 1, primary=one.member())
    a2.wait_status(state="running", role="standby", streaming=True)


def node_command(node, program, *args):
    return node.inside(BIN + "/" + program, *args)


def test_preflight_leaves_a_restart_to_patroni(w):
    def advice():
        return next(line for line in ask(one, "preflight") if "standbys need:" in line["text"])

    one = w.nodes[0]
    subprocess.run(node_command(one, "initdb", "--no-sync", "-D", one.data), check=True, stdout=subprocess.DEVNULL)
    with open(one.data + "/postgresql.conf", "a", encoding="ascii") as file:
        file.write("port = %d\nunix_socket_directories = '%s'\nmax_wal_senders = 0\n" % (one.port, w.dir))
    assert "--restart" in advice()["run"]
    with open(one.data + "/patroni.dynamic.json", "w", encoding="ascii") as file:
        file.write("{}")
    found = advice()
    assert "patronictl" in found["text"] and not found["run"], found


def test_preflight_finds_what_a_pair_lacks(w):
    """And changes nothing, on the primary as well as on the standby."""
    assert not missing(w.nodes[0]), missing(w.nodes[0])
    one, a1, two, _ = w.pair()
    for node in w.nodes:
        found = ask(node, "preflight", primary=one.member())
        assert not [line for line in found if line["verdict"] == "missing"], found
        for member in w.nodes:
            assert any("log in to %s from here" % member.name in line["text"] for line in found), found
    a1.kill()  # it would restore the privilege
    one.sql("REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM replicator")
    found = missing(two, primary=one.member())
    assert len(found) == 1 and "pg_rewind needs" in found[0], found
    one.sql("ALTER ROLE replicator PASSWORD 'another'")
    found = wait_for("the refusal", lambda: missing(two, primary=one.member()))
    assert len(found) == 1 and "cannot connect to db1" in found[0], found


@pytest.mark.long
def test_preflight_lists_what_would_change_with_a_switchover(w):
    def differences():
        return [line["text"] for line in ask(two, "preflight", primary=one.member()) if "differs" in line["text"]]

    def change(node, *lines, **settings):
        with open(node.data + "/pg_hba.conf", "a", encoding="ascii") as file:
            file.writelines(line + "\n" for line in lines)
        for setting in settings.items():
            node.sql("ALTER SYSTEM SET %s = %s" % setting)
        node.sql("SELECT pg_reload_conf()")

    def expect(*wanted):
        wait_for("the differences %s" % (wanted,), lambda: len(found := differences()) == len(wanted) and all(
            any(words in text for text in found) for words in wanted), poll=0.2)

    one, a1, two, _ = w.pair()
    one.sql("CREATE OR REPLACE FUNCTION failoverd.settings() RETURNS TABLE (name text, value text, address text)"
            " LANGUAGE sql AS 'SELECT NULL, NULL, NULL WHERE false'")  # as an earlier version has left it
    one.sql("ALTER ROLE replicator SET lock_timeout = '9s'")
    change(one, archive_mode="on", archive_command="'true'")
    a1.run("demote", 1, mode="fast")
    a1.run("promote", 1)
    wait_for("today's function", lambda: one.sql("SELECT count(*) > 0 FROM failoverd.settings()") == "t", poll=0.2)
    w.caught_up(one, two)
    expect("would not archive WAL")

    ldap = "host all staff 10.2.0.0/16 ldap ldapserver=127.0.0.1 ldapbasedn=x ldapbinddn=x ldapbindpasswd=hidden"
    shop = "hostssl all shop 10.1.0.0/16 scram-sha-256"
    change(one, shop + " clientcert=verify-full", ldap, search_path="app, public", statement_timeout="'1min'")
    change(two, shop, ldap, "host all all 10.3.0.0/16 reject")
    always = ["would not archive WAL", "clientcert=verify-full", "has a line that db1 lacks: host all all 10.3.0.0"]
    expect(*always, "but 'app, public' on db1", "statement_timeout is '0' here, but '1min'")
    assert "hidden" not in one.sql("SELECT * FROM failoverd.settings()")
    change(two, search_path='"app", public', statement_timeout="60000")
    expect(*always)
