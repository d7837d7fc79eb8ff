"""What an idle cluster leaves in the log of a server that logs everything."""

import os
import re

from expect import wait_for
from lab import SERVICE


class Footprint:
    """Turns the log on. Connect to the server no more, or that counts too."""

    def __init__(self, node):
        self.is_postgres = node.user == "postgres"
        if self.is_postgres:
            for setting in ("log_connections = on", "log_disconnections = on", "log_statement = 'all'"):
                node.sql("ALTER SYSTEM SET " + setting)
            node.sql("SELECT pg_reload_conf()")
            self.path = "/proc/%d/fd/2" % node.postmaster()
        else:
            self.path = node.socket_dir + "/general.log"
            node.sql("SET GLOBAL general_log_file = '%s', GLOBAL general_log = ON" % self.path)
        self.begin()

    def begin(self):
        self.offset = os.stat(self.path).st_size

    def text(self):
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            return file.read().decode(errors="replace")

    def logins(self):
        return len(re.findall("connection received" if self.is_postgres else r"\d Connect\t", self.text()))

    def statements(self):
        return len(re.findall("LOG:  (statement|execute)" if self.is_postgres else r"\d Query\t", self.text()))


def lab_of_three(lab_class, **options):
    """Its witness has a database too."""
    lab = lab_class(**options)
    lab.witness.witness = False
    return lab


def start_three(lab):
    lab.start()
    lab.make_pair()
    lab.witness.ctl("clone", SERVICE, timeout=240)
    wait_for("all to be well", lambda: re.search("All is well|No fault", lab.db1.ctl("status", check=False)), poll=0.5)
