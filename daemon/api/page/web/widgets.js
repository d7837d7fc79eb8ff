// Parts that several sections use.

import { h, redraw } from "./dom.js";

const opened = new Set();

// Content is a function, which is called only while the part is open.
export function disclosure(key, summary, content) {
  const toggle = event => {
    event.preventDefault();
    if (!opened.delete(key)) opened.add(key);
    redraw();
  };
  return h("details", { "data-key": key, open: opened.has(key) },
    h("summary", { onclick: toggle }, summary), opened.has(key) && content());
}

export const card = (id, title, ...content) =>
  h("section", { id, "data-key": id, class: "card" }, h("h2", {}, title), content);

// A row is { key, cells }. On a phone, each cell shows its heading beside it.
export function table(name, headings, rows) {
  return h("table", { class: name },
    h("thead", {}, h("tr", {}, headings.map(heading => h("th", { scope: "col" }, heading)))),
    h("tbody", {}, rows.map(({ key, cells }) => h("tr", { "data-key": key },
      cells.map((cell, i) => h("td", { "data-heading": headings[i] }, cell))))));
}

// Any JSON value, so that keys of later versions show too. A key can be a user's name for a table or a node, so it stays as it is.
export function fields(value) {
  if (value === null || typeof value !== "object") return String(value ?? "–");
  if (Array.isArray(value)) {
    return value.some(item => item && typeof item === "object") ? value.map(fields) : value.join(", ") || "–";
  }
  return h("dl", { class: "fields" },
    Object.entries(value).map(([key, item]) => [h("dt", {}, key), h("dd", {}, fields(item))]));
}
