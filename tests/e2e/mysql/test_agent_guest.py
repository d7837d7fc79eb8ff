"""The server stays the administrator's: its files, its settings and its name server."""

import os
import socket
import subprocess
from pathlib import Path

from agents import ask, missing
from expect import wait_for
from harness.selection import databases
from mysql.servers import POLL, on_both, on_mariadb
from mysql.steps import insert, switch_over, warnings


@on_both
def test_clone_keeps_own_files_and_modes(w):
    one, _, two, a2 = w.pair()
    own = {"db.err": 0o644, "slow.log.1.gz": 0o640, "client.key": 0o400, "local.cnf": 0o600, "logs/queries": 0o604,
           "logs/queries.1": 0o600}
    subprocess.run(two.inside("sh", "-c", "mkdir logs; chmod 751 mysql; chmod 664 ibdata1; echo own | tee $0 $@",
                              "undo_9_trunc.log", *own), cwd=two.data, check=True)
    os.chown(two.data + "/db.err", 0, -1)
    for name, mode in own.items():
        Path(two.data, name).chmod(mode)
    two.configure("general_log_file = %s/logs/queries" % two.data)
    a2.run("clone", 1, primary=one.member())
    modes = {**own, "test": 0o751, "test/t.ibd": 0o664}
    assert {name: Path(two.data, name).stat().st_mode & 0o777 for name in modes} == modes
    assert {Path(two.data, name).read_text() for name in own} == {"own\n"}
    assert not Path(two.data, "undo_9_trunc.log").exists()


@on_both
def test_settings_are_listed_and_overridden_only_while_needed(w):
    def order(version, **sync):
        for agent in (a2, a1):
            agent.send({"type": "sync", "sync": {"id": version, **sync} if version else None})

    def wait_value(node, name, value):
        wait_for("%s = %s" % (name, value), lambda: node.sql("SELECT @@" + name, ok=False) == value, poll=POLL)

    timeout = "replica_net_timeout" if w.is_mysql else "slave_net_timeout"
    ack_timeout = "rpl_semi_sync_%s_timeout" % ("source" if w.is_mysql else "master")
    w.nodes[1].configure("sync-relay-log = 77\n%s = 33" % timeout)
    one, a1, two, a2 = w.pair()
    listed = str([line for line in ask(two, "preflight") if "overrides" in line["text"]])
    assert timeout in listed and "sync_relay_log = 1" in listed
    if w.is_mysql:
        two.sql("SET PERSIST sync_relay_log = 78")
    order(1, number=1, standbys=["db-2"])
    wait_value(two, "sync_relay_log", "1")
    wait_value(one, ack_timeout, "4294967295")
    wait_for("the answers", lambda: all(agent.status().get("sync", {}).get("id") == 1 for agent in (a1, a2)))
    order(0)
    wait_value(two, "sync_relay_log", "78" if w.is_mysql else "77")
    wait_value(one, ack_timeout, "10000")
    wait_value(two, timeout, "4")
    switch_over(one, two, 2)
    wait_value(two, timeout, "33")


@on_mariadb
def test_binary_log_in_the_engine_is_refused(w):
    """The program is the real one, but for this option of MariaDB 12.3."""
    node = w.nodes[0]
    node.bin = w.dir
    program = Path(w.dir, "mariadbd")
    program.write_text('#!/bin/sh\n/usr/sbin/mariadbd "$@"\necho "binlog-storage-engine    innodb"\n')
    program.chmod(0o755)
    assert "binlog-storage-engine" in " ".join(missing(node))
    done = node.start_agent().run("clone", 1, primary=w.nodes[1].member(), ok=False)
    assert "binlog_storage_engine" in done["error"]


@databases(long=["mariadb"])
def test_standby_follows_while_the_name_server_is_silent(w):
    """The servers look up every address but 127.0.0.1."""
    Path(w.dir, "resolv.conf").write_text("nameserver 127.0.0.77\n")
    own_resolver = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"',
                    w.dir + "/resolv.conf"]
    for number, node in enumerate(w.nodes, 1):
        node.address = "10.77.1.%d" % number
        subprocess.run(["ip", "addr", "add", node.address, "dev", "lo"], check=True)
        node.configure("bind_address = " + node.address)
        node.inside = lambda *command, plain=node.inside: own_resolver + plain(*command)
    with socket.socket(type=socket.SOCK_DGRAM) as name_server:
        name_server.bind(("127.0.0.77", 53))
        one, _, two, _ = w.pair()
        assert "wait for the name server" in warnings(one)
        switch_over(one, two, 2)
        insert(two, 1)
        w.caught_up(two, one)
        assert b"in-addr" in name_server.recv(512, socket.MSG_DONTWAIT)
