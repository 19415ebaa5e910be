// @ts-nocheck
// Drains: the dialogs that preview and start one, and the card that shows the progress.

import { all, del, get, part, post } from "./api.js";
import { h } from "./dom.js";
import { ago, count, size } from "./format.js";
import { may } from "./me.js";
import { action, bar, card, choice, field, prose, status, table, volume_link } from "./parts.js";

const ROWS = 10;
const STAYS = 5;
const STATES = { moving: ["busy", "moving"], waiting: ["warn", "waiting"], blocked: ["warn", "needs you"], done: ["ok", "done"] };
const OPEN_FILES = "Files that are open while a brick moves can lose changes, and a virtual machine can lose its disk.";

const host_of = (brick) => brick.split(":/")[0];
const names_in = (text) => text.split(/[\s,]+/).filter(Boolean);
const query_of = ({ zone, peers, to }) => (zone ? `zone=${part(zone)}` : `peers=${part(peers.join(","))}`) + (to ? `&to=${part(to)}` : "");
const with_target = (selection, to) => (to.trim() ? { ...selection, to: to.trim() } : selection);
const target_field = () => field("New peer for the bricks in directories, which keep their paths (optional)", "to", { required: false });
const more = (number) => number > 0 && h("p", { class: "quiet" }, `… and ${number} more.`);
const total = (counts) => Object.values(counts).reduce((sum, number) => sum + number, 0);

const ids_in_zone = (zone, peers) => peers.filter((peer) => peer.metadata._zone === zone).map((peer) => peer.id).sort();

// A request for a zone also covers the peers that have joined it since the dialog opened.
const zone_basis = (zone, peers) => ({
  name: `Zone ${zone}`, facts: ids_in_zone(zone, peers),
  load: async () => ids_in_zone(zone, await all("/v1/peers")),
});

// A daemon that is too old for drains has none.
export const load_drain = (peer) => get(peer ? `/v1/drain?peers=${part(peer)}` : "/v1/drain").then((answer) => answer.data, () => null);

const stays = (report) => [
  report.stays.length > 0 && h("h3", {}, "These stay until you act"),
  report.stays.slice(0, STAYS).map((stay) => h("p", {}, prose(stay.what), " ", h("span", { class: "quiet" }, prose(stay.do)))),
  more(total(report.staying) - STAYS),
];

function offline_note(peer) {
  const since = peer["offline-since"] ? `went offline ${ago(peer["offline-since"])}` : "has just gone offline";
  return h("p", {}, `${peer.name} ${since}. Its bricks are copied in full, so wait instead if it can return soon.`);
}

// Describe the dialog that shows what the drain would do. `selection` has either `peers` or `zone`.
async function preview(selection, name) {
  const basis = selection.zone && zone_basis(selection.zone, await all("/v1/peers"));
  const found = (await get(`/v1/drain/preview?${query_of(selection)}`)).data;
  const rows = found.moves.slice(0, ROWS).map((move) => ({ key: move.brick, cells: [move.volume, host_of(move.brick), [host_of(move.target), move.note && h("div", { class: "quiet" }, prose(move.note))]] }));
  const bytes = found.moves.every((move) => move.size) ? ` (${size(found["moving-size"])})` : "";
  const amount = `This moves ${count(found.moving, "brick")}${bytes}.`;
  const fit = total(found.staying) ? "" : " All bricks fit.";
  return {
    id: "drain-start", title: `Drain ${name}`, verb: "Drain", danger: true, basis,
    text: found.moving ? amount + (found.fits ? fit : " Not all bricks fit.") : "No brick moves automatically.",
    fields: [
      found.peers.filter((peer) => !peer.online).slice(0, STAYS).map(offline_note),
      rows.length > 0 && table(["Volume", "From", "To"], rows, ""),
      more(found.moving - ROWS),
      stays(found),
    ],
    request: () => post("/v1/drain", selection),
  };
}

export const drain_peer = (peer) => action("Drain", {
  id: "drain-peer", title: `Drain ${peer.name}`, verb: "Preview",
  text: "A drain moves the peer's bricks to other peers, so that you can detach it. The preview changes nothing.",
  fields: target_field(),
  next: ({ to }) => preview(with_target({ peers: [peer.id] }, to), peer.name),
});

export const drain_peers = (zones) => action("Drain peers", {
  id: "drain-peers", title: "Drain peers", verb: "Preview",
  text: "A drain moves the bricks of some peers to the others, so that you can detach them. The preview changes nothing.",
  fields: [
    field("Peers, separated by commas", "peers", { required: !zones.length, placeholder: "node7, node8" }),
    zones.length > 0 && choice("Or a whole zone", "zone", [["", "–"], ...zones.map((zone) => [zone, zone])], ""),
    target_field(),
  ],
  next: ({ peers, zone, to }) => {
    if (Boolean(zone) === Boolean(names_in(peers).length)) throw new Error("Name either some peers or a zone.");
    return zone ? preview(with_target({ zone }, to), `zone ${zone}`) : preview(with_target({ peers: names_in(peers) }, to), names_in(peers).join(", "));
  },
});

const detaching = (name, leaving, path) => ({
  verb: "Detach", danger: true, confirm: name,
  text: `This removes ${count(leaving.length, "peer")} from the pool, and changes the pool's secret. That ends the dashboard's sessions of all users, so you must log in again.`,
  request: () => del(path, { force: leaving.some((peer) => !peer.online) }),
  done: () => { location.hash = "#/peers"; },
});

export const detach_peer = (peer) => ({ id: "peer-detach", title: `Detach ${peer.name}`, ...detaching(peer.name, [peer], `/v1/peers/${part(peer.id)}`) });

const detach_zone = (zone, members) => ({
  id: "zone-detach", title: `Detach zone ${zone}`, basis: zone_basis(zone, members),
  ...detaching(zone, members, `/v1/zones/${part(zone)}/peers`),
});

// Offer to detach a zone if all of its peers are drained, and otherwise one peer at a time.
function detach(drained, everyone) {
  const { zone } = drained[0];
  const members = everyone.filter((peer) => peer.metadata._zone === zone);
  const is_zone = members.length > 1 && members.every((peer) => peer.draining);
  const wish = is_zone ? detach_zone(zone, members) : detach_peer(drained[0]);
  return action(wish.title, wish, "primary");
}

function buttons(drain, everyone) {
  const peers = drain.peers.map((peer) => peer.id);
  const in_use = [...new Set(drain.stays.filter((stay) => ["open-files", "warning"].includes(stay.reason)).map((stay) => stay.volume))];
  return [
    drain.staying.directory > 0 && action("Choose a new peer", {
      id: "drain-target", title: "Choose a new peer for the bricks in directories", verb: "Preview",
      text: "The bricks keep their paths on the new peer. The preview changes nothing.",
      fields: [choice("Drained peer", "peer", drain.peers.map((peer) => [peer.id, peer.name])), field("New peer", "to")],
      next: ({ peer, to }) => preview(with_target({ peers: [peer] }, to), drain.peers.find((each) => each.id === peer).name),
    }, "primary"),
    in_use.length > 0 && action("Accept warnings", {
      id: "drain-accept-warnings", title: "Move bricks despite their warnings", verb: "Accept", danger: true, text: OPEN_FILES,
      fields: field("Volumes, separated by commas", "volumes", { placeholder: in_use.slice(0, 3).join(", ") }),
      request: ({ volumes }) => post("/v1/drain", { peers, accept: names_in(volumes) }),
    }),
    drain.staying["mount-point"] > 0 && peers.length === 1 && action("Accept a mount point", {
      id: "drain-accept-mount-point", title: "Accept another mount point", verb: "Accept", danger: true,
      text: "New bricks may then be created on that file system of the new peer. Mount the right disk instead if it is only missing.",
      fields: field("Mount point", "path", { placeholder: "/data" }),
      request: ({ path }) => post("/v1/drain", { peers, "mount-points": [path.trim()] }),
    }),
    action("Cancel the drain", {
      id: "drain-cancel", title: "Cancel the drain", verb: "Cancel the drain",
      text: `The drain of ${count(peers.length, "peer")} ends. No further brick moves, and none moves back.`,
      request: () => post("/v1/drain/cancel", { peers }),
    }),
    drain.state === "done" && detach(drain.peers, everyone),
  ];
}

function work_row(work, state) {
  const filled = work.fraction === null ? "" : `, ${Math.round(100 * work.fraction)} %`;
  const shown = work.obstacle ? [status("warn", "waiting"), " ", prose(work.obstacle)] : status(state === "filling" ? "busy" : "", state + filled);
  return { key: work.brick, cells: [volume_link(work.volume), shown, host_of(work.brick), work.size ? size(work.size) : "–"] };
}

// `everyone` holds all peers of the pool, if the page knows them.
export function drain_card(drain, everyone = []) {
  if (!drain || drain.state === "none") return false;
  const full = drain.bricks - drain.left - drain.filling;
  const rows = [...drain.refills.map((work) => work_row(work, "filling")), ...drain.queued.map((work) => work_row(work, "queued"))];
  const names = drain.peers.slice(0, ROWS).map((peer) => peer.name).join(", ");
  const staying = total(drain.staying) - (drain.staying.snapshot ?? 0);
  return card(["Drain", may("admin", true) && buttons(drain, everyone)],
    h("p", {}, status(...STATES[drain.state]), " ", drain.peers.length > ROWS ? `${names} and ${drain.peers.length - ROWS} more` : names),
    drain.bricks > 0 && bar(full, drain.bricks, `${full} of ${count(drain.bricks, "brick")} moved and full`, "busy"),
    rows.length > 0 && table(["Volume", "State", "Peer", "Size"], rows.slice(0, ROWS), "", "brief"),
    more(drain.left + drain.filling - staying - ROWS),
    stays(drain));
}
