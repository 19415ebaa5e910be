// @ts-nocheck
// The card of a volume's page that shows its geo-replication sessions, or its role as a secondary.

import { del, part, post } from "./api.js";
import { h } from "./dom.js";
import { duration } from "./format.js";
import { may } from "./me.js";
import { action, card, command, field, prose, status, table, when, wrapped } from "./parts.js";

const COLOURS = { Active: "ok", Passive: "ok", Started: "ok", Initializing: "busy", Faulty: "bad", Stalled: "bad", Unknown: "warn", Paused: "warn" };
const ROLES = {
  invited: "This volume waits for a primary to use its token.",
  secondary: "This volume is a read-only copy of another site's volume.",
  promoting: "This volume is being promoted to a primary.",
  promoted: "This volume was promoted. It accepts writes, and does not replicate them yet.",
  "handing-over": "This volume is handing its role over to its secondary.",
};
const STEPS = {
  start: { id: "georep-start", verb: "Start", text: "Changes are copied to the secondary, beginning with those that it lacks." },
  resume: { id: "georep-resume", verb: "Resume", text: "Changes are copied to the secondary again." },
  pause: { id: "georep-pause", verb: "Pause", text: "The secondary falls behind until you resume the session." },
  stop: { id: "georep-stop", verb: "Stop", text: "The secondary falls behind until you start the session again." },
};
const NEXT = { Created: ["start"], Stopped: ["start"], Started: ["pause", "stop"], Paused: ["resume", "stop"] };

export const sources = (volume) => ({ sessions: `/v1/geo-replication?volume=${part(volume.name)}`, role: `/v1/volumes/${part(volume.name)}/geo-replication` });

export function show(volume, { sessions, role }) {
  if (!sessions || !role) return false;
  const unused = role.role === "none";
  return card(["Geo-replication", may("admin", true) && volume.state === "Started" && ["none", "primary"].includes(role.role) && action("Add a secondary", create(volume))],
    unused && h("p", { class: "empty" }, "This volume is not copied to another site."),
    role.role in ROLES && about(role),
    sessions.map((session) => one(volume, session)));
}

const about = (role) => [
  h("p", {}, ROLES[role.role], role.primary && [" Its primary is ", h("strong", {}, wrapped(role.primary)), "."],
    role["complete-until"] && [" It has every change that was made before ", when(role["complete-until"]), "."]),
  role["waiting-for"] && h("p", { class: "note" }, prose(role["waiting-for"])),
];

const lag = (seconds) => (seconds === null ? "–" : seconds === 0 ? "up to date" : duration(seconds));

function one(volume, session) {
  const path = `/v1/geo-replication/${part(volume.name)}/${part(session.secondary)}`, state = session.monitor_status;
  const step = (word) => action(STEPS[word].verb, { ...STEPS[word], title: `${STEPS[word].verb} the session to ${session.secondary}`, request: () => post(`${path}/${word}`) });
  const remove = { id: "georep-delete", title: `Delete the session to ${session.secondary}`, verb: "Delete", danger: true, confirm: volume.name, text: "The secondary keeps its files, and receives no further changes.", request: () => del(path) };
  const rows = session.workers.map((w) => ({
    key: w.master_brick,
    cells: [
      [wrapped(w.master_brick), w.cause && h("p", { class: "advice" }, prose(w.cause), " ", w.remedy && prose(w.remedy))],
      status(COLOURS[w.worker_status] ?? "", w.worker_status.toLowerCase()),
      w.worker_status === "Passive" ? "–" : lag(w.lag_seconds),
    ],
  }));
  return h("div", { "data-key": session.secondary },
    h("div", { class: "row head" }, h("h3", {}, "To ", wrapped(session.secondary)), status(COLOURS[state] ?? "", state.toLowerCase()),
      may("operator") && h("div", { class: "actions" }, NEXT[state]?.map(step), NEXT[state]?.[0] === "start" && may("admin") && action("Delete", remove, "danger"))),
    session.problems.map((problem) => h("p", { class: "note" }, prose(problem.what), " ", problem.do && prose(problem.do))),
    table(["Brick", "Worker", "Lag"], rows, "The peers of this volume are not responding.", "brief"));
}

const create = (volume) => ({
  id: "georep-create", title: `Copy ${volume.name} to another site`, verb: "Create and start",
  text: "On a peer of the other pool, create and start an empty volume. Then run this command there, and paste the token that it prints:",
  fields: [command("gd2 georep invite VOLUME"), h("p"), field("Token", "token")],
  request: ({ token }) => post(`/v1/geo-replication/${part(volume.name)}`, { token: token.trim().split(/\s+/).at(-1), start: true }),
});
