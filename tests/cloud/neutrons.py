"""OpenStack's own keystone and neutron, with a router, ports and floating IPs in their databases. Only the metadata are
a stand-in. The servers end with the namespace of the test."""

import base64
import contextlib
import functools
import http.client
import json
import os
import sqlite3
import subprocess
import threading

from cloud.counterpart import NODES, Counterpart, route
from expect import check, wait_for

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = "/var/cache/failoverd-tests/openstack"
STATE = "/dev/shm/openstack"  # of the test's own mounts
KEYSTONE, NEUTRON = 5000, 9696
PASSWORD = "hush $ecret"
LOCK = threading.Lock()

CONFIGURATIONS = {"keystone": f"""
[DEFAULT]
use_stderr = true
[database]
connection = sqlite:///{STATE}/keystone.db
[fernet_tokens]
key_repository = {STATE}/keys
[fernet_receipts]
key_repository = {STATE}/keys
[identity]
password_hash_rounds = 4
[token]
expiration = 86400
[cache]
backend = dogpile.cache.memory
""", "neutron": f"""
[DEFAULT]
core_plugin = ml2
service_plugins = router
transport_url = fake:/
state_path = {STATE}
api_paste_config = {ROOT}/usr/share/neutron-common/api-paste.ini
notify_nova_on_port_status_changes = false
notify_nova_on_port_data_changes = false
dhcp_agent_notification = false
router_auto_schedule = false
[database]
connection = sqlite:///{STATE}/neutron.db
[oslo_concurrency]
lock_path = {STATE}
[oslo_policy]
enforce_new_defaults = true
[ml2]
type_drivers = local
[quotas]
quota_driver = neutron.db.quota.driver_null.DbQuotaDriverNull
[keystone_authtoken]
auth_type = password
auth_url = http://127.0.0.1:{KEYSTONE}/v3
www_authenticate_uri = http://127.0.0.1:{KEYSTONE}/v3
username = admin
password = admin
project_name = admin
user_domain_id = default
project_domain_id = default
"""}


def exchange(port, method, target, body=None, headers=()):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=300)) as connection:
        connection.request(method, target, body, {"Content-Type": "application/json", **dict(headers)})
        answer = connection.getresponse()
        return answer.status, answer.read().decode(), {"X-Subject-Token": answer.getheader("X-Subject-Token", "")}


def log_in(user, password):
    domain = {"domain": {"id": "default"}}
    status, text, headers = exchange(KEYSTONE, "POST", "/v3/auth/tokens", json.dumps({"auth": {
        "identity": {"methods": ["password"], "password": {"user": {"name": user, "password": password, **domain}}},
        "scope": {"project": {"name": "admin", **domain}}}}))
    check(status == 201, text)
    return headers["X-Subject-Token"], json.loads(text)["token"]["project"]["id"]


def spawn(name, port):
    with contextlib.closing(sqlite3.connect("%s/%s.db" % (STATE, name))) as database:
        database.execute("PRAGMA journal_mode = WAL")  # they write while another of their sessions reads
    with open("%s/%s.conf" % (STATE, name), "w", encoding="ascii") as file:
        file.write(CONFIGURATIONS[name])
    with open("%s/%s.log" % (STATE, name), "wb") as log:
        return subprocess.Popen(["/usr/bin/python3", HERE + "/openstack-server.py", name, file.name, str(port)],
                                env={"PYTHONPATH": ROOT + "/usr/lib/python3/dist-packages", "PATH": "/usr/bin",
                                     "EVENTLET_NO_GREENDNS": "yes"}, stdout=log, stderr=log)


def logs():
    return subprocess.getoutput("tail -n 20 %s/*.log" % STATE)


@functools.cache
class Installation:
    def __init__(self):
        os.makedirs(STATE + "/keys", 0o700)
        with open(STATE + "/keys/0", "wb") as file:
            file.write(base64.urlsafe_b64encode(os.urandom(32)))
        for port, server in {KEYSTONE: spawn("keystone", KEYSTONE), NEUTRON: spawn("neutron", NEUTRON)}.items():
            wait_for("port %d" % port, lambda: server.poll() is not None or exchange(port, "GET", "/"), 600, 0.5)
            check(server.poll() is None, logs())
        self.token, self.project = log_in("admin", "admin")
        self.users = {role: self.make_user(role) for role in ("member", "reader")}
        self.make("/v3", "endpoint", service_id=self.make("/v3", "service", type="network", name="neutron")["id"],
                  interface="public", region_id="one", url="http://127.0.0.1:%d/" % NEUTRON)
        self.outside = self.make_subnet("198.18.0.0/16", {"router:external": True})
        self.inside = self.make_subnet("10.0.0.0/16", {})
        router = self.make("/v2.0", "router", external_gateway_info={"network_id": self.outside["network_id"]})
        self.ask("PUT", "/v2.0/routers/%s/add_router_interface" % router["id"], {"subnet_id": self.inside["id"]})
        self.spare = []  # floating IPs with their ports: they take long to make
        self.answers = {}

    def ask(self, method, target, body=None, token=None):
        status, text, _ = exchange(KEYSTONE if target.startswith("/v3") else NEUTRON, method, target,
                                   body and json.dumps(body), {"X-Auth-Token": token or self.token})
        assert status < 300, "%s: %s\n%s" % (target, text, logs())
        return json.loads(text or "{}")

    def make(self, prefix, kind, token=None, **fields):
        return self.ask("POST", "%s/%ss" % (prefix, kind), {kind: fields}, token)[kind]

    def make_user(self, role):
        user = self.make("/v3", "user", name=role, password=PASSWORD, domain_id="default")["id"]
        role = self.ask("GET", "/v3/roles?name=" + role)["roles"][0]["id"]
        self.ask("PUT", "/v3/projects/%s/users/%s/roles/%s" % (self.project, user, role))
        return user

    def make_subnet(self, cidr, fields):
        network = self.make("/v2.0", "network", name=cidr, **fields)
        return self.make("/v2.0", "subnet", network_id=network["id"], cidr=cidr, ip_version=4, enable_dhcp=False)

    def lend(self):
        if self.spare:
            return self.spare.pop()
        floating = self.make("/v2.0", "floatingip", floating_network_id=self.outside["network_id"])
        return floating, [self.make("/v2.0", "port", network_id=self.inside["network_id"],
                                    device_id="%s-%d" % (floating["id"], node)) for node in NODES]


class OpenStack(Counterpart):
    provider, is_conditional, timeout = "openstack", True, 10

    def create(self):
        with LOCK:
            self.installation = Installation()
            self.floating, self.ports = self.installation.lend()
        self.address, self.secret = self.floating["floating_ip_address"], PASSWORD
        if not self.is_at(None):
            self.installation.ask("PUT", "/v2.0/floatingips/" + self.floating["id"], {"floatingip": {"port_id": None}})
        self.log_in_as("member")

    def __exit__(self, *problem):
        super().__exit__(*problem)
        self.settle()
        if self.occupied is None:
            self.installation.spare.append((self.floating, self.ports))

    def log_in_as(self, user):
        self.write_credentials("#!/bin/sh\nexport OS_AUTH_URL=%s/login/\nexport OS_USERNAME=\"%s\"\n"
                               "export OS_PASSWORD='%s'\nexport OS_PROJECT_NAME=admin\n"
                               "export OS_USER_DOMAIN_NAME=Default\n" % (self.urls[0], user, PASSWORD))

    def forbid_writes(self):
        self.log_in_as("reader")

    def use_key(self):
        key = self.installation.make("/v3/users/" + self.installation.users["member"], "application_credential",
                                     log_in("member", PASSWORD)[0], name=str(self.number))
        self.write_credentials("OS_AUTH_URL=%s/login/v3\nOS_APPLICATION_CREDENTIAL_ID=%s\n"
                               "OS_APPLICATION_CREDENTIAL_SECRET=%s" % (self.urls[0], key["id"], key["secret"]))

    def row(self):
        with contextlib.closing(sqlite3.connect(STATE + "/neutron.db", timeout=60)) as database:
            return database.execute("SELECT fixed_port_id, revision_number FROM floatingips f JOIN standardattributes s"
                                    " ON s.id = standard_attr_id WHERE f.id = ?", (self.floating["id"],)).fetchone()

    def owners(self):
        return {{port["id"]: node for node, port in enumerate(self.ports)}.get(self.row()[0])}

    def is_trial(self, request):
        return b"description" in request.body

    def occupy(self, node):
        """Neutron keeps this, so the ports are not lent again."""
        self.occupied = node
        self.installation.make("/v2.0", "floatingip", port_id=self.ports[node]["id"],
                               floating_network_id=self.floating["floating_network_id"])

    def error(self, status):
        return status, {"NeutronError": {"type": "Fault", "message": "no", "detail": ""}}

    def admit(self, request):
        return None

    @route("GET", "/meta/openstack/latest/meta_data.json")
    def metadata(self, request):
        return 200, {"uuid": self.ports[request.node]["device_id"]}

    @route("(?:GET|PUT|POST)", "(/login)?/v[23].*")
    def pass_on(self, request, login):
        """The servers are slow: the same question about the same revision gets the answer that they gave before."""
        answers = {} if self.is_move(request) or self.occupied is not None else self.installation.answers
        key = request.target, request.body, request.headers["X-Auth-Token"], "floating" in request.path and self.row()
        if key not in answers:
            answers[key] = exchange(KEYSTONE if login else NEUTRON, request.method,
                                    request.target.removeprefix("/login"), request.body, request.headers.items())
        return answers[key]
