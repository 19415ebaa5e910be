// @ts-nocheck
// The dialogs of the Shares page.

import { del, part, post } from "./api.js";
import { h } from "./dom.js";
import { choice, field } from "./parts.js";

const LISTS = { users: "Users", readers: "Readers, who cannot write", writers: "Writers, who can write even if they are also readers", networks: "Networks (all if empty)" };
const SWITCHES = {
  "previous-versions": "Show activated snapshots as previous versions",
  streams: "Store the streams of Windows and macOS",
  "read-only": "Refuse all changes",
  guests: "Admit anyone without a password",
};
const ABOUT_LISTS = "Separate names with commas, and write a group as @NAME. A share without users, readers and writers admits all share users.";

const path = (kind, { name }) => `/v1/smb/${kind}/${part(name)}`;
const items = (text) => text.split(/[\s,]+/).filter(Boolean);
const list = (label, name, values = []) => field(label, name, { required: false, value: values.join(", ") });

const removal = (kind, thing, text) => ({ title: `Remove ${thing.name}`, verb: "Remove", danger: true, text, request: () => del(path(kind, thing)) });

export const set_up = () => ({
  id: "smb-set-up", title: "Set up SMB", verb: "Set up",
  text: "Clients connect to a floating address, which moves to another peer if one fails. Samba and CTDB must be installed on the serving peers.",
  fields: [field("Floating addresses, which must be unused in the clients' network", "addresses", { placeholder: "192.0.2.50/24" }),
    list("Serving peers (all if empty)", "peers"), field("Network interface (optional)", "interface", { required: false }),
    h("label", { class: "check" }, h("input", { type: "checkbox", name: "force" }), "Force: accept fewer than three peers, and an address for which another machine answers")],
  request: (typed) => post("/v1/smb/setup", { addresses: items(typed.addresses), peers: items(typed.peers), interface: typed.interface.trim(), force: "force" in typed }),
});

const share_fields = (share) => [
  Object.entries(LISTS).map(([name, label]) => list(label, name, share[name])),
  field("Comment", "comment", { required: false, value: share.comment }),
  Object.entries(SWITCHES).map(([name, label]) => h("label", { class: "check" }, h("input", { type: "checkbox", name, checked: share[name] }), label)),
];

const share_body = (typed) => Object.fromEntries([
  ...Object.entries(typed),
  ...Object.keys(LISTS).map((name) => [name, items(typed[name])]),
  ...Object.keys(SWITCHES).map((name) => [name, name in typed]),
]);

export const add_share = ({ volumes }) => ({
  id: "smb-share-add", title: "Add a share", verb: "Add", text: ABOUT_LISTS,
  fields: [field("Name", "name"),
    choice("Volume", "volume", volumes.filter((v) => v.state === "Started" && v.name !== "gluster_shared_storage").map((v) => [v.name, v.name])),
    field("Directory, from the root of the volume", "path", { placeholder: "/office" }), share_fields({ streams: true })],
  request: (typed) => post("/v1/smb/shares", share_body(typed)),
});

export const change_share = (share) => ({
  id: "smb-share-change", title: `Change ${share.name}`, verb: "Save", text: ABOUT_LISTS, fields: share_fields(share), request: (typed) => post(path("shares", share), share_body(typed)),
});

export const remove_share = (share) => ({ id: "smb-share-remove", ...removal("shares", share, "Its clients are disconnected, and its settings are forgotten. Its files stay.") });

const password_fields = () => [["Password", "password"], ["Repeat the password", "repeated"]].map(([label, name]) => field(label, name, { type: "password", autocomplete: "new-password" }));

function with_password({ repeated, ...body }) {
  if (repeated !== body.password) throw new Error("The two passwords differ.");
  return body;
}

export const add_user = () => ({
  id: "smb-user-add", title: "Add a share user", verb: "Add", fields: [field("Name", "name"), password_fields()], request: (typed) => post("/v1/smb/users", with_password(typed)),
});

export const set_password = (user) => ({
  id: "smb-user-password", title: `Set the password of ${user.name}`, verb: "Save",
  // The hidden field tells a password manager whose password this is. It has no name, so it is not sent.
  fields: [h("input", { type: "text", autocomplete: "username", value: user.name, hidden: true }), password_fields()],
  request: (typed) => post(`${path("users", user)}/password`, with_password(typed)),
});

export const remove_user = (user) => ({ id: "smb-user-remove", ...removal("users", user, "The user is disconnected and leaves all groups. The user's files stay.") });

const members = (group) => list("Members, separated by commas", "members", group?.members);

export const add_group = () => ({
  id: "smb-group-add", title: "Add a group", verb: "Add", fields: [field("Name", "name"), members()], request: (typed) => post("/v1/smb/groups", { name: typed.name, members: items(typed.members) }),
});

export const change_group = (group) => ({
  id: "smb-group-change", title: `Change ${group.name}`, verb: "Save", text: "Users who join or leave the group are disconnected.", fields: [members(group)],
  request: (typed) => post(path("groups", group), { members: items(typed.members) }),
});

export const remove_group = (group) => ({ id: "smb-group-remove", ...removal("groups", group, "Its members are disconnected, and lose the access that they had through the group.") });
