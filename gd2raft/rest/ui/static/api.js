// A client for the REST API. The browser adds the session cookie to each request.

export class ApiError extends Error {
  constructor(status, message, hint, code = "") {
    super(message);
    this.status = status;
    this.hint = hint;
    this.code = code;
  }
}

// Send a request. If it would endanger files that are open, the user has to confirm it first.
export async function ask(method, path, body) {
  if (method === "GET") return send(method, path, body, {});
  try {
    return await send(method, path, body, { "X-Gluster-Open-Files": "ask" });
  } catch (error) {
    if (error.code !== "open-files") throw error;
    const risk = error.message[0].toUpperCase() + error.message.slice(1);
    if (!window.confirm(`${risk}.\n\nStop these programs first, or restart them right afterwards. Continue?`)) throw error;
    return send(method, path, body, { "X-Gluster-Open-Files": "accept" });
  }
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
  return { data, next: answer.headers.get("X-Gluster-Next-Cursor"), revision: answer.headers.get("X-Gluster-Revision"), stale: answer.headers.has("X-Gluster-Stale"), warnings: answer.headers.get("X-Gluster-Warning") };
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
