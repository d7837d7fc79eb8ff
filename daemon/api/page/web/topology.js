// The nodes of a service, grouped by site. The style sheet places them, and arrows.js connects them.

import { h, svg } from "./dom.js";
import { amount, duration, replayNote, unitOf, words } from "./format.js";
import { ifCurrent, mark, worstOf } from "./marks.js";

export const isHeard = node => node.reporting && !node.unreachable;

function stateOf(service, node) {
  if (!node.known) return "no report";
  const state = node.state === "fenced" ? "unverified" : node.state;
  if (!isHeard(node)) return `silent, was ${state}`;
  return state === "master" && node.node !== (service.reported_master ?? service.holder) ? "was master" : state;
}

function databaseOf(service, node) {
  if (isHeard(node) && node.state === "suspended") return "clients wait";
  if (!isHeard(node) || !node.database) return null;
  if (node.findings?.some(finding => finding.code === "port")) return "database on another port";
  if (node.database !== "running") return `database ${node.database}`;
  if (stateOf(service, node) === "was master") return null;
  if (node.commits_wait_for) return "commits wait";
  if (node.writable) return "writable";
  if (!service.database) return node.role;
  return node.node === service.holder ? "not writable" : "read-only";
}

// Where the node's data come from: { from, kind, label, lag }, or null if it replicates nothing.
function linkOf(service, node) {
  if (!service.database || node.node === service.holder || node.state === "suspended") return null;
  const isSourceSilent = node.streaming && service.nodes.some(other => other.node === node.upstream && !isHeard(other));
  if (!isHeard(node) || isSourceSilent) return { from: service.holder, kind: "broken", label: "unknown" };
  const lag = node.lag != null && node.database === "running" &&
    `lag ${amount(node.lag, unitOf(node))}${node.lag_ms ? `, ${duration(node.lag_ms)}` : ""}${replayNote(node)}`;
  if (!node.streaming) return { from: service.holder, kind: "broken", label: "not streaming", lag };
  const kind = node.synchronous ? "synchronous" : "asynchronous";
  return { from: node.upstream, kind, label: kind, lag };
}

function nodeRow(status, service, node, problems) {
  const link = linkOf(service, node);
  const isHolder = node.node === service.holder;
  const level = worstOf(problems.filter(problem => problem.node === node.node));
  const address = status.members.find(member => member.name === node.node)?.address;
  const tags = [...isHeard(node) ? node.conditions : [], node.elastic_ip && `elastic IP ${node.elastic_ip.state}`];
  return h("div", { class: `place ${isHolder ? "holder" : "standby"}`, "data-key": node.node },
    link && h("p", { class: `link ${link.kind}` }, h("strong", {}, link.label), h("span", {}, link.lag)),
    h("div", { class: "node", "data-node": node.node, "data-from": link?.from, "data-kind": link?.kind },
      h("p", {}, mark(ifCurrent(isHeard(node) || level !== "ok" ? level : "unknown")), h("strong", {}, node.node),
        h("span", { class: "state" }, stateOf(service, node))),
      h("p", { class: "quiet" }, [address, databaseOf(service, node)].filter(Boolean).join(" · ")),
      h("p", {}, tags.filter(Boolean).map(tag => h("span", { class: "tag" }, words(tag))))));
}

export function topology(status, service, problems) {
  const nodes = [...service.nodes].sort((a, b) => (b.node === service.holder) - (a.node === service.holder));
  const sites = [...new Set(nodes.map(node => node.site))];
  const hasNames = sites.some(Boolean);
  return h("div", { class: "topology", "data-key": "topology", role: "group", "aria-label": `Nodes of ${service.name}` },
    sites.map(site => h("div", { class: "site", "data-key": site },
      hasNames && h("p", { class: "site-name" }, site ?? "site unknown"),
      nodes.filter(node => node.site === site).map(node => nodeRow(status, service, node, problems)))),
    svg("svg", { class: "arrows", "aria-hidden": "true", "data-drawn-later": true }));
}
