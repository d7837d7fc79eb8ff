"""Photographs the status page of a real cluster: wide and narrow, light and dark.

    screenshots.py BUILD [few] [many]

The pictures go to BUILD/screenshots/. "make screenshots" copies readme.png into the manual."""

import os
import sys

from expect import kill_pids, wait_for
from harness import isolation
from lab import SERVICE
from page.pagelab import PageLab
from pairlab import cut
from storelab import ask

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
        page.sees("#verdict", "All is well")
        shoot(lab, "readme", height=900)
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
    for scene in (few, many):
        if scene.__name__ in sys.argv[2:] or not sys.argv[2:]:
            with isolation.sandbox():
                scene(sys.argv[1])
