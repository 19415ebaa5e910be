// @ts-nocheck
// The page of one volume: its bricks, pending heals, clients and load, and the cards of its features.

import { del, get, part, post } from "./api.js";
import { load_charts } from "./chart.js";
import { clients_card, clients_tile, load_clients } from "./clients.js";
import { forced, named } from "./create.js";
import * as diagnose from "./diagnose.js";
import { h } from "./dom.js";
import { bytesOf, count, size } from "./format.js";
import * as georep from "./georep.js";
import { findings } from "./health.js";
import { job_table, runs } from "./jobs.js";
import { live } from "./live.js";
import * as check from "./check.js";
import * as kept from "./kept.js";
import { may } from "./me.js";
import { action as button, events, events_of, field, figure, loading, pager, space, status, table, wrapped } from "./parts.js";
import { refill_card } from "./refills.js";
import { replace_brick } from "./replace_brick.js";
import * as quota from "./quota.js";
import * as snapshots from "./snapshots.js";
import { mounting, options } from "./volume_options.js";
import { findings_of, shape, state_of } from "./volumes.js";

// Each feature has `sources`, the routes that it needs by name, and `show`, which gets their answers.
const FEATURES = [diagnose, check, kept, snapshots, georep, quota];
const BRICKS_SHOWN = 30;
const EACH_BRICK_MS = 200; // Each refresh queries the peers of all bricks several times.
let opened = "";
let now = {};

export const open = (wanted) => { if (opened !== wanted) now = {}; opened = wanted; };
const path = (volume, more = "") => `/v1/volumes/${part(volume.name)}${more}`;
export const subject = () => ({ name: `Volume ${opened}`, path: path({ name: opened }) });

const running = () => (now.jobs || []).filter(runs);
const is_working = () => running().length || now.refills?.length || now.check?.result === "running" || now.kept?.restore?.state === "running";
export const every_ms = () => Math.max(is_working() ? 5000 : 15_000, EACH_BRICK_MS * (now.bricks?.length ?? 0));

// Show each part as soon as it arrives, so that a hung brick does not hide the others.
export async function load(redraw) {
  const mine = now;
  const volume = (mine.volume = (await get(subject().path)).data);
  const started = volume.state === "Started";
  const parts = {
    bricks: path(volume, "/bricks"),
    refills: started && `/v1/refills?volume=${part(volume.name)}`,
    jobs: started && `/v1/jobs?volume=${part(volume.name)}`,
    mount: path(volume, "/mount-line"),
    whole: started && path(volume, "/status"),
    heals: started && volume.subvols[0].type !== "Distribute" && path(volume, "/heal-count"),
    history: started && `/ui/history/${part(volume.name)}`,
    ...Object.assign({}, ...FEATURES.map((feature) => feature.sources(volume))),
  };
  const loads = Object.entries(parts).map(([key, wish]) => [key, wish && get(wish).then((r) => r.data)]);
  await Promise.all([...loads, ["clients", load_clients(volume.name)]].map(async ([key, asked]) => {
    mine[key] = await Promise.resolve(asked).catch(() => null);
    redraw();
  }));
}

export function show(redraw) {
  const { volume, bricks, whole, heals, clients, history } = now;
  if (!volume) return loading();
  const mine = findings_of(volume);
  const started = volume.state === "Started";
  return [
    h("div", { class: "row" }, h("p", { class: "back" }, h("a", { href: "#/volumes" }, "All volumes")), actions(volume)),
    h("div", { class: "row head" }, h("h1", {}, wrapped(volume.name)), status(...state_of(volume))),
    h("section", { class: "tiles" },
      figure("Type", volume.type.toLowerCase(), shape(volume)),
      figure("Space", whole?.size?.capacity ? size(whole.size.free) + " free" : "–", whole && space(whole.size)),
      heals && figure("To heal", heal_total(volume, heals), "files and directories"),
      started && clients && clients_tile(clients)),
    mine.length > 0 && h("section", { class: "card" }, h("h2", {}, "What to do"), findings(mine)),
    refill_card(now.refills || []),
    running().length > 0 && h("section", { class: "card" }, h("h2", {}, "Running"), job_table(running())),
    h("section", { class: "card" }, h("h2", {}, "Bricks"), bricks === undefined ? loading() : brick_table(volume, bricks || [], heals || [], redraw)),
    started && now.mount && mounting(now.mount),
    clients && clients_card(clients),
    started && h("section", { class: "card" }, h("h2", {}, "The last hour"), busy(volume, history)),
    FEATURES.map((feature) => feature.show(volume, now, redraw)),
    options(volume),
    h("section", { class: "card" }, h("h2", {}, "What has changed"), events(events_of(live.events, volume.name))),
  ];
}

// Every good brick of a set lists what another has missed, so count only each set's longest list.
export function heal_total(volume, heals) {
  const waiting = new Map(heals.map((b) => [b.info.id, b.entries]));
  return volume.subvols.reduce((n, s) => n + Math.max(...s.bricks.map((b) => waiting.get(b.id) ?? 0)), 0).toLocaleString("en");
}

// A list with several pages begins with the bricks that are offline, hang or have files to heal.
function brick_table(volume, bricks, heals, redraw) {
  const waiting = new Map(heals.map((b) => [b.info.id, b.entries]));
  const sets = new Map(volume.subvols.flatMap((s, i) => s.bricks.map((b) => [b.id, i + 1])));
  const hanging = new Set(findings_of(volume).filter((f) => f.code === "BRICK_HANGS").map((f) => f.about["peer-id"] + f.about.name.slice(f.about.name.indexOf(":/") + 1)));
  const several = volume.subvols.length > 1;
  const replaceable = may("operator", true) && volume.subvols[0].type !== "Distribute";
  const trouble = (b) => (!b.online || hanging.has(b.info["peer-id"] + b.info.path) ? 2 : Number(waiting.get(b.info.id) > 0));
  const sorted = bricks.length > BRICKS_SHOWN ? bricks.toSorted((a, b) => trouble(b) - trouble(a)) : bricks;
  const shown = pager(sorted, now.page ?? 1, BRICKS_SHOWN, (to) => { now.page = to; redraw(); });
  const rows = shown.rows.map((b) => ({
    key: b.info.id,
    cells: [
      [h("strong", {}, b.info.host), wrapped(`:${b.info.path}`), b.info.type === "Arbiter" && h("span", { class: "quiet" }, " arbiter")],
      hanging.has(b.info["peer-id"] + b.info.path) ? status("bad", "hangs") : b.online ? status("ok", "online") : volume.state !== "Started" ? status("", "stopped") : b.known ? status("bad", "offline") : status("warn", "unknown"),
      ...(several ? [String(sets.get(b.info.id))] : []),
      space(b.size),
      waiting.get(b.info.id)?.toLocaleString("en") ?? "–",
      b.port ? h("span", { class: "whole" }, b.port) : "–",
      ...(replaceable ? [h("div", { class: "actions" }, button("Replace", () => replace_brick(volume, b.info)))] : []),
    ],
  }));
  return [table(["Brick", "State", ...(several ? ["Set"] : []), "Space", "To heal", "Port", ...(replaceable ? [""] : [])], rows, "The peers of this volume are not responding."), shown.buttons];
}

function busy(volume, history) {
  if (history === undefined) return loading();
  if (!history) return h("p", { class: "empty" }, "The figures could not be loaded.");
  if (!history.profiled)
    return [h("p", {}, "Start profiling to record this volume's throughput and latency. The last hour of figures is kept."),
      may("operator") && button("Start profiling", { id: "volume-profile", title: `Profile ${volume.name}`, text: "The bricks will count calls and measure their latency.", verb: "Start", request: () => post(path(volume, "/profile/start")) })];
  if (history.samples.length < 2) return h("p", { class: "empty" }, "No figures yet. Running bricks report the first ones within a minute.");
  return [h("div", { class: "charts" }, load_charts(history.samples)),
    history.missing > 0 && h("p", { class: "note more" }, `No figures from ${count(history.missing, "brick")} at present: throughput may be higher than shown.`)];
}

function actions(volume) {
  if (!may("operator")) return false;
  const started = volume.state === "Started";
  const simple = (verb, more, text) => ({ title: `${verb} ${volume.name}`, text, verb, request: () => post(path(volume, more)) });
  return h("div", { class: "actions" },
    !started && button("Start", { id: "volume-start", ...simple("Start", "/start", "This starts the volume's bricks, so that clients can mount it.") }, "primary"),
    started && volume.subvols[0].type !== "Distribute" && button("Heal", { id: "volume-heal", ...simple("Heal", "/heal", "Self-heal starts now instead of at its next scheduled run.") }),
    started && volume["distribute-count"] > 1 && !running().length && button("Rebalance", { id: "volume-rebalance", ...simple("Rebalance", "/rebalance/start", "This moves existing files between the sets. It helps if one set keeps filling while another has room. Stop the programs that change files first, because GlusterFS can lose their changes.") }),
    may("operator", true) && volume.capacity > 0 && button("Resize", resize(volume)),
    may("operator", true) && button("Grow", grow(volume)),
    started && button("Stop", { id: "volume-stop", title: `Stop ${volume.name}`, text: "All clients lose access to the volume until it is started again.", verb: "Stop", danger: true, confirm: volume.name, request: () => post(path(volume, "/stop")) }),
    !started && may("admin") && button("Delete", remove(volume), "danger"));
}

// Only the daemon knows whether the files stay on the bricks, so the dry run adds that to the text.
const remove = (volume) => ({
  id: "volume-delete", title: `Delete ${volume.name}`, verb: "Delete", danger: true, confirm: volume.name, text: "The volume is removed from the pool.",
  request: () => del(path(volume)),
  done: () => { location.hash = "#/volumes"; },
});

const resize = (volume) => ({
  id: "volume-resize", title: `Resize ${volume.name}`, verb: "Resize",
  text: `The volume has ${size(volume.capacity)}. Its bricks grow where they are, while clients keep working. A volume cannot be made smaller.`,
  fields: field("New total size", "size", { placeholder: size(2 * volume.capacity) }),
  request: (typed) => post(path(volume, "/resize"), { size: bytesOf(typed.size) }),
});

const GROWN = "New files use the new space without a rebalance. Existing files stay where they are. If the volume is sharded, rebalance it before an old brick is 90 % full.";

const grow = (volume) =>
  volume.capacity
    ? { id: "volume-grow-by-size", title: `Grow ${volume.name}`, verb: "Grow", text: `This adds sets of bricks. Use Resize instead if the bricks have room to grow where they are. ${GROWN}`, fields: [h("label", {}, "By", h("input", { name: "size", required: true, placeholder: "100 GiB" }))],
        request: ({ size: text }) => post(path(volume, "/expand"), { size: bytesOf(text) }) }
    : { id: "volume-add-bricks", title: `Grow ${volume.name}`, verb: "Add bricks", text: `Add bricks in complete sets of ${count(volume.subvols[0].type === "Distribute" ? 1 : volume.subvols[0].bricks.length, "brick")}. ${GROWN}`,
        fields: [h("label", {}, "Bricks, one per line", h("textarea", { name: "bricks", rows: 3, required: true, spellcheck: "false", placeholder: "node4:/bricks/data" })), forced()],
        request: ({ bricks, force }) => post(path(volume, "/expand"), named(bricks, force)) };
