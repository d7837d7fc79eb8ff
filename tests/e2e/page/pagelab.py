"""Labs that a browser looks at."""

import functools
import os
import re

from expect import run, wait_for
from lab import SERVICE, Lab
from page.browser import Browser
from scripts.scriptlab import write
from storelab import ask

SITES = {"db1": "frankfurt", "db2": "amsterdam", "witness": "paris"}


def address_services(names, options=""):
    return "".join('service "%s" { %s  vip { address = "10.77.1.%d"  interface = "eth0" } }\n' % (name, options, i)
                   for i, name in enumerate(names, 1))


def requests_of_a_page(service=None):
    """The paths that a page requests when it is opened: its files, and then the API. The page of a database
    @service repeats the last one every ten seconds."""
    files = os.listdir(os.path.join(os.path.dirname(__file__), "../../../daemon/api/page/web"))
    return ["/ui/", *("/ui/" + name for name in files if name != "index.html"), "/v1/auth", "/v1/live",
            *(["/v1/services/%s/lag" % service] if service else [])]


class PageLab(Lab):
    """A PostgreSQL pair at two sites with a check, and a service with only an address for each of the @others. The
    test itself is on the lab's network."""

    def __init__(self, build, others=(), options="", profile="cloud"):
        super().__init__(build=build, profile=profile, extra="  %s\n" % options)
        self.others = address_services(others, options)

    def __enter__(self):
        super().__enter__()
        run("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "pbrowser", "netns", self.switch)
        run("ip", "-n", self.switch, "link", "set", "pbrowser", "master", "br0", "up")
        run("ip", "addr", "add", "10.77.0.60/24", "dev", "eth0")
        run("ip", "link", "set", "eth0", "up")
        self.check_says("OK - 14 of 100 connections in use")
        return self

    def database(self, node):
        return super().database(node) + '  check "pooler" { plugin = "cat %s/output" }\n' % self.dir

    def configuration(self, node):
        return re.sub(r'member "(\w+)" \{', lambda m: '%s site = "%s" ' % (m[0], SITES[m[1]]),
                      super().configuration(node)) + self.others

    def check_says(self, text):
        write(self.dir + "/output", text + "\n")

    def status(self, node=None):
        return ask((node or self.witness).address, "GET", "/v1/status")[2]

    def wait_well(self):
        """Returns the master of the database, and its standby."""
        pair = self.wait_whole()
        wait_for("all to be well", lambda: not any(self.status(n)["problems"] for n in self.nodes.values()), poll=0.2)
        return pair

    def token(self, name, role):
        return re.search(r"fod\.\S+", self.witness.ctl("token", "add", name, role))[0]

    @functools.cached_property
    def browser(self):
        return Browser()

    def open_service(self, node):
        self.browser.open(node, "/ui/#" + SERVICE)
        return self.browser

    def restore(self):
        if "browser" in vars(self):
            self.browser.run("try { sessionStorage.clear() } catch { /* about:blank has none */ }")
            self.browser.leave()
            self.browser.check_console()
        super().restore()

    def keep_logs(self, test=""):
        if "browser" in vars(self):
            print("---- the page", *self.browser.texts("body"), *self.browser.driver.get_log("browser"), sep="\n")
        super().keep_logs(test)

    def close(self):
        try:
            if "browser" in vars(self):
                self.browser.close()
        finally:
            super().close()
