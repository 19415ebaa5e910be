// @ts-nocheck
// The dialog that creates a volume, either by size on devices or from directories on chosen disks.

import { get, part, post } from "./api.js";
import { h } from "./dom.js";
import { by_name, bytesOf, size } from "./format.js";
import { field, name_field } from "./parts.js";
import { group_field } from "./volume_options.js";

// `peers` is the number of peers that one set of bricks needs. The first layout that fits is the default.
const LAYOUTS = [
  { text: "Replica 3: three copies", peers: 3, body: { replica: 3 } },
  { text: "Replica 2 with an arbiter: two copies and a tiebreaker", peers: 3, body: { replica: 2, arbiter: 1 } },
  { text: "Replica 2: two copies, which can end in split-brain", peers: 2, body: { replica: 2 } },
  { text: "Replica 2 with a quorum: two copies, which stop without the first peer", peers: 2, body: { replica: 2, options: { "cluster.quorum-type": "auto" } } },
  { text: "Disperse 2 + 1: survives the loss of one peer", peers: 3, body: { disperse: 3, "disperse-redundancy": 1 } },
  { text: "Disperse 4 + 2: survives the loss of two peers", peers: 6, body: { disperse: 6, "disperse-redundancy": 2 } },
  { text: "Distribute: no copies", peers: 1, body: {} },
];

export const forced = () =>
  h("label", { class: "check" }, h("input", { type: "checkbox", name: "force" }), "Force: allow a brick on the root file system, a mount point or a former brick, and two copies on one peer");

// Build the request fields for bricks that were typed one per line. Their directories are created.
export const named = (text, force) =>
  ({ bricks: text.split(/\s+/).filter(Boolean), force: Boolean(force), flags: { "create-brick-dir": true } });

export async function create() {
  const [peers, online, group] = await Promise.all([
    get("/v1/capacity").then((r) => r.data.peers.filter((p) => !p.error).sort((a, b) => by_name(a.name, b.name)), () => []),
    get("/v1/peers?online=true&limit=6").then((r) => r.data.length, () => Infinity),
    group_field(["", "None"]),
  ]);
  const with_devices = peers.filter((p) => p.disks.some((d) => d.kind === "device" && d.available));
  const name = name_field("Name", "name", { oninput: () => disks.rename() });
  const layout = h("select", { name: "layout", onchange: () => disks.suggest(LAYOUTS[layout.value].peers) });
  const disks = disk_picker(peers, () => name.querySelector("input").value);
  const by_size = h("fieldset", {}, field("Size", "size", { placeholder: "100 GiB" }),
    h("p", { class: "advice" }, `Available on devices: ${with_devices.map((p) => `${p.name} ${size(available(p))}`).join(", ")}.`));
  const choose = (sized) => {
    by_size.hidden = by_size.disabled = !sized;
    disks.element.hidden = disks.element.disabled = sized;
    const fitting = LAYOUTS.filter((each) => each.peers <= (sized ? with_devices.length : online));
    layout.replaceChildren(...fitting.map((each) => h("option", { value: String(LAYOUTS.indexOf(each)) }, each.text)));
    layout.onchange();
  };
  choose(with_devices.length > 0);
  return {
    id: "volume-create", title: "Create a volume",
    verb: "Create and start",
    fields: [
      name,
      with_devices.length > 0 && h("label", {}, "Bricks", h("select", { name: "place", onchange: (e) => choose(e.target.selectedIndex === 0) },
        h("option", {}, "Place them on the pool's devices"), h("option", {}, "Choose directories"))),
      h("label", {}, "Layout", layout), group, by_size, disks.element,
    ],
    request: (typed) => {
      const body = { name: typed.name, ...LAYOUTS[typed.layout].body, ...(typed.size ? { size: bytesOf(typed.size) } : named(typed.bricks, typed.force)) };
      if (typed.group) body.group = typed.group;
      return [post("/v1/volumes", body), post(`/v1/volumes/${part(typed.name)}/start`)];
    },
    done: (_, typed) => { location.hash = `#/volumes/${part(typed.name)}`; },
  };
}

const available = (peer) => peer.disks.filter((d) => d.kind === "device").reduce((sum, d) => sum + d.available, 0);

// One row per peer with its file systems. A brick's parent must exist, as /srv does on the root file system.
// The choice fills in the list of bricks, which the user may also edit.
function disk_picker(peers, volume_name) {
  const bricks = h("textarea", { name: "bricks", rows: 3, required: true, spellcheck: "false", placeholder: "node1:/bricks/data", oninput: () => { edited = true; } });
  let edited = false;
  const fill = () => {
    edited = false;
    bricks.value = rows.filter((row) => row.box.checked).map((row) => `${row.peer.name}:${row.disk.value === "/" ? "/srv" : row.disk.value}/${volume_name() || "NAME"}`).join("\n");
  };
  const rows = peers.map((peer) => {
    // Prefer any other disk to the root file system, which a full brick would take down.
    const found = peer.disks.filter((d) => d.kind === "filesystem").sort((a, b) => (a.path === "/") - (b.path === "/") || b.available - a.available);
    return { peer, free: found[0]?.available, box: h("input", { type: "checkbox", onchange: fill }), disk: h("select", { "aria-label": `Disk of ${peer.name}`, onchange: fill }, found.map((d) => h("option", { value: d.path }, `${d.path} (${size(d.available)} free)`))) };
  }).filter((row) => row.free !== undefined);
  return {
    element: h("fieldset", {},
      rows.map((row) => h("div", { class: "pick" }, h("label", { class: "check" }, row.box, row.peer.name), row.disk)),
      h("label", {}, "Bricks, one per line, listed set by set", bricks), forced()),
    rename: () => edited || fill(),
    suggest(number) {
      if (edited) return;
      const emptiest = rows.toSorted((a, b) => b.free - a.free).slice(0, number);
      for (const row of rows) row.box.checked = emptiest.includes(row);
      fill();
    },
  };
}
