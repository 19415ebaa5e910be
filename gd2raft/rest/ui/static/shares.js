// The page that shows the SMB shares, the peer that has each address, and the connected clients.

import { get } from "./api.js";
import { h } from "./dom.js";
import { card, command, loading, status, table, volume_link, wrapped } from "./parts.js";

const COLOURS = { serving: "ok", maintenance: "busy", unknown: "warn" };
const SETTINGS = { "read-only": "read-only", guests: "guests", "previous-versions": "previous versions" };
let now = null;

export const every_ms = () => (now?.addresses.length ? 10_000 : Infinity); // Clients and failovers cause no event.

export async function load() {
  now = (await get("/v1/smb")).data;
}

export function show() {
  if (!now) return loading();
  return [h("h1", {}, "Shares"), now.addresses.length ? [shares(), servers(), clients()] : unused()];
}

const unused = () => card("SMB",
  h("p", { class: "empty" }, "The pool does not serve Windows clients. To start, choose an unused address of their network:"),
  command("gd2 share setup ADDRESS/PREFIX"));

const access = (share) => [...share.users, ...share.networks, ...Object.keys(SETTINGS).filter((key) => share[key]).map((key) => SETTINGS[key])].join(", ");
const state = (kind, text, problem) => [status(kind, text), problem && h("div", { class: "quiet" }, problem)];

const shares = () => card("SMB shares", table(["Name", "Volume", "Directory", "Settings", "State"], now.shares.map((share) => ({
  key: share.name,
  cells: [[h("strong", {}, wrapped(share.name)), share.comment && h("div", { class: "quiet" }, share.comment)], volume_link(share.volume), wrapped(share.path),
    access(share), share.problem ? state("bad", "unavailable", share.problem) : status("ok", "available")],
})), "No directory is shared. Add one with gd2 share add."));

const addresses_of = (peer) => now.addresses.filter((each) => each.peer === peer).map((each) => each.address).join(", ");

const servers = () => card("Servers",
  addresses_of("") && h("p", { class: "note bad" }, `No peer has ${addresses_of("")}.`),
  table(["Peer", "Floating address", "State"], now.peers.map((peer) => ({
    key: peer.name,
    cells: [wrapped(peer.name), addresses_of(peer.name), state(COLOURS[peer.state] ?? "bad", peer.state, peer.problem)],
  }))));

const clients = () => card("Clients", table(["Address", "User", "Share", "Peer"],
  now.clients.map((client, i) => ({ key: String(i), cells: [client.address, client.user, wrapped(client.share), wrapped(client.peer)] })),
  "No clients are connected."));
