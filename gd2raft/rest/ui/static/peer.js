// @ts-nocheck
// The page of one peer: its role, version, maintenance, disks and bricks.

import { all, get, part, post } from "./api.js";
import { h } from "./dom.js";
import { detach_peer, drain_card, drain_peer, load_drain } from "./drain.js";
import { bytesOf, count, sentence, size } from "./format.js";
import { findings } from "./health.js";
import { all_findings, live } from "./live.js";
import { may } from "./me.js";
import { action, card, field, figure, loading, space, status, table, volume_link, when, wrapped } from "./parts.js";

const ROLES = { leader: "decides every change", voter: "can become the leader", learner: "keeps a copy of the configuration" };
const MAINTENANCE = { none: "in service", entering: "entering", active: "in maintenance", healing: "healing" };
let id = "";
let now = {};

export const open = (wanted) => { if (id !== wanted) now = {}; id = wanted; };
export const title = () => now.peer?.name;
export const every_ms = () => (now.maintenance?.pending.length || now.peer?.draining ? 3000 : 30_000);
const path = (peer, more = "") => `/v1/peers/${part(peer.id)}${more}`;
export const subject = () => ({ name: "This peer", path: path({ id }) });

export async function load(redraw) {
  const mine = now;
  const peer = (mine.peer = (await get(subject().path)).data);
  const parts = {
    member: get("/v1/cluster/status").then((r) => r.data.peers.find((p) => p.id === peer.id)),
    maintenance: get(path(peer, "/maintenance")).then((r) => r.data),
    capacity: get(`/v1/capacity?peer=${peer.id}`).then((r) => r.data.peers[0]),
    readings: get(`/v1/disks?peer=${peer.id}`).then((r) => r.data[0]),
    volumes: all("/v1/volumes"),
    drain: peer.draining ? load_drain(peer.id) : Promise.resolve(null),
  };
  await Promise.all(Object.entries(parts).map(async ([key, asked]) => {
    mine[key] = await asked.catch(() => null);
    redraw();
  }));
}

export function show() {
  const { peer, member, maintenance, capacity, readings, volumes } = now;
  if (!peer) return loading();
  const mine = all_findings().filter((f) => f.about["peer-id"] === peer.id);
  const zone = peer.metadata._zone === peer.id ? "no zone" : `zone ${peer.metadata._zone}`;
  return [
    h("div", { class: "row" }, h("p", { class: "back" }, h("a", { href: "#/peers" }, "All peers")), actions(peer)),
    h("div", { class: "row head" }, h("h1", {}, wrapped(peer.name)), status(...state_of(peer))),
    h("section", { class: "tiles" },
      figure("Role", member?.role ?? "–", ROLES[member?.role]),
      figure("Version", member?.version ?? "–", `${peer["peer-addresses"].join(", ")}, ${zone}`),
      figure("Space", capacity?.size.capacity ? `${size(capacity.size.free)} free` : "–", capacity?.size.capacity ? space(capacity.size) : capacity?.error || "no bricks or devices"),
      figure("Maintenance", MAINTENANCE[maintenance?.state] ?? "–", maintenance?.pending[0]?.what)),
    mine.length > 0 && card("What to do", findings(all_findings().filter((f) => mine.some((own) => own === f || own.id === f.cause)))),
    drain_card(now.drain),
    card(["Disks", may("admin", true) && peer.online && action("Add a disk", add_disk(peer))], capacity === undefined ? loading() : disk_table(capacity?.disks ?? [])),
    card("Bricks", volumes === undefined ? loading() : brick_table(peer, volumes ?? [], mine, capacity)),
    card("Disk health", readings === undefined ? loading() : reading_table(readings)),
  ];
}

export function state_of(peer) {
  if (peer["in-maintenance"]) return ["warn", "maintenance"];
  if (!peer.online) return ["bad", "offline"];
  return peer.draining ? ["busy", "draining"] : ["ok", "online"];
}

const disk_table = (disks) =>
  table(["Disk", "Type", "Space", "For new bricks", "Bricks"], disks.map((d) => ({
    key: `${d.kind} ${d.path}`,
    cells: [h("strong", {}, wrapped(d.path)), d.kind === "device" ? `${d.type} device` : d.type, space(d.size), size(d.available), String(d.bricks)],
  })), "This peer did not report any disks.");

const reading_table = (readings) =>
  table(["Brick", "Disk", "State", "Last reading"], (readings?.disks ?? []).map((d) => ({
    key: `${d.path} ${d.device}`,
    cells: [
      h("strong", {}, d.volume ? wrapped(d.path) : "State directory"),
      h("span", {}, d.device || "–", h("span", { class: "quiet" }, ` ${d.model} ${d.serial}`)),
      status({ good: "ok", failing: "bad" }[d.state] ?? "", d.state),
      h("span", {}, [d.summary, d.error].filter(Boolean).map((text) => `${sentence(text)}. `), h("span", { class: "quiet" }, when(d["read-at"]))),
    ],
  })), sentence(readings?.error || "this peer did not report its disks."));

const add_disk = (peer) => ({
  id: "device-add", title: `Add a disk to ${peer.name}`, verb: "Add", text: "The pool creates bricks on it for volumes that are created by size. A disk must be empty, and becomes an LVM volume group.",
  fields: [field("Disk or directory", "device", { pattern: "/.+", title: "Begin the path with /.", placeholder: "/dev/sdb" }), field("Space to use, for a directory only", "limit", { required: false, placeholder: "all free space" })],
  request: ({ device, limit }) =>
    post(`/v1/devices/${part(peer.id)}`, { device, provisioner: /^\/dev\/(?!shm\/)/.test(device) ? "lvm" : "loop", size: limit ? bytesOf(limit) : 0 }),
});

function brick_table(peer, volumes, found) {
  const state = (volume, brick) => {
    if (volume.state !== "Started" || (peer["in-maintenance"] && !now.maintenance?.["keep-bricks"])) return status("", "stopped");
    if (!peer.online) return status("warn", "unknown");
    const finding = found.find((f) => f.severity !== "info" && f.about.name?.endsWith(`:${brick.path}`));
    return finding ? status("warn", finding.code) : status("ok", "online");
  };
  const rows = volumes.flatMap((v) => v.subvols.flatMap((s) => s.bricks).filter((b) => b["peer-id"] === peer.id).map((b) => ({
    key: b.id,
    cells: [[h("strong", {}, wrapped(b.path)), b.type === "Arbiter" && h("span", { class: "quiet" }, " arbiter")], state(v, b), volume_link(v.name)],
  })));
  return table(["Brick", "State", "Volume"], rows, `No brick of the pool's ${count(volumes.length, "volume")} is on this peer.`, "brief");
}

// A drained peer is detached on the card of its drain.
function leaving(peer) {
  if (!may("admin", true) || peer.draining || !now.volumes || live.health.peers === 1) return false;
  const has_bricks = now.volumes.some((v) => v.subvols.some((s) => s.bricks.some((b) => b["peer-id"] === peer.id)));
  return has_bricks ? drain_peer(peer) : action("Detach", detach_peer(peer), "danger");
}

const actions = (peer) =>
  may("operator", true) && h("div", { class: "actions" }, leaving(peer), peer["in-maintenance"]
    ? action("Exit maintenance", { id: "peer-maintenance-exit", title: `Bring ${peer.name} back`, verb: "Exit maintenance", text: "Its bricks start again, and self-heal copies what they have missed.", request: () => post(path(peer, "/maintenance/exit")) }, "primary")
    : action("Enter maintenance", { id: "peer-maintenance-enter", title: `Take ${peer.name} out of service`, verb: "Enter maintenance", text: "Its bricks stop, so that you can reboot or repair it. This is refused if a volume would go offline.", request: () => post(path(peer, "/maintenance/enter")) }));
