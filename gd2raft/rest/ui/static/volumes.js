// @ts-nocheck
// The list of volumes. Sizes require a query to the peers, so only the visible rows load them.

import { all, get, part } from "./api.js";
import { create } from "./create.js";
import { h } from "./dom.js";
import { by_name, count } from "./format.js";
import { with_causes } from "./health.js";
import { all_findings, live, load_page } from "./live.js";
import { may } from "./me.js";
import { action, loading, pager, space, status, table, volume_link } from "./parts.js";

const SHOWN = 25;
let volumes = null;
const sizes = new Map();
let wanted = "";
let page = 1;

export async function load(redraw) {
  volumes = (await all("/v1/volumes")).sort((a, b) => by_name(a.name, b.name));
  redraw();
  for (const volume of rows().rows) { // One at a time, so that health requests are not delayed.
    const asked = volume.state === "Started" && get(`/v1/volumes/${part(volume.name)}/status`).catch(() => null);
    sizes.set(volume.name, (await asked)?.data);
  }
}

const rows = (go) => pager(by_trouble(volumes.filter((v) => v.name.toLowerCase().includes(wanted.toLowerCase()))), page, SHOWN, go);

// Return the volumes with the unhealthy ones first.
export function by_trouble(list) {
  const ranks = new Map(list.map((v) => [v, { bad: 0, warn: 1 }[state_of(v)[0]] ?? 2]));
  return list.toSorted((a, b) => ranks.get(a) - ranks.get(b));
}

// Return the volume's findings, including those about peers and services that affect it.
export const findings_of = (volume) => with_causes(all_findings().filter((f) => f.volumes.includes(volume.name)));

// Return the state that the daemon has computed, as [colour, label].
export function state_of(volume) {
  if (volume.state !== "Started") return ["", volume.state === "Created" ? "not started" : "stopped"];
  const states = live.health["volume-states"];
  const { state = "serving", remark = "" } = Object.hasOwn(states, volume.name) ? states[volume.name] : {};
  const label = remark || state;
  return [{ serving: "ok", unavailable: "bad", damaged: "bad" }[label] ?? "warn", label];
}

export const shape = (v) => {
  const sets = v["distribute-count"];
  if (v["disperse-count"]) return `${sets} × (${v["disperse-data-count"]} + ${v["disperse-redundancy-count"]})`;
  if (v["replica-count"] > 1) return `${sets} × ${v["arbiter-count"] ? `(${v["replica-count"] - v["arbiter-count"]} + ${v["arbiter-count"]})` : v["replica-count"]}`;
  return count(sets, "brick");
};

export function show(redraw) {
  if (!volumes) return loading();
  const { rows: shown, buttons } = rows((to) => { page = to; redraw(); load_page(); });
  return [
    h("div", { class: "row" }, h("h1", {}, "Volumes"),
      h("div", { class: "actions" }, h("a", { href: "#/usage" }, "Usage and growth"), may("operator", true) && action("Create a volume", create, "primary"))),
    h("section", { class: "card" },
      volumes.length > SHOWN && h("label", { class: "search" }, `Find among ${count(volumes.length, "volume")}`, h("input", { type: "search", value: wanted, oninput: (e) => { wanted = e.target.value; page = 1; redraw(); load_page(); } })),
      volume_table(shown, (v) => sizes.get(v.name)?.size, wanted ? "No volume matches." : "There are no volumes yet."),
      buttons),
  ];
}

export const volume_table = (list, size_of, empty) =>
  table(["Volume", "State", "Type", "Space", "Bricks"], list.map((v) => ({
    key: v.id,
    cells: [
      h("strong", {}, volume_link(v.name)),
      status(...state_of(v)),
      [v.type.toLowerCase(), " ", h("span", { class: "quiet" }, shape(v))],
      space(size_of(v)),
      String(v.subvols.reduce((n, s) => n + s.bricks.length, 0)),
    ],
  })), empty, "brief");
