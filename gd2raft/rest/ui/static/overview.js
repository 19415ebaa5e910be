// @ts-nocheck
// The overview page: the pool's health, space and load, its volumes, what to do about problems, and recent events.

import { all, get, part } from "./api.js";
import { h } from "./dom.js";
import { count, part_of, size } from "./format.js";
import { entries_of, findings, overall } from "./health.js";
import * as jobs from "./jobs.js";
import { all_findings, live } from "./live.js";
import { here, may } from "./me.js";
import { action, card, command, events, folded, newest_first, space } from "./parts.js";
import { add_peer } from "./peers.js";
import { load_history, pool_charts } from "./pool_charts.js";
import { refill_card } from "./refills.js";
import { by_trouble, volume_table } from "./volumes.js";

const VOLUMES_SHOWN = 8;
const SPACE_MS = 60_000;
let capacity = null;
let history = { names: [], samples: [] };
let all_volumes = [];
let refills = [];
let offline = 0;
let measured = { at: 0, volumes: "" };

export const every_ms = () => Math.min(jobs.every_ms(), refills.length ? 5000 : SPACE_MS);

// Measuring the space and the load queries every peer with bricks, so an event alone does not repeat it.
export async function load(redraw) {
  const offline_peers = may("viewer", true) ? all("/v1/peers?online=false") : [];
  [all_volumes, { data: refills }, { length: offline }] = await Promise.all([all("/v1/volumes"), get("/v1/refills"), offline_peers, jobs.load()]);
  redraw();
  const volumes = all_volumes.map((v) => v.id + v.state + v.subvols.length + v.options["diagnostics.count-fop-hits"]).join();
  if (volumes === measured.volumes && Date.now() - measured.at < SPACE_MS / 2) return;
  measured = { at: Date.now(), volumes };
  const measuring = get(`/v1/capacity${here().volume ? `?volume=${part(here().volume)}` : ""}`).then((r) => r.data, () => null);
  [capacity, history] = await Promise.all([measuring, load_history(all_volumes)]);
}

const found = (code) => all_findings().filter((f) => f.code === code).length;

const tile = (label, value, more, href, kind = "") =>
  h("a", { class: `tile ${kind}`, href }, h("span", { class: "label" }, label), h("strong", {}, value), h("span", { class: "quiet" }, more));

// Snapshots and empty bricks take space that the volumes' own figures do not show.
function other_space() {
  const { snapshots, devices } = capacity;
  return [
    snapshots > 0 && h("div", {}, `Snapshots hold ${size(snapshots)} of the disks`),
    devices?.capacity > 0 && h("div", {}, `${size(devices.available)} of ${size(devices.capacity)} on devices is not allocated`),
  ];
}

export function show() {
  const { muted, peers, volumes, started } = live.health;
  const causes = new Set(live.health.findings.filter((f) => f.severity !== "info").map((f) => f.cause || f.id));
  // Maintenance mutes the findings that it causes, so only its own notice explains a degraded volume.
  const rank = (f) => (causes.has(f.cause || f.id) ? "wrong" : f.code === "PEER_MAINTENANCE" ? "maintenance" : "notes");
  const { wrong = [], maintenance = [], notes = [] } = Object.groupBy(live.health.findings, rank);
  const states = Object.groupBy(Object.values(live.health["volume-states"]).filter((v) => v.state !== "serving"), (v) => v.state);
  const down = states.unavailable?.length ?? 0, impaired = Object.values(states).flat().length;
  const others = [...Object.entries(states).map(([state, list]) => [list.length, state]), [volumes - started, "not started"]].filter(([n]) => n).map((each) => each.join(" "));
  const running = jobs.running();
  return [
    verdict(wrong, down, impaired),
    h("section", { class: "tiles", "aria-label": "At a glance" },
      may("viewer", true) && tile("Peers online", part_of(peers - offline, peers), offline ? `${offline} ${live.stale ? "not seen" : "offline"}` : "none offline", "#/peers", offline ? "warn" : ""),
      tile("Volumes healthy", volumes ? part_of(started - impaired, volumes) : "0", others.join(", ") || (volumes ? "all serving" : "none yet"), "#/volumes", down || states.damaged ? "bad" : impaired ? "warn" : ""),
      capacity?.usable?.capacity > 0 && tile("Space for files", `${size(capacity.usable.free)} free`, [space(capacity.usable), other_space()], "#/volumes"),
      tile("Jobs running", String(running.length), running.length ? "moving data" : refills.length ? "self-heal is filling bricks" : "no data is being moved", "#/jobs")),
    wrong.length > 0 && card("What to do", findings(wrong)),
    maintenance.length > 0 && card("Maintenance", findings(maintenance)),
    refill_card(refills),
    running.length > 0 && card("Running", jobs.job_table(running)),
    pool_charts(all_volumes, capacity, history),
    all_volumes.length > 0 && card("Volumes", volume_table(by_trouble(all_volumes).slice(0, VOLUMES_SHOWN), (v) => capacity?.volumes.find((each) => each.name === v.name)?.size),
      all_volumes.length > VOLUMES_SHOWN && h("p", { class: "more" }, h("a", { href: "#/volumes" }, `All ${count(all_volumes.length, "volume")}`))),
    volumes === 0 && may("admin") && overall() === "ok" && first_steps(peers),
    card("What has changed", events(folded(newest_first(live.events)).slice(0, 8)), h("p", { class: "more" }, h("a", { href: "#/events" }, "All events"))),
    notes.length > 0 && card("Notices", findings(notes)),
    muted.length > 0 && h("details", { class: "card" }, h("summary", {}, `${count(muted.length, "finding")} muted`), findings(muted)),
  ];
}

function verdict(wrong, down, impaired) {
  const kind = overall();
  const numbers = [...Map.groupBy(entries_of(wrong), (e) => e.severity)].map(([severity, list]) => count(list.flatMap((e) => e.causes).length, severity));
  const muted = live.health.muted.length ? [`${count(live.health.muted.length, "finding")} muted`] : [];
  const title = { "": "Health is unknown", ok: "All is well", warn: live.health.healthy ? `Clients are served, but ${count(impaired, "volume is", "volumes are")} not healthy` : "The pool needs attention" }[kind]
    ?? (down ? `Clients can't use ${count(down, "volume")}` : found("NO_QUORUM") ? "No quorum: configuration changes are refused" : "Problems affect clients or configuration changes");
  const well = live.health.started ? "Clients can use every started volume." : "No volume is started yet.";
  return h("section", { class: `verdict ${kind}`, role: "status" }, h("h1", {}, title),
    kind && h("p", {}, [...numbers, ...muted].join(", ") || well));
}

const first_steps = (peers) =>
  card("First steps",
    peers === 1 && h("p", {}, "This is the only peer in the pool. ", action("Add a peer", add_peer())),
    h("p", { class: "more" }, h("a", { href: "#/volumes" }, "Create a volume"), " here, or on a peer:"),
    command("gd2 volume create data replica 3 node{1,2,3}:/bricks/data && gd2 volume start data"));
