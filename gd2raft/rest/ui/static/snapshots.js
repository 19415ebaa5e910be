// @ts-nocheck
// The card of a volume's page that lists its snapshots and their schedule.

import { del, get, part, post } from "./api.js";
import { h } from "./dom.js";
import { clock, sentence } from "./format.js";
import { may } from "./me.js";
import { action, card, command, field, loading, name_field, prose, status, table, when, wrapped } from "./parts.js";

const PERIODS = ["hourly", "daily", "weekly", "monthly"];
const SHOWN = 10;
const path = (snapshot, more = "") => `/v1/snapshots/${snapshot.id}${more}`;
const schedule_path = (volume) => `/v1/volumes/${part(volume.name)}/snapshot-schedule`;

export const sources = (volume) => ({ snapshots: `/v1/snapshots?volume=${part(volume.name)}`, schedule: schedule_path(volume) });

export function show(volume, { snapshots, schedule, mount }) {
  const rows = (snapshots?.[0]?.snaps ?? []).toReversed().map((s) => ({
    key: s.id,
    cells: [
      [h("strong", {}, wrapped(s.name)), h("div", { class: "quiet" }, s.description), s.active && command(mount_command(volume, s, mount?.options ?? []))],
      [status(s.active ? "ok" : "", s.active ? "active" : "inactive"), s["missing-bricks"].length > 0 && status("warn", "lacks a brick"), Boolean(s.warning) && status("warn", "may be corrupt")],
      when(s["created-at"]),
      ...(may("operator") ? [buttons(volume, s)] : []),
    ],
  }));
  const list = (shown) => table(["Snapshot", "State", "Taken", ...(may("operator") ? [""] : [])], shown, snapshots ? "This volume has no snapshots." : "The snapshots could not be loaded.");
  return card(["Snapshots", may("operator") && [may("operator", true) && volume.state === "Started" && action("Take a snapshot", create(volume)), may("admin") && action("Schedule", plan(volume, schedule))]],
    schedule && h("p", { class: "quiet" }, `The schedule keeps ${PERIODS.filter((p) => schedule[p]).map((p) => `${schedule[p]} ${p}`).join(", ")} snapshots. The next one is due on ${clock(schedule["next-run"])}.`),
    snapshots === undefined ? loading() : list(rows.slice(0, SHOWN)),
    rows.length > SHOWN && h("details", {}, h("summary", {}, `${rows.length - SHOWN} older`), list(rows.slice(SHOWN))));
}

function mount_command(volume, s, options) {
  const given = options.length ? ` -o ${options.join(",")}` : "";
  const directory = `/mnt/${volume.name}@${s.name}`;
  return `mkdir -p ${directory} && mount -t glusterfs${given} ${volume.subvols[0].bricks[0].host}:/snaps/${s.name}/${volume.name} ${directory}`;
}

const create = (volume) => ({
  id: "snapshot-create", title: `Take a snapshot of ${volume.name}`, verb: "Take the snapshot", text: "Clients pause briefly while the bricks are copied.",
  fields: [name_field("Name", "snapname"), field("Description", "description", { required: false })],
  request: (typed) => post("/v1/snapshots", { volname: volume.name, ...typed }),
});

const plan = (volume, schedule) => ({
  id: "snapshot-schedule", title: `Schedule snapshots of ${volume.name}`, verb: "Save",
  text: "Enter how many snapshots of each period to keep. Older scheduled snapshots are deleted. With 0 everywhere, the schedule is removed.",
  fields: PERIODS.map((p) => field(sentence(`${p} snapshots`), p, { type: "number", min: 0, value: String(schedule?.[p] ?? 0) })),
  request: (typed) => (PERIODS.some((p) => Number(typed[p]))
    ? post(schedule_path(volume), Object.fromEntries(PERIODS.map((p) => [p, Number(typed[p])])))
    : schedule ? del(schedule_path(volume)) : []),
});

const buttons = (volume, s) => h("div", { class: "actions" },
  (s.active
    ? action("Deactivate", { id: "snapshot-deactivate", title: `Deactivate ${s.name}`, verb: "Deactivate", text: "Its data is kept, but its mounts stop working.", request: () => post(path(s, "/deactivate")) })
    : action("Activate", { id: "snapshot-activate", title: `Activate ${s.name}`, verb: "Activate", text: "Clients can then mount the snapshot read-only.", request: () => post(path(s, "/activate")) })),
  may("operator", true) && action("Clone", { id: "snapshot-clone", title: `Clone ${s.name}`, verb: "Clone", text: "This creates a writable volume with the snapshot's contents.", fields: [name_field("Name of the new volume", "clonename")],
    request: (typed) => post(path(s, "/clone"), typed), done: (_, typed) => { location.hash = `#/volumes/${part(typed.clonename)}`; } }),
  may("admin", true) && action("Restore", () => restore(volume, s)),
  may("admin", true) && action("Delete", { id: "snapshot-delete", title: `Delete ${s.name}`, verb: "Delete", danger: true, confirm: volume.name, text: "The snapshot cannot be brought back. The volume is not changed.", request: () => del(path(s)) }, "danger"));

// Stopping the volume does not help if the snapshot cannot be restored at all, so say that first.
async function restore(volume, s) {
  const { obstacle, effects } = (await get(path(s, "/restore"))).data;
  if (obstacle) throw new Error(`snapshot ${s.name} cannot be restored in place: ${obstacle}`);
  return {
    id: "snapshot-restore", title: `Restore ${volume.name} to ${s.name}`, verb: "Restore", danger: true, confirm: volume.name,
    text: "All changes since the snapshot are lost, unless a later snapshot has them.",
    fields: effects.map((effect) => h("p", { class: "advice" }, prose(effect))),
    request: () => post(path(s, "/restore")),
  };
}
