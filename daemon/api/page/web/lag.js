// The lag of each standby over the last hour.

import { ask, servicePath } from "./api.js";
import { h, redraw, svg } from "./dom.js";
import { feed } from "./feed.js";
import { amount, unitOf } from "./format.js";

const INTERVAL_MS = 10000;
const SPANS_MINUTES = [5, 15, 30, 60]; // a member that has just started knows less than an hour
const HEIGHT = 40;

const series = new Map(); // by service: { askedAt, answer }

function seriesOf(name) {
  if (!series.has(name)) series.set(name, { askedAt: -Infinity });
  const entry = series.get(name);
  if (feed.isLive && performance.now() - entry.askedAt > INTERVAL_MS) {
    entry.askedAt = performance.now();
    ask(servicePath(name, "lag")).catch(() => null).then(answer => {
      entry.answer = answer;
      redraw();
    });
  }
  return entry.answer;
}

// One level for each value, and a gap where the lag was not known.
function chart(values, width, peak) {
  const x = i => width - values.length + i;
  const y = value => (HEIGHT - 1 - (HEIGHT - 3) * value / (peak || 1)).toFixed(1);
  const known = draw => values.map((value, i) => (value === null ? "" : draw(value, i))).join("");
  return svg("svg", { viewBox: `0 0 ${width} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
    svg("path", { class: "area", d: known((value, i) => `M${x(i)} ${HEIGHT}V${y(value)}h1V${HEIGHT}z`) }),
    svg("path", { class: "line", d: known((value, i) => `${values[i - 1] == null ? "M" : "L"}${x(i)} ${y(value)}h1`) }));
}

export function lagChart(service) {
  const answer = seriesOf(service.name);
  // A master keeps the lag that it had as a standby.
  const nodes = service.nodes.filter(node => answer?.nodes[node.node]?.some(value => value !== null));
  if (nodes.length === 0) return null;
  const longest = Math.max(...nodes.map(node => answer.nodes[node.node].length));
  const minutes = SPANS_MINUTES.find(span => span * 60e3 >= longest * answer.step_ms) ?? 60;
  const peakOf = node => Math.max(...answer.nodes[node.node]);
  const highest = Math.max(...nodes.map(peakOf));
  return h("div", { "data-key": "lag" }, h("h3", {}, "Lag"),
    h("div", { class: "lag" },
      nodes.map(node => [
        h("p", {}, h("strong", {}, node.node), h("span", { class: "quiet" }, `peak ${amount(peakOf(node), unitOf(node))}`)),
        chart(answer.nodes[node.node], minutes * 60e3 / answer.step_ms, highest),
      ]),
      h("p", { class: "axis quiet" }, h("span", {}, `${minutes} min ago`), h("span", {}, "now"))));
}
