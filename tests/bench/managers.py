"""failoverd and Patroni behind one interface, for the benchmarks that compare them in the same lab."""

import json

import patronis
from expect import kill_pids, run, wait_for
from lab import SERVICE
from synclab import configure, service

VENV = "/var/cache/failoverd-tests/patroni"
SHORTEST = {"ttl": 20, "loop": 1, "retry": 3}  # Patroni raises lower values to these
LIMIT = 1800  # seconds for a rejoin, which may be a clone of several GB
EVENTS = {"switchover": lambda manager, primary, standby: manager.switch_over(primary, standby),
          "database crashes": lambda manager, primary, standby: kill_pids([primary.postmaster()]),
          "machine dies": lambda manager, primary, standby: primary.die()}


class Manager:
    def __init__(self, lab):
        self.lab, self.replication = lab, "async"

    def ready(self):
        """Waits until all databases are in place. Returns the primary, and a standby that could take over."""
        return wait_for("%s's primary and standbys" % self.name, lambda: self.roles(len(self.lab.databases()) - 1),
                        LIMIT, 0.5)

    def is_protected(self):
        """Whether the service would survive the loss of its primary, as its mode of replication promises."""
        return bool(self.roles(1))

    def history(self):
        """The changes of master that the manager has timed."""
        return []


class Failoverd(Manager):
    name = "failoverd"

    def start(self):
        self.lab.sow = lambda: False  # the tests' prepared databases have settings of their own
        self.lab.start()
        self.replicate(self.replication)
        self.lab.bootstrap()
        wait_for("the first primary", self.lab.db1.is_primary, poll=0.2)
        if self.lab.db1.user == "postgres":
            self.lab.db1.sql("CREATE ROLE app LOGIN SUPERUSER")
            run("sed", "-i", "1i host all app 10.77.0.0/24 trust", self.lab.db1.data_dir + "/pg_hba.conf")
            self.lab.db1.sql("SELECT pg_reload_conf()")

    def start_pair(self, replication):
        """Returns itself, with a tiny database on two nodes."""
        self.lab.sow = lambda: False
        self.lab.start_pair()
        self.replicate(replication)
        return self

    def restart(self, node):
        node.ctl("restart", SERVICE, timeout=LIMIT)

    def add_standby(self, node):
        node.ctl("clone", SERVICE, timeout=LIMIT)

    def replicate(self, replication):
        self.replication = replication
        configure(self.lab, ["replication = " + replication])

    def observer(self):
        return next(node for node in reversed(self.lab.nodes.values()) if node.supervisor)

    def roles(self, n_standbys):
        status = service(self.observer())
        record = status["replication"]
        fit = [node["node"] for node in status["nodes"]
               if node.get("streaming") and node["healthy"] and node["upstream"] == status["holder"]]
        if self.replication == "async":
            successors = [] if record["members"] else fit
        else:
            successors = [name for name in fit if name in record["standbys"] and record["copies"] > 0]
        nodes = self.lab.nodes
        return len(fit) >= n_standbys and successors and (nodes[status["holder"]], nodes[successors[0]])

    def switch_over(self, primary, standby):
        self.observer().ctl("switchover", SERVICE, "--to", standby.name, timeout=LIMIT)

    def boot(self, node):
        node.boot()

    def history(self):
        return self.observer().ctl_json("history", SERVICE)["history"]


class Patroni(Manager):
    """With a member of etcd on each of the three machines."""

    name = "Patroni"
    store = "etcd3"

    def start(self):
        for node in self.lab.nodes.values():
            patronis.start_etcd_on(node)
        self.start_on(self.lab.db1)
        wait_for("Patroni's primary", self.lab.db1.is_primary, 240, 0.5)
        self.lab.db1.sql("CREATE ROLE app LOGIN SUPERUSER")

    def start_pair(self, replication):
        self.start()
        self.lab.db1.sql("CREATE TABLE ledger (n bigint PRIMARY KEY, at timestamptz DEFAULT clock_timestamp())")
        self.add_standby(self.lab.db2)
        self.replicate(replication)
        return self

    def start_on(self, node):
        """By default, Patroni restarts a crashed server in place. Here it fails over, as failoverd does."""
        patronis.start_on(node, **SHORTEST, program=VENV + "/bin/patroni", edits={
            "\netcd:": "\n%s:" % self.store, "shared_buffers: 32MB, max_connections: 40": "",
            "maximum_lag_on_failover: 1048576": "maximum_lag_on_failover: 67108864",  # the lab's max_loss
            "\n  authentication:": "\n  basebackup: {checkpoint: fast}\n  authentication:",
            "synchronous_mode: true": "primary_start_timeout: 0"})

    def add_standby(self, node):
        self.start_on(node)

    def ask(self, node, path, *words):
        return run(*node.inside("curl", "-sf", "--noproxy", "*", *words,
                                "http://%s:%d%s" % (node.address, patronis.REST, path)), check=False, timeout=LIMIT)

    def configure(self, changes):
        wait_for("Patroni's new settings", lambda: self.ask(self.lab.db1, "/config", "-X", "PATCH", "-d",
                                                            json.dumps(changes)), poll=0.5)

    def restart(self, node):
        wait_for("the restart", lambda: self.ask(node, "/restart", "-d", "{}"), poll=0.5)

    def replicate(self, replication):
        self.replication = replication
        self.configure({"synchronous_mode": replication != "async", "synchronous_mode_strict": replication == "strict"})

    def roles(self, n_standbys):
        answers = (self.ask(node, "/cluster", "-m", "2") for node in self.lab.databases() if node.pids())
        members = [(member["role"], self.lab.nodes[member["name"]])
                   for member in json.loads(next(filter(None, answers), "{}")).get("members", [])
                   if member["state"] == ("running" if member["role"] == "leader" else "streaming")]
        roles = dict(members)
        primary, standby = roles.get("leader"), roles.get("replica" if self.replication == "async" else "sync_standby")
        return (len(members) > n_standbys and primary and standby and primary.is_primary() and standby.streams()
                and (primary, standby))

    def switch_over(self, primary, standby):
        self.ask(primary, "/switchover", "-d", json.dumps({"leader": primary.name, "candidate": standby.name}))

    def boot(self, node):
        run("ip", "-n", node.namespace, "link", "set", "eth0", "up")
        patronis.start_etcd_on(node)
        self.start_on(node)
