// Puts the page together, and draws it again whenever something changes. The page judges nothing:
// problems, their severity and the readiness for a failover all come from the daemon.

import { drawArrows } from "./arrows.js";
import { banner, verdict } from "./banner.js";
import { h, update } from "./dom.js";
import { connect, feed, isCurrent, noticeNewRight } from "./feed.js";
import { historyCard } from "./history.js";
import { account, closeLogin, loginDialog } from "./login.js";
import { membersCard } from "./members.js";
import { closeOrder, orderDialog } from "./orders.js";
import { overview } from "./overview.js";
import { problemsCard, problemsOf } from "./problems.js";
import { serviceCard } from "./service.js";

const CARDS_MAX = 3; // more services begin as a table
const RIGHT_POLL_MS = 2000;

const page = document.getElementById("page");
const dialog = document.getElementById("dialog");

const header = status => h("header", { class: "top" },
  h("a", { href: "#", class: "name" }, h("img", { src: "icon.svg", alt: "" }), status?.cluster ?? "failoverd"),
  status && h("span", { class: "quiet" }, `${feed.isLive ? "live from" : "last seen by"} ${status.node}`),
  account());

function content({ status, history }, chosen) {
  const services = chosen ? [chosen] : status.services;
  return h("div", { "data-key": "content", class: `columns ${feed.isLive ? "" : "old"} ${isCurrent() ? "" : "doubtful"}` },
    h("div", {},
      chosen && h("a", { href: "#", class: "back" }, "← All services"),
      problemsCard(problemsOf(status, chosen)),
      services.length > CARDS_MAX ? overview(status) : services.map(service => serviceCard(status, service))),
    h("aside", {}, membersCard(status), historyCard(history, services)));
}

function drawDialog() {
  const form = loginDialog() ?? orderDialog();
  update(dialog, [form]);
  if (form && !dialog.open) dialog.showModal();
  if (!form && dialog.open) dialog.close();
  // The button that had the focus may be gone.
  if (form && document.activeElement === document.body) dialog.querySelector("[autofocus]")?.focus();
}

function draw() {
  const status = feed.view?.status;
  const chosen = status?.services.find(service => `#${encodeURIComponent(service.name)}` === location.hash);
  const said = verdict(chosen);
  document.title = [!document.hidden && said.title, status?.cluster, "failoverd"].filter(Boolean).join(" · ");
  try {
    update(page, [header(status), h("main", {}, banner(said), feed.view && content(feed.view, chosen))]);
  } catch (error) {
    // What is on the screen would stay there, and look current.
    update(page, [h("main", {}, banner({ level: "warning", title: "This page has failed; reload it", text: error.message }))]);
    throw error;
  }
  page.querySelectorAll(".topology").forEach(drawArrows);
  drawDialog();
}

// Several changes at once are drawn once.
let isDue = false;

function drawSoon() {
  if (isDue) return;
  isDue = true;
  setTimeout(() => {
    isDue = false;
    draw();
  });
}

dialog.addEventListener("cancel", () => {
  closeLogin();
  closeOrder();
});
addEventListener("redraw", drawSoon);
addEventListener("resize", drawSoon);
addEventListener("hashchange", () => {
  scrollTo(0, 0);
  draw();
  page.querySelector(".back, #overview a")?.focus({ preventScroll: true });
});
document.addEventListener("visibilitychange", connect);
setInterval(() => feed.isLive || drawSoon(), 1000); // the age of old data keeps growing
setInterval(noticeNewRight, RIGHT_POLL_MS);
draw();
connect();
