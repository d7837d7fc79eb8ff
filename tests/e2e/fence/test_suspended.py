"""A suspended machine does not count as powered off, although its fence agent says so."""

import http.server
import json
import ssl
import subprocess
import threading
import urllib.parse

import pytest

from expect import check, equal, run, wait_for
from fence.fencelab import FenceLab, Script
from lab import SERVICE
from scripts.scriptlab import write

pytestmark = pytest.mark.alerts("unverified", "second_master")


class Center(http.server.BaseHTTPRequestHandler):
    """As much of vCenter's REST API as fence_vmware_rest uses. The server has the machines, by name."""

    def reply(self, value):
        body = json.dumps({"value": value}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        wanted = urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query)
        self.reply([{"vm": name, "name": name, "power_state": state} for name, state in self.server.machines.items()
                    if name in wanted.get("filter.names", [name])
                    and state in wanted.get("filter.power_states", [state])])

    def do_POST(self):
        if self.path.endswith("/power/stop"):
            self.server.machines[self.path.split("/")[-3]] = "POWERED_OFF"
        self.reply("session")

    do_DELETE = do_POST

    def log_message(self, *words):
        pass


@pytest.fixture
def center(tmp_path):
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=center",
        "-keyout", str(tmp_path / "key"), "-out", str(tmp_path / "crt"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "crt", tmp_path / "key")
    with http.server.HTTPServer(("127.0.0.1", 0), Center) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.mark.needs("fence-agents", "openssl")
@pytest.mark.parametrize("before, status, after", [
    ("POWERED_ON", 0, "POWERED_OFF"), ("POWERED_OFF", 0, "POWERED_OFF"), ("SUSPENDED", 2, "SUSPENDED")])
def test_vmware(build, center, before, status, after):
    center.machines = {"db10": "SUSPENDED", "db1": before}
    options = "ip=127.0.0.1\nipport=%d\nusername=u\nplug=db1\nssl_insecure=1\n\npassword=p\n" % center.server_port
    done = subprocess.run([build + "/failoverd-fence", "off", "fence_vmware_rest"], input=options, text=True,
                          capture_output=True, env={"PATH": "/usr/sbin:/usr/bin"})
    equal((done.returncode, center.machines["db1"]), (status, after), "the result: " + done.stdout)


class Hypervisor(Script):
    """It has the name and the words of an agent that cannot tell a suspended machine from one that is off."""

    def __init__(self, lab, node):
        super().__init__(lab, node)
        with open(self.agent, encoding="ascii") as file:
            text = file.read()
        self.agent = node.dir + "/fence_vmware_soap"
        write(self.agent, text.replace("done; exit;", 'done; echo "Success: Powered OFF"; exit;'))


def test_the_successor_waits_for_a_suspended_master_and_replaces_it_once_it_is_powered_off(build, sandbox):
    with FenceLab(build, Hypervisor) as lab:
        lab.start()
        lab.make_master(lab.db1)
        lab.use("  on_fence_failure = wait")
        wait_for("safety to warn", lambda: "suspended" in lab.db2.ctl("safety", SERVICE, check=False), poll=0.2)
        lab.freeze_db1()
        write(lab.supply.dir + "/state", "off")
        lab.wait_problem("fence_failed")
        check(not lab.db2.has_address(), "db2 did not wait")
        check("may be only suspended" in lab.wait_device("off")["text"], "the test of the device")
        check("db1 is powered off" not in lab.db2.ctl("status", check=False), "status")

        write(lab.supply.dir + "/state", "on")
        wait_for("the address on db2", lab.db2.has_address, poll=0.2)
        equal(lab.db1.pids(), [], "db1's processes")
        lab.wait_problem("node_silent", "db1 is powered off")
