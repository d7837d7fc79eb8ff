"""No secret travels in the clear unless the operator says so. An address without a scheme means https. Only that of
the metadata service means http."""

import os
import pathlib
import ssl

import pytest

from cloud.counterpart import Counterpart, route
from cloud.rig import QUICK
from expect import check, equal, run


def without_scheme(text):
    return text.replace("http://", "")


def serve_tls(b, cloud):
    """Returns the certificate."""
    pem = b.folder + "/schemes.pem"
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=api", "-addext",
        "subjectAltName=IP:127.0.0.1", "-keyout", pem + ".key", "-out", pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pem, pem + ".key")
    cloud.tls = context
    return pem


def check_nothing_in_the_clear(cloud, finding):
    """The stand-in speaks plain HTTP, so it understands no request that was sent by TLS."""
    cloud.settle()
    equal([r.path for r in cloud.requests if not r.path.startswith("/meta/")], [], "requests in the clear")
    check("SSL" in finding, finding)


@pytest.mark.parametrize("provider", [name for name in QUICK if name != "command"])
def test_the_api_is_not_asked_in_the_clear(b, cloud):
    cloud.urls[0] = cloud.urls[0].replace("http:", "https:")  # Azure's stand-in compares a token's resource with it
    options = {"endpoint": cloud.options(0)["endpoint"].replace("https://", ""),
               "metadata_endpoint": cloud.options(0)["metadata_endpoint"].replace("https:", "http:")}
    check_nothing_in_the_clear(cloud, b.preflight(**options))


@pytest.mark.parametrize("provider", ["azure-ip", "gcp-alias"])
def test_a_key_is_not_exchanged_for_a_token_in_the_clear(b, cloud):
    cloud.use_key()
    cloud.write_credentials(without_scheme(pathlib.Path(cloud.file).read_text()))
    check_nothing_in_the_clear(cloud, b.preflight())


@pytest.mark.parametrize("provider", ["aws"])
def test_a_role_is_not_assumed_in_the_clear(b, cloud):
    environment = {**cloud.make_key(["sts:AssumeRole"]), "AWS_ROLE_ARN": cloud.role.arn,
                   "AWS_ENDPOINT_URL_STS": without_scheme(cloud.urls[0])}
    check_nothing_in_the_clear(cloud, b.preflight(environment=environment))


@pytest.mark.parametrize("provider", ["hetzner"])
def test_keystone_gets_no_password_in_the_clear(b, cloud):
    """Any stand-in will do as a server that must hear nothing."""
    os.remove(cloud.file)
    environment = {"OS_AUTH_URL": without_scheme(cloud.urls[0]), "OS_APPLICATION_CREDENTIAL_ID": "c1",
                   "OS_APPLICATION_CREDENTIAL_SECRET": cloud.secret}
    check_nothing_in_the_clear(cloud, b.preflight(provider="openstack", environment=environment))


@pytest.mark.parametrize("provider", ["azure-ip"])
def test_bare_names_work_with_a_server_that_speaks_tls(b, cloud):
    cloud.use_key()
    cloud.write_credentials(without_scheme(pathlib.Path(cloud.file).read_text()))
    options = {"endpoint": without_scheme(cloud.urls[0]), "instance": cloud.nics[0]["id"]}
    cloud.urls[0] = cloud.urls[0].replace("http:", "https:")
    b.agent(ca_file=serve_tls(b, cloud), **options).take(1)


@pytest.mark.parametrize("provider", ["aws", "hetzner", "digitalocean", "gcp-alias", "azure-ip"])
def test_the_metadata_service_is_asked_by_plain_http(b, cloud):
    finding = b.preflight(metadata_endpoint=without_scheme(cloud.urls[0]) + "/meta")
    check(finding.startswith("ok: "), finding)


@pytest.mark.parametrize("provider", ["command"])
def test_the_example_sends_no_token_in_the_clear(b, cloud):
    finding = b.preflight(command=[cloud.EXAMPLE, without_scheme(cloud.urls[0])])
    cloud.settle()
    equal(cloud.requests, [])
    check("curl: (35)" in finding, finding)


class Keystone(Counterpart):
    """Its catalog has the neutron that the test names."""

    neutron = ""

    @route("POST", "/login/v3/auth/tokens")
    def login(self, request):
        catalog = [{"type": "network", "endpoints": [{"interface": "public", "url": self.neutron}]}]
        return 201, {"token": {"catalog": catalog}}, {"X-Subject-Token": self.secret}

    @route("GET", "/login/neutron/v2.0/floatingips")
    def floating_ips(self, request):
        return 200, {"floatingips": []}


@pytest.mark.parametrize("provider", ["hetzner"])
@pytest.mark.parametrize("interface", ["public", "publicURL"])
def test_a_catalog_cannot_send_the_token_in_the_clear(b, cloud, interface):
    os.remove(cloud.file)
    with Keystone(b.folder) as keystone:
        keystone.neutron = cloud.urls[0]
        environment = {"OS_AUTH_URL": without_scheme(keystone.urls[0]) + "/login", "OS_INTERFACE": interface}
        finding = b.preflight(provider="openstack", endpoint="", environment=environment,
                              ca_file=serve_tls(b, keystone))
    check("neutron lacks TLS" in finding, finding)
    equal(cloud.requests, [])


@pytest.mark.parametrize("provider", ["hetzner"])
def test_a_standby_reports_a_plain_neutron_at_once_with_a_remedy_that_works(b, cloud):
    os.remove(cloud.file)
    with Keystone(b.folder) as keystone, Keystone(b.folder) as neutron:
        url = keystone.neutron = neutron.urls[0] + "/login/neutron"
        options = {"provider": "openstack", "instance": "port", "ca_file": serve_tls(b, keystone),
                   "environment": {"OS_AUTH_URL": without_scheme(keystone.urls[0]) + "/login"}}
        b.agent(endpoint="", interval=3600, **options).expect("unknown", 'set endpoint = "%s" and restart' % url)
        equal(neutron.requests, [])
        b.agent(endpoint=url, interval=3600, **options).expect("unknown", "the project has no such floating IP")


@pytest.mark.parametrize("provider", ["azure-ip"])
def test_preflight_warns_of_plain_http(b, cloud):
    cloud.use_key()
    found = b.findings()
    check(any(f.startswith("warn: ") and "go to %s in plaintext" % cloud.urls[0] in f for f in found), found)


@pytest.mark.parametrize("provider", ["hetzner"])
def test_the_password_of_a_proxy_is_not_shown(b, cloud):
    finding = b.preflight(environment={"HTTPS_PROXY": "http://me:letmein@127.0.0.1:port"})
    check("proxy" in finding and "letmein" not in finding, finding)
