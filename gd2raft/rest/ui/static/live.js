// @ts-nocheck
// Keeps the pages' data up to date. Each event from the stream triggers a reload. A cheap periodic
// ping detects the problems that produce no event, such as a lost quorum or a hung daemon.

import { get } from "./api.js";
import { here } from "./me.js";

const TICK_MS = 1000;
const PING_MS = 10_000;
const AT_REST_MS = 900_000; // Long, because a health request makes peers probe each other.
const UNWELL_MS = 30_000;
const BETWEEN_LOOKS_MS = 500;
const SPREAD_MS = 10_000; // In a large pool, a peer's event arrives before its online status does.
const EVENTS_KEPT = 1000;

// `problem` is the error from the last health request and `page_problem` that from loading the page's
// data. `heard` is when this peer last responded.
export const live = { health: /** @type {Record<string, any> | null} */ (null), events: [], problem: null, page_problem: null, stale: false, heard: 0 };
export const all_findings = () => (live.health ? [...live.health.findings, ...live.health.muted] : []);

let page = null;
let draw = () => {};
let stream = null;
let revision = null; // Only a ping sets it, because a change can arrive between two requests of a look.
let looked = 0;
let pinged = 0;
let peers_changed = 0;
let has_other_rights = false;

export function begin(show) {
  draw = show;
  setInterval(() => document.hidden || tick(), TICK_MS);
  document.addEventListener("visibilitychange", () => (document.hidden ? stream?.close() : look()));
  addEventListener("pagehide", () => stream?.close()); // A browser's tabs share six connections.
}

// Every page has `show`. It has `load` if it needs more data than health, and `every_ms` if its
// figures change without events. The page of one object has `subject`, which returns its name and path.
export function follow(shown) {
  page = { load: one_at_a_time(() => load(shown)), shown };
  live.page_problem = null;
  look();
}

export const page_subject = () => page.shown.subject?.();

export function look() {
  looked = pinged = Date.now();
  load_health();
  compare_rights();
  load_page();
  listen();
}

export function load_page() {
  page.loaded = Date.now();
  page.load();
}

// An open dialog may show the new secret that has ended this session, so the reload waits until it is closed.
function tick() {
  const now = Date.now();
  if ((live.problem?.status === 401 || has_other_rights) && !document.querySelector("dialog")) location.reload();
  else if (looked - peers_changed < SPREAD_MS) look();
  else if (now - looked >= (live.problem || live.stale ? PING_MS / 2 : live.health?.healthy ? AT_REST_MS : UNWELL_MS)) look();
  else if (now - page.loaded >= (page.shown.every_ms?.() ?? Infinity)) load_page();
  else if (now - pinged >= PING_MS) ping();
}

// The pages' links, buttons and events depend on the user's rights, so other rights need a reload.
const compare_rights = one_at_a_time(async () => {
  const session = await get("/ui/session").then((answer) => answer.data, () => null);
  if (session?.user) has_other_rights = ["user", "role", "volume"].some((key) => session[key] !== here()[key]);
});

async function ping() {
  pinged = Date.now();
  const answer = await get("/ping").catch(() => null);
  const before = revision;
  revision = answer?.revision;
  if (!answer || revision !== before || answer.stale !== live.stale) return look();
  live.heard = Date.now();
  draw(); // Update the relative times.
}

const load_health = one_at_a_time(async () => {
  try {
    const answer = await get("/v1/health");
    Object.assign(live, { health: answer.data, stale: answer.stale, problem: null, heard: Date.now() });
  } catch (error) {
    live.problem = error;
  }
  draw();
});

async function load(shown) {
  const problem = await shown.load?.(draw).then(() => null, (error) => error);
  if (page.shown === shown) live.page_problem = problem;
  draw();
}

const listen = one_at_a_time(async () => {
  if (document.hidden || (stream && stream.readyState !== EventSource.CLOSED)) return;
  if (!live.events.length) live.events = await get("/v1/events").then((answer) => answer.data, () => []);
  stream = new EventSource(`/v1/events?since=${live.events.at(-1)?.id ?? 0}`);
  stream.onerror = ping;
  stream.onmessage = (message) => {
    const event = JSON.parse(message.data);
    if (live.events.at(-1)?.id >= event.id) return;
    live.events = [...live.events, event].slice(-EVENTS_KEPT);
    if (event.name.startsWith("PEER_")) peers_changed = Date.now();
    look();
  };
  draw();
});

// Serialize `work`. Any calls that arrive while it runs cause one more run afterwards.
function one_at_a_time(work) {
  let busy = false, again = false;
  return async () => {
    again = true;
    if (busy) return;
    busy = true;
    try {
      while (again) {
        again = false;
        await Promise.all([work(), new Promise((done) => setTimeout(done, BETWEEN_LOOKS_MS))]);
      }
    } finally {
      busy = false;
    }
  };
}
