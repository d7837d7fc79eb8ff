"""Three stores with TLS and a service that has only an address, and CAs such as administrators have."""

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import threading
import time
import urllib.parse

from expect import LIMIT, check, equal, run, wait_for
from storelab import API, FORM, NETWORK, Store, StoreLab

DAY = 86400
SERVICE = "web"
OPTIONAL = "peers = optional  clients = optional"
CA_CONFIGURATION = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
certificate = ca.crt
private_key = ca.key
default_md = sha256
default_crl_days = 1
unique_subject = no
copy_extensions = copy
policy = names
[names]
commonName = supplied
"""


def read(path):
    with open(path, encoding="ascii") as file:
        return file.read()


def replace(path, text):
    with open(path + ".new", "w", encoding="utf-8", newline="") as file:
        file.write(text)
    os.replace(path + ".new", path)


def serial_of(identity):
    return run("openssl", "x509", "-noout", "-serial", "-in", identity + ".crt").strip()


class Authority:
    """A CA made with openssl(1). An identity is a path that ".crt" and ".key" are appended to."""

    def __init__(self, lab, name):
        self.dir = os.path.join(lab.dir, name)
        self.certificate = self.dir + "/ca.crt"
        self.issued = 0
        os.mkdir(self.dir)
        replace(self.dir + "/ca.cnf", CA_CONFIGURATION)
        replace(self.dir + "/index", "")
        self.openssl("req", "-x509", *self.new_key(), "-subj", "/CN=" + name, "-days", "900", "-keyout", "ca.key",
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign", "-out", "ca.crt")

    @staticmethod
    def new_key(curve="P-256"):
        return "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:" + curve, "-nodes"

    def openssl(self, *words):
        run("openssl", *words, cwd=self.dir)

    def issue(self, name, address="127.0.0.1", seconds=365 * DAY, usage="serverAuth,clientAuth", age=2 * DAY,
              curve="P-256"):
        """It has been valid for @age, and stays so for @seconds. @address may be None."""
        def date(offset):
            return time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + offset))

        self.issued += 1
        identity = "%s/%s-%d" % (self.dir, name, self.issued)
        self.openssl("req", "-new", *self.new_key(curve), "-subj", "/CN=" + name, "-keyout", identity + ".key",
                     "-addext", "subjectAltName=DNS:" + name + (",IP:" + address if address else ""),
                     "-addext", "extendedKeyUsage=" + usage, "-out", "csr")
        self.openssl("ca", "-batch", "-config", "ca.cnf", "-startdate", date(-age), "-enddate", date(seconds),
                     "-in", "csr", "-out", identity + ".crt")
        return identity

    def revocation_list(self, *identities):
        for identity in identities:
            self.openssl("ca", "-config", "ca.cnf", "-revoke", identity + ".crt")
        self.openssl("ca", "-config", "ca.cnf", "-gencrl", "-out", "crl")
        return read(self.dir + "/crl")


class Member(Store):
    tls_block = ""  # what stands in it; None: there is none
    more = ""  # other blocks

    def __init__(self, lab, name, number):
        super().__init__(lab, name, number)
        self.build = lab.build
        self.tls_dir = self.dir + "/lib/tls"
        self.identity = self.tls_dir + "/member"

    def configure(self):
        super().configure()
        text = read(self.conf) + self.more
        text += 'service "%s" { vip { address = "%s100/24"  interface = "eth0" } }\n' % (SERVICE, NETWORK)
        replace(self.conf, text + ("" if self.tls_block is None else "tls { %s }\n" % self.tls_block))

    def reload(self, tls_block):
        self.tls_block = tls_block
        self.configure()
        self.ctl("reload")

    def start(self):
        self.spawn(self.build + "/failoverd", "-c", self.conf)

    def restart(self):
        known = len(self.log())
        self.children[-1].send_signal(signal.SIGTERM)
        self.children[-1].wait(LIMIT)
        self.start()
        self.wait_said("has caught up with the cluster", known)

    def failoverd(self, *words, status=0):
        """What it says of a task that is done by hand, on a machine whose full name is NAME.example.com."""
        command = ["ip", "netns", "exec", self.name, "unshare", "--uts", "sh", "-c", 'hostname $0 && exec "$@"',
                   self.name + ".example.com", self.lab.build + "/failoverd", "-c", self.conf, *words]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60,
                              cwd=self.dir)
        equal(done.returncode, status, done.stdout)
        return done.stdout

    def issue(self, name):
        self.failoverd("--issue", name)
        return os.path.join(self.dir, name)

    def install(self, identity):
        for ending in (".key", ".crt"):
            replace(self.identity + ending, read(identity + ending))

    def tls(self):
        """Its status; nothing while it does not answer."""
        said = self.ctl("--endpoint", "127.0.0.1", "-o", "json", "tls", "status", check_status=False)
        return json.loads(said) if '"handshakes"' in said else {}

    def wait_tls(self, what, condition):
        return wait_for("%s: %s" % (self.name, what), lambda: (tls := self.tls()) and condition(tls), poll=0.2)

    def wait_problem(self, words):
        self.wait_tls(words, lambda tls: any(words in problem for problem in tls["problems"]))

    def wait_said(self, words, since=0):
        wait_for("%s to say: %s" % (self.name, words), lambda: words in self.log()[since:], poll=0.1)

    @contextlib.contextmanager
    def refusing(self, reason, words):
        """What happens meanwhile is counted, and named in the journal."""
        before, known = self.tls()["refused"][reason], len(self.log())
        yield
        self.wait_tls("a refusal as " + reason, lambda tls: tls["refused"][reason] > before)
        self.wait_said(words, known)


class Silent(Member):
    """Its file says nothing about security."""

    tls_block, trust = None, ""


def token_in(text):
    return re.search(r"failoverd --join (\S+)", text).group(1)


def context_of(ca, identity=None):
    context = ssl.create_default_context(cafile=ca)
    if identity:
        context.load_cert_chain(identity + ".crt", identity + ".key")
    return context


def request(connection, method, path, form=None):
    """Status and body."""
    connection.request(method, path, form and urllib.parse.urlencode(form), FORM if form else {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


class TlsLab(StoreLab):
    """By default with a lease that a busy machine keeps, also across a restart of the master."""

    def __init__(self, build, kind=Member, profile="cloud"):
        super().__init__(build, kind=kind, profile=profile)
        self.ca = self.dir + "/ca.crt"  # what the tests' clients trust

    def start(self, limit=LIMIT):
        for member in self.stores:
            member.start()
        self.certify("--init-ca")
        self.wait_ready(limit)

    def certify(self, option):
        """Does what the first member prints."""
        first, *others = self.stores
        said = first.failoverd(option)
        first.wait_tls("a certificate", lambda tls: tls["expires"])
        for member in others:
            member.failoverd("--join", token_in(said.split("on %s," % member.name)[1]))
        shutil.copy(first.tls_dir + "/ca.crt", self.ca)

    def connect(self, member, identity=None, version=ssl.TLSVersion.MAXIMUM_SUPPORTED):
        context = context_of(self.ca, identity)
        context.maximum_version = version
        return http.client.HTTPSConnection(member.address, API, timeout=LIMIT, context=context)

    def ask(self, member, method, path, form=None, identity=None):
        with contextlib.closing(self.connect(member, identity)) as connection:
            return request(connection, method, path, form)

    def wait_connections(self, kind):
        for member in self.stores:
            member.wait_tls("connections that are " + kind,
                            lambda tls: {m["connection"] for m in tls["members"]} == {"self", kind})

    def wait_certificates(self):
        """Each member knows of each the certificate that is in its files."""
        wanted = {m.name: serial_of(m.identity).removeprefix("serial=").lstrip("0") for m in self.stores}
        for member in self.stores:
            member.wait_tls("the certificates", lambda tls: {m["name"]: m["serial"] for m in tls["members"]} == wanted)

    def wait_ready(self, limit=LIMIT, without=None):
        self.wait_certificates()
        self.mastership()

    def mastership(self):
        """Master and epoch, by quorum."""
        def ask():
            said = self.stores[0].ctl("-o", "json", "who-is-master", SERVICE, check_status=False)
            answer = json.loads(said) if '"epoch"' in said else {}
            return answer.get("master") and (answer["master"], answer["epoch"])

        return wait_for("a master", ask, poll=0.2)

    @contextlib.contextmanager
    def keeping_the_lease(self):
        before = self.mastership()
        yield
        equal(self.mastership(), before, "master and epoch")


class Writers:
    """Clients that write keys all the time, one at each member, with TLS or without as it lets them."""

    def __init__(self, lab):
        self.lab = lab
        self.acknowledged = []
        self.over = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(m,), daemon=True) for m in lab.stores]

    def write(self, member):
        number, with_tls = 0, False
        while not self.over.wait(0.05):
            with_tls = not with_tls and os.path.exists(self.lab.ca)
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(
                    self.lab.connect(member) if with_tls else http.client.HTTPConnection(member.address, API, 20)) as c:
                while not self.over.wait(0.01):
                    number += 1
                    key = "/load/%s-%d" % (member.name, number)
                    if request(c, "PUT", "/v2/keys" + key, {"value": number})[0] != 201:
                        break
                    self.acknowledged.append(key)

    def wait_progress(self):
        known = len(self.acknowledged)
        wait_for("writes at each member", lambda: len({key.split("-")[0] for key in self.acknowledged[known:]}) ==
                 len(self.threads), poll=0.1)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        self.wait_progress()
        return self

    def __exit__(self, failure, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()
        for member in [] if failure else self.lab.stores:
            lost = set(self.acknowledged) - set(member.ctl("ls", "/load").split())
            check(not lost, "acknowledged, and missing on %s: %s" % (member.name, sorted(lost)[:10]))
