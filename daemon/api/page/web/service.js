// One service: its master, what a failover would do, its picture, its lag and its checks.

import { h } from "./dom.js";
import { isCurrent } from "./feed.js";
import { amount, capital, duration, words } from "./format.js";
import { lagChart } from "./lag.js";
import { ifCurrent, levelOf, mark } from "./marks.js";
import { orderButtons } from "./orders.js";
import { isHeard, topology } from "./topology.js";
import { disclosure, fields, table } from "./widgets.js";

export const addressesOf = service => [...service.vips, ...service.elastic_ips ?? []];

export function readinessOf({ can_failover: readiness, holder, nodes }) {
  if (!isCurrent()) return { title: "Unknown" };
  if (readiness.possible && nodes.some(node => node.node === holder && !isHeard(node))) {
    return { title: `Due, to ${readiness.successor}`, text: "when the lease has expired" };
  }
  if (readiness.possible) return { title: `Ready, to ${readiness.successor}`, text: "if the master died now" };
  return { title: readiness.possible === false ? "Not possible" : "Unknown", text: readiness.reason };
}

export function lossOf({ possible_loss: loss }) {
  if (!isCurrent() || !loss) return { title: "Unknown" };
  // The position of an unfit standby does not prove that it has the data.
  if (!loss.eligible && (loss.amount === 0 || loss.promised)) {
    return { title: "Unknown", text: `${loss.node} cannot take over now` };
  }
  if (loss.promised) return { title: "Nothing", text: "that was acknowledged" };
  return {
    title: "The latest commits",
    text: `${loss.node} was ${amount(loss.amount, loss.unit)}${loss.ms ? ` (${duration(loss.ms)})` : ""} behind at its last report`,
  };
}

function masterOf({ holder, epoch, nodes }) {
  if (nodes.some(node => node.node === holder && node.state === "suspended")) {
    return { title: holder, text: "suspended: clients wait" };
  }
  if (nodes.some(node => node.node === holder && node.state === "releasing")) {
    return { title: holder, text: "has shut down" };
  }
  if (nodes.some(node => node.node === holder && !isHeard(node))) return { title: holder, text: "does not answer" };
  return { title: holder ?? "None", text: holder && `epoch ${epoch}` };
}

const fact = (name, label, { title, text }) => h("div", { class: name },
  h("dt", {}, label), h("dd", {}, h("strong", {}, title), h("span", { class: "quiet" }, text)));

function facts(service) {
  const [address, ...others] = addressesOf(service);
  return h("dl", { class: "facts" },
    fact("master", isCurrent() ? "Master" : "Last known master", masterOf(service)),
    fact("failover", "Next failover", readinessOf(service)),
    service.database && fact("loss", "It can lose", lossOf(service)),
    address && fact("addresses", others.length > 0 ? "Addresses" : "Address", { title: address, text: others.join(", ") }));
}

const CHECK_LEVELS = { green: "ok", red: "critical" };

// The member has the details of its own checks, and a summary from each other node.
function checks(service, here) {
  const row = (node, name, { state, result, text }) => ({
    key: `${node} ${name}`,
    cells: [[mark(ifCurrent(CHECK_LEVELS[state] ?? "unknown")), name], node, result ? `${state} (${result})` : state, text],
  });
  const rows = service.nodes.flatMap(({ node, checks: summary, reporting }) => {
    if (node === here) return (service.checks_here ?? []).map(check => row(node, check.name, check));
    return summary ? [row(node, "All checks", reporting ? { ...summary, text: summary.problem } : { state: "unknown" })] : [];
  });
  return rows.length > 0 && h("div", { "data-key": "checks" },
    h("h3", {}, "Checks"), table("checks", ["Check", "Node", "State", "Output"], rows));
}

function evidence(pieces) {
  return table("evidence", ["Evidence", "Node", "State", "Age", "Result"], pieces.map(piece => ({
    cells: [words(piece.kind), piece.node, piece.state, piece.age_ms != null && duration(piece.age_ms), piece.text],
  })));
}

export function serviceCard(status, service) {
  const { name } = service;
  const problems = status.problems.filter(problem => problem.service === name);
  const pieces = status.evidence.filter(piece => piece.service === name);
  const tags = [service.paused && "paused", service.mode !== "automatic" && service.mode,
    service.observed && "observed", service.replication && `${service.replication.mode} replication`];
  return h("section", { class: "card service judged", "data-key": `service ${name}` },
    h("header", {},
      h("h2", {}, mark(ifCurrent(levelOf(service))), name,
        tags.filter(Boolean).map(tag => h("span", { class: "tag" }, capital(tag)))),
      orderButtons(service)),
    status.services.length > 1 && isCurrent() && h("p", { class: "story" },
      service.headline?.title, " ", h("span", { class: "lost" }, service.headline?.loss), " ", service.headline?.text),
    facts(service),
    topology(status, service, problems),
    service.database && lagChart(service),
    checks(service, status.node),
    h("div", { class: "foot", "data-key": "more" },
      pieces.length > 0 && disclosure(`evidence ${name}`, "Evidence", () => evidence(pieces)),
      disclosure(`fields ${name}`, "All fields of the status", () => fields(service))));
}
