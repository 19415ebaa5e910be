// @ts-nocheck
// The page that manages the SMB shares, their users and groups, and shows their servers and clients.

import { all, get } from "./api.js";
import { h } from "./dom.js";
import { may } from "./me.js";
import { action, card, loading, status, table, volume_link, wrapped } from "./parts.js";
import * as forms from "./share_forms.js";

const COLOURS = { serving: "ok", maintenance: "busy", unknown: "warn" };
const SETTINGS = { "read-only": "read-only", guests: "guests", "previous-versions": "previous versions", streams: "streams" };
let now = null;

export const every_ms = () => (now?.addresses.length ? 10_000 : Infinity); // Clients and failovers cause no event.

export async function load() {
  const data = (path) => get(path).then((answer) => answer.data);
  const managed = may("admin", true) ? [data("/v1/smb/users"), data("/v1/smb/groups"), all("/v1/volumes")] : [];
  const [smb, users, groups, volumes] = await Promise.all([data("/v1/smb"), ...managed]);
  now = { ...smb, users, groups, volumes };
}

export function show() {
  if (!now) return loading();
  return [h("h1", {}, "Shares"), now.addresses.length ? [shares(), now.users && [users(), groups()], servers(), clients()] : [unused(), now.users?.length > 0 && [users(), groups()]]];
}

const unused = () => card(["SMB", may("admin", true) && action("Set up SMB", forms.set_up(), "primary")],
  h("p", { class: "empty" }, "The pool does not serve Windows clients yet."));

const access = (share) => {
  if (share.guests) return "anyone, without a password";
  const lists = ["users", "readers", "writers"].filter((key) => share[key].length);
  return lists.length ? lists.map((key) => h("div", {}, h("span", { class: "quiet" }, `${key}: `), share[key].join(", "))) : "all users";
};
const settings = (share) => [...share.networks, ...Object.keys(SETTINGS).filter((key) => share[key]).map((key) => SETTINGS[key])].join(", ") || "–";
const buttons = (label, change, remove) => h("div", { class: "actions" }, action(label, change), action("Remove", remove, "danger"));
const state = (kind, text, problem) => [status(kind, text), problem && h("div", { class: "quiet" }, problem)];

const shares = () => card(["SMB shares", now.users && action("Add a share", forms.add_share(now))], table(["Name", "Volume", "Directory", "Admits", "Settings", "State", ...(now.users ? [""] : [])], now.shares.map((share) => ({
  key: share.name,
  cells: [[h("strong", {}, wrapped(share.name)), share.comment && h("div", { class: "quiet" }, share.comment)], volume_link(share.volume), wrapped(share.path),
    access(share), settings(share), share.problem ? state("bad", "unavailable", share.problem) : status("ok", "available"),
    ...(now.users ? [buttons("Change", forms.change_share(share), forms.remove_share(share))] : [])],
})), "No directory is shared."));

const groups_of = (user) => now.groups.filter((group) => group.members.includes(user.name)).map((group) => group.name).join(", ") || "–";

const users = () => card(["Users", action("Add a user", forms.add_user())], table(["Name", "Groups", "Password", ""], now.users.map((user) => ({
  key: user.name,
  cells: [h("strong", {}, wrapped(user.name)), groups_of(user), user["has-password"] ? "set" : status("warn", "missing"), buttons("Set the password", forms.set_password(user), forms.remove_user(user))],
})), "There are no share users."));

const groups = () => card(["Groups", action("Add a group", forms.add_group())], table(["Name", "Members", "Name in ACLs", ""], now.groups.map((group) => ({
  key: group.name,
  cells: [h("strong", {}, wrapped(group.name)), group.members.join(", ") || "–", group["unix-name"], buttons("Change", forms.change_group(group), forms.remove_group(group))],
})), "There are no groups."));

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
