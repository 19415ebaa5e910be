// @ts-nocheck
// The peers page. One square per peer, grouped by zone, fits a thousand peers. A searchable list follows.

import { all, get, post } from "./api.js";
import { h } from "./dom.js";
import { drain_card, drain_peers, load_drain } from "./drain.js";
import { by_name, count, part_of } from "./format.js";
import { all_findings, live } from "./live.js";
import { may } from "./me.js";
import { action, command, field, loading, pager, status, table } from "./parts.js";
import { state_of } from "./peer.js";
import { load_zones, zone_card } from "./zones.js";

const SHOWN = 30;
const MANY = 200;
let peers = null;
let named_zones = [];
let voters = new Set();
let leader = "";
let drain = null;
let wanted = "";
let page = 1;

export const every_ms = () => (drain ? 5000 : Infinity);

export async function load() {
  const [found, consensus] = await Promise.all([all("/v1/peers"), get("/v1/cluster/status?limit=1")]);
  voters = new Set(consensus.data.voters);
  leader = consensus.data.quorum ? consensus.data.leader : "";
  named_zones = found.some((p) => p.metadata._zone !== p.id) ? await load_zones() : [];
  drain = found.some((p) => p.draining) ? await load_drain() : null;
  peers = found.sort((a, b) => by_name(a.name, b.name));
}

export const add_peer = () => ({
  id: "peer-add", title: "Add a peer", verb: "Add", text: "gd2raft must already run on that machine, and it must have no volumes and belong to no other pool.",
  fields: [field("Host name or address", "address", { placeholder: "node2" }), field("Zone, such as its rack (optional)", "zone", { required: false })],
  request: ({ address, zone }) => post("/v1/peers", { addresses: [address.trim()], zone: zone.trim() }),
});

function role_of(peer) {
  if (peer.id === leader) return [" ", status("busy", "leader")];
  return voters.has(peer.id) && [" ", h("span", { class: "quiet whole" }, "voter")];
}

export function show(redraw) {
  if (!peers) return loading();
  const commands = new Map(all_findings().filter((f) => f.code === "PEER_OFFLINE").map((f) => [f.about["peer-id"], f.command]));
  const zones = Map.groupBy(peers, (p) => (p.metadata._zone === p.id ? "" : p.metadata._zone));
  const sorted = peers.toSorted((a, b) => a.online - b.online || (b.id === leader) - (a.id === leader) || voters.has(b.id) - voters.has(a.id));
  const found = sorted.filter((p) => [p.name, p.id, ...p["peer-addresses"], p.metadata._zone].some((t) => t.toLowerCase().includes(wanted.toLowerCase())));
  const { rows, buttons } = pager(found, page, SHOWN, (to) => { page = to; redraw(); });
  const away = peers.filter((p) => !p.online).length;
  return [
    h("div", { class: "row" }, h("h1", {}, "Peers"), may("admin", true) && h("div", { class: "actions" }, peers.length > 1 && drain_peers([...zones.keys()].filter(Boolean).sort(by_name)), action("Add a peer", add_peer(), "primary"))),
    drain_card(drain, peers),
    h("section", { class: "card" },
      h("h2", {}, away ? `${away} of ${count(peers.length, "peer")} ${live.stale ? "not seen" : "offline"}` : `${count(peers.length, "peer")}, all online`),
      h("div", { class: peers.length > MANY ? "zones many" : "zones" }, [...zones].sort(([a], [b]) => by_name(a, b)).map(([zone, members]) =>
        h("figure", { "data-key": zone },
          (zone || zones.size > 1) && h("figcaption", {}, zone || "No zone", " ", h("span", { class: "quiet whole" }, "· ", part_of(members.filter((p) => p.online).length, members.length))),
          h("div", { class: "squares", role: "img", "aria-label": `${members.filter((p) => p.online).length} of ${members.length} online` },
            members.map((p) => h("i", { class: p.online ? "ok" : "bad", title: `${p.name}: ${p.online ? "online" : "offline"}` }))))))),
    zone_card(named_zones),
    h("section", { class: "card" },
      h("label", { class: "search" }, "Find", h("input", { type: "search", value: wanted, placeholder: "name, address, zone or id", oninput: (e) => { wanted = e.target.value; page = 1; redraw(); } })),
      table(["Peer", "State", "Zone", "Address", "Id"], rows.map((p) => ({
        key: p.id,
        cells: [
          [h("strong", {}, h("a", { class: "name", href: `#/peers/${p.id}` }, p.name)), role_of(p)],
          p.online || p["in-maintenance"] ? status(...state_of(p)) : [status("bad", live.stale ? "not seen" : "offline"), commands.has(p.id) && command(commands.get(p.id))],
          p.metadata._zone === p.id ? "–" : p.metadata._zone,
          p["peer-addresses"].join(", "),
          h("code", { class: "whole", title: p.id }, p.id.slice(0, 8)),
        ],
      })), "No peer matches.", "brief"),
      buttons),
  ];
}
