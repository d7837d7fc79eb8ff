"""Many pairs on one etcd of three members: its load and growth, and the outage when many masters die at once.

Each pair has an address and no database. A pair with a busy PostgreSQL, which writes more, is measured first."""

import os
import re
import signal
import statistics
import tempfile
import time

from etcdlab import Etcd, PostgresLab
from expect import kill_pids, now, run, wait_for
from lab import Writer
from script import parser_of, sandbox
from storelab import Store, ask

ETCD = "10.66.0.1"
CONFIGURATION = """node "{name}" {{ data_dir = "{folder}/lib"  run_dir = "{folder}/run"  user = "nobody" }}
cluster "pair{number}" {{
  profile = {profile}
  trusted_network = true
  member "{a.name}" {{ address = "{a.address}" }}
  member "{b.name}" {{ address = "{b.address}" }}
}}
service "web" {{ vip {{ address = "{vip}/16"  interface = "eth0" }} }}
"""


def hardware_address(address: str) -> str:
    return "02:00:" + ":".join("%02x" % int(part) for part in address.split("."))


class Pair:
    """Its neighbours are static, because all namespaces share the kernel's limit of 1024 learned ones."""

    def __init__(self, build: str, folder: str, number: int) -> None:
        self.build, self.dir, self.number = os.path.abspath(build), folder, number
        self.vip = "10.66.3.%d" % number
        self.nodes = [Store(self, "n%d-%d" % (number, side), number) for side in (1, 2)]
        for side, node in enumerate(self.nodes, 1):
            node.address = "10.66.%d.%d" % (side, number)
        for node, peer in (self.nodes, self.nodes[::-1]):
            run("ip", "-n", node.name, "-batch", "-", input="\n".join([
                "addr flush dev eth0", "link set eth0 address " + hardware_address(node.address),
                "addr add %s/16 dev eth0" % node.address,
                *("neigh add %s lladdr %s dev eth0" % (a, hardware_address(a)) for a in (ETCD, peer.address))]))
            run("ip", "neigh", "add", node.address, "lladdr", hardware_address(node.address), "dev", "br0")

    def start(self, etcd: Etcd, profile: str) -> None:
        for node in self.nodes:
            with open(node.conf, "w", encoding="ascii") as file:
                file.write(CONFIGURATION.format(name=node.name, folder=node.dir, number=self.number, profile=profile,
                                                a=self.nodes[0], b=self.nodes[1], vip=self.vip) + etcd.block())
            node.start()
        wait_for("pair %d to be in step with etcd" % self.number, lambda: "has caught up" in self.nodes[0].log())

    def master(self) -> Store:
        return wait_for("a master in pair %d" % self.number, lambda: next(
            (node for node in self.nodes if ask(node.address, "GET", "/primary")[0] == 200), None))

    def count_promotions(self) -> int:
        return sum(node.log().count("the promotion is complete") for node in self.nodes)


def counters(etcd: Etcd) -> list[float]:
    """Time, writes, transactions, bytes in use, and CPU seconds of all members."""
    pages = [run(*etcd.inside, "curl", "-s", "--noproxy", "*", etcd.endpoint(m) + "/metrics") for m in etcd.members]

    def values(pattern: str) -> list[float]:
        return [float(value) for page in pages for value in re.findall("^%s (.*)$" % pattern, page, re.M)]

    return [now(), max(values("etcd_debugging_mvcc_current_revision")),
            sum(values('grpc_server_started_total{grpc_method="Txn".*}')),
            max(values("etcd_mvcc_db_total_size_in_use_in_bytes")), sum(values("process_cpu_seconds_total"))]


def measure(title: str, etcd: Etcd, seconds: int) -> None:
    before = counters(etcd)
    time.sleep(seconds)
    took, *changes = (b - a for a, b in zip(before, counters(etcd)))
    writes, requests, growth, cpu = (change / took for change in changes)
    print("%s: %.1f writes and %.1f requests a second; etcd grows by %.1f MiB an hour, and uses %.0f%% of a core; "
          "load %.1f" % (title, writes, requests, growth * 3600 / 2 ** 20, cpu * 100, os.getloadavg()[0]), flush=True)


def kill_masters(build: str, pairs: list[Pair]) -> None:
    masters = [pair.master() for pair in pairs]
    clients = [Writer([build + "/e2e/pinger", "-i", "20000", pair.vip]) for pair in pairs]
    for client in clients:
        wait_for("an answer from the address", client.last_ack)
    pids = [pid for master in masters for pid in master.pids()]
    since = now()
    run("ip", "-batch", "-", input="".join("link set p%s down\n" % master.name for master in masters))
    kill_pids(pids, signal.SIGKILL)
    dead = now()
    for client in clients:
        wait_for("an answer from the new master", lambda: client.last_ack() > dead + 0.1, poll=0.2)
        client.stop()
    outages = [client.outage(since) for client in clients]
    print("%d masters die at once: outage %.2f s (median), %.2f s (maximum)"
          % (len(pairs), statistics.median(outages), max(outages)))


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--pairs", type=int, default=200, choices=range(1, 251), metavar="1..250")
    parser.add_argument("--deaths", type=int, default=20)
    parser.add_argument("--profile", default="cloud")
    parser.add_argument("--seconds", type=int, default=60)
    options = parser.parse_args()

    with sandbox():
        with PostgresLab(build=options.build, profile=options.profile) as lab:
            lab.start_pair().write_by_address()
            measure("one pair with a busy PostgreSQL", lab.etcd, options.seconds)

        folder = tempfile.mkdtemp()
        os.chmod(folder, 0o755)
        run("ip", "link", "add", "br0", "up", "address", hardware_address(ETCD), "type", "bridge")
        run("ip", "addr", "add", ETCD + "/16", "dev", "br0")
        etcd = Etcd(folder + "/etcd", address=ETCD)
        etcd.start()
        pairs = [Pair(options.build, folder, number) for number in range(1, options.pairs + 1)]
        for pair in pairs:
            pair.start(etcd, options.profile)
        for pair in pairs:
            pair.master()
        measure("%d pairs with an address" % len(pairs), etcd, options.seconds)
        print("failovers that nobody caused:", sum(pair.count_promotions() - 1 for pair in pairs))
        kill_masters(options.build, pairs[:options.deaths])
        etcd.kill()
        for pair in pairs:
            for node in pair.nodes:
                node.kill()


if __name__ == "__main__":
    main()
