// The answer to "is everything well?", and the warning when the page cannot know.

import { h } from "./dom.js";
import { feed, mayRead } from "./feed.js";
import { capital, count, duration, time } from "./format.js";
import { mark, SEVERITIES, severityOf, worstOf } from "./marks.js";

const ago = ms => `${duration(Math.max(1000, Math.round(ms / 1000) * 1000)).replace(".0", "")} ago`;

function otherMembers({ members, node, tls }) {
  // A proxy may have served this page with another scheme than the members use.
  const scheme = { required: "https:", off: "http:" }[tls.clients] ?? location.protocol;
  const link = ({ name, address, api_port: port }) => {
    const host = address.includes(":") ? `[${address}]` : address;
    return [" ", h("a", { href: `${scheme}//${host}:${port}/ui/${location.hash}` }, name)];
  };
  const others = members.filter(member => member.name !== node);
  return others.length > 0 && [" Try another member:", others.map(link)];
}

function withoutData() {
  if (feed.access && !mayRead()) {
    return { level: "unknown", title: "Sign in to see this cluster", text: "You need the role read." };
  }
  if (!feed.error) return { level: "unknown", title: "Connecting" };
  return { level: "critical", title: "No answer from this member", text: capital(feed.error.message) };
}

function gone(status) {
  if ([401, 403].includes(feed.error?.status)) {
    return {
      level: "critical",
      title: `Sign in again: this page has not been updated since ${time(feed.heardAt)}`,
      text: capital(feed.error.message),
    };
  }
  return {
    level: "critical",
    title: `No contact with ${status.node} since ${time(feed.heardAt)}`,
    text: [`Everything below is from ${ago(Date.now() - feed.heardAt)}.`,
      feed.error?.status && ` ${capital(feed.error.message)}.`, otherMembers(status)],
  };
}

function blind(status, problem) {
  const since = problem.code === "no_quorum" && !status.etcd && status.raft.leaderless_since_ms;
  return {
    level: "critical",
    title: since ? `${status.node} has had no quorum since ${time(since)}` : capital(problem.text),
    text: [since ? `The services are shown as they were known ${ago(status.time_ms - since)}.`
      : "The services may have changed.", otherMembers(status)],
  };
}

function judged({ problems, services, members }) {
  const level = worstOf(problems);
  const scope = `${count(services.length, "service")} on ${count(members.length, "member")}`;
  if (level === "ok") return { level, title: "All is well", text: scope };
  if (problems.every(p => p.code === "evidence_unproved")) return { level, title: "No fault is known", text: scope };
  const counts = SEVERITIES
    .map(severity => [problems.filter(p => severityOf(p) === severity).length, severity])
    .filter(([n]) => n > 0)
    .map(([n, severity]) => count(n, severity === "critical" ? "critical problem" : severity));
  return { level, title: counts.join(", "), text: scope };
}

export function verdict() {
  if (!feed.view) return withoutData();
  if (!feed.isLive) return gone(feed.view.status);
  return feed.view.blind ? blind(feed.view.status, feed.view.blind) : judged(feed.view.status);
}

export const banner = ({ level, title, text }) =>
  h("div", { id: "verdict", "data-key": "verdict", class: `verdict ${level}` },
    mark(level), h("div", {}, h("h1", { "aria-live": "polite" }, title), h("p", {}, text)));
