// @ts-nocheck
// The card of a volume's page that shows and changes its directory quotas.

import { del, part, post } from "./api.js";
import { h } from "./dom.js";
import { part_of, size } from "./format.js";
import { may } from "./me.js";
import { action, bar, card, field, loading, table, wrapped } from "./parts.js";

const enabled = (volume) => volume.options["features.quota"] === "on";
const path = (volume, more = "") => `/v1/quota/${part(volume.name)}${more}`;

// The operator of one volume may not lift a limit on that whole volume.
const may_remove = (limit) => limit.path !== "/" || may("operator", true) || may("admin");

export const sources = (volume) => ({ limits: enabled(volume) && volume.state === "Started" && path(volume, "/limit") });

export function show(volume, { limits }) {
  if (volume.state !== "Started") return false;
  if (!enabled(volume)) {
    const enable = { id: "quota-enable", title: `Enable quotas on ${volume.name}`, verb: "Enable", text: "GlusterFS then counts the size of every directory. The first count reads the whole volume, and writes become somewhat slower.", request: () => post(path(volume)) };
    return card(["Quotas", may("operator") && action("Enable quotas", enable)], h("p", { class: "empty" }, "Directories have no size limits."));
  }
  const rows = (limits || []).map((limit) => ({
    key: limit.gfid,
    cells: [h("strong", {}, wrapped(limit.path)), usage(limit), objects(limit), ...(may("operator") ? [buttons(volume, limit)] : [])],
  }));
  return card(["Quotas", may("operator") && [action("Add a limit", limit_form(volume)), (limits || []).every(may_remove) && action("Disable quotas", disable(volume), "danger")]],
    limits === undefined || limits === false ? loading() : table(["Directory", "Size", "Files and directories", ...(may("operator") ? [""] : [])], rows, limits ? "No directory has a limit yet." : "The limits could not be loaded."));
}

const disable = (volume) => ({
  id: "quota-disable", title: `Disable quotas on ${volume.name}`, verb: "Disable", danger: true, confirm: volume.name,
  text: "All limits of this volume are deleted. The files stay as they are.",
  request: () => del(path(volume)),
});

const usage = ({ usage: limit, "used-bytes": used }) =>
  !limit ? "–" : used === null ? `unknown, of ${size(limit.hard)}` : bar(Math.min(used, limit.hard), limit.hard, `${size(used)} of ${size(limit.hard)}, soft limit ${limit["soft-percent"]} %`);

const objects = ({ objects: limit, files, directories }) => (limit ? part_of((files ?? 0) + (directories ?? 0), limit.hard) : "–");

const buttons = (volume, limit) => h("div", { class: "actions" },
  action("Change", limit_form(volume, limit.path, limit.usage)),
  limit.usage && may_remove(limit) && action("Remove", { id: "quota-remove", title: `Remove the size limit of ${limit.path}`, verb: "Remove", text: "The directory and its files stay as they are.", request: () => del(path(volume, "/limit"), { path: limit.path }) }));

const limit_form = (volume, directory = "", old = null) => ({
  id: "quota-limit", title: `Limit a directory of ${volume.name}`, verb: "Set the limit",
  text: "A limit does not hold at once. By default, bricks read a directory's usage only once a minute, and a fast writer can exceed the limit until then.",
  fields: [
    field("Directory, from the root of the volume", "path", { value: directory, readonly: Boolean(directory), placeholder: "/projects" }),
    field("Size", "size", { placeholder: old ? size(old.hard) : "100 GiB" }),
    field("Soft limit in percent (optional)", "soft", { required: false, type: "number", min: 0, max: 100, placeholder: old && String(old["soft-percent"]) }),
  ],
  request: (typed) => post(path(volume, "/limit"), { path: typed.path, size: typed.size.replaceAll(" ", ""), "soft-percent": typed.soft ? Number(typed.soft) : undefined }),
});
