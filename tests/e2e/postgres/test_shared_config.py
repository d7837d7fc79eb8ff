"""failoverctl config: one change for the files of all nodes. db1 is the master."""

import json
import os
import shutil
import signal
import subprocess

import pytest

import etcdlab
from earlier import OLDEST_MEMBER, build_of
from expect import LIMIT, check, equal, kill_pids, now, run, wait_for
from harness.labs import shared_lab
from lab import SERVICE, Lab
from postgres.test_reload import change, read, write
from upgrade.test_mixed import replace

pytestmark = pytest.mark.needs("postgresql-common")


@shared_lab
def lab(build):
    with Lab(build, extra="  ttl = 8s  # a comment\n") as lab:
        yield lab.start_pair()


def command(node, *words):
    return node.inside(os.path.join(node.build, "failoverctl"), "-c", node.conf, *words)


def config(node, *words, status=0, says="", env=None):
    result = subprocess.run(command(node, "config", *words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, timeout=2 * LIMIT, check=False, env=env)
    equal(result.returncode, status, result.stdout)
    check(says in result.stdout, result.stdout)
    return result.stdout


def api(node, path, body=None):
    more = ["-H", "Content-Type: application/json", "-d", json.dumps(body)] if body else []
    return json.loads(run(*node.inside("curl", "-s", "-m", "5", *more, "http://127.0.0.1:4001/v1/config" + path),
                          check=False) or "{}")


def in_force(node):
    with open(os.path.join(node.run_dir, "failoverd.conf"), encoding="ascii") as file:
        return file.read()


def all_have(lab, line):
    return all(line in read(node) and line in in_force(node) for node in lab.nodes.values())


def files(lab):
    return [read(node) for node in lab.nodes.values()]


def service(node):
    return node.ctl_json("status")["services"][0]


def problems(node):
    return ["%(code)s: %(text)s" % problem for problem in node.ctl_json("status")["problem_details"]]


def wait_problem(node, code, text):
    wait_for(text, lambda: any(p.startswith(code) and text in p for p in problems(node)), poll=0.2)


def begin_writing(lab):
    writer = lab.write_by_address(first=int(now() * 1000) % 2000000 * 1000, patience_msec=5000)
    wait_for("a write", writer.last_ack)
    return writer, now(), service(lab.db1)["epoch"]


def check_uninterrupted(lab, writer, since, epoch):
    ended = now()
    wait_for("another write", lambda: writer.last_ack() > ended)
    equal(writer.errors(since), [])
    equal(service(lab.db1)["epoch"], epoch)
    equal(lab.missing(writer.acks()), [])
    check("refused the hold" not in lab.db1.log(), "the executor has refused a hold")


def test_ttl_goes_up_and_down_under_a_writing_client(lab):
    before, writing = files(lab), begin_writing(lab)
    config(lab.witness, "set", "ttl=14s", says="- service.orders.ttl = 8s\n+ service.orders.ttl = 14s\n")
    equal([service(node)["lease_ttl_ms"] for node in (lab.witness, lab.db1)], [14000, 14000])
    equal(files(lab), [text.replace("ttl = 8s", "ttl = 14s") for text in before])
    config(lab.db2, "undo", says="waiting up to")
    equal(service(lab.db2)["lease_ttl_ms"], 8000)
    equal(files(lab), before)
    check_uninterrupted(lab, *writing)
    config(lab.db2, "undo", says="undone already")
    history = lab.db1.ctl("history")
    check("was changed (service.orders.ttl = 14s)" in history and "was undone (service.orders.ttl = 8s)" in history and
          "root" in history, history)


def test_options_that_are_not_shared_are_refused_by_each_node(lab):
    before = files(lab)
    config(lab.db1, "set", "start_command=/bin/true", status=2, says="not a shared option")
    config(lab.db1, "set", "site=east", status=2, says="ambiguous; write member.db1.site or member.db2.site or")
    for edits in ({"service.orders.postgres.start_command": "true"}, {"node.user": "root"},
                  {"service.orders.ttl": '5s" priority = "1'}):
        number = api(lab.db1, "/propose", {"edits": edits, "replaces": api(lab.db1, "")["version"]})["id"]
        wait_for("three refusals", lambda n=number: all(
            node["trial"]["id"] == n and node["trial"].get("error") for node in api(lab.db1, "")["nodes"]), poll=0.1)
        check("refuses the change" in api(lab.db1, "/apply", {"id": number})["error"], edits)
    equal(files(lab), before)


def test_one_node_refuses_and_none_changes(lab):
    original = read(lab.db2)
    change(lab.db2, "  on_crash", "  renew = 1s\n  on_crash")
    before = files(lab)
    config(lab.db1, "set", "ttl=20s", "max_loss=1MiB", status=4, says="db2 refuses the change")
    equal(files(lab), before)
    write(lab.db2, original)


@pytest.mark.long
def test_hand_edits_and_safeguards_need_consent(lab):
    change(lab.db2, "max_loss = 64MiB", "max_loss = 7MiB")
    config(lab.db1, "set", "failback_delay=2min", status=4, says="db2 has other edits")
    lab.db2.ctl("reload")
    config(lab.db1, "set", "failback_delay=2min")
    config(lab.db1, "show", says="db2 has 7MiB")
    config(lab.db1, "set", "max_loss=64MiB", status=4, says="- service.orders.max_loss = 7MiB  # on db2")
    config(lab.db1, "set", "gate=off", status=4, says="removes a safeguard")
    config(lab.db1, "set", "fencing=off", "--dry-run", says="removes a safeguard")
    check("max_loss = 7MiB" in read(lab.db2) and "off" not in read(lab.db2), read(lab.db2))
    config(lab.db1, "set", "max_loss=64MiB", "--yes")
    check(all_have(lab, "max_loss = 64MiB") and all_have(lab, "failback_delay = 2min"), files(lab))


@pytest.mark.long
def test_files_that_are_put_back_stay_and_are_reported(lab):
    before = files(lab)
    config(lab.db1, "set", "ttl=9s")
    write(lab.witness, before[2])
    lab.witness.ctl("reload")
    wait_problem(lab.db1, "options_differ", "on witness differ from the master's: ttl")
    for node, text in zip(lab.nodes.values(), before):
        write(node, text)
        node.ctl("reload")
    wait_problem(lab.db2, "config_behind", "db1 lacks a change of the configuration: its files have the former value")
    equal(files(lab), before)
    config(lab.db1, "set", "ttl=8s")
    wait_for("no problem", lambda: not problems(lab.db2), poll=0.2)


@pytest.mark.long
def test_editor_works_from_another_machine(lab):
    access = os.path.join(lab.dir, "laptop.access")
    run(*command(lab.db1, "auth", "issue", "laptop", "admin"), cwd=lab.dir)
    editor = "sed -i -e 's/^# \\(.*postgres.rise\\) = .*/\\1 = 4/' -e '/on_crash/d'"
    run("ip", "netns", "exec", lab.client, "env", "VISUAL=" + editor, os.path.join(lab.build, "failoverctl"),
        "-c", "/nonexistent", "--access", access, "config", "edit", "--yes")
    check(all_have(lab, "rise = 4") and "on_crash" not in "".join(files(lab)), files(lab))
    config(lab.db1, "undo")
    check(all_have(lab, "on_crash = failover") and "rise" not in "".join(files(lab)), files(lab))


def test_node_that_was_away_catches_up(lab):
    lab.witness.stop()
    config(lab.db1, "set", "max_lag=11s", says="witness: is down")
    config(lab.db1, "set", "max_lag=12s", "node.log_level=debug")
    lab.witness.start()
    wait_for("the witness", lambda: all_have(lab, "max_lag = 12s") and all_have(lab, "log_level = debug"), poll=0.1)
    config(lab.witness, "unset", "log_level")
    check("log_level" not in "".join(files(lab)) and "log_level = info" in in_force(lab.db2), files(lab))


@pytest.mark.long
def test_node_that_was_edited_while_away_says_so(lab):
    lab.witness.stop()
    config(lab.db1, "set", "recovery_timeout=40s")
    change(lab.witness, "  on_crash", "  recovery_timeout = 50s\n  on_crash")
    lab.witness.start()
    wait_problem(lab.db1, "config_behind", "recovery_timeout is to be 40s, but was changed to 50s by hand")
    check("recovery_timeout = 50s" in read(lab.witness), read(lab.witness))
    config(lab.db1, "set", "recovery_timeout=40s", "--yes")
    check(all_have(lab, "recovery_timeout = 40s"), files(lab))


@pytest.mark.long
def test_new_timing_restarts_one_engine_after_the_other(lab):
    writing, engines = begin_writing(lab), [node.processes("engine") for node in lab.nodes.values()]
    config(lab.db2, "set", "election_timeout=400ms", "heartbeat=100ms")
    check(all_have(lab, "election_timeout = 400ms"), files(lab))
    after = [node.processes("engine") for node in lab.nodes.values()]
    check(all(a != b for a, b in zip(after, engines)), after)
    equal([node.log().count("restarting the engine") for node in lab.nodes.values()], [1, 1, 1])
    check_uninterrupted(lab, *writing)


@pytest.mark.long
def test_block_of_a_member_comes_and_goes(lab):
    before = files(lab)
    for address in ("10.77.0.14", None):
        lab.db1.ctl("member", *(["add", "db3", address] if address else ["remove", "db3"]))
        number = api(lab.db1, "/propose", {"edits": {"member.db3.address": address},
                                           "replaces": api(lab.db1, "")["version"]})["id"]
        wait_for("the trials", lambda n=number: "version" in api(lab.db1, "/apply", {"id": n}), poll=0.5)
        wait_for("the reloads", lambda a=address: all(
            ('member "db3"' in read(n)) == ('member "db3"' in in_force(n)) == bool(a) for n in lab.nodes.values()))
    equal(files(lab), before)
    config(lab.db1, "undo", status=4, says="belongs to the member list")


@pytest.mark.long
@pytest.mark.spoils_lab
def test_block_of_the_third_voter_stays_for_its_successor(lab):
    lab.witness.stop()
    said = lab.db1.ctl("member", "remove", "witness", "--yes")
    check('member "witness"' in read(lab.db2), read(lab.db2))
    check("the files keep the block of witness; leave it" in said, said)


def is_proposed(state, value):
    return ((state.get("proposed") or {}).get("edits") or {}).get("service.orders.max_lag") == value


MOMENTS = {
    "begun": lambda state, value: True,
    "proposed": is_proposed,
    "tried": lambda state, value: is_proposed(state, value) and any(
        node.get("trial", {}).get("id") == state["proposed"]["id"] for node in state["nodes"]),
    "stored": lambda state, value: (state.get("last") or {}).get("edits") == {"service.orders.max_lag": value},
    "written": lambda state, value: any(
        node.get("options", {}).get("service.orders.max_lag") == value for node in state.get("nodes", [])),
}


@pytest.mark.long
@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("victim", ["command", "engine", "executor"])
def test_change_is_killed(lab, victim, moment):
    value = "%ds" % (20 + 3 * list(MOMENTS).index(moment) + len(victim) % 3)
    with subprocess.Popen(command(lab.db2, "config", "set", "max_lag=" + value), stdin=subprocess.DEVNULL) as process:
        wait_for(moment, lambda: MOMENTS[moment](api(lab.db1, ""), value), poll=0.01)
        if victim == "command":
            process.send_signal(signal.SIGKILL)
        else:
            kill_pids(lab.db2.processes(victim))
        process.wait(timeout=2 * LIMIT)
    config(lab.db1, "show")  # which waits for all that are up
    if MOMENTS["stored"](api(lab.db1, ""), value):
        wait_for("all nodes to finish unaided", lambda: all_have(lab, "max_lag = " + value), poll=0.1)
    else:
        check("max_lag = " + value not in "".join(files(lab)), files(lab))
        config(lab.db1, "set", "max_lag=" + value)
        wait_for("all nodes", lambda: all_have(lab, "max_lag = " + value), poll=0.1)


@pytest.mark.long
def test_node_that_died_before_noting_the_version_finishes(lab):
    config(lab.db1, "set", "max_lag=50s")
    shutil.copy(lab.witness.conf + ".version", lab.witness.dir + "/version")
    config(lab.db1, "set", "max_lag=51s")
    lab.witness.crash()
    shutil.copy(lab.witness.dir + "/version", lab.witness.conf + ".version")
    lab.witness.boot()
    wait_for("the version", lambda: run("cat", lab.witness.conf + ".version") == run("cat", lab.db1.conf + ".version"))
    check(all_have(lab, "max_lag = 51s"), files(lab))


@pytest.mark.long
@pytest.mark.needs("etcd-server")
def test_etcd_needs_a_switchover_for_a_new_ttl(build, sandbox):
    with etcdlab.PostgresLab(build=build, extra="  ttl = 8s\n", etcd_options=["timeout = 3s"]) as lab:
        master = lab.start_pair().master()
        config(lab.db1, "set", SERVICE + ".ttl=9s", status=1, says="only by a switchover")
        check(lab.master() == master and all("ttl = 9s" in in_force(node) for node in lab.databases()), files(lab))
        equal(service(lab.db1)["lease_ttl_ms"], 8000)
        config(lab.db1, "set", SERVICE + ".ttl=9s", "--yes", "--force")
        check(lab.master() != master, "the master has stayed")
        order = wait_for("the switchover's record", lambda: [
            line for line in lab.db1.ctl("history", "--audit").splitlines() if "/switchover" in line], poll=0.2)
        check("force" not in order[0], "--force was for the change, and not for this: " + order[0])
        equal(service(lab.db1)["lease_ttl_ms"], 9000)


@pytest.mark.long
def test_member_of_1_2_keeps_the_files_and_the_lease_as_they_are(build, sandbox):
    with Lab(build=build_of(OLDEST_MEMBER), extra="  ttl = 8s\n") as lab:
        lab.build = build  # whose clients are used
        lab.start_pair()
        for node in (lab.db2, lab.db1):
            replace(lab, node, build, signal.SIGTERM)
            lab.wait_whole()
        config(lab.db1, "set", "ttl=9s", status=4, says="witness runs failoverd 1.2")
        change(lab.db1, "ttl = 8s", "ttl = 9s")
        lab.db1.ctl("reload")
        equal(lab.outlast_lease(lab.db1, terms=0.3)["lease_ttl_ms"], 8000)
        replace(lab, lab.witness, build, signal.SIGTERM)
        wait_for("the new TTL", lambda: service(lab.db1).get("lease_ttl_ms") == 9000, poll=0.2)


@pytest.mark.long
def test_a_change_that_would_block_commits_needs_force(lab):
    before = files(lab)
    config(lab.db1, "set", "replication=strict", "sync_standbys=2", "--yes", status=4, says="would wait for 2 standbys")
    equal(files(lab), before)
    config(lab.db1, "set", "replication=strict")
    config(lab.db1, "set", "sync_standbys=2", "--force")
    wait_problem(lab.db1, "commits_blocked", "2 needed")
    config(lab.db1, "unset", "replication", "sync_standbys")


@pytest.mark.long
@pytest.mark.spoils_lab
def test_a_lease_that_stays_long_is_reported_until_a_switchover(lab):
    config(lab.db1, "set", "ttl=1h")
    config(lab.db1, "undo", "--timeout", "5s", status=5, says="failoverctl switchover")
    wait_problem(lab.witness, "config_behind", "a failover can take 3600 s")
    lab.witness.ctl("switchover")
    equal(service(lab.db2)["lease_ttl_ms"], 8000)
    check(not any(problem.startswith("config_behind") for problem in problems(lab.db2)), problems(lab.db2))
