// Signing in and out.

import { ask, credentials, setCredentials } from "./api.js";
import { h, redraw } from "./dom.js";
import { connect, feed, mayOperate } from "./feed.js";
import { capital } from "./format.js";

let login = null; // { error } while the dialog is open

// The daemon takes a token as the password of any user.
function authorizationOf({ user, secret }) {
  const bytes = new TextEncoder().encode(`${user.value.trim() || "token"}:${user.value ? secret.value : secret.value.trim()}`);
  return `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

function use(authorization) {
  setCredentials(authorization);
  closeLogin();
  connect();
}

async function signIn(event) {
  event.preventDefault();
  const attempt = login;
  const authorization = authorizationOf(event.target.elements);
  try {
    await ask("auth", { authorization });
    use(authorization);
  } catch (error) {
    attempt.error = error.message;
    redraw();
  }
}

function openLogin() {
  login = {};
  redraw();
}

export function closeLogin() {
  login = null;
  redraw();
}

export const loginDialog = () => login && h("form", { "data-key": "login", onsubmit: signIn },
  h("h2", { id: "dialog-title" }, "Sign in"),
  h("p", { class: "quiet" }, "To create a token, run ", h("code", {}, "failoverctl auth token add NAME operate"), " on a member."),
  h("label", {}, "Token or password",
    h("input", { name: "secret", type: "password", required: true, autofocus: true, autocomplete: "current-password" })),
  h("label", {}, "User (only with a password)", h("input", { name: "user", autocomplete: "username" })),
  location.protocol === "http:" && h("p", { class: "quiet" }, "This connection is not encrypted."),
  login.error && h("p", { class: "error", role: "alert" }, capital(login.error)),
  h("footer", {},
    h("button", { type: "button", onclick: closeLogin }, "Cancel"), h("button", { class: "primary" }, "Sign in")));

export const account = () => feed.access && h("div", { id: "account" },
  h("span", { class: "quiet" }, [feed.access.roles && feed.access.caller, !mayOperate() && "read-only"].filter(Boolean).join(", ")),
  credentials() ? h("button", { onclick: () => use(null) }, "Sign out") : h("button", { onclick: openLogin }, "Sign in"));
