// @ts-nocheck
// The page on which an administrator manages users and API tokens.

import { all, del, part, post } from "./api.js";
import { h } from "./dom.js";
import { clock } from "./format.js";
import { here } from "./me.js";
import { action, card, choice, command, field, loading, notice, status, table, wrapped } from "./parts.js";

const ROLES = { viewer: "can only read", operator: "can also change volumes, but not delete them", admin: "can do everything" };
const DAY_S = 86_400;
let now = null;

export async function load() {
  const [users, tokens, volumes] = await Promise.all(["/v1/users", "/v1/tokens", "/v1/volumes"].map(all));
  now = { users, tokens, volumes };
}

export function show() {
  if (!now) return loading();
  const users = now.users.map((user) => ({ key: user.name, cells: [h("strong", {}, wrapped(user.name)), user.role, wrapped(user.volume ?? "all"), buttons(user)] }));
  const tokens = now.tokens.map((token) => ({
    key: token.id,
    cells: [h("strong", {}, token.id), wrapped(token.user), token.description || "–", token.expired ? status("warn", "expired") : clock(token.expires),
      h("div", { class: "actions" }, action("Revoke", revoke(token), "danger"))],
  }));
  return [
    h("h1", {}, "Access"),
    card(["Users", action("Add a user", add_user())], table(["User", "Role", "Volumes", ""], users, "There are no users of the dashboard and the API. The pool's secret logs in as gd2."),
      h("p", { class: "quiet" }, "The users of SMB shares are separate. Manage them on the ", h("a", { href: "#/shares" }, "Shares page"), ".")),
    card(["API tokens", users.length > 0 && action("Create a token", add_token())], table(["Token", "User", "Description", "Expires", ""], tokens, "There are no API tokens. Each token belongs to a user.")),
  ];
}

// A user whose volume was deleted stays restricted to it until another volume is chosen.
const rights = ({ role = "viewer", volume = "" } = {}) => [
  choice("Role", "role", Object.entries(ROLES).map(([name, what]) => [name, `${name}: ${what}`]), role),
  choice("Volumes", "volume", [...new Set(["", volume, ...now.volumes.map((v) => v.name)])].map((name) => [name, name ? `Only ${name}` : "All volumes"]), volume),
];

const reveal = (title, secret) =>
  notice({ title, text: "Copy it now. It is not stored and cannot be shown again.", fields: [command(secret)], verb: "Done" });
const reveal_secret = (user) => reveal(`The secret of ${user.name}`, user.secret);

const add_user = () => ({
  id: "user-add", title: "Add a user", verb: "Add", fields: [field("Name", "name"), rights()],
  request: (typed) => post("/v1/users", typed), done: reveal_secret,
});

const renewal_text = (user) => (user.name === here().user
  ? "Your old secret and your API tokens stop working. Copy the new secret, because you must log in again with it."
  : "The old secret and the user's API tokens stop working.");

// The form sends both the role and the volume, so it would undo a change that was made meanwhile.
const user_basis = (user) => ({
  name: `User ${user.name}`, facts: user,
  load: async () => (await all("/v1/users")).find(({ name }) => name === user.name),
});

function buttons(user) {
  const path = `/v1/users/${part(user.name)}`;
  return h("div", { class: "actions" },
    action("Change", { id: "user-change", title: `Change ${user.name}`, verb: "Save", fields: rights(user), basis: user_basis(user), request: (typed) => post(path, typed) }),
    action("New secret", { id: "user-renew", title: `Renew the secret of ${user.name}`, verb: "Renew", danger: true, text: renewal_text(user), request: () => post(`${path}/renew`), done: reveal_secret }),
    action("Remove", { id: "user-remove", title: `Remove ${user.name}`, verb: "Remove", danger: true, confirm: user.name, text: "The user's secret and API tokens stop working.", request: () => del(path) }, "danger"));
}

const add_token = () => ({
  id: "token-create", title: "Create an API token", verb: "Create", text: "A program that sends the token has the rights of its user.",
  fields: [choice("User", "user", now.users.map(({ name }) => [name, name])), field("Description", "description", { required: false }), field("Days until it expires", "days", { type: "number", min: 1, value: "90" })],
  request: ({ days, ...typed }) => post("/v1/tokens", { ...typed, lifetime: days * DAY_S }),
  done: ({ user, token }) => reveal(`The token of ${user}`, token),
});

const revoke = (token) => ({
  id: "token-revoke", title: `Revoke token ${token.id}`, verb: "Revoke", danger: true, text: "Programs that use this token lose access.",
  request: () => del(`/v1/tokens/${part(token.id)}`),
});
