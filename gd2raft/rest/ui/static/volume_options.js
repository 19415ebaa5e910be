// @ts-nocheck
// The cards of a volume's page that show how to mount it, and that edit its options.

import { del, get, part, post } from "./api.js";
import { h } from "./dom.js";
import { may } from "./me.js";
import { action, card, choice, command, field, table, wrapped } from "./parts.js";

const CAUTIONS = new Map([["read-mostly", ": for web applications, not for databases"], ["fast-failover", ": a network break can release locks"]]);

export const mounting = (lines) => card("Mount", command(lines.command),
  h("details", { class: "more" }, h("summary", {}, "At boot"),
    h("p", { class: "more" }, "Add this line to /etc/fstab on a client:"), command(lines.fstab),
    h("p", { class: "more" }, "On a peer, add this line instead:"), command(lines["peer-fstab"])));

export function options(volume) {
  const path = `/v1/volumes/${part(volume.name)}/options`;
  const buttons = (key, value) => h("div", { class: "actions" },
    action("Change", () => edit(volume, path, key, value), "", `Change ${key}`),
    action("Reset", { id: "option-reset", title: `Reset ${key}`, verb: "Reset", text: "The option returns to its default value.", request: () => del(path, { options: [key] }) }));
  const rows = Object.entries(volume.options).sort().map(([key, value]) => ({ key, cells: [h("code", {}, wrapped(key)), value, ...(may("operator") ? [buttons(key, value)] : [])] }));
  return card(["Options", may("operator") && [
    action("Set an option", () => edit(volume, path)),
    action("Apply a group", () => apply_group(volume, path))]],
    table(["Option", "Value", ...(may("operator") ? [""] : [])], rows, "All options have their default values."));
}

// A user who is restricted to one volume cannot list the groups, and types the name instead.
export const group_field = (...first) => get("/v1/volumes/options-group").then(
  (r) => choice("Option group", "group", [...first, ...r.data.map((group) => [group.name, group.name + (CAUTIONS.get(group.name) ?? "")]).sort()]),
  () => field("Option group", "group", { required: first.length === 0 }));

async function apply_group(volume, path) {
  return {
    id: "option-group", title: `Apply a group to ${volume.name}`, verb: "Apply",
    text: "A group sets several options for one kind of work. Afterwards, mount the volume again with the command that this page shows.",
    fields: [await group_field()],
    request: (typed) => post(path, { group: typed.group.trim() }),
  };
}

async function edit(volume, path, key = "", value = "") {
  const known = await get("/v1/options").then((r) => r.data.filter((o) => o.scope === "volume"), () => []);
  const help = h("p", { class: "advice" });
  const explain = (name) => {
    const option = known.find((o) => o.name === name);
    help.textContent = option ? [option.help, option.values.length && `Values: ${option.values.join(", ")}.`, option["default-value"] && `Default: ${option["default-value"]}.`].filter(Boolean).join(" ") : "";
  };
  explain(key);
  return {
    id: "option-set", title: `Set an option of ${volume.name}`, verb: "Set",
    fields: [
      field("Option", "key", { value: key, readonly: Boolean(key), list: "options", oninput: (e) => explain(e.target.value) }),
      h("datalist", { id: "options" }, known.map((o) => h("option", { value: o.name }))),
      field("Value", "value", { value, autofocus: Boolean(key) }), help,
    ],
    request: (typed) => post(path, { options: { [typed.key.trim()]: typed.value } }),
  };
}
