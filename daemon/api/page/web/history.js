// The history as a timeline, newest first. A change of master opens into its steps and its losses.

import { ask, servicePath } from "./api.js";
import { h, redraw, svg } from "./dom.js";
import { duration, time, words } from "./format.js";
import { card, disclosure, fields } from "./widgets.js";

const PAGE = 10;
const FAILOVERS = ["check", "unhealthy", "address", "released", "expired", "unknown"];
const CAUSES = { handover: "Switchover to", first: "Started on", restart: "Restart on", undone: "Switchover undone on" };
const RETURNS = { start: "Started again on", comeback: "Comeback on" };
const KINDS = { order: "Command", lost: "Lost transactions", "refused-tls": "Refused TLS" };
const LOSSES = { lost: "data lost", unknown: "loss not known" };
const AUDIT = ["order", "gossip", "refused", "refused-tls"];

let limit = PAGE;
let showsAudit = false;
const older = new Map(); // by service, "" for the cluster: the whole history, once the user has asked for it

const keyOf = entry => `${entry.service ?? ""} ${entry.at} ${entry.kind} ${entry.node} ${entry.text}`;
const byTime = (a, b) => Date.parse(a.at) - Date.parse(b.at);

const isAudit = event => event.folded || (AUDIT.includes(event.kind) && !event.label);

function entriesOf(service, recent) {
  const all = list => {
    const entries = [...older.get(service)?.[list] ?? [], ...recent[list] ?? []]
      .map(entry => ({ service, ...entry }))
      .filter(entry => (entry.service ?? "") === service);
    return [...new Map(entries.map(entry => [keyOf(entry), entry])).values()].sort(byTime);
  };
  const events = all("events").filter(event => showsAudit || !isAudit(event));
  const reportsOn = change => events.filter(event => event.kind === "lost" && event.change === change.epoch);
  const changes = all("history").map(change => ({ ...change, reports: change.loss?.basis === "same_node" ? [] : reportsOn(change) }));
  return [...changes, ...events];
}

const expiryOf = change => change.steps?.find(step => step.name === "lease_expiry");

function steps(change) {
  // An old master that is cut off tries to release its lease until the network is back.
  const list = change.steps.filter(step => !expiryOf(change) || step.name !== "release_lease");
  const begin = Math.min(...list.map(step => step.at_ms));
  const length = Math.max(1, ...list.map(step => step.at_ms + step.took_ms - begin));
  const percent = ms => 100 * ms / length;
  return h("ol", { class: "steps" }, list.map(step => h("li", { class: step.ok ? null : "failed" },
    h("span", {}, words(step.name), !step.ok && " (failed)", h("span", { class: "quiet" }, ` ${step.node}`)),
    svg("svg", { "aria-hidden": "true" }, svg("rect", {
      x: `${Math.min(percent(step.at_ms - begin), 98)}%`, width: `${Math.max(percent(step.took_ms), 2)}%`, height: "100%", rx: 2,
    })),
    h("span", {}, duration(step.took_ms)))));
}

const acknowledger = entry => entry.acknowledged_by && h("span", { class: "acknowledger" }, `Acknowledged by ${entry.acknowledged_by}.`);

function changeDetails(change) {
  return h("div", { class: "opened" },
    change.steps ? steps(change) : h("p", { class: "quiet" }, "No steps were recorded."),
    change.reports.map(report =>
      h("p", { class: report.label ? "quiet" : "lost" }, `${report.node}: ${report.summary ?? report.text}`, acknowledger(report))));
}

function item(entry, namesService) {
  const isChange = !entry.kind;
  const isRaw = showsAudit && entry.kind === "order";
  const kind = (!isRaw && entry.label) || entry.kind;
  // The node of an operator's deed is only the member that was asked.
  const isDeed = (entry.kind === "order" && kind !== "order") || kind === "acknowledged";
  const isFailover = FAILOVERS.includes(entry.cause) && !RETURNS[entry.label];
  const title = isChange ? `${isFailover ? "Failover to" : RETURNS[entry.label] ?? CAUSES[entry.cause] ?? "New master:"} ${entry.node}`
    : `${KINDS[kind] ?? words(kind)}${isDeed ? "" : ` on ${entry.node}`}`;
  const summary = [
    h("span", { class: "headline" },
      h("strong", {}, namesService && entry.service && `${entry.service} · `, title),
      isChange && entry.cause !== "first" &&
        h("span", { class: "tag" }, `outage ${"outage_ms" in entry ? "" : "over "}${duration(entry.outage_ms ?? entry.took_ms)}`),
      !isChange && entry.took_ms > 0 && h("span", { class: "tag" }, duration(entry.took_ms)),
      LOSSES[entry.loss?.answer] && h("span", { class: "tag lost" }, LOSSES[entry.loss.answer]),
      h("time", { class: "quiet", datetime: entry.at }, time(entry.at))),
    h("span", { class: "quiet" }, (!isRaw && entry.summary) || entry.text, entry.loss && `. ${entry.loss.text}`, acknowledger(entry)),
  ];
  const content = () => (isChange ? changeDetails(entry) : h("div", { class: "opened" }, fields(entry.details)));
  const style = isFailover ? "change failover" : isChange ? "change" : kind === "lost" ? "event loss" : "event";
  return h("li", { "data-key": keyOf(entry), class: style },
    isChange || entry.details ? disclosure(keyOf(entry), summary, content) : h("div", {}, summary));
}

// The stream has only the newest entries of each history. Before the oldest of them, the timeline would have gaps.
function completeSince([, recent]) {
  return Math.min(...[...recent.history, ...recent.events ?? []].map(entry => Date.parse(entry.at)));
}

// A whole history that no longer overlaps the stream has to be fetched again.
function isCut([name, recent]) {
  const { history = [], events = [] } = older.get(name) ?? {};
  const own = [...history, ...events.filter(event => (event.service ?? "") === name)];
  return recent.more && !own.some(entry => Date.parse(entry.at) >= completeSince([name, recent]));
}

// Commands and refusals must not push this out of sight.
function lastChange(sources) {
  const known = source => entriesOf(...source)
    .filter(entry => !entry.kind && (!isCut(source) || Date.parse(entry.at) >= completeSince(source)));
  return sources.flatMap(known).sort(byTime).at(-1);
}

function showAudit(event) {
  showsAudit = event.target.checked;
  redraw();
}

export function historyCard(history, services) {
  const sources = [["", history.cluster], ...services.map(({ name }) => [name, history.services[name]])];
  const cut = sources.filter(isCut).sort((a, b) => completeSince(b) - completeSince(a))[0];
  const since = cut ? completeSince(cut) : 0;
  const entries = sources.flatMap(source => entriesOf(...source))
    .filter(entry => Date.parse(entry.at) >= since).sort(byTime).reverse();
  const showOlder = async () => {
    limit += PAGE;
    if (cut && entries.length < limit) {
      const whole = await ask(cut[0] ? servicePath(cut[0], "history") : "history").catch(() => null);
      if (whole) older.set(cut[0], whole);
    }
    redraw();
  };
  const shown = entries.slice(0, limit);
  const last = lastChange(sources);
  const timeline = (key, list) =>
    h("ol", { class: "timeline", "data-key": key }, list.map(entry => item(entry, services.length > 1)));
  return card("history", "History",
    last && !shown.some(entry => keyOf(entry) === keyOf(last)) &&
      [h("h3", {}, "Earlier change of master"), timeline("last", [last]), h("h3", {}, "Latest events")],
    entries.length === 0 && !cut && h("p", { class: "quiet" }, "Nothing is on record."),
    timeline("latest", shown),
    (entries.length > limit || Boolean(cut)) && h("button", { onclick: showOlder }, "Show older"),
    h("label", { class: "quiet", "data-key": "audit" },
      h("input", { type: "checkbox", checked: showsAudit, onchange: showAudit }), " Show all requests and details"));
}
