// Follows /v1/live, and knows whether what it has is current.

import { ask, credentials, request, setCredentials } from "./api.js";
import { redraw } from "./dom.js";

const SILENCE_MAX_MS = 2000; // the daemon sends a line more than once a second
const RECONNECT_AFTER_MS = 5000;
const RETRY_MS = 500;

export const feed = {
  view: null, // { status, history, blind }
  heardAt: null, // when the view was current, by this browser's clock
  isLive: false,
  error: null, // why the last connection has ended
  access: null, // the answer of /v1/auth
};

// The page has data, and the member that sent them can judge the cluster.
export const isCurrent = () => feed.isLive && !feed.view.blind;
export const mayRead = () => ["read", "operate", "admin"].includes(feed.access?.right);
export const mayOperate = () => ["operate", "admin"].includes(feed.access?.right);

// daemon/api/live/patch.h describes the format.
function applyPatch(value, patch) {
  if (Array.isArray(patch)) return patch[0];
  for (const [key, change] of Object.entries(patch)) {
    const changed = applyPatch(value[key], change);
    if (changed === undefined) delete value[key];
    else value[key] = changed;
  }
  return value;
}

async function* linesOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part; !(part = await reader.read()).done;) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop();
    yield* lines;
  }
}

let connection = null;
let silence, deadline, retry;

function markOld() {
  feed.isLive = false;
  redraw();
}

function expectLine() {
  clearTimeout(deadline);
  deadline = setTimeout(connect, RECONNECT_AFTER_MS);
}

async function follow(signal) {
  feed.access = await ask("auth", { signal });
  if (!mayRead()) {
    feed.view = feed.error = null;
    return;
  }
  let offset = Infinity; // from the daemon's clock to ours, by the fastest line so far
  for await (const line of linesOf(await request("live", { signal }))) {
    feed.view = applyPatch(feed.view, JSON.parse(line));
    offset = Math.min(offset, Date.now() - feed.view.clock_ms);
    feed.heardAt = feed.view.clock_ms + offset;
    feed.error = null;
    // A line that was long on its way is as old as silence.
    const left = feed.heardAt + SILENCE_MAX_MS - Date.now();
    feed.isLive = left > 0;
    clearTimeout(silence);
    silence = setTimeout(markOld, left);
    if (feed.isLive) expectLine();
    redraw();
  }
}

// Starts anew. A hidden tab stays disconnected: a browser has only six connections to one member.
export async function connect() {
  connection?.abort();
  clearTimeout(retry);
  clearTimeout(deadline);
  if (document.hidden) return markOld();
  const { signal } = connection = new AbortController();
  expectLine();
  try {
    await follow(signal);
  } catch (error) {
    if (signal.aborted) return;
    feed.error = error;
    // Each attempt with a token that was removed would be a refusal in the audit log.
    if (error.status === 401 && credentials()) setCredentials(null);
  }
  markOld();
  if (feed.error || mayRead()) retry = setTimeout(connect, RETRY_MS);
}

// Someone who is signed in may be waiting for a role.
export async function noticeNewRight() {
  if (document.hidden || !credentials() || !feed.access || mayOperate()) return;
  const access = await ask("auth").catch(error => (error.status === 401 ? {} : feed.access));
  if (access.right !== feed.access.right) connect();
}
