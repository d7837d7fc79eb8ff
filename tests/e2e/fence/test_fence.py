"""A successor powers the old master off, and each kind of broken device ends as docs/protect/fencing.md says."""

import os
import signal
import time

import pytest

from expect import check, equal, kill_pids, run, wait_for
from fence.fencelab import PASSWORD, SUSHY, FenceLab, Ipmi, Redfish, Script
from lab import SERVICE, VIP
from pairlab import hold_fault
from safety import predicts
from scripts.scriptlab import write
from synclab import wait_until_told

pytestmark = pytest.mark.alerts("unverified", "second_master")

IPMI = pytest.param(Ipmi, marks=pytest.mark.needs("fence-agents", "ipmitool", "openipmi"))
REDFISH = pytest.param(Redfish, marks=[
    pytest.mark.long, pytest.mark.needs("fence-agents"),
    pytest.mark.skipif(not os.path.isdir(SUSHY), reason='needs sushy-tools, which "make emulators" installs')])


@pytest.fixture
def lab(build, sandbox, kind):
    with FenceLab(build, kind) as made:
        made.start()
        made.make_master(made.db1)
        made.wait_device("on")
        yield made


def wait_for_takeover(lab):
    wait_for("the address on db2", lab.db2.has_address, poll=0.2)
    return wait_for("the attempt in the history", lab.power_offs, poll=0.5)


def check_no_secret_shows(lab, *secrets):
    shown = [node.log() for node in lab.nodes.values()]
    shown += [lab.db2.ctl(*words, check=False) for words in (
        ["config", "dump"], ["-o", "json", "status"], ["-o", "json", "history", SERVICE], ["preflight", SERVICE])]
    for secret in secrets:
        check(not any(secret in text for text in shown), "a password shows")


@pytest.mark.parametrize("kind", [Script, IPMI, REDFISH])
def test_only_an_unverified_master_is_powered_off(lab):
    check("the fence device of db1 reports that the power is on" in lab.db2.ctl("preflight", SERVICE), "preflight")
    wait_for("a drill to be refused", lambda: "would power off db1" in lab.db1.ctl(
        "drill", SERVICE, "isolate", "--yes", check=False), poll=0.2)
    lab.set_password("mistyped")
    lab.db2.ctl("reload")
    lab.wait_problem("fence_device", "db2 cannot use the fence device of db1")
    check("the fence device of db1 is unusable" in lab.db2.ctl("preflight", SERVICE, check=False), "preflight")
    check_no_secret_shows(lab, "mistyped")
    lab.set_password(PASSWORD)
    lab.db2.ctl("reload")

    lab.make_master(lab.db2)
    lab.make_master(lab.db1)
    check(lab.supply.is_on() and not lab.power_offs(), "a switchover has powered the old master off")

    predicts(lab.db2, "kernel_hung", "power_off_tried", "fence_agent")
    lab.freeze_db1()
    equal([e["details"] for e in wait_for_takeover(lab)], [{"member": "db1", "ok": True}], "the history")
    equal((lab.db1.pids(), lab.supply.other_had_address), ([], False), "db1's processes, and db2's address before")
    lab.wait_device("off")
    lab.wait_problem("node_silent", "db1 is powered off")
    check_no_secret_shows(lab, PASSWORD)


@pytest.mark.parametrize("kind", [IPMI, REDFISH])
def test_with_a_wrong_password_the_successor_waits_for_the_operator(lab):
    lab.set_password("mistyped")
    lab.use("  on_fence_failure = wait")
    lab.wait_problem("cannot_fail_over")
    lab.freeze_db1()
    lab.wait_problem("fence_failed")
    check(not lab.db2.has_address() and lab.supply.is_on(), "db2 did not wait")
    lab.db1.die()
    said = lab.db2.ctl("failover", SERVICE, "--to", "db2", check=False)
    check("unless db1 is off, this can make two masters" in said and "can lose data" in said, said)
    said = lab.db2.ctl("failover", SERVICE, "--to", "db2", "--yes")
    check("db1 master" not in said, said)
    check(lab.db2.has_address(), "db2 is not the master")


@pytest.mark.long
@pytest.mark.parametrize("kind", [IPMI, REDFISH])
def test_a_silent_device_delays_the_failover_by_its_timeout(lab):
    lab.timeout = "5s"
    lab.use("")
    kill_pids([lab.device.server.process.pid], signal.SIGSTOP)
    lab.freeze_db1()
    event, = wait_for_takeover(lab)
    check("could not power off db1, and continues: fence agent: it ran longer than 5 s" in event["text"], event["text"])
    metrics = run(*lab.db2.inside("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:4001/metrics")).split("\n")
    check(any('action="power_off"' in line and "failures" in line and line.endswith(" 1") for line in metrics),
          "the failure is not counted")
    kill_pids([lab.device.server.process.pid], signal.SIGCONT)


@pytest.mark.parametrize("kind", [IPMI])
def test_a_device_that_does_not_switch_has_failed_and_the_old_master_can_end_the_wait(lab):
    lab.supply.lie("stuck")
    lab.use("  on_fence_failure = wait")
    predicts(lab.db2, "kernel_hung", "power_off", "fence_confirms")
    lab.freeze_db1()
    lab.wait_problem("fence_failed")
    check(not lab.db2.has_address(), "db2 did not wait")
    kill_pids(lab.db1.pids(), signal.SIGCONT)
    lab.wait_master(lab.db2)


@pytest.mark.parametrize("kind", [IPMI, REDFISH])
def test_a_device_that_calls_a_running_machine_off_is_reported_and_has_failed(lab):
    lab.supply.lie("off")
    lab.run_agent("off")
    lab.db2.ctl("reload")
    lab.wait_problem("fence_device", "is off while it was running")
    predicts(lab.db2, "kernel_hung", "fence_unproved")
    lab.freeze_db1()
    equal([e["details"]["ok"] for e in wait_for_takeover(lab)], [False], "the history")
    check(lab.db1.pids(), "db1 is off after all")
    since = time.monotonic()
    wait_for("another test of the device", poll=0.5, condition=lambda: lab.wait_device("wrong")["age_ms"] < (
        time.monotonic() - since - 5) * 1000)
    lab.wait_problem("node_silent", "db1 has not reported")


@pytest.mark.parametrize("kind", [Script])
def test_a_device_that_has_lied_is_not_believed_until_it_is_right_again(lab):
    def results(node):
        return [test["result"] for test in lab.status(node)["members"][0]["fence"]["tests"]]

    lab.supply.lie("off")
    lab.use("  on_fence_failure = wait")
    lab.wait_problem("cannot_fail_over", "would wait for the fence device")
    check("would wait for the fence device" in lab.db2.ctl("can-failover", SERVICE, check=False), "can-failover")
    predicts(lab.db2, "kernel_hung", "fence_unproved", "no_takeover")
    lab.outlast_lease(lab.witness)
    lab.db2.crash()
    wait_for("db2 to be missed", lambda: not lab.status(lab.witness)["members"][1]["up"], poll=0.2)
    equal(results(lab.witness), ["wrong"], "what the witness knows without db2")

    lab.freeze_db1()
    lab.db2.boot()
    lab.wait_problem("fence_failed")
    check(not lab.db2.has_address() and lab.supply.is_on(), "db2 did not wait")
    check("is not believed" in wait_for("the attempt in the history", lab.power_offs)[0]["text"], "the history")

    kill_pids(lab.db1.pids(), signal.SIGCONT)
    lab.wait_master(lab.db2)
    lab.supply.lie("")
    lab.db2.ctl("reload")
    wait_for("the device to be believed again", lambda: results(lab.witness) == ["on"], poll=0.2)


@pytest.mark.long
@pytest.mark.parametrize("kind", [IPMI])
def test_options_that_the_agent_does_not_know_switch_nothing(lab):
    lab.device.options.append("acton=off")
    lab.use("")
    equal(lab.wait_device("failed")["text"], "the agent has no option acton", "the test")
    check(lab.supply.is_on(), "db1 is off")


@pytest.mark.parametrize("kind", [pytest.param(Script, marks=pytest.mark.long)])
def test_reload_advises_removing_a_service_from_its_master_last(lab):
    """tests/machines/test_unit.py tries the opposite order, which needs systemd."""
    for node in (lab.witness, lab.db2, lab.db1):
        write(node.conf, lab.configuration(node).replace('service "%s"' % SERVICE, 'service "other"').replace(
            VIP, "10.77.0.199"))
        said = node.ctl("reload", check=False)
        check("this service's master last" in said, said)
        node.stop()
        node.start()
        wait_for(node.name + " to have caught up again", lambda: node.log().count("has caught up with the") > 1)
    wait_for("the address to go", lambda: not lab.db1.has_address(), poll=0.2)
    lab.wait_whole()


@pytest.mark.parametrize("kind", [Script])
def test_removed_service_can_leave_the_masters_files_first_and_comes_back(lab):
    wait_until_told(lab.witness, "you can delete its block", "remove", SERVICE, "--yes")
    wait_for("the release", lambda: "released by db1" in lab.db2.log().partition("the service is removed")[2], poll=0.2)
    check(not lab.db1.has_address(), "db1 has released the lease, but kept the address")
    lab.db1.stop()
    write(lab.db1.conf, lab.configuration(lab.db1).split('service "')[0])
    lab.db1.start()
    hold_fault(3, until=lab.db2.has_address)
    check(not lab.db2.has_address(), "db2 has taken over")
    wait_until_told(lab.witness, "is resumed", "resume", SERVICE)
    wait_for("the address on db2", lab.db2.has_address, poll=0.2)
    check(lab.supply.is_on() and not lab.power_offs(), "the last master was powered off")
