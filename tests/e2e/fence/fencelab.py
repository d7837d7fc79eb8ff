"""A lab whose machines have a power supply, and fence devices for it in the client's namespace."""

import os
import shutil
import signal
import subprocess
import sys
import threading

import environment
from expect import kill_pids, run, wait_for
from lab import SERVICE
from scripts.scriptlab import AddressLab, verdict, write

PASSWORD = "s3cret-0f-a-bmc"
DEVICES = "10.77.0.50"
SUSHY = "/var/cache/failoverd-tests/sushy/bin/"  # "make emulators" installs it


class Supply:
    """Two files: a device reads "state", and creates "off" to cut the power. The content of "fault" makes it lie."""

    def __init__(self, node, other):
        self.node, self.other = node, other
        self.dir = os.path.join(node.dir, "power")
        self.other_had_address = None  # when the power went
        os.mkdir(self.dir)
        os.chmod(self.dir, 0o777)
        write(self.dir + "/state", "on")
        self.lie("")

    def lie(self, how):
        """With "stuck" it ignores commands; with "off" it also says that the machine is off."""
        write(self.dir + "/fault", how)

    def is_on(self):
        with open(self.dir + "/state", encoding="ascii") as file:
            return file.read() == "on"

    def look(self):
        if os.path.exists(self.dir + "/off"):
            self.other_had_address = self.other.has_address()
            self.node.die()
            os.unlink(self.dir + "/off")
            write(self.dir + "/state", "off")


# With the supply's folder in $power.
READ_STATE = '''state=$(cat "$power/state"); [ "$(cat "$power/fault")" != off ] || state=off'''
CUT = '''[ -s "$power/fault" ] || touch "$power/off"'''


class Script:
    """An agent of our own, which needs no package. Like a careless real one, it repeats a wrong password."""

    def __init__(self, lab, node):
        self.agent = node.dir + "/fence_script"
        self.options = ["plug=" + lab.supply.dir]
        write(self.agent, '''#!/bin/sh
while IFS== read -r name value; do
    case $name in action) action=$value ;; plug) power=$value ;; password) password=$value ;; esac
done
if [ "$action" = metadata ]; then
    echo '<resource-agent><parameters><parameter name="plug"/><parameter name="password"/></parameters>'
    echo '<actions><action name="off"/><action name="status"/></actions></resource-agent>'
    exit
fi
[ "$password" = %s ] || { echo "now ERROR: $password is wrong" >&2; exit 1; }
%s
[ "$action" = status ] || [ "$state" = on ] || { echo "Success: Already OFF"; exit; }
[ "$action" = status ] || { %s; until grep -q off "$power/state"; do sleep 0.05; done; exit; }
[ "$state" = on ] || exit 2
''' % (PASSWORD, READ_STATE, CUT))


class Ipmi:
    agent = "fence_ipmilan"

    def __init__(self, lab, node):
        folder, port = node.dir + "/ipmi", 623
        os.mkdir(folder)
        write(folder + "/chassis", '''#!/bin/sh
power=%s
case "$*" in
*"get power") %s; [ "$state" = on ] && echo power:1 || echo power:0 ;;
*"set power 0") %s ;;
esac
''' % (lab.supply.dir, READ_STATE, CUT))
        write(folder + "/lan.conf", '''name "%s"
set_working_mc 0x20
startlan 1
  addr %s %d
  priv_limit admin
  allowed_auths_admin md5
  guid 0123456789abcdef0123456789abcdef
endlan
chassis_control "%s/chassis"
user 2 true "admin" "%s" admin 10 md5
''' % (node.name, DEVICES, port, folder, PASSWORD))
        write(folder + "/commands", "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\n"
                                    "mc_enable 0x20\n")
        self.server = lab.serve(port, "ipmi_sim", "-n", "-c", folder + "/lan.conf", "-f", folder + "/commands",
                                "-s", folder)
        self.options = ["ip=" + DEVICES, "ipport=%d" % port, "username=admin", "lanplus=1", "cipher=3",
                        "power_wait=0", "power_timeout=25"]


class Redfish:
    agent = "fence_redfish"
    SYSTEM = "27946b59-9e44-4fa7-8e91-f3527a1ef094"
    # The emulator tells this server of each change, before it answers the agent.
    RELAY = '''
import http.server, json, os, sys, time
class Relay(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        if json.loads(self.rfile.read(int(self.headers["Content-Length"])))["power_state"] == "Off" \\
                and not os.path.getsize(sys.argv[2] + "/fault"):
            open(sys.argv[2] + "/off", "w").close()
            while os.path.exists(sys.argv[2] + "/off"):
                time.sleep(0.05)
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Relay).serve_forever()
'''

    def __init__(self, lab, node):
        folder, port = node.dir + "/redfish", 8000
        os.mkdir(folder)
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
            "-subj", "/CN=bmc", "-keyout", folder + "/key", "-out", folder + "/crt")
        digest = run(SUSHY + "python", "-c",
                     "import bcrypt; print(bcrypt.hashpw(%r, bcrypt.gensalt(4)).decode())" % PASSWORD.encode())
        write(folder + "/users", "admin:" + digest)
        system = {"uuid": self.SYSTEM, "name": node.name, "power_state": "On", "external_notifier": True, "nics": []}
        write(folder + "/conf", "".join("%s = %r\n" % pair for pair in {
            "SUSHY_EMULATOR_FAKE_SYSTEMS": [system], "SUSHY_EMULATOR_STATE_DIR": folder,
            "SUSHY_EMULATOR_AUTH_FILE": folder + "/users",
            "EXTERNAL_NOTIFICATION_URL": "http://127.0.0.1:%d" % (port + 100)}.items()))
        lab.serve(port + 100, sys.executable, "-c", self.RELAY, str(port + 100), lab.supply.dir)
        self.server = lab.serve(port, SUSHY + "sushy-emulator", "--fake", "--config", folder + "/conf", "-i", DEVICES,
                                "-p", str(port), "--ssl-certificate", folder + "/crt", "--ssl-key", folder + "/key")
        self.options = ["ip=" + DEVICES, "ipport=%d" % port, "username=admin", "ssl_insecure=1", "power_timeout=40",
                        "systems_uri=/redfish/v1/Systems/" + self.SYSTEM]


def write_secrets(lab, password=PASSWORD):
    write(lab.dir + "/secrets", "# of the device\npassword=%s\n" % password)
    os.chmod(lab.dir + "/secrets", 0o600)


def fence_block(node, device, timeout):
    return '''fence "%s" {
  agent = "%s"
  options = { %s }
  secrets_file = "%s/secrets"
  user = "nobody"
  timeout = %s
}
''' % (node.name, device.agent, ", ".join('"%s"' % o for o in device.options), node.lab.dir, timeout)


class FenceLab(AddressLab):
    """The service is an address. Only db1 has a fence device, and starts as the master."""

    def __init__(self, build, kind):
        super().__init__(build)
        self.kind = kind
        self.device = None
        self.timeout = "60s"
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._supply_power, daemon=True)

    def __enter__(self):
        super().__enter__()
        try:
            self.supply = Supply(self.db1, self.db2)
            self.device = self.kind(self, self.db1)
            self.set_password(PASSWORD)
            for node in self.nodes.values():
                shutil.copy(self.build + "/failoverd-fence", node.libexec)
                write(node.conf, self.configuration(node))
            self.thread.start()
        except BaseException:
            self.close()
            raise
        return self

    def close(self):
        self.ended.set()
        if self.thread.is_alive():
            self.thread.join()
        super().close()

    def _supply_power(self):
        while not self.ended.wait(0.05):
            self.supply.look()

    def serve(self, port, *command):
        unset = ["--unset=" + name for name in environment.proxies()]
        server = self.follow_program(self.client, "env", *unset, *command)
        wait_for(command[0] + " to listen", poll=0.2, condition=lambda: run(
            "ip", "netns", "exec", self.client, "ss", "-Hltun", "sport", "=", str(port)))
        return server

    def set_password(self, password):
        write_secrets(self, password)

    def run_agent(self, action):
        lines = [*self.device.options, "password=" + PASSWORD, "action=" + action]
        subprocess.run(["ip", "netns", "exec", self.client, "env", "-i", "PATH=" + os.environ["PATH"],
                        self.device.agent], input="\n".join(lines), text=True, check=True)

    def configuration(self, node):
        return super().configuration(node) + (fence_block(self.db1, self.device, self.timeout) if self.device else "")

    def status(self, node):
        return wait_for("the status of " + node.name, lambda: node.ctl_json("status"), poll=0.1)

    def wait_device(self, result):
        """Returns the test that db2 has made of db1's device, as the witness has heard it."""
        def found():
            tests = self.status(self.witness)["members"][0].get("fence", {}).get("tests", [])
            return [test for test in tests if test["by"] == "db2" and test["result"] == result]

        return wait_for("the result '%s' for the device" % result, found, poll=0.5)[0]

    def wait_problem(self, code, text=""):
        """Asks db2: a member judges by its own configuration, and use() leaves that of the witness alone."""
        wait_for("the problem %s %s" % (code, text), poll=0.5, condition=lambda: any(
            p["code"] == code and text in p["text"] for p in self.status(self.db2)["problem_details"]))

    def power_offs(self):
        history = wait_for("the history", lambda: self.witness.ctl_json("history", SERVICE), poll=0.1)
        return [e for e in history.get("events", []) if e["kind"] == "power_off"]

    def make_master(self, node):
        """wait_whole() asks the witness, but the master decides by its own view whether @node can take over."""
        master, _ = self.wait_whole()
        if master is not node:
            wait_for(node.name + " to be eligible", lambda: verdict(master, node)["eligible"], poll=0.1)
            master.ctl("switchover", SERVICE, "--to", node.name)
        self.wait_master(node)

    def freeze_db1(self):
        """Like a hung kernel: the machine has power, and nothing on it runs."""
        kill_pids(self.db1.pids(), signal.SIGSTOP)
