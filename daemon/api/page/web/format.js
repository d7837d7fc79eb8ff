// Numbers, times and names, for people.

export const count = (n, noun) => `${n.toLocaleString("en")} ${noun}${n === 1 ? "" : "s"}`;
export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
export const words = name => capital(name.replaceAll("_", " "));

export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const unit = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), units.length - 1);
  return `${(n / 1024 ** unit).toFixed(unit === 0 ? 0 : 1)} ${units[unit]}`;
}

// Databases with GTIDs count transactions.
export const unitOf = node => ("gtid" in node ? "transactions" : "bytes");
export const amount = (n, unit) => (unit === "bytes" ? bytes(n) : count(n, "transaction"));

export function duration(ms) {
  if (ms < 1) return "< 1 ms";
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 60e3) return `${(ms / 1000).toFixed(ms < 10e3 ? 1 : 0)} s`;
  if (ms < 120 * 60e3) return `${Math.round(ms / 60e3)} min`;
  if (ms < 48 * 3600e3) return `${Math.round(ms / 3600e3)} h`;
  return `${Math.round(ms / 86400e3)} days`;
}

const TIME = new Intl.DateTimeFormat("en-GB", { timeStyle: "long" });
const DATE = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium" });

export const date = when => DATE.format(new Date(when));

// With the browser's time zone, and with the date unless it is today.
export function time(when) {
  const clock = TIME.format(new Date(when));
  return date(when) === date(Date.now()) ? clock : `${date(when)}, ${clock}`;
}

// Lag counts only what a standby has not received.
export const replayNote = node =>
  ({ failed: ", but replay stalled", delayed: ", but replay delayed" })[node.proofs?.replay?.state] ?? "";
