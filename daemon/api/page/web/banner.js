// The daemon's headline, and the warning when the page cannot know.

import { activitiesOf, activityList } from "./activities.js";
import { h } from "./dom.js";
import { feed, mayRead } from "./feed.js";
import { capital, duration, time } from "./format.js";
import { levelOf, mark, worstOf } from "./marks.js";
import { problemsOf } from "./problems.js";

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
  return { level: "warning", title: "No answer from this member", text: capital(feed.error.message) };
}

function gone(status) {
  if ([401, 403].includes(feed.error?.status)) {
    return {
      level: "warning",
      title: `Sign in again: this page has not been updated since ${time(feed.heardAt)}`,
      text: capital(feed.error.message),
    };
  }
  return {
    level: "warning",
    title: `No contact with ${status.node} since ${time(feed.heardAt)}`,
    text: [`Everything below is from ${ago(Date.now() - feed.heardAt)}.`,
      feed.error?.status && ` ${capital(feed.error.message)}.`, otherMembers(status)],
  };
}

function blindness(status, problem) {
  const since = problem.code === "no_quorum" && !status.etcd && status.raft.leaderless_since_ms;
  return [since ? `${status.node} has had no quorum since ${time(since)}.` : `${problem.text}.`,
    " The details below may be outdated.", otherMembers(status)];
}

// Of the chosen service, or of all.
export function verdict(chosen) {
  if (!feed.view) return withoutData();
  const { status, blind } = feed.view;
  if (!feed.isLive) return gone(status);
  if (!status.headline) return { level: "warning", title: "This member runs another version now; reload the page" };
  const { title, text, loss, verdict: summary } = (chosen ?? status).headline;
  const worst = worstOf(problemsOf(status, chosen));
  const activities = activitiesOf(status, chosen);
  const level = levelOf(chosen ?? status);
  return {
    level: level === "ok" && activities.length > 0 ? "notice" : level,
    activities,
    title,
    loss,
    text: blind ? blindness(status, blind) : text,
    summary: [worst !== "ok" && mark(worst), " ", summary],
  };
}

export const banner = ({ level, title, loss, text, summary, activities = [] }) =>
  h("div", { id: "verdict", "data-key": "verdict", class: `verdict ${level}` },
    mark(level),
    h("div", { "aria-live": "polite" }, h("h1", {}, title), h("p", { class: "lost" }, loss), h("p", { "aria-live": "off" }, text)),
    h("p", { class: "summary" }, summary),
    activityList(activities));
