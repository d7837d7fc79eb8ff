"""A cluster is set up and extended by commands that follow each other at once, and that are all repeated."""

import json
import shutil
import signal
from pathlib import Path

import pytest

from expect import kill_pids, run, wait_for
from harness.selection import databases
from lab import SERVICE, Lab
from observer import unused_numbers
from pairlab import exit_of, in_background
from synclab import get, wait_for_writes

OTHER = 'service "%s" { members = { "db2" }  vip { address = "10.77.0.%d"  interface = "eth0" } }\n'


class AddressLab(Lab):
    def configuration(self, node):
        return super().configuration(node).partition('service "')[0] + self.extra


def changes(node, *words):
    return json.loads(node.ctl("-o", "json", *words, "--if-needed", timeout=240))["changed"]


def failoverd(node, *words, **options):
    return json.loads(run(*node.inside(node.build + "/failoverd", "-c", node.conf, "-o", "json", "--if-needed", *words),
                          **options))


def replace_member(lab, node):
    node.die()
    wait_for("the removal", lambda: exit_of(lab.db1, "member", "remove", node.name)[0] in (0, 1), poll=0.2)
    shutil.rmtree(node.dir + "/lib")
    node.address = "10.77.0.14"
    run("ip", "-n", node.namespace, "addr", "flush", "dev", "eth0")
    run("ip", "-n", node.namespace, "addr", "add", node.address + "/24", "dev", "eth0")
    Path(node.conf).write_text(lab.configuration(node))
    assert [changes(lab.db1, "member", "add", node.name, node.address) for _ in range(2)] == [True, False]
    token = lab.db1.ctl_json("member", "token", node.name)["token"]
    assert [failoverd(node, "--join", "-", input=token + "\n")["changed"] for _ in range(2)] == [True, False]


def install_database(lab, node):
    """As the database's package leaves a machine."""
    if node.user == "postgres":
        run("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", lab.bin + "/initdb", "--no-sync",
            "-D", node.data_dir, cwd="/", timeout=300)
    else:
        run("mariadb-install-db", "--defaults-file=%s/my.cnf" % node.dir, "--user=mysql", "--skip-test-db",
            "--datadir=" + node.data_dir, timeout=300)


def test_certificates_are_made_once(build, sandbox):
    with AddressLab(build, extra="tls { }\n") as lab:
        first = failoverd(lab.db1, "--init-ca")
        assert first["changed"]
        lab.db1.start()
        wait_for("the certificate", lambda: (lab.db1.ctl_json("tls", "status") or {}).get("expires"), poll=0.1)
        assert failoverd(lab.db2, "--join", "-", input=first["tokens"]["db2"])["changed"]
        lab.db2.start()
        lab.db2.ctl("wait", "quorum")
        for node, words in (lab.db1, ["--init-ca"]), (lab.db2, ["--join", first["tokens"]["db2"]]):
            certificate = Path(node.dir, "lib/tls/member.crt")
            before = certificate.read_text()
            assert not failoverd(node, *words)["changed"] and certificate.read_text() == before


@databases("postgres", "mariadb")
@pytest.mark.long
def test_a_new_member_is_cloned_at_once_and_only_once(build, lab_class, sandbox):
    with lab_class(build=build, extra="  ttl = 8s\n") as lab:
        primary, new = lab.start_pair().wait_whole()
        client = lab.write_by_address(unused_numbers(), patience_msec=5000)
        replace_member(lab, new)
        shutil.rmtree(new.data_dir)
        install_database(lab, new)
        new.boot()
        assert changes(new, "clone", SERVICE) and new.streams()
        new.die()
        new.boot()
        for node in new, primary:
            assert not changes(node, "clone", SERVICE)
            assert not changes(node, "bootstrap", SERVICE, "--initdb")
        assert lab.wait_whole()[0] is primary
        wait_for_writes(client)
        client.stop()
        assert lab.missing(client.acks()) == []


@databases("postgres")
@pytest.mark.long
@pytest.mark.long_lease
def test_a_clone_that_a_restart_has_interrupted_ends_and_can_be_repeated(lab):
    primary, standby = lab.wait_whole()
    client = lab.write_by_address(unused_numbers(), patience_msec=5000)
    standby.die()
    shutil.rmtree(standby.data_dir)
    checkpointer = int(primary.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"))
    kill_pids([checkpointer], signal.SIGSTOP)
    standby.boot()
    command = in_background(standby, "clone", SERVICE, "--if-needed")
    wait_for("the base backup", lambda: primary.sql("SELECT pid FROM pg_stat_progress_basebackup"), poll=0.1)
    repeated = in_background(standby, "clone", SERVICE, "--if-needed")
    assert "joining" in repeated.stdout.readline()
    assert any(" s  " in line for line in repeated.stdout)  # it shows progress, so it has made its plan
    kill_pids([repeated.pid], signal.SIGSTOP)  # so that the member ends the record before this can take it over
    standby.stop()
    standby.start()
    assert "has restarted" in command.communicate(timeout=90)[0] and command.returncode == 3
    wait_for("the end of the record", lambda: "it was interrupted" in standby.ctl("-o", "json", "status", check=False))
    kill_pids([checkpointer, repeated.pid], signal.SIGCONT)
    output = repeated.communicate(timeout=240)[0]
    assert repeated.returncode == 0, output
    assert lab.wait_whole()[0] is primary
    wait_for_writes(client)
    client.stop()
    assert lab.missing(client.acks()) == []


@databases("postgres")
@pytest.mark.long
def test_clone_names_a_server_on_another_port(build, lab_class, sandbox):
    with lab_class(build=build, extra="  ttl = 8s\n") as lab:
        _, new = lab.start_pair().wait_whole()
        new.die()
        shutil.rmtree(new.data_dir)
        install_database(lab, new)
        pg_ctl = new.inside("setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups",
                            lab.bin + "/pg_ctl", "-D", new.data_dir, "-l", new.data_dir + "/start.log")
        run(*pg_ctl, "-o", "-p 5544 -k " + new.data_dir, "start", cwd="/")
        new.boot()
        for more, advice in (["--if-needed"], "leave out --if-needed"), ([], "stop that server first"):
            status, said = exit_of(new, "clone", SERVICE, *more)
            assert status != 0 and advice in said, said
        for node in new, lab.witness:
            wait_for("the state", lambda: "is on another port" in node.ctl("status", check=False), poll=0.2)
            assert "hung" not in node.ctl("status", check=False) + node.ctl("why-not")
        run(*pg_ctl, "stop", cwd="/")
        wait_for("the server's end", lambda: "listens on port" not in new.ctl("status", check=False), poll=0.2)
        assert changes(new, "clone", SERVICE) and new.streams()


def default_of(node):
    wait_for("the API", lambda: (node.ctl_json("--endpoint", "127.0.0.1:4001", "status") or {}).get("node"), poll=0.1)
    return get(node, "/primary")[1]["service"]


def test_primary_keeps_its_service_when_others_are_added(build, sandbox):
    def choice(node):
        return Path(node.dir, "lib/raft/default-service")

    def settle(name):
        for node in lab.nodes.values():
            wait_for("the choice", lambda: choice(node).exists() and choice(node).read_text() == name, poll=0.1)
            assert default_of(node) == name

    def stop_with(*names):
        lab.db2.ctl("wait", "master")
        lab.extra = "".join(OTHER % (name, ord(name)) for name in names)
        for node in lab.nodes.values():
            node.stop()
            Path(node.conf).write_text(lab.configuration(node))

    with AddressLab(build, extra=OTHER % ("z", ord("z")) + OTHER % ("m", ord("m"))) as lab:
        lab.start()
        settle("m")
        stop_with("a", "m", "z")
        for node in lab.nodes.values():  # the first one has no quorum
            node.start()
            assert default_of(node) == "m"
        lab.db2.ctl("wait", "master")
        lab.witness.stop()
        choice(lab.witness).unlink()  # like a new member
        lab.witness.start()
        settle("m")
        stop_with("a", "z")
        lab.start()
        settle("a")
