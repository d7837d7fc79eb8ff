"""From Patroni and back, under load: docs/migrate/patroni.md."""

import json
import re

import pytest

from expect import Failure, check, equal, wait_for
from machines.guided import check_closed
from machines.pair import ADDRESS, MARKS, POSTGRESQL
from machines.patroni import Patronis, fetch_newest

pytestmark = [*MARKS, pytest.mark.long, pytest.mark.needs("python3-pip", "curl")]

WITNESS = ["--witness", "witness=10.0.0.3"]
OPTIONS = {"debian": WITNESS, "autobase": ["--keep-etcd", "--force"], "pigsty": ["--force"]}
SLOTS = "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots"
READERS = "SELECT string_agg(active_pid::text, ' ' ORDER BY slot_name) FROM pg_replication_slots" \
          " WHERE slot_name IN ('archiver', 'feed')"


@pytest.fixture(scope="session")
def newest():
    try:
        return fetch_newest()
    except Failure:
        pytest.skip("needs Patroni from PyPI")


def members_of(lab):
    return lab.databases() if lab.manner == "autobase" else lab.machines.values()


def begin_readers(lab):
    """Returns their processes on the primary."""
    # Not before the standby exists: Patroni would restart that at some time, for lack of the slot's WAL.
    lab.db1.run("patronictl", "-c", lab.file, "edit-config", "--force", "--quiet", "--set",
                "slots.feed={type: logical, plugin: test_decoding, database: postgres}")
    for words in (["pg_receivewal", "-S", "archiver", "-D", "/var/tmp"],
                  ["pg_recvlogical", "-S", "feed", "--start", "-f", "/dev/null"]):
        lab.witness.run("systemd-run", "-p", "Restart=always", "-p", "RestartSec=3",
                        "/usr/lib/postgresql/%s/bin/%s" % (POSTGRESQL, words[0]),
                        *words[1:], "-d", "host=%s user=app password=app dbname=postgres" % ADDRESS)
    # Patroni restarts the standby to give it a copy.
    lab.wait_for_sql(lab.db2, SLOTS + " WHERE slot_name = 'feed'", "feed")
    lab.wait_for_patroni()
    wait_for("both readers", lambda: len(lab.sql(lab.db1, READERS).split()) == 2, poll=0.5)
    return lab.sql(lab.db1, READERS)


def check_dry_run(lab):
    def look():
        return (lab.db1.run("find", "/etc", "/var/lib/failoverd", "/run/failoverd", "-printf", "%p %T@\n", check=False),
                lab.rest(lab.db1, "/config"))

    before = look()
    said = lab.db1.run("failoverctl", "from-patroni", "--dry-run", *OPTIONS[lab.manner])
    check('address = "%s/24"' % ADDRESS in said and "loop_wait" in said and "nothing has changed" in said, said)
    equal(look(), before, "the files and Patroni's settings")


def check_left(lab):
    for machine in lab.databases():
        for unit in (lab.unit, lab.mover):
            check(machine.run("systemctl", "start", unit, check=False), unit + " can still be started")
            equal(machine.run("systemctl", "is-enabled", unit, check=False).strip(), "disabled", unit)
        lab.wait_for_sql(machine, SLOTS + " WHERE slot_name !~ '^(failoverd_|archiver)'",
                         "feed" if lab.manner == "autobase" and machine is lab.db1 else "")
        equal(lab.sql(machine, "SELECT name FROM pg_file_settings WHERE sourcefile ~ 'postgresql(.auto)?.conf$'"
                      " AND name ~ '^(primary_|synchronous_standby)'"), "", "Patroni's settings")


def check_bridge(routes):
    """keepalived drops its address when ours goes, and TCP would hide that gap from the clients."""
    begin, end = [i for i, line in enumerate(routes) if "proto static" in line]
    check(routes[begin + 1].startswith("Deleted") and not routes[end - 1].startswith("Deleted"), routes)


def check_back(lab):
    lab.wait_for_patroni()
    check(not lab.rest(lab.db1, "/config").get("pause"), "Patroni is paused")
    for machine in lab.databases():
        equal(lab.sql(machine, SLOTS + " WHERE slot_name ~ 'failoverd'"), "", "failoverd's slots")
        equal(lab.sql(machine, "SELECT name FROM pg_file_settings WHERE sourcefile ~ 'failoverd|auto.conf'"), "",
              "failoverd's settings")
        equal(machine.run("systemctl", "is-enabled", lab.unit, lab.mover, "failoverd", check=False).split(),
              ["enabled", "enabled", "disabled"], "the units")


@pytest.mark.parametrize("version", ["debians", "newest"])
@pytest.mark.parametrize("manner", OPTIONS)
def test_there_and_back_and_there(build, patroni_image, newest, manner, version):
    with Patronis(build, patroni_image, manner, newest if version == "newest" else None) as lab:
        lab.set_up()
        readers = begin_readers(lab) if manner == "autobase" else ""
        check_dry_run(lab)
        with lab.unnoticed():
            lab.leave(*OPTIONS[manner])
            check_left(lab)
            lab.come_back(members_of(lab))
            check_back(lab)
            lab.leave(*OPTIONS[manner])
        equal(lab.sql(lab.db1, READERS), readers, "the readers of the slots")
        if "keepalived" in lab.mover:
            check_bridge(lab.routes)
        if manner == "autobase":
            commands = lab.sql(lab.db1, "SELECT setting FROM pg_file_settings WHERE name = 'restore_command'")
            check("'/srv/wal/%f'" in commands, "the primary lacks the restore_command")
        else:
            lab.wait_for_failoverd()
        check_closed(lab)
        old, _ = lab.crash_loses_nothing()
        old.boot()
        wait_for("the old master to answer as a standby",
                 lambda: lab.rest(old, "/replica").get("xlog", {}).get("received_location"), poll=1)


@pytest.mark.parametrize("manner, mode, role", [("debian", False, "replica"), ("pigsty", "quorum", "quorum_standby")])
def test_other_modes_of_replication_stay(build, patroni_image, newest, manner, mode, role):
    with Patronis(build, patroni_image, manner, newest) as lab:
        lab.set_up()
        lab.db1.run("patronictl", "-c", lab.file, "edit-config", "--force", "-q", "--set", "synchronous_mode=%s" % mode)
        lab.standby_role = role
        wait_for("the new mode", lambda: all(set(lab.members(m).values()) == {"leader", role} for m in lab.databases()),
                 poll=1)
        with lab.unnoticed():
            lab.leave(*OPTIONS[manner])
            check_left(lab)
            lab.come_back(members_of(lab))
        check_back(lab)
        equal(lab.rest(lab.db1, "/config")["synchronous_mode"], mode, "Patroni's mode")


def test_commands_that_are_killed_at_each_step_end_the_same(build, patroni_image):
    with Patronis(build, patroni_image, "debian") as lab:
        lab.set_up()
        with lab.unnoticed():
            lab.leave(*WITNESS, is_killed=True)
            check_left(lab)
            lab.come_back(members_of(lab), is_killed=True)
        check_back(lab)
        lab.crash_loses_nothing()


def test_way_back_keeps_what_has_changed_meanwhile(build, patroni_image, newest):
    with Patronis(build, patroni_image, "debian", newest) as lab:
        lab.set_up()
        lab.leave(*WITNESS)
        lab.wait_for_failoverd()
        lab.db1.run("failoverctl", "switchover")
        folder = "/etc/postgresql/%s/main/" % POSTGRESQL
        lab.db2.run("failoverctl", "settings", lab.instance, "set", "work_mem=7MB")
        for machine in lab.databases():
            machine.run("sh", "-c", "echo 'host all new ::1/128 md5' >>%spg_hba.conf" % folder)
            lab.sql(machine, "SELECT pg_reload_conf()")
        lab.sql(lab.db2, "SELECT pg_create_physical_replication_slot('barman')")
        lab.wait_for_failoverd()
        with lab.unnoticed():
            lab.come_back(members_of(lab))
        check_back(lab)
        lab.wait_for_sql(lab.db1, "SHOW work_mem", "7MB")
        check("host all new ::1/128 md5" in lab.db2.read(folder + "pg_hba.conf"), "the new rule is gone")
        equal(lab.sql(lab.db2, SLOTS), "barman db1", "the slots")
        lab.db2.run("failoverctl", "from-patroni", "--dry-run", *WITNESS)
        lab.db2.run("patronictl", "-c", lab.file, "switchover", "--force", "--candidate", "db1")
        wait_for("the address to move", lambda: lab.holders() == [lab.db1], poll=0.5)


def begin_on_leader(lab, unit):
    """Returns the lines for the other machines."""
    def lines():
        said = lab.db1.run("journalctl", "--all", "-o", "cat", "-u", unit)
        found = dict(re.findall(r"On (\S+), run:\s+(failoverctl .*)", said))
        return len(found) == 2 and found

    lab.db1.run("systemd-run", "--unit", unit, "failoverctl", "from-patroni", *WITNESS)
    return wait_for("the lines", lines, poll=0.5)


def test_refusals_and_an_early_way_back_leave_patroni_alone(build, patroni_image):
    with Patronis(build, patroni_image, "debian") as lab:
        lab.set_up()

        def refused(*options):
            said = lab.db1.run("failoverctl", "-o", "json", "from-patroni", *options, check=False)
            return [note["subject"] for note in json.loads(said)["notes"] if note["kind"] in ("refused", "risk")]

        with lab.unnoticed():
            equal(refused(), ["members"], "what is refused with two voters")
            lab.db1.run("sh", "-ec", "cp /bin/sleep /root/confd; systemd-run --unit=confd -p Type=exec /root/confd 1d")
            equal(refused(*WITNESS), ["/root/confd"], "what is refused beside confd")
            lab.db1.run("systemctl", "stop", "confd")
            check("begin on the leader, db1" in lab.db2.run("failoverctl", "from-patroni", *WITNESS, check=False), "")
            old = begin_on_leader(lab, "first")
            check("bootstrap" not in lab.db1.run("failoverctl", "status", check=False), "status advises a bootstrap")
            lab.db1.run("systemctl", "stop", "first")

            lab.db1.run("rm", "/var/lib/failoverd/tls/invited-witness")  # as good as expired
            check("has expired" in lab.witness.run(*old["witness"].split(), check=False), "the old line works")
            new = begin_on_leader(lab, "second")
            equal(new["db2"], old["db2"], "the line that is still good")
            check("another line" in lab.witness.run(*new["db2"].split(), check=False), "it takes the line of db2")
            lab.witness.run("systemd-run", "--unit=second", *new["witness"].split())
            wait_for("the witness to join",
                     lambda: "wait until the command" in lab.witness.run("journalctl", "-u", "second"), poll=0.5)
            lab.on_each([lab.db1, lab.witness], "systemctl", "stop", "second")
            lab.come_back([lab.db1, lab.witness])
        check(not lab.rest(lab.db1, "/config").get("pause"), "Patroni is paused")
        equal(lab.db1.run("systemctl", "is-active", lab.unit, "failoverd", check=False).split(), ["active", "inactive"],
              "the units")
        lab.db1.run("failoverctl", "from-patroni", "--dry-run", *WITNESS)
