"""Photographs the status page of a real cluster (wide and narrow, light and dark), and the page and top in failovers.

    screenshots.py BUILD [failovers] [readme] [few] [many]

The pictures go to BUILD/screenshots/. "make picture" copies readme.png into the manual."""

import html
import os
import re
import sys
from urllib.parse import quote

from closedlab import Closed
from expect import kill_pids, wait_for
from harness import isolation
from lab import SERVICE
from page.pagelab import PageLab
from page.terminal import top
from pairlab import cut, firewall
from scripts.scriptlab import write
from storelab import ask
from synclab import wait_protected

VIEWS = {"wide-light": (1360, "light"), "wide-dark": (1360, "dark"),
         "narrow-light": (390, "light"), "narrow-dark": (390, "dark")}


def shoot(lab, name, width=1360, scheme="light", height=None):
    page, folder = lab.browser, os.path.join(lab.build, "screenshots")
    os.makedirs(folder, exist_ok=True)
    page.resize(width, 600, scheme)
    page.resize(width, height or min(page.run("return document.documentElement.scrollHeight"), 2000), scheme)
    page.run("return new Promise(done => setTimeout(done, 100))")  # the arrows follow the layout
    page.driver.save_screenshot(os.path.join(folder, name + ".png"))


def shoot_all(lab, name):
    for view, (width, scheme) in VIEWS.items():
        shoot(lab, "%s-%s" % (name, view), width, scheme)
    lab.browser.resize(1360, 900)


def screen_as_html(screen):
    """@screen has the escape sequences of tmux's capture-pane."""
    colors = {"31": "#ff7b72", "32": "#4cc584", "33": "#eab04a", "39": "#e7eaee", "0": "#e7eaee"}
    spans, modes, color = [], set(), colors["0"]
    for codes, text in re.findall(r"\033\[([\d;]*)m([^\033]*)", "\033[0m" + screen):
        for code in codes.split(";"):
            modes, color = set() if code == "0" else modes | {code}, colors.get(code, color)
        style = ("color: #111; background: %s;" if "7" in modes else "color: %s;") % color
        style += "font-weight: bold;" * ("1" in modes) + "opacity: .6" * ("2" in modes)
        spans.append('<span style="%s">%s</span>' % (style, html.escape(text)))
    return '<body style="background: #111"><pre style="font: 16px/20px monospace">%s</pre>' % "".join(spans)


def failovers(build):
    """A machine dies and nothing is lost. Then a server crashes while its standby lacks three transactions."""
    screens = {}

    def moment(name, *words):
        lab.browser.sees("#verdict", *words)
        terminal.sees(*words)
        screens[name] = terminal.tmux("capture-pane", "-peN")
        shoot(lab, "page-" + name, height=900)

    with PageLab(build) as lab:
        # The hook holds the second promotion back until it has been photographed.
        write(lab.dir + "/hook", "while test -e %s/hold; do sleep 0.1; done\n" % lab.dir)
        lab.extra += '  hook "before_promote" { command = "sh %s/hook"  timeout = 60s }\n' % lab.dir
        for node in lab.nodes.values():
            write(node.conf, lab.configuration(node))
        master, standby = lab.start_pair().wait_well()
        lab.browser.open(lab.witness)
        with top(os.path.join(lab.build, "failoverctl"), "--endpoint", lab.witness.address) as terminal:
            moment("lossless-before", "All is well")
            master.die()
            moment("lossless-during", "may be down")
            moment("lossless-after", "served by " + standby.name, "without a commit")
            master.boot()
            master, standby = lab.wait_well()
            moment("lossless-rejoined", "All is well")

            firewall(standby, "input tcp sport 5432 drop")
            for n in range(3):
                master.sql("INSERT INTO ledger (n) VALUES (%d)" % n)
            moment("loss-before", "served by " + master.name)
            write(lab.dir + "/hold", "")
            master.die()
            moment("loss-during", "NOT served", "taking over")
            os.unlink(lab.dir + "/hold")
            wait_for("a failover", standby.is_primary, poll=0.1)
            firewall(standby)
            master.boot()
            lab.wait_well()
            moment("loss-after", "served by " + standby.name, "LOST")
        print(lab.witness.ctl("history"))
        for name, screen in screens.items():
            lab.browser.driver.get("data:text/html;charset=utf-8," + quote(screen_as_html(screen)))
            shoot(lab, "top-" + name, width=800, height=515)


class ClosedPageLab(Closed, PageLab):
    def status(self, node=None):
        return (node or self.witness).ctl_json("status")


def readme(build):
    """A master dies and returns, with the default settings. It also prints what the manual quotes."""
    with ClosedPageLab(build, profile="lan", options="replication = sync") as lab:
        master, _ = lab.start_pair().wait_well()
        wait_protected(master)
        page = lab.browser
        page.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})  # the cluster's own CA
        page.driver.get("https://%s:4001/ui" % lab.witness.address)
        page.sign_in(lab.token("alice", "read"))
        print("$ failoverctl status", lab.witness.ctl("status", check=False), sep="\n")
        master.die()
        page.sees("#verdict", "without a commit", "No acknowledged commit was lost", "1 critical problem.")
        print("$ failoverctl status", lab.witness.ctl("status", check=False), sep="\n")
        shoot(lab, "readme-degraded")
        master.boot()
        lab.wait_well()
        page.click("#history summary", "Failover", until="#history [open]")
        page.sees(".lag")
        page.sees("#verdict", "All is well")
        shoot(lab, "readme", height=900)


def few(build):
    with PageLab(build, options="replication = sync") as lab:
        lab.start_pair().wait_well()
        token = lab.token("alice", "operate")
        lab.write_by_address()
        lab.witness.ctl("switchover", SERVICE)
        master, standby = lab.wait_well()
        kill_pids([master.postmaster()])
        wait_for("a failover", standby.is_primary, poll=0.1)
        master, standby = lab.wait_well()
        wait_for("half a minute of lag", lambda: len(
            ask(master.address, "GET", "/v1/services/%s/lag" % SERVICE)[2]["nodes"][standby.name]) > 3, poll=1)
        page = lab.browser
        page.open(master)
        page.sign_in(token)
        page.click("#history summary", "Failover", until="#history [open]")
        page.sees(".lag")
        master.ctl("lost", "--acknowledge")
        page.sees("#verdict", "All is well")
        shoot_all(lab, "healthy")
        page.click(".orders button", "Switch over", until="dialog[open]")
        page.sees("dialog .choice")
        shoot(lab, "confirmation", height=700)
        page.click("dialog button", "Cancel", until="dialog:not([open])")

        standby.die()
        page.sees("#problems", "cannot_fail_over", "node_silent")
        shoot_all(lab, "degraded")
        cut(master, lab.witness)
        page.sees("#verdict", "no quorum")
        shoot_all(lab, "no-quorum")


def many(build):
    names = ["%s-%d" % (kind, i) for kind in ("api", "cache", "dns", "mail", "proxy", "queue", "web") for i in range(9)]
    with PageLab(build, others=names) as lab:
        lab.start_pair().wait_well()
        for name in ("api-3", "cache-1"):
            lab.witness.ctl("pause", name)
        lab.browser.open(lab.witness)
        lab.browser.sees("#verdict", "2 warnings")
        shoot_all(lab, "many")


if __name__ == "__main__":
    for scene in (failovers, readme, few, many):
        if scene.__name__ in sys.argv[2:] or not sys.argv[2:]:
            with isolation.sandbox():
                scene(sys.argv[1])
