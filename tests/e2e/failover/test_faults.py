"""One fault at a time on the primary. Each test asserts with one clock, the test host's, that two databases never
accept writes at the same time, and that the cluster recovers without help."""

import signal

import pytest

from expect import kill_pids, now, run, wait_for
from harness.selection import databases
from lab import SERVICE, VIP
from observer import PATIENT, Observer, unused_numbers, whole_again
from pairlab import Journal, fit_pair
from safety import predicts
from synclab import configure, service


def kill_process(lab, role):
    primary, _ = lab.wait_whole()
    observer = Observer(lab)
    since = now()
    pids = primary.processes(role)
    assert pids, "no process: " + role
    kill_pids(pids)
    lab.outlast_lease()
    after, _ = whole_again(lab, observer, since)
    return primary, after


@pytest.mark.long_lease
@databases("postgres", long=["mariadb", "mysql"])
def test_killed_engine_moves_nothing(lab):
    before, after = kill_process(lab, "engine")
    assert before is after, "mastership moved though the lease did not demand it"


@pytest.mark.long_lease
@databases("postgres", long=["mariadb", "mysql"])
def test_killed_executor_moves_nothing(lab):
    before, after = kill_process(lab, "executor")
    assert before is after, "mastership moved though the lease did not demand it"


@pytest.mark.long_lease
@databases("postgres", "redis", long=["mariadb", "mysql"])
def test_killed_agent_moves_nothing(lab):
    before, after = kill_process(lab, "agent")
    assert before is after, "mastership moved though the lease did not demand it"


@databases("postgres", "redis", long=["mariadb", "mysql"])
def test_all_three_killed_at_once(lab):
    primary, _ = lab.wait_whole()
    observer = Observer(lab)
    since = now()
    kill_pids(primary.processes("executor") + primary.processes("engine") + primary.processes("agent"))
    lab.outlast_lease()
    whole_again(lab, observer, since)


@pytest.mark.needs("nftables")
@databases("postgres", "mariadb", long=["mysql"])
@pytest.mark.alerts("unverified", "second_master")
@pytest.mark.asynchronous
def test_all_three_stopped_at_once(lab):
    """Nothing shuts the old primary down, so only the kernel's gate keeps it from clients that name both hosts."""
    primary, standby = fit_pair(lab)
    assert [node["gate"] for node in service(lab.witness)["nodes"]] == ["on", "on"]
    predicts(lab.witness, "processes_hung", "gate_leaks", "lease")
    old, new = (lab.write_to(node, unused_numbers()) for node in (primary, standby))
    wait_for("a write on the primary", old.last_ack)
    pids = [pid for role in ("executor", "engine", "agent") for pid in primary.processes(role)]
    kill_pids(pids, signal.SIGSTOP)
    try:
        wait_for("writes on the new primary", lambda: len(new.acks()) > 20)
        assert primary.is_primary(), "the old primary was shut down, so this shows nothing"
        local = lab.write_on(primary, unused_numbers())
        wait_for("a write through the old primary's Unix socket", local.last_ack)
        local.stop()
    finally:
        kill_pids(pids, signal.SIGCONT)
    assert lab.wait_whole()[0] is standby
    wait_for("the new standby's gate to go", lambda: "failoverd" not in run(*primary.inside("nft", "list", "tables")))
    assert old.last_ack() < new.acks()[0][1], "both primaries acknowledged commits"


@pytest.mark.own_lab
@databases(long=["postgres"])
@pytest.mark.alerts("unverified", "second_master")
@pytest.mark.asynchronous
def test_without_the_gate_a_hung_master_still_accepts_writes(lab):
    configure(lab, ["gate = off"])
    primary, standby = fit_pair(lab)
    predicts(lab.witness, "processes_hung", "no_gate")
    old, new = (lab.write_to(node, unused_numbers()) for node in (primary, standby))
    pids = [pid for role in ("executor", "engine", "agent") for pid in primary.processes(role)]
    kill_pids(pids, signal.SIGSTOP)
    try:
        wait_for("a write on the new primary", new.last_ack)
        since = now()
        wait_for("a later write on the old primary", lambda: old.last_ack() > since)
    finally:
        kill_pids(pids, signal.SIGCONT)


@pytest.mark.long_lease
@databases("postgres", "mariadb", "redis", long=["mysql"])
def test_restart_within_the_ttl_moves_nothing(lab):
    """Stop and start of failoverd on the primary: no role change, no lost connection."""
    primary, _ = lab.wait_whole()
    observer = Observer(lab, PATIENT)
    since = now()
    primary.stop()
    primary.start()
    lab.outlast_lease()
    after, _ = whole_again(lab, observer, since, moves_max=0)
    assert after is primary
    observer.check_uninterrupted(primary, since)


@pytest.mark.long_lease
@databases("postgres", long=["mariadb", "mysql"])
def test_server_that_hangs_across_a_restart_is_replaced(lab):
    primary, standby = fit_pair(lab)
    journal = Journal(primary)
    primary.stop()
    kill_pids(primary.database_pids(), signal.SIGSTOP)
    primary.start()
    journal.wait("-> demoting")
    assert "promoting -> demoting, the database failed and another node can take over: it hangs" in journal.text()
    assert lab.wait_whole()[0] is standby


@pytest.mark.long_lease
@databases(long=["postgres", "mariadb"])
def test_server_that_hangs_across_a_restart_is_left_alone_in_a_pause(lab):
    primary, _ = fit_pair(lab)
    server, pids, journal = primary.postmaster(), primary.database_pids(), Journal(primary)
    primary.ctl("pause", SERVICE)
    primary.stop()
    kill_pids(pids, signal.SIGSTOP)
    primary.start()
    journal.wait("promote failed", limit=180)
    lab.outlast_lease()
    kill_pids(pids, signal.SIGCONT)
    journal.wait("promoting -> ")
    assert lab.wait_whole()[0] is primary and primary.postmaster() == server
    primary.ctl("resume", SERVICE)


@databases("mysql", "redis", quick=["postgres", "mariadb"])
def test_killed_postmaster_fails_over(lab):
    primary, standby = fit_pair(lab)
    predicts(primary, "server_crash", "server_gone", "takeover")
    observer = Observer(lab)
    since = now()
    kill_pids([primary.postmaster()])
    wait_for("the other node to be master", lambda: lab.master() == standby.name, poll=0.1)
    after, _ = whole_again(lab, observer, since)
    assert after is standby


@databases("mariadb", "mysql", "redis", quick=["postgres"])
def test_killed_node_fails_over_and_comes_back(lab):
    primary, standby = fit_pair(lab)
    predicts(standby, "machine_dead", "machine_gone", "lease")
    observer = Observer(lab)
    since = now()
    primary.die()
    wait_for("the other node to be master", lambda: lab.master() == standby.name, poll=0.1)
    primary.boot()
    after, _ = whole_again(lab, observer, since)
    assert after is standby


@databases("mariadb", "mysql", "redis", quick=["postgres"])
@pytest.mark.asynchronous
def test_isolated_primary_lets_go_first(lab):
    """On its side of the cut, the address stops answering and the database stops acknowledging before the other
    accepts its first write. A suspended master keeps the address behind its gate, so only a client can tell."""
    primary, standby = fit_pair(lab)
    predicts(lab.witness, "cut_off", "stops_itself", "lease")
    observer = Observer(lab)
    pinger = lab.ping_address(primary)
    wait_for("an answer from the address", pinger.last_ack)
    since = now()
    primary.isolate()
    try:
        wait_for("a write on the other node", lambda: observer.local[standby].last_ack() > since)
        lab.outlast_lease(terms=0.2)  # the former primary's clients go on trying
    finally:
        pinger.stop()  # or the new master would answer it
        primary.heal()
    after, _ = lab.wait_whole()
    observer.stop()
    assert after is standby
    first = min(t for _, t in observer.local[standby].acks() if t > since)
    last = max(t for _, t in observer.local[primary].acks())
    answered = pinger.last_ack()
    assert last < first, "both accepted writes for %.0f ms" % ((last - first) * 1000)
    assert answered < first, "the old address answered after the new master's first write"
    observer.check_one_writer(1)
    print("    cut at 0, last write on the old side %.0f ms, last answer of its address %.0f ms, first write on the "
          "new side %.0f ms" % tuple((t - since) * 1000 for t in (last, answered, first)))


@databases("mysql", "redis", quick=["postgres", "mariadb"])
def test_switchover_loses_nothing(lab):
    primary, standby = fit_pair(lab)
    observer = Observer(lab)
    since = now()
    lab.witness.ctl("switchover", SERVICE, "--to", standby.name)
    after, _ = whole_again(lab, observer, since)
    assert after is standby
    acks = [a for w in [*observer.local.values(), observer.client] for a in w.acks()]
    missing = lab.missing(acks)
    assert not missing, "%d acknowledged writes are missing" % len(missing)


@pytest.mark.long_lease
@databases("postgres", long=["mariadb", "mysql"])
def test_address_taken_away_by_somebody_is_put_back(lab):
    primary, _ = lab.wait_whole()
    epoch = service(primary)["epoch"]
    run("ip", "-n", primary.namespace, "addr", "del", VIP + "/32", "dev", "eth0")
    wait_for("the address to be back", primary.has_address, poll=0.1)
    assert service(primary)["epoch"] == epoch, "it took a new lease to bring the address back"


@databases("postgres", "mariadb", "mysql", "redis")
def test_cold_start_of_all_machines(lab):
    for node in lab.nodes.values():
        node.die()
    for node in lab.nodes.values():
        node.boot()
    lab.wait_whole(120)


@databases("postgres", "mariadb", long=["mysql"])
def test_databases_that_do_not_start_say_why(lab):
    """Somebody has removed a library on both machines, and the servers end."""
    primary, standby = lab.wait_whole()
    before = {}
    for node in (standby, primary):
        path, line = node.missing_library()
        with open(path, "r+", encoding="utf-8") as file:
            before[path] = file.read()
            file.write(line)
        kill_pids([node.postmaster()])

    def reasons():
        status = primary.ctl_json("status") or {"services": []}
        found = [n["reason"] or "" for s in status["services"] for n in s["nodes"] if n["known"]]
        return len(found) == 2 and all("not_installed" in reason for reason in found)
    try:
        wait_for("the reason for both", reasons, poll=0.1)
    finally:
        for path, text in before.items():
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
    lab.wait_whole(120)


@pytest.mark.long_lease
@databases("postgres", long=["mariadb", "mysql"])
def test_losing_the_witness_moves_nothing(lab):
    primary, _ = lab.wait_whole()
    observer = Observer(lab, PATIENT)
    since = now()
    lab.witness.isolate()
    try:
        lab.outlast_lease(primary)
        observer.wait_for_write()
    finally:
        lab.witness.heal()
    after, _ = whole_again(lab, observer, since, moves_max=0)
    assert after is primary
    observer.check_uninterrupted(primary, since)
