// @ts-nocheck
// Health findings grouped by cause, and the page that explains a code, lists its findings and mutes it.

import { del, get, post } from "./api.js";
import { h } from "./dom.js";
import { clock, count, duration, sentence } from "./format.js";
import { all_findings, live } from "./live.js";
import { manual_link } from "./manual.js";
import { may } from "./me.js";
import { action, card, linked, loading, pager, prose, status, table } from "./parts.js";
import { remedy } from "./remedies.js";

const IN_A_GROUP = 3;
const ON_A_PAGE = 30;
const MUTES = { "2 hours": 7200, "a day": 86_400, "a week": 604_800 };
let codes = null;
let wanted = "";
let page = 1;

const colour = (severity) => ({ error: "bad", warning: "warn" })[severity] ?? "busy";
const word = ({ severity }) => (severity === "info" ? "notice" : severity);
const link = (code, ...text) => h("a", { href: `#/health/${code}` }, text);
const badge = ({ code, severity }) => link(code, status(colour(severity), code));

// Maintenance and mutes keep the pool healthy, but it is not well while a volume lacks a copy.
export function overall() {
  if (live.problem || !live.health) return "";
  if (live.health.healthy) return Object.values(live.health["volume-states"]).every((v) => v.state === "serving") ? "ok" : "warn";
  return all_findings().some((f) => f.severity === "error") ? "bad" : "warn";
}

// Return a finding's text without the peer's id. On a volume's page, also omit the volume's name.
function what_of({ what, about }) {
  const text = what.replace(` (${about["peer-id"]})`, "");
  return location.hash.startsWith("#/volumes/") ? text.replace(`volume ${about.volume}: `, "") : text;
}

const lasted = (found) => (Date.now() - new Date(found.since)) / 1000;
const described = (found) => linked(sentence(what_of(found)), found.about.volume);

// Consecutive findings with the same command show it once, after the last of them.
const instance = (found, at, list) =>
  h("div", { class: "instance" },
    h("p", {}, described(found)),
    age(found),
    found.command && found.command !== list[at + 1]?.command && remedy(found.command));

// A start time that is not exact says nothing about a problem that was only just noticed.
const age = (found) =>
  (found["since-exact"] || (found.severity !== "info" && lasted(found) >= 60)) &&
  h("time", { class: "quiet", datetime: found.since, title: clock(found.since) }, `for ${found["since-exact"] ? "" : "at least "}${duration(lasted(found))}`);

// Return the advice without a final command, because commands are shown on their own.
const purpose = (found) => (found.command && found.do.endsWith(found.command) ? found.do.slice(0, -found.command.length).trimEnd() : found.do);

// Return the findings together with their causes.
export function with_causes(list) {
  const wanted = new Set(list.flatMap((f) => [f.id, f.cause]));
  return all_findings().filter((f) => wanted.has(f.id));
}

// Group findings as `gd2 health` does: causes with the same code and advice, and what follows from them.
export function entries_of(list) {
  const by_id = new Map(list.map((f) => [f.id, f]));
  const cause_of = (f) => by_id.get(f.cause) ?? f;
  return [...Map.groupBy(list, (f) => `${cause_of(f).code} ${purpose(cause_of(f))}`)].map(([key, group]) =>
    ({ key, severity: group[0].severity, causes: group.filter((f) => cause_of(f) === f), consequences: group.filter((f) => cause_of(f) !== f) }));
}

const others = (group) => group.length > IN_A_GROUP && h("p", {}, link(group[0].code, `and ${group.length - IN_A_GROUP} more`));

const results = (list) =>
  list.length > 0 && h("div", { class: "results" }, h("span", { class: "quiet" }, "As a result"),
    [...Map.groupBy(list, (f) => f.code).values()].map((group) =>
      [group.slice(0, IN_A_GROUP).map((f) => h("p", {}, badge(f), " ", described(f))), others(group)]));

export const findings = (list) =>
  h("ul", { class: "findings" }, entries_of(list).map(({ key, causes, consequences }) => {
    const shown = causes.slice(0, IN_A_GROUP);
    return h("li", { class: "finding", "data-key": key },
      badge(causes[0]), h("span", { class: "quiet" }, ` ${causes.length > 1 ? count(causes.length, word(causes[0])) : word(causes[0])}`),
      shown.map((f) => h("div", { class: "instance" }, h("p", {}, described(f)), age(f))),
      others(causes),
      results(consequences),
      h("p", { class: "advice" }, prose(purpose(causes[0]))),
      [...new Set(shown.map((f) => f.command))].filter(Boolean).map(remedy));
  }));

export const open = (code) => { wanted = code; page = 1; };

export async function load() {
  codes ??= (await get("/v1/health/codes")).data;
}

export function show(redraw) {
  if (!codes) return loading();
  const found = Map.groupBy(all_findings(), (f) => f.code);
  const code = codes.find((each) => each.code === wanted);
  if (code) return of_code(code, found.get(wanted) ?? [], redraw);
  const rows = codes.toSorted((a, b) => found.has(b.code) - found.has(a.code)).map((each) => ({
    key: each.code,
    cells: [found.has(each.code) ? badge(each) : link(each.code, status("", each.code)),
      h("span", { class: "whole" }, `${found.get(each.code)?.length ?? "none"}${mute_of(each) ? ", muted" : ""}`), prose(each.means.split(". ")[0])],
  }));
  return [h("h1", {}, "Health"), h("section", { class: "card" }, table(["Code", "Found", "Meaning"], rows))];
}

const mute_of = ({ code }) => live.health.mutes.find((mute) => mute.code === code);

function of_code(code, found, redraw) {
  const { rows, buttons } = pager(found, page, ON_A_PAGE, (to) => { page = to; redraw(); });
  const mute = mute_of(code), accepted = (live.health.acknowledged ?? []).filter((f) => f.code === code.code);
  return [
    h("p", { class: "back" }, link("", "All health codes")),
    h("div", { class: "row head" }, h("h1", {}, code.code), status(colour(code.severity), word(code)),
      may("operator", true) && h("div", { class: "actions" },
        code.severity === "info" && found.length > 0 && action("Acknowledge", acknowledging(code, [...found, ...accepted])),
        action(mute ? "Unmute" : "Mute", muting(code, mute)))),
    mute && h("p", { class: "note" }, `Muted until ${mute.until ? clock(mute.until) : "it is unmuted"}.`),
    h("section", { class: "card" }, h("h2", {}, "What it means"), h("p", {}, prose(code.means)), h("h2", {}, "What to do"), h("p", {}, prose(code.do)),
      h("p", {}, manual_link(`docs/reference/health/${code.code}.md`, "This code in the manual"))),
    h("section", { class: "card" }, h("h2", {}, found.length ? `Found now: ${found.length}` : "No current findings"), rows.map(instance), buttons),
    accepted.length > 0 && card(["Acknowledged", may("operator", true) && action("Show again", muting(code, true))], accepted.map((f) => h("p", {}, described(f)))),
  ];
}

const acknowledging = ({ code }, notices) => ({
  id: "health-acknowledge", title: `Acknowledge ${code}`, verb: "Acknowledge", text: "These notices will appear only on this page. A new or changed one is shown again.",
  request: () => post(`/v1/health/mutes/${code}`, { notices: notices.map((f) => f.what) }),
});

function muting(code, mute) {
  const path = `/v1/health/mutes/${code.code}`;
  if (mute) return { id: "health-unmute", title: `Unmute ${code.code}`, verb: "Unmute", request: () => del(path) };
  return {
    id: "health-mute", title: `Mute ${code.code}`, verb: "Mute",
    text: code["always-counts"] ? "These findings will be hidden, but the pool stays unhealthy while clients may be affected." : "These findings will not affect the pool's health or raise alerts.",
    fields: [h("label", {}, "For", h("select", { name: "time" }, Object.keys(MUTES).map((time) => h("option", {}, time))))],
    request: ({ time }) => post(path, { seconds: MUTES[time] }),
  };
}
