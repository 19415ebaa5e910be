// The page that accounts for each volume: its space, growth, snapshots and latest check.

import { get, part } from "./api.js";
import { h } from "./dom.js";
import { by_name, count, size } from "./format.js";
import { here } from "./me.js";
import { loading, pager, space, status, table, volume_link, when } from "./parts.js";

/**
 * @typedef {{name: string, size: {capacity: number, used: number, free: number}, complete: boolean,
 *   quota: number | null, "growth-per-day": number | null, snapshots: number, "held-by-snapshots": number | null,
 *   "last-good-snapshot": string | null, "last-good-check": string | null, problems: number}} Usage
 */

const SHOWN = 50;
const HEADS = ["Volume", "Space", "Growth per day", "Snapshots", "Last good snapshot", "Last good check"];

/** @type {Usage[] | null} */
let volumes = null;
let page = 1;

export const every_ms = () => 60_000;

export async function load() {
  const { volume } = here();
  /** @type {Usage[]} */
  const found = (await get(volume ? `/v1/usage?volume=${part(volume)}` : "/v1/usage")).data;
  volumes = found.toSorted((a, b) => by_name(a.name, b.name));
}

/** @param {Usage} usage */
const space_of = (usage) => [
  space(usage.size),
  usage.quota !== null && h("div", { class: "quiet" }, `quota ${size(usage.quota)}`),
  !usage.complete && status("warn", "incomplete"),
];

/** @param {Usage} usage */
const growth = ({ "growth-per-day": bytes }) => (bytes === null ? "not known yet" : `${bytes < 0 ? "−" : "+"}${size(Math.abs(bytes))}`);

/** @param {Usage} usage */
const snapshots = ({ snapshots: number, "held-by-snapshots": held }) =>
  (number === 0 ? "–" : `${number}, holding ${held === null ? "an unknown amount" : size(held)}`);

/** @param {Usage} usage */
const check = (usage) => (usage.problems > 0 ? status("bad", count(usage.problems, "problem")) : when(usage["last-good-check"]) || "never");

/** @param {() => void} redraw */
export function show(redraw) {
  if (!volumes) return loading();
  const { rows, buttons } = pager(volumes, page, SHOWN, (/** @type {number} */ to) => { page = to; redraw(); });
  const cells = rows.map((/** @type {Usage} */ usage) => ({
    key: usage.name,
    cells: [h("strong", {}, volume_link(usage.name)), space_of(usage), growth(usage), snapshots(usage), when(usage["last-good-snapshot"]) || "–", check(usage)],
  }));
  return [
    h("p", { class: "back" }, h("a", { href: "#/volumes" }, "All volumes")),
    h("h1", {}, "Usage"),
    h("section", { class: "card" }, table(HEADS, cells, "There are no volumes yet."), buttons,
      h("p", { class: "quiet more" }, "Sizes count each file once, and snapshots hold their space in addition. Growth is the average of the last week.")),
  ];
}
