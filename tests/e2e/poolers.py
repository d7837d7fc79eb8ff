"""PgBouncer in both layouts of docs/operate/clients.md, with the settings and hooks that the manual has."""

import os
import pathlib
import re
import textwrap

from expect import run, wait_for
from lab import VIP

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
ELSEWHERE = "10.77.0.50"  # the clients' machine

# What the manual leaves to the reader.
ACCESS = """listen_addr = *
unix_socket_dir =
auth_type = trust
auth_file = %s/users
"""


def snippet(heading):
    """The first block of code below a heading, with the lab's addresses."""
    section = (DOCS / "operate/clients.md").read_text().split("# %s\n" % heading)[1]
    code = textwrap.dedent(re.search(r"```\w+\n(.*?) *```", section, re.DOTALL)[1])
    return re.sub(r"10\.0\.0\.([12])\b", r"10.77.0.1\1", code).replace("10.0.0.", "10.77.0.")


def dsn(host):
    return "host=%s port=6432 user=app dbname=shop" % host


def start(lab, namespace, database_host=VIP):
    folder = pathlib.Path(lab.dir)
    ini = snippet("On another machine").replace("host=" + VIP, "host=%s dbname=postgres" % database_host)
    path = folder / (namespace + ".ini")
    path.write_text(ini + ACCESS % folder)
    (folder / "users").write_text('"app" ""\n"failoverd" ""\n')
    pooler = lab.follow_program(namespace, "pgbouncer", "-u", "nobody", str(path))
    wait_for("PgBouncer", lambda: ":6432 " in run("ip", "netns", "exec", namespace, "ss", "-tln"), poll=0.05)
    return pooler


def start_on(node):
    rules = pathlib.Path(node.data_dir, "pg_hba.conf")
    if "app 127.0.0.1" not in rules.read_text():
        rules.write_text("host all app 127.0.0.1/32 trust\n" + rules.read_text())
        node.sql("SELECT pg_reload_conf()")
    return start(node.lab, node.namespace, "127.0.0.1")


def hooks(lab, is_on_nodes=False):
    """Installs the script, and returns the blocks for the configuration."""
    script = pathlib.Path(lab.dir, "pgbouncer-hook")
    script.write_text((DOCS / "examples/pgbouncer-hook").read_text())
    os.chmod(script, 0o755)
    text = "\n".join(re.findall(r'hook "\S+" {.*?}', (DOCS / "examples/pgbouncer.conf").read_text(), re.DOTALL)) + "\n"
    if is_on_nodes:
        text += snippet("On the database nodes")
    return text.replace("/etc/failoverd", lab.dir).replace("10.0.0.50", "127.0.0.1" if is_on_nodes else ELSEWHERE)
