// The overview page: the pool's health, what to do about problems, and recent events.

import { h } from "./dom.js";
import { count, part_of } from "./format.js";
import { findings, overall } from "./health.js";
import * as jobs from "./jobs.js";
import { all_findings, live } from "./live.js";
import { may } from "./me.js";
import { command, events, newest_first } from "./parts.js";

export const { load, every_ms } = jobs;

const found = (code) => all_findings().filter((f) => f.code === code).length;

const tile = (label, value, more, href, kind = "") =>
  h("a", { class: `tile ${kind}`, href }, h("span", { class: "label" }, label), h("strong", {}, value), h("span", { class: "quiet" }, more));

export function show() {
  const { muted, peers, volumes, started } = live.health;
  const { wrong = [], notes = [] } = Object.groupBy(live.health.findings, (f) => (f.severity === "info" ? "notes" : "wrong"));
  const offline = found("PEER_OFFLINE"), down = found("VOLUME_OFFLINE"), unknown = found("VOLUME_UNKNOWN");
  const others = [[down, "unavailable"], [unknown, "unknown"], [volumes - started, "not started"]].filter(([n]) => n).map((each) => each.join(" "));
  const running = jobs.running();
  return [
    verdict(wrong, down),
    h("section", { class: "tiles", "aria-label": "At a glance" },
      tile("Peers online", part_of(peers - offline, peers), offline ? `${offline} ${live.stale ? "not seen" : "offline"}` : "none offline", may("viewer", true) && "#/peers", offline ? "warn" : ""),
      tile("Volumes serving", volumes ? part_of(started - down - unknown, volumes) : "0", others.join(", ") || (volumes ? "all started" : "none yet"), "#/volumes", down ? "bad" : unknown ? "warn" : ""),
      tile("Jobs running", String(running.length), running.length ? "moving data" : "no data is being moved", "#/jobs")),
    wrong.length > 0 && card("What to do", findings(wrong)),
    running.length > 0 && card("Running", jobs.job_table(running)),
    volumes === 0 && may("admin") && overall() === "ok" && first_steps(peers),
    card("What has changed", events(newest_first(live.events).slice(0, 8)), h("p", { class: "more" }, h("a", { href: "#/events" }, "All events"))),
    notes.length > 0 && card("Notices", findings(notes)),
    muted.length > 0 && h("details", { class: "card" }, h("summary", {}, `${count(muted.length, "finding")} muted`), findings(muted)),
  ];
}

const card = (title, ...content) => h("section", { class: "card", "data-key": title }, h("h2", {}, title), content);

function verdict(wrong, down) {
  const kind = overall();
  const numbers = [...Map.groupBy(wrong, (f) => f.severity)].map(([severity, list]) => count(list.length, severity));
  const muted = live.health.muted.length ? [`${count(live.health.muted.length, "finding")} muted`] : [];
  const title = { "": "Health is unknown", ok: "All is well", warn: "The pool needs attention" }[kind]
    ?? (down ? `Clients can't use ${count(down, "volume")}` : found("NO_QUORUM") ? "No quorum: configuration changes are refused" : "Problems affect clients or configuration changes");
  const well = live.health.started ? "Clients can use every started volume." : "No volume is started yet.";
  return h("section", { class: `verdict ${kind}`, role: "status" }, h("h1", {}, title),
    kind && h("p", {}, [...numbers, ...muted].join(", ") || well));
}

const first_steps = (peers) =>
  card("First steps",
    peers === 1 && [h("p", {}, "This is the only peer in the pool. To add more peers, run:"), command("gd2 peer probe node2 node3")],
    h("p", { class: "more" }, h("a", { href: "#/volumes" }, "Create a volume"), " here, or on a peer:"),
    command("gd2 volume create data replica 3 node{1,2,3}:/bricks/data && gd2 volume start data"));
