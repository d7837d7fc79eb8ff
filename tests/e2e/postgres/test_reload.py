"""Settings that change while failoverd runs: what takes effect, what is refused, and that nothing else is touched.
db1 is the master."""

import os
import re
import signal
import subprocess

import pytest

from expect import LIMIT, check, equal, kill_pids, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP, Lab

pytestmark = pytest.mark.needs("postgresql-common")

VIP_NEW = "10.77.0.101"


@shared_lab
def lab(build):
    with Lab(build, profile="cloud") as lab:
        yield lab.start_pair()


def read(node):
    with open(node.conf, encoding="ascii") as file:
        return file.read()


def write(node, text):
    """At once: a command that starts meanwhile reads the old file or the new one."""
    with open(node.conf + ".new", "w", encoding="ascii") as file:
        file.write(text)
    os.replace(node.conf + ".new", node.conf)


def change(node, old, new):
    text = read(node)
    check(old in text, "%r is not in the configuration" % old)
    write(node, text.replace(old, new, 1))


def ask_reload(node, *words):
    """Exit status and output of the command that systemctl reload runs."""
    command = node.inside(os.path.join(node.build, "failoverctl"), "-c", node.conf, *words, "reload")
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT,
                            check=False)
    return result.returncode, result.stdout


def reload(node, *wanted):
    status, output = ask_reload(node)
    equal(status, 0, output)
    for text in wanted:
        check(text in output, "%r is not in %r" % (text, output))
    return output


def addresses(node):
    return run("ip", "-n", node.namespace, "-4", "addr", "show", "dev", "eth0")


class Connection:
    """A client's session over the service's address, held for as long as a test wants."""

    def __init__(self, lab):
        self.process = subprocess.Popen(
            ["ip", "netns", "exec", lab.client, "psql", "-XAtq",
             "host=%s port=5432 user=app dbname=postgres" % VIP],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.backend = self.ask("SELECT pg_backend_pid()")

    def ask(self, statement):
        self.process.stdin.write(statement + ";\n")
        self.process.stdin.flush()
        return self.process.stdout.readline().strip()

    def close(self):
        self.process.stdin.close()
        self.process.wait(timeout=LIMIT)


def test_reading_the_same_again_changes_nothing(lab):
    engine = lab.db1.processes("engine")
    for _ in range(3):
        check("no option has changed" in reload(lab.db1), "no change")
    equal(lab.db1.processes("engine"), engine, "the engine lives")


@pytest.mark.asynchronous
def test_loss_limit_is_what_why_not_goes_by(lab):
    """With the receiver of the standby held, it falls behind; only the limit decides whether that is too much."""
    receiver = wait_for("a receiver", lambda: lab.db2.sql("SELECT pid FROM pg_stat_wal_receiver"), poll=0.1)
    kill_pids([receiver], signal.SIGSTOP)
    try:
        lab.db1.sql("CREATE TABLE filler AS SELECT generate_series(1, 10000); DROP TABLE filler")
        check("max_loss" not in lab.db1.ctl("why-not", SERVICE, check=False), "64 MiB are allowed")
        change(lab.db1, "max_loss = 64MiB", "max_loss = 1kB")
        reload(lab.db1, 'service "orders": max_loss = 1kB instead of 64MiB')
        wait_for("why-not to name the new limit",
                 lambda: "max_loss is 1000" in lab.db1.ctl("why-not", SERVICE, check=False), poll=0.1)
    finally:
        kill_pids([receiver], signal.SIGCONT)
        change(lab.db1, "max_loss = 1kB", "max_loss = 64MiB")
        reload(lab.db1)


ASKED = """DO $$
DECLARE seen timestamptz[] := '{}'; last timestamptz;
BEGIN
  WHILE clock_timestamp() < statement_timestamp() + '1s' LOOP
    PERFORM pg_stat_clear_snapshot(), pg_sleep(0.02);
    SELECT max(query_start) INTO last FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND usename = 'postgres'
      AND backend_start < statement_timestamp();  -- not the short sessions of probes
    IF last <> ALL (seen) THEN seen := seen || last; END IF;
  END LOOP;
  RAISE NOTICE 'asked % times', cardinality(seen);
END $$"""


def questions_within_a_second(node):
    return int(re.search(r"asked (\d+) times", node.sql(ASKED)).group(1))


def test_health_is_looked_at_as_often_as_configured(lab):
    before, agent = read(lab.db2), lab.db2.agents()
    few = questions_within_a_second(lab.db2)
    change(lab.db2, "    port = ", "    health_interval = 50ms\n    port = ")
    try:
        reload(lab.db2, "health_interval = 50ms instead of 500ms")
        wait_for("a second with more than twice as many as %d" % few,
                 lambda: questions_within_a_second(lab.db2) > max(2 * few, 8), poll=0.1)
    finally:
        write(lab.db2, before)
        reload(lab.db2)
    equal(lab.db2.agents(), agent, "the agent lives")


def test_address_comes_and_goes_beside_a_held_connection(lab):
    session = Connection(lab)
    vip = '  vip { address = "%s"  interface = "eth0" }\n' % VIP
    try:
        change(lab.db1, vip, vip + vip.replace(VIP, VIP_NEW))
        reload(lab.db1, "vip %s/32 at eth0 was added" % VIP_NEW)
        check(VIP_NEW in addresses(lab.db1), "it is there when the command comes back")
        run("ip", "netns", "exec", lab.client, "psql", "-XAtq", "-c", "SELECT 1",
            "host=%s port=5432 user=app dbname=postgres" % VIP_NEW)
        change(lab.db1, vip.replace(VIP, VIP_NEW), "")
        reload(lab.db1, "vip %s/32 at eth0 was removed" % VIP_NEW)
        check(VIP_NEW not in addresses(lab.db1), "it is gone when the command comes back")
        equal(session.ask("SELECT pg_backend_pid()"), session.backend, "the session is the same")
    finally:
        session.close()
    check("another program removed" not in lab.db1.log(), "the other address was left alone")


def test_address_that_cannot_be_set_changes_nothing(lab):
    before, vip = read(lab.db1), '  vip { address = "%s"  interface = "eth0" }\n' % VIP
    change(lab.db1, vip, vip + '  vip { address = "%s" }\n  vip { address = "192.0.2.1/24"  interface = "eth9" }\n'
           % VIP_NEW)
    try:
        status, output = ask_reload(lab.db1)
        equal(status, 1, output)
        check("eth9" in output and "nothing has changed" in output, output)
        check(VIP_NEW not in addresses(lab.db1), "the good one is not there either")
        check(lab.db1.has_address(), "the old one is")
    finally:
        write(lab.db1, before)


def test_refused_reload_is_a_problem_until_it_is_undone_or_corrected(lab):
    def expect(what, code, shown):
        wait_for(what, lambda: (code in node.ctl("status", check=False)) == shown, poll=0.1)

    def refuse():
        change(node, "  vip {", '  vip { address = "%s"  interface = "eth9" }\n  vip {' % VIP_NEW)
        equal(ask_reload(node)[0], 1)
        expect("the problem", "[config_invalid]", True)

    node, before = lab.db1, read(lab.db1)
    try:
        refuse()
        change(node, 'member "db1" {', 'member "db1" { api_port = 4002 ')
        expect("another reading of the files", "[members_differ]", True)
        expect("the problem to stay", "[config_invalid]", True)
        write(node, before)
        expect("its end without a reload", "[config_invalid]", False)
        refuse()
        change(node, "eth9", "eth0")
        reload(node)
        expect("its end after a reload", "[config_invalid]", False)
    finally:
        write(node, before)
        reload(node)


def test_handler_is_run_as_configured_last(lab):
    before, path = read(lab.db1), os.path.join(lab.db1.dir, "heard")
    with open(path, "w", encoding="ascii"):
        os.chmod(path, 0o666)

    def heard():
        with open(path, encoding="ascii") as file:
            return file.read().split()

    def configure(*handlers):
        text = "".join('  handler "%s" { events = "user:go" command = "echo %s >> %s" }\n' % (name, word, path)
                       for name, word in handlers)
        write(lab.db1, before + "gossip {\n" + text + "}\n")
        reload(lab.db1)
        lab.db1.ctl("event", "--no-coalesce", "go")

    try:
        configure(("a", "first"))
        wait_for("the new handler", lambda: heard() == ["first"], poll=0.1)
        configure(("b", "second"), ("a", "third"))
        wait_for("each by its own command", lambda: sorted(heard()[1:]) == ["second", "third"], poll=0.1)
    finally:
        write(lab.db1, before)
        reload(lab.db1, 'handler "a" was removed')


def test_file_with_an_error_changes_nothing(lab):
    before = read(lab.db1)
    line = before[:before.index("max_loss")].count("\n") + 1
    write(lab.db1, before.replace("max_loss = 64MiB", "max_loss = much").replace("on_crash = failover",
                                                                                 "on_crash = restart"))
    try:
        status, output = ask_reload(lab.db1)
        equal(status, 1, output)
        check("failoverd.conf:%d: " % line in output, output)
        for pid in lab.db1.processes("executor"):
            os.kill(pid, signal.SIGHUP)
        wait_for("the journal to say the same",
                 lambda: re.search(r"nothing has changed: \S*failoverd.conf:%d: " % line, lab.db1.log()), poll=0.1)
    finally:
        write(lab.db1, before)
    check("no option has changed" in reload(lab.db1), "all is as it was")


def test_what_needs_a_restart_is_named(lab):
    before = read(lab.db1)
    change(lab.db1, "  profile = cloud", "  profile = cloud  heartbeat = 140ms")
    change(lab.db1, "  max_loss = 64MiB", "  max_loss = 32MiB")
    try:
        output = reload(lab.db1, 'cluster: heartbeat = 140ms instead of 150ms', "max_loss = 32MiB instead of 64MiB",
                        "systemctl restart failoverd on all members")
        equal(output.count("not yet in effect"), 1, output)
        check("heartbeat = 140ms" in lab.db1.log(), "the journal has it, too")
        # The next engine goes by what is in force, not by what the file says.
        engine = lab.db1.processes("engine")
        kill_pids(engine)
        wait_for("another engine", lambda: lab.db1.processes("engine") not in ([], engine), poll=0.1)
        wait_for("an answer", lambda: lab.db1.ctl_json("status"), poll=0.1)
        with open(os.path.join(lab.db1.run_dir, "failoverd.conf"), encoding="ascii") as file:
            in_force = file.read()
        check("heartbeat = 150ms" in in_force and "max_loss = 32MiB" in in_force, in_force)
    finally:
        write(lab.db1, before)
        reload(lab.db1)


def test_new_member_may_replicate_without_a_word_in_the_files(lab):
    def lets_in(node, address):
        return node.sql("SELECT count(*) FROM pg_hba_file_rules WHERE address = '%s'" % address)

    lab.db1.ctl("member", "add", "db3", "10.77.0.14")
    try:
        for node in lab.databases():
            wait_for("%s to let it in" % node.name, lambda n=node: lets_in(n, "10.77.0.14") == "2", poll=0.1)
            equal(lets_in(node, lab.db1.address), "2", "the others as before")
    finally:
        lab.db1.ctl("member", "remove", "db3")
    for node in lab.databases():
        wait_for("%s to let it in no more" % node.name, lambda n=node: lets_in(n, "10.77.0.14") == "0", poll=0.1)


def test_orders_are_possible_with_a_broken_file(lab):
    """As when a service manager stops failoverd, while somebody edits; its run_dir is then the usual one."""
    before = read(lab.db1)
    write(lab.db1, before + "}")
    try:
        output = run(*lab.db1.inside(
            "unshare", "--mount", "sh", "-c",
            "mount -t tmpfs tmpfs /run && mkdir /run/failoverd && mount --bind %s /run/failoverd && exec %s -c %s "
            "who-is-master" % (lab.db1.run_dir, os.path.join(lab.build, "failoverctl"), lab.db1.conf)))
        check("failoverd.conf:" in output and output.endswith("db1 10.77.0.11\n"), output)
    finally:
        write(lab.db1, before)


def test_renamed_cluster_is_reported_before_a_restart_fails(lab):
    node, before = lab.db1, read(lab.db1)
    try:
        change(node, 'cluster "', 'cluster "new-')
        check("neither can be renamed" in node.ctl("config", "check", check=False), "config check accepts it")
        wait_for("the others to say so", lambda: "[config_invalid]" in lab.witness.ctl("status", check=False), poll=0.1)
    finally:
        write(node, before)
    node.ctl("config", "check")
    wait_for("the report to end", lambda: "[config_invalid]" not in lab.witness.ctl("status", check=False), poll=0.1)


@pytest.mark.own_lab
def test_changed_port_is_found_and_mended_by_the_command_that_is_told(lab):
    node, before = lab.db1, read(lab.db1)
    for each in lab.nodes.values():
        change(each, 'member "db1" { address = "%s"' % node.address,
               'member "db1" { address = "%s"  api_port = 4002' % node.address)
    told = 'member "db1": api_port = 4002 in the files, but api_port = 4001 in the cluster\'s own list'
    command = "member update db1 %s:7001 %s:4002" % (node.address, node.address)
    try:
        reload(node, "not yet in effect: " + told, "failoverctl " + command)
        for words in ["status"], ["config", "check"]:
            output = node.ctl(*words, check=False)
            check(told in output and "failoverctl " + command in output, output)
        length = len(node.log())
        node.stop()
        node.start()
        wait_for("a start to say so", lambda: told in node.log()[length:], poll=0.1)
        wait_for("the files of all members to be named",
                 lambda: node.ctl("status", check=False).count("[members_differ]") == len(lab.nodes), poll=0.1)
        node.ctl(*command.split())
        wait_for("all to be well", lambda: "All is well" in node.ctl("status", check=False), poll=0.1)
        check("no option has changed" in reload(node), "the files and the cluster agree")
        run(*node.inside(os.path.join(node.build, "failoverctl"), "--endpoint", node.address + ":4002", "status"))
    finally:
        write(node, before)
        node.ctl("member", "update", "db1", node.address + ":7001", node.address + ":4001")


@pytest.mark.own_lab
def test_reload_during_a_switchover_disturbs_nothing(lab):
    before = read(lab.db1)
    wait_for("db2 to be fit", lambda: "db2  eligible," in lab.db1.ctl("why-not", SERVICE, check=False), poll=0.1)
    moving = subprocess.Popen(lab.db1.inside(os.path.join(lab.build, "failoverctl"), "-c", lab.db1.conf,
                                             "switchover", SERVICE, "--to", "db2"),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    n = 0
    try:
        while moving.poll() is None:
            n += 1
            for node in lab.databases():
                change(node, "max_loss = ", "priority = %d  max_loss = " % n)
                status, output = ask_reload(node)
                check(status == 0 or "try again" in output, output)
                write(node, read(node).replace("priority = %d  " % n, ""))
    finally:
        output, _ = moving.communicate(timeout=LIMIT)
    equal(moving.returncode, 0, output)
    check(n > 0, "no reload met it")
    equal(read(lab.db1), before)
    wait_for("db2 to be the master", lab.db2.is_primary, poll=0.1)
    wait_for("db1 to follow", lab.db1.streams, poll=0.1)
    for node in lab.databases():
        reload(node)
