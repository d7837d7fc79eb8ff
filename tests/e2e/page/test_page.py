"""The status page in Chromium, and failoverctl top in tmux. They share one lab, whose leases outlast the faults of
these tests, so that a master changes only where a test says so."""

import os
import re
import subprocess

import pytest

from expect import check, equal, wait_for
from harness.labs import shared_lab
from lab import SERVICE, VIP
from page import browser
from page.pagelab import SITES, PageLab, requests_of_a_page
from page.terminal import top
from pairlab import cut, firewall
from scripts.scriptlab import set_max_loss
from storelab import ask

pytestmark = pytest.mark.needs("nftables")
in_chromium = pytest.mark.needs(*browser.PACKAGES)

MARKUP = "<script>document.title = 'run'</script><img src=x onerror=alert(1)> größer"
LOST_TABLE = "order_items_of_the_web_shop"
CLOCK = r"since .*\d\d:\d\d:\d\d"


@shared_lab
def lab(build):
    with PageLab(build, others=["web1", "web2", "web3"], options="ttl = 30s") as lab:
        yield lab.start_pair()


def orders(lab):
    return lab.status()["services"][0]


def in_history(lab, text):
    wait_for(text + " in the history", lambda: text in lab.witness.ctl("history", SERVICE, "--audit"), poll=0.2)


@in_chromium
def test_a_healthy_cluster_is_seen_at_a_glance(lab):
    master, standby = lab.wait_well()
    page = lab.browser
    page.requests()
    page.open(master)
    page.sees("#verdict", "All is well")
    page.sees("#members", "witness", "leader", "survives the loss of 1 more voter")
    equal(len(page.texts(".services tbody tr")), 4)
    page.element("input[type=search]").send_keys("ord")
    page.sees("#overview h2", "1 of 4")
    page.element(".services a", SERVICE).send_keys("\n")
    page.sees(".back:focus")
    page.sees(".facts", master.name, "Ready, to " + standby.name, "It can lose", "that was acknowledged", VIP)
    page.sees(".site", SITES[standby.name], standby.name, "synchronous", "lag")
    page.sees(".arrows .synchronous")
    page.sees(".lag", standby.name, "peak")
    equal(page.texts(".orders"), [], "commands without credentials")
    equal({url.split("#")[0] for url in page.requests() if not url.startswith(("about:", "data:", "chrome"))},
          {"http://%s:4001%s" % (master.address, path) for path in ["/ui", *requests_of_a_page(SERVICE)]})

    page.check_fits_a_phone()


@in_chromium
def test_the_output_of_a_check_is_text(lab):
    page = lab.open_service(lab.db1)
    lab.check_says(MARKUP)
    page.sees(".checks", MARKUP)
    equal(page.texts("main script, main img"), [])
    equal(page.run("try { document.body.innerHTML = '<b>' } catch (error) { return error.name }"), "TypeError")
    check(any("TrustedHTML" in entry["message"] for entry in page.driver.get_log("browser")), "no policy forbids it")


# Runs a story on a copy of the page's data. The story returns the HTML of what it has drawn, and cannot be interrupted
# by a line of the stream.
STORY = """
const names = ["feed", "banner", "history", "orders", "problems", "service", "dom"];
return Promise.all(names.map(name => import(`./${name}.js`))).then(modules => {
  const m = Object.assign({}, ...modules), before = { ...m.feed };
  const { status, history } = m.feed.view = structuredClone(m.feed.view);
  const service = status.services.find(({ name }) => name === "orders");
  const master = service.nodes.find(n => n.node === service.holder), standby = service.nodes.find(n => n !== master);
  Object.assign(m.feed, { isLive: true, access: { right: "operate" } });
  try { return m.h("div", {}, (() => { %s })()).innerHTML } finally { m.closeOrder(); Object.assign(m.feed, before) }
})"""

STORIES = [
    ("""const at = s => new Date(1e12 + s * 1000).toISOString();
        const steps = [{ name: "lease_expiry", at_ms: 0, took_ms: 10000, ok: true }];
        history.cluster = { history: [], more: true, events: [...Array(20).keys()].map(
          i => ({ kind: "check", node: "db1", at: at(9 + i), text: "" })) };
        history.services.orders = { history: [{ node: "db2", cause: "expired", at: at(0), outage_ms: 10241, steps }] };
        return m.historyCard(history, [service])""", ["Failover to db2", "outage 10 s"]),
    ("""const problem = { code: "cannot_fail_over", severity: "critical", text: "x", advice: "y" };
        return m.problemsCard([...[...Array(64).keys()].map(i => ({ ...problem, service: `s${i}` })),
                               { ...problem, code: "member_unreachable", severity: "warning" }])""",
     [">s0<", "63 more like this", "member_unreachable"]),
    ("""const problem = { node: "db1", severity: "warning", advice: "y" };
        const card = m.problemsCard([{ ...problem, code: "member_silent", text: "db1 is gone" }, { ...problem,
          code: "cannot_fail_over", severity: "critical", service: "s", text: "no standby", caused_by: "db1" }]);
        return [card, `${card.querySelectorAll("[data-code]").length} in all`]""",
     ["Critical: </strong>db1 is gone", "no standby", "1 in all"]),
    ('status.headline.severity = "critical"; return m.banner(m.verdict(status))', ["verdict critical"]),
    ("""Object.assign(standby, { lag: 0, proofs: { replay: { state: "failed" } } });
        return m.serviceCard(status, service)""", ["but replay stalled"]),
    ('master.state = "suspended"; return m.serviceCard(status, service)', ["suspended: clients wait"]),
    ("""m.orderButtons(service).firstChild.onclick(); service.holder = standby.node;
        return m.orderDialog()""", ["the master has changed", 'class="primary" disabled']),
    ('m.feed.isLive = false; status.tls.clients = "required"; return m.banner(m.verdict())', ['href="https://']),
    ("""Object.assign(m.feed, { isLive: false, error: { status: 401, message: "expired" } });
        return m.banner(m.verdict())""", ["Sign in again", "Expired"]),
]


# Draws the page with names of the greatest length, as the table of all services and as one of them.
LONG_NAMES = """
return import("./feed.js").then(({ feed }) => {
  const { view } = feed, long = name => name.padEnd(63, "x");
  const drawn = hash => {
    history.replaceState(null, "", hash);
    dispatchEvent(new Event("hashchange"));
    return faults();
  };
  feed.view = JSON.parse(JSON.stringify(view).replace(/\\b(db[12]|orders|pooler|paris|frankfurt)\\b/g, long));
  try { return [...drawn("#"), ...drawn(`#${long("orders")}`)] } finally { feed.view = view }
})"""


@pytest.mark.long
@in_chromium
def test_long_names_fit_a_phone(lab):
    lab.wait_well()
    page = lab.open_service(lab.db1)
    page.sees(".checks", "pooler")
    page.check_fits_a_phone(LONG_NAMES)


@in_chromium
def test_rare_states_read_well(lab):
    lab.wait_well()
    page = lab.open_service(lab.witness)
    page.sees("#verdict", "All is well")
    for story, parts in STORIES:
        html = page.run(STORY % story)
        check(all(part in html for part in parts), (parts, html))


@in_chromium
def test_a_switchover_by_click_needs_rights_and_is_audited(lab):
    master, standby = lab.wait_well()
    page = lab.open_service(lab.witness)
    page.sign_in("fod.nobody.wrong")
    page.sees("dialog .error")
    page.click("dialog button", "Cancel", until="dialog:not([open])")
    page.sign_in(lab.token("viewer", "read"))
    page.sees("#account", "token viewer", "read-only")
    equal(page.texts(".orders"), [], "commands for the role read")
    equal(page.run("""return import('./api.js').then(api => api.ask('services/orders/pause', {method: 'POST'}))
                          .catch(error => error.status)"""), 403)
    lab.witness.ctl("token", "grant", "viewer", "operate")
    page.sees(".orders", "Pause")
    page.element("#account button", "Sign out").send_keys("\n")
    page.sign_in(lab.token("alice", "operate"))

    def command(label, *confirmation):
        page.click(".orders button", label, until="dialog[open]")
        page.sees("dialog", *confirmation)
        page.click("dialog .primary", until="dialog [role]")
        page.sees("dialog", "Done")
        page.sees("dialog button:focus", "Close")
        page.click("dialog button", "Close", until="dialog:not([open])")

    command("Pause", "no node takes over")
    page.sees("#problems", "Warning", "paused", "esume")
    page.sees("#verdict.ok", "1 warning")
    check("paused" not in lab.witness.ctl("status", "web1"), "the problem of another service")
    command("Resume", "start again")
    standby.ctl("maintenance", "begin", "--force")
    page.click(".orders button", "Switch over", until="dialog[open]")
    page.sees("dialog .obstacle", standby.name + " cannot take over", "maintenance")
    page.click("dialog button", "Cancel", until="dialog:not([open])")
    standby.ctl("maintenance", "end")
    lab.wait_well()
    command("Switch over", "From " + master.name, "Switch over to " + standby.name, "Expected loss: none")
    page.sees(".facts .master", standby.name)
    page.click("#history summary", "Switchover to " + standby.name, until="#history [open]")
    page.sees(".steps", "Demote " + master.name, "Promote " + standby.name)
    in_history(lab, "token alice from 10.77.0.60: POST /v1/services/orders/switchover to=%s: accepted" % standby.name)

    standby.sql("CREATE UNLOGGED TABLE carts AS SELECT 1")
    lab.wait_well()
    page.click(".orders button", "Switch over", until="dialog[open]")
    page.sees("dialog", "Accept this loss", "postgres.public.carts")
    page.sees("dialog .primary:disabled", "Switch over to " + master.name)
    page.click("dialog label", "Accept this loss", until="dialog .primary:enabled")
    page.click("dialog .primary", until="dialog [role]")
    page.sees("dialog", "Done")
    master.sql("DROP TABLE carts")


@in_chromium
def test_another_site_cannot_send_a_command(lab):
    """To the browser, another member is another site. Its /version has no policy that would stop the request."""
    token, url = lab.token("bob", "operate"), "http://%s:4001/v1/services/orders/pause" % lab.witness.address
    page = lab.browser
    page.open(lab.db1, "/version")
    send = "return fetch(arguments[0], {method: 'POST', ...arguments[1]}).then(r => r.type, error => error.name)"
    headers = {"Authorization": "Bearer " + token, "X-Failoverd-Page": "1"}
    equal(page.run(send, url, {"headers": headers}), "TypeError")
    check(any("CORS" in entry["message"] for entry in page.driver.get_log("browser")), "the browser has not refused")
    equal(page.run(send, url, {"headers": headers, "mode": "no-cors", "credentials": "include"}), "opaque")
    in_history(lab, "web pages of other sites may not send commands")

    def status_for_root(*headers):
        return subprocess.check_output(lab.witness.inside(
            "curl", "-so", "/dev/null", "-w", "%{http_code}", "-XPOST", *("-H" + h for h in headers), url), text=True)

    equal(status_for_root("X-Failoverd-Page: 1"), "403", "a page in the browser of root")
    equal(status_for_root("Origin: http://other", "Authorization: Bearer " + token), "403", "stored credentials")
    equal(orders(lab)["paused"], False)


@pytest.mark.long
@in_chromium
@pytest.mark.asynchronous
def test_a_failover_opens_into_its_steps_and_losses(lab):
    master, standby = lab.wait_well()
    page = lab.open_service(lab.witness)
    page.sees(".facts .master", master.name)
    master.sql("CREATE TABLE IF NOT EXISTS %s (n int)" % LOST_TABLE)
    wait_for("the table on the standby", lambda: standby.sql("SELECT to_regclass('%s')" % LOST_TABLE), poll=0.1)
    firewall(standby, "input tcp sport 5432 drop")
    master.sql("INSERT INTO %s VALUES (1)" % LOST_TABLE)
    master.die()
    page.sees(".facts .master", standby.name)
    firewall(standby)
    master.boot()
    page.click("#history summary", "Failover to " + standby.name, until="#history [open]")
    steps = page.sees(".steps", "Acquire lease", "Promote " + standby.name, "Address add")
    check(re.search(r"Promote \w+\s+[\d.]+ m?s", steps), steps)
    page.sees("#history [open] .opened .lost", master.name, "1 transaction lost", LOST_TABLE)
    page.click("#history summary", "Lost transactions", until="#history .loss [open]")
    page.sees("#history .loss .fields dt", "postgres.public." + LOST_TABLE)

    lab.wait_well()
    headline = "orders is served by %s. 1 transaction was LOST" % standby.name
    page.sees("#verdict.warning", "served by " + standby.name, "1 transaction was LOST", "without a commit", "No other")
    said = lab.witness.ctl("status", SERVICE)
    check(said.startswith(headline) and "All is well" not in said and "web1" not in said, said)
    said = lab.witness.ctl("check", "service", SERVICE, check=False)
    check(said.startswith("FAILOVERD WARNING: orders: 1 transaction was LOST"), said)
    equal(page.texts(".orders"), [])
    page.sign_in(lab.token("dora", "operate"))
    page.click(".foot summary", "Evidence", until=".evidence")
    page.click(".foot summary", "All fields", until=".foot .fields")
    page.sees(".orders", "Acknowledge loss", "Pause")
    page.check_fits_a_phone()
    page.click(".orders button", "Acknowledge loss", until="dialog[open]")
    page.sees("dialog", "1 transaction was LOST", "restores nothing")
    page.click("dialog .primary", until="dialog [role]")
    page.sees("dialog", "Done")
    page.click("dialog button", "Close", until="dialog:not([open])")
    check("Acknowledge" not in page.sees(".orders", "Pause"), "the button is still there")
    page.sees("#history .loss", "Acknowledged by token dora via witness")
    page.sees("#history .event", "token dora via witness has taken note")
    check("token dora via witness" in lab.witness.ctl("lost", SERVICE), "who has acknowledged it")
    check("LOST" not in lab.witness.ctl("status"), "the loss is still in the headline")
    wait_for("the others to know", lambda: "LOST" not in master.ctl("status", check=False), poll=0.2)
    page.sees("#verdict", "All is well")


@pytest.mark.long
@in_chromium
def test_a_blip_comes_and_goes(lab):
    master, _ = lab.wait_well()
    epoch = orders(lab)["epoch"]
    page = lab.open_service(lab.witness)
    page.sees("#verdict", "All is well")
    master.isolate()
    page.sees("#problems [data-code^=member_]", master.name)
    page.sees("#verdict.warning")
    page.sees(".holder .node", "silent, was master")
    master.heal()
    page.sees("#verdict", "All is well")
    page.sees(".facts .master", master.name, "epoch %d" % epoch)


@in_chromium
def test_old_data_never_look_current(lab):
    lab.wait_well()
    page = lab.open_service(lab.witness)

    def admits(words):
        verdict = page.sees("#verdict", words)
        check(re.search(CLOCK, verdict) and "db1" in verdict, verdict)
        equal(page.texts(".service .mark.ok"), [], "signs that all is well")
        page.sees(".facts", "Last known master", "Unknown")
        page.check_fits_a_phone()

    page.sees("#verdict", "All is well")
    cut(lab.witness, lab.db1, lab.db2)
    admits("witness has had no quorum")
    firewall(lab.witness)
    page.sees("#verdict", "All is well")

    lab.witness.isolate()  # the connection stays open, and nothing arrives
    admits("No contact with witness")
    lab.witness.heal()
    page.sees("#verdict", "All is well")


@in_chromium
def test_the_page_needs_the_role_read(lab):
    token = lab.token("carol", "read")
    lab.witness.ctl("auth", "enable")
    wait_for("a refusal", lambda: ask(lab.witness.address, "GET", "/v1/status")[0] == 401, poll=0.1)
    equal(ask(lab.witness.address, "GET", "/v1/live")[0], 401)
    page = lab.open_service(lab.witness)
    page.sees("#verdict", "Sign in to see")
    page.sign_in(token)
    page.sees(".facts", VIP)
    lab.witness.ctl("token", "remove", "carol")
    page.sees("#verdict", "Sign in to see")
    equal(page.texts(".card"), [])
    lab.witness.ctl("auth", "disable")
    wait_for("all to let us in", lambda: all("raft" in lab.status(node) for node in lab.nodes.values()), poll=0.1)


@pytest.mark.long
@in_chromium
@pytest.mark.needs("tmux")
@pytest.mark.asynchronous
def test_a_skipped_probe_is_no_fault(lab):
    master, _ = lab.wait_well()
    set_max_loss(lab, "0")  # which rules out test commits
    page = lab.open_service(master)
    page.sees("#verdict", "No fault is known")
    page.sees("#problems", "not proved", "evidence_unproved")
    with top(os.path.join(lab.build, "failoverctl"), "--endpoint", master.address) as terminal:
        terminal.sees("No fault is known", "evidence_unproved", without="All is well")
    set_max_loss(lab, lab.max_loss)
    page.sees("#verdict", "All is well")


@pytest.mark.long
@pytest.mark.needs("tmux")
def test_top_shows_a_switchover_that_it_has_ordered(lab):
    master, standby = lab.wait_well()
    with top(*lab.witness.inside(lab.build + "/failoverctl", "-c", lab.witness.conf)) as terminal:
        terminal.sees("All is well", SERVICE, "web3")
        terminal.press("/", "ord", "Enter")
        terminal.sees("Filter: ord", SERVICE, without="web3")
        terminal.press("Enter")
        terminal.sees("All is well", "master " + master.name, "would work, to " + standby.name, "lose no acknowledged",
                      SITES[standby.name], "<==sync== " + master.name, "Lag, 1 h", "3 of 3 up", "History")
        terminal.press("s")
        terminal.sees("from %s to %s?" % (master.name, standby.name), "Expected loss: none")
        terminal.press("y")
        terminal.sees("done: %s is the master" % standby.name, "Press Enter")
        terminal.press("Enter")
        terminal.sees("master " + standby.name)
        terminal.press("h")
        terminal.sees("History of", standby.name + " is master after", "promote", "demote")
        terminal.press("q")
        terminal.sees("exit status 0")


@pytest.mark.needs("tmux")
def test_top_moves_to_another_member(lab):
    """It is given one member, and learns of the others."""
    lab.wait_well()
    with top(os.path.join(lab.build, "failoverctl"), "--endpoint", lab.witness.address) as terminal:
        terminal.sees("All is well")
        lab.witness.die()
        terminal.press("m")
        terminal.sees("as db", "moved from", "2 of 3 up", "cannot fail over")
        for node in lab.databases():
            node.isolate()
        check(re.search(CLOCK, terminal.sees("NO ANSWER")), "since when")


@in_chromium
@pytest.mark.long
@pytest.mark.own_lab
@pytest.mark.needs("tmux")
def test_a_suspended_master_reads_well(lab):
    master, standby = lab.wait_well()
    page = lab.open_service(master)
    with top(os.path.join(lab.build, "failoverctl"), "--endpoint", master.address, arguments=[SERVICE]) as terminal:
        terminal.sees("All is well")
        terminal.tmux("resize-window", "-y", "60")  # the problems come first, and there will be many
        cut(master, standby, lab.witness)
        cut(standby, lab.witness)
        page.sees(".facts .master", "suspended: clients wait")
        print(page.sees("main", master.name + " is suspended", "no quorum"))
        print(terminal.sees("NO QUORUM", "master %s is suspended" % master.name, "clients wait"))
