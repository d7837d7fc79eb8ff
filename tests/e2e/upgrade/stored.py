"""Clusters that start on the data of a fixture, and the questions that show what they have stored.
tests/fixtures/make.py records the answers of the programs that wrote the data; test_stored.py compares today's."""

import json
import os
import pwd
import re
import shutil
import subprocess
import tempfile

import lab
import marialab
from earlier import ROOT
from expect import LIMIT, Failure, equal, run, wait_for
from lab import SERVICE
from tlslab import token_in

DOOR = "10.77.0.101"  # the address of the service without a database
PASSWORD = "open-sesame"  # of the user "app"
FIRST_KEY = "Zmlyc3Qga2V5IG9mIGFsbA=="  # for gossip; the members have replaced it

QUESTIONS = [
    "/v2/keys/?recursive=true&sorted=true&quorum=true",
    "/v2/keys/_hidden?recursive=true&sorted=true",
    "/v2/keys/_locks?recursive=true&sorted=true",
    "/v2/keys/_failoverd?recursive=true&sorted=true",
    "/v2/members",
    "/v1/services/orders/history",
    "/v1/services/orders/result",
    "/v1/services/front/history",
]
SECURITY_COMMANDS = ["auth status", "token list", "user list", "client-cert list", "role list"]


class Fixture:
    """The data directories of three members, as one commit left them with one database."""

    def __init__(self, commit, database="postgres"):
        self.commit, self.database = commit, database
        self.dir = ROOT / "tests/fixtures" / commit / ("" if database == "postgres" else database)
        # It had no MariaDB, TLS, access control, synchronous replication or record of lost transactions.
        self.is_basic = commit == "0448447"
        # Since 1.0, members save their gossip keys, and keep a memo while the store takes no writes.
        self.is_release = commit not in ("0448447", "be3d06c")
        # Since 1.2, there are records of procedures, guided set-ups, major upgrades, and tags on users' slots.
        self.has_procedures = self.is_release and commit not in ("ff28cfe4", "6ace4868")

    def __str__(self):
        return "%s-%s" % (self.commit, self.database)

    def archive(self, node):
        return str(self.dir / (node.name + ".tar.xz"))

    def load(self, name):
        return json.loads((self.dir / name).read_text(encoding="utf-8"))

    def save(self, name, value):
        (self.dir / name).write_text(json.dumps(value, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")

    def lab(self, build):
        return {"postgres": PostgresLab, "mariadb": MariaLab}[self.database](build, self)


class StoredLab(lab.Lab):
    """Machines with two services, of which one is only an address. Needs a sandbox."""

    def __init__(self, build, fixture):
        super().__init__(build=build, profile="cloud")
        self.fixture = fixture
        # The history names files in the data directories, so those have the same paths in every lab.
        for node in self.nodes.values():
            os.symlink(node.dir, "/dev/shm/" + node.name)

    def configuration(self, node):
        text = super().configuration(node).replace(node.dir + "/lib", "/dev/shm/%s/lib" % node.name)
        text += 'service "front" { vip { address = "%s"  interface = "eth0" } }\n' % DOOR
        if self.fixture.is_release:
            text += 'gossip { key = "%s" }\n' % FIRST_KEY
        return text if self.fixture.is_basic else text + "tls { }\n"

    def replicate_synchronously(self):
        self.extra = "  replication = sync\n"
        for node in self.nodes.values():
            with open(node.conf, "w", encoding="ascii") as file:
                file.write(self.configuration(node))

    def failoverd(self, node, *words):
        return run(*node.inside(node.build + "/failoverd", "-c", node.conf, *words), cwd=node.dir)

    def start_certified(self):
        """Founds a cluster that requires TLS."""
        for node in self.nodes.values():
            node.start()
        said = self.failoverd(self.db1, "--init-ca")
        wait_for("a certificate on db1", lambda: tls_status(self.db1).get("expires"), poll=0.1)
        for node in self.db2, self.witness:
            self.failoverd(node, "--join", token_in(said.split("on %s," % node.name)[1]))
        self.wait_current()

    def wait_current(self):
        for node in self.nodes.values():
            wait_for("%s to take part" % node.name, lambda n=node: takes_part(n), poll=0.1)

    def unpack(self):
        """Each machine gets the data directory that it had when all of them lost their power."""
        for node in self.nodes.values():
            run("tar", "-C", os.path.join(node.dir, "lib"), "-xJf", self.fixture.archive(node))
        if not self.fixture.is_basic:
            self.replicate_synchronously()


class PostgresLab(StoredLab):
    port, ledger = lab.PORT, "ledger"

    def agent_config(self, folder):
        return {"data_dir": folder + "/data", "socket_dir": folder}


class MariaLab(StoredLab, marialab.Lab):
    port, ledger = marialab.PORT, "test.ledger"

    def agent_config(self, folder):
        return {"data_dir": folder + "/data", "socket": folder + "/s", "config_file": self.db1.dir + "/my.cnf"}


def ask(node, path, *options):
    """The answer of a member to a request of its own root, who needs neither TLS nor credentials."""
    url = "http://127.0.0.1:4001" + path
    return json.loads(run(*node.inside("curl", "-sS", "--noproxy", "*", *options, url)))


def takes_part(node):
    try:
        return ask(node, "/v1/status").get("raft", {}).get("current")
    except Failure:  # nobody listens yet
        return False


def tls_status(node):
    return node.ctl_json("--endpoint", "127.0.0.1", "tls", "status") or {}


def events(node):
    """The changes of keys that the store remembers, from /first to /last."""
    first = ask(node, "/v2/keys/first")["node"]["modifiedIndex"]
    url = "http://127.0.0.1:4001/v2/keys/?wait=true&stream=true&recursive=true&waitIndex=%d"
    command = node.inside("curl", "-sSN", "--noproxy", "*", "--max-time", str(LIMIT), url % first)
    found = []
    with subprocess.Popen(command, stdout=subprocess.PIPE) as stream:
        for line in stream.stdout:
            found.append(json.loads(line))
            if found[-1]["node"]["key"] == "/last":
                stream.terminate()
                return found
    raise Failure("%s has no event of /last" % node.name)


def without_seconds(answer):
    """A TTL begins anew when the members start: the hours that are left are as before."""
    if isinstance(answer, list):
        return [without_seconds(a) for a in answer]
    if not isinstance(answer, dict):
        return answer
    if "ttl" in answer:
        answer = {**answer, "ttl": "%d h" % round(answer["ttl"] / 3600), "expiration": ""}
    return {key: without_seconds(value) for key, value in answer.items()}


def without_backups(answer):
    """The backups of this test are orders, whose records come into the history at their own pace."""
    def is_backup(item):
        is_only_hidden = item.get("key") == "/_failoverd/events" and "nodes" not in item
        return is_only_hidden or "POST /v1/backup" in item.get("text", "")

    if "nodes" in answer.get("node", {}):
        answer["node"]["nodes"] = [node for node in answer["node"]["nodes"] if not is_backup(node)]
    if others := [event for event in answer.pop("events", []) if not is_backup(event)]:
        answer["events"] = others
    return answer


def without_explanations(answer):
    """The keys that version 1.1 derives from the entries of a history, and the one that 1.2 adds to an account."""
    answer.pop("changes", None)
    for entry in answer.get("history", []) + answer.get("events", []) + answer.get("lost", []):
        for key in "loss", "summary", "unprotected_ms", "folded", "change":
            entry.pop(key, None)
        equal(entry.get("account", {}).pop("crashed", False), False, "a crash that nobody has recorded")
    return answer


def without_codes(answer):
    """The programs before 1.0 reported no causes or outcomes. Today's must derive them."""
    if result := answer.get("result"):
        equal(result.pop("outcome", result["text"]), result["text"], "the outcome of the last command")
    for change in answer.get("history", []):
        change.pop("outage_ms", None)
        if change.pop("cause", None) == "other":
            raise Failure("the cause of %s is not recognized" % change)
    return answer


# The store.


def certificates(node):
    """Of all members, once @node has a TLS connection to each."""
    def connected():
        members = [m for m in tls_status(node).get("members", []) if m["name"] != "db4"]  # which never ran
        return members and all(m["connection"] in ("self", "tls") for m in members) and members

    members = wait_for("TLS between %s and the others" % node.name, connected, poll=0.1)
    return {m["name"]: {"serial": m["serial"], "expires": m["expires"]} for m in members}


def synchronous_members(node):
    """Those that have every acknowledged commit, by the record in the store."""
    service, = (s for s in ask(node, "/v1/status")["services"] if s["name"] == SERVICE)
    return sorted(service.get("replication", {}).get("members", []))


def operations(node):
    """The records of procedures and of the last major upgrade, as the status has them."""
    service, = (s for s in ask(node, "/v1/status")["services"] if s["name"] == SERVICE)
    keys = "node", "name", "command", "step", "began_ms", "end"
    return {"procedures": [{key: record.get(key) for key in keys} for record in service["procedures"]],
            "upgrade": {key: service.get("upgrade", {}).get(key) for key in ("id", "stage", "from", "to")}}


def gossip_keys(node):
    """Once all three members answer."""
    return wait_for("the gossip keys", lambda: re.findall(r"(\S+)\s+\[3/3\]", node.ctl("keys", "list", check=False)),
                    poll=0.2)


def answers_of(node):
    found = {path: without_explanations(without_seconds(without_backups(ask(node, path)))) for path in QUESTIONS}
    if not node.lab.fixture.is_release:
        found = {path: without_codes(answer) for path, answer in found.items()}
    found["events"] = without_seconds(events(node))
    if not node.lab.fixture.is_basic:
        found.update({words: json.loads(node.ctl("-o", "json", *words.split())) for words in SECURITY_COMMANDS})
        found["certificates"] = certificates(node)
        found["synchronous members"] = synchronous_members(node)
    if node.lab.fixture.has_procedures:
        found.update(operations(node))
    return found


def answers(lab):
    """What the members say of all that they have stored. They must agree."""
    lab.wait_current()
    found = answers_of(lab.witness)
    for node in lab.databases():
        for question, answer in answers_of(node).items():
            equal(answer, found[question], "%s, as %s and the witness answer it" % (question, node.name))
    if not lab.fixture.is_basic:  # only the member that lost the transactions has their list
        found["lost"] = without_explanations(json.loads(lab.db2.ctl("-o", "json", "lost", SERVICE)))
    return found


# The agents.


def agent_answers(lab, node):
    """What an agent that starts on the state of @node says: it refuses an epoch below the highest that it has stored,
    and repeats its last loss."""
    with tempfile.TemporaryDirectory() as folder:
        shutil.chown(folder, node.user)
        program = shutil.copy(os.path.join(lab.build, node.agent), folder)  # its user may enter the folder
        run("tar", "-C", folder, "-xJf", lab.fixture.archive(node), "./agents")
        orders = [{"type": "hello", "protocol": 1, "service": SERVICE, "node": node.name, "members": [],
                   "state_dir": os.path.join(folder, "agents", SERVICE), "config": lab.agent_config(folder)},
                  {"type": "hold", "epoch": 1, "demote_at": 1 << 60, "close_by": 1 << 60}]
        said = run(program, user=node.user, group=pwd.getpwnam(node.user).pw_gid, extra_groups=[], cwd="/",
                   input="".join(json.dumps(order) + "\n" for order in orders))
    lines = [json.loads(line) for line in said.splitlines()]
    return {"holds": [{"ok": line["ok"], "epoch": line["epoch"]} for line in lines if line["type"] == "ack"],
            "lost": [line for line in lines if line["type"] == "lost"]}


def agents(lab):
    return {node.name: agent_answers(lab, node) for node in lab.databases()}


# Clients.


def client_certificate(lab, serial):
    """The options of curl for a certificate of "alice" that the stored CA signs now. A stored one would expire."""
    ca, path = lab.db1.dir + "/lib/tls/ca", os.path.join(lab.dir, serial)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=alice", "-set_serial", "0x" + serial, "-CA", ca + ".crt", "-CAkey", ca + ".key",
        "-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=clientAuth",
        "-keyout", path + ".key", "-out", path + ".crt")
    return ["--cert", path + ".crt", "--key", path + ".key"]


def status_for(lab, node, path, *options):
    """Of a request from another machine; 0 if the connection is refused. The member's certificate may have expired
    by now, so curl does not verify it: certificates() shows which one it is."""
    return int(run("ip", "netns", "exec", lab.client, "curl", "-s", "--noproxy", "*", "--insecure", "-o", "/dev/null",
                   "-w", "%{http_code}", *options, "https://%s:4001%s" % (node.address, path), check=False))


def clients(lab):
    """Who is let in. Starts the members: one of them must know the revocation before it hears from the others."""
    secrets = lab.fixture.load("secrets.json")
    revoked = client_certificate(lab, secrets["revoked serial"])
    logins = {"nobody": [], "certificate": client_certificate(lab, "01"), "revoked certificate": revoked,
              "token": ["-H", "Authorization: Bearer " + secrets["token"]],
              "password": ["-u", "app:" + PASSWORD], "wrong password": ["-u", "app:guess"]}

    lab.witness.start()
    wait_for("the witness to answer", lambda: tls_status(lab.witness).get("expires"), poll=0.1)
    found = {"revoked certificate, at a member that is alone": status_for(lab, lab.witness, "/liveness", *revoked)}
    wait_for("the refusal to be counted", lambda: tls_status(lab.witness)["refused"]["revoked"] or any(found.values()),
             poll=0.1)
    for node in lab.databases():
        node.start()
    lab.wait_current()
    for who, login in logins.items():
        found[who] = {path: status_for(lab, lab.db2, path, *login)
                      for path in ("/v1/status", "/v2/keys/plain/1", "/v2/keys/first", "/v1/auth/tokens")}
    if lab.fixture.is_release:
        found["gossip keys"] = gossip_keys(lab.witness)
    return found
