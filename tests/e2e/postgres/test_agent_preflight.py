"""What preflight says of a PostgreSQL server, and roles made by nothing but what "failoverctl grants" prints."""
import subprocess

from agents import BIN, USER
from expect import wait_for
from postgres.situations import ask, missing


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
