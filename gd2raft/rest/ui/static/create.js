// The dialog that creates a volume: by size if the pool has devices, or else from a list of bricks.

import { get } from "./api.js";
import { h } from "./dom.js";
import { bytesOf } from "./format.js";
import { act, dialog } from "./parts.js";

const KINDS = {
  "replica 3": { replica: 3 },
  "replica 2 and an arbiter": { replica: 2, arbiter: 1 },
  "disperse 4 + 2": { disperse: 6, redundancy: 2 },
  "distribute: no copies": {},
};

export const forced = () =>
  h("label", { class: "check" }, h("input", { type: "checkbox", name: "force" }), "Force: allow a brick on the root file system, a mount point or a former brick, and two copies on one peer");

// Build the request fields for bricks that were typed one per line. Their directories are created.
export const named = (text, force) =>
  ({ bricks: text.split(/\s+/).filter(Boolean), force: Boolean(force), flags: { "create-brick-dir": true } });

export async function create() {
  const devices = await get("/v1/devices").then((r) => r.data, () => []);
  const bySize = devices.length > 0;
  let created = null; // If the start fails, the next attempt skips the creation.
  dialog({
    title: "Create a volume",
    verb: "Create and start",
    fields: [
      h("label", {}, "Name", h("input", { name: "name", required: true, pattern: "[A-Za-z0-9_\\-]+", autocomplete: "off", spellcheck: "false" })),
      h("label", {}, "Copies", h("select", { name: "kind" }, Object.keys(KINDS).map((kind) => h("option", {}, kind)))),
      bySize
        ? h("label", {}, "Size", h("input", { name: "size", required: true, placeholder: "100 GiB" }))
        : h("label", {}, "Bricks, one per line, listed set by set", h("textarea", { name: "bricks", rows: 4, required: true, spellcheck: "false", placeholder: "node1:/bricks/data\nnode2:/bricks/data\nnode3:/bricks/data" })),
      !bySize && forced(),
    ],
    run: async ({ name, kind, size, bricks, force }) => {
      const body = { name, ...KINDS[kind] };
      if (bySize) {
        body.size = bytesOf(size);
        if (!body.size) throw new Error(`${size} is not a valid size. Enter a size such as 100 GiB.`);
      } else Object.assign(body, named(bricks, force));
      if (created !== JSON.stringify(body)) await act("/v1/volumes", body);
      created = JSON.stringify(body);
      await act(`/v1/volumes/${encodeURIComponent(name)}/start`);
      location.hash = `#/volumes/${encodeURIComponent(name)}`;
    },
  });
}
