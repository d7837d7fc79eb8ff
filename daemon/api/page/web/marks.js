// The signs for states. Each has its own shape and a name, so that none depends on its color.

import { svg } from "./dom.js";
import { isCurrent } from "./feed.js";

const CIRCLE = "M10 1a9 9 0 1 0 0 18 9 9 0 0 0 0-18z";
const SHAPES = {
  ok: [CIRCLE, "m6 10.3 2.7 2.7L14 7.4"],
  notice: ["M4 2h12a2 2 0 0 1 2 2v12a2 2 0 0 1-2 2H4a2 2 0 0 1-2-2V4a2 2 0 0 1 2-2z", "M10 9.5V14M10 6v.1"],
  warning: ["M8.7 1.8a1.5 1.5 0 0 1 2.6 0l8.3 14.5a1.5 1.5 0 0 1-1.3 2.2H1.7a1.5 1.5 0 0 1-1.3-2.2z", "M10 7v4.5M10 15v.1"],
  critical: ["M6.3 1h7.4L19 6.3v7.4L13.7 19H6.3L1 13.7V6.3z", "m7 7 6 6m0-6-6 6"],
  unknown: [CIRCLE, "M7.6 7.6a2.4 2.4 0 1 1 3.6 2.1c-.8.5-1.2.9-1.2 1.7M10 14.5v.1"],
};

export function mark(level) {
  const [outline, sign] = SHAPES[level];
  return svg("svg", { class: `mark ${level}`, viewBox: "0 0 20 20", role: "img", "aria-label": level },
    svg("path", { d: outline }), svg("path", { class: "sign", d: sign }));
}

export const SEVERITIES = ["critical", "warning", "notice"];

// A severity of a later version counts as a warning.
export const severityOf = problem => (SEVERITIES.includes(problem.severity) ? problem.severity : "warning");
export const bySeverity = (a, b) => SEVERITIES.indexOf(severityOf(a)) - SEVERITIES.indexOf(severityOf(b));
export const worstOf = problems => SEVERITIES.find(level => problems.some(p => severityOf(p) === level)) ?? "ok";

// What the member has said about a service counts only while it is current.
export const ifCurrent = level => (isCurrent() ? level : "unknown");

// Of a service, or of all: "ok" only if clients are served, nothing is lost and no problem is critical.
export const levelOf = ({ headline }) => headline?.severity ?? headline?.level ?? "warning";
