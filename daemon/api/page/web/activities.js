// What is under way or scheduled, in the daemon's words.

import { h } from "./dom.js";

export const activitiesOf = (status, chosen) =>
  (chosen ? [chosen] : [...status.services, ...status.removed_services ?? []]).flatMap(service => service.activities ?? []);

// The first one that the order would disturb.
export const disturbedBy = (verb, service) => service.activities?.find(({ disturbed_by: verbs }) => verbs.includes(verb));

const detail = (label, text) => text !== "" && h("p", {}, h("span", { class: "quiet" }, `${label}: `), text);

export const activityList = activities => activities.length > 0 &&
  h("ul", { class: "activities" }, activities.map(({ kind, state, text, progress, waits_for: awaited }) =>
    h("li", { "data-kind": kind, "data-state": state },
      h("strong", {}, text), detail("Progress", progress), detail("Waiting", awaited))));
