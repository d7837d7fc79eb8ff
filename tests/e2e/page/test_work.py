"""Two operators and one cluster: what is under way shows everywhere, with the right name, and the page offers and
promises only what is true."""

import contextlib
import os
import subprocess
import time

import pytest

from expect import check, equal, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from page import browser
from page.pagelab import PageLab
from page.terminal import top
from scripts.scriptlab import write
from storelab import ask

pytestmark = pytest.mark.needs("nftables", "tmux", *browser.PACKAGES)


@shared_lab
def lab(build):
    with PageLab(build) as lab:
        lab.start_pair()
        lab.tokens = {name: lab.token(name, "operate") for name in ("alice", "bob")}
        yield lab


def command(lab, person, *words):
    path = "%s/%s.token" % (lab.dir, person)
    write(path, lab.tokens[person])
    os.chmod(path, 0o600)
    return [lab.build + "/failoverctl", "--token-file", path, "--endpoint", lab.witness.address, *words]


def order(lab, person, *words):
    subprocess.run(command(lab, person, *words), stdin=subprocess.DEVNULL, check=True, timeout=90)


def schedule(lab, person, seconds):
    order(lab, person, "switchover", SERVICE, "--at", time.strftime("%FT%TZ", time.gmtime(time.time() + seconds)))


def page_of(lab, person):
    page = lab.open_service(lab.witness)
    page.sign_in(lab.tokens[person])
    page.sees("#account", person)
    return page


def activities(lab, node=None):
    return lab.status(node)["services"][0]["activities"]


def is_shown(lab, *parts):
    """By every member, in the API and in status; by top; and by the open page, which offers no order."""
    def has_all(text):
        return all(part in " ".join(text.split()) for part in parts)

    for node in lab.nodes.values():
        wait_for("%s in the API of %s" % (parts, node.name), lambda n=node: any(
            has_all("%(text)s %(progress)s %(waits_for)s" % activity) for activity in activities(lab, n)), poll=0.2)
        wait_for("%s in the status of %s" % (parts, node.name),
                 lambda n=node: has_all(n.ctl("status", check=False).split("\nCluster")[0]), poll=0.2)
    with top(*command(lab, "bob")) as terminal:
        wait_for("%s in top" % (parts,), lambda: has_all(terminal.screen()), poll=0.2)
        terminal.press("p")
        terminal.sees("Cannot pause")
    lab.browser.sees("#verdict:not(.ok) .activities li", *parts)
    equal(lab.browser.texts(".orders button"), [], "orders that would disturb it")


@contextlib.contextmanager
def long_statement(lab, master):
    """A switchover waits for it."""
    sleepers = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    lab.follow_program(lab.client, lab.bin + "/psql", "-X", "host=%s user=app dbname=postgres" % VIP, "-c",
                       "INSERT INTO ledger VALUES (%d); SELECT pg_sleep(600)" % time.time_ns())
    wait_for("the statement", lambda: master.sql("SELECT pid " + sleepers), poll=0.2)
    yield
    master.sql("SELECT pg_cancel_backend(pid) " + sleepers)


def switch_over(page):
    page.click(".orders button", "Switch over", until="dialog[open]")
    page.click("dialog .primary", until="dialog [role]")
    page.sees("dialog .activities", "has been writing")


def last_author(lab, node):
    def change():
        last = ask(lab.witness.address, "GET", "/v1/services/%s/history" % SERVICE)[2]["history"][-1]
        return last["node"] == node.name and last

    return wait_for("the change in the history", change, poll=0.2).get("ordered_by")


def test_a_waiting_switchover_is_shown_and_followed_under_its_own_author(lab):
    master, standby = lab.wait_well()
    page = page_of(lab, "alice")
    with long_statement(lab, master):
        switch_over(page)
        schedule(lab, "bob", 3600)
        page.sees("#verdict [data-state=scheduled]", "token bob")
        is_shown(lab, "switchover to %s under way, ordered by token alice" % standby.name,
                 master.name + " still serves", "has been writing")
        check("All is well" not in page.sees("#verdict"), "the banner")
        page.check_fits_a_phone()
        page.run("const now = Date.now; Date.now = () => now() + 3600e3")  # an hour later
    page.sees("dialog", "Done", standby.name)
    equal(last_author(lab, standby), "token alice via witness")
    wait_for("the schedule to lapse with its master", lambda: not activities(lab), poll=0.2)


@pytest.mark.long
def test_the_page_follows_a_switchover_that_outlives_its_first_order(lab):
    master, standby = lab.wait_well()
    page = page_of(lab, "alice")
    with long_statement(lab, master):
        switch_over(page)
        wait_for("100 s of waiting", lambda: time.time() - activities(lab)[0]["ordered_ms"] / 1000 > 100, 150, 1)
        page.sees("dialog .activities", "token alice", "has been writing")
    page.sees("dialog", "Done", standby.name)


@pytest.mark.long
def test_a_schedule_keeps_its_author_whatever_others_order(lab):
    master, standby = lab.wait_well()
    page = page_of(lab, "bob")
    page.click(".orders button", "Pause", until="dialog[open]")
    schedule(lab, "alice", 3600)
    page.sees("dialog .obstacle", "scheduled for", "token alice")
    page.sees("dialog .primary:disabled")
    page.click("dialog button", "Cancel", until="dialog:not([open])")
    for _ in range(25):  # more than the live view has
        order(lab, "bob", "lost", SERVICE, "--acknowledge")
    is_shown(lab, "switchover scheduled for", "ordered by token alice", "it is due in")
    order(lab, "bob", "cancel", SERVICE)
    page.sees(".orders", "Pause")

    with long_statement(lab, master):
        with subprocess.Popen(command(lab, "bob", "switchover", SERVICE), stdin=subprocess.DEVNULL):
            page.sees("#verdict [data-state=running]", "token bob", "has been writing")
            schedule(lab, "alice", 10)
            page.sees("#verdict [data-state=scheduled]", "token alice", "it is due, but")
            page.sees("#verdict [data-state=running]", "token bob")
            order(lab, "bob", "cancel", SERVICE)
            page.sees("#verdict [data-state=running]", "token alice", "has been writing")
    equal(last_author(lab, standby), "token alice via witness")


@pytest.mark.long
def test_a_clone_is_shown_with_its_progress(lab):
    def limit_rate(option):
        write(standby.conf, lab.configuration(standby).replace("postgres {\n", "postgres {\n%s\n" % option))
        standby.ctl("reload")

    _, standby = lab.wait_well()
    page = page_of(lab, "bob")
    limit_rate("clone_max_rate = 32KiB")
    with subprocess.Popen(standby.inside(lab.build + "/failoverctl", "-c", standby.conf, "clone", SERVICE, "--yes"),
                          stdin=subprocess.DEVNULL) as clone:
        try:
            is_shown(lab, '"clone %s" on %s under way' % (SERVICE, standby.name),
                     "ordered by local user root", "copied")
            standby.ctl("cancel", SERVICE)
        finally:
            clone.terminate()
    limit_rate("")
    page.sees(".orders", "Pause")


@pytest.mark.long
def test_a_drain_is_shown_although_it_has_no_order(lab):
    master, standby = lab.wait_well()
    page_of(lab, "bob")
    with long_statement(lab, master):
        drain = subprocess.Popen(master.inside(lab.build + "/failoverctl", "-c", master.conf, "drain"),
                                 stdin=subprocess.DEVNULL)
        is_shown(lab, "switchover to drain " + master.name, "ordered by local user root", "has been writing")
    equal(drain.wait(90), 0)
    check(standby.is_primary(), "the standby is the master")


@pytest.mark.long
def test_resume_promises_a_failover_only_if_one_will_follow(lab):
    master, standby = lab.wait_well()
    page = page_of(lab, "alice")
    order(lab, "bob", "pause", SERVICE)
    page.click(".orders button", "Resume", until="dialog[open]")
    page.sees("#problems", "is paused", "ordered by token bob")
    page.sees("dialog", "paused by token bob", master.name + " stays the master", "Failover and repairs start again")
    standby.ctl("maintenance", "begin", "--force", "--yes")
    master.stop()
    page.sees("#verdict", "it has no master")
    page.sees("dialog", "No node can take over now", standby.name, "maintenance")
    page.check_fits_a_phone()
    with top(*command(lab, "bob")) as terminal:
        terminal.sees("it has no master")
        terminal.press("r")
        terminal.sees("No node can take over now")
    standby.ctl("maintenance", "end", "--force")
    page.sees("dialog", standby.name + " takes over")
    page.click("dialog .primary", until="dialog [role]")
    page.sees("#verdict", "served by " + standby.name)
