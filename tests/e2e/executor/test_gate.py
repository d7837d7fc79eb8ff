"""When the executor sets, renews and removes the kernel's gate. The unit tests show what its rules do."""
import contextlib
import ctypes
import os
import re
import select
import signal
import socket
import subprocess

import pytest

from agents import clock
from executor.host import LONG_TTL, add_address, catch_up, heard, hold, let_run_out, pass_instant, ready_agent, run
from executor.host import status
from executor.machine import VIP, addresses, has_address, ip, process_state
from expect import LIMIT, check, equal, wait_for

pytestmark = pytest.mark.needs("nftables")

PORT = 54329
OWN, SECOND = "10.99.0.1", "127.0.0.9"
NEAR, FAR = "10.99.0.50", "10.98.0.50"  # clients; only a route leads to the second
VIP6, NEAR6 = "fd99::100", "fd99::50"
CLONE_NEWNET = 0x40000000


def nft(*words, text=None):
    return subprocess.run(["nft", *words], input=text, check=True, capture_output=True, text=True).stdout


def ruleset():
    return nft("list", "ruleset")


def tables():
    return {line.split()[2] for line in nft("list", "tables").splitlines()}


def is_open():
    return "expires" in ruleset()


def is_served(address=OWN, port=PORT):
    try:
        socket.create_connection((address, port), timeout=LIMIT).close()
    except ConnectionRefusedError:
        return False
    return True


@pytest.fixture
def server(host):
    """Stands for the database's listener."""
    with socket.create_server(("", PORT), backlog=1024) as listener:
        yield listener


@pytest.fixture
def connect(host):
    """Connects from another machine at the end of the cable. Returns the client's socket and the server's."""
    libc = ctypes.CDLL(None)
    with contextlib.ExitStack() as stack:
        def enter(namespace):
            equal(libc.setns(namespace.fileno(), CLONE_NEWNET), 0, "the result of setns()")

        def connection(source=NEAR, address=VIP, port=PORT):
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            with socket.create_server((address, port), family=family) as listener:
                enter(there)
                try:
                    client = stack.enter_context(socket.create_connection((address, port), LIMIT, (source, 0)))
                finally:
                    enter(here)
                return client, stack.enter_context(listener.accept()[0])

        here = stack.enter_context(open("/proc/thread-self/ns/net", "rb"))
        equal(libc.unshare(CLONE_NEWNET), 0, "the result of unshare()")
        there = stack.enter_context(open("/proc/thread-self/ns/net", "rb"))
        enter(here)
        ip("link", "set", "v1", "netns", f"/proc/{os.getpid()}/fd/{there.fileno()}")
        ip("addr", "add", "fd99::1/64", "dev", "v0", "nodad")
        enter(there)
        try:
            ip("link", "set", "v1", "up")
            for address in f"{NEAR}/24", f"{FAR}/32":
                ip("addr", "add", address, "dev", "v1")
            ip("addr", "add", f"{NEAR6}/64", "dev", "v1", "nodad")
        finally:
            enter(here)
        yield connection


def assert_reset(client):
    """The client only waits, and gets no byte before the reset."""
    with pytest.raises(ConnectionResetError):
        client.recv(100)


def assert_works(client, backend):
    backend.sendall(b"x")
    equal(client.recv(1), b"x", "what the client gets")


def begin(host, environment=None, **fields):
    """An executor with a standby."""
    host.configure(database=True)
    engine = host.start(environment).accept("engine")
    equal(engine.hear("gate")["state"], "on", "the state")
    agent = ready_agent(host)
    status(agent, role="standby", writable=False, **fields)
    engine.hear("status")
    return engine, agent


def promote(engine, agent):
    hold(engine)
    run(engine, "promote")
    agent.hear("run", step="promote")
    agent.say(type="done", id=1, epoch=5, ok=True)
    engine.hear("done", id=1)


def run_out_without_executor(host, engine):
    """Leaves the executor stopped, and returns the demote_at of its last hold. The hold is long enough for the
    signal to arrive before the release begins, even if a process loses the CPU."""
    for seconds in 4, 16:  # a slow machine gets a longer hold
        heard(engine, "ack")
        demote_at, _ = hold(engine, demote_in=seconds, close_in=seconds + 0.1)
        if heard(engine, "ack"):
            break
    os.kill(host.process.pid, signal.SIGSTOP)
    wait_for("the gate to close", lambda: not is_served(), poll=0.02)
    return demote_at


def reload(host, engine, old, new):
    host.conf.write_text(host.conf.read_text().replace(old, new))
    host.process.send_signal(signal.SIGHUP)
    engine.hear("reload")
    engine.say(type="reloaded")
    catch_up(engine)


def test_a_standby_is_not_guarded_before_its_promotion_is_asked_for(host, server):
    engine, agent = begin(host)
    equal(tables(), set(), "the tables without a hold")
    reader = socket.create_connection((OWN, PORT))
    hold(engine)
    engine.hear("ack")
    check(VIP in ruleset() and str(PORT) not in ruleset(), ruleset())
    engine.say(type="release", service="orders", epoch=5)
    catch_up(engine)
    equal(tables(), set(), "the tables after the release")
    server.accept()[0].sendall(b"x")
    equal(reader.recv(1), b"x", "what the reader gets")


def test_it_closes_without_the_executor_and_no_answer_gets_out_later(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    client = socket.create_connection((OWN, PORT), timeout=LIMIT)
    backend = server.accept()[0]
    demote_at = run_out_without_executor(host, engine)
    check(clock() > demote_at, "it closed before the release had to begin")
    backend.sendall(b"committed")
    backend.close()
    host.process.kill()
    host.process.wait()

    engine = host.start().accept("engine")
    status(ready_agent(host), state="down", role="none", writable=False)
    engine.hear("closed", ok=True)
    host.wait_logged("released: verified")
    check(re.search("the gate is closed.*released: verified", host.log.read_text(), re.S),
          "the next executor did not keep the gate closed until the release")
    with pytest.raises(ConnectionResetError):
        client.recv(100)
    equal(tables(), set(), "the tables after the release")


def test_a_release_resets_the_clients_whose_answers_are_on_their_way(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    client = socket.create_connection((OWN, PORT), timeout=LIMIT)
    let_run_out(engine)
    agent.hear("run", step="demote")
    check(is_served(), "the gate closed while the shutdown had time")
    status(agent, state="down", role="none", writable=False)
    engine.hear("closed", ok=True)
    with pytest.raises(ConnectionResetError):
        client.recv(100)


def test_a_waiting_client_is_reset_even_if_its_virtual_ip_has_expired(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    run(engine, "address_add", number=2)
    engine.hear("done", id=2, ok=True)
    client = socket.create_connection((VIP, PORT), timeout=LIMIT, source_address=(OWN, 0))
    pass_instant(run_out_without_executor(host, engine) + 100_000)  # the end of that hold
    subprocess.run(["ip", "addr", "del", f"{VIP}/32", "dev", "v0"], capture_output=True)  # unless it has expired
    check(not has_address(), "the address is still there")
    os.kill(host.process.pid, signal.SIGCONT)
    with pytest.raises(ConnectionResetError):
        client.recv(100)
    catch_up(engine)
    check(not has_address(), "the address has stayed")


@pytest.mark.parametrize("end", ["switchover", "lost lease"])
def test_waiting_clients_of_the_virtual_ip_are_reset_before_the_server_ends(host, connect, end):
    """A hung server has not read the request. If it is killed first, its one reset has no address to come from."""
    engine, agent = begin(host)
    promote(engine, agent)
    add_address(engine)
    client, _ = connect()
    direct, other_port = connect(address=OWN), connect(port=PORT + 1)
    client.sendall(b"commit")
    with socket.create_server((VIP, PORT)), socket.create_connection((VIP, PORT), LIMIT) as local:
        if end == "switchover":
            run(engine, "address_remove", number=2)
        else:
            let_run_out(engine)
        assert_reset(client)
        assert_reset(local)
    catch_up(engine)
    check(not has_address(), "the address has stayed")
    assert_works(*direct)
    if end == "switchover":  # which is called off
        add_address(engine)
        assert_works(*other_port)
    else:
        status(agent, state="down", role="none", writable=False)
        assert_reset(other_port[0])


def serve_addresses(host):
    host.conf.write_text(host.conf.read_text().replace(
        f'"{VIP}/24" }}',
        f'"{VIP}/24" routes = {{ "{FAR}/32 via {NEAR}" }} }} vip {{ address = "{VIP6}/64" }}'))
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    return engine


def suspend(engine):
    for seconds in 0.25, 1, 4, 16:  # a hold that has expired on its way is refused
        heard(engine, "ack")
        demote_at = clock() + int(seconds * 1e6)
        engine.say(type="hold", service="orders", epoch=5, incarnation=77, demote_at=demote_at,
                   close_by=demote_at + 60_000_000, suspend_until=demote_at + LONG_TTL * 1_000_000)
        if heard(engine, "ack"):
            break
    wait_for("the suspension", lambda: not has_address())
    catch_up(engine)


@pytest.mark.parametrize("end", ["suspension", "suspension without neighbors", "lost lease", "switchover"])
def test_addresses_alone_reset_their_clients_when_they_are_released(host, connect, end):
    engine = serve_addresses(host)
    connections = [connect(), connect(FAR), connect(NEAR6, VIP6)]
    direct = connect(address=OWN)
    if end == "lost lease":
        let_run_out(engine)
    elif end == "switchover":
        run(engine, "address_remove", number=2)
        engine.say(type="release", service="orders", epoch=5)
    else:
        suspend(engine)
        for _, backend in connections:
            backend.sendall(b"held back")
        if end != "suspension":
            ip("neigh", "flush", "dev", "v0")
        engine.say(type="release", service="orders", epoch=5)
    for client, _ in connections:
        assert_reset(client)
    wait_for("the gate to go", lambda: not tables())
    check(not has_address() and VIP6 not in ip("addr") and FAR not in ip("route"), "something has stayed")
    assert_works(*direct)


def test_more_clients_than_one_turn_resets(host, connect):
    engine = serve_addresses(host)
    connections = [connect() for _ in range(300)]
    let_run_out(engine)
    for client, _ in connections:
        assert_reset(client)
    wait_for("the gate to go", lambda: not tables())


def test_addresses_alone_keep_their_connections_while_the_lease_is_not_lost(host, connect):
    engine = serve_addresses(host)
    connections = [connect(), connect(NEAR6, VIP6)]
    suspend(engine)
    hold(engine)
    reload(host, engine, "debug", "info")
    host.stop()
    engine = host.start().accept("engine")
    run(engine, "address_remove", number=2)  # a switchover that is undone
    engine.hear("done", id=2, ok=True)
    run(engine, "address_add", number=3)
    engine.hear("done", id=3, ok=True)
    check(not select.select([client for client, _ in connections], [], [], 0)[0], "a client was reset")
    for connection in connections:
        assert_works(*connection)


def test_a_list_of_listeners_that_may_be_cut_is_reported(host):
    promote(*begin(host, listeners=[f"{OWN}:{PORT + n}" for n in range(8)]))
    host.wait_logged("the gate may not guard all ports")


def test_it_guards_what_the_server_listens_on_and_spares_a_neighbor(host, server):
    engine, agent = begin(host, listeners=[f"{OWN}:{PORT}", f"{OWN}:33060", "nonsense", 7])
    promote(engine, agent)
    with socket.create_server(("", 33060)):
        run_out_without_executor(host, engine)
        check(not is_served(port=33060), "the second port is open")
    check(is_served(SECOND), "a server at another address is blocked")
    os.kill(host.process.pid, signal.SIGCONT)


@pytest.mark.parametrize("port", [0, PORT])
def test_another_agents_server_is_guarded_if_it_has_a_port_but_not_from_that_agent(host, port):
    host.configure(database=True)
    block = f'agent {{ command = "{host.agent}" user = postgres data_dir = "{host.data}" port = {port} }}'
    host.conf.write_text(re.sub(r"postgres \{.*?\}", block, host.conf.read_text(), flags=re.S))
    engine = host.start().accept("engine")
    promote(engine, ready_agent(host))
    rules = ruleset()
    check(VIP in rules, rules)
    for rule in "reject", "ip saddr 127.0.0.1 accept", "ip6 saddr ::1 accept":
        equal(rule in rules, port != 0, f"whether it has {rule}")


def test_an_address_that_others_have_added_is_not_guarded(host):
    """A typo can make the machine's own address a virtual IP. A closed gate would lock the administrator out."""
    ip("addr", "add", f"{VIP}/32", "dev", "v0")
    engine, agent = begin(host)
    promote(engine, agent)
    check(str(PORT) in ruleset() and VIP not in ruleset(), ruleset())


def test_a_flushed_or_outdated_ruleset_is_corrected(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    saved, (name,) = ruleset(), tables()
    for damage in "flush ruleset", f"flush table inet {name}":
        nft(damage)
        wait_for("the gate to be restored", lambda: "reject" in ruleset() and is_open())
    let_run_out(engine)
    status(agent, state="down", role="none", writable=False)
    engine.hear("closed", ok=True)

    _, boot, owner, _ = name.split("-")
    neighbor = name.replace(owner, "%08x" % (int(owner, 16) ^ 1))
    of_another_boot = neighbor.replace(boot, "%08x" % (int(boot, 16) ^ 1))
    nft("-f", "-", text="".join(saved.replace(name, n) for n in (name, of_another_boot, neighbor, "failoverd-mine")))
    wait_for("the outdated gates to go", lambda: tables() == {neighbor, "failoverd-mine"})
    equal(subprocess.call([host.build / "failoverd", "--has-gates"]), 0, "the status of --has-gates")
    subprocess.run([host.build / "failoverd", "--remove-gates"], check=True)
    equal(subprocess.call([host.build / "failoverd", "--has-gates"]), 1, "the status of --has-gates without any")
    equal(tables(), {"failoverd-mine"}, "the tables after --remove-gates")


def test_the_gate_of_another_member_with_the_same_boot_id_is_removed(host, server):
    """Containers on one host share it."""
    engine, agent = begin(host)
    promote(engine, agent)
    saved, (theirs,) = ruleset(), tables()
    host.stop()
    host.conf.write_text(host.conf.read_text().replace('node "db1"', 'node "db2"'))
    host.start().accept("engine")
    nft("-f", "-", text=saved)
    wait_for("it to go", lambda: theirs not in tables())


def test_a_stop_removes_it_and_a_kill_does_not(host, server):
    """An older version, or an operator who runs the server by hand, would find it closed."""
    engine, agent = begin(host)
    promote(engine, agent)
    host.stop()
    equal(tables(), set(), "the tables after a stop")
    engine = host.start().accept("engine")
    check(str(PORT) in ruleset() and is_open(), "the next executor has no gate")
    host.process.kill()
    host.process.wait()
    check(str(PORT) in ruleset() and is_open(), "the gate went with the executor")

    host.start().accept("engine")  # its agent never says hello
    host.stop()
    check(tables() and host.logged("--remove-gates"), "the gate went although no agent was ready")
    host.conf.write_text(host.conf.read_text().replace('"orders"', '"stock"'))
    host.start().accept("engine")
    equal(tables(), set(), "the tables of a service that was removed")


def test_it_follows_the_configuration_and_the_members(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    reload(host, engine, VIP, "10.99.0.101")
    check("10.99.0.101" in ruleset() and VIP not in ruleset(), ruleset())
    engine.say(type="members", members=[
        {"name": name, "role": role, "peer": f"127.0.0.{n}:7001", "api": f"127.0.0.{n}:4001"}
        for n, name, role in ((1, "db1", "member"), (3, "db3", "witness"), (4, "db4", "member"))])
    wait_for("the new member alone to pass",
             lambda: {word for word in ruleset().split() if word.startswith("127.")} == {"127.0.0.4"})
    reload(host, engine, 'service "orders" {', 'service "orders" { gate = off')
    engine.hear("gate", state="off")
    equal(tables(), set(), "the tables with gate = off")
    reload(host, engine, "gate = off", "gate = on")
    check(str(PORT) in ruleset() and is_open(), ruleset())


def test_a_kernel_that_refuses_is_reported_and_blocks_nobody(host, server):
    engine, agent = begin(host)
    promote(engine, agent)
    (name,) = tables()
    with subprocess.Popen(["nft", "-i"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as owner:
        owner.stdin.write(f"flush ruleset; add table inet {name} {{ flags owner; }}\n")
        owner.stdin.flush()
        engine.hear("gate", state="failing")
        heard(engine, "ack")
        hold(engine)
        engine.hear("ack")
        check(is_served(), "clients are blocked")
    engine.hear("gate", state="on")
    check(is_open(), ruleset())


def test_without_the_right_to_filter_it_runs_as_before(host):
    host.configure(database=True, vip=False)
    program = host.dir / "restricted"
    program.write_text(f'#!/bin/sh\nexec setpriv --bounding-set -net_admin {host.program} "$@"\n')
    program.chmod(0o755)
    host.program = program
    engine = host.start().accept("engine")
    equal(engine.hear("gate")["state"], "unavailable", "the state")
    promote(engine, ready_agent(host))
    equal(tables(), set(), "the tables")


def serve_with_shim(host):
    engine, agent = begin(host, {"LD_PRELOAD": f"{host.build}/e2e/shim-gate.so", "SHIM_GATE": str(host.dir)})
    promote(engine, agent)
    return engine


@pytest.mark.quick
def test_a_gate_that_cannot_be_renewed_is_removed(host):
    """G4. It would close on a master whose lease is valid."""
    engine = serve_with_shim(host)
    (host.dir / "refuses").touch()
    hold(engine)
    engine.hear("gate", state="failing")
    equal(tables(), set(), "the tables")


@pytest.mark.quick
def test_an_address_that_is_back_for_the_resets_serves_nobody(host, connect):
    """G5, during a switchover, while the gate is open."""
    engine = serve_with_shim(host)
    add_address(engine)
    connect()
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)  # so that it works even if the address expires
        sender.bind((VIP, 0))
        sender.sendto(b"x", (NEAR, PORT))
        (host.dir / "stops").touch()
        run(engine, "address_remove", number=2)
        wait_for("the first reset", lambda: process_state(host.process.pid) == "T")
        check(addresses().get(VIP, 0) <= 1, f"the lifetimes are {addresses()}")
        with pytest.raises(PermissionError):
            sender.sendto(b"x", (NEAR, PORT))
    host.process.send_signal(signal.SIGCONT)


@pytest.mark.quick
def test_a_suspension_closes_it_before_its_timeout(host):
    """S1."""
    engine = host.start().accept("engine")
    hold(engine)
    add_address(engine)
    suspend(engine)
    check(tables() and not is_open(), ruleset())
