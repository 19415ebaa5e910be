// @ts-nocheck
// A client for the REST API. The browser adds the session cookie to each request.

export class ApiError extends Error {
  constructor(status, message, hint, code = "", accept = "") {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
    this.accept = accept;
  }
}

// These describe a change without sending it. Only `dialog` in parts.js sends changes.
export const post = (path, body = {}) => ({ method: "POST", path, body });
export const del = (path, body) => ({ method: "DELETE", path, body });

// The daemon has changed nothing, because the change can cause harms that the user has not accepted.
export class UnacceptedHarms extends Error {
  constructor(harms, accept) {
    super(harms.join(" "));
    this.harms = harms;
    this.accept = accept;
  }
}

// A dry run with this header lists the harms instead of being refused.
const WILL_ASK = { "X-Gluster-Open-Files": "ask" };

// Ask the daemon what a change means. `storage` says what becomes of the files on bricks.
// The tokens in `accept` accept the harms among the warnings, and no others.
export async function dry_run({ method, path, body }) {
  const WARNING = "warning: ";
  try {
    const { storage, effects, accept } = (await ask(method, `${path}?dry-run=true`, body, WILL_ASK)).data;
    return { storage, accept, warnings: effects.filter((text) => text.startsWith(WARNING)).map((text) => text.slice(WARNING.length)) };
  } catch (error) {
    if (error.code === "no-preview") return { storage: [], warnings: [] }; // The daemon has no dry run for this change.
    throw error;
  }
}

// Send a change whose preview the user has confirmed. Returns the answer's data and its other warnings.
export async function send_change({ method, path, body }, { warnings, accept = [] }) {
  try {
    const answer = await ask(method, path, body, accept.length > 0 ? { "X-Gluster-Accept": accept.join(",") } : {});
    return { data: answer.data, warnings: unseen(answer.warnings ?? "", warnings) };
  } catch (error) {
    if (!error.accept) throw error;
    const added = error.message.split(". Also, ").filter((harm) => !warnings.includes(harm));
    throw new UnacceptedHarms(added, error.accept.split(","));
  }
}

// The browser joins repeated headers with commas, so only a full stop before a comma surely ends a warning.
function unseen(header, seen) {
  const rest = seen.reduce((text, warning) => text.replace(warning, "\n"), header);
  return rest.split(/(?:, )?\n(?:, )?|(?<=\.), /).filter(Boolean);
}

export async function ask(method, path, body, headers = {}) {
  let answer;
  try {
    answer = await fetch(path, {
      method,
      headers: body === undefined ? headers : { ...headers, "Content-Type": "application/json" },
      body: body === undefined ? undefined : JSON.stringify(body),
      signal: AbortSignal.timeout(method === "GET" ? 20_000 : 180_000),
    });
  } catch {
    throw new ApiError(0, "This peer does not answer.", "Its bricks may still be running. Open the dashboard of another peer, or run `systemctl status gd2raft` on this one");
  }
  const text = await answer.text();
  const data = text && answer.headers.get("Content-Type")?.startsWith("application/json") ? JSON.parse(text) : null;
  if (!answer.ok) {
    const error = data?.errors?.[0];
    throw new ApiError(answer.status, error?.message ?? `HTTP ${answer.status}`, error?.fields?.hint ?? "", error?.fields?.code, error?.fields?.accept);
  }
  return { data, text, etag: answer.headers.get("ETag"), next: answer.headers.get("X-Gluster-Next-Cursor"), revision: answer.headers.get("X-Gluster-Revision"), stale: answer.headers.has("X-Gluster-Stale"), warnings: answer.headers.get("X-Gluster-Warning") };
}

export const get = (path) => ask("GET", path);
export const part = encodeURIComponent;

// Fetch all pages of a list.
export async function all(path) {
  const found = [];
  let cursor = null;
  do {
    const joint = path.includes("?") ? "&" : "?";
    const page = await get(`${path}${joint}limit=1000${cursor ? `&cursor=${part(cursor)}` : ""}`);
    found.push(...page.data);
    cursor = page.next;
  } while (cursor);
  return found;
}
