"""AWS as moto's server has it, with signatures and IAM policies checked. IMDSv2 is a stand-in, and fill_gaps() adds
what EC2 documents and moto lacks."""

import calendar
import functools
import json
import threading
import time

from moto import settings
from moto.core import DEFAULT_ACCOUNT_ID as ACCOUNT
from moto.ec2.exceptions import InvalidParameterValueError
from moto.ec2.models import ec2_backends
from moto.ec2.responses import EC2Response
from moto.iam.models import iam_backends
from moto.server import create_backend_app
from moto.sts.models import sts_backends

from cloud.counterpart import NODES, Counterpart, route

REGION = "eu-west-1"
LOCK = threading.RLock()  # moto has none
EC2, IAM, STS = ec2_backends[ACCOUNT][REGION], iam_backends[ACCOUNT]["aws"], sts_backends[ACCOUNT]["aws"]


def precede(action, first):
    original = getattr(EC2Response, action)

    def both(response):
        first(response)
        return original(response)
    setattr(EC2Response, action, both)


def take_from_others(response):
    address, = response._get_param("PrivateIpAddresses")
    if not address.startswith("198.18.") or not response._get_param("AllowReassignment"):
        raise InvalidParameterValueError(address)
    for interface in EC2.enis:
        EC2.unassign_private_ip_addresses(interface, [address])


def fill_gaps():
    for action in "create_route", "replace_route", "delete_route":
        precede(action, EC2Response.error_on_dryrun)
    precede("assign_private_ip_addresses", take_from_others)


@functools.cache
def start():
    """The applications of the server, and a subnet."""
    settings.INITIAL_NO_AUTH_ACTION_COUNT = 0
    fill_gaps()
    subnet = EC2.create_subnet(EC2.create_vpc("198.18.0.0/16").id, "198.18.0.0/16")
    return {name: create_backend_app(name).test_client() for name in ("ec2", "sts")}, subnet


def policy(actions, **more):
    return json.dumps({"Version": "2012-10-17",
                       "Statement": [{"Effect": "Allow", "Action": actions, **(more or {"Resource": "*"})}]})


class Aws(Counterpart):
    timeout = 2
    is_remapping = False  # EC2 lists a private address already, but the metadata do not
    rights = []  # as docs/integrate/clouds.md lists them

    def create(self):
        self.answers, self.name = {}, "failoverd%d" % self.number
        with LOCK:
            self.apps, self.subnet = start()
            self.interfaces = [EC2.create_network_interface(self.subnet, "198.18.250.%d" % (4 + n)) for n in NODES]
            self.user = IAM.create_user(REGION, self.name)
            self.role = IAM.create_role(self.name, policy("sts:AssumeRole", Principal={"AWS": self.user.arn}), "/",
                                        None, "", [], "3600")
            self.grant(self.rights)
            self.session = STS.assume_role(region_name=REGION, role_session_name="instance", role_arn=self.role.arn,
                                           policy=None, duration=3600, external_id=None)
            self.secret = self.session.secret_access_key
            self.create_address()

    def create_address(self):
        pass

    def banish(self, node):
        with LOCK:
            subnet = EC2.create_subnet(EC2.create_vpc("10.0.2.0/24").id, "10.0.2.0/24")
            self.interfaces[node] = EC2.create_network_interface(subnet, "10.0.2.5")
            self.interfaces[node].source_dest_check = False

    def grant(self, rights):
        IAM.put_role_policy(self.name, "least", policy(["ec2:" + right for right in rights]))

    def forbid_writes(self):
        self.grant(right for right in self.rights if right.startswith("Describe"))

    def make_key(self, actions=None):
        IAM.put_user_policy(self.name, "least", policy(actions or ["ec2:" + right for right in self.rights]))
        key = IAM.create_access_key(self.name)
        return {"AWS_ACCESS_KEY_ID": key.access_key_id, "AWS_SECRET_ACCESS_KEY": key.secret_access_key}

    def use_key(self):
        lines = "".join("%s = %s\r\n" % (name.lower(), value) for name, value in self.make_key().items())
        self.write_credentials("\ufeff[default]\r\n" + lines + "[other]\r\naws_access_key_id = WRONG")

    def node_of(self, interface):
        return self.interfaces.index(interface) if interface else None

    def error(self, status):
        code = {400: "RequestExpired", 401: "AuthFailure", 403: "UnauthorizedOperation", 429: "RequestLimitExceeded",
                500: "InternalError"}[status]
        return (503 if status == 429 else status,
                "<Response><Errors><Error><Code>%s</Code><Message>no</Message></Error></Errors></Response>" % code)

    def is_write(self, request):
        return self.is_api(request) and not request.form["Action"].startswith("Describe")

    def is_trial(self, request):
        return "DryRun" in request.form or request.form.get("PrivateIpAddress.1") == "127.0.0.1"

    def admit(self, request):
        signed = calendar.timegm(time.strptime(request.headers["X-Amz-Date"], "%Y%m%dT%H%M%SZ"))
        return self.error(400) if abs(time.time() + self.clock_offset - signed) > 300 else None

    @route("PUT", "/meta/latest/api/token")
    def open_metadata(self, request):
        assert 1 <= int(request.headers["X-aws-ec2-metadata-token-ttl-seconds"]) <= 21600
        return 200, "session=="

    @route("GET", "/meta/latest/meta-data/(.*)")
    def metadata(self, request, what):
        if request.headers["X-aws-ec2-metadata-token"] != "session==":
            return 401, ""
        interface, session = self.interfaces[request.node], self.session
        folder = "network/interfaces/macs/%s/" % interface.mac_address
        addresses = interface.private_ip_addresses[:1 if self.is_remapping else None]
        return 200, {"placement/region": REGION, "mac": interface.mac_address,
                     folder + "interface-id": interface.id,
                     folder + "subnet-ipv4-cidr-block": interface.subnet.cidr_block,
                     folder + "local-ipv4s": "\n".join(entry["PrivateIpAddress"] for entry in addresses),
                     "iam/security-credentials/": self.name,
                     "iam/security-credentials/" + self.name: {
                         "Code": "Success", "AccessKeyId": session.access_key_id, "Token": session.session_token,
                         "SecretAccessKey": session.secret_access_key,
                         "Expiration": session.expiration.strftime("%Y-%m-%dT%H:%M:%SZ")}}[what]

    @route("POST", "/")
    def pass_on(self, request):
        app = self.apps[request.headers["Authorization"].split("/")[3]]
        key = request.node, request.body
        if self.is_move(request) or not self.repeats_answers:
            self.answers.clear()
        if key not in self.answers:
            with LOCK:
                self.answers[key] = app.post("/", base_url=self.urls[request.node], headers=request.headers.items(),
                                             data=request.body)
        return self.answers[key].status_code, self.answers[key].text


class ElasticIp(Aws):
    provider = "aws"
    rights = ["DescribeAddresses", "AssociateAddress", "DisassociateAddress"]

    def create_address(self):
        self.allocation = EC2.allocate_address("vpc", self.address)

    def occupy(self, node):
        other = EC2.allocate_address("vpc", self.address.replace("198.18.", "198.19."))
        EC2.associate_address(eni=self.interfaces[node], allocation_id=other.allocation_id)

    def owners(self):
        return {self.node_of(self.allocation.eni)}


class PrivateIp(Aws):
    provider = "aws-private-ip"
    rights = ["DescribeNetworkInterfaces", "AssignPrivateIpAddresses", "UnassignPrivateIpAddresses"]

    def owners(self):
        return {node for node in NODES for entry in self.interfaces[node].private_ip_addresses
                if entry["PrivateIpAddress"] == self.address} or {None}


class Routes(Aws):
    provider = "aws-route"
    rights = ["DescribeRouteTables", "DescribeNetworkInterfaces", "CreateRoute", "ReplaceRoute", "DeleteRoute"]

    def create_address(self):
        self.address = self.address.replace("198.18.", "198.19.")
        self.tables = [EC2.create_route_table(self.subnet.vpc_id) for _ in range(3)]
        for interface in self.interfaces:
            interface.source_dest_check = False

    def options(self, node):
        return {**super().options(node), "route_tables": [table.id for table in self.tables]}

    def owners(self):
        return {self.node_of(next((entry.interface for entry in table._routes.values()
                                   if entry.destination_cidr_block == self.address + "/32"), None))
                for table in self.tables}
