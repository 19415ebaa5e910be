// A client for the REST API. The browser adds the session cookie to each request.

export class ApiError extends Error {
  constructor(status, message, hint, code = "") {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
  }
}

// The dialog whose action is running. `confirm(warnings)` rejects unless the user accepts them.
// `warn(warnings)` receives those that a change returned and that the user has not seen.
let reviewer = null;

// Run a dialog's action, so that the warnings of every change that it sends reach that dialog.
export async function reviewed(mine, action) {
  reviewer = mine;
  try {
    await action();
  } finally {
    if (reviewer === mine) reviewer = null;
  }
}

export function ask(method, path, body) {
  const is_change = method !== "GET" && path.startsWith("/v1/");
  return is_change && reviewer ? change(reviewer, method, path, body) : send(method, path, body, {});
}

async function change({ confirm, warn }, method, path, body) {
  const seen = await predicted_warnings(method, path, body);
  if (seen.length > 0) await confirm(seen);
  let answer;
  try {
    answer = await send(method, path, body, { "X-Gluster-Open-Files": "ask", "X-Gluster-All-Harms": "true" });
  } catch (error) {
    if (error.code !== "open-files" && error.code !== "needs-consent") throw error;
    // The harm may have arisen since the dry run.
    const added = error.message.split(". Also, ").filter((harm) => !seen.some((warning) => warning.includes(harm)));
    if (added.length > 0) {
      seen.push(...added);
      await confirm(seen);
    }
    answer = await send(method, path, body, { "X-Gluster-Open-Files": "accept" });
  }
  warn(unseen(answer.warnings ?? "", seen));
  return answer;
}

// A dry run that fails is ignored, because the change itself then reports the error.
async function predicted_warnings(method, path, body) {
  const WARNING = "warning: ";
  const preview = await send(method, `${path}?dry-run=true`, body, { "X-Gluster-Open-Files": "ask" }).catch(() => null);
  const effects = preview?.data?.effects ?? [];
  return effects.filter((text) => text.startsWith(WARNING)).map((text) => text.slice(WARNING.length));
}

// The browser joins repeated headers with commas, so only a full stop before a comma surely ends a warning.
function unseen(header, seen) {
  const rest = seen.reduce((text, warning) => text.replace(warning, "\n"), header);
  return rest.split(/(?:, )?\n(?:, )?|(?<=\.), /).filter(Boolean);
}

async function send(method, path, body, headers) {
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
    throw new ApiError(answer.status, error?.message ?? `HTTP ${answer.status}`, error?.fields?.hint ?? "", error?.fields?.code);
  }
  return { data, text, next: answer.headers.get("X-Gluster-Next-Cursor"), revision: answer.headers.get("X-Gluster-Revision"), stale: answer.headers.has("X-Gluster-Stale"), warnings: answer.headers.get("X-Gluster-Warning") };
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
