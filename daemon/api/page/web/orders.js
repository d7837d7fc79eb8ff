// Switchover, pause, resume, and the acknowledgement of a loss: their buttons, the confirmation, and the result.

import { activityList, disturbedBy } from "./activities.js";
import { ask, servicePath } from "./api.js";
import { h, redraw } from "./dom.js";
import { feed, isCurrent, mayOperate } from "./feed.js";
import { amount, replayNote, unitOf } from "./format.js";

const VERDICTS_POLL_MS = 1000;
const RESULT_POLL_MS = 250;
const RECORD_MAX_MS = 10000;
const LABELS = { switchover: "Switch over", pause: "Pause", resume: "Resume", acknowledge: "Acknowledge loss" };

let order = null; // while the dialog is open: { verb, name, master, verdicts, answers, target, isSent, outcome, error }

export function closeOrder() {
  order = null;
  redraw();
}

// What the member would answer to a switchover: { refusal } or { hazards }.
async function dryRun(name, target) {
  try {
    return await ask(servicePath(name, `switchover?to=${encodeURIComponent(target)}&dry_run=true`));
  } catch (error) {
    if (error.status === 409) return { refusal: error.message };
    throw error;
  }
}

async function open(verb, service) {
  const opened = order = { verb, name: service.name, master: service.holder };
  redraw();
  while (verb === "switchover" && order === opened && !opened.isSent) {
    try {
      const { verdicts } = await ask(servicePath(opened.name, "why-not"));
      const others = verdicts.filter(verdict => verdict.node !== opened.master);
      const answers = await Promise.all(others.map(async ({ node }) => [node, await dryRun(opened.name, node)]));
      Object.assign(opened, { verdicts: others, answers: Object.fromEntries(answers) });
      opened.target ??= (others.find(({ node }) => !opened.answers[node].refusal) ?? others[0])?.node;
    } catch (error) {
      if (!opened.verdicts) opened.error = error.message;
      if (!opened.verdicts || error.status < 500) break;
    }
    redraw();
    await new Promise(resolve => setTimeout(resolve, VERDICTS_POLL_MS));
  }
  redraw();
}

// Why the command that the dialog offers cannot work, if that is known.
function obstacleOf(service) {
  if (order.verb === "acknowledge" && !order.isSent && !hasLoss(service)) return "nothing is left to acknowledge";
  if (order.isSent) return null;
  if (disturbedBy(order.verb, service)) return `it would disturb other work (${disturbedBy(order.verb, service).text})`;
  if (order.verb === "pause" && service.paused) return "the service has been paused meanwhile";
  if (order.verb === "resume" && !service.paused) return "the service has been resumed meanwhile";
  if (order.verb !== "switchover") return null;
  if (service.holder !== order.master) return `the master has changed to ${service.holder ?? "none"} meanwhile`;
  return order.answers?.[order.target]?.refusal;
}

// What the switchover would lose. Consent is given to this very text, so it lapses if that changes.
const lossToAccept = () => (order.answers?.[order.target]?.hazards ?? [])
  .filter(hazard => hazard.needs_consent).map(({ text }) => text).join("; ");

function consent() {
  const text = lossToAccept();
  const toggle = event => {
    order.acceptedLoss = event.target.checked ? text : null;
    redraw();
  };
  return h("label", { class: "choice", "data-key": text },
    h("input", { type: "checkbox", checked: order.acceptedLoss === text, onchange: toggle }),
    h("span", {}, h("strong", {}, "Accept this loss:"), ` ${text}.`));
}

const hasLoss = ({ unacknowledged: open }) => open?.losses > 0 || open?.doubts > 0;

export function orderButtons(service) {
  const verbs = [hasLoss(service) && "acknowledge", service.nodes.length > 1 && "switchover", service.paused ? "resume" : "pause"];
  const button = verb =>
    h("button", { "data-key": verb, disabled: !isCurrent(), onclick: () => open(verb, service) }, `${LABELS[verb]}…`);
  return mayOperate() && h("div", { class: "orders" }, verbs.filter(verb => verb && !disturbedBy(verb, service)).map(button));
}

const serviceNamed = name => feed.view?.status.services.find(service => service.name === name);
const movesOf = service => service?.activities?.filter(({ kind, state }) => kind === "switchover" && state === "running") ?? [];

// The master accepts a switchover first, and records its result when it has ended. It may wait for an hour.
async function switchOver(sent) {
  const { name, target, acceptedLoss } = sent;
  const consent = acceptedLoss ? "&accept_loss=true" : "";
  const lastResult = async () => (await ask(servicePath(name, "result"))).result;
  const before = await lastResult();
  const { epoch } = await ask(servicePath(name, `switchover?to=${encodeURIComponent(target)}${consent}`), { method: "POST" });
  for (let seenAt = Date.now(); order === sent;) {
    await new Promise(resolve => setTimeout(resolve, RESULT_POLL_MS));
    if (!isCurrent() || movesOf(serviceNamed(name)).length > 0) seenAt = Date.now();
    const isOverdue = Date.now() > seenAt + RECORD_MAX_MS;
    const result = await lastResult().catch(() => null);
    if (result && result.index !== before?.index && result.epoch === epoch) {
      if (result.ok) return `Done: ${target} is the master of ${name}${result.text.replace(/^[^:]*/, "").replace(":", ";")}.`;
      throw Object.assign(new Error(result.text), { isFinal: true });
    }
    if (isOverdue) break;
  }
  throw Object.assign(new Error("The switchover has ended without a result; see the history."), { isFinal: true });
}

async function pauseOrResume({ name, verb }) {
  const { changed, text } = await ask(servicePath(name, verb), { method: "POST" });
  return changed === false ? `Nothing was changed: ${text}.` : `Done: ${name} is ${verb}d.`;
}

// The member names the losses by their times, and writes to the history in the background.
async function acknowledge({ name }) {
  const { losses: times } = await ask(servicePath(name, "lost/acknowledge"), { method: "POST" });
  const isOpen = entry => !entry.acknowledged && times.includes(entry.time_ms);
  for (const end = Date.now() + RECORD_MAX_MS; Date.now() < end;) {
    const { recent } = serviceNamed(name);
    if (![...recent.losses, ...recent.doubts].some(isOpen)) return "Done: the history keeps what was or may have been lost.";
    await new Promise(resolve => setTimeout(resolve, RESULT_POLL_MS));
  }
  throw new Error("the acknowledgement is not recorded yet, because it needs a quorum");
}

const ACTIONS = { switchover: switchOver, pause: pauseOrResume, resume: pauseOrResume, acknowledge };

async function send(event) {
  event.preventDefault();
  const sent = Object.assign(order, { isSent: true });
  redraw();
  try {
    sent.outcome = await ACTIONS[sent.verb](sent);
  } catch (error) {
    const isFinal = error.isFinal || error.status < 500;
    sent.error = isFinal ? error.message : `${error.message}. The command may still take effect; see the history.`;
  }
  redraw();
}

function target(service, { node: name, reason }) {
  const node = service.nodes.find(candidate => candidate.node === name);
  const choose = () => {
    order.target = name;
    redraw();
  };
  return h("label", { class: "choice", "data-key": name },
    h("input", { type: "radio", name: "target", checked: order.target === name, onchange: choose }),
    h("span", {}, h("strong", {}, name), node?.site && ` at ${node.site}`,
      node?.lag != null && `, ${amount(node.lag, unitOf(node))} behind${replayNote(node)}`, h("span", { class: "quiet" }, reason)));
}

const loss = text => h("p", {}, h("strong", {}, "Expected loss: none."), ` ${text}`);

function explanation(service) {
  if (order.verb === "acknowledge") {
    return [h("p", { class: "lost" }, service.headline.loss),
      h("p", {}, "This takes it out of the headline, the plugin and the alerts. It restores nothing, and the history keeps it.")];
  }
  if (order.verb === "pause") return loss("Until you resume the service, no node takes over if its master fails.");
  if (order.verb === "resume") {
    return [service.paused_by && h("p", {}, `It was paused by ${service.paused_by}.`), h("p", {}, service.on_resume)];
  }
  return [
    h("fieldset", {}, h("legend", {}, `From ${order.master ?? "no master"} to`),
      order.verdicts?.map(verdict => target(service, verdict))),
    !obstacleOf(service) && lossToAccept() !== "" && consent(),
    !obstacleOf(service) && !lossToAccept() && loss(service.database ? "Writes stop until the target has received everything. If it does not, the master resumes."
      : "Clients have to reconnect."),
  ];
}

export function orderDialog() {
  const service = order && serviceNamed(order.name);
  if (!service) return null;
  const obstacle = obstacleOf(service);
  const hazards = !order.isSent && order.answers?.[order.target]?.hazards || [];
  const isReady = isCurrent() && !obstacle && (order.verb !== "switchover" || order.target) &&
    (!lossToAccept() || order.acceptedLoss === lossToAccept());
  return h("form", { "data-key": "order", onsubmit: send },
    h("h2", { id: "dialog-title" }, `${LABELS[order.verb]} ${order.verb === "acknowledge" ? "in " : ""}${order.name}${order.isSent ? "" : "?"}`),
    !order.isSent && explanation(service),
    obstacle && h("p", { class: "error obstacle", "aria-live": "polite" }, `Not possible: ${obstacle}.`),
    hazards.filter(hazard => !hazard.needs_consent).map(({ kind, text }) => h("p", { class: "error", "aria-live": "polite" },
      `${kind === "note" ? "Note" : "Not advisable"}: ${text}.`)),
    order.isSent && !order.error && h("p", { role: "status" }, order.outcome ?? "Under way…"),
    order.isSent && !order.error && !order.outcome && order.verb === "switchover" &&
      (isCurrent() ? activityList(movesOf(service)) : h("p", {}, "This member cannot tell how far it has come.")),
    order.error && h("p", { class: "error", role: "alert" }, order.error),
    h("footer", {},
      h("button", { type: "button", autofocus: true, onclick: closeOrder }, order.isSent ? "Close" : "Cancel"),
      !order.isSent && h("button", { class: "primary", disabled: !isReady },
        order.target ? `Switch over to ${order.target}` : LABELS[order.verb])));
}
