"""Roles, tokens, passwords, local users and the audit, on three members that guard an address."""

import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import ANY

import pytest

from earlier import ROOT
from expect import LIMIT, check, equal, now, run, wait_for
from harness.labs import shared_lab
from storelab import API, FORM, NETWORK, Store, StoreLab

# Before any test runs: those of the clouds load a version of cryptography that Debian's python3-etcd cannot use.
with contextlib.suppress(ImportError):
    import etcd.auth

pytestmark = pytest.mark.own_lab  # each test changes the policy

PAGE = ROOT / "docs/protect/access.md"
RIGHTS = ["none", "health", "read", "operate", "admin"]
ALICE, BOB = 61001, 61002  # she is in the group failoverd
PAUSE, RESUME = "/v1/services/web/pause", "/v1/services/web/resume"
POLICY = "/v2/keys/_failoverd/_access"


class Member(Store):
    def configure(self):
        super().configure()
        with open(self.conf, "a", encoding="ascii") as file:
            file.write('service "web" { vip { address = "%s100/24"  interface = "eth0" } }\n'
                       'gossip { rpc_listen = "127.0.0.1:7373" }\n' % NETWORK)

    def command(self, uid, *words):
        return ["ip", "netns", "exec", self.name, "setpriv", "--reuid", str(uid), "--regid", str(uid),
                "--clear-groups", *words]

    def attempt(self, *words, uid=0, text=""):
        """Exit status and output of failoverctl."""
        return outcome(self.command(uid, self.lab.failoverctl, "-c", self.conf, *words), text)


class AccessLab(StoreLab):
    def __init__(self, build):
        super().__init__(build, kind=Member, profile="cloud")
        self.first = self.stores[0]
        self.failoverctl = shutil.copy(os.path.join(self.build, "failoverctl"), self.dir)
        self.n_sources = 0
        self.overlay("passwd", "alice:x:%d:%d::/:\nbob:x:%d:%d::/:\n" % (ALICE, ALICE, BOB, BOB))
        self.overlay("group", "failoverd:x:61000:alice\n")

    def overlay(self, name, lines):
        """Only in the mounts of this worker, until the lab is closed."""
        with open("/etc/" + name, encoding="utf-8") as file:
            run("mount", "--bind", self.write(name, (lines + file.read()).encode()), "/etc/" + name)

    def close(self):
        super().close()
        run("umount", "--lazy", "/etc/passwd", "/etc/group")

    def write(self, name, content):
        with open(os.path.join(self.dir, name), "wb") as file:
            file.write(content)
            return file.name

    def wait_ready(self, limit=LIMIT, without=None):
        for member in self.stores:
            wait_for("%s to serve" % member.name, lambda m=member: m.attempt(
                "--endpoint", "127.0.0.1", "who-is-master")[0] == 0, limit, 0.2)

    def admin(self, *words, text=""):
        status, output = self.first.attempt("--timeout", "30s", *words, text=text)
        equal(status, 0, output)
        return output.strip()

    def spread(self):
        """Every member has applied what was done so far."""
        for member in self.stores:
            member.ctl("ls")

    def token(self, *words):
        return "Bearer " + self.admin("token", "add", *words)

    def new_source(self):
        """An address that has not used up its records of refusals."""
        self.n_sources += 1
        address = NETWORK + str(200 + self.n_sources)
        run("ip", "addr", "add", address + "/24", "dev", "br0")
        return address

    def begin(self, method, path, login=None, body=None, member=None, source="", **headers):
        connection = http.client.HTTPConnection((member or self.first).address, API, 60, (source, 0))
        connection.request(method, path, body, {**FORM, **headers, **({"Authorization": login} if login else {})})
        return connection.getresponse()

    def ask(self, *words, **options):
        with self.begin(*words, **options) as answer:
            return answer.status, answer.read().decode()

    def status(self, *words, **options):
        return self.ask(*words, **options)[0]

    def events(self):
        return json.loads(self.admin("history", "-o", "json")).get("events", [])

    def recorded(self, text):
        wait_for("in the journal: " + text, lambda: text in self.first.log())
        wait_for("in the history: " + text, lambda: text in self.stores[1].ctl("history", "--audit"), poll=0.2)


@shared_lab
def lab(build):
    with AccessLab(build) as lab:
        lab.start()
        yield lab


def outcome(command, text="", timeout=60):
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=timeout, env=dict(os.environ, ETCDCTL_API="2"), cwd="/", check=False)
    return done.returncode, done.stdout


def says(result, status, words):
    check(result[0] == status and words in result[1], "wanted %d and %r, found %r" % (status, words, result))


def basic(pair):
    return "Basic " + base64.b64encode(pair.encode()).decode()


def test_local_orders_need_root_or_the_group(lab):
    says(lab.first.attempt("pause", "web", uid=BOB), 4, "in the group failoverd")
    says(lab.first.attempt("who-is-master", uid=BOB), 0, NETWORK)
    says(lab.first.attempt("pause", "web", uid=ALICE), 0, "")
    lab.admin("resume", "web")
    lab.recorded("local user bob from 127.0.0.1: POST %s: this needs the role operate" % PAUSE)
    lab.recorded("local user alice from 127.0.0.1: POST %s: accepted" % PAUSE)
    lab.recorded("local user root from 127.0.0.1: POST %s: accepted" % RESUME)


def test_a_closed_socket_is_not_roots(lab):
    """The kernel shows user 0 for it. The engine stands still until the client has gone."""
    script = "printf 'POST %s?to=gone HTTP/1.0\\n\\n' >/dev/tcp/127.0.0.1/%d" % (PAUSE, API)
    lab.first.freeze()
    says(outcome(lab.first.command(BOB, "bash", "-c", script)), 0, "")
    lab.first.thaw()
    lab.recorded("anonymous from 127.0.0.1: POST %s to=gone: this needs the role operate" % PAUSE)
    lab.wait_ready()


@pytest.mark.needs("serf")
def test_serfs_port_has_the_same_rules(lab):
    says(outcome(lab.first.command(BOB, "serf", "members")), 0, "alive")
    says(outcome(lab.first.command(BOB, "serf", "event", "x")), 1, "Permission denied")
    says(outcome(lab.first.command(ALICE, "serf", "event", "x")), 0, "dispatched")
    lab.recorded("local user bob from 127.0.0.1: serf event: this needs root")
    lab.recorded("local user alice from 127.0.0.1: serf event: accepted")
    lab.admin("auth", "enable")
    says(outcome(lab.first.command(BOB, "serf", "members")), 1, "Permission denied")


def test_a_token_gives_orders_from_elsewhere(lab):
    token = lab.admin("token", "add", "deploy", "operate")
    remote = [lab.failoverctl, "--endpoint", lab.first.address]
    says(outcome([*remote, "pause", "web"]), 4, "needs the role operate")
    says(outcome([*remote, "token", "add", "mine", "admin"]), 4, "needs the role admin")
    for verb, encoding in ("pause", "utf-8-sig"), ("resume", "utf-8"):
        saved = lab.write("token", (token + "\r\n").encode(encoding))
        says(outcome([*remote, "--token-file", saved, verb, "web"]), 0, "")
    saved = lab.write("token", token.encode("utf-16"))
    says(outcome([*remote, "--token-file", saved, "status"]), 2, "line 1: the text is not UTF-8")
    says(outcome([*remote, "--token-file", lab.first.conf, "status"]), 2, "failoverd.conf: expected one token")
    equal(lab.status("POST", PAUSE, "Bearer " + token, Origin="http://page.example"), 403)
    equal(lab.status("POST", "/v1/services/web/failover", "Bearer " + token, "to=x%0Ay"), 400)
    lab.recorded("token deploy from %s1: POST /v1/services/web/failover to=x?y: not done (400)" % NETWORK)
    record = {"who": "token deploy", "from": NETWORK + "1", "what": "POST " + PAUSE, "result": "accepted",
              "command": "pause", "node": "", "words": "the service was paused", "index": ANY}
    check(record in [event.get("details") for event in lab.events()], "the fields of the record")


@pytest.mark.needs("etcd-client")
def test_etcdctl_manages_users_and_roles(lab):
    def etcdctl(*words, text="", here=False):
        command = ["etcdctl", "--no-sync", "--timeout", "20s", "--total-timeout", "30s", "--endpoints",
                   lab.urls(lab.first), *words]
        return outcome(lab.first.command(0, *command) if here else command, text)

    says(etcdctl("user", "add", "root:mine"), 1, "needs the role admin")
    says(etcdctl("auth", "enable", here=True), 1, "No root user")
    says(etcdctl("user", "add", "root:sesame", here=True), 0, "User root created")
    says(etcdctl("auth", "enable", here=True), 0, "Authentication Enabled")
    says(etcdctl("set", "/open", "guests"), 0, "guests")
    says(etcdctl("user", "list"), 1, "Insufficient credentials")
    for line, words in (("role remove guest", "removed"), ("role add web", "created"),
                        ("role grant web --path /web/* --readwrite", "updated"), ("user add www:wé:b", "created"),
                        ("user grant www --roles web", "updated"), ("user get www", "Roles: web"),
                        ("user list", "root\nwww\n"), ("role list", "web"), ("role get web", "\t/web/*")):
        says(etcdctl("-u", "root:sesame", *line.split()), 0, words)
    says(etcdctl("-u", "www:wé:b", "set", "/web/a", "one"), 0, "one")
    for words in ("get /open", "-u www:wé:b get /open", "-u www:wrong get /web/a", "-u nobody:x get /web/a"):
        says(etcdctl(*words.split()), 4, "110: The request requires user authentication (Insufficient credentials)")
    says(etcdctl("-u", "root:sesame", *"role revoke web --path /web/* --write".split()), 0, "updated")
    says(etcdctl("-u", "www:wé:b", "rm", "/web/a"), 4, "110")
    says(etcdctl("-u", "root:sesame", "user", "remove", "root"), 1, "cannot be removed")
    says(etcdctl("-u", "root:sesame", "auth", "disable"), 0, "Authentication Disabled")


@pytest.mark.needs("python3-etcd")
def test_python_etcd_manages_users_and_roles(lab):
    lab.admin("auth", "enable")
    admin = etcd.Client(lab.first.address, API, username="any", password=lab.admin("token", "add", "py", "admin"))
    role, user = etcd.auth.EtcdRole(admin, "snakes"), etcd.auth.EtcdUser(admin, "kaa")
    role.grant("/py/*", "RW")
    role.write()
    user.password, user.roles = "hiss", ["snakes"]
    user.write()
    user.read()
    equal((user.roles, etcd.auth.Auth(admin).active), ({"snakes"}, True))
    equal(etcd.Client(lab.first.address, API, username="kaa", password="hiss").write("/py/a", "1").value, "1")
    user.password = "new"
    user.write()
    equal([lab.status("GET", "/v2/keys/py/a", basic(pair)) for pair in ("kaa:hiss", "kaa:new")], [401, 200])
    role.delete()
    role.write()
    equal(lab.status("GET", "/v2/keys/py/a", basic("kaa:new")), 401, "a new role of an old name")


def documented_requests():
    with open(PAGE, encoding="utf-8") as file:
        rows = re.findall(r"^\| (%s) \| ([A-Z, ]+) \| (.*) \|$" % "|".join(RIGHTS), file.read(), re.M)
    return [(right, method, front + word + back) for right, methods, paths in rows for method in methods.split(", ")
            for front, words, back in re.findall(r"`(/[^`{]*)(?:{(.*?)})?([^`]*)`", paths) for word in words.split(",")]


def test_each_route_needs_what_the_page_says(lab):
    """Query and body are malformed, so that what is let in does nothing."""
    def refused():
        return json.loads(lab.ask("GET", "/v1/status", logins[-1])[1])["access"]["refused"]

    lab.admin("auth", "enable")
    lab.admin("auth", "anonymous", "none")
    logins = [None, lab.token("health", "keys")] + [lab.token(role, role) for role in RIGHTS[2:]]
    requests, expected = documented_requests(), refused()
    check(len(requests) > 70, "the table was found")
    for right, method, path in requests:
        for level, login in enumerate(logins):
            status, body = lab.ask(method, path + "?%zz", login, "{")
            is_short = level < RIGHTS.index(right)
            equal(status in (401, 403) and " need" in body, is_short, "%s %s as %s" % (method, path, RIGHTS[level]))
            expected += is_short
    equal(refused(), expected, "counted")
    equal(re.findall(r"\nfailoverd_access_refused_total\S* (\d+)", lab.ask("GET", "/metrics", logins[2])[1]),
          [str(expected)])
    says(lab.ask("GET", "/v1/gossip/new", logins[3]), 404, "unknown path")
    says(lab.ask("GET", "/v1/gossip/new", logins[4]), 404, "there is no")  # only now the handler is reached
    equal(lab.status("DELETE", "/v2/auth/enable", logins[3]), 401)
    for level, wanted in ("read", [200, 200]), ("health", [200, 401]):
        lab.admin("auth", "anonymous", level)
        equal([lab.status("GET", path) for path in ("/liveness", "/metrics")], wanted)
    print("        %d requests by %d callers" % (len(requests), len(logins)))


def test_keys_are_granted_by_their_paths(lab):
    lab.admin("auth", "enable")
    lab.admin("role", "add", "one")
    lab.admin("role", "grant", "one", "readwrite", "/one")
    lab.admin("set", "/one/below", "x")
    login = lab.token("app", "keys:/app", "read:/shared/", "one")
    for line in ("PUT /app/a 201", "GET /app?recursive=true 200", "POST /app 201", "GET /shared/x 404", "GET /one 200",
                 "PUT /apple 401", "PUT /app/../b 401", "PUT /app/%2e%2e/b 401", "GET / 401", "PUT /shared/x 401",
                 "GET /?wait=true&recursive=true 401", "HEAD /b 401", "GET /b?quorum=true 401", "GET /one/below 401",
                 "GET /one?recursive=true 401", "DELETE /one?recursive=true 401", "PUT /one?ttl=1&prevExist=true 401"):
        method, path, status = line.split()
        equal(lab.status(method, "/v2/keys" + path, login), int(status), line)


def test_no_secret_can_be_read(lab):
    lab.admin("auth", "enable")
    login = lab.token("curious", "admin")
    index = lab.begin("HEAD", "/v2/keys/", login).headers["X-Etcd-Index"]
    lab.admin("user", "add", "secretive", text="open-sesame\r\n")
    for state in "disable", "enable":
        lab.admin("auth", state)
        for path in POLICY, POLICY + "/?quorum=true", POLICY + "?wait=true", "/v2/keys//_failoverd/x/../%5faccess":
            equal(lab.status("GET", path, login), 401, path)
        equal(lab.status("PUT", POLICY + "?prevValue=x", login), 401)
    equal(lab.status("GET", "/liveness", basic("secretive:open-sesame")), 200)
    shown = lab.first.log() + "".join(lab.ask("GET", path, login)[1] for path in (
        "/v2/keys/?recursive=true", "/v2/keys/_failoverd?recursive=true", "/v2/auth/users", "/v2/auth/users/secretive",
        "/v1/auth/tokens", "/history"))
    with lab.begin("GET", "/v2/keys/_failoverd?wait=true&recursive=true&stream=true&progress=true&waitIndex=" + index,
                   login) as stream:
        while '{"index":' not in shown:
            shown += stream.readline().decode()
    equal(re.findall("scrypt|open-sesame|[0-9A-F]{64}", shown), [])


def test_a_watch_ends_with_its_right(lab):
    def rest_of(stream):
        with contextlib.suppress(http.client.IncompleteRead):
            return stream.read1()
        return b""

    path = "/v2/keys/watched?wait=true&stream=true"
    anonymous = lab.begin("GET", path)
    lab.admin("auth", "enable")
    removed, kept = (lab.begin("GET", path, lab.token(name, "keys")) for name in ("removed", "kept"))
    lab.admin("token", "remove", "removed")
    lab.admin("set", "/watched", "news")
    equal([(s.status, b"news" in rest_of(s)) for s in (anonymous, removed, kept)], [(200, False)] * 2 + [(200, True)])
    brief = lab.token("brief", "keys", "--ttl", "2")
    rest_of(lab.begin("GET", path, brief))
    says(lab.ask("GET", "/liveness", brief), 401, "has expired")


def test_bad_input_is_explained(lab):
    lab.admin("auth", "enable")
    login = lab.token("clumsy", "admin")
    for line, status, words in (("token add a opreate", 2, "built-in roles are read, operate"),
                                ("token add", 2, "usage"),
                                ("token add clumsy", 4, "already exists"), ("token add a keys:/x/*", 2, "a directory"),
                                ("user passwd ghost", 2, "does not exist"), ("role add admin", 4, "built in"),
                                ("auth anonymous admin", 2, "none, health or read"), ("user add a:b", 2, "without")):
        says(lab.first.attempt(*line.split(), text="x\n"), status, words)
    for body, words in ('{"user":\n', "line 2"), ("[]", "object"), ('{"roles":"read"}', "list"), ("{}", "password"):
        says(lab.ask("PUT", "/v2/auth/users/a", login, body), 400, words)
    for wrong in "Basic", "Basic !!!!", "Digest x", login[:-1], login[:-1] + "x", basic("a" * 999 + ":b"):
        equal(lab.status("GET", "/v2/auth/users", wrong), 401, wrong)


def test_changes_at_once_are_all_kept(lab):
    def add(i):
        return lab.status("PUT", "/v1/auth/tokens/many%d" % i, login, "{}", lab.stores[i % 3])

    lab.admin("auth", "enable")
    login = lab.token("busy", "admin")
    lab.spread()
    with ThreadPoolExecutor(12) as threads:
        equal(list(threads.map(add, range(12))), [201] * 12)
    equal(lab.admin("token", "list").count("many"), 12)


def test_wrong_passwords_hold_up_nobody(lab):
    lab.admin("auth", "enable")
    lab.admin("user", "add", "honest", "read", text="right\n")
    lab.spread()
    before = json.loads(lab.admin("who-is-master", "-o", "json"))
    master, = (member for member in lab.stores if member.name == before["master"])
    source = lab.new_source()
    guesses = [http.client.HTTPConnection(master.address, API, 60, (source, 0)) for _ in range(200)]
    for i, connection in enumerate(guesses):
        connection.request("GET", "/v1/status", headers={"Authorization": basic("honest:%d" % (i % 10))})
    for what, login in ("health check", None), ("first login", basic("honest:right")), ("next", basic("honest:right")):
        begun = now()
        equal(lab.status("GET", "/primary", login, member=master), 200)
        print("        %s: %.1f ms" % (what, 1000 * (now() - begun)))
    statuses = [connection.getresponse().status for connection in guesses]
    check(statuses.count(401) >= 128 and set(statuses) <= {401, 503}, statuses)
    equal(json.loads(lab.admin("who-is-master", "-o", "json"))["epoch"], before["epoch"])
    for record in master.log(), lab.admin("history", "--audit"):  # they may fall into two minutes
        check(0 < record.count("user honest from " + source) <= 40, "records of refusals")


def test_a_member_that_starts_alone_stays_closed(lab):
    lab.admin("auth", "enable")
    token = lab.admin("token", "add", "lasting", "read")
    lab.spread()
    lab.first.kill()
    wait_for("a leader", lambda: lab.stores[1].attempt("ls")[0] == 0, poll=0.2)
    says(lab.first.attempt("history", "web"), 3, "failoverctl.token")
    lab.write("n1/failoverctl.token", token.encode())
    says(lab.first.attempt("history", "web", "--audit"), 0, "order")
    for member in lab.stores:
        member.kill()
    lab.first.start()
    wait_for("its start", lab.first.answers, poll=0.1)
    equal([lab.status("GET", path) for path in ("/liveness", "/v1/status", "/v2/keys/")], [200, 503, 500])
    says(lab.first.attempt("status"), 3, "n1")
    lab.restore()
    equal([lab.status("GET", "/v1/status", login) for login in (None, "Bearer " + token)], [401, 200])
