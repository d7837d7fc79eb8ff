// The daemon's list of problems, with their advice.

import { h } from "./dom.js";
import { capital, count } from "./format.js";
import { bySeverity, mark, severityOf } from "./marks.js";
import { card, disclosure } from "./widgets.js";

const SHOWN_AT_FIRST = 4;

const item = problem => h("li", { "data-code": problem.code },
  mark(severityOf(problem)),
  h("div", {},
    h("p", {}, problem.text),
    h("p", { class: "quiet" }, `${capital(problem.advice)}. `, h("code", {}, problem.code))));

const list = problems => h("ul", { class: "problems" }, problems.map(item));

export function problemsCard(problems) {
  if (problems.length === 0) return null;
  const first = [...problems].sort(bySeverity);
  const rest = first.length > SHOWN_AT_FIRST + 1 ? first.splice(SHOWN_AT_FIRST) : [];
  return card("problems", "Problems", list(first),
    rest.length > 0 && disclosure("problems", count(rest.length, "more problem"), () => list(rest)));
}
