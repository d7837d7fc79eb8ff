// The daemon's list of problems, with their advice.

import { h } from "./dom.js";
import { capital, count } from "./format.js";
import { bySeverity, mark, severityOf, worstOf } from "./marks.js";
import { card, disclosure } from "./widgets.js";

const SHOWN_AT_FIRST = 4;

// The absence of a member is one problem, and as severe as the worst of its effects.
function byCause(problems) {
  const causeOf = effect => effect.caused_by &&
    problems.find(({ code, node }) => ["member_unreachable", "member_silent"].includes(code) && node === effect.caused_by);
  return problems.filter(problem => !causeOf(problem)).map(problem => {
    const effects = problems.filter(effect => causeOf(effect) === problem).sort(bySeverity);
    return { ...problem, effects, severity: worstOf([problem, ...effects]) };
  });
}

// The same problem of many services must not hide the others, which may be its cause.
function grouped(problems) {
  const groups = new Map();
  for (const problem of problems) {
    const key = [problem.code, problem.severity, problem.node, problem.service ? "" : problem.text].join(" ");
    groups.set(key, [...groups.get(key) ?? [], problem]);
  }
  return [...groups].flatMap(([key, [first, ...others]]) =>
    (others.length > 1 ? [{ ...first, key, others }] : [first, ...others]));
}

// A procedure that runs is among the activities.
export const problemsOf = (status, chosen) => status.problems.filter(({ code, service }) =>
  code !== "procedure_running" && (!chosen || !service || service === chosen.name));

const line = ({ severity, service, text }) => h("p", {}, h("strong", {}, `${capital(severity)}: `),
  service && [h("span", { class: "tag" }, service), " "], text);

const effectList = effects => h("ul", { class: "effects" }, effects.map(({ code, service, text, advice }) =>
  h("li", {}, h("span", { class: "tag" }, service), ` ${text} `, h("span", { class: "quiet" }, `(${advice}) `, h("code", {}, code)))));

const effectsOf = ({ node, effects }) => effects.length > 0 && [
  effectList(effects.slice(0, SHOWN_AT_FIRST)),
  effects.length > SHOWN_AT_FIRST && disclosure(`effects ${node}`, count(effects.length - SHOWN_AT_FIRST, "more effect"),
    () => effectList(effects.slice(SHOWN_AT_FIRST))),
];

const item = problem => h("li", { "data-code": problem.code },
  mark(severityOf(problem)),
  h("div", {},
    line(problem),
    h("p", { class: "quiet" }, `${capital(problem.advice)}. `, h("code", {}, problem.code)),
    effectsOf(problem),
    problem.others &&
      disclosure(`problems ${problem.key}`, `${problem.others.length} more like this`, () => problem.others.map(line))));

const list = problems => h("ul", { class: "problems" }, problems.map(item));

export function problemsCard(problems) {
  if (problems.length === 0) return null;
  const first = grouped(byCause(problems)).sort(bySeverity);
  const rest = first.length > SHOWN_AT_FIRST + 1 ? first.splice(SHOWN_AT_FIRST) : [];
  return card("problems", "Problems", list(first),
    rest.length > 0 && disclosure("problems", count(rest.flatMap(p => [p, ...p.others ?? []]).length, "more problem"), () => list(rest)));
}
