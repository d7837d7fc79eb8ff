// Many services, as a table that can be filtered.

import { h, redraw } from "./dom.js";
import { count } from "./format.js";
import { bySeverity, ifCurrent, levelOf, mark, worstOf } from "./marks.js";
import { addressesOf, lossOf, readinessOf } from "./service.js";
import { table } from "./widgets.js";

const filter = { text: "", onlyProblems: false };

function change(values) {
  Object.assign(filter, values);
  redraw();
}

function matches({ service, problems }) {
  const text = [service.name, service.holder, ...addressesOf(service),
    ...problems.flatMap(problem => [problem.code, problem.severity])].join(" ").toLowerCase();
  return (problems.length > 0 || !filter.onlyProblems) &&
    filter.text.toLowerCase().split(" ").every(word => text.includes(word));
}

// Services that need attention come first. A notice passes too quickly to move a row for it.
const urgency = ({ problems }) => ["warning", "critical"].indexOf(worstOf(problems));

function row({ service, problems }) {
  const [address, ...others] = addressesOf(service);
  return {
    key: service.name,
    cells: [
      h("a", { href: `#${encodeURIComponent(service.name)}` }, mark(ifCurrent(levelOf(service))), service.name),
      service.holder ?? "none",
      readinessOf(service).title,
      service.database ? lossOf(service).title : null,
      address && [address, others.length > 0 && h("span", { class: "quiet" }, ` +${others.length}`)],
      problems.length > 0 && [mark(worstOf(problems)), " ", h("code", {}, problems[0].code),
        problems.length > 1 && h("span", { class: "quiet" }, ` +${problems.length - 1}`)],
    ],
  };
}

export function overview(status) {
  const rows = status.services
    .map(service => ({ service, problems: status.problems.filter(p => p.service === service.name).sort(bySeverity) }))
    .filter(matches)
    .sort((a, b) => urgency(b) - urgency(a) || a.service.name.localeCompare(b.service.name, "en", { numeric: true }));
  return h("section", { id: "overview", "data-key": "overview", class: "card judged" },
    h("header", {},
      h("h2", {}, "Services ", h("span", { class: "quiet" }, `${rows.length} of ${status.services.length}`)),
      h("label", {}, h("input", {
        type: "checkbox", checked: filter.onlyProblems, onchange: event => change({ onlyProblems: event.target.checked }),
      }), " With problems"),
      h("input", {
        type: "search", value: filter.text, placeholder: "Name, master, address or problem",
        "aria-label": "Filter the services", oninput: event => change({ text: event.target.value }),
      })),
    rows.length > 0 ? table("services", ["Service", "Master", "Failover", "Can lose", "Address", "Problem"], rows.map(row))
      : h("p", { class: "quiet" }, `None of the ${count(status.services.length, "service")} matches.`));
}
