// The machines that may mount, that have mounted and that were refused: the pool's page and a volume's card.

import { get, part, post } from "./api.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { live } from "./live.js";
import { may } from "./me.js";
import { action, card, command, field, figure, loading, pager, prose, table, volume_link, when, wrapped } from "./parts.js";

/**
 * @typedef {{volume: string, machine: string, version: string, since: string | null}} Mount
 * @typedef {{volume: string, address: string, reason: string, why: string, command: string, at: string}} Refusal
 * @typedef {{volume: string, allowed: string[], "follows-pool": boolean, "own-lists": Record<string, string[]>,
 *   mounts: Mount[], refused: Refusal[], incomplete: string[]}} Clients
 */

const SHOWN = 30;
const NAMED_MAX = 4;
const EACH_PEER_MS = 100;
const UNLISTED = ["volfile", "bricks"]; // The reasons for a refusal that an entry in the list removes.

/** @type {{volume: string, at: number, clients: Clients} | null} */
let latest = null;
let edited_at = 0;
let page = 1;

/** Return the path of a volume's list, or of the pool's for "". @param {string} volume */
const path = (volume) => (volume ? `/v1/volumes/${part(volume)}/clients` : "/v1/clients");

/**
 * Load the clients of a volume, or of the pool for "". That queries every peer, so a large pool is asked less often.
 * @param {string} volume
 */
export async function load_clients(volume) {
  if (latest?.volume === volume && latest.at > edited_at && Date.now() - latest.at < EACH_PEER_MS * (live.health?.peers ?? 0)) return latest.clients;
  const at = Date.now();
  /** @type {Clients} */
  const clients = (await get(path(volume))).data;
  latest = { volume, at, clients };
  return clients;
}

function expire() {
  edited_at = Date.now();
}

/** @param {string} volume */
const may_edit = (volume) => (volume ? may("operator") : may("admin", true));

/** @param {string} volume */
const allow = (volume, address = "") => ({
  id: "client-allow", title: `Admit clients to ${volume || "the pool"}`, verb: "Admit",
  text: volume ? "Root on these machines can read and change every file of this volume." : "Root on these machines can read and change every file of the volumes that have no list of their own.",
  fields: [field("Addresses or networks, separated by commas", "addresses", { value: address, placeholder: "10.0.0.0/24" })],
  request: (/** @type {{addresses: string}} */ typed) => post(`${path(volume)}/allow`, { addresses: typed.addresses.split(/[\s,]+/).filter(Boolean) }),
  done: expire,
});

/** @param {string} volume @param {string} entry */
const remove = (volume, entry) => ({
  id: "client-remove", title: `Remove ${entry} from the list of ${volume || "the pool"}`, verb: "Remove", danger: true,
  text: "Machines that only this entry admits can no longer mount.",
  request: () => post(`${path(volume)}/remove`, { addresses: [entry] }),
  done: expire,
});

/** @param {Clients} clients */
function admitted({ volume, allowed }) {
  const rows = allowed.map((entry) => ({
    key: entry,
    cells: [h("strong", {}, entry === "*" ? "* (every machine)" : wrapped(entry)),
      ...(may_edit(volume) ? [h("div", { class: "actions" }, action("Remove", remove(volume, entry), "danger", `Remove ${entry}`))] : [])],
  }));
  return table(["Admitted", ...(may_edit(volume) ? [""] : [])], rows, "No client is admitted yet. Only root on a peer can mount.");
}

/** Offer the list that has refused the machine, if the user may edit it. @param {Clients} clients @param {Refusal} refusal */
function admission(clients, refusal) {
  const follows_pool = clients.volume ? clients["follows-pool"] : !Object.hasOwn(clients["own-lists"], refusal.volume);
  const list = follows_pool && may_edit("") ? "" : refusal.volume;
  return UNLISTED.includes(refusal.reason) && may_edit(list) && action("Admit", allow(list, refusal.address), "", `Admit ${refusal.address}`);
}

/** @param {Clients} clients */
const refused = (clients) =>
  table(["Machine", "Volume", "When", "Why"], clients.refused.slice(0, SHOWN).map((refusal) => ({
    key: `${refusal.volume} ${refusal.address}`,
    cells: [h("strong", {}, refusal.address), volume_link(refusal.volume), when(refusal.at),
      [prose(refusal.why), h("div", { class: "remedy" }, refusal.command && command(refusal.command), admission(clients, refusal))]],
  })), "No machine was refused in the last hour.");

/** @param {Mount[]} mounts */
const mount_table = (mounts) =>
  table(["Mounted on", "Volume", "Version", "Since"], mounts.map((mount) => ({
    key: `${mount.volume} ${mount.machine}`,
    cells: [h("strong", {}, wrapped(mount.machine)), volume_link(mount.volume), mount.version || "–", when(mount.since) || "–"],
  })), "No volume is mounted.", "brief");

/** @param {string[]} names */
const some = (names) => names.slice(0, NAMED_MAX).join(", ") + (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "");

/** @param {Clients} clients */
const gaps = ({ incomplete }) =>
  incomplete.length > 0 && h("p", { class: "note more" }, `Some clients may be missing, because ${count(incomplete.length, "peer")} did not report all of them: ${some(incomplete)}.`);

/** @param {Clients} clients */
export const clients_tile = ({ mounts, incomplete }) =>
  figure("Clients", String(mounts.length), some([...new Set(mounts.map((mount) => mount.machine))]) || (incomplete.length ? "none reported" : "not mounted anywhere"));

/** @param {Clients} clients */
export const clients_card = (clients) =>
  card(["Clients", may_edit(clients.volume) && action("Admit clients", allow(clients.volume))],
    h("p", { class: "quiet" }, clients["follows-pool"]
      ? ["This volume follows ", may("viewer", true) ? h("a", { href: "#/clients" }, "the pool's list") : "the pool's list", ". A change here gives it a list of its own."]
      : "This volume has a list of its own, so the pool's list does not apply."),
    admitted(clients),
    clients.refused.length > 0 && [h("h3", { class: "more" }, "Refused in the last hour"), refused(clients)],
    gaps(clients));

export const every_ms = () => 15_000; // A mount causes no event.
export const load = () => load_clients("");

/** @param {() => void} redraw */
export function show(redraw) {
  if (latest?.volume !== "") return loading();
  const { clients } = latest;
  const own_lists = Object.entries(clients["own-lists"]).map(([name, entries]) => ({ key: name, cells: [volume_link(name), entries.join(", ") || "nobody"] }));
  const { rows, buttons } = pager(clients.mounts, page, SHOWN, (/** @type {number} */ to) => { page = to; redraw(); });
  return [
    h("h1", {}, "Clients"),
    clients.refused.length > 0 && card("Refused in the last hour", refused(clients)),
    card(["The pool's list", may_edit("") && action("Admit clients", allow(""), "primary")], admitted(clients)),
    own_lists.length > 0 && card("Volumes with a list of their own", table(["Volume", "Admitted"], own_lists, "")),
    card("Mounts", mount_table(rows), buttons, gaps(clients)),
  ];
}
