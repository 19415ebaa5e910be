// The page on which an administrator reads the audit trail: who has run which command, and from where.

import { get } from "./api.js";
import { h } from "./dom.js";
import { clock, sentence } from "./format.js";
import { load_page } from "./live.js";
import { loading, prose, status, table, wrapped } from "./parts.js";

/**
 * @typedef {{timestamp: string, user: string, address: string, peer: string, text: string, previous: string,
 *   accepted: string[], error: string, "request-id": string}} Entry
 */

const SHOWN = 50;
const filters = { user: "", volume: "" };

/** The cursor of each page after the first, up to the one that is shown. @type {string[]} */
let cursors = [];
/** @type {{data: Entry[], next: string | null, warnings: string | null} | null} */
let answer = null;

export function open() {
  cursors = [];
}

export async function load() {
  const wanted = Object.entries({ ...filters, limit: String(SHOWN), cursor: cursors.at(-1) ?? "" });
  answer = await get(`/v1/audit?${new URLSearchParams(wanted.filter(([, value]) => value))}`);
}

/** @param {string[]} wanted */
function turn_to(wanted) {
  cursors = wanted;
  load_page();
}

/** @param {string} label @param {keyof typeof filters} name */
const filter = (label, name) =>
  h("label", {}, label, h("input", {
    type: "search", name, value: filters[name], placeholder: "all",
    oninput: (/** @type {{target: HTMLInputElement}} */ { target }) => { filters[name] = target.value.trim(); turn_to([]); },
  }));

/** @param {Entry} entry */
const what = (entry) => [
  entry.error !== "" && [status("bad", "failed"), " "],
  wrapped(sentence(entry.text)),
  entry.previous !== "" && h("div", { class: "quiet" }, "Before: ", wrapped(entry.previous)),
  entry.accepted.length > 0 && h("div", {}, status("warn", "accepted"), ` ${entry.accepted.join(", ")}`),
];

export function show() {
  if (!answer) return loading();
  const { data, next, warnings } = answer;
  const rows = data.map((entry) => ({
    key: entry["request-id"],
    cells: [h("time", { datetime: entry.timestamp }, clock(entry.timestamp)), h("strong", {}, wrapped(entry.user)),
      [entry.address || "unknown", h("div", { class: "quiet" }, `through ${entry.peer}`)], what(entry)],
  }));
  return [
    h("p", { class: "back" }, h("a", { href: "#/events" }, "All events")),
    h("h1", {}, "Audit trail"),
    h("section", { class: "card" },
      h("div", { class: "row filters" }, filter("User", "user"), filter("Volume", "volume")),
      table(["When", "User", "From", "Command"], rows, "No command matches. A filter needs the whole name."),
      warnings && h("p", { class: "note more" }, prose(warnings)),
      (cursors.length > 0 || next) && h("nav", { class: "pager", "aria-label": "Pages of the list" },
        h("button", { type: "button", disabled: cursors.length === 0, onclick: () => turn_to(cursors.slice(0, -1)) }, "Newer"),
        h("button", { type: "button", disabled: !next, onclick: () => next && next !== cursors.at(-1) && turn_to([...cursors, next]) }, "Older"))),
  ];
}
