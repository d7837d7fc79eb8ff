// Requests to the member that has served this page, and the credentials that go with them.

const STORAGE_KEY = "failoverd-authorization";
const ANSWER_MAX_MS = 10000;

// The credentials are kept for this tab only, and the browser never sends them by itself.
export function setCredentials(authorization) {
  if (authorization) sessionStorage.setItem(STORAGE_KEY, authorization);
  else sessionStorage.removeItem(STORAGE_KEY);
}

export const credentials = () => sessionStorage.getItem(STORAGE_KEY);

// Returns a good response. The error for any other has the daemon's text and the HTTP status.
export async function request(path, { method = "GET", signal, authorization = credentials() } = {}) {
  const response = await fetch(`../v1/${path}`, {
    method,
    cache: "no-store",
    signal: signal ?? AbortSignal.timeout(ANSWER_MAX_MS),
    headers: { "X-Failoverd-Page": "1", ...(authorization && { Authorization: authorization }) },
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  throw Object.assign(new Error(body.error ?? `HTTP status ${response.status}`), { status: response.status });
}

export const ask = async (path, options) => (await request(path, options)).json();
export const servicePath = (name, rest) => `services/${encodeURIComponent(name)}/${rest}`;
