"""The clouds' official clients judge the stand-ins, and by them the agent. Each moves the address from n0 to n1, as the
agent has done before: it must understand the answers and the errors, and send the same changes. Every client is given
its endpoint and its token, so that it looks for none."""

import json
import time
import unittest

import hcloud
import pydo
from azure.core import exceptions as azure_errors
from azure.core.credentials import AccessToken
from azure.core.pipeline.policies import HeadersPolicy
from azure.mgmt.network import NetworkManagementClient, models
from google.api_core import exceptions as google_errors
from google.auth.transport.requests import Request
from google.cloud import compute_v1 as compute
from google.oauth2 import credentials, service_account

from cloud.standins import IDS
from expect import check, equal

raises = unittest.TestCase().assertRaises


def changes_of(cloud, move):
    """What is sent, but for the versions that it names."""
    def plain(request):
        body = json.loads(request.body or "{}")
        return (request.method, request.path.rstrip("0123456789") if request.method == "DELETE" else request.path,
                {**request.query, "api-version": ""}, "If-Match" in request.headers,
                {**body, "fingerprint": "fingerprint" in body, "etag": "", "name": "",
                 "properties": {**body.get("properties", {}), "provisioningState": ""}})
    first = len(cloud.writes())
    move()
    check(cloud.is_at(1), "it has not moved")
    return [plain(request) for request in cloud.writes()[first:]]


def compare(b, cloud, move):
    def by_agent(node):
        with b.agent(node) as agent:
            agent.take(1)
    by_agent(0)
    ours = changes_of(cloud, lambda: by_agent(1))
    by_agent(0)
    equal(ours, changes_of(cloud, move), "the agent's calls beside the client's")


def bearer(cloud):
    """Azure's own policy sends no token without TLS."""
    return HeadersPolicy({"Authorization": "Bearer " + cloud.secret})


def hcloud_agrees(b, cloud):
    client = hcloud.Client(cloud.secret, api_endpoint=cloud.urls[1] + "/v1", poll_interval=0.01)

    def find():
        return next(ip for ip in client.floating_ips.get_all() if ip.ip == cloud.address)

    def move():
        find().assign(client.servers.get_by_id(IDS[1])).wait_until_finished()

    compare(b, cloud, move)
    equal(find().update().server.id, IDS[1])
    find().unassign().wait_until_finished()
    equal(find().server, None)
    b.fail("half")
    raises(hcloud.actions.ActionFailedException, move)
    b.fail("throttle", lambda request: not any(r.fault == "throttle" for r in cloud.requests))
    find()  # it tries again only what it knows as throttling
    b.fail("refusal")
    raises(hcloud.APIException, find)


def pydo_agrees(b, cloud):
    """It has no models: answers are compared with the examples in its documentation."""
    client = pydo.Client(cloud.secret, endpoint=cloud.urls[1], authentication_policy=bearer(cloud), retry_total=0)

    def call(function, *arguments):
        answer = function(cloud.address, *arguments)
        (name, fields), = answer.items()
        check(all('"%s"' % key in function.__doc__ for key in (name, *fields)), "%s is not documented" % answer)
        return fields

    def act(**body):
        action = call(client.reserved_ips_actions.post, body)
        equal(call(client.reserved_ips_actions.get, action["id"])["status"], "completed")

    compare(b, cloud, lambda: act(type="assign", droplet_id=IDS[1]))
    equal(call(client.reserved_ips.get)["droplet"]["id"], IDS[1])
    equal([entry["ip"] for entry in client.reserved_ips.list(per_page=200)["reserved_ips"]], [cloud.address])
    act(type="unassign")
    equal(call(client.reserved_ips.get)["droplet"], None)
    b.fail("revoked")
    raises(azure_errors.ClientAuthenticationError, client.reserved_ips.get, cloud.address)


def google_client(kind, cloud, token=None):
    """For operations it would make further clients by itself, and those with Google's own endpoint."""
    options = {"credentials": credentials.Credentials(token or cloud.secret),
               "client_options": {"api_endpoint": cloud.urls[1]}}
    client = kind(**options)
    client.transport._extended_operations_services.update(
        zone_operations=compute.ZoneOperationsClient(**options),
        global_operations=compute.GlobalOperationsClient(**options))
    return client


def parse_strictly(cloud):
    """The clients pass over fields that they do not know; their messages do not."""
    for (_, method, target, _), (status, body) in cloud.earlier.items():
        if status == 200 and target.startswith("/compute") and "/testIamPermissions" not in target:
            message = (compute.Operation if method != "GET" or "/operations/" in target else
                       compute.InstanceAggregatedList if "/aggregated/" in target else
                       compute.Subnetwork if "/subnetworks/" in target else
                       compute.RouteList if "/routes?" in target else
                       compute.Route if "/routes/" in target else compute.Instance)
            message.from_json(json.dumps(body))


def google_agrees_on_aliases(b, cloud):
    client, alias = google_client(compute.InstancesClient, cloud), cloud.address + "/32"

    def update(node, more, fingerprint=None):
        place = {"project": "shop", "zone": "z%d" % node, "instance": "n%d" % node}
        nic = client.get(**place).network_interfaces[0]
        change = compute.NetworkInterface(alias_ip_ranges=[nic.alias_ip_ranges[0], *more],
                                          fingerprint=fingerprint or nic.fingerprint)
        client.update_network_interface(**place, network_interface=nic.name, network_interface_resource=change).result()

    compare(b, cloud, lambda: (update(0, []), update(1, [{"ip_cidr_range": alias}])))
    equal([instance.name for _, zone in client.aggregated_list(project="shop") for instance in zone.instances
           if instance.network_interfaces[0].alias_ip_ranges[-1].ip_cidr_range == alias], ["n1"])
    raises(google_errors.PreconditionFailed, update, 1, [], "0000")
    raises(google_errors.BadRequest, update, 2, [{"ip_cidr_range": alias}])
    parse_strictly(cloud)
    equal(client.test_iam_permissions(project="shop", zone="z1", resource="n1",
                                      test_permissions_request_resource={"permissions": ["a"]}).permissions, ["a"])


def google_agrees_on_routes(b, cloud):
    cloud.use_key()
    key = service_account.Credentials.from_service_account_file(cloud.file)
    key = key.with_scopes(["https://www.googleapis.com/auth/compute"])
    key.refresh(Request())
    client, name = google_client(compute.RoutesClient, cloud, key.token), "failoverd-" + cloud.address.replace(".", "-")

    def insert(name, priority):
        wanted = compute.Route(name=name, network="projects/shop/global/networks/default", priority=priority,
                               dest_range=cloud.address + "/32",
                               next_hop_instance="projects/shop/zones/z1/instances/n1")
        client.insert(project="shop", route_resource=wanted).result()

    def delete(name):
        client.delete(project="shop", route=str(client.get(project="shop", route=name).id)).result()
        raises(google_errors.NotFound, client.get, project="shop", route=name)

    compare(b, cloud, lambda: (insert(name + "-next", 1001), delete(name), insert(name, 1000), delete(name + "-next")))
    raises(google_errors.Conflict, insert, name, 1000)
    insert("other", 900)
    found = client.list({"project": "shop", "filter": 'destRange = "%s/32"' % cloud.address})
    equal([entry.name for entry in found], [name, "other"])
    parse_strictly(cloud)


def azure_agrees(b, cloud):
    class Token:
        def get_token(self, *scopes, **options):
            return AccessToken(cloud.secret, int(time.time()) + 3600)

    client = NetworkManagementClient(Token(), "s1", base_url=cloud.urls[1], authentication_policy=bearer(cloud),
                                     polling_interval=0.01, retry_total=0).network_interfaces
    ours = models.NetworkInterfaceIPConfiguration(
        name="failoverd-" + cloud.address, private_ip_address=cloud.address, private_ip_allocation_method="Static",
        primary=False, subnet=models.Subnet(id=cloud.SUBNET["id"]))

    def update(name, more, etag=None):
        nic = client.get("shop", name)
        nic.ip_configurations = nic.ip_configurations[:1] + more
        done = client.begin_create_or_update("shop", name, nic, headers={"If-Match": etag or nic.etag}).result()
        equal(done.provisioning_state, "Succeeded")

    compare(b, cloud, lambda: (update("n0", []), update("n1", [ours])))
    equal([nic.name for nic in client.list("shop") if nic.ip_configurations[-1].private_ip_address == cloud.address],
          ["n1"])
    with raises(azure_errors.HttpResponseError) as caught:
        update("n1", [], "old")
    equal(caught.exception.error.code, "PreconditionFailed")
    b.fail("half")
    with raises(azure_errors.HttpResponseError) as caught:
        update("n1", [])
    check("the host is busy" in str(caught.exception), caught.exception)
