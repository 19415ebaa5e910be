// A client for the REST API. The browser adds the session cookie to each request.

export class ApiError extends Error {
  constructor(status, message, hint) {
    super(message);
    this.status = status;
    this.hint = hint;
  }
}

export async function ask(method, path, body) {
  let answer;
  try {
    answer = await fetch(path, {
      method,
      headers: body === undefined ? {} : { "Content-Type": "application/json" },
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
    throw new ApiError(answer.status, error?.message ?? `HTTP ${answer.status}`, error?.fields?.hint ?? "");
  }
  return { data, next: answer.headers.get("X-Gluster-Next-Cursor"), revision: answer.headers.get("X-Gluster-Revision"), stale: answer.headers.has("X-Gluster-Stale") };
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
