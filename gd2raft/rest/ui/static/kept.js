// @ts-nocheck
// The card of a volume's page that lists what repairs have kept, and restores and purges it.

import { part, post } from "./api.js";
import { h } from "./dom.js";
import { clock, count, size } from "./format.js";
import { may } from "./me.js";
import { action, bar, card, field, prose, status, table, when, wrapped } from "./parts.js";

const SHOWN = 20;
const path = (volume, more = "") => `/v1/volumes/${part(volume.name)}/kept${more}`;

export const sources = (volume) => ({ kept: path(volume, `?limit=${SHOWN}`) });

// Most volumes have no kept copies, and then no card.
export function show(volume, { kept }) {
  if (!kept?.count) return false;
  const admin = may("admin");
  const rows = kept.items.map((item) => ({
    key: item.id,
    cells: [
      [h("strong", {}, wrapped(item.path)), h("div", { class: "quiet" }, [item.what, item.detail].filter(Boolean).join(": ")),
        item.obstacle && h("div", { class: "quiet" }, prose(`cannot be restored: ${item.obstacle}`))],
      item.bricks.map((brick) => h("div", {}, wrapped(brick))),
      h("span", { class: "whole" }, size(item.size)),
      h("span", { class: "whole" }, when(item.kept)),
      item.last ? status("warn", "last copy") : clock(item.expires),
      ...(admin ? [h("div", { class: "actions" }, buttons(volume, kept, item))] : []),
    ],
  }));
  return card(["Kept copies", admin && action("Purge all", purge_all(volume, kept), "danger")],
    h("p", {}, `Repairs have kept ${count(kept.count, "item")} of ${size(kept.size)}. The last copy of a file stays until you purge it. Everything else expires after ${kept["kept-days"]} days.`),
    kept.incomplete.map((reason) => h("p", { class: "advice" }, prose(reason))),
    kept.restore && outcome(kept.restore),
    table(["File", "Bricks", "Size", "Kept", "Expires", ...(admin ? [""] : [])], rows, ""),
    kept.count > rows.length && h("p", { class: "quiet" }, prose(`\`gd2 volume kept ${volume.name} list\` lists all ${count(kept.count, "item")}`)));
}

function outcome(restore) {
  if (restore.state === "running") return bar(restore.done, restore.size || 1, `Restoring ${restore.path}${restore.waiting && `, waiting for ${restore.waiting}`}`, "ok");
  if (restore.error) return h("p", {}, status("bad", "not restored"), " ", wrapped(`${restore.path}: ${restore.error}`));
  return [h("p", {}, status("ok", "restored"), " ", wrapped(restore.path), " as ", h("strong", {}, wrapped(restore.restored)), ", ", when(restore.ended)),
    restore.notes.map((note) => h("p", { class: "quiet" }, prose(note)))];
}

function buttons(volume, kept, item) {
  if (item["in-use"]) return h("span", { class: "quiet" }, "in use");
  return [
    volume.state === "Started" && !item.obstacle && kept.restore?.state !== "running" && action("Restore", {
      id: "kept-restore", title: `Restore ${item.path}`, verb: "Restore",
      text: "Nothing is overwritten. If the path is taken, the copy gets a new name beside it.",
      fields: [field("Another path (optional)", "to", { required: false, pattern: "/.*", title: "Begin the path with /.", placeholder: item.path })],
      request: ({ to }) => post(path(volume, "/restore"), { id: item.id, to }),
    }),
    action("Purge", {
      id: "kept-purge", title: `Purge the kept copy of ${item.path}`, verb: "Purge", danger: true, confirm: item.last && volume.name,
      text: `This permanently deletes it, and frees ${size(item.size)}.${item.last ? " It may be the last copy of this file." : ""}`,
      ...purge(volume, { ids: [item.id] }),
    }),
  ];
}

function purge_all(volume, kept) {
  const last = kept["last-count"];
  const more = last - kept["last-paths"].length;
  return {
    id: "kept-purge-all", title: `Purge all kept copies of ${volume.name}`, verb: "Purge", danger: true, confirm: last > 0 && volume.name,
    text: `This permanently deletes ${count(kept.count, "item")}, and frees ${size(kept.size)}. ${last ? "These may be the last copies of their files:" : "None is the last copy of a file."}`,
    fields: last ? [h("ul", {}, kept["last-paths"].map((each) => h("li", {}, wrapped(each))), more > 0 && h("li", {}, `and ${more} more`))] : [],
    // Send what the dialog has shown, because a repair may keep more in the meantime.
    ...purge(volume, kept.count === kept.items.length ? { ids: kept.items.map((item) => item.id) } : { all: true, "keep-last": !last }),
  };
}

const purge = (volume, body) => ({
  request: () => post(path(volume, "/purge"), body),
  done: ({ incomplete }) => {
    if (incomplete.length) throw new Error(`the purge is incomplete: ${incomplete.join("; ")}`);
  },
});
