// Members, quorum and certificates.

import { h } from "./dom.js";
import { feed } from "./feed.js";
import { count, date, duration } from "./format.js";
import { mark, worstOf } from "./marks.js";
import { card } from "./widgets.js";

function quorum({ etcd, raft: { leader, quorum_margin: margin } }) {
  if (etcd) return leader ? `The store is etcd at ${etcd.endpoint}.` : "This member cannot use etcd.";
  if (!leader) return "There is no quorum.";
  return margin > 0 ? `The quorum survives the loss of ${count(margin, "more voter")}.`
    : "The quorum would not survive the loss of another voter.";
}

function certificate(tls, name) {
  const { connection, expires } = tls.members.find(member => member.name === name) ?? {};
  if (expires) return `Certificate valid until ${date(expires * 1000)}`;
  return tls.peers !== "off" && (connection === "none" ? "Certificate unknown" : "No certificate");
}

function link({ between, state, round_trip_ms: trip }) {
  const text = { down: "down", drops_large_packets: "drops large packets" }[state];
  return `${between.join(" to ")} ${text ?? (trip === null ? "unknown" : duration(trip))}`;
}

function item(status, member) {
  const problems = status.problems.filter(problem => !problem.service && problem.node === member.name);
  const state = !member.connected ? "unreachable" : member.up === false ? "not responding" : "up";
  return h("li", { "data-key": member.name },
    mark(feed.isLive ? worstOf(problems) : "unknown"),
    h("div", {},
      h("p", {}, h("strong", {}, member.name), h("span", { class: "quiet" }, ` ${state} `),
        status.raft.leader === member.name && h("span", { class: "tag" }, "Raft leader"),
        member.role !== "member" && h("span", { class: "tag" }, member.role)),
      h("p", { class: "quiet" }, member.address),
      h("p", { class: "quiet" }, certificate(status.tls, member.name))));
}

export const membersCard = status => card("members", "Members",
  h("ul", { class: "members" }, status.members.map(member => item(status, member))),
  status.links.length > 0 && h("p", { class: "quiet foot" }, `Round trips: ${status.links.map(link).join(", ")}.`),
  h("p", { class: "quiet foot" }, quorum(status), " ", status.tls.peers === "off" ? "TLS is off between members."
    : `TLS is ${status.tls.peers} for members and ${status.tls.clients} for clients.`));
