"""Strict stand-ins for the clouds that have nothing that runs here. judges.py has their official clients try them."""

import base64
import json
import os
import time

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from cloud.counterpart import NODES, Counterpart, route

DATE = "2024-01-01T00:00:00Z"
IDS = [4200000000 + node for node in NODES]  # more than 31 bits


class Hetzner(Counterpart):
    provider, prefix = "hetzner", "/v1"
    page = 2  # of the two in the listing, the one with our address

    def error(self, status):
        code = {401: "unauthorized", 403: "token_readonly", 429: "rate_limit_exceeded", 500: "server_error"}[status]
        return status, {"error": {"code": code, "message": "not for " + self.secret, "details": {}}}

    def floating_ip(self, number, ip, owner):
        return {"id": number, "name": "front", "description": None, "ip": ip, "type": "ipv4", "dns_ptr": [],
                "server": None if owner is None else IDS[owner], "blocked": False, "labels": {}, "created": DATE,
                "home_location": {"id": 1, "name": "fsn1", "network_zone": "eu-central"}}

    def is_trial(self, request):
        return request.method == "PUT"

    def action(self, number, status):
        return {"action": {"id": number, "command": "assign_floating_ip", "status": status, "started": DATE,
                           "error": {"code": "action_failed", "message": "failed"} if status == "error" else None}}

    @route("GET", "/meta/hetzner/v1/metadata/instance-id")
    def identity(self, request):
        return 200, str(IDS[request.node])

    @route("GET", "/v1/floating_ips")
    def listing(self, request):
        """The other page has an address that begins like ours, and is at whoever asks."""
        assert set(request.query) == {"page", "per_page"} and int(request.query["per_page"]) <= 50
        page = int(request.query["page"])
        assert page in (1, 2)
        found = (7, self.address, self.owner) if page == self.page else (6, self.address + "0", request.node)
        return 200, {"floating_ips": [self.floating_ip(*found)],
                     "meta": {"pagination": {"page": page, "per_page": 1, "next_page": 2 if page == 1 else None}}}

    @route("PUT", "/v1/floating_ips/7")
    def update(self, request):
        request.json()
        return 200, {"floating_ip": self.floating_ip(7, self.address, self.owner)}

    @route("GET", r"/v1/servers/(\d+)")
    def server(self, request, number):
        node = IDS.index(int(number))
        location = {"id": 2, "network_zone": "us-east" if node == self.outsider else "eu-central"}
        return 200, {"server": {"id": int(number), "name": "n%d" % node, "location": location}}

    @route("POST", "/v1/floating_ips/7/actions/(assign|unassign)")
    def act(self, request, what):
        body, fails = request.json("server"), request.fault == "half"
        self.owner = IDS.index(body["server"]) if what == "assign" and not fails else None
        return 201, self.action(2 if fails else 1, "running")

    @route("GET", "/v1/actions/([12])")
    def progress(self, request, number):
        return 200, self.action(int(number), "success" if number == "1" else "error")


class DigitalOcean(Counterpart):
    provider = "digitalocean"

    def error(self, status):
        code = {401: "unauthorized", 403: "forbidden", 422: "unprocessable_entity", 429: "too_many_requests",
                500: "server_error"}[status]
        return status, {"id": code, "message": "not for " + self.secret}

    def action(self, number, status):
        return {"action": {"id": number, "status": status, "type": "assign_ip", "started_at": DATE}}

    @route("GET", "/meta/metadata/v1/id")
    def identity(self, request):
        return 200, str(IDS[request.node])

    @route("GET", "/meta/metadata/v1/region")
    def region(self, request):
        return 200, "nyc3" if request.node == self.outsider else "ams3"

    def is_trial(self, request):
        return request.body == b"{}"

    def entry(self, address, node):
        return {"ip": address, "locked": False, "region": {"slug": "ams3"},
                "droplet": None if node is None else {"id": IDS[node]}}

    @route("GET", "/v2/reserved_ips")
    def listing(self, request):
        assert set(request.query) == {"page", "per_page"} and int(request.query["per_page"]) <= 200
        if request.query["page"] == "2":
            return 200, {"reserved_ips": [self.entry("192.0.2.9", self.occupied)], "links": {"pages": {}}}
        more = {} if self.occupied is None else {"next": "https://api.invalid/v2/reserved_ips?page=2"}
        return 200, {"reserved_ips": [self.entry(self.address, self.owner)], "links": {"pages": more}}

    @route("GET", r"/v2/reserved_ips/([\d.]+)")
    def reserved_ip(self, request, address):
        assert address == self.address
        return 200, {"reserved_ip": self.entry(address, self.owner)}

    @route("POST", r"/v2/reserved_ips/([\d.]+)/actions")
    def act(self, request, address):
        assert address == self.address
        body, fails = request.json("type", "droplet_id"), request.fault == "half"
        if body.get("type") not in ("assign", "unassign") or request.node == self.occupied:
            return self.error(422)
        self.owner = IDS.index(body["droplet_id"]) if body["type"] == "assign" and not fails else None
        return 201, self.action(2 if fails else 1, "in-progress")

    @route("GET", r"/v2/reserved_ips/[\d.]+/actions/([12])")
    def progress(self, request, number):
        return 200, self.action(int(number), "completed" if number == "1" else "errored")


class Google(Counterpart):
    prefix, is_conditional = "/compute/v1", True
    PROJECT = "/compute/v1/projects/shop"
    LINK = "https://compute.invalid" + PROJECT
    INSTANCE = PROJECT + r"/zones/z(\d)/instances/n\1"
    OTHER_RANGE = {"ipCidrRange": "10.9.0.0/24", "subnetworkRangeName": "pods"}
    lifetime = 3600

    def create(self):
        self.versions = [1000 for _ in NODES]

    def use_key(self):
        self.key = rsa.generate_private_key(65537, 2048)
        pem = self.key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                     serialization.NoEncryption())
        self.write_credentials(json.dumps({"type": "service_account", "client_email": "failoverd@shop.invalid",
                                           "private_key": pem.decode(), "token_uri": self.urls[0] + "/login/token"}))

    def error(self, status):
        reason = {400: "invalid", 401: "authError", 403: "forbidden", 404: "notFound", 409: "alreadyExists",
                  412: "conditionNotMet", 429: "rateLimitExceeded", 500: "backendError"}[status]
        status = 403 if status == 429 else status
        return status, {"error": {"code": status, "message": "no", "errors": [{"reason": reason, "message": "no"}]}}

    def token(self):
        return 200, {"access_token": self.secret, "expires_in": self.lifetime, "token_type": "Bearer"}

    def instance(self, node):
        ranges = [self.OTHER_RANGE] + [{"ipCidrRange": self.address + "/32"}] * (self.owner == node)
        subnet = self.LINK + "/regions/r1/subnetworks/" + ("far" if node == self.outsider else "db")
        return {"name": "n%d" % node, "selfLink": "%s/zones/z%d/instances/n%d" % (self.LINK, node, node),
                "canIpForward": True,
                "networkInterfaces": [{"name": "nic0", "network": self.LINK + "/global/networks/default",
                                       "subnetwork": subnet, "fingerprint": str(self.versions[node]),
                                       "aliasIpRanges": ranges}]}

    def operation(self, scope, name, status="RUNNING"):
        return {"name": name, "status": status, "selfLink": "%s/%s/operations/%s" % (self.LINK, scope, name)}

    @route("GET", "/meta/computeMetadata/v1/(.*)")
    def metadata(self, request, what):
        assert request.headers["Metadata-Flavor"] == "Google"
        if what == "instance/service-accounts/default/token":
            return self.token()
        return 200, {"project/project-id": "shop", "instance/zone": "projects/123/zones/z%d" % request.node,
                     "instance/name": "n%d" % request.node}[what]

    @route("POST", "/login/token")
    def login(self, request):
        assert request.form["grant_type"] == "urn:ietf:params:oauth:grant-type:jwt-bearer"
        parts = request.form["assertion"].split(".")
        header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in parts)
        self.key.public_key().verify(signature, ".".join(parts[:2]).encode(), padding.PKCS1v15(), hashes.SHA256())
        claims = json.loads(claims)
        assert json.loads(header)["alg"] == "RS256" and claims["iss"] == "failoverd@shop.invalid"
        assert claims["iat"] <= time.time() < claims["exp"] <= claims["iat"] + 3600 and "/compute" in claims["scope"]
        return self.token()

    @route("GET", INSTANCE)
    def get_instance(self, request, node):
        return 200, self.instance(int(node))

    @route("GET", PROJECT + r"/(global|zones/z\d)/operations/(good|bad)")
    def progress(self, request, scope, name):
        failure = {"httpErrorStatusCode": 400, "httpErrorMessage": "BAD REQUEST",
                   "error": {"errors": [{"code": "IP_IN_USE_BY_ANOTHER_RESOURCE", "message": "in use"}]}}
        return 200, {**self.operation(scope, name, "DONE"), **(failure if name == "bad" else {})}


class GoogleAlias(Google):
    provider, detaches_first = "gcp-alias", True

    def attaches(self, request):
        return self.is_move(request) and "/instances/n%d/" % request.node in request.path

    @route("GET", Google.PROJECT + "/regions/r1/subnetworks/(db|far)")
    def subnet(self, request, name):
        return 200, {"name": name, "ipCidrRange": "198.18.0.0/16" if name == "db" else "10.0.2.0/24"}

    @route("GET", Google.PROJECT + "/aggregated/instances")
    def listing(self, request):
        assert set(request.query) <= {"maxResults", "returnPartialSuccess", "pageToken"}
        nodes, more = {None: ([0], {"nextPageToken": "a+b="}), "a+b=": ([1, 2], {})}[request.query.get("pageToken")]
        zones = {"zones/z%d" % node: {"instances": [self.instance(node)]} for node in nodes}
        return 200, {"items": {"zones/z9": {"warning": {"code": "NO_RESULTS_ON_PAGE"}}, **zones}, **more}

    @route("POST", Google.INSTANCE + "/testIamPermissions")
    def permissions(self, request, node):
        return 200, request.json("permissions") if self.may_write else {}

    @route("PATCH", Google.INSTANCE + "/updateNetworkInterface")
    def update(self, request, node):
        node, body = int(node), request.json("aliasIpRanges", "fingerprint")
        other, *ours = body["aliasIpRanges"]
        assert request.query == {"networkInterface": "nic0"}
        assert other == self.OTHER_RANGE and ours in ([], [{"ipCidrRange": self.address + "/32"}])
        if body["fingerprint"] != str(self.versions[node]):
            return self.error(412)
        if request.fault == "half" or self.owner not in (None, node):
            return 200, self.operation("zones/z%d" % node, "bad")
        self.versions[node] += 1
        self.owner = node if ours else None
        return 200, self.operation("zones/z%d" % node, "good")


class GoogleRoute(Google):
    provider = "gcp-route"

    def create(self):
        super().create()
        self.entries = []

    def is_trial(self, request):
        if request.method == "POST":
            return b"destRange" not in request.body
        return request.path.endswith("-no-such-route")

    def attaches(self, request):
        return self.is_move(request) and request.method == "POST"

    def owners(self):
        """The routes with the lowest number share the traffic."""
        best = min((entry["priority"] for entry in self.entries), default=0)
        return {int(entry["nextHopInstance"][-1]) for entry in self.entries if entry["priority"] == best} or {None}

    def find(self, name):
        return next((entry for entry in self.entries if name in (entry["name"], entry["id"])), None)

    def add(self, name, node, priority):
        self.versions[0] += 1
        self.entries.append({"name": name, "id": str(2 ** 63 + self.versions[0]), "destRange": self.address + "/32",
                             "network": self.LINK + "/global/networks/default", "priority": priority,
                             "nextHopInstance": self.instance(node)["selfLink"]})

    @route("GET", Google.PROJECT + "/global/routes")
    def listing(self, request):
        assert request.query["filter"] == 'destRange = "%s/32"' % self.address
        if "pageToken" in request.query or len(self.entries) < 2:
            return 200, {"items": self.entries[-1:]} if self.entries else {}
        return 200, {"items": self.entries[:-1], "nextPageToken": "a+b="}

    @route("GET", Google.PROJECT + "/global/routes/([-a-z0-9]+)")
    def get_route(self, request, name):
        return (200, self.find(name)) if self.find(name) else self.error(404)

    @route("DELETE", Google.PROJECT + "/global/routes/([-a-z0-9]+)")
    def delete(self, request, name):
        if not self.find(name):
            return self.error(404)
        self.entries.remove(self.find(name))
        return 200, self.operation("global", "good")

    @route("POST", Google.PROJECT + "/global/routes")
    def insert(self, request):
        body = request.json("name", "network", "destRange", "nextHopInstance", "priority")
        if body.get("destRange") != self.address + "/32":
            return self.error(400)
        assert body["network"] == "projects/shop/global/networks/default"
        if self.find(body["name"]):
            return self.error(409)
        if request.fault == "half":
            return 200, self.operation("global", "bad")
        hops = ["projects/shop/zones/z%d/instances/n%d" % (node, node) for node in NODES]
        self.add(body["name"], hops.index(body["nextHopInstance"]), body["priority"])
        return 200, self.operation("global", "good")


class Azure(Counterpart):
    provider, is_conditional, detaches_first = "azure-ip", True, True
    GROUP = "/subscriptions/s1/resourceGroups/shop/providers/"
    NICS = GROUP + "Microsoft.Network/networkInterfaces"
    SUBNET = {"id": GROUP + "Microsoft.Network/virtualNetworks/net/subnets/db"}
    OPERATIONS = "/subscriptions/s1/providers/Microsoft.Network/locations/north/operations/"

    def create(self):
        self.nics = [{"id": "%s/n%d" % (self.NICS, node), "name": "n%d" % node, "etag": 'W/"0"', "location": "north",
                      "tags": {"team": "db"},
                      "properties": {"provisioningState": "Succeeded", "enableAcceleratedNetworking": True,
                                     "ipConfigurations": [{"name": "own", "properties": {
                                         "primary": True, "privateIPAddress": "10.0.0.%d" % (4 + node),
                                         "subnet": self.SUBNET}}]}} for node in NODES]

    def use_key(self):
        self.write_credentials("AZURE_TENANT_ID=t1\nAZURE_CLIENT_ID=c1\nAZURE_CLIENT_SECRET='a&b=%s'\n"
                               "AZURE_AUTHORITY_HOST=%s/login\n" % (self.secret, self.urls[0]))

    def error(self, status):
        code = {400: "PrivateIPAddressInUse", 401: "InvalidAuthenticationToken", 403: "AuthorizationFailed",
                412: "PreconditionFailed", 429: "TooManyRequests", 500: "InternalServerError"}[status]
        return status, {"error": {"code": code, "message": "no"}}

    def admit(self, request):
        assert request.query["api-version"]
        return super().admit(request)

    @route("GET", "/meta/metadata/(identity/oauth2/token|instance/compute/resourceId)")
    def metadata(self, request, what):
        assert request.headers["Metadata"] == "true" and request.query["api-version"]
        if what.startswith("identity"):
            assert request.query["resource"].startswith(self.urls[request.node])
            return 200, {"access_token": self.secret, "expires_in": "86399", "token_type": "Bearer"}
        assert request.query["format"] == "text"
        return 200, "%sMicrosoft.Compute/virtualMachines/vm%d" % (self.GROUP, request.node)

    @route("POST", "/login/t1/oauth2/v2.0/token")
    def login(self, request):
        assert request.form == {"grant_type": "client_credentials", "client_id": "c1",
                                "client_secret": "a&b=" + self.secret, "scope": self.urls[0] + "/.default"}
        return 200, {"access_token": self.secret, "expires_in": 3599, "token_type": "Bearer"}

    @route("GET", GROUP + r"Microsoft.Compute/virtualMachines/vm(\d)")
    def machine(self, request, node):
        return 200, {"properties": {"networkProfile": {"networkInterfaces": [
            {"id": self.NICS + "/backup", "properties": {"primary": False}},
            {"id": self.NICS + "/n" + node, "properties": {"primary": True}}]}}}

    @route("GET", GROUP + ".*/providers/Microsoft.Authorization/permissions")
    def permissions(self, request):
        return 200, {"value": [{"actions": ["microsoft.network/*"],
                                "notActions": [] if self.may_write else ["*/write"]}]}

    def attaches(self, request):
        return self.is_move(request) and request.path.endswith("/n%d" % request.node)

    @route("GET", SUBNET["id"])
    def subnet(self, request):
        if request.node == self.outsider:
            return 200, {"properties": {"addressPrefix": "10.0.2.0/24"}}
        return 200, {"properties": {"addressPrefixes": ["10.0.0.0/24", "198.18.0.0/16", "fd00::/64"]}}

    @route("GET", OPERATIONS + "(good|bad)")
    def progress(self, request, name):
        failure = {"status": "Failed", "error": {"code": "InternalServerError", "message": "the host is busy"}}
        return 200, failure if name == "bad" else {"status": "Succeeded"}

    @route("GET", NICS)
    def listing(self, request):
        if "skiptoken" in request.query:
            return 200, {"value": self.nics[1:]}
        return 200, {"value": self.nics[:1], "nextLink": self.urls[request.node] + request.target + "&skiptoken=1"}

    @route("GET", NICS + r"/n(\d)")
    def interface(self, request, node):
        return 200, self.nics[int(node)]

    @route("PUT", NICS + r"/n(\d)")
    def update(self, request, node):
        node = int(node)
        nic = self.nics[node]
        body = request.json(*nic)
        own, *ours = body["properties"]["ipConfigurations"]
        assert body["tags"] == nic["tags"] and body["properties"]["enableAcceleratedNetworking"]
        assert own == nic["properties"]["ipConfigurations"][0]
        assert [entry["properties"] for entry in ours] in ([], [{
            "privateIPAddress": self.address, "privateIPAllocationMethod": "Static", "primary": False,
            "subnet": self.SUBNET}])
        if request.headers.get("If-Match", nic["etag"]) != nic["etag"]:
            return self.error(412)
        if ours and any(other["properties"]["ipConfigurations"][1:] for other in self.nics if other is not nic):
            return self.error(400)
        fails = request.fault == "half"
        nic["etag"] = 'W/"%d"' % (int(nic["etag"][3:-1]) + 1)
        nic["properties"].update(ipConfigurations=[own, *ours], provisioningState="Failed" if fails else "Succeeded")
        if self.owner in (None, node):
            self.owner = node if ours and not fails else None
        operation = self.urls[request.node] + self.OPERATIONS + ("bad" if fails else "good") + "?api-version=2024-05-01"
        return (200, {**nic, "properties": {**nic["properties"], "provisioningState": "Updating"}},
                {"Azure-AsyncOperation": operation})


class Command(Counterpart):
    """The in-house API of the example that the manual has."""

    provider, timeout = "command", 2
    EXAMPLE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/examples/cloud-command.sh")

    def options(self, node):
        return {"provider": self.provider, "address": self.address, "credentials": self.file,
                "command": [self.EXAMPLE, self.urls[node]]}

    def error(self, status):
        return status, "no"

    def is_trial(self, request):
        return "dry-run" in request.query

    @route("GET", r"/addresses/[\d.]+")
    def where(self, request):
        return 200, "nobody" if self.owner is None else "n%d" % self.owner

    @route("(PUT|DELETE)", r"/addresses/[\d.]+/n(\d)")
    def move(self, request, method, node):
        if "dry-run" not in request.query and (method == "PUT" or self.owner == int(node)):
            self.owner = int(node) if method == "PUT" else None
        return 200, "done"
